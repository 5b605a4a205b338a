// The flow table of one worker: which member an established flow belongs to. One thread owns a
// table and alone touches it; nothing here locks or allocates after creation.
//
// A flow is a peer seen at an endpoint. An endpoint is an address, port and protocol of ours, or of
// a NAT member, which has a number (dataplane/packet/tables/endpoint.h); so the key of an
// IPv4 flow is exact and one word, that of an IPv6 flow three. One-way flows (direct return,
// tunnels) are one entry. Two-way flows (NAT) are two entries, as clients send and as members
// answer, whose values name one record of 64 bytes, a struct flow_pair: what changes with a packet
// is changed there once for both, and they live and die together.
//
// An entry is a key and eight bytes of value, four to a bucket: one cache line for IPv4, two for
// IPv6. A key may be in one of two buckets. It goes to the first while that has room; a bucket
// counts those that went on to their second, so a lookup ends in the first bucket in nearly all
// cases. Where both are full, neighbours move to other buckets of theirs.
//
// Expiry is lazy: an entry whose time has passed is not found, and its place is taken by the next
// insert that needs it or by flow_sweep(). Only flow_evict(), flow_reclaim() and
// flow_burst_reclaim() remove live entries.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/check.h"
#include "base/containers/pool.h"
#include "base/error.h"
#include "base/hash/fold.h"
#include "base/wire/ip.h"

#define FLOW_CAPACITY_MAX (1u << 27)
#define FLOW_BUCKET_SLOTS 4u

// What one flow_walk() reads at most.
#define FLOW_WALK_BUCKETS 512u

// All 24 bytes count: the unused ones must be zero. Of an IPv4 peer bytes 12 to 19 say all, unless
// the key is wide. A wide key also has the VIP's port, and is three words for either IP version.
// docs/design/packet-plane.md#flow-keys
struct flow_key {
    struct ip_address peer; // who speaks with the endpoint
    uint16_t port;          // of the peer, network byte order; of ICMP echo the identifier
    uint16_t endpoint;      // number, never 0
    uint16_t vip_port;      // of a wide key, network byte order; else 0
    uint16_t member;        // of a client's wide key with per-packet scheduling: a slot; else 0
};
_Static_assert(sizeof(struct flow_key) == 24, "a key is three words");

enum flow_state {
    FLOW_TCP_OPENING,       // the client's SYN was seen
    FLOW_TCP_PICKED_UP,     // began in the middle: its table was lost, or it is made up
    FLOW_TCP_ANSWERED,      // NAT: the member answered
    FLOW_TCP_ESTABLISHED,   // the client acknowledged
    FLOW_TCP_CLIENT_CLOSED, // NAT: the client's FIN was seen
    FLOW_TCP_MEMBER_CLOSED, // NAT: the member's FIN was seen
    FLOW_TCP_CLOSING,       // both ends' FINs, or without NAT the client's
    FLOW_TCP_RESET,         // a RST was seen, which may be made up
    FLOW_TCP_RESET_VALID,   // NAT: the RST was the member's, or had the client's sequence number
    FLOW_TCP_ABORTED,       // Weir ended the connection, and answers its segments with RSTs
    FLOW_UDP_OPENING,       // a client's datagram was seen
    FLOW_UDP_ANSWERED,      // NAT: the member answered, and the client has not spoken since
    FLOW_UDP,               // somebody went on speaking
    FLOW_UDP_STALE,         // FLOW_UDP whose server is dead: the next datagram may select another
    FLOW_STATES,
};

static inline bool flow_is_udp(enum flow_state state)
{
    return state >= FLOW_UDP_OPENING;
}

#define FLOW_CONFIRMED_STATES                                                                   \
    (1U << FLOW_TCP_ESTABLISHED | 1U << FLOW_TCP_CLIENT_CLOSED | 1U << FLOW_TCP_MEMBER_CLOSED | \
     1U << FLOW_UDP | 1U << FLOW_UDP_STALE)

// A state that both ends have earned, as far as both are heard, and that is kept for long. Until
// then a flow is on probation (dataplane/packet/flow/probation.h).
static inline bool flow_is_earned(enum flow_state state)
{
    return FLOW_CONFIRMED_STATES >> state & 1;
}

