// Gives each datagram to its session or to another worker, starts new connections, and sends the
// replies that need no state: Version Negotiation, Retry, a refusal and Stateless Reset.
#include "base/transport/tls/handshake_queue.h"
#include "dataplane/stream/http3/http3_priv.h"

// From this many unfinished handshakes on, or an eighth of the worker's connections, a client must
// prove its address first (RFC 9000 section 8.1.2).
#define UNVALIDATED_MAX    256U
#define QUEUED_MAX         4096U // datagrams of clients that have done so
#define REPLIES_PER_SECOND 1000U // other than Retry
#define RETRY_LIFETIME_NS  (10 * NANOSECONDS_PER_SECOND)
#define RESET_SIZE_MAX     43U
// The reply to a datagram of this size can stay below it (RFC 9000 section 10.3.3).
#define RESET_TRIGGER_MIN (NGTCP2_MIN_STATELESS_RESET_RANDLEN + NGTCP2_STATELESS_RESET_TOKENLEN + 1)

// An Initial packet that waits for its turn among the worker's TLS handshakes.
struct queued_initial {
    struct handshake_step step;      // first
    struct http3_endpoint *endpoint; // one reference
    struct datagram_path path;
    struct address_proof proof;
    size_t size;
    uint8_t bytes[];
};

static void count_dropped(const struct http3_worker *worker)
{
    stats_add(&worker->options.counts->dropped, 1);
}

// Returns NULL if the reply is not to be sent.
static uint8_t *reserve_limited(struct http3_worker *worker)
{
    uint64_t second = worker_now_ns(worker) / NANOSECONDS_PER_SECOND;
    if (second != worker->reply_second)
        worker->reply_count = 0;
    worker->reply_second = second;
    if (worker->reply_count == REPLIES_PER_SECOND) {
        count_dropped(worker);
        return NULL;
    }
    worker->reply_count++;
    return udp_reserve(worker->batch);
}

static void send_reply(struct http3_endpoint *endpoint, const struct datagram_path *path,
                       const uint8_t *out, ngtcp2_ssize size)
{
    if (size <= 0)
        return;
    datagram_send(endpoint, path, span_of(out, (size_t)size));
    worker_schedule(endpoint->worker);
}

static void negotiate_version(struct http3_endpoint *endpoint, const struct datagram_path *path,
                              const ngtcp2_version_cid *ids)
{
    static const uint32_t versions[] = {NGTCP2_PROTO_VER_V1, NGTCP2_PROTO_VER_V2};
    uint8_t *out = reserve_limited(endpoint->worker);
    if (out)
        send_reply(endpoint, path, out,
                   ngtcp2_pkt_write_version_negotiation(out, PACKET_MAX, 0x40, ids->scid,
                                                        ids->scidlen, ids->dcid, ids->dcidlen,
                                                        versions, 2));
}

static void send_reset(struct http3_endpoint *endpoint, const struct datagram_path *path,
                       const uint8_t *cid, size_t trigger_size)
{
    struct http3_worker *worker = endpoint->worker;
    uint8_t *out = reserve_limited(worker);
    if (!out)
        return;
    uint8_t token[NGTCP2_STATELESS_RESET_TOKENLEN];
    uint8_t random[RESET_SIZE_MAX];
    size_t size = trigger_size <= RESET_SIZE_MAX ? trigger_size - 1 : RESET_SIZE_MAX;
    cid_reset_token(worker->options.node, cid, token);
    random_secure_bytes(random, sizeof(random));
    send_reply(endpoint, path, out,
               ngtcp2_pkt_write_stateless_reset(out, size, token, random, size - sizeof(token)));
    stats_add(&worker->options.counts->stateless_resets, 1);
}

static void refuse(struct http3_endpoint *endpoint, const struct datagram_path *path,
                   const ngtcp2_pkt_hd *header, uint64_t code)
{
    uint8_t *out = reserve_limited(endpoint->worker);
    if (out)
        send_reply(endpoint, path, out,
                   ngtcp2_crypto_write_connection_close(out, PACKET_MAX, header->version,
                                                        &header->scid, &header->dcid, code, NULL,
                                                        0));
}

