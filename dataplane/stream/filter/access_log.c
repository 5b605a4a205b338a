// Writes one access log record for each request.
#include "base/bytes/span_text.h"
#include "base/config/features/authentication/authentication.h"
#include "dataplane/stream/filter/log_values.h"
#include "dataplane/stream/filter/tracing/export/traceparent.h"

static bool wants_listener(const struct config *config, const struct config_listener *listener)
{
    return config->stream.access_log.format != 0;
}

// Takes the method and the target out of the first line as it was received, whatever is wrong with
// it. The parser may have stopped anywhere in it.
static void split_request_line(struct span head, struct span *method, struct span *target)
{
    while (head.size > 0 && (head.data[0] == '\r' || head.data[0] == '\n'))
        head = span_of(head.data + 1, head.size - 1);
    struct span line = span_take_line(&head);
    const uint8_t *first = memchr(line.data, ' ', line.size);
    if (!first)
        return;
    const uint8_t *end = line.data + line.size, *last = memrchr(line.data, ' ', line.size);
    if (last > first && end - last > 5 && memcmp(last, " HTTP/", 6) == 0)
        end = last;
    *method = span_of(line.data, (size_t)(first - line.data));
    *target = span_of(first + 1, (size_t)(end - first - 1));
}

// Fills in the method, the host and the target.
static void describe_request(const struct http_stream *stream, struct span *texts)
{
    const struct http_message *request = &stream->request;
    texts[ACCESS_HOST] = http_part(request, request->authority);
    if (stream->times.whole_ns == 0) {
        split_request_line(stream->received_head, &texts[ACCESS_METHOD], &texts[ACCESS_TARGET]);
        return;
    }
    texts[ACCESS_METHOD] = http_part(request, request->method_text);
    // The query directly follows the path.
    texts[ACCESS_TARGET] = http_part(request, request->path);
    if (request->query.at > 0)
        texts[ACCESS_TARGET].size =
            (size_t)(request->query.at + request->query.size - request->path.at);
}

static void describe_failure(const struct http_stream *stream, struct span *texts)
{
    attempt_describe(stream->attempt, (enum refusal)stream->refusal, stream->attempts, texts);
    if (!stream->delay || stream->refusal == REFUSAL_NONE)
        return;
    const struct ending delay = {.cause = stream->delay, .phase = PHASE_RESPONSE};
    texts[ACCESS_PARTY] = span_of_string(party_name(ending_party(&delay)));
    texts[ACCESS_DETAIL] = span_of_string(cause_name((enum cause)delay.cause));
}

static struct access_facts facts_of(const struct http_stream *stream)
{
    uint64_t now_ns = http_stream_now_ns(stream);
    const struct http_stream_times *times = &stream->times;
    const struct http_server_times *server = &stream->server_times;
    uint64_t ready_ns = server->connected_ns ? server->connected_ns : server->asked_ns;
    return (struct access_facts){
        .ended_ns = now_ns,
        .head_ns = elapsed_ns(times->began_ns, times->whole_ns),
        .waiting_ns = elapsed_ns(times->whole_ns, server->asked_ns ? server->asked_ns : now_ns),
        .connect_ns = elapsed_ns(server->asked_ns, server->connected_ns),
        .first_byte_ns = elapsed_ns(ready_ns, server->answered_ns),
        .whole_ns = elapsed_ns(times->began_ns, now_ns),
        .received_bytes = stream->received_head.size + stream->body_bytes,
        .sent_bytes = stream->sent_bytes,
        .client = stream->client_address,
        .port = stream->peer.port,
        .status = stream->status,
        .version = stream->request.version,
        .refusal = stream->refusal,
        .cache = stream->cache,
        .tries = stream->tries,
        .grpc = stream->grpc,
        .grpc_status = stream->grpc_status,
        .encrypted = stream->peer.encrypted,
    };
}

static void done(struct http_stream *stream, void *state)
{
    if (stream->is_fragment ||
        (stream->route && stream->route->access_log == CONFIG_ROUTE_NOT_LOGGED))
        return;
    const struct config_listener *listener = stream->listener;
    const struct server *server = stream->attempt->last;
    const struct access_facts facts = facts_of(stream);
    // These come first, because `{request_id}` may generate the ID.
    char buffer[ACCESS_VALUES_SIZE];
    const struct span values =
        log_values_are_used(stream->env) ? log_values_of_stream(stream, buffer) : span_of(NULL, 0);
    struct span texts[ACCESS_TEXTS] = {
        [ACCESS_ID] = stream->id[0] ? span_of(stream->id, REQUEST_ID_SIZE)
                                    : http_stream_header(stream, HTTP_X_REQUEST_ID),
        [ACCESS_REFERRER] = http_stream_header(stream, HTTP_REFERER),
        [ACCESS_AGENT] = http_stream_header(stream, HTTP_USER_AGENT),
        [ACCESS_LISTENER] = span_of_string(listener->name),
        [ACCESS_ROUTE] = span_of_string(stream->route ? stream->route->name : NULL),
        [ACCESS_BACKEND] = span_of_string(stream->backend ? stream->backend->config->name : NULL),
        [ACCESS_SERVER] = span_of_string(server ? server->config->name : NULL),
        [ACCESS_RATE_LIMIT] = span_of_string(stream->rate_limit.name),
        [ACCESS_CACHE_REASON] = span_of_string(stream->cache_reason),
        [ACCESS_USER] = identity_user(stream->identity),
        [ACCESS_AUTHENTICATION] = span_of_string(stream->authentication.result),
        [ACCESS_VALUES] = values,
    };
    describe_request(stream, texts);
    if (stream->refusal != REFUSAL_NONE || stream->attempts)
        describe_failure(stream, texts);
    char trace_id[TRACE_ID_TEXT_SIZE];
    if (stream->tracing.context) {
        trace_id_format(stream->tracing.context->trace_id, trace_id);
        texts[ACCESS_TRACE_ID] = span_of(trace_id, sizeof(trace_id));
    }
    // One byte more than the record takes shows that the target is cut.
    char target[ACCESS_TARGET_MAX + 1], referrer[ACCESS_TEXT_MAX];
    const struct config *config = stream->env->config;
    if (config->authentication_count + config->stream.access_log.masked_param_count > 0) {
        texts[ACCESS_TARGET] =
            config_mask_url(config, texts[ACCESS_TARGET], target, sizeof(target));
        texts[ACCESS_REFERRER] =
            config_mask_url(config, texts[ACCESS_REFERRER], referrer, sizeof(referrer));
    }
    for (struct filter_mark *mark = stream->marks; mark; mark = mark->earlier) {
        if (mark->filter->complete_record &&
            !mark->filter->complete_record(stream, mark, &facts, texts))
            return;
    }
    access_log_put(stream->env->counters, &facts, texts);
}

const struct filter filter_access_log = {
    .create_shared = log_values_create,
    .destroy_shared = log_values_destroy,
    .wants_listener = wants_listener,
    .done = done,
};
