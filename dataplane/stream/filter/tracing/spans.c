// Builds the spans of a finished request, by the HTTP semantic conventions of OpenTelemetry
// (https://opentelemetry.io/docs/specs/semconv/http/http-spans/). Queries, path parameters and all
// headers that may hold credentials are left out.

#include "base/bytes/span_text.h"
#include "dataplane/stream/filter/tracing/tracing_priv.h"
#include "dataplane/stream/filter/variables.h"

// No span has more texts of full length than this, counting its other fields as two.
#define REQUEST_TEXTS 10U
#define ATTEMPT_TEXTS 5U
_Static_assert((REQUEST_TEXTS + ATTEMPT_LOG_SIZE * ATTEMPT_TEXTS + 2) * OTLP_TEXT_MAX <
                   sizeof(((struct trace_record *)0)->bytes),
               "the spans of any request fit into a record");

struct encoder {
    struct byte_writer writer;
    const struct request_trace *trace;
    const struct http_stream *stream;
    uint64_t now_ns;    // monotonic
    uint64_t offset_ns; // from the monotonic clock to the real-time clock
    const char *method; // NULL: unknown
    struct span path;
};

static void add_string(struct encoder *encoder, const char *key, const char *value)
{
    otlp_add_text(&encoder->writer, key, span_of_string(value));
}

static size_t begin_span(struct encoder *encoder, struct otlp_span span)
{
    span.trace_id = encoder->trace->context.trace_id;
    span.start_ns += encoder->offset_ns;
    span.end_ns += encoder->offset_ns;
    return otlp_span_begin(&encoder->writer, &span);
}

static void add_method_and_status(struct encoder *encoder, uint16_t status)
{
    const struct http_message *request = &encoder->stream->request;
    add_string(encoder, "http.request.method", encoder->method ? encoder->method : "_OTHER");
    if (!encoder->method && encoder->stream->times.whole_ns)
        otlp_add_text(&encoder->writer, "http.request.method_original",
                      http_part(request, request->method_text));
    if (status)
        otlp_add_number(&encoder->writer, "http.response.status_code", status);
}

static void add_authority(struct encoder *encoder, struct span host, bool https)
{
    if (host.size == 0)
        return;
    uint64_t port = https ? 443 : 80;
    const uint8_t *end = host.data + host.size, *colon = memrchr(host.data, ':', host.size);
    if (colon && end[-1] != ']') {
        if (!http_number(span_of(colon + 1, (size_t)(end - colon - 1)), &port))
            port = 0;
        host.size = (size_t)(colon - host.data);
    }
    if (host.size > 2 && host.data[0] == '[')
        host = span_of(host.data + 1, host.size - 2);
    otlp_add_text(&encoder->writer, "server.address", host);
    if (port)
        otlp_add_number(&encoder->writer, "server.port", port);
}

// Adds what only a request with valid headers has.
static void add_request_headers(struct encoder *encoder)
{
    const struct http_stream *stream = encoder->stream;
    const struct http_message *request = &stream->request;
    struct byte_writer *writer = &encoder->writer;
    bool https = http_stream_is_https(stream);
    otlp_add_text(writer, "url.path", encoder->path);
    add_string(encoder, "url.scheme", https ? "https" : "http");
    add_authority(encoder, http_part(request, request->authority), https);
    static const char *const versions[] = {"1.0", "1.1", "2", "3"};
    add_string(encoder, "network.protocol.version", versions[request->version]);
    otlp_add_text(writer, "user_agent.original", http_stream_header(stream, HTTP_USER_AGENT));
    otlp_add_text(writer, "weir.request_id",
                  stream->id[0] ? span_of(stream->id, REQUEST_ID_SIZE)
                                : http_stream_header(stream, HTTP_X_REQUEST_ID));
}