static void send_retry(struct http3_endpoint *endpoint, const struct datagram_path *path,
                       const ngtcp2_pkt_hd *header)
{
    struct http3_worker *worker = endpoint->worker;
    ngtcp2_cid cid;
    cid_generate(endpoint, &cid);
    cid.data[CID_WORKER_AT] = CID_NO_WORKER; // any worker of any generation accepts the token
    uint8_t token[NGTCP2_CRYPTO_MAX_RETRY_TOKENLEN2];
    ngtcp2_ssize size = ngtcp2_crypto_generate_retry_token2(
        token, worker->options.node->secret, SECRET_SIZE, header->version, &path->remote.sa,
        address_size(&path->remote), &cid, &header->dcid, worker_now_ns(worker));
    uint8_t *out = size > 0 ? udp_reserve(worker->batch) : NULL;
    if (!out)
        return;
    send_reply(endpoint, path, out,
               ngtcp2_crypto_write_retry(out, PACKET_MAX, header->version, &header->scid, &cid,
                                         &header->dcid, token, (size_t)size));
    stats_add(&worker->options.counts->retries, 1);
}

static void open_session(struct queued_initial *initial, const ngtcp2_pkt_hd *header)
{
    struct http3_endpoint *endpoint = initial->endpoint;
    const struct http3_addresses addresses = path_addresses(&initial->path);
    if (endpoint->is_shared) // the client repeats its packet, and the next process gets it
        return;
    if (!endpoint->listener ||
        !endpoint->worker->options.ops->admit(endpoint->listener, &addresses))
        refuse(endpoint, &initial->path, header, NGTCP2_CONNECTION_REFUSED);
    else if (!session_accept(endpoint, &initial->path, span_of(initial->bytes, initial->size),
                             header, &initial->proof))
        send_retry(endpoint, &initial->path, header);
}

static void run_initial(struct handshake_step *step)
{
    struct queued_initial *initial = (struct queued_initial *)step;
    struct http3_worker *worker = initial->endpoint->worker;
    ngtcp2_pkt_hd header;
    CHECK(ngtcp2_accept(&header, initial->bytes, initial->size) == 0);
    // A ClientHello can span several datagrams.
    struct http3_session *session =
        cid_find(&worker->cids, span_of(header.dcid.data, header.dcid.datalen));
    if (session)
        session_receive(session, &initial->path, span_of(initial->bytes, initial->size));
    else
        open_session(initial, &header);
    worker->queued_count--;
    endpoint_release(initial->endpoint);
    buffers_free(worker->buffers, initial, sizeof(*initial) + initial->size);
}

static void queue_initial(struct http3_endpoint *endpoint, const struct datagram_path *path,
                          struct span datagram, const struct address_proof *proof)
{
    struct http3_worker *worker = endpoint->worker;
    bool has_space =
        worker->queued_count < QUEUED_MAX && !memory_is_full(buffers_usage(worker->buffers));
    struct queued_initial *initial =
        has_space ? buffers_allocate(worker->buffers, sizeof(*initial) + datagram.size) : NULL;
    if (!initial) {
        count_dropped(worker);
        return;
    }
    *initial = (struct queued_initial){.step.run = run_initial,
                                       .endpoint = endpoint,
                                       .path = *path,
                                       .proof = *proof,
                                       .size = datagram.size};
    memcpy(initial->bytes, datagram.data, datagram.size);
    endpoint->refcount++;
    worker->queued_count++;
    handshake_queue_add(transport_handshakes(worker->transport), &initial->step, true);
}

static bool needs_retry(const struct http3_worker *worker)
{
    uint32_t pending = worker->handshake_count + worker->queued_count;
    return pending >= UNVALIDATED_MAX || pending >= worker->options.connections / 8;
}

