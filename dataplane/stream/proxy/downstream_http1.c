// The downstream codec for HTTP/1. It turns a client connection into one stream at a time, and is
// the only code that touches that connection: it owns parsing, framing, keep-alive, pipelining,
// half-close and the client's timeouts. An idle connection has no stream.
#include "base/transport/socket/liveness.h"
#include "base/transport/socket/unframed.h"
#include "dataplane/stream/filter/rate_limit/rate_limit.h"
#include "dataplane/stream/proxy/client_priv.h"

// The time for the response to begin, after a client has closed its sending side. Distant servers
// get their round trips in addition.
#define HALF_CLOSE_GRACE_NS (1ULL * NANOSECONDS_PER_SECOND)
// A drained node closes an idle connection after one to two times this long. An active client sends
// a request first and gets `Connection: close`, and the others do not all reconnect at once.
#define DRAINED_IDLE_NS (2ULL * NANOSECONDS_PER_SECOND)

struct http1_stream {
    struct client *client;
    struct piece head;          // of the request
    struct piece original_path; // a copy from before normalization, if the routes need one
    struct piece early_body;    // received with the headers, and held until a handler wants it
    struct piece response_head; // serialized, and sent with the first slice
    uint64_t received_ns;       // when the latest part of the request arrived
    uint64_t abort_ns;          // when a half-closed client counts as gone; 0: never
    struct http1_decoder decoder;
    bool chunked;              // the response body is sent in chunks
    bool unframed;             // the response body ends with the connection
    struct http_parser parser; // this and what follows is not zeroed
    struct exchange exchange;
    struct request_fields fields;
};

static struct http1_stream *stream_of(const struct exchange *exchange)
{
    return (struct http1_stream *)((uintptr_t)exchange - offsetof(struct http1_stream, exchange));
}

// Returns true if the headers of the current request are complete.
static bool has_request(const struct client *client)
{
    return client->stream && client->stream->exchange.env;
}

static bool expects_body(const struct client *client)
{
    return has_request(client) && !client->stream->decoder.ended;
}

static void wait_for_request(struct client *client)
{
    struct proxy *proxy = client->listener->proxy;
    uint64_t timeout_ns = client->listener->config->limits.idle_timeout_ns;
    if (proxy->node_drained && client->requests > 0 && timeout_ns > 2 * DRAINED_IDLE_NS &&
        connection_queued(client->connection) == 0)
        timeout_ns = connection_allow_ns(client->connection, DRAINED_IDLE_NS) +
                     random_below(&proxy->random, DRAINED_IDLE_NS);
    connection_expire(proxy->transport, client->connection, now_of(client) + timeout_ns);
}

// Frees a client whose connection is closed, or belongs to a tunnel.
static void forget_client(struct client *client)
{
    client->gone = true;
    if (!client->busy)
        client_free(client);
}

static void close_client(struct client *client, bool reset)
{
    if (reset)
        connection_break(client->connection);
    else
        connection_close(client->connection, false);
    forget_client(client);
}

static void update_receiving(struct client *client)
{
    bool paused = expects_body(client) && !exchange_accepts_body(&client->stream->exchange);
    bool reads = !client->pending.buffer && !paused;
    if (!reads && client->connection->receives)
        connection_watch(client->connection);
    connection_receive(client->connection, reads);
}

// Returns the stream's exchange, bound to the newest configuration unless it is bound already.
static struct exchange *bound_exchange(struct http1_stream *stream)
{
    struct exchange *exchange = &stream->exchange;
    if (!exchange->env)
        client_bind(stream->client, exchange, piece_span(&stream->head));
    return exchange;
}

static void free_stream(struct http1_stream *stream)
{
    struct proxy *proxy = stream->client->listener->proxy;
    struct buffers *buffers = proxy->scratch.buffers;
    piece_drop(buffers, &stream->response_head);
    stream->client->stream = NULL;
    http1_decoder_fini(&stream->decoder, buffers);
    piece_drop(buffers, &stream->early_body);
    piece_drop(buffers, &stream->original_path);
    piece_drop(buffers, &stream->head);
    piece_drop(buffers, &stream->fields.many);
    generation_release(generation_of(&stream->exchange));
    proxy->requests--;
    buffers_free(buffers, stream, sizeof(*stream));
}

