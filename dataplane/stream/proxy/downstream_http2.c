// The downstream codec for HTTP/2. It gives each stream of a client's session an exchange. The
// module `http2` does the framing, the flow control and the limits of the connection.
#include <stdlib.h>
#include <string.h>

#include "dataplane/stream/proxy/client_priv.h"

// Half of it is open at any time, which is the most that a Linux sender has in flight by default.
#define UPLOAD_WINDOW_MAX (8u * 1024u * 1024u)

struct http2_client {
    struct http2_session session; // first
    struct client *client;
    uint64_t idle_requests; // `requests` of the client when it last became idle
    bool has_certificate;
};

struct http2_request {
    struct client *client;
    struct http2_stream *stream;
    struct generation *generation; // one reference
    struct piece head;
    struct piece original_path; // see client_normalize_path()
    struct timer body_timer;    // runs while the exchange waits for the request body
    bool expects_body;
    bool extended;            // by an extended CONNECT
    bool upgrade_ignored;     // and the server has answered as to a plain GET
    struct exchange exchange; // this and what follows is not zeroed
    struct request_fields fields;
};

#define REQUEST_OF(pointer, field) \
    ((struct http2_request *)((uintptr_t)(pointer) - offsetof(struct http2_request, field)))

static const enum refusal refusals[HTTP2_CAUSES] = {
    [HTTP2_CAUSE_RESET] = REFUSAL_CLIENT_GONE,
    [HTTP2_CAUSE_REFUSED] = REFUSAL_CLIENT_GONE,
    [HTTP2_CAUSE_CLOSED] = REFUSAL_CLIENT_GONE,
    [HTTP2_CAUSE_PROTOCOL] = REFUSAL_HTTP2_PROTOCOL,
    [HTTP2_CAUSE_AUTHORITY] = (enum refusal)HTTP_FAULT_HOST,
    [HTTP2_CAUSE_HEADERS_LATE] = REFUSAL_HEAD_LATE,
    [HTTP2_CAUSE_STALLED] = REFUSAL_BODY_LATE,
    [HTTP2_CAUSE_NO_MEMORY] = REFUSAL_NO_MEMORY,
    [HTTP2_CAUSE_HEADERS_LARGE] = (enum refusal)HTTP_FAULT_HEAD_LARGE,
    [HTTP2_CAUSE_STREAMS] = REFUSAL_HTTP2_STREAMS,
    [HTTP2_CAUSE_RESETS] = REFUSAL_HTTP2_RESETS,
    [HTTP2_CAUSE_PINGS] = REFUSAL_HTTP2_PINGS,
    [HTTP2_CAUSE_SETTINGS] = REFUSAL_HTTP2_SETTINGS,
    [HTTP2_CAUSE_EMPTY_FRAMES] = REFUSAL_HTTP2_EMPTY,
};

static struct client *client_of(const struct http2_session *session)
{
    return ((const struct http2_client *)session)->client;
}

// Returns NULL if the stream has no exchange.
static struct http2_request *request_of(const struct http2_stream *stream)
{
    return stream->released || stream->is_tunnel ? NULL : stream->owner;
}

static struct timer_wheel *timers_of(const struct http2_request *request)
{
    return transport_timers(request->client->listener->proxy->transport);
}

static void free_request(struct http2_request *request)
{
    struct proxy *proxy = request->client->listener->proxy;
    if (timer_is_running(&request->body_timer))
        timer_cancel(timers_of(request), &request->body_timer);
    piece_drop(proxy->scratch.buffers, &request->original_path);
    piece_drop(proxy->scratch.buffers, &request->head);
    piece_drop(proxy->scratch.buffers, &request->fields.many);
    generation_release(request->generation);
    proxy->requests--;
    buffers_free(proxy->scratch.buffers, request, sizeof(*request));
}

static void abort_request(struct http2_request *request, enum refusal reason)
{
    exchange_cancel(&request->exchange, reason);
    http2_stream_release(request->stream, HTTP2_CANCEL);
    free_request(request);
}