#define FLOW_FINISHED_STATES                                                      \
    (1U << FLOW_TCP_CLOSING | 1U << FLOW_TCP_RESET | 1U << FLOW_TCP_RESET_VALID | \
     1U << FLOW_TCP_ABORTED | 1U << FLOW_UDP_ANSWERED)

// A flow that only waits for late packets (dataplane/packet/parts/lifetime/finished.h).
static inline bool flow_is_finished(enum flow_state state)
{
    return FLOW_FINISHED_STATES >> state & 1;
}

enum flow_direction {
    FLOW_FORWARD, // client to vip
    FLOW_REPLY,   // member to client, two-way flows only
};

// Bits of struct flow's `flags`; the upper half of the byte is the table's own.
#define FLOW_TWO_WAY  0x01 // `pair` counts, and not `expires_ms` and `state`
#define FLOW_IS_REPLY 0x02
// Two bits of a client's entry: one more than its probation_set, or 0 if it is not on probation.
#define FLOW_PROBATION      0x0c
#define FLOW_PROBATION_UNIT 0x04

enum probation_set {
    PROBATION_TCP,
    PROBATION_UDP,
    PROBATION_SETS,
};

static inline enum probation_set flow_probation_set(enum flow_state state)
{
    return flow_is_udp(state) ? PROBATION_UDP : PROBATION_TCP;
}

// The value of an entry. Time is a clock of milliseconds that wraps; all times of a table are
// compared by difference. So a timeout is below 2^31 ms (24.8 days), and a table is swept whole at
// least that often.
struct flow {
    union {
        uint32_t expires_ms; // the first millisecond at which it is no longer wanted
        uint32_t pair;       // FLOW_TWO_WAY: number of the record
    };
    uint16_t member; // slot of the member
    uint8_t state;   // enum flow_state
    uint8_t flags;
};
_Static_assert(sizeof(struct flow) == 8, "four values fill half a cache line");

// Both directions of a two-way flow. The keys of its entries follow from it: as the client sends,
// (client, client_port, service); as the member answers, (answered, answered_port,
// member_endpoint).
struct flow_pair {
    // Each key's fields are in the order of struct flow_key, so a short key is one word here too.
    _Alignas(64) struct ip_address client;
    uint16_t client_port;       // network byte order
    uint16_t service;           // slot of the service, which is its endpoint's number
    uint32_t expires_ms;        // as in struct flow, for both directions
    struct ip_address answered; // whom the member answers: the client, or a local address (FullNAT)
    uint16_t answered_port;     // network byte order
    uint16_t member_endpoint;   // number
    uint32_t way;               // the caller's: how replies reach the client, 0: not known yet
    union {
        struct {
            uint8_t way_port;   // the caller's: the port `way` leads out of
            uint8_t way_routes; // the caller's: the generation of the routes that led to `way`
        };
        uint16_t vip_port; // with FLOW_WIDE; network byte order
    };
    uint16_t member; // slot of the member
    uint8_t state;   // enum flow_state
    uint8_t beyond;  // the caller's: what is done beyond rewriting
    uint16_t local;  // the caller's: which local address `answered` is
    union {
        uint32_t stream_begins; // the caller's: sequence number of a stream's first byte
        uint32_t sending_ms;    // the caller's: how long a UDP client has sent without a reply
    };
    uint16_t local_number;  // the caller's: which of its worker's ports there it has
    uint16_t client_begins; // the caller's: 16 bits of the client's sequence number
};
_Static_assert(sizeof(struct flow_pair) == 64, "a record is one cache line");

// The record is full, so a flow with a wide key does not remember its way. The low 24 bits of `way`
// stay 0, which also keeps its replies off the fast path, and the top byte holds these flags.
#define FLOW_WIDE           0x01 // the client's key has `vip_port`
#define FLOW_WIDE_BY_MEMBER 0x02 // and `member`
#define FLOW_WIDE_REPLY     0x04 // the member's key has `vip_port`

static inline uint32_t flow_pair_wide(const struct flow_pair *pair)
{
    return __builtin_expect(pair->way << 8 == 0 && pair->way != 0, 0) ? pair->way >> 24 : 0;
}

