// The checks of one server with `via-vip`. Each VIP address has its own verdict and schedule, and
// several probes may be in flight. After a failure, a probe of the server's own address tells a
// dead server from a wrong setup. Pure. docs/design/packet-plane.md#checks-via-the-vip
#pragma once

#include "base/config/features/health/via_vip.h"
#include "controlplane/health/judge.h"
#include "controlplane/health/probe.h"

#define VIP_ROUND_REASON_SIZE 256U
#define VIP_PROBES_MAX        (PROBES_MAX / 4 * 3) // in flight for all servers

// The lanes take turns, so that timeouts in one do not delay the others.
enum vip_lane {
    VIP_LANE_URGENT, // the verdict is unknown or in doubt
    VIP_LANE_UP,
    VIP_LANE_DOWN,
    VIP_LANES,
};

struct vip_check {
    const struct ip_address *address; // borrowed; NULL: the server's own
    struct judge judge;
    uint64_t due_ns;
    bool is_urgent;
    bool under_way;
};

struct vip_round {
    const struct config *config; // borrowed; NULL: the server is checked at its own address
    uint32_t pool;               // index
    uint16_t id;                 // the data plane's for the server
    uint32_t count;              // of addresses
    struct vip_check *checks;    // owned; as config_via_vip_addresses(), then the own address
    struct vip_history {
        uint64_t opens_ns[VIP_LANES];
        uint64_t own_ns; // the own address is not probed again before this
        uint32_t silent; // an address that went down, and those that then failed without a response
        struct ip_address failed;
        char failure[PROBE_WHY_SIZE]; // at `failed`
        char own_failure[PROBE_WHY_SIZE];
    } history;
};

// Completes a round that has its `config`, `pool`, `id` and `count`. ERROR_NO_MEMORY.
enum error vip_round_init(struct vip_round *round, const struct ip_address *const *addresses);
void vip_round_fini(struct vip_round *round);

// Takes over what the previous configuration knew about the addresses that remain. No check is
// under way afterwards.
void vip_round_keep(struct vip_round *round, const struct vip_round *before);

// Returns the check of a VIP address, or with NULL of the own address. NULL: there is none.
struct vip_check *vip_round_find(const struct vip_round *round, const struct ip_address *address);

// Returns the next check and its time, or NULL. `servers` is the number that share the node's pace.
struct vip_check *vip_round_next(const struct vip_round *round, uint32_t servers, uint64_t *due_ns);
void vip_round_begin(struct vip_round *round, struct vip_check *check, uint32_t servers,
                     uint64_t now_ns);

// Makes all VIP addresses due by that time.
void vip_round_hurry(struct vip_round *round, uint64_t due_ns);

// Takes a probe's result, which is NULL if it has passed. The caller sets the next `due_ns` of a
// VIP address. Returns true if the check's state has changed.
bool vip_round_take(struct vip_round *round, struct vip_check *check, const char *failure,
                    uint64_t now_ns);

// Returns the server's verdict: down if any address is. `before` lasts while nothing is known.
enum health_state vip_round_verdict(const struct vip_round *round, enum health_state before);

// Writes why the server fails. If nothing fails, `reason` stays as it is.
void vip_round_explain(const struct vip_round *round, char reason[static VIP_ROUND_REASON_SIZE]);