static void count_sent(struct http2_request *request, uint64_t size)
{
    request->exchange.stream.sent_bytes += size;
    stats_add(&request->client->listener->counts->sent_bytes, size);
}

// Returns false if the exchange has ended.
static bool pass_body(struct http2_request *request, const struct body_slice *slice)
{
    stats_add(&request->client->listener->counts->received_bytes, slice->data.size);
    request->expects_body = !slice->end;
    return exchange_receive_body(&request->exchange, slice);
}

static bool start_body(struct exchange *exchange)
{
    struct http2_request *request = REQUEST_OF(exchange, exchange);
    struct http2_trailers trailers;
    struct body_slice slice;
    return !http2_stream_read(request->stream, &trailers, &slice) || pass_body(request, &slice);
}

static bool can_send(const struct exchange *exchange)
{
    return http2_stream_can_send(REQUEST_OF(exchange, exchange)->stream);
}

static uint32_t send_window(struct exchange *exchange)
{
    return http2_stream_window(REQUEST_OF(exchange, exchange)->stream);
}

static void body_timed_out(struct timer *timer, uint64_t now_ns, void *context)
{
    abort_request(REQUEST_OF(timer, body_timer), REFUSAL_BODY_LATE);
}

static void update_flow(struct exchange *exchange)
{
    struct http2_request *request = REQUEST_OF(exchange, exchange);
    const struct client *client = request->client;
    if (!request->expects_body && !timer_is_running(&request->body_timer))
        return;
    http2_stream_receive(request->stream, exchange_accepts_body(exchange));
    if (request->expects_body && exchange_awaits_body(exchange))
        timer_start(timers_of(request), &request->body_timer,
                    now_of(client) + client->listener->config->limits.body_timeout_ns);
    else
        timer_cancel(timers_of(request), &request->body_timer);
}

static enum error send_response(struct http2_request *request, const struct http_message *response,
                                const struct http_edit *edits, size_t edit_count)
{
    const struct http_changes changes = {.edits = edits, .edit_count = edit_count};
    size_t size;
    enum error error = http2_send_response(request->stream, response, &changes, &size);
    if (!error)
        count_sent(request, size);
    return error;
}

static void send_interim(struct exchange *exchange, const struct http_message *response)
{
    send_response(REQUEST_OF(exchange, exchange), response, NULL, 0);
}

// RFC 8441 section 5: any 2xx accepts an extended CONNECT. So 101 becomes 200, and a 2xx that did
// not switch protocols must become an error.
static enum error answer_connect(struct http2_request *request, const struct http_message *response,
                                 const struct header_edits *edits)
{
    struct http_edit all[HEADER_EDITS_MAX + 1];
    memcpy(all, edits->items, edits->count * sizeof(all[0]));
    all[edits->count] =
        (struct http_edit){.kind = HTTP_REMOVE, .name = span_of_string("sec-websocket-accept")};
    struct http_message head = *response;
    request->upgrade_ignored = response->status / 100 == 2;
    head.status = response->status == 101 ? 200 : request->upgrade_ignored ? 502 : response->status;
    return send_response(request, &head, all, edits->count + 1);
}

static enum error send_headers(struct exchange *exchange, const struct http_message *response,
                               const struct header_edits *edits)
{
    struct http2_request *request = REQUEST_OF(exchange, exchange);
    return request->extended ? answer_connect(request, response, edits)
                             : send_response(request, response, edits->items, edits->count);
}

static bool send_serialized(struct exchange *exchange, const struct serialized_response *response)
{
    struct http2_request *request = REQUEST_OF(exchange, exchange);
    struct scratch *scratch = scratch_of(request->client);
    struct body_slice slice = {.end = response->body.size == response->body_size};
    if (request->extended ||
        (response->body.size > 0 && !scratch_copy(scratch, response->body, &slice.data)))
        return false;
    const uint8_t *first =
        (const uint8_t *)memchr(response->head.data, '\n', response->head.size) + 1;
    struct span lines = span_of(first, response->head.size - (size_t)(first - response->head.data));
    if (http2_send_lines(request->stream, response->status, lines, response->more_lines,
                         response->body_size)) {
        piece_drop(scratch->buffers, &slice.data);
        return false;
    }
    count_sent(request, response->head.size + response->more_lines.size + response->body.size);
    CHECK(http2_stream_send(request->stream, &slice)); // the first slice allocates nothing
    return true;
}

