// The tokens of NEW_TOKEN frames (RFC 9000 section 8.1.3). With one, a returning client needs no
// Retry, and the server's first flight has no amplification limit. A token is bound to the client's
// IP address. Every worker accepts it, also after an upgrade or a restart.
#include "dataplane/stream/http3/http3_priv.h"

#define TOKEN_LIFETIME_NS (3600ULL * NANOSECONDS_PER_SECOND)

// A token may outlive a reboot, which restarts the monotonic clock.
static uint64_t token_time_ns(const struct http3_worker *worker)
{
    return worker->options.node->boot_time_ns + worker_now_ns(worker);
}

void token_send(struct http3_session *session)
{
    const ngtcp2_sockaddr_union *remote = &session->path.remote;
    uint8_t token[NGTCP2_CRYPTO_MAX_REGULAR_TOKENLEN];
    ngtcp2_ssize size = ngtcp2_crypto_generate_regular_token(
        token, session->worker->options.node->secret, SECRET_SIZE, &remote->sa,
        address_size(remote), token_time_ns(session->worker));
    if (size > 0) // a failure costs the client's next connection at most a round trip
        ngtcp2_conn_submit_new_token(session->quic, token, (size_t)size);
}

// Section 8.1.4: replays must be limited. A worker remembers the connection that has used each of
// its recent tokens, because all Initial packets of that connection repeat the token.
static bool is_replayed(struct http3_worker *worker, const ngtcp2_pkt_hd *header)
{
    uint64_t token = siphash13(worker->cids.key, header->token, header->tokenlen);
    uint64_t cid = siphash13(worker->cids.key, header->dcid.data, header->dcid.datalen);
    struct used_token *used = &worker->used_tokens[token % USED_TOKENS];
    if (used->token_hash != (uint32_t)(token >> 32))
        *used = (struct used_token){(uint32_t)(token >> 32), (uint32_t)cid};
    return used->cid_hash != (uint32_t)cid;
}

bool token_validates(struct http3_worker *worker, const ngtcp2_pkt_hd *header,
                     const ngtcp2_sockaddr_union *remote)
{
    return ngtcp2_crypto_verify_regular_token(
               header->token, header->tokenlen, worker->options.node->secret, SECRET_SIZE,
               &remote->sa, address_size(remote), TOKEN_LIFETIME_NS, token_time_ns(worker)) == 0 &&
           !is_replayed(worker, header);
}
