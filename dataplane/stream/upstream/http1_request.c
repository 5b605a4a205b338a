// The upstream codec for HTTP/1: one attempt on a connection of its own. http1_response.c decodes
// the response.
#include "dataplane/stream/upstream/upstream_priv.h"

static bool send_slice(struct upstream *upstream, struct piece head, const struct body_slice *slice)
{
    uint32_t size = 0;
    return http1_send(upstream->connection->connection, upstream->pool->scratch, head, slice,
                      upstream->chunked, &size);
}

// The body so far leaves with the headers.
static enum refusal send_headers(struct upstream *upstream, struct http_changes *changes)
{
    struct piece head;
    changes->connection =
        upstream->request->upgrade ? HTTP_CONNECTION_UPGRADES : HTTP_CONNECTION_PERSISTS;
    enum error error =
        http1_write_head(upstream->pool->scratch, upstream->request, changes, true, &head);
    if (error)
        return error == ERROR_NO_MEMORY ? REFUSAL_NO_MEMORY : REFUSAL_UNWRITABLE;
    if (!upstream->connection)
        upstream->connection = server_connect(upstream);
    if (!upstream->connection) {
        piece_drop(upstream_buffers(upstream), &head);
        return REFUSAL_NO_MEMORY;
    }
    upstream->established = upstream->connection->established;
    upstream->chunked = upstream->request->body == HTTP_BODY_CHUNKED;
    struct http1_trailers space;
    const struct body_slice slice = replay_slice(&upstream->replay, upstream->body_ended, &space);
    if (!send_slice(upstream, head, &slice))
        return REFUSAL_NO_MEMORY;
    response_expect(upstream);
    return REFUSAL_NONE;
}

static bool send_body(struct upstream *upstream, const struct body_slice *slice)
{
    return send_slice(upstream, (struct piece){.buffer = NULL}, slice);
}

void http1_update_flow(struct upstream *upstream)
{
    struct connection *connection = upstream->connection->connection;
    // A server may close during the upload, while a slow client has yet to get its response.
    connection->drains = upstream->responding;
    connection_receive(connection, !upstream->paused);
    upstream->accepts_body = http1_can_send(connection);
    connection_await(upstream->pool->transport, connection, upstream_timeout_ns(upstream));
}

uint32_t http1_window(struct upstream *upstream)
{
    return connection_window(upstream->connection->connection, WINDOW_MAX);
}

void http1_release(struct upstream *upstream, bool persists)
{
    struct server_connection *connection = upstream->connection;
    upstream->connection = NULL;
    if (!connection)
        return;
    // A reset tells the server that the request is incomplete, even if it does not count the bytes.
    bool is_cut = !upstream->body_ended || connection_queued(connection->connection) > 0;
    connection->connection->breaks = is_cut;
    server_release(connection, persists && !is_cut);
}

struct connection *http1_detach(struct upstream *upstream)
{
    struct connection *connection = server_leave(upstream->connection);
    upstream->connection = NULL;
    return connection;
}

// A server may close an idle connection without reading the request (RFC 9112 section 9.3.1). One
// that closes with unread data sends a reset. A late FIN comes from a server that has read it.
enum staleness http1_staleness(const struct upstream *upstream)
{
    const struct server_connection *server = upstream->connection;
    if (!server->reused || upstream->response_head.buffer)
        return STALE_NO;
    if (server->connection->hears_first)
        return STALE_UNSENT;
    return server->was_reset || upstream_may_have_crossed(upstream) ? STALE_SENT : STALE_NO;
}

const struct upstream_codec upstream_http1 = {
    .send_headers = send_headers,
    .send_body = send_body,
    .flow = http1_update_flow,
    .window = http1_window,
    .release = http1_release,
    .detach = http1_detach,
    .staleness = http1_staleness,
    .received = response_received,
};
