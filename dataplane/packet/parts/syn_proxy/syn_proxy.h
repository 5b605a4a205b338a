// The SYN proxy's state on one worker. Only that worker touches it.
//
//     syn_guard.c     decides when a VIP answers SYNs with cookies
//     syn_answer.c    answers SYNs, without keeping state
//     syn_repeat.c    retransmits SYN-ACKs, as far as a fixed queue has room
//     syn_connect.c   validates the client's ACK and completes the handshake with the server
//     syn_splice.c    cuts segments to the server's MSS; nat/splice.c translates them
//
// Cookies are sent and checked by the worker that owns the flow. Only that worker knows whether a
// SYN belongs to an existing flow. docs/design/packet-plane.md#syn-proxy
//
// If the server offers less than the client was promised, Weir rescales windows, removes options
// and splits segments. It does not rely on ICMP errors, which are often filtered.
#pragma once

#include <stdint.h>

#include "base/error.h"
#include "dataplane/packet/context/burst.h"
#include "dataplane/packet/context/packet.h"
#include "dataplane/packet/wire/cookie.h"

struct syn_guard;
struct syn_repeats;

struct syn_proxy {
    uint64_t (*wall_clock_ns)(void); // nodes that share cookies share this clock
    struct cookie_keys keys;
    uint64_t keys_revision;              // the revision of the tables that `keys` came from
    uint32_t second_began_ms;            // start of the current flood detection interval
    uint32_t guard_limit;                // one past the highest service slot with a guard in use
    struct syn_guard *guards;            // owned; by service slot
    struct syn_repeats *repeats;         // owned
    uint32_t repeat_first, repeat_count; // of its queue
};

// ERROR_NO_MEMORY.
enum error syn_proxy_init(struct syn_proxy *proxy);
void syn_proxy_fini(struct syn_proxy *proxy);

// syn_answer.c: takes packets without a flow at VIPs with a SYN proxy. It answers SYNs with cookies
// and defers other segments. SYNs stay pending while their VIP is not under attack.
void syn_answer_fast(struct fast_burst *burst, uint32_t set, uint32_t syns);

enum syn_verdict {
    SYN_PASSED,  // the packet is left to ordinary admission
    SYN_DECIDED, // the packet has its verdict
    SYN_RESUMED, // the packet's evicted flow is in the table again
};

// syn_connect.c: handles a packet without a flow at a guarded VIP.
enum syn_verdict syn_proxy_admit(struct stage *stage, struct packet *packet,
                                 const struct newcomer *newcomer);
// Handles a packet of a proxied flow. Returns false if the packet is to be forwarded.
bool syn_proxy_intercept(struct stage *stage, struct packet *packet, struct flow *flow,
                         uint64_t hash);
// Retransmits SYNs to servers, and resets clients whose server is silent.
void syn_connect_turn(struct stage *stage);
// Resets the client of a flow whose server has not answered yet, and removes the flow.
void syn_proxy_give_up(struct stage *stage, struct flow_pair *pair);

// Called for a proxied flow that is about to be freed.
void syn_proxy_flow_ended(struct stage *stage, const struct flow_pair *pair);

// syn_guard.c: rotates the keys and ends flood detection intervals. Called once per iteration.
void syn_guard_turn(struct stage *stage);

// Retransmits the SYN-ACKs that are due. Called once per iteration.
void syn_repeat_turn(struct stage *stage);
