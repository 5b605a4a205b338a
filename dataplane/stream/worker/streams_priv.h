// What the files of this room share.
#pragma once

#include "base/config/model/stream_cores.h"
#include "dataplane/stream/observe/access_log.h"
#include "dataplane/stream/worker/listen_sockets.h"
#include "dataplane/stream/worker/names.h"
#include "dataplane/stream/worker/worker.h"

struct streams {
    const struct config *config; // what runs; owned with others, NULL: nothing yet
    struct compiled *compiled;   // of `config`; one reference
    struct names *names;
    struct ledger *ledger;
    struct placement *placement;            // of `config`; held
    struct generation_holders *generations; // owned: those that workers may have, the newest first
    struct backend_node *backend_node;
    struct access_log *log;
    struct spread_worker *spread;       // by worker; NULL with one worker
    void *service_states[FILTER_COUNT]; // owned
    struct http_cache *cache;           // NULL: the node has none
    uint64_t cache_upkeep_ns;           // when the next upkeep is due
    bool cache_sweeps;                  // the store has more to sweep
    struct feed *feed;                  // to the durable log; borrowed, NULL: there is none
    uint64_t hosts_version;             // see streams_hosts_version()
    struct bans *bans;                  // borrowed, or NULL
    uint64_t bans_version;              // that the workers last checked their connections against
    uint64_t bans_sweep_ns;             // when they may check again
    struct listen_sockets *sockets;     // of `config`
    struct datagram_links *links;       // borrowed, or NULL
    char *socket_path;                  // owned, or NULL
    const struct streams_handover *inherited; // borrowed during the start, or NULL
    int spill_fd;                             // owned, or -1; see struct streams_handover
    bool spills;                              // the log was given to a successor
    bool has_resets;                          // a backend has or had `reset-connections`
    bool has_voters;                          // a server has or had `elected-by`
    uint64_t states_due_ns;                   // for streams_publish_states()
    struct published_state {
        const char *state; // in the metric's label; NULL: it has none
        uint32_t round;    // in which the slot was last in the configuration
    } backend_states[LEDGER_BACKEND_SLOTS], server_states[LEDGER_SERVER_SLOTS];
    uint32_t states_round;
    struct stream_cores cores;     // as chosen at the start
    uint64_t host_bytes;           // the memory limit at the start
    uint64_t connection_bytes_max; // per worker, as the resource limits allow
    uint32_t planned_workers;
    uint32_t worker_count; // that have started
    struct stream_worker workers[];
};

// streams.c: returns a worker that has not adopted the last change yet, or NULL.
const struct stream_worker *streams_find_stalled(const struct streams *streams);
struct backend_parts streams_backend_parts(const struct streams *streams, uint32_t worker);
// Gives each worker its change, and waits for a limited time until they have adopted them.
void streams_hand_out(struct streams *streams, const struct worker_change *changes);

// updates.c: applies new DNS answers for host names. Returns the time of the next call.
uint64_t streams_follow_names(struct streams *streams, uint64_t now_ns);

// server_health.c: binds the health table to a configuration before workers adopt it.
void streams_track_health(struct streams *streams, const struct config *config,
                          const struct placement *placement);
// The same for the new servers of one backend. `before` has the slots of its `count` previous ones.
void streams_retrack_backend(struct streams *streams, const struct config_backend *backend,
                             const struct placement *servers, const uint32_t *before,
                             uint32_t count);
// Decides which new servers wait for their first health check.
void streams_review_health(struct streams *streams, const struct config *config,
                           const struct placement *placement);
// The same for one backend of the running configuration, whose servers begin at `first_server`.
// With `streams->has_voters`, its change can affect other backends too.
void streams_review_backend(struct streams *streams, uint32_t backend, uint32_t first_server);

// failover.c: chooses a backend's active server. Call it after every change of health or of a
// drain.
void streams_choose_active(struct streams *streams, const struct config *config,
                           const struct placement *placement, uint32_t backend,
                           uint32_t first_server);
// Makes the workers apply `reset-connections`. They must have adopted the newest configuration.
void streams_reset_unusable(struct streams *streams);

// handover.c: opens the access log of `config`, or the substitute for a topic without a log.
enum error streams_open_access_log(const struct streams *streams, const struct config *config,
                                   struct access_file **file, char *why);

// services.c. The start also creates the statistics segment.
enum error filter_services_start(struct streams *streams, char *errbuf);
enum error filter_services_prepare(struct streams *streams, const struct compiled *compiled,
                                   char *errbuf);
void filter_services_commit(struct streams *streams, const struct compiled *compiled);
uint64_t filter_services_turn(struct streams *streams, uint64_t now_ns);
json_t *filter_services_save(struct streams *streams);
void filter_services_retire(struct streams *streams);
void filter_services_stop(struct streams *streams);

// cache_upkeep.c: returns the time of the next call.
uint64_t streams_keep_cache(struct streams *streams, uint64_t now_ns);

// states.c: copies the states of the views to the metrics. Call it after a change of the
// configuration, and every second for what the workers change.
void streams_publish_states(struct streams *streams);
// The same for one backend. `first_server` is the number of servers in the backends before it.
void streams_publish_backend(struct streams *streams, uint32_t backend, uint32_t first_server);
// Copies the dates of the running configuration to the metrics.
void streams_publish_dates(struct streams *streams);
// Removes the state of a server that has left its backend.
void streams_hide_server(struct streams *streams, uint32_t slot);

// For a start without a predecessor: the cluster may have purged what is on the disk tier.
void streams_await_purges(struct streams *streams);