static void abort_client(struct client *client, enum refusal reason, bool reset)
{
    if (client->stream) {
        reset |= client->stream->unframed;
        exchange_cancel(bound_exchange(client->stream), reason);
        free_stream(client->stream);
    }
    close_client(client, reset);
}

// Keeps the bytes after a request, which begin the next one.
static void keep_pipelined(struct client *client, struct piece rest)
{
    if (rest.size == 0) {
        buffer_release(scratch_of(client)->buffers, rest.buffer);
        return;
    }
    piece_keep(scratch_of(client)->buffers, &rest);
    client->pending = rest;
}

// Returns false if the exchange has ended.
static bool read_body(struct http1_stream *stream, struct piece received)
{
    struct buffers *buffers = scratch_of(stream->client)->buffers;
    struct http1_trailers trailers;
    struct body_slice slice;
    switch (http1_decode(&stream->decoder, buffers, &received, &trailers, &slice)) {
    case HTTP1_MORE:
        return exchange_receive_body(&stream->exchange, &slice);
    case HTTP1_END:
        break;
    case HTTP1_BAD:
        piece_drop(buffers, &slice.data);
        exchange_refuse(&stream->exchange, (enum refusal)stream->decoder.fault);
        return false;
    case HTTP1_NO_MEMORY:
        piece_drop(buffers, &slice.data);
        exchange_refuse(&stream->exchange, REFUSAL_NO_MEMORY);
        return false;
    }
    buffer_hold(received.buffer); // for the trailers
    keep_pipelined(stream->client, received);
    bool continues = exchange_receive_body(&stream->exchange, &slice);
    buffer_release(buffers, received.buffer);
    return continues;
}

static bool start_body(struct exchange *exchange)
{
    struct http1_stream *stream = stream_of(exchange);
    struct piece early = stream->early_body;
    stream->early_body.buffer = NULL;
    return !early.buffer || read_body(stream, early);
}

static bool can_send(const struct exchange *exchange)
{
    return http1_can_send(stream_of(exchange)->client->connection);
}

static uint32_t send_window(struct exchange *exchange)
{
    return connection_window(stream_of(exchange)->client->connection, WINDOW_MAX);
}

static void update_flow(struct exchange *exchange)
{
    struct http1_stream *stream = stream_of(exchange);
    struct client *client = stream->client;
    update_receiving(client);
    if (stream->early_body.buffer)
        piece_keep(scratch_of(client)->buffers, &stream->early_body);
    if (client->connection->has_left && exchange_half_close(exchange) == HALF_CLOSE_ABORTS)
        stream->abort_ns = now_of(client);
    uint64_t until_ns = stream->abort_ns;
    if (!until_ns && (exchange_awaits_body(exchange) || connection_is_sending(client->connection)))
        until_ns = now_of(client) + client->listener->config->limits.body_timeout_ns;
    connection_expire(client->listener->proxy->transport, client->connection, until_ns);
}

static struct connection *splice_target(struct exchange *exchange)
{
    struct connection *connection = stream_of(exchange)->client->connection;
    return connection_can_splice(connection) ? connection : NULL;
}

static void count_sent(struct exchange *exchange, uint32_t size)
{
    struct client *client = stream_of(exchange)->client;
    client->sent_bytes += size;
    exchange->stream.sent_bytes += size;
    stats_add(&client->listener->counts->sent_bytes, size);
}

static void send_head(struct http1_stream *stream, const struct piece *head)
{
    count_sent(&stream->exchange, head->size);
    connection_send(stream->client->connection, head, 1);
}

// HTTP/1.0 has no interim responses.
static void send_interim(struct exchange *exchange, const struct http_message *response)
{
    struct http1_stream *stream = stream_of(exchange);
    const struct http_changes changes = {.connection = HTTP_CONNECTION_PERSISTS};
    struct piece piece;
    if (exchange->stream.request.version == HTTP_1_1 &&
        connection_room(stream->client->connection) > HTTP1_SEND_PIECES &&
        !http1_write_head(scratch_of(stream->client), response, &changes, false, &piece))
        send_head(stream, &piece);
}

