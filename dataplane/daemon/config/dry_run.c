#include "dataplane/daemon/config/dry_run.h"

#include <stdio.h>
#include <stdlib.h>

#include "dataplane/stream/files/files.h"
#include "dataplane/stream/files/types.h"
#include "dataplane/stream/http/path.h"
#include "dataplane/stream/proxy/compiled.h"

#define MEMORY_BYTES (64U << 20)

_Static_assert(RING_WHY_SIZE <= ERRBUF_SIZE, "one buffer takes all messages");

// What a worker has for its exchanges. The pointers are owned.
struct parts {
    struct transport *transport;
    struct http_routes *routes;
    struct router *router;
    struct filter_chains *chains;
    struct file_types *file_types;
    const struct handler **handlers;
    struct body_plan *body_filters;
    struct file_readers files;
    struct scratch scratch;
    struct random random;
    struct upstream_pool pool;
    struct backend_set backends;
    struct upstream_origin origin;
    struct filter_env filters;
    struct exchange_env env;
    struct http_field fields[HTTP1_FIELDS_MAX];
    uint8_t original_path[HTTP_HEAD_SIZE_MAX];
    uint8_t expansions[EXPANSIONS_SIZE];
};

static struct dry_run *run_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct dry_run, exchange);
}

static bool refuse_slices(const struct exchange *exchange)
{
    return false;
}

static uint32_t smallest_window(struct exchange *exchange)
{
    return WINDOW_MIN;
}

static void do_nothing(struct exchange *exchange)
{
}

static enum error accept_headers(struct exchange *exchange, const struct http_message *response,
                                 const struct header_edits *edits)
{
    return ERROR_NONE;
}

static bool drop_slice(struct exchange *exchange, const struct body_slice *slice)
{
    piece_drop(exchange_scratch(exchange)->buffers, &(struct piece){.buffer = slice->data.buffer});
    return true;
}

static void note_end(struct exchange *exchange, bool complete)
{
    run_of(exchange)->has_ended = true;
}

static const struct downstream_ops downstream_ops = {
    .can_send = refuse_slices,
    .window = smallest_window,
    .flow = do_nothing,
    .send_headers = accept_headers,
    .send_body = drop_slice,
    .close = note_end,
};

static void report_forwarding(struct exchange *exchange)
{
    run_of(exchange)->forwards(exchange);
    exchange_finish(exchange, true);
}

// The hook for a body makes it a handler that forwards.
static const struct handler backend_handler = {
    .start = report_forwarding, .stop = do_nothing, .body = drop_slice};

static bool describe_peer(const struct http_peer *peer, enum http_peer_property property, char *out,
                          size_t size)
{
    const struct dry_run *run = peer->codec;
    const struct http_stream *stream = &run->exchange.stream;
    struct span host = route_without_port(http_part(&stream->request, stream->request.authority));
    if (property == PEER_LOCAL_PORT)
        return snprintf(out, size, "%u", run->port) > 0;
    return property == PEER_SNI && stream->listener->tls.certificate_count > 0 &&
           snprintf(out, size, "%.*s", (int)host.size, host.data) > 0;
}

static void connect_parts(struct parts *parts, const struct config *config,
                          const struct exchange_observer *observer)
{
    parts->scratch.buffers = transport_buffers(parts->transport);
    parts->random = random_from_seed(1);
    parts->pool.scratch = &parts->scratch;
    parts->backends.pool = &parts->pool;
    parts->filters = (struct filter_env){.config = config,
                                         .transport = parts->transport,
                                         .random = &parts->random,
                                         .templates = http_routes_templates(parts->routes),
                                         .matcher = router_matcher(parts->router),
                                         .expansions = parts->expansions};
    parts->env = (struct exchange_env){.filters = &parts->filters,
                                       .chains = parts->chains,
                                       .handlers = parts->handlers,
                                       .body_filters = parts->body_filters,
                                       .router = parts->router,
                                       .backends = &parts->backends,
                                       .files = &parts->files,
                                       .file_types = parts->file_types,
                                       .observer = observer};
}