static bool send_body(struct exchange *exchange, const struct body_slice *slice)
{
    struct http2_request *request = REQUEST_OF(exchange, exchange);
    if (request->upgrade_ignored)
        exchange->stream.status = 502; // for the log
    count_sent(request, slice->data.buffer ? slice->data.size : 0);
    return http2_stream_send(request->stream, slice);
}

static void become_tunnel(struct exchange *exchange, struct piece rest)
{
    struct http2_request *request = REQUEST_OF(exchange, exchange);
    const struct client *client = request->client;
    if (rest.size == 0)
        piece_drop(scratch_of(client)->buffers, &rest);
    const struct tunnel_upgrade upgrade = {
        .listener = client->listener,
        .generation = request->generation,
        .exchange = exchange,
        .client = http2_stream_connection(request->stream),
        .to_client = rest,
        .requests = 1,
        .opened_ns = exchange->stream.times.began_ns,
    };
    if (!upgrade.client || !tunnel_upgrade(&upgrade)) {
        piece_drop(scratch_of(client)->buffers, &rest);
        abort_request(request, REFUSAL_NO_MEMORY);
        return;
    }
    exchange_cancel(exchange, REFUSAL_NONE);
    free_request(request);
}

static void close_stream(struct exchange *exchange, bool complete)
{
    struct http2_request *request = REQUEST_OF(exchange, exchange);
    http2_stream_release(request->stream, complete ? HTTP2_NO_ERROR : HTTP2_INTERNAL_ERROR);
    free_request(request);
}

static const struct downstream_ops downstream_ops = {
    .start_body = start_body,
    .can_send = can_send,
    .window = send_window,
    .flow = update_flow,
    .send_interim = send_interim,
    .send_headers = send_headers,
    .send_serialized = send_serialized,
    .send_body = send_body,
    .upgrade = become_tunnel,
    .close = close_stream,
};

static struct span host_of(const struct http_message *request)
{
    struct span host = http_part(request, request->authority);
    const uint8_t *colon = memrchr(host.data, ':', host.size);
    if (colon && host.data[host.size - 1] != ']')
        host.size = (size_t)(colon - host.data);
    return host;
}

// Browsers reuse a connection for other hosts, and repeat a request on a new one after 421 (RFC
// 9113 section 9.1.1). The authority of a plain CONNECT is no origin of ours.
static bool is_misdirected(const struct http2_request *request)
{
    struct client *client = request->client;
    const struct config_listener_tls *tls = &client->listener->config->tls;
    const struct http_message *message = &request->exchange.stream.request;
    if (tls->certificate_count == 0)
        return false;
    if (tls->client == CONFIG_CLIENT_CERTIFICATE_REQUIRED && !client->http2->has_certificate) {
        http2_session_drain(&client->http2->session); // it is older than the rule
        return true;
    }
    return message->method != HTTP_CONNECT &&
           !tls_covers_host(client->connection, host_of(message));
}

static enum refusal check_request(struct http2_request *request, const struct http2_head *head)
{
    struct client *client = request->client;
    struct http_stream *stream = &request->exchange.stream;
    enum refusal refusal = (enum refusal)http2_parse_request(head, &stream->request);
    if (!client_keep_fields(client, &stream->request, &request->fields, false))
        return REFUSAL_NO_MEMORY;
    if (refusal != REFUSAL_NONE)
        return refusal;
    request->expects_body = http_has_body(&stream->request);
    request->extended = head->extended;
    trust_identify_client(stream, &client->origin);
    refusal = client_normalize_path(client, stream, &request->original_path);
    if (refusal == REFUSAL_NONE && ban_is_active(client->listener->proxy))
        refusal = client_check_bans(client, stream);
    if (client->closes || client->listener->proxy->node_drained)
        http2_session_drain(&client->http2->session);
    return refusal == REFUSAL_NONE && is_misdirected(request) ? REFUSAL_MISDIRECTED : refusal;
}