static enum error send_headers(struct exchange *exchange, const struct http_message *response,
                               const struct header_edits *edits)
{
    struct http1_stream *stream = stream_of(exchange);
    struct client *client = stream->client;
    const struct http_message *request = &exchange->stream.request;
    struct http_message head = *response;
    head.body = (uint8_t)http1_framing_for(request, response);
    stream->chunked = head.body == HTTP_BODY_CHUNKED;
    client->closes |= client->listener->proxy->node_drained;
    // What follows an unfinished request, or a CONNECT that Weir refuses, is not a request.
    client->closes |= head.body == HTTP_BODY_UNTIL_CLOSE || !stream->decoder.ended ||
                      (request->method == HTTP_CONNECT && exchange->stream.refusal != REFUSAL_NONE);
    const struct http_changes changes = {
        .edits = edits->items,
        .edit_count = edits->count,
        .connection = head.status == 101             ? HTTP_CONNECTION_UPGRADES
                      : client->closes               ? HTTP_CONNECTION_CLOSES
                      : request->version == HTTP_1_0 ? HTTP_CONNECTION_KEEPS_ALIVE
                                                     : HTTP_CONNECTION_PERSISTS,
        .upgrade = http_upgrade_of(request, response),
    };
    enum error error =
        http1_write_head(scratch_of(client), &head, &changes, false, &stream->response_head);
    if (error)
        return error;
    stream->abort_ns = 0; // sending the response shows whether the client is there
    stream->unframed = head.body == HTTP_BODY_UNTIL_CLOSE;
    if (stream->unframed)
        connection_mark_unframed(client->connection);
    return ERROR_NONE;
}

static bool send_serialized(struct exchange *exchange, const struct serialized_response *response)
{
    struct http1_stream *stream = stream_of(exchange);
    struct client *client = stream->client;
    if (client->closes || !stream->decoder.ended || exchange->stream.request.version != HTTP_1_1)
        return false;
    static const char framing[] = "Content-Length: ";
    char digits[20], *end = digits + sizeof(digits), *first = end;
    for (uint64_t left = response->body_size; first == end || left > 0; left /= 10)
        *--first = (char)('0' + left % 10);
    size_t size = response->head.size + response->more_lines.size + sizeof(framing) - 1 +
                  (size_t)(end - first) + 4 + response->body.size;
    uint32_t capacity;
    uint8_t *out = size <= BUFFER_SMALL_SIZE
                       ? scratch_reserve(scratch_of(client), (uint32_t)size, &capacity)
                       : NULL;
    if (!out)
        return false;
    out = mempcpy(out, response->head.data, response->head.size);
    out = mempcpy(out, response->more_lines.data, response->more_lines.size);
    out = mempcpy(out, framing, sizeof(framing) - 1);
    out = mempcpy(mempcpy(out, first, (size_t)(end - first)), "\r\n\r\n", 4);
    memcpy(out, response->body.data, response->body.size);
    stream->response_head = scratch_take(scratch_of(client), (uint32_t)size);
    stream->abort_ns = 0;
    return true;
}

static bool send_body(struct exchange *exchange, const struct body_slice *slice)
{
    struct http1_stream *stream = stream_of(exchange);
    struct client *client = stream->client;
    const struct piece head = stream->response_head;
    uint32_t size = 0;
    stream->response_head.buffer = NULL;
    bool is_sent =
        http1_send(client->connection, scratch_of(client), head, slice, stream->chunked, &size);
    count_sent(exchange, size);
    return is_sent;
}

static void become_tunnel(struct exchange *exchange, struct piece rest)
{
    struct http1_stream *stream = stream_of(exchange);
    struct client *client = stream->client;
    send_head(stream, &stream->response_head);
    stream->response_head.buffer = NULL;
    if (rest.size == 0)
        piece_drop(scratch_of(client)->buffers, &rest);
    const struct tunnel_upgrade upgrade = {
        .listener = client->listener,
        .terms = client->terms,
        .exchange = exchange,
        .client = client->connection,
        .to_client = rest,
        .to_server = client->pending,
        .requests = client->requests,
        .received_bytes = client->received_bytes,
        .sent_bytes = client->sent_bytes,
        .opened_ns = client->opened_ns,
    };
    if (!tunnel_upgrade(&upgrade)) {
        piece_drop(scratch_of(client)->buffers, &rest);
        abort_client(client, REFUSAL_NO_MEMORY, true);
        return;
    }
    client->pending.buffer = NULL;
    exchange_cancel(exchange, REFUSAL_NONE);
    free_stream(stream);
    forget_client(client);
}