static void encode_request(struct encoder *encoder, const char *sampled_by)
{
    const struct http_stream *stream = encoder->stream;
    const struct config_http_route *route = stream->route;
    struct byte_writer *writer = &encoder->writer;
    const char *pattern =
        route && route->path_count == 1 && route->pattern_count + route->prefix_count == 0
            ? route->paths[0]
            : NULL;
    const char *reason = stream->refusal != REFUSAL_NONE ? refusal_name(stream->refusal) : NULL;
    char name[OTLP_TEXT_MAX], status[8], client[IP_TEXT_SIZE];
    snprintf(name, sizeof(name), "%s%s%s", encoder->method ? encoder->method : "HTTP",
             pattern ? " " : "", pattern ? pattern : "");
    snprintf(status, sizeof(status), "%u", stream->grpc ? stream->grpc_status : stream->status);
    const char *error = stream->status >= 500 || !reason ? status : reason;
    size_t span = begin_span(encoder, (struct otlp_span){
                                          .id = encoder->trace->context.span_id,
                                          .parent_id = encoder->trace->parent_id,
                                          .parent_is_remote = encoder->trace->parent_id != 0,
                                          .kind = OTLP_SERVER,
                                          .name = name,
                                          .start_ns = stream->times.began_ns,
                                          .end_ns = encoder->now_ns,
                                          .error = http_stream_failed(stream) ? error : NULL,
                                      });
    add_method_and_status(encoder, stream->status);
    if (stream->grpc)
        otlp_add_number(writer, "rpc.grpc.status_code", stream->grpc_status);
    add_string(encoder, "http.route", pattern);
    if (stream->times.whole_ns)
        add_request_headers(encoder);
    if (!span_is_zero(span_of(stream->client_address.bytes, 16)))
        add_string(encoder, "client.address", ip_format(&stream->client_address, client));
    otlp_add_text(writer, "network.peer.address", stream->peer.text);
    if (stream->peer.port)
        otlp_add_number(writer, "network.peer.port", stream->peer.port);
    otlp_add_number(writer, "http.request.body.size", stream->body_bytes);
    otlp_add_number(writer, "http.response.size", stream->sent_bytes);
    add_string(encoder, "weir.listener", stream->listener->name);
    add_string(encoder, "weir.route", route ? route->name : NULL);
    add_string(encoder, "weir.rate_limit", stream->rate_limit.name);
    add_string(encoder, "weir.error_reason", reason);
    add_string(encoder, "weir.sampled_by", sampled_by);
    otlp_span_end(writer, span);
}

// The cache is the handler of the request, so its span starts when the request filters are done.
static void encode_cache(struct encoder *encoder)
{
    const struct http_stream *stream = encoder->stream;
    bool delayed = stream->resume_ns > stream->times.whole_ns;
    uint64_t start_ns = delayed ? stream->resume_ns : stream->times.whole_ns;
    const struct otlp_span cache = {
        .id = request_trace_span_id(encoder->trace, TRACE_SPAN_CACHE),
        .parent_id = encoder->trace->context.span_id,
        .kind = OTLP_INTERNAL,
        .name = "cache",
        .start_ns = MIN(start_ns, encoder->now_ns),
        .end_ns = encoder->now_ns,
    };
    size_t span = begin_span(encoder, cache);
    add_string(encoder, "weir.cache.result", cache_result_name((enum cache_result)stream->cache));
    otlp_span_end(&encoder->writer, span);
}

// Returns the `error.type` of an attempt, or NULL. For a client span, 4xx is an error too.
static const char *attempt_error(const struct attempt_entry *attempt, char status[static 8])
{
    static const char *const failures[OUTCOMES] = {[OUTCOME_TIMEOUT] = "timeout",
                                                   [OUTCOME_REFUSED] = "connection_refused",
                                                   [OUTCOME_RESET] = "connection_reset"};
    if (attempt->ending.cause == CAUSE_TLS)
        return "tls";
    if (failures[attempt->outcome])
        return failures[attempt->outcome];
    if (attempt->outcome == OUTCOME_ERROR && attempt->ending.status < 500)
        return "invalid_response";
    snprintf(status, 8, "%u", attempt->ending.status);
    return attempt->ending.status >= 400 ? status : NULL;
}

