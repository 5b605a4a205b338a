// Writes a session's packets, in the bursts that ngtcp2's pacer allows (RFC 9002 section 7.7).
#include "dataplane/stream/http3/http3_priv.h"

#define TURN_BYTES        (256U * 1024U) // until the other sessions get their turn
#define STREAM_TURN_BYTES 16384U         // until the other streams get theirs
#define VECTORS_MAX       16U

// Streams hold what is in flight, and as much again to send in the next round trip.
#define SEND_BUDGET_BASE (128U * 1024U)
#define SEND_BUDGET_MAX  (16U << 20)

_Static_assert(sizeof(nghttp3_vec) == sizeof(ngtcp2_vec), "both libraries have struct iovec");

// What nghttp3 has offered for one stream. Asking it again for every packet would cost a tenth of a
// download's time.
struct offer {
    int64_t id; // -1: none
    int fin;
    nghttp3_vec *next, *end;
    size_t taken; // by ngtcp2, and not yet reported to nghttp3
    nghttp3_vec vectors[VECTORS_MAX];
};

// Each returns 0, or an error of nghttp3.
static int offer_fetch(struct http3_session *session, struct offer *offer)
{
    nghttp3_ssize count = nghttp3_conn_writev_stream(session->http, &offer->id, &offer->fin,
                                                     offer->vectors, VECTORS_MAX);
    offer->next = offer->vectors;
    offer->end = offer->vectors + MAX(count, 0);
    return count < 0 ? (int)count : 0;
}

static int offer_finish(struct http3_session *session, struct offer *offer, bool has_written)
{
    int error =
        has_written ? nghttp3_conn_add_write_offset(session->http, offer->id, offer->taken) : 0;
    session->sent_bytes += offer->taken;
    offer->id = -1;
    offer->fin = 0;
    offer->taken = 0;
    offer->next = offer->end = offer->vectors;
    return error;
}

static int offer_advance(struct http3_session *session, struct offer *offer, size_t size)
{
    offer->taken += size;
    for (; offer->next < offer->end && size >= offer->next->len; offer->next++)
        size -= offer->next->len;
    if (offer->next == offer->end || offer->taken >= STREAM_TURN_BYTES ||
        ngtcp2_conn_get_max_data_left(session->quic) == 0)
        return offer_finish(session, offer, true);
    offer->next->base += size;
    offer->next->len -= size;
    return 0;
}

// The stream has no credit, or the client has sent STOP_SENDING.
static int offer_suspend(struct http3_session *session, struct offer *offer, bool is_blocked)
{
    int64_t id = offer->id;
    int error = offer_finish(session, offer, offer->taken > 0);
    if (is_blocked)
        nghttp3_conn_block_stream(session->http, id);
    else
        nghttp3_conn_shutdown_stream_write(session->http, id);
    return error;
}

// Returns the size of a packet, 0 if nothing can be sent, or an error of ngtcp2.
static ngtcp2_ssize write_packet(struct http3_session *session, struct offer *offer,
                                 ngtcp2_path *path, uint8_t *out, uint64_t now_ns)
{
    for (;;) {
        int error = 0;
        if (offer->id < 0 && session->http && ngtcp2_conn_get_max_data_left(session->quic) > 0)
            error = offer_fetch(session, offer);
        if (error)
            return session_fail_http(session, error);
        uint32_t flags =
            NGTCP2_WRITE_STREAM_FLAG_MORE | (offer->fin ? NGTCP2_WRITE_STREAM_FLAG_FIN : 0);
        size_t max_size = session->sends_small ? NGTCP2_MAX_UDP_PAYLOAD_SIZE : PACKET_MAX;
        ngtcp2_ssize taken;
        ngtcp2_ssize size = ngtcp2_conn_writev_stream(
            session->quic, path, NULL, out, max_size, &taken, flags, offer->id,
            (const ngtcp2_vec *)offer->next, (size_t)(offer->end - offer->next), now_ns);
        bool is_blocked = size == NGTCP2_ERR_STREAM_DATA_BLOCKED;
        bool is_suspended = is_blocked || size == NGTCP2_ERR_STREAM_SHUT_WR;
        if (is_suspended)
            error = offer_suspend(session, offer, is_blocked);
        else if (taken >= 0)
            error = offer_advance(session, offer, (size_t)taken);
        if (error)
            return session_fail_http(session, error);
        if (!is_suspended && size != NGTCP2_ERR_WRITE_MORE)
            return size;
    }
}

static void follow_path(struct http3_session *session)
{
    ngtcp2_conn_info info;
    ngtcp2_conn_get_conn_info(session->quic, &info);
    session->link.round_trip_ns = info.min_rtt == UINT64_MAX ? 0 : info.min_rtt;
    uint64_t budget = (2 * info.cwnd) + SEND_BUDGET_BASE;
    session->send_budget = budget < SEND_BUDGET_MAX ? (uint32_t)budget : SEND_BUDGET_MAX;
}

// Returns the number of bytes sent. While the pacer waits, ngtcp2 still writes ACKs.
static size_t write_burst(struct http3_session *session, struct offer *offer, uint64_t now_ns)
{
    struct datagram_path path = session->path;
    ngtcp2_path view = path_view(&path);
    size_t written = 0;
    while (written < ngtcp2_conn_get_send_quantum(session->quic)) {
        uint8_t *out = udp_reserve(session->worker->batch);
        if (!out) {
            session_enqueue(session);
            break;
        }
        ngtcp2_ssize size = write_packet(session, offer, &view, out, now_ns);
        if (size < 0)
            session_fail_quic(session, (int)size);
        if (size <= 0)
            break;
        datagram_send(session->endpoint, &path, span_of(out, (size_t)size));
        written += (size_t)size;
    }
    ngtcp2_conn_update_pkt_tx_time(session->quic, now_ns);
    return written;
}

// Timers fire up to a millisecond late. The pacer makes up for that with several bursts in a row.
void output_write(struct http3_session *session, uint64_t now_ns)
{
    struct offer offer;
    offer.taken = 0;
    offer_finish(session, &offer, false);
    follow_path(session);
    size_t written = 0;
    for (size_t burst = 1; burst > 0 && written < TURN_BYTES && !session->closing; written += burst)
        burst = write_burst(session, &offer, now_ns);
    if (written >= TURN_BYTES)
        session_enqueue(session);
    int error = offer_finish(session, &offer, offer.taken > 0);
    if (error)
        session_fail_http(session, error);
}

void output_close(struct http3_session *session)
{
    struct udp_batch *batch = session->worker->batch;
    uint8_t *out = session->closes_silently ? NULL : udp_reserve(batch);
    if (!out)
        return;
    struct datagram_path path = session->path;
    ngtcp2_path view = path_view(&path);
    ngtcp2_ssize size =
        ngtcp2_conn_write_connection_close(session->quic, &view, NULL, out, PACKET_MAX,
                                           &session->error, worker_now_ns(session->worker));
    if (size > 0)
        datagram_send(session->endpoint, &path, span_of(out, (size_t)size));
}