static void take_requests(struct client *client);

static void close_stream(struct exchange *exchange, bool complete)
{
    struct client *client = stream_of(exchange)->client;
    // A reset would destroy what a failed server did send. The framing shows the client the cut.
    const bool resets = !complete && (stream_of(exchange)->unframed ||
                                      refusal_party(exchange->stream.refusal) != PARTY_SERVER);
    free_stream(stream_of(exchange));
    if (!complete || client->closes) {
        close_client(client, resets);
        return;
    }
    client->rested_ms = client_now_ms(client);
    wait_for_request(client);
    take_requests(client);
}

static const struct downstream_ops http1_ops = {
    .start_body = start_body,
    .can_send = can_send,
    .window = send_window,
    .flow = update_flow,
    .send_interim = send_interim,
    .send_headers = send_headers,
    .send_serialized = send_serialized,
    .send_body = send_body,
    .splice_target = splice_target,
    .spliced = count_sent,
    .upgrade = become_tunnel,
    .bind_newest = client_bind_newest,
    .close = close_stream,
};

// Some clients send a line end after a body. It starts no request, so no 408 may follow it.
static bool is_stray_line_end(const struct client *client, struct span text)
{
    if (text.size > 4 || client->requests == 0)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] != '\r' && text.data[i] != '\n')
            return false;
    }
    return true;
}

// Returns NULL if the system has no memory.
static struct http1_stream *open_stream(struct client *client, struct piece head)
{
    struct proxy *proxy = client->listener->proxy;
    const struct config_client_limits *config = &client->listener->config->limits;
    const struct generation *generation = client->listener->generation;
    if (generation->config->rate_limit_count > 0)
        rate_limits_prefetch(rate_limit_shared_of(&generation->env)->limits,
                             client->listener->config, &client->origin.address);
    struct http1_stream *stream = buffers_allocate(proxy->scratch.buffers, sizeof(*stream));
    if (!stream)
        return NULL;
    client->stream = stream;
    proxy->requests++;
    memset(stream, 0, offsetof(struct http1_stream, parser));
    stream->client = client;
    stream->head = head;
    uint32_t head_bytes =
        config->head_bytes < HTTP_HEAD_SIZE_MAX ? (uint32_t)config->head_bytes : HTTP_HEAD_SIZE_MAX;
    const struct http_limits limits = {.start_line_bytes = head_bytes, .head_bytes = head_bytes};
    http_parser_init(&stream->parser, HTTP_REQUEST, &limits);
    uint64_t now_ns = now_of(client);
    exchange_init(&stream->exchange, &http1_ops, &client->origin, now_ns);
    http_message_init(&stream->exchange.stream.request, proxy->fields, HTTP1_FIELDS_MAX);
    stream->fields.many.buffer = NULL;
    client->requests++;
    connection_expire(proxy->transport, client->connection, now_ns + config->head_timeout_ns);
    return stream;
}

static void begin_request(struct http1_stream *stream)
{
    struct client *client = stream->client;
    struct piece rest = piece_split(&stream->head, stream->parser.size);
    piece_keep(scratch_of(client)->buffers, &stream->head); // the request may wait for long
    struct exchange *exchange = bound_exchange(stream);
    struct http_message *request = &exchange->stream.request;
    trust_identify_client(&exchange->stream, &client->origin);
    enum refusal refusal = client_normalize_path(client, &exchange->stream, &stream->original_path);
    if (refusal != REFUSAL_NONE) {
        buffer_release(scratch_of(client)->buffers, rest.buffer);
        exchange_refuse(exchange, refusal);
        return;
    }
    http1_decoder_init(&stream->decoder, request, false);
    stream->received_ns = now_of(client);
    client->closes |= !request->persistent || client->listener->proxy->draining ||
                      client->terms.verdict >= TERMS_DRAINING;
    // RFC 9112 section 9.6: a client that asks to close sends no further request.
    client->connection->peer_ends = !request->persistent && stream->decoder.ended && rest.size == 0;
    if (stream->decoder.ended || rest.size == 0)
        keep_pipelined(client, rest);
    else
        stream->early_body = rest;
    struct proxy *proxy = client->listener->proxy;
    refusal = client->terms.verdict == TERMS_BROKEN                            ? REFUSAL_MISDIRECTED
              : !proxy_admits_request(proxy, &exchange->stream.client_address) ? REFUSAL_NO_MEMORY
              : ban_is_active(proxy) ? client_check_bans(client, &exchange->stream)
                                     : REFUSAL_NONE;
    if (refusal == REFUSAL_NONE)
        exchange_start(exchange);
    else
        exchange_refuse(exchange, refusal);
}

