// OpenTelemetry tracing: propagates W3C Trace Context, and decides which requests are exported.
// Every request gets IDs and a log of its attempts. Spans are built only when a request ends, and
// only if it is sampled, failed or slow.
//
// The OpenTelemetry SDKs allocate per span, and sample at the start, so Weir encodes spans itself.
// A thread exports them, because a worker's buffers and connections are scarce exactly when errors
// are many. Sampling uses a random number, since a client can choose its trace ID. Queries are not
// exported, since no list of parameters to redact is complete.
#include "dataplane/stream/filter/tracing/tracing_priv.h"

#define TRACEPARENT "traceparent"
#define TRACESTATE  "tracestate"

static bool wants_listener(const struct config *config, const struct config_listener *listener)
{
    return config->stream.tracing.endpoint != NULL;
}

static struct trace_queue *queue_of(const struct filter_env *env)
{
    const struct trace_destination *destination = env->shared[FILTER_INDEX_tracing];
    return trace_exporter_queue(destination->exporter, env->counters->writer);
}

static struct tracing_counts *counts_of(const struct filter_env *env)
{
    return env->counters->sets[FILTER_INDEX_tracing][0];
}

static uint64_t random_id(struct random *random)
{
    uint64_t id = random_next(random);
    return id ? id : 1;
}

// Returns true if the request has exactly one `traceparent`, and that is valid.
static bool read_context(const struct http_stream *stream, struct request_trace *trace)
{
    const struct http_message *request = &stream->request;
    bool single = (request->known & ~request->repeated) & HTTP_FIELD_BIT(HTTP_TRACEPARENT);
    bool valid =
        single && traceparent_parse(http_stream_header(stream, HTTP_TRACEPARENT), &trace->context);
    // Without a valid `traceparent`, the state belongs to another trace.
    trace->drops_tracestate = !valid && http_find_name(request, span_of_string(TRACESTATE), NULL);
    return valid;
}

// The choice does not depend on the trace ID, which a client could pick to be always sampled.
static bool sample_by_rate(const struct filter_env *env)
{
    uint32_t one_in = env->config->stream.tracing.sample_one_in;
    return one_in > 0 && random_below(env->random, one_in) == 0;
}

// The caller has sampled the trace. An untrusted one must not be able to flood the collector.
static bool follow_sampled_flag(const struct http_stream *stream)
{
    const struct filter_env *env = stream->env;
    if (stream->peer.trusted || stream->is_fragment ||
        trace_queue_admit_client(queue_of(env), env->config->stream.tracing.max_client_sampled,
                                 http_stream_now_ns(stream)))
        return true;
    stats_add(&counts_of(env)->client_limited, 1);
    return sample_by_rate(env);
}

static void start_trace(struct http_stream *stream, struct request_trace *trace)
{
    struct traceparent *context = &trace->context;
    struct random *random = stream->env->random;
    if (stream->times.whole_ns && read_context(stream, trace)) {
        trace->parent_id = context->span_id;
        if (context->flags & TRACEPARENT_SAMPLED && !follow_sampled_flag(stream))
            context->flags &= (uint8_t)~TRACEPARENT_SAMPLED;
    } else {
        context->trace_id[0] = random_next(random);
        context->trace_id[1] = random_id(random);
        // Without TRACEPARENT_RANDOM, for which some older SDKs reject the header.
        context->flags = sample_by_rate(stream->env) ? TRACEPARENT_SAMPLED : 0;
    }
    context->span_id = random_id(random);
    stream->tracing.context = context;
    stream->attempt_log = &trace->attempts;
}

static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    if (!stream->tracing.context)
        start_trace(stream, state);
    return FILTER_CONTINUE;
}

// A rerouted request has a state for each of its routes. Only one of them has the trace.
static bool has_trace(const struct http_stream *stream, const struct request_trace *trace)
{
    return stream->tracing.context == &trace->context;
}

static void upstream_headers(struct http_stream *stream, void *state, struct header_edits *edits)
{
    const struct request_trace *trace = state;
    if (!has_trace(stream, trace))
        return;
    struct traceparent context = trace->context;
    // A detached subrequest has no span. Its parent is the span of the request.
    if (stream->attempt_log)
        context.span_id =
            request_trace_span_id(trace, TRACE_SPAN_FIRST_ATTEMPT + trace->attempts.attempts);
    char *text = header_edits_reserve(edits, TRACEPARENT_TEXT_SIZE);
    traceparent_format(&context, text);
    header_edits_add(edits, HTTP_SET, TRACEPARENT, span_of(text, TRACEPARENT_TEXT_SIZE));
    if (trace->drops_tracestate)
        header_edits_add(edits, HTTP_REMOVE, TRACESTATE, span_of(NULL, 0));
}

// Returns why the request is exported, or NULL.
static const char *export_reason(const struct http_stream *stream,
                                 const struct request_trace *trace)
{
    if (trace->context.flags & TRACEPARENT_SAMPLED)
        return trace->parent_id ? "parent" : "rate";
    bool failed = http_stream_failed(stream);
    for (uint32_t i = 0; i < trace->attempts.count; i++)
        failed |= outcome_is_failure((enum outcome)trace->attempts.entries[i].outcome);
    if (failed)
        return "error";
    uint64_t duration_ns = elapsed_ns(stream->times.began_ns, http_stream_now_ns(stream));
    return duration_ns >= stream->env->config->stream.tracing.slow_ns ? "slow" : NULL;
}

// Not inlined, so that other requests do not set up its large stack frame.
__attribute__((noinline)) static void export_trace(const struct http_stream *stream,
                                                   const struct request_trace *trace,
                                                   const char *reason)
{
    struct trace_record record;
    request_trace_encode(trace, stream, reason, &record);
    stats_add(&counts_of(stream->env)->spans, record.spans);
    if (!trace_queue_put(queue_of(stream->env), &record))
        stats_add(&counts_of(stream->env)->dropped, record.spans);
}

static void done(struct http_stream *stream, void *state)
{
    if (!stream->tracing.context) // the request was refused before the filters ran
        start_trace(stream, state);
    const char *reason = has_trace(stream, state) ? export_reason(stream, state) : NULL;
    if (reason)
        export_trace(stream, state, reason);
}

const struct filter filter_tracing = {
    .service = &tracing_service,
    .state_size = sizeof(struct request_trace),
    .outlasts_route = true,
    .create_shared = trace_destination_create,
    .destroy_shared = trace_destination_destroy,
    .wants_listener = wants_listener,
    .request_headers = request_headers,
    .upstream_headers = upstream_headers,
    .release_config = filter_needs_no_config,
    .done = done,
};
