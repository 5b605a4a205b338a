// Connects dataplane/bgp to the planes and to weirctl. Main thread.
#pragma once

#include "base/ipc/ipc.h"
#include "dataplane/bgp/bgp.h"
#include "dataplane/packet/worker/readiness.h"

struct daemon;

struct daemon_announce {
    struct bgp *bgp;              // owned; NULL: the configuration has no `bgp`
    struct bgp_service *services; // owned; BGP_SERVICES_MAX entries, filled by each update
    uint32_t service_count;
    uint64_t updated_ns;
    struct readiness_progress progress;
    bool stopping;
    bool drained;
    bool is_drain_local;      // a local command came after the last cluster command
    json_int_t drain_version; // of the last cluster command that was applied, or 0
    uint64_t arrivals;        // connections and packets, as last counted during a drain
    uint64_t active_ns;       // when that count last changed
};

// announce.c
// Call it before any thread is created. `why` has ERRBUF_SIZE bytes. bgp_create()
// explains `inherited_fd`.
enum error announce_start(struct daemon *daemon, int inherited_fd, char *why);
void announce_stop(struct daemon *daemon);
// Call it in every iteration of the loop.
uint64_t announce_turn(struct daemon *daemon, uint64_t now_ns);
// Returns the longest time for which a packet or stream worker has been stuck.
uint64_t announce_stall_ns(struct daemon *daemon, uint64_t now_ns);
// Updates the routes at once. The configuration must have `bgp`.
void announce_update(struct daemon *daemon);
// Withdraws everything for good. The planes must keep running until announce_may_stop().
void announce_begin_stop(struct daemon *daemon);
bool announce_may_stop(const struct daemon *daemon, uint64_t now_ns);
// The request "show.bgp".
void announce_show(void *daemon, const json_t *arguments, struct ipc_reply *reply);

// announce_services.c
// Fills `services` with the VIPs and the announced listeners, and returns their number.
uint32_t announce_collect_services(const struct daemon *daemon, struct bgp_service *services);

// node_drain.c
void node_drain_load(struct daemon *daemon);
// The requests "node.drain" and "node.undrain". Result: {changed, node, durable}.
void node_drain(void *daemon, const json_t *arguments, struct ipc_reply *reply);
void node_undrain(void *daemon, const json_t *arguments, struct ipc_reply *reply);
// The request "node.status". Result: {stopping, stall_ms}, and on a drained node also
// "drain": {idle, connections, flows}.
void node_show_status(void *daemon, const json_t *arguments, struct ipc_reply *reply);
// Applies the cluster's entry for this node, and returns the result for the cluster.
json_t *node_drain_follow(struct daemon *daemon, const json_t *entry);
// Ends a drain that came from the cluster, which has no entry for this node any more.
void node_drain_end_unlisted(struct daemon *daemon);