// RFC 9113 section 3.3: a client with prior knowledge starts with a line that HTTP/1 refuses.
static bool starts_http2(const struct http1_stream *stream)
{
    const struct client *client = stream->client;
    const size_t line_size = sizeof("PRI * HTTP/2.0\r\n") - 1;
    return client->requests == 1 && client->listener->config->http2 == CONFIG_ON &&
           !tls_version(client->connection) && stream->head.size >= line_size &&
           memcmp(piece_span(&stream->head).data, HTTP2_PREFACE, line_size) == 0;
}

static void start_http2(struct client *client, struct piece received)
{
    if (http2_client_start(client, received))
        return;
    piece_drop(scratch_of(client)->buffers, &received);
    client_observe(client, REFUSAL_NO_MEMORY);
    close_client(client, true);
}

static void switch_to_http2(struct http1_stream *stream)
{
    struct client *client = stream->client;
    struct proxy *proxy = client->listener->proxy;
    struct piece received = stream->head;
    claim_release(&proxy->claims, &stream->exchange.claim);
    piece_drop(proxy->scratch.buffers, &stream->fields.many);
    proxy->requests--;
    buffers_free(proxy->scratch.buffers, stream, sizeof(*stream));
    client->stream = NULL;
    client->requests = 0;
    start_http2(client, received);
}

static void await_rest_of_head(struct http1_stream *stream)
{
    struct client *client = stream->client;
    piece_keep(scratch_of(client)->buffers, &stream->head);
    if (!client_claim_incomplete(client, &stream->exchange,
                                 (uint32_t)sizeof(*stream) + stream->head.buffer->capacity))
        exchange_refuse(bound_exchange(stream), REFUSAL_NO_MEMORY);
}

static void read_head(struct client *client, struct piece piece)
{
    struct buffers *buffers = scratch_of(client)->buffers;
    struct http1_stream *stream = client->stream;
    if (!stream) {
        if (is_stray_line_end(client, piece_span(&piece))) {
            buffer_release(buffers, piece.buffer);
            return;
        }
        stream = open_stream(client, piece);
        if (!stream) {
            client_observe(client, REFUSAL_NO_MEMORY);
            buffer_release(buffers, piece.buffer);
            close_client(client, true);
            return;
        }
    } else if (!piece_join(buffers, &stream->head, piece)) {
        buffer_release(buffers, piece.buffer);
        exchange_refuse(bound_exchange(stream), REFUSAL_NO_MEMORY);
        return;
    }
    struct http_message *request = &stream->exchange.stream.request;
    enum http_verdict verdict = http_parse(&stream->parser, piece_span(&stream->head), request);
    if (!client_keep_fields(client, request, &stream->fields, verdict == HTTP_MORE)) {
        exchange_refuse(bound_exchange(stream), REFUSAL_NO_MEMORY);
        return;
    }
    switch (verdict) {
    case HTTP_MORE:
        await_rest_of_head(stream);
        return;
    case HTTP_BAD:
        if (starts_http2(stream))
            switch_to_http2(stream);
        else
            exchange_refuse(bound_exchange(stream), (enum refusal)stream->parser.fault);
        return;
    case HTTP_DONE:
        begin_request(stream);
        return;
    }
}

static bool may_read(const struct client *client)
{
    return client->pending.buffer && !client->gone && !has_request(client) &&
           connection_room(client->connection) >= HTTP1_SEND_PIECES;
}

// One after the other: some are answered at once.
static void take_all(struct client *client)
{
    while (may_read(client)) {
        struct piece piece = client->pending;
        client->pending.buffer = NULL;
        read_head(client, piece);
    }
    client->busy = false;
    if (client->gone)
        client_free(client);
    else
        update_receiving(client);
}

