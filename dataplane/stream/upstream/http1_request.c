// The upstream codec for HTTP/1: one attempt on a connection of its own. http1_response.c decodes
// the response.
#include "base/clock.h"
#include "dataplane/stream/upstream/upstream_priv.h"

// Appends the body so far to `out`, as one chunk if it is chunked. Returns false if out of memory.
static bool encode_replay(struct upstream *upstream, struct piece *out, uint32_t *count)
{
    const struct replay *replay = &upstream->replay;
    struct scratch *scratch = upstream->pool->scratch;
    struct http1_encoder *encoder = &upstream->encoder;
    *encoder = (struct http1_encoder){.chunked = upstream->request->body == HTTP_BODY_CHUNKED};
    if (replay->body.buffer) {
        if (encoder->chunked && !http1_begin_chunk(encoder, scratch, replay->body.size, out, count))
            return false;
        buffer_hold(replay->body.buffer);
        out[(*count)++] = replay->body;
    }
    if (!encoder->chunked || !upstream->body_ended)
        return true;
    struct http1_trailers space;
    const struct body_slice end = {.end = true, .trailers = replay_trailers(replay, &space)};
    return http1_encode(encoder, scratch, &end, out, count);
}

static void drop_pieces(struct upstream *upstream, struct piece *pieces, uint32_t count)
{
    while (count > 0)
        piece_drop(upstream_buffers(upstream), &pieces[--count]);
}

static enum refusal send_headers(struct upstream *upstream, struct http_changes *changes)
{
    struct scratch *scratch = upstream->pool->scratch;
    struct piece pieces[HTTP1_SEND_PIECES];
    uint32_t count = 1;
    changes->connection =
        upstream->request->upgrade ? HTTP_CONNECTION_UPGRADES : HTTP_CONNECTION_PERSISTS;
    enum error error = http1_write_head(scratch, upstream->request, changes, true, &pieces[0]);
    if (error)
        return error == ERROR_NO_MEMORY ? REFUSAL_NO_MEMORY : REFUSAL_UNWRITABLE;
    bool encoded = encode_replay(upstream, pieces, &count);
    if (encoded && !upstream->connection)
        upstream->connection = server_connect(upstream);
    if (!encoded || !upstream->connection) {
        drop_pieces(upstream, pieces, count);
        return REFUSAL_NO_MEMORY;
    }
    upstream->established = upstream->connection->established;
    connection_send(upstream->connection->connection, pieces,
                    count > 1 ? scratch_join(scratch, pieces, count) : 1);
    response_expect(upstream);
    return REFUSAL_NONE;
}

static bool send_body(struct upstream *upstream, const struct body_slice *slice)
{
    struct piece pieces[HTTP1_SLICE_PIECES];
    uint32_t count = 0;
    bool encoded = http1_encode(&upstream->encoder, upstream->pool->scratch, slice, pieces, &count);
    if (!encoded)
        drop_pieces(upstream, pieces, count);
    else if (count > 0)
        connection_send(upstream->connection->connection, pieces, count);
    return encoded;
}

void http1_update_flow(struct upstream *upstream)
{
    struct connection *connection = upstream->connection->connection;
    connection_receive(connection, !upstream->paused);
    upstream->accepts_body = http1_can_send(connection);
    connection_expire(upstream->pool->transport, connection, upstream_timeout_ns(upstream));
}

uint32_t http1_window(struct upstream *upstream)
{
    return connection_window(upstream->connection->connection, BUFFER_LARGE_SIZE);
}

void http1_release(struct upstream *upstream, bool persists)
{
    struct server_connection *connection = upstream->connection;
    upstream->connection = NULL;
    // The server may have responded before it received the whole request.
    if (connection)
        server_release(connection, persists && upstream->body_ended &&
                                       connection_queued(connection->connection) == 0);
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
    bool crossed = dispatch_now_ns(&upstream->dispatch) - upstream->asked_ns < CROSSING_NS;
    return server->was_reset || crossed ? STALE_SENT : STALE_NO;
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