// Returns how much of its body the client may send without further credit.
static uint32_t unreceived_window(const struct http2_request *request)
{
    const struct http_message *message = &request->exchange.stream.request;
    if (request->stream->remote_end)
        return 0;
    uint32_t window = http2_initial_window(request->client->listener->proxy->http2, true);
    bool is_tunnel = request->extended || message->method == HTTP_CONNECT;
    bool is_shorter =
        !is_tunnel && message->body == HTTP_BODY_LENGTH && message->body_size < window;
    return is_shorter ? (uint32_t)message->body_size : window;
}

static void begin_request(struct http2_stream *stream, struct http2_head *head)
{
    struct client *client = client_of(stream->session);
    struct proxy *proxy = client->listener->proxy;
    struct http2_request *request = proxy->requests < proxy->requests_max
                                        ? buffers_allocate(proxy->scratch.buffers, sizeof(*request))
                                        : NULL;
    if (!request) {
        client_observe(client, REFUSAL_NO_MEMORY);
        piece_drop(proxy->scratch.buffers, &head->text);
        http2_stream_release(stream, HTTP2_REFUSED_STREAM);
        return;
    }
    stream->owner = request;
    proxy->requests++;
    struct exchange *exchange = &request->exchange;
    memset(request, 0, offsetof(struct http2_request, exchange));
    request->client = client;
    request->stream = stream;
    request->head = head->text;
    timer_init(&request->body_timer, body_timed_out);
    client->requests++;
    stats_add(&client->listener->counts->received_bytes, head->text.size);
    exchange_init(exchange, &downstream_ops, &client->origin, now_of(client));
    http_message_init(&exchange->stream.request, proxy->fields, HTTP1_FIELDS_MAX);
    request->fields.many.buffer = NULL;
    request->generation =
        client_bind(client, exchange, head->text.buffer ? piece_span(&head->text) : span_of("", 0));
    enum refusal refusal = check_request(request, head);
    exchange->window_bytes = unreceived_window(request);
    if (refusal == REFUSAL_NONE)
        exchange_start(exchange);
    else
        exchange_refuse(exchange, refusal);
}

static void body_received(struct http2_stream *stream, const struct body_slice *slice)
{
    struct http2_request *request = stream->owner;
    if (pass_body(request, slice))
        exchange_flow(&request->exchange);
}

static void body_sent(struct http2_stream *stream)
{
    exchange_flow(&((struct http2_request *)stream->owner)->exchange);
}

// A cause that ends the whole connection is counted once, by session_ended().
static void stream_reset(struct http2_stream *stream, enum http2_cause cause)
{
    bool is_own = !stream->session->closing || cause == HTTP2_CAUSE_STALLED;
    abort_request(stream->owner, is_own ? refusals[cause] : REFUSAL_CLIENT_GONE);
}

static void stream_rejected(struct http2_session *session, enum http2_cause cause)
{
    if (!session->closing && cause != HTTP2_CAUSE_RESET)
        client_observe(client_of(session), refusals[cause]);
}

static void wait_for_request(struct http2_session *session)
{
    const struct client *client = client_of(session);
    http2_session_expire(session,
                         now_of(client) + client->listener->config->limits.idle_timeout_ns);
}

// Only requests put off the idle timeout, and no PING or SETTINGS does.
static void session_changed(struct http2_session *session)
{
    struct http2_client *self = (struct http2_client *)session;
    if (session->stream_count > 0 || self->client->requests == self->idle_requests)
        return;
    self->idle_requests = self->client->requests;
    wait_for_request(session);
}

static void session_expired(struct http2_session *session)
{
    if (session->stream_count == 0)
        http2_session_drain(session);
    else
        wait_for_request(session);
}

static void session_ended(struct http2_session *session, enum http2_cause cause)
{
    struct client *client = client_of(session);
    if (cause != HTTP2_CAUSE_NONE && cause != HTTP2_CAUSE_CLOSED && cause != HTTP2_CAUSE_STALLED)
        client_observe(client, refusals[cause]);
    free(client->http2);
    client_free(client);
}