// Takes the requests that are there. A request may end those of other clients, whose next ones are
// taken behind it: called from in here, they would end others in turn, each deeper in the stack.
static void take_requests(struct client *client)
{
    struct proxy *proxy = client->listener->proxy;
    if (client->busy)
        return;
    client->busy = true;
    client->next = proxy->due;
    proxy->due = pool_index(&proxy->clients, client);
    if (proxy->takes)
        return;
    proxy->takes = true;
    while (proxy->due != POOL_NONE) {
        struct client *due = pool_at(&proxy->clients, proxy->due);
        proxy->due = due->next;
        take_all(due);
    }
    proxy->takes = false;
}

static void connected(struct connection *connection)
{
    if (tls_is_http2(connection))
        start_http2(connection->context, (struct piece){.buffer = NULL});
    else
        wait_for_request(connection->context);
}

static void received(struct connection *connection, struct piece piece)
{
    struct client *client = connection->context;
    struct http1_stream *stream = client->stream;
    stats_add(&client->listener->counts->received_bytes, piece.size);
    client->received_bytes += piece.size;
    if (expects_body(client)) {
        stream->received_ns = now_of(client);
        if (read_body(stream, piece))
            exchange_flow(&stream->exchange);
        return;
    }
    DCHECK(!client->pending.buffer);
    client->pending = piece;
    take_requests(client);
}

// A large first read lets a body leave with its headers, but no request is admitted for it yet.
static uint32_t receive_window(struct connection *connection)
{
    struct client *client = connection->context;
    if (expects_body(client))
        return exchange_body_window(&client->stream->exchange);
    return memory_first_read_max(buffers_usage(scratch_of(client)->buffers));
}

static void end_if_banned(struct client *client)
{
    if (!has_request(client) || client->stream->exchange.stream.refusal != REFUSAL_NONE)
        return;
    enum refusal refusal = client_check_bans(client, &client->stream->exchange.stream);
    if (refusal != REFUSAL_NONE)
        abort_client(client, refusal, true);
}

static void restart_idle_timeout(struct client *client)
{
    if (!client->stream && client->requests > 0)
        wait_for_request(client);
}

static void close_when_idle(struct client *client)
{
    client->closes = true;
    if (!client->stream)
        close_client(client, false);
}

// A client does not repeat the first request of a connection.
static bool is_idle(const struct client *client)
{
    return !client->stream && !client->pending.buffer && client->requests > 0;
}

static void cancel_requests(struct client *client)
{
    if (has_request(client))
        abort_client(client, REFUSAL_STOPPED, true);
}

static void visit_request(struct client *client, void (*visit)(struct client *, struct exchange *))
{
    if (has_request(client))
        visit(client, &client->stream->exchange);
}

static void abort_connection(struct client *client)
{
    abort_client(client, REFUSAL_STOPPED, client->stream != NULL);
}

static void sent(struct connection *connection)
{
    struct client *client = connection->context;
    if (has_request(client))
        exchange_flow(&client->stream->exchange);
    else
        take_requests(client);
}

// The client has sent FIN after a complete request. Returns false if it counts as gone.
static bool survives_fin(struct http1_stream *stream)
{
    uint64_t now_ns = now_of(stream->client);
    enum exchange_half_close verdict = exchange_half_close(&stream->exchange);
    if (verdict == HALF_CLOSE_IGNORED)
        return true;
    if (verdict == HALF_CLOSE_ABORTS ||
        connection_has_waited(stream->client->connection, now_ns - stream->received_ns,
                              CONNECTION_HALF_CLOSE_NS))
        return false;
    if (!exchange_has_responded(&stream->exchange)) {
        stream->abort_ns = now_ns + HALF_CLOSE_GRACE_NS;
        update_flow(&stream->exchange);
    }
    return true;
}

static void finished(struct connection *connection)
{
    struct client *client = connection->context;
    client->closes = true;
    if (!has_request(client) || expects_body(client) || !survives_fin(client->stream))
        abort_client(client, REFUSAL_CLIENT_GONE, false);
}