// Fills a draft from the keys of both directions, and the server, state and time in `first`.
static inline void flow_pair_init(struct flow_pair *draft, const struct flow_key *client,
                                  const struct flow_key *reply, struct flow first)
{
    *draft = (struct flow_pair){.client = client->peer,
                                .client_port = client->port,
                                .service = client->endpoint,
                                .answered = reply->peer,
                                .answered_port = reply->port,
                                .member_endpoint = reply->endpoint,
                                .expires_ms = first.expires_ms,
                                .member = first.member,
                                .state = first.state};
    if (client->vip_port == 0)
        return;
    const uint32_t flags = FLOW_WIDE | (client->member ? FLOW_WIDE_BY_MEMBER : 0) |
                           (reply->vip_port ? FLOW_WIDE_REPLY : 0);
    draft->way = flags << 24;
    draft->vip_port = client->vip_port;
}

static inline struct flow_key flow_pair_client_key(const struct flow_pair *pair)
{
    const uint32_t wide = flow_pair_wide(pair);
    return (struct flow_key){.peer = pair->client,
                             .port = pair->client_port,
                             .endpoint = pair->service,
                             .vip_port = wide ? pair->vip_port : 0,
                             .member = wide & FLOW_WIDE_BY_MEMBER ? pair->member : 0};
}

// Returns true if a key is one word, and lies in the IPv4 buckets.
static inline bool flow_key_is_v4(const struct flow_key *key)
{
    return ip_is_v4(&key->peer) && key->vip_port == 0;
}

struct flow_table;

// A table for `capacity` entries of both versions together. Memory is taken here, once; pages lie
// on the NUMA node of the thread that first uses them, the worker, and cost nothing until then: who
// has no IPv6 clients has no IPv6 table. `secrets` are FOLD_SECRETS random words.
// ERROR_INVALID for a capacity of 0, ERROR_TOO_LARGE above FLOW_CAPACITY_MAX, ERROR_NO_MEMORY.
enum error flow_table_create(uint32_t capacity, const uint64_t *secrets, struct flow_table **table);
void flow_table_destroy(struct flow_table *table); // NULL is allowed; calls no flow_table_on_free

// The keyed hash of a key. The caller keeps it.
static inline uint64_t flow_hash(const struct flow_table *table, const struct flow_key *key);

// The live entry of a key, or NULL. It stays where it is until the next insert or removal.
struct flow *flow_find(struct flow_table *table, const struct flow_key *key, uint64_t hash,
                       uint32_t now_ms);

// The entry of a key, also one whose time has passed, or NULL.
struct flow *flow_entry(struct flow_table *table, const struct flow_key *key);

// The same in its parts, for bursts: make the key's words and hash them, fetch the bucket in which
// the entry most likely is, look for it there, judge its time. An IPv4 key is one word, made of
// address and port as they lie in a packet; an IPv6 key is the three words of its struct.
static inline uint64_t flow_word_v4(uint32_t address, uint16_t port, uint16_t endpoint);
static inline uint64_t flow_word_at(uint64_t word, uint16_t endpoint); // the same peer
// Fills a long key from the 16 bytes of `address`, and the port and endpoint of a short key.
static inline void flow_words_v6_init(uint64_t *words, const void *address, uint64_t word);
static inline uint64_t flow_hash_v4(const struct flow_table *table, uint64_t word);
static inline uint64_t flow_hash_v6(const struct flow_table *table, const uint64_t *words);
static inline void flow_prefetch_v4(const struct flow_table *table, uint64_t hash);
static inline void flow_prefetch_v6(const struct flow_table *table, uint64_t hash);
static inline struct flow *flow_match_v4(const struct flow_table *table, uint64_t word,
                                         uint64_t hash);
static inline struct flow *flow_match_v6(const struct flow_table *table, const uint64_t *words,
                                         uint64_t hash);
static inline bool flow_is_live(const struct flow_table *table, const struct flow *flow,
                                uint32_t now_ms);

// The record of a two-way flow; of a one-way flow NULL.
static inline struct flow_pair *flow_pair_of(const struct flow_table *table,
                                             const struct flow *flow);

