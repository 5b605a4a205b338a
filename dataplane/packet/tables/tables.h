// What workers know of the configuration: one immutable snapshot, compiled by the main thread,
// published by one pointer, freed when no worker can still read it. Slots keep their numbers from
// one snapshot to the next, so flows and counters outlive a change.
//
// With `via-vip`, an address that some servers fail gets a variant of its pool, with its own
// balancer, panic, slow start and failover. Packets follow their VIP's pointer to it, so they need
// no further lookup.
#pragma once

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/balance/shared.h"
#include "base/config/model/model.h"
#include "base/error.h"
#include "dataplane/packet/flow/flow.h"
#include "dataplane/packet/local/local.h"
#include "dataplane/packet/route/neighbour.h"
#include "dataplane/packet/route/route.h"
#include "dataplane/packet/steer/steer.h"
#include "dataplane/packet/tables/endpoint.h"
#include "dataplane/packet/tables/guests.h"
#include "dataplane/packet/tables/limit.h"
#include "dataplane/packet/tables/plan.h"
#include "dataplane/packet/tables/rules.h"
#include "dataplane/packet/wire/rewrite.h"
#include "dataplane/packet/wire/tunnel.h"

struct quic_servers;
struct quic_vip;
struct registry;

// What is said of a member besides its configuration.
enum tables_word {
    TABLES_SERVES,
    TABLES_DRAINED, // by an operator
    TABLES_DOWN,    // health checks found it so
    TABLES_DRAINED_AND_DOWN,
};

// Where a member is and how packets get there. What is read for every packet lies in the first
// cache line.
struct tables_member {
    _Alignas(64) struct ip_address address;
    uint32_t neighbour;     // slot of the next hop
    uint16_t out_port;      // index of the port
    uint16_t port;          // of two-way ones: network byte order, 0: the vip's own
    uint16_t ip_size_max;   // the largest IP packet that fits the way there
    uint8_t forward;        // enum config_forward
    bool used;              // the slot stands for a member
    bool removed;           // no longer configured; its flows go on
    uint8_t network_length; // of the widest network of its port that it is in; UINT8_MAX: none
    uint16_t weight;        // as configured
    uint8_t list_size;      // bytes kept free on the way for a second chance's hops
    uint8_t client_address; // enum config_client_address
    // Of a two-way server, by `v4` and by whether the protocol is TCP: the number of its endpoint,
    // if it has that IP version and all such VIPs share one. Otherwise below
    // ENDPOINT_NUMBER_MEMBERS.
    uint16_t sole_endpoints[2][2];
    uint32_t pool;                          // slot of its pool
    struct ip_address next_hop;             // whose slot `neighbour` is
    _Alignas(64) struct wire_tunnel tunnel; // of tunnels
    uint64_t since;     // revision from which on the slot stands for this member
    bool is_guest;      // it is removed, but a flow may be imported for it (guests.h)
    uint16_t path_mtu;  // of tunnels: what routers said the way takes; 0: as much as its port
    uint32_t pool_hash; // CRC-32C of the name of its pool, which other nodes know it by
    char name[CONFIG_NAME_SIZE];
    char pool_name[CONFIG_NAME_SIZE];
};

// What a member gets of new flows.
struct tables_share {
    bool active;          // anything
    bool down;            // by health checks; `active` all the same: its pool panics
    bool dead;            // down, whether drained or not, in a pool that does not panic
    bool standby;         // up and not drained, but other servers get the new flows
    bool displaced;       // a fallback server on standby: its flows leave as if it were removed
    bool current;         // with `failback: off`, the pool's server; it stays so while none is up
    bool lacks_vip;       // not `down`, but it fails the checks of some VIP addresses
    uint8_t held_back;    // of its weight, in BALANCE_STEPS
    uint64_t returned_ns; // when it began to get flows, while it warms up; 0: it is warm
};

// Operators see a server as down if it fails any check, unless it is drained.
static inline bool tables_shows_down(const struct tables_share *share)
{
    return share->down || (share->lacks_vip && (share->active || share->standby));
}

