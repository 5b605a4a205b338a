// One request to the collector. Exporter thread.
#pragma once

#include <stdatomic.h>

#include "dataplane/stream/filter/tracing/export/exporter.h"

// https://opentelemetry.io/docs/specs/otlp/#otlphttp-response
enum export_verdict {
    EXPORT_ACCEPTED, // possibly in part
    EXPORT_RETRY,
    EXPORT_REJECTED,
};

struct export_result {
    enum export_verdict verdict;
    uint64_t rejected_spans; // of a partial success
    uint64_t retry_after_s;  // 0: the collector names no time
    char reason[256];        // for the log; empty after a full success
};

struct otlp_resource collector_resource(const struct trace_collector *collector);

// Blocks for up to `tracing.timeout`. Gives up when the monotonic clock passes `*abort_ns`, unless
// that is 0.
void collector_send(struct trace_collector *collector, struct span batch,
                    _Atomic uint64_t *abort_ns, struct export_result *result);
