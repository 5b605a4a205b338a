// What tracing adds to the lists of dataplane/stream/features/features.h.
#pragma once

#define TRACING_LOG_FIELDS(X) X(TRACE_ID, "trace_id", 32, false)

struct tracing_facts {
    const struct traceparent *context; // NULL: tracing is off, or the filters have not run
};
