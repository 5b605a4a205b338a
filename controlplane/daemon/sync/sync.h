// The driver for replicated state that must reach every data plane. The cluster commits a change,
// each node sends it to its data plane and reports the result, and the request is answered when all
// nodes have reported. A `struct sync_kind` supplies what differs between the kinds of state.
#pragma once

#include "controlplane/api/api.h"
#include "controlplane/cluster/cluster.h"
#include "controlplane/daemon/node/plane.h"
#include "controlplane/metrics/metrics.h"

// An API method whose response waits for the nodes' reports.
struct sync_method {
    const char *name;
    const char *command; // of the state machine; its result has a "version"
    // Returns the command's arguments, which the caller owns, or NULL after it fills `refusal`.
    json_t *(*prepare)(const json_t *arguments, struct ipc_reply *refusal);
};

// `context` is the kind's own struct. It starts with a `struct sync`, and is otherwise zeroed.
struct sync_kind {
    size_t size; // of that struct
    const struct machine *machine;
    const struct sync_method *methods; // ends with a NULL name
    const char *remedy;                // for requests that still wait when this node stops
    void *(*init)(void *context);      // returns the machine's context
    void (*fini)(void *context);
    void (*adjust_backup)(json_t *states); // before --restore loads them

    // The next five run only when the node has more than an old snapshot of the state.
    void (*plane_changed)(void *context, bool has_restarted); // otherwise it has reloaded
    bool (*needs_call)(void *context, uint64_t now_ns);       // runs while no call is in flight
    void (*call)(void *context, uint64_t now_ns);             // uses sync_call()
    // Takes the result of a call, or its error's code and message. All are NULL if no reply came.
    void (*take_reply)(void *context, const json_t *result, const char *code, const char *message);
    void (*report)(void *context, uint64_t now_ns); // uses sync_report()

    // The next three are for `methods`, and may be NULL if there are none.
    // Returns a node's result for a change, NULL if it has not reported, or `sync_exempt`.
    const char *(*result_of)(const void *context, const char *node, uint64_t version);
    bool (*is_applied)(const char *result);
    // Answers a method. `committed` is the command's result. `nodes` is borrowed, and has the form
    // [{"node", "applied", "result"}].
    void (*conclude)(void *context, const json_t *committed, json_t *nodes,
                     struct ipc_reply *reply);

    // The rest may be NULL.
    // Returns the version of the latest change with the effect of this command, or 0. A request
    // waits for that version, if repeating a change replaces it.
    uint64_t (*latest_version)(const void *context, const char *command, const json_t *arguments);
    void (*report_failed)(void *context);
    void (*servers_changed)(void *context); // by a commit, a reload or discovery
    bool (*check_ready)(const void *context, struct api_answer *problem);
    void (*measure)(const void *context, struct metrics *metrics);
    // Returns true while `measure` is about to learn what a reload has changed.
    bool (*is_behind)(const void *context);
};

extern const char sync_exempt[]; // the change does not concern the node

// All borrowed.
struct sync_node {
    const char *name;
    const char *socket; // of the data plane
    const struct plane *plane;
    struct cluster *cluster;
};

struct sync {
    const struct sync_kind *kind;
    void *state;           // the machine's context
    struct sync_node node; // set before the first turn
    struct plane_call call;
    uint64_t plane_since_ns, plane_revision; // as of the last `plane_changed`
    uint64_t retry_ns;                       // no call starts before this time
    uint64_t propose_ns;                     // nothing is proposed before this time
    bool is_reporting;
    bool call_reloads; // `call` makes the data plane reload, which can take long
    uint64_t seen;     // the version that `result` is about
    error_buffer result;
    struct sync_waiter *waiters; // owned; committed requests that wait for reports
};

// For the daemon.
struct sync *sync_create(const struct sync_kind *kind);
// Call in every iteration of the loop. Returns when it needs the next one at the latest.
uint64_t sync_turn(struct sync *sync, uint64_t now_ns);
// Like cluster_ask(), but the answer is the one that `conclude` gives. `command` is static.
enum error sync_ask(struct sync *sync, const char *command, const json_t *arguments, const char *id,
                    cluster_answered *answered, void *context);
// Call after cluster_close(). Answers the requests that still wait.
void sync_stop(struct sync *sync);
void sync_destroy(struct sync *sync);

// For the kinds. sync_call() and sync_report() take `arguments`.
// Returns false if the data plane does not listen.
bool sync_call(struct sync *sync, const char *method, json_t *arguments, uint64_t now_ns);
void sync_delay_calls(struct sync *sync);
void sync_set_result(struct sync *sync, uint64_t seen, const char *result);
// Returns false while a report is in flight, and while proposals are delayed.
bool sync_can_report(const struct sync *sync, uint64_t now_ns);
// Proposes a command to the cluster. A failure delays proposals.
void sync_report(struct sync *sync, const char *command, json_t *arguments);
void sync_delay_proposals(struct sync *sync);
// Returns true if a table at this version may replace the data plane's. That is false for a control
// plane that has lost its state, and has started an empty cluster by itself.
bool sync_is_authoritative(const struct sync *sync, uint64_t version);