// A pool's members as its balancer sees them. Shared by snapshots while nothing in it changes.
struct tables_pool {
    uint32_t references; // of snapshots; main thread only
    uint32_t slot;
    char name[CONFIG_NAME_SIZE];
    const struct balancer_ops *policy;
    uint32_t second_chance; // members besides a flow's own that may know it
    enum config_forward forward;
    enum config_reset reset_connections;
    bool stateless;                 // it creates no flows
    bool accepts_flows;             // some member gets new flows
    bool uses_fallback;             // only fallback servers do
    struct balancer *balancer;      // NULL: no members
    struct balancer *by_hash;       // in its stead for what must agree without a flow; or NULL
    struct balance_member *weights; // what the balancer was built from
    uint32_t *members;              // slots, in the balancer's order
    uint32_t member_count;
    uint32_t affinity_ms;        // 0: none
    uint64_t client_masks[2][2]; // by `v4`: what of an address's 16 bytes makes a client
    struct balance_params params;
    bool has_vips;
    struct shared_balancer *shared[2]; // one reference each to `balancer` and `by_hash`, or NULL

    // A variant stands for the pool at one VIP address, whose checks give it other shares.
    struct tables_share *shares; // owned; by slot, of this pool's members only; NULL: no variant
    struct ip_address address;
    struct tables_pool *next_variant;
};

struct tables_service {
    bool used;
    bool removed;  // no longer configured; its flows go on
    bool is_guest; // it is removed, but a flow may be imported for it (guests.h)
    struct ip_address address;
    uint16_t port; // network byte order; the first of a range
    uint8_t protocol;
    // With several workers, its flows are at the worker that owns them: they are two-way, or were
    // of late.
    bool owned;
    bool steered;      // and that is the worker to which clients' packets come by the hash
    uint8_t syn_proxy; // enum config_syn_proxy
    uint16_t pool_mss; // with a SYN proxy: the largest MSS that fits the path to every server
    bool wide;         // its flows have wide keys: it has a port range, or is `per_packet`
    bool per_packet;
    bool is_sole_range; // it has a port range and flows, and no later wide service has one of its
                        // ports
    uint8_t quic_config_ids;        // a bit for each config ID of its `quic-lb`
    uint64_t since;                 // revision from which on the slot stands for this service
    const struct tables_pool *pool; // NULL once removed
    const struct quic_vip *quic;    // NULL: its packets are routed by flow
    // The time until which clients may hold SYN cookies. UINT64_MAX: the SYN proxy is configured.
    uint64_t cookies_until_ns; // 0: no SYN proxy
    // The time until which connections from a stateless period may lack a flow. UINT64_MAX: that
    // period has not ended. 0: there was none, or it ended more than `tcp-established` ago.
    uint64_t untracked_until_ns;
    struct config_port_range ports;
    uint16_t next_wide; // slot of the next wide service with this address and protocol; 0: none
    char name[CONFIG_NAME_SIZE];
};

// Returns true if a VIP has recently left `stateless`, so that mid-stream segments are expected.
static inline bool tables_adopts(const struct tables_service *service)
{
    return service->untracked_until_ns != 0 && service->untracked_until_ns != UINT64_MAX;
}

static inline bool tables_has_range(const struct tables_service *service)
{
    return service->ports.last > service->ports.first;
}

// The port to which a flow's client sends: network byte order.
static inline uint16_t tables_key_vip_port(const struct tables_service *service,
                                           const struct flow_key *client)
{
    return client->vip_port ? client->vip_port : service->port;
}

static inline uint16_t tables_pair_vip_port(const struct tables_service *service,
                                            const struct flow_pair *pair)
{
    return pair && flow_pair_wide(pair) ? pair->vip_port : service->port; // static NAT has none
}

// The port from which a member answers a service at a port: echo (port 0) has none.
static inline uint16_t tables_answering_port(const struct tables_member *member, uint16_t port)
{
    return member->port && port ? member->port : port;
}

// The port in a member's endpoint for a service. It is 0 if the member answers on a whole range.
static inline uint16_t tables_endpoint_port(const struct tables_member *member,
                                            const struct tables_service *service)
{
    return tables_has_range(service) ? member->port : tables_answering_port(member, service->port);
}

// A service's protocol towards a member, which may be of the other IP version: ICMP is two.
static inline uint8_t tables_protocol_at(uint8_t protocol, const struct ip_address *member)
{
    bool icmp = protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6;
    return !icmp ? protocol : ip_is_v4(member) ? IPPROTO_ICMP : IPPROTO_ICMPV6;
}

// A neighbour that the configuration needs.
struct tables_hop {
    uint32_t port;
    struct ip_address address;
};

