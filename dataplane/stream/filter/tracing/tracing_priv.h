// What the files of the tracing filter share.
#pragma once

#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/filter/service.h"
#include "dataplane/stream/filter/tracing/export/exporter.h"
#include "dataplane/stream/filter/tracing/export/traceparent.h"
#include "dataplane/stream/upstream/attempt_log.h"

// The filter's state for a configuration with tracing.
struct trace_destination {
    struct trace_collector *collector; // owned until the configuration is committed
    struct trace_exporter *exporter;   // borrowed; set before any worker reads it
};

// service.c
enum error trace_destination_create(const struct config *config, void **shared, char *errbuf);
void trace_destination_destroy(void *shared);
extern const struct filter_service tracing_service;

struct request_trace {
    struct traceparent context; // with the ID of the request's span
    uint64_t parent_id;         // the client's span; 0: the trace starts here
    bool drops_tracestate;
    struct attempt_log attempts;
};

// Span 0 is the request, 1 the cache, and the attempts follow. Their IDs are derived from one
// random number, so that none is stored. The multiplier is odd, so they differ.
#define TRACE_SPAN_CACHE         1U
#define TRACE_SPAN_FIRST_ATTEMPT 2U

static inline uint64_t request_trace_span_id(const struct request_trace *trace, uint32_t span)
{
    uint64_t id = trace->context.span_id + span * 0x9e3779b97f4a7c15ULL;
    return id ? id : 1;
}

// Returns true if the request is an error of Weir or of a server, as opposed to the client's.
static inline bool http_stream_failed(const struct http_stream *stream)
{
    return stream->status >= 500 || (stream->grpc && grpc_is_server_error(stream->grpc_status)) ||
           (stream->refusal != REFUSAL_NONE && refusal_status(stream->refusal) >= 500);
}

// Encodes the spans of a finished request. `sampled_by` says why it is exported.
void request_trace_encode(const struct request_trace *trace, const struct http_stream *stream,
                          const char *sampled_by, struct trace_record *record);