static const struct http2_ops session_ops = {
    .headers = begin_request,
    .body = body_received,
    .sent = body_sent,
    .reset = stream_reset,
    .changed = session_changed,
    .rejected = stream_rejected,
    .expired = session_expired,
    .ended = session_ended,
};

bool http2_client_start(struct client *client, struct piece received)
{
    const struct proxy *proxy = client->listener->proxy;
    const struct config_client_limits *limits = &client->listener->config->limits;
    const struct http2_options options = {
        .server = true,
        .max_streams = limits->max_streams,
        .max_header_bytes = limits->head_bytes < HTTP_HEAD_SIZE_MAX ? (uint32_t)limits->head_bytes
                                                                    : HTTP_HEAD_SIZE_MAX,
        .max_window_bytes = UPLOAD_WINDOW_MAX,
        .header_timeout_ns = limits->head_timeout_ns,
        .send_timeout_ns = limits->body_timeout_ns,
        .keepalive_ns = limits->keepalive_ns,
    };
    struct http2_client *self = malloc(sizeof(*self));
    if (!self || !http2_session_start(&self->session, proxy->http2, client->connection,
                                      &session_ops, &options)) {
        free(self);
        return false;
    }
    self->client = client;
    self->idle_requests = 0;
    self->has_certificate = tls_has_client_certificate(client->connection);
    client->http2 = self;
    client->is_http2 = true;
    wait_for_request(&self->session);
    if (received.buffer)
        http2_session_feed(&self->session, received);
    if (proxy->draining)
        http2_session_drain(&self->session);
    return true;
}

// Returns NULL unless this position of the pool has an HTTP/2 client.
static struct http2_client *http2_client_at(const struct proxy *proxy, uint32_t number)
{
    const struct client *client = pool_at(&proxy->clients, number);
    return client->connection && client->is_http2 ? client->http2 : NULL;
}

void http2_clients_drain(struct proxy *proxy)
{
    for (uint32_t number = 1; number <= proxy->clients.touched; number++) {
        struct http2_client *self = http2_client_at(proxy, number);
        if (self)
            http2_session_drain(&self->session);
    }
}

void http2_clients_destroy(struct proxy *proxy)
{
    for (uint32_t number = 1; number <= proxy->clients.touched; number++)
        free(http2_client_at(proxy, number));
}

void http2_client_end_if_banned(struct client *client)
{
    struct http2_session *session = &client->http2->session;
    for (struct http2_stream *stream = session->streams; stream; stream = stream->next) {
        struct http2_request *request = request_of(stream);
        if (!request || request->exchange.stream.refusal != REFUSAL_NONE)
            continue;
        enum refusal refusal = client_check_bans(client, &request->exchange.stream);
        if (refusal != REFUSAL_NONE)
            abort_request(request, refusal);
    }
    if (client->closes)
        http2_session_close(session, HTTP2_CAUSE_NONE);
}

// Of several requests, the oldest is shown.
bool http2_client_show(const struct client *client, struct proxy_client_view *view)
{
    const struct http2_session *session = &client->http2->session;
    if (!session->connection)
        return false;
    const struct http2_request *oldest = NULL;
    for (const struct http2_stream *stream = session->streams; stream; stream = stream->next)
        oldest = request_of(stream) ? request_of(stream) : oldest;
    view->http = "2";
    view->streams = session->stream_count;
    view->received_bytes = session->received_bytes;
    view->sent_bytes = session->sent_bytes;
    view->state = oldest                      ? exchange_state(&oldest->exchange)
                  : session->stream_count > 0 ? "answering"
                                              : "idle";
    show_listener(view, client->listener, session->connection);
    if (!oldest)
        return true;
    const struct http_stream *stream = &oldest->exchange.stream;
    view->request_age_ns = now_of(client) - stream->times.began_ns;
    show_names(view, stream->route, stream->backend, stream->attempt->server);
    return true;
}