// A local address.
struct tables_local {
    bool used;
    bool removed;      // no longer configured; its flows go on
    bool is_guest;     // it is removed, but a flow may be imported for it (guests.h)
    uint16_t out_port; // index of the port that answers for it
    uint16_t peers;    // a bit for each peer that owns it; 0: it is this node's
    struct ip_address address;
    uint32_t hash;             // what it gives to the hash of a packet to it
    struct local_ports *ports; // snapshots that have it refer to it; each worker touches its own
};

// The local addresses that the peers have reported. No new flow gets one.
#define TABLES_PEER_LOCALS_MAX 1024
struct tables_peer_locals {
    uint32_t count;
    struct tables_peer_local {
        struct ip_address address;
        uint32_t peer;
    } items[TABLES_PEER_LOCALS_MAX];
};

// The local addresses of one IP version that new flows out of a port get.
struct tables_locals {
    uint32_t count;
    uint16_t slots[CONFIG_LOCALS_MAX];
};

struct tables_port {
    uint32_t address_count;
    struct ip_prefix *addresses;
    struct tables_locals locals[2]; // by `v4`
    uint16_t mtu;
    uint64_t punt_rate;       // packets a second and worker
    bool has_reply_endpoints; // it leads to servers whose replies are translated
    bool transit;             // the kernel gets what is for elsewhere, too
};

// The UDP port of a listener of the stream plane.
struct tables_udp_listener {
    struct ip_prefix addresses; // one address, all of IPv4, or all of both versions
    uint16_t port;              // network byte order
};

// How static NAT translates the replies from a server's endpoint.
struct tables_static_reply {
    uint16_t service; // slot; 0: static NAT does not use the endpoint
    uint16_t member;  // slot
    bool shared;      // since a reload, two-way flows may use it too, and their replies come first
};

struct tables_syn_proxy {
    bool in_use;        // some service accepts SYN cookies
    uint32_t threshold; // one worker's share of node.syn-proxy.threshold
    uint32_t hold_ms;
    struct siphash_key secret; // the cookies' keys are derived from it
};

// A snapshot may have all but its pools and services, and what part of new flows members get, from
// an earlier one, its basis.
struct tables {
    struct tables *basis; // or itself
    uint32_t references;  // of snapshots to this one as their basis; main thread only
    uint64_t revision;
    uint32_t serial; // differs from that of the previous snapshot
    bool has_dead_members;
    bool has_removed_members;
    bool has_wide_services;
    bool has_stateless_pools;
    uint32_t affinity_min_ms; // the shortest affinity timeout; 0: no pool has affinity
    uint8_t route_generation; // another one when routes change: remembered ways are looked up anew
    bool has_adopting_services; // see tables_adopts()
    uint32_t workers;
    uint16_t burst_size;               // at most STAGE_BURST
    bool busy_poll;                    // workers never sleep
    uint64_t sleep_max_ns;             // else their longest sleep
    struct siphash_key balance_key;    // from node.hash-seed: shared with sister appliances
    uint32_t timeouts_ms[FLOW_STATES]; //
    struct endpoint_set *endpoints;    // owned, as all below
    uint64_t *endpoint_numbers;        // members' that this snapshot uses, as a bit set
    uint8_t *endpoint_banks;           // FullNAT members' in `locals`, by number; others have none
    const struct steer *steer;         // borrowed; NULL: no port spreads packets by our hash
    uint32_t *endpoint_hashes; // with `steer`: what members' endpoints give to the hash of replies
    struct route *route_list;  // what `routes` was built from
    uint32_t route_count;
    struct tables_hop *hops; // gateways and members' next hops, each at least once
    uint32_t hop_count;
    struct route_table *routes; //
    struct tables_port ports[CONFIG_PORTS_MAX];
    uint32_t port_count;
    struct tables_service *services; // by slot
    struct vip_plan *plans;          // by the slot of a service
    uint32_t service_limit;          // one past the highest slot
    struct tables_member *members;   // by slot
    struct tables_share *shares;     // by member's slot
    uint32_t member_limit;           //
    struct tables_local *locals;     // by slot
    uint32_t local_limit;            //
    struct tables_pool **pools;      // in the configuration's order
    uint32_t pool_count;
    struct tables_guest_server *guests; // sorted
    uint32_t guest_count;
    struct tables_static_reply *static_replies; // like `endpoint_banks`; NULL: no static NAT
    struct tables_syn_proxy syn_proxy;
    struct quic_vip *quic_vips;        // a list; NULL: no VIP has `quic-lb`
    struct quic_servers *quic_servers; // a list
    struct tables_udp_listener *udp_listeners;
    uint32_t udp_listener_count;
    struct l4_limits *limits; // NULL: no VIP or pool has a rate limit
    struct rules *rules;      // NULL: without any
    uint64_t next_share_ns;   // the next step of a slow start, or end of an adoption; 0: never
    uint64_t next_path_ns;    // when a path's MTU is to be forgotten; 0: never