// Records are numbered from 1 to flow_table_pairs(), so callers can keep more state in an array.
static inline uint32_t flow_table_pairs(const struct flow_table *table);
static inline uint32_t flow_pair_number(const struct flow_table *table,
                                        const struct flow_pair *pair);
static inline struct flow_pair *flow_pair_at(const struct flow_table *table, uint32_t number);

// State and time of a flow, wherever they are.
static inline enum flow_state flow_state_of(const struct flow_table *table,
                                            const struct flow *flow);
static inline uint32_t flow_expires_ms(const struct flow_table *table, const struct flow *flow);
static inline void flow_set(struct flow_table *table, struct flow *flow, enum flow_state state,
                            uint32_t expires_ms);

// The key by which the client's direction of a flow is found.
struct flow_key flow_client_key(struct flow_table *table, struct flow *flow);

// Adds a one-way flow, its member, state and time from `value`. ERROR_EXISTS for a key that is
// there and live: `*flow` is that entry then. ERROR_FULL where `capacity` entries are in use and no
// expired one is near, or (below capacity all but impossible) no neighbour could move.
enum error flow_insert_v4(struct flow_table *table, uint64_t word, uint64_t hash, uint32_t now_ms,
                          struct flow value, struct flow **flow);
enum error flow_insert_v6(struct flow_table *table, const uint64_t *words, uint64_t hash,
                          uint32_t now_ms, struct flow value, struct flow **flow);
enum error flow_insert_key(struct flow_table *table, const struct flow_key *key, struct flow value,
                           uint32_t now_ms, struct flow **flow);

// The hashes of a two-way flow's keys.
struct flow_pair_keys {
    uint64_t client_hash, member_hash;
};

// A record to be filled, where it stays, for a two-way flow that begins; NULL: all are in use.
// Nothing may be swept until it is inserted or discarded.
static inline struct flow_pair *flow_draft(struct flow_table *table);
void flow_discard(struct flow_table *table, struct flow_pair *draft);

// Adds a two-way flow: two entries, or none, whose keys are what its draft says. ERROR_FULL, and
// ERROR_EXISTS where either key is there: `*flow` is that entry, else the client's direction's.
// After an error the draft is still the caller's.
enum error flow_insert_pair(struct flow_table *table, struct flow_pair *draft,
                            const struct flow_pair_keys *keys, uint32_t now_ms, struct flow **flow);

// Fetches where a key's entry will be, and returns its hash.
uint64_t flow_reach(const struct flow_table *table, const struct flow_key *key);

// The key of the member's direction of a flow that begins.
static inline struct flow_key flow_member_key(const struct flow_pair *values)
{
    return (struct flow_key){.peer = values->answered,
                             .port = values->answered_port,
                             .endpoint = values->member_endpoint,
                             .vip_port =
                                 flow_pair_wide(values) & FLOW_WIDE_REPLY ? values->vip_port : 0};
}

// Forgets a live entry; of a two-way flow both, and the record.
void flow_remove(struct flow_table *table, struct flow *flow);

// Puts a new flow on probation. `flow` is its client's entry, whose key is IPv4 if `v4`.
static inline void flow_begin_probation(struct flow_table *table, struct flow *flow, bool v4,
                                        enum probation_set set);
// Ends the probation of a flow, if it is on it. `flow` is either of its entries.
void flow_end_probation(struct flow_table *table, struct flow *flow);
// The same for a client's entry, whose key is IPv4 if `v4`.
static inline void flow_end_probation_at(struct flow_table *table, struct flow *flow, bool v4);
// Returns the number of flows on probation, including expired ones.
static inline uint32_t flow_table_on_probation(const struct flow_table *table,
                                               enum probation_set set);

#define FLOW_EVICT_BUCKETS 64u

// Frees the expired flows of a set in the sweep's next `buckets` buckets, at most
// FLOW_EVICT_BUCKETS. If there are few, it evicts those that expire within `stale_ms`. If there are
// none, it evicts all. Returns the number of live flows that it evicted.
uint32_t flow_evict(struct flow_table *table, enum probation_set set, uint32_t buckets,
                    uint32_t stale_ms, uint32_t now_ms);