static void receive_initial(struct http3_endpoint *endpoint, const struct datagram_path *path,
                            struct span datagram)
{
    struct http3_worker *worker = endpoint->worker;
    ngtcp2_pkt_hd header;
    struct address_proof proof = {.token_type = NGTCP2_TOKEN_TYPE_UNKNOWN};
    if (ngtcp2_accept(&header, datagram.data, datagram.size) != 0) {
        count_dropped(worker);
        return;
    }
    // A token that cannot be decrypted may be another server's (RFC 9000 section 8.1.3).
    int verdict =
        header.tokenlen == 0
            ? NGTCP2_CRYPTO_ERR_UNREADABLE_TOKEN
            : ngtcp2_crypto_verify_retry_token2(
                  &proof.original_dcid, header.token, header.tokenlen, worker->options.node->secret,
                  SECRET_SIZE, header.version, &path->remote.sa, address_size(&path->remote),
                  &header.dcid, RETRY_LIFETIME_NS, worker_now_ns(worker));
    if (verdict == 0)
        proof.token_type = NGTCP2_TOKEN_TYPE_RETRY;
    else if (token_validates(worker, &header, &path->remote))
        proof.token_type = NGTCP2_TOKEN_TYPE_NEW_TOKEN;
    if (verdict != 0 && verdict != NGTCP2_CRYPTO_ERR_UNREADABLE_TOKEN)
        refuse(endpoint, path, &header, NGTCP2_INVALID_TOKEN);
    else if (proof.token_type == NGTCP2_TOKEN_TYPE_UNKNOWN && needs_retry(worker))
        send_retry(endpoint, path, &header);
    else
        queue_initial(endpoint, path, datagram, &proof);
}

// Returns true if the ID belongs to another worker that may be running. A reset from this one would
// then end a live connection.
static bool forward(struct http3_worker *worker, const uint8_t *cid,
                    const struct datagram_path *path, struct span datagram)
{
    const struct http3_node *node = worker->options.node;
    uint8_t generation = cid[CID_GENERATION_AT];
    if (generation == node->generation && cid[CID_WORKER_AT] == worker->options.index)
        return false;
    enum forward_result result = node_forward(node, cid, path, datagram);
    // The successor starts to read a moment before this process stops.
    bool may_be_newer = generation == (uint8_t)(node->generation + 1) &&
                        !quic_lb_is_long(datagram) && atomic_load(&node->has_successor);
    if (result == FORWARD_SENT)
        stats_add(&worker->options.counts->forwarded, 1);
    else if (result == FORWARD_FULL || may_be_newer)
        count_dropped(worker);
    return result != FORWARD_UNKNOWN || may_be_newer;
}

void dispatch_datagram(struct http3_worker *worker, struct http3_endpoint *endpoint,
                       struct datagram_path *path, struct span datagram)
{
    if (datagram.size < RESET_TRIGGER_MIN) { // ngtcp2 aborts the process for an empty one
        count_dropped(worker);
        return;
    }
    ngtcp2_version_cid ids;
    int error = ngtcp2_pkt_decode_version_cid(&ids, datagram.data, datagram.size, CID_SIZE);
    struct http3_session *session =
        error ? NULL : cid_find(&worker->cids, span_of(ids.dcid, ids.dcidlen));
    if (session) {
        session_receive(session, path, datagram);
        return;
    }
    if (!error && endpoint && ids.dcidlen == CID_SIZE && forward(worker, ids.dcid, path, datagram))
        return;
    if (!endpoint || !endpoint->listener)
        endpoint = endpoint_find_local(worker, &path->local);
    bool is_valid = endpoint && (!error || error == NGTCP2_ERR_VERSION_NEGOTIATION);
    if (!is_valid)
        count_dropped(worker);
    else if (error)
        negotiate_version(endpoint, path, &ids);
    else if (quic_lb_is_long(datagram))
        receive_initial(endpoint, path, datagram);
    else
        send_reset(endpoint, path, ids.dcid, datagram.size);
}