    const _Atomic bool *adopted; // borrowed; by the slot of a peer's local address

    struct tables_checks *checks; // owned; NULL: no pool has `health.via-vip`
    struct tables_pool *variants; // a list that this snapshot owns
};

// Returns the variant of the pool in `slot` for a VIP address, or NULL. `tables` may be NULL.
const struct tables_pool *tables_find_variant(const struct tables *tables, uint32_t slot,
                                              const struct ip_address *address);

// Returns a server's share at the VIPs that have `pool`, which may be NULL or not the server's.
static inline const struct tables_share *
tables_share_in(const struct tables *tables, const struct tables_pool *pool, uint32_t slot)
{
    if (__builtin_expect(pool && pool->shares, 0) && tables->members[slot].pool == pool->slot)
        return &pool->shares[slot];
    return &tables->shares[slot];
}

// Returns true if this node answers ARP and neighbour discovery for a local address.
static inline bool tables_answers_for_local(const struct tables *tables, uint32_t slot)
{
    return !tables->locals[slot].peers ||
           atomic_load_explicit(&tables->adopted[slot], memory_order_relaxed);
}

// What the compiler needs besides the configuration. All borrowed.
struct tables_context {
    uint64_t revision;
    const struct tables *previous; // or NULL
    struct registry *services;     // give out the slots
    struct registry *pools;
    struct registry *members;
    struct registry *locals;
    struct registry *rules;
    struct registry *endpoints;         // numbers of members' endpoints, ENDPOINT_NUMBERS of them
    struct neighbour_table *neighbours; // next hops are pinned there
    const struct neighbour_actions *actions;
    const struct steer *steer;                    // or NULL; the same for all snapshots
    const struct tables_peer_locals *peer_locals; // or NULL
    const _Atomic bool *adopted;        // with `peer_locals`: by slot; outlives the tables
    const struct tables_guests *guests; // or NULL
    uint64_t now_ns;
    uint64_t wall_ms; // the time of day

    const struct siphash_key *cookie_secret; // of the previous process, or NULL
    enum tables_word (*said)(void *context, const char *pool, const char *member);
    // Whether a server fails the checks of one of config_via_vip_addresses(), or with VIA_VIP_ANY
    // of any. `said` calls it down only if it fails all. May be NULL.
    bool (*fails_vip)(void *context, const char *pool, const char *member, uint32_t address);
    // Whether a server was its pool's current one before a restart or a rename. May be NULL.
    bool (*was_current)(void *context, const char *pool, const char *member);
    // Flows that workers hold towards a member's slot, of a service's slot, from a local address's.
    uint64_t (*member_flows)(void *context, uint32_t slot);
    uint64_t (*local_flows)(void *context, uint32_t slot);
    uint64_t (*service_flows)(void *context, uint32_t slot);
    // What routers on the way to a tunnelled member have said that it takes, and until when that is
    // believed. 0: nothing.
    uint16_t (*path_mtu)(void *context, const struct ip_address *member, uint64_t now_ns,
                         uint64_t *until_ns);
    void *context;
};

// Compiles a snapshot. On an error `why` (256 bytes) has a sentence, and nothing but slots and pins
// that nobody uses yet has changed. All workers must have passed a quiescent state since the
// previous snapshot was published: that is what makes it safe to free slots of removed members.
enum error tables_compile(const struct config *config, const struct tables_context *context,
                          struct tables **tables, char *why);

// Whether that would work now, if memory does not run out. Nothing changes.
enum error tables_rehearse(const struct config *config, const struct tables_context *context,
                           char *why);

// As tables_compile(), where nothing is new since the previous snapshot but what is said of
// members, and the time. Workers need not have let go of anything.
enum error tables_reweigh(const struct config *config, const struct tables_context *context,
                          struct tables **tables, char *why);

// For epoch_retire().
void tables_destroy(void *tables);

static inline bool limit_has_connections(const struct tables *tables, uint16_t service)
{
    if (!tables->limits)
        return false;
    const struct l4_service_limits *limits = &tables->limits->services[service];
    return limits->connections.count + limits->server_connections.count > 0;
}