static void left(struct connection *connection)
{
    struct client *client = connection->context;
    if (has_request(client) && exchange_half_close(&client->stream->exchange) == HALF_CLOSE_ABORTS)
        abort_client(client, REFUSAL_CLIENT_GONE, false);
}

static void failed(struct connection *connection, enum connection_fault fault)
{
    struct client *client = connection->context;
    const char *version = tls_version(connection);
    // Whoever breaks it off may have come to see whether somebody listens.
    if (version && !*version && fault != CONNECTION_RESET)
        client_observe_failure(client, REFUSAL_TLS, connection_failure_of(connection, fault));
    abort_client(client, fault == CONNECTION_NO_RESOURCES ? REFUSAL_NO_MEMORY : REFUSAL_CLIENT_GONE,
                 true);
}

// The distance of a new server is known only once it is connected, so this runs after the floor.
static void end_grace(struct http1_stream *stream)
{
    const struct backend *backend = stream->exchange.stream.backend;
    backend = backend ? backend_current(backend) : NULL;
    uint64_t end_ns = stream->abort_ns;
    for (uint32_t i = 0; backend && i < backend->server_count; i++)
        end_ns = max_u64(
            end_ns, server_allow_ns(&backend->servers[i], stream->abort_ns, SERVER_ROUND_TRIPS));
    struct client *client = stream->client;
    if (now_of(client) < end_ns && exchange_half_close(&stream->exchange) != HALF_CLOSE_ABORTS)
        connection_expire(client->listener->proxy->transport, client->connection, end_ns);
    else
        abort_client(client, REFUSAL_CLIENT_GONE, false);
}

static void expired(struct connection *connection)
{
    struct client *client = connection->context;
    struct http1_stream *stream = client->stream;
    if (stream && !has_request(client))
        exchange_refuse(bound_exchange(stream), REFUSAL_HEAD_LATE);
    else if (stream && stream->abort_ns)
        end_grace(stream);
    else if (!connection_progresses(connection) &&
             !(stream && exchange_awaits_body(&stream->exchange) && client_body_is_delayed(client)))
        abort_client(client, REFUSAL_BODY_LATE, stream != NULL);
    else if (stream)
        exchange_flow(&stream->exchange);
    else
        wait_for_request(client);
}

static const struct connection_user client_user = {
    .connected = connected,
    .received = received,
    .window = receive_window,
    .finished = finished,
    .left = left,
    .sent = sent,
    .failed = failed,
    .expired = expired,
};

void proxy_client_open(struct proxy_listener *listener, struct connection *connection,
                       const struct transport_address *peer, const struct destination *destination)
{
    struct client *client = client_create(listener, destination);
    if (!client) {
        proxy_listener_refuse(listener, connection);
        return;
    }
    client->connection = connection;
    uint16_t port;
    const struct ip_address address = transport_address_ip(peer, &port);
    client_set_address(client, &address, port);
    connection_use(connection, &client_user, client);
    connection_receive(connection, true);
    if (!client->terms.has_tls) // else after the handshake
        wait_for_request(client);
}

static const char *state_of(const struct client *client)
{
    if (!client->stream)
        return connection_queued(client->connection) > 0 ? "answering" : "idle";
    return has_request(client) ? exchange_state(&client->stream->exchange) : "reading";
}

static bool show(const struct client *client, struct proxy_client_view *view)
{
    view->state = state_of(client);
    view->http = client->requests > 0 ? "1" : NULL;
    view->streams = client->stream != NULL;
    view->received_bytes = client->received_bytes;
    view->sent_bytes = client->sent_bytes;
    show_listener(view, client->listener, client->connection);
    if (!client->stream)
        return true;
    const struct http_stream *stream = &client->stream->exchange.stream;
    view->request_age_ns = now_of(client) - stream->times.began_ns;
    show_request(view, stream);
    return true;
}

const struct client_codec client_codec_http1 = {.end_if_banned = end_if_banned,
                                                .cancel_requests = cancel_requests,
                                                .show = show,
                                                .review = client_review,
                                                .visit = visit_request,
                                                .abort = abort_connection,
                                                .close_when_idle = close_when_idle,
                                                .is_idle = is_idle,
                                                .evict = close_when_idle,
                                                .restart_idle_timeout = restart_idle_timeout};
