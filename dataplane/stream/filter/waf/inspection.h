// One run of the firewall's rules over a request: on the worker, or else on a helper thread.
#pragma once

#include "base/os/helper_pool.h"
#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/filter/waf/firewall.h"
#include "dataplane/stream/filter/waf/verdict.h"

struct inspection {
    const struct firewall_policy *policy;
    const struct waf_policy *earlier[WAF_EARLIER_MAX]; // of the request's earlier routes
    uint32_t earlier_count;
    bool sees_raw_target; // the server gets the path as the client has spelled it
    struct firewall_context context;
    struct filter_body body;
    uint64_t announced_bytes;       // Content-Length, or 0
    uint64_t limit_bytes;           // how much of the body the rules get
    struct firewall_problem excess; // of a longer body; none: its start is inspected
    uint64_t hidden_fields;         // HTTP_FIELD_BIT() of the headers that the rules do not see
};

// A worker's state. It starts as zeros.
struct inspector {
    struct waf_scratch *scratch;
    struct request_view *view;
    uint64_t turn_ns, spent_ns; // the time of the latest turn, and what its inspections took
};

enum inspection_status {
    INSPECTION_CLEAN,
    INSPECTION_REPORTED,
    INSPECTION_DEFERRED, // it would hold the worker for too long
};

struct inspection_job;

void inspector_fini(struct inspector *inspector);

// Inspects the stream's request. After INSPECTION_DEFERRED, `*job` has its own copy of the request,
// and the caller must call inspection_notify().
enum inspection_status inspection_start(struct http_stream *stream, struct inspection *inspection,
                                        struct firewall_report *report,
                                        struct inspection_job **job);
// Sets the function that runs when the job is over. If the worker has stopped before that, the job
// has no result, and the function must end it.
void inspection_notify(struct inspection_job *job, void (*finished)(void *context), void *context);
// Returns INSPECTION_DEFERRED if the job has no result.
enum inspection_status inspection_poll(const struct inspection_job *job,
                                       struct firewall_report *report);
// Frees or cancels `*job` unless it is NULL, and sets it to NULL.
void inspection_end(struct inspection_job **job);

// Copies `text` to `*end`, which it advances. Returns the copy.
struct span inspection_copy_text(uint8_t **end, struct span text);
