// A filter's part on the main thread: its state for the process, its metrics, its checks and its
// views. dataplane/stream/worker/services.c calls the hooks of every filter in FILTER_LIST.
#pragma once

#include "base/config/config.h"
#include "base/ipc/arguments.h"
#include "dataplane/limit/view.h"
#include "dataplane/stream/observe/ledger.h"

struct datagram_links;

// All pointers are borrowed for the call. Without a stream plane, only `config`, `shared` and
// `packet_limits` are set.
struct service_context {
    const struct config *config;
    void *shared;             // the filter's state for `config`, or NULL
    void *running;            // its state for the running configuration, or NULL
    void *state;              // its `state_size` bytes for the process, which start as zeros
    const char *state_prefix; // of its state files; NULL: nothing outlasts the process
    uint32_t workers;
    struct datagram_links *links;      // to the packet plane, or NULL
    struct limit_viewer packet_limits; // for views
    const struct http_routes *routes;  // for the cache's views
    const json_t *inherited; // in the first `prepare`: what the predecessor has saved, or NULL
    struct stats *stats;
    const struct stats_reader *reader;
    size_t family;         // the number of its first metric
    const uint32_t *slots; // of the objects that its metrics count, for the running configuration
};

// A request on the control socket.
struct service_view {
    const char *method;
    void (*show)(const struct service_context *context, const json_t *arguments,
                 struct ipc_reply *reply);
    enum {
        VIEW_NEEDS_STREAMS,
        VIEW_NEEDS_A_PLANE,
        VIEW_NEEDS_CACHE
    } needs;
    const struct ipc_argument *arguments; // may be NULL
};

// The reply to a reload, or to the dry run of one.
struct service_report {
    json_t *result; // NULL if the reload was refused
    const char *file;
    bool is_dry_run;
    void (*warn)(const struct service_report *report, const char *message, const char *remedy);
};

// Every member is optional.
struct filter_service {
    uint32_t state_size;
    // Patterns of glob(7) for what follows `state_prefix`, ending with NULL. State that must
    // survive a restart belongs in these files.
    const char *const *state_files;
    struct metric_set metrics;
    const struct service_view *views; // ends with a NULL method

    // For --check: reports what `create_shared` would refuse, with its place in the file.
    void (*check)(const struct config *config, struct reader *reader);
    bool checks_in_dry_run; // `check` reads files that the dry run of a reload would not open
    // Returns true if `create_shared` takes long, and reads files that the configuration does not
    // name. A reload then always runs it, and on another thread.
    bool (*loads_rule_files)(const struct config *config);

    void (*start)(const struct service_context *context);
    // The last step of a reload that may fail. `errbuf` has ERRBUF_SIZE bytes.
    enum error (*prepare)(const struct service_context *context, char *errbuf);
    // Runs before any worker adopts the configuration.
    void (*commit)(const struct service_context *context);
    void (*report)(const struct service_context *context, const struct service_report *report);
    // Runs whenever the main thread wakes. Returns when it must run again, or UINT64_MAX.
    uint64_t (*turn)(const struct service_context *context, uint64_t now_ns);
    void (*retire)(void *state); // a successor serves
    void (*stop)(void *state);   // the workers are gone

    // For state that only an upgrade passes on. A service has all three members, or none. The
    // result of `save` must stay readable for other releases, and owns the descriptors in it.
    const char *handover_key;
    json_t *(*save)(const struct service_context *context);
    // Returns the integer in `saved` that is a descriptor or -1, or NULL after the last one.
    json_t *(*descriptor_at)(json_t *saved, size_t index);
};

// Returns a slot that only the main thread, or one thread of the service, may write. `metric`
// counts from the service's first one.
static inline uint64_t *service_slot(const struct service_context *context, size_t metric,
                                     uint32_t instance)
{
    return stats_slot(context->stats, context->family + metric, context->workers, instance);
}

static inline void service_label(const struct service_context *context, size_t metric,
                                 uint32_t instance, const char *label)
{
    stats_set_label(context->stats, context->family + metric, instance, label);
}

// Returns the sum of an instance of the service's first metric, or NULL if out of memory.
static inline json_t *service_count(const struct service_context *context, uint32_t instance)
{
    return json_integer((json_int_t)stats_reader_sum(context->reader, context->family, instance));
}