// Where flow_reclaim() continues. Starts zeroed.
struct flow_hand {
    enum {
        FLOW_REGION_RECORDS,
        FLOW_REGION_V4,
        FLOW_REGION_V6,
        FLOW_REGIONS,
    } region;
    uint32_t positions[FLOW_REGIONS];
};

struct flow_reclaim {
    // A flow may go if it expires within this time, by whether it is two-way and by its state. The
    // time must be 0 for the states that are not finished.
    int32_t within_ms[2][FLOW_STATES];
    uint32_t now_ms;
    uint32_t steps;    // each reads one record, and one bucket of each IP version
    uint32_t used_max; // entries
};

// Frees the flows that may go, until `used_max` or `steps` is reached.
void flow_reclaim(struct flow_table *table, struct flow_hand *hand,
                  const struct flow_reclaim *reclaim);
// Frees the two-way flow with this record number, if there is one and it may go.
void flow_reclaim_pair(struct flow_table *table, uint32_t number,
                       const struct flow_reclaim *reclaim);

// Visits up to `buckets` buckets (or as many records of two-way flows) from where the last call
// stopped and frees expired entries, so that an idle worker's counts come true. Returns how many
// entries it freed.
uint32_t flow_sweep(struct flow_table *table, uint32_t buckets, uint32_t now_ms);

// The same of two-way flows' records alone, from where its own last call stopped: for who needs
// what those flows hold.
uint32_t flow_sweep_two_way(struct flow_table *table, uint32_t records, uint32_t now_ms);

// How many buckets and records a whole turn of flow_sweep() has.
uint32_t flow_table_buckets(const struct flow_table *table);

struct flow_freed {
    const struct flow_pair *pair; // borrowed; NULL for a one-way flow
    uint16_t member;
    uint8_t state; // enum flow_state
    uint16_t service;
};

// Reports every freed flow once. A batch is not empty, and its flows are all one-way or all
// two-way. The callback may count the flows and release what they held. It must not look up or
// change entries.
typedef void flow_free_callback(void *context, const struct flow_freed *flows, size_t count);
void flow_table_on_free(struct flow_table *table, flow_free_callback *freed, void *context);

static inline uint32_t
flow_table_used(const struct flow_table *table); // entries, expired ones included
static inline uint32_t flow_table_capacity(const struct flow_table *table); // entries
static inline uint32_t flow_table_two_way(const struct flow_table *table);  // flows of two entries
uint64_t flow_table_bytes(const struct flow_table *table); // memory, touched or not

// A live entry, told to people.
struct flow_view {
    struct ip_address client;
    uint16_t client_port; // network byte order
    uint16_t service, member;
    uint8_t state;     // enum flow_state
    uint8_t direction; // enum flow_direction
    uint32_t expires_ms;
    uint16_t vip_port; // as in the client's key
    bool per_packet;   // the client's key has `member`
};

struct flow_view flow_view_of(struct flow_table *table, struct flow *flow);

static inline struct flow_key flow_view_client_key(const struct flow_view *flow)
{
    return (struct flow_key){.peer = flow->client,
                             .port = flow->client_port,
                             .endpoint = flow->service,
                             .vip_port = flow->vip_port,
                             .member = flow->per_packet ? flow->member : 0};
}

// Walks the live entries from `*position` (0 at first) and calls `visit` until it returns false,
// `limit` were visited or FLOW_WALK_BUCKETS buckets were read, so that a worker's packets do not
// wait for a big table. Returns true while there is more, also when this call found none. An entry
// that is in the table all along is visited once, unless an insert between two calls moved it.
bool flow_walk(struct flow_table *table, uint32_t *position, uint32_t limit, uint32_t now_ms,
               bool (*visit)(void *context, const struct flow_view *flow), void *context);

// Reports each entry that an insert has moved, for walks and scans that must not miss one. `from`
// is empty by then. The callback must not change the table.
typedef void flow_move_callback(void *context, const struct flow *from, struct flow *to);
void flow_table_on_move(struct flow_table *table, flow_move_callback *moved, void *context);

#include "dataplane/packet/flow/flow_inline.h"
