// The parts of the data plane that have a life cycle. services.c has their table. The start, a
// reload, an upgrade and the stop walk it, and name no service. Main thread.
#pragma once

#include <poll.h>

#include "base/os/clock.h"
#include "dataplane/daemon/daemon.h"

#define SERVICES_CLOSE_NS    (60 * NANOSECONDS_PER_SECOND) // at a stop, after the last connection
#define SERVICES_WATCHES_MAX 8U

// What the services have prepared for a reload. It starts as zeros.
struct service_change {
    const struct config *config;
    struct streams_plan *streams;
    struct renames_plan *renames;
    struct tls_context *log_tls;
    struct transfer_plan *transfer;
    struct siphash_key sync_key;
};

// How a service's state reaches the next process. Every service must choose.
enum service_handover {
    HANDOVER_NOTHING = 1, // the next process builds it again
    HANDOVER_FILES = 2,   // in `state_files`; an upgrade gets them from base/os/state_store.h
    HANDOVER_SAVED = 4,   // by `save`
};

// Every hook is optional. Hooks run in the order of the table unless they say otherwise. `errbuf`
// has ERRBUF_SIZE bytes.
struct service {
    enum service_handover handover;
    const char *state_files[3]; // what follows `daemon.state_prefix` in their paths

    // `takeover` has what the predecessor has saved. It is NULL except in an upgrade.
    enum error (*start)(struct daemon *daemon, const struct takeover *takeover, char *errbuf);
    // Runs in every iteration of the loop, in reverse order, after signals and requests. Returns
    // the time until which the loop may sleep, or UINT64_MAX. One more iteration follows each
    // event. After a change without an event that other services follow, return `now_ns`. Another
    // thread that has work for it calls main_wake().
    uint64_t (*turn)(struct daemon *daemon, uint64_t now_ns);
    // Returns a descriptor whose events end the next sleep, or one of -1. After such an event,
    // `on_event` runs before any `turn`. One of them must consume the event.
    struct pollfd (*watch)(const struct daemon *daemon);
    void (*on_event)(struct daemon *daemon);
    bool turns_while_paused;  // also while an upgrade has stopped the packet workers
    bool turns_while_retired; // also after the loop, while connections finish

    // A reload. A `prepare` that fails has nothing to cancel. Only the first `commit` of the table
    // may fail. During the commit, `daemon->config` is the new configuration.
    enum error (*prepare)(struct daemon *daemon, struct service_change *change, char *errbuf);
    enum error (*commit)(struct daemon *daemon, struct service_change *change, char *errbuf);
    void (*cancel)(struct daemon *daemon, struct service_change *change);

    // An upgrade. `save` returns 0 or an errno value. When the successor serves, `retire` runs in
    // the old process, in reverse order, and `complete` in the new one.
    int (*save)(struct daemon *daemon, struct upgrade_state *state);
    void (*retire)(struct daemon *daemon);
    void (*complete)(struct daemon *daemon, const struct takeover *takeover);

    // What only one process can have. The successor asks for it with the message `resource`. No
    // hook may wait: `poll_release` returns ERROR_EMPTY until the successor can have it. `resume`
    // runs after every failed upgrade, and its work may continue in `turn`.
    const char *resource;
    enum error (*release)(struct daemon *daemon, char *errbuf);
    enum error (*poll_release)(struct daemon *daemon, uint64_t waited_ns, char *errbuf);
    void (*resume)(struct daemon *daemon);

    // The stop. It waits until every service is ready for it. `withdraw` runs while the planes are
    // still there, and `stop` in reverse order. Both also run if the service has not started.
    bool (*may_stop)(const struct daemon *daemon, uint64_t now_ns);
    void (*withdraw)(struct daemon *daemon);
    void (*stop)(struct daemon *daemon);
};

// services.c
extern const struct service *const daemon_services[];
extern const size_t daemon_service_count;

// lifecycle.c
enum error services_start(struct daemon *daemon, const struct takeover *takeover, char *errbuf);
// Returns the earliest time that a service has returned.
uint64_t services_turn(struct daemon *daemon, uint64_t now_ns, bool is_paused);
// Fills one element for each service with `watch`, and returns their number.
uint32_t services_watch(const struct daemon *daemon,
                        struct pollfd fds[static SERVICES_WATCHES_MAX]);
// Takes the same elements after poll().
void services_handle_events(struct daemon *daemon, const struct pollfd *fds);
// All services change to `config`, or none. On success `daemon->config` is that one.
enum error services_change(struct daemon *daemon, struct config *config, char *errbuf);
int services_save(struct daemon *daemon, struct upgrade_state *state);
// Returns the service that has this resource, or NULL.
const struct service *services_find_resource(const char *resource);
void services_resume(struct daemon *daemon);
void services_retire(struct daemon *daemon);
void services_complete(struct daemon *daemon, const struct takeover *takeover);
bool services_may_stop(const struct daemon *daemon, uint64_t now_ns);
// Each of these two ends the process if the stop takes too long, whichever thread or device hangs.
void services_withdraw(struct daemon *daemon);
void services_stop(struct daemon *daemon);
// Returns a state file of the services and the filters, or NULL after the last one.
const char *services_state_file_at(uint32_t index);
// Serves the remaining connections after an upgrade, until `drain-timeout` or a stop.
void services_drain(struct daemon *daemon);
// Briefly serves the connections that a new process has accepted before its start failed.
void services_drain_after_failure(struct daemon *daemon);
// Serves the remaining connections during a stop. A second SIGTERM or SIGINT ends the wait.
void services_await_connections(struct daemon *daemon, uint64_t timeout_ns);