static enum error init_parts(struct parts *parts, const struct config *config, char *errbuf)
{
    static const struct transport_options options = {.connections = 1,
                                                     .memory_bytes = MEMORY_BYTES};
    enum error error = transport_create(&options, &parts->transport, errbuf);
    if (!error)
        error = http_routes_create(config, &parts->routes, errbuf);
    if (!error)
        error = file_types_create(config, &parts->file_types, errbuf);
    if (!error)
        error = file_readers_init(&parts->files, parts->transport, 1);
    if (error)
        return error;
    parts->router = router_create(parts->routes);
    parts->chains = filter_chains_create_empty(config);
    parts->handlers = compiled_choose_handlers(config, &backend_handler);
    parts->body_filters = body_chain_plan(config);
    return parts->router && parts->chains && parts->handlers && parts->body_filters
               ? ERROR_NONE
               : ERROR_NO_MEMORY;
}

static void destroy_parts(struct parts *parts)
{
    transport_destroy(parts->transport);
    file_readers_fini(&parts->files);
    free((void *)parts->handlers);
    free(parts->body_filters);
    filter_chains_destroy(parts->chains);
    router_destroy(parts->router);
    file_types_destroy(parts->file_types);
    http_routes_destroy(parts->routes);
    free(parts);
}

// Does what a codec does with a request's header block.
static enum refusal parse(struct http_stream *stream, struct parts *parts, char *head)
{
    static const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                              .head_bytes = HTTP_HEAD_SIZE_MAX};
    struct http_parser parser;
    http_parser_init(&parser, HTTP_REQUEST, &limits);
    http_message_init(&stream->request, parts->fields, HTTP1_FIELDS_MAX);
    stream->received_head = span_of_string(head);
    enum http_verdict verdict = http_parse(&parser, stream->received_head, &stream->request);
    if (verdict != HTTP_DONE)
        return (enum refusal)(verdict == HTTP_BAD ? parser.fault : HTTP_FAULT_TARGET);
    struct span sent = http_path(&stream->request);
    sent.data = memcpy(parts->original_path, sent.data, sent.size);
    if (!http_normalize_path(&stream->request))
        return (enum refusal)HTTP_FAULT_TARGET;
    if (stream->env->templates->need_original_path &&
        !span_equal(sent, http_path(&stream->request)))
        stream->original_path = sent;
    return REFUSAL_NONE;
}

enum error dry_run_request(struct dry_run *run, const struct config *config,
                           const struct config_listener *listener, const struct ip_address *client,
                           char *head, char errbuf[static ERRBUF_SIZE])
{
    snprintf(errbuf, ERRBUF_SIZE, "out of memory");
    struct parts *parts = calloc(1, sizeof(*parts));
    if (!parts)
        return ERROR_NO_MEMORY;
    enum error error = init_parts(parts, config, errbuf);
    if (!error) {
        struct exchange *exchange = &run->exchange;
        connect_parts(parts, config, run->observer);
        exchange_init(exchange, &downstream_ops, &parts->origin,
                      transport_now_ns(parts->transport));
        exchange_bind(exchange, &parts->env, listener);
        exchange->stream.client_address = *client;
        exchange->stream.peer = (struct http_peer){.encrypted = listener->tls.certificate_count > 0,
                                                   .describe = describe_peer,
                                                   .codec = run};
        enum refusal refusal = parse(&exchange->stream, parts, head);
        if (refusal == REFUSAL_NONE)
            exchange_start(exchange);
        else
            exchange_refuse(exchange, refusal);
        while (!run->has_ended && !exchange_has_responded(exchange)) // file lookups have a timeout
            transport_turn(parts->transport, UINT64_MAX);
        if (!run->has_ended)
            exchange_cancel(exchange, (enum refusal)exchange->stream.refusal);
    }
    destroy_parts(parts);
    return error;
}