static void add_server(struct encoder *encoder, const struct server *server)
{
    const struct config_backend *backend = server->backend->config;
    const struct config_endpoint *address = &server->config->address;
    char ip[IP_TEXT_SIZE], url[2 * OTLP_TEXT_MAX];
    const char *host = address->host   ? address->host
                       : address->path ? "localhost"
                                       : ip_format(&address->address, ip);
    bool is_v6 = strchr(host, ':') != NULL;
    int size = snprintf(url, OTLP_TEXT_MAX, is_v6 ? "%s://[%.255s]" : "%s://%.255s",
                        backend->connections.tls == CONFIG_ON ? "https" : "http", host);
    if (!address->path)
        size += snprintf(url + size, 8, ":%u", address->port);
    size_t path_size = MIN(encoder->path.size, OTLP_TEXT_MAX);
    memcpy(url + size, encoder->path.data, path_size);
    otlp_add_text(&encoder->writer, "url.full", span_of(url, (size_t)size + path_size));
    add_string(encoder, "server.address", address->path ? address->path : host);
    if (!address->path)
        otlp_add_number(&encoder->writer, "server.port", address->port);
    add_string(encoder, "weir.backend", backend->name);
    add_string(encoder, "weir.server", server->config->name);
}

// An attempt is still in flight if its connection was upgraded, or if the cache continues it.
static void encode_attempt(struct encoder *encoder, const struct attempt_entry *attempt,
                           uint64_t parent_id)
{
    char status[8];
    const struct otlp_span client = {
        .id = request_trace_span_id(encoder->trace, TRACE_SPAN_FIRST_ATTEMPT + attempt->number),
        .parent_id = parent_id,
        .kind = OTLP_CLIENT,
        .name = encoder->method ? encoder->method : "HTTP",
        .start_ns = attempt->began_ns,
        .end_ns = attempt->ended_ns ? attempt->ended_ns : encoder->now_ns,
        .error = attempt_error(attempt, status),
    };
    size_t span = begin_span(encoder, client);
    add_method_and_status(encoder, attempt->ending.status);
    if (attempt->server)
        add_server(encoder, attempt->server);
    if (attempt->ending.cause) {
        add_string(encoder, "weir.party", party_name(ending_party(&attempt->ending)));
        add_string(encoder, "weir.phase", phase_name((enum phase)attempt->ending.phase));
        add_string(encoder, "weir.cause", cause_name((enum cause)attempt->ending.cause));
        add_string(encoder, "weir.detail", attempt->ending.detail);
    }
    if (attempt->number > 0)
        otlp_add_number(&encoder->writer, "http.request.resend_count", attempt->number);
    otlp_span_end(&encoder->writer, span);
}

void request_trace_encode(const struct request_trace *trace, const struct http_stream *stream,
                          const char *sampled_by, struct trace_record *record)
{
#define METHOD_NAME(method, name) [method] = (name),
    static const char *const methods[HTTP_METHODS] = {HTTP_METHOD_LIST(METHOD_NAME)};
#undef METHOD_NAME
    bool valid = stream->times.whole_ns != 0, cached = stream->cache != CACHE_RESULT_NONE;
    struct span path = valid ? http_path(&stream->request) : span_of("", 0);
    struct encoder encoder = {
        .writer = {.data = record->bytes, .capacity = sizeof(record->bytes)},
        .trace = trace,
        .stream = stream,
        .now_ns = http_stream_now_ns(stream),
        .offset_ns = clock_realtime_ns() - clock_monotonic_ns(),
        .method = valid ? methods[stream->request.method] : NULL,
        .path = span_cut(&path, ';'), // a parameter such as `;jsessionid=` may be a credential
    };
    encode_request(&encoder, sampled_by);
    if (cached)
        encode_cache(&encoder);
    uint64_t parent_id = request_trace_span_id(trace, cached ? TRACE_SPAN_CACHE : 0);
    for (uint32_t i = 0; i < trace->attempts.count; i++)
        encode_attempt(&encoder, &trace->attempts.entries[i], parent_id);
    record->size = (uint32_t)encoder.writer.size;
    record->spans = 1U + cached + trace->attempts.count;
}
