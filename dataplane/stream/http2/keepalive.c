// Finds a dead peer of quiet streams by PING (RFC 9113 section 6.7).
//
// TCP keepalive finds a host that is gone within twice `keepalive_ns`, but only while no data is in
// flight. So the PING comes after that time. It finds a process that hangs, and a peer that is gone
// behind a TCP proxy.
#include "base/os/clock.h"
#include "dataplane/stream/http2/http2_priv.h"

#define PAYLOAD "liveness"

// A gRPC server ends the connection after three PINGs that follow each other within five minutes,
// unless it has sent HEADERS or DATA between them. It allows none without a call.
#define SERVER_INTERVAL_NS (310ULL * NANOSECONDS_PER_SECOND)

// The peer reads a PING only after all that was sent before it, which may wait in socket buffers.
#define SLOW_READER_BYTES_PER_S 4096U
#define SLOW_READER_S_MAX       600U

static uint64_t ack_timeout_ns(const struct http2_session *session)
{
    const struct http2_options *options = &session->options;
    uint64_t reading_s =
        (session->sent_bytes - session->keepalive.confirmed_bytes) / SLOW_READER_BYTES_PER_S;
    uint64_t timeout_ns =
        options->keepalive_ns / 3 * 2 + MIN(reading_s, SLOW_READER_S_MAX) * NANOSECONDS_PER_SECOND;
    // A server with one thread does not reply while it computes a response.
    bool may_compute =
        !options->server && options->header_timeout_ns > 2 * options->keepalive_ns + timeout_ns;
    return may_compute ? options->header_timeout_ns - 2 * options->keepalive_ns : timeout_ns;
}

static void send_ping(struct http2_session *session, uint64_t now_ns)
{
    struct http2_keepalive *self = &session->keepalive;
    if (nghttp2_submit_ping(session->library, NGHTTP2_FLAG_NONE, (const uint8_t *)PAYLOAD) != 0)
        return;
    self->bytes += FRAME_HEADER_SIZE + sizeof(PAYLOAD) - 1;
    self->pinged_bytes = session->sent_bytes;
    self->pinged_ns = now_ns;
    self->deadline_ns = now_ns + ack_timeout_ns(session);
    session_schedule(session);
}

void keepalive_tick(struct http2_session *session, uint64_t now_ns)
{
    struct http2_keepalive *self = &session->keepalive;
    uint64_t bytes = session->received_bytes + session->sent_bytes;
    // Other timeouts apply to a peer that does not read. One that we do not read cannot reply.
    if (bytes > self->bytes || session->open_streams == 0 || session->congested ||
        !session->connection->receives || session->options.keepalive_ns == 0) {
        self->bytes = bytes;
        self->moved_ns = now_ns;
        self->deadline_ns = 0;
    } else if (self->deadline_ns) {
        if (now_ns >= self->deadline_ns)
            http2_session_close(session, HTTP2_CAUSE_CLOSED);
    } else if (now_ns - self->moved_ns >= 2 * session->options.keepalive_ns &&
               (session->options.server || !self->pinged_ns ||
                now_ns - self->pinged_ns >= SERVER_INTERVAL_NS)) {
        send_ping(session, now_ns);
    }
}

bool keepalive_take_ack(struct http2_session *session, const nghttp2_ping *ping)
{
    if (memcmp(ping->opaque_data, PAYLOAD, sizeof(ping->opaque_data)) != 0)
        return false;
    session->keepalive.confirmed_bytes = session->keepalive.pinged_bytes;
    return true;
}
