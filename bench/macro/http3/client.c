#include "bench/macro/http3/client.h"

#include <err.h>
#include <gnutls/crypto.h>
#include <inttypes.h>
#include <nghttp3/nghttp3.h>
#include <ngtcp2/ngtcp2_crypto.h>
#include <ngtcp2/ngtcp2_crypto_gnutls.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/os/clock.h"
#include "bench/macro/http3/datagrams.h"

#define PRIORITIES                                                                     \
    "NORMAL:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:+AES-128-GCM:-GROUP-ALL:+GROUP-X25519:" \
    "%DISABLE_TLS13_COMPAT_MODE"

// The payload of an Ethernet frame. Without this limit, a server may use loopback's MTU of 64 KiB.
#define DATAGRAM_MAX 1472

#define CID_SIZE          8
#define STREAM_WINDOW     (6 << 20)
#define CONNECTION_WINDOW (15 << 20)
#define VECTORS_MAX       16

struct client {
    struct workload *workload;
    uint32_t endpoint;
    uint32_t in_flight;
    bool is_confirmed;
    ngtcp2_path_storage path;
    ngtcp2_crypto_conn_ref reference;
    gnutls_session_t tls;
    ngtcp2_conn *quic;
    nghttp3_conn *http; // NULL until the handshake is complete
};

struct request {
    uint64_t began_ns, size;
    uint32_t status;
    bool is_complete;
};

static void check_tls(int result)
{
    if (result < 0)
        errx(1, "TLS: %s", gnutls_strerror(result));
}

static void check_http(nghttp3_ssize result)
{
    if (result < 0)
        errx(1, "HTTP/3: %s", nghttp3_strerror((int)result));
}

static void check_quic(const struct client *client, ngtcp2_ssize result)
{
    if (result == NGTCP2_ERR_DRAINING) {
        const ngtcp2_ccerr *error = ngtcp2_conn_get_ccerr(client->quic);
        errx(1, "the server closed the connection with error 0x%" PRIx64, error->error_code);
    }
    if (result < 0)
        errx(1, "QUIC: %s", ngtcp2_strerror((int)result));
}

static void extend_windows(struct client *client, int64_t stream, size_t size)
{
    check_quic(client, ngtcp2_conn_extend_max_stream_offset(client->quic, stream, size));
    ngtcp2_conn_extend_max_offset(client->quic, size);
}

static int on_header(nghttp3_conn *http, int64_t stream, int32_t token, nghttp3_rcbuf *name,
                     nghttp3_rcbuf *value, uint8_t flags, void *client, void *context)
{
    struct request *request = context;
    if (token == NGHTTP3_QPACK_TOKEN__STATUS) // nghttp3 terminates values
        request->status = (uint32_t)strtoul((char *)nghttp3_rcbuf_get_buf(value).base, NULL, 10);
    return 0;
}

static int on_body(nghttp3_conn *http, int64_t stream, const uint8_t *data, size_t size,
                   void *client, void *context)
{
    ((struct request *)context)->size += size;
    extend_windows(client, stream, size);
    return 0;
}

static int on_consumed(nghttp3_conn *http, int64_t stream, size_t size, void *client, void *context)
{
    extend_windows(client, stream, size);
    return 0;
}

static int on_response_end(nghttp3_conn *http, int64_t stream, void *client, void *context)
{
    ((struct request *)context)->is_complete = true;
    return 0;
}

static int on_request_close(nghttp3_conn *http, int64_t stream, uint64_t error, void *data,
                            void *context)
{
    struct client *client = data;
    struct workload *workload = client->workload;
    struct request *request = context;
    if (!request)
        return 0;
    if (request->is_complete && request->status == workload->status &&
        request->size == workload->size) {
        workload->requests++;
        workload->latencies.buckets[histogram_bucket(clock_monotonic_ns() - request->began_ns)]++;
    } else if (workload->errors++ == 0) {
        warnx("%s response with status %u and %" PRIu64 " bytes",
              request->is_complete ? "unexpected" : "incomplete", request->status, request->size);
    }
    client->in_flight--;
    free(request);
    return 0;
}

static int on_goaway(nghttp3_conn *http, int64_t stream, void *client)
{
    errx(1, "the server sent GOAWAY; raise its limit on the requests of a connection");
}

static int on_handshake_completed(ngtcp2_conn *quic, void *data)
{
    static const nghttp3_callbacks callbacks = {.recv_header = on_header,
                                                .recv_data = on_body,
                                                .deferred_consume = on_consumed,
                                                .end_stream = on_response_end,
                                                .stream_close = on_request_close,
                                                .shutdown = on_goaway};
    struct client *client = data;
    nghttp3_settings settings;
    nghttp3_settings_default(&settings);
    settings.qpack_max_dtable_capacity = 4096;
    settings.qpack_blocked_streams = 100;
    check_http(nghttp3_conn_client_new(&client->http, &callbacks, &settings, NULL, client));
    int64_t streams[3];
    for (int i = 0; i < 3; i++)
        check_quic(client, ngtcp2_conn_open_uni_stream(quic, &streams[i], NULL));
    check_http(nghttp3_conn_bind_control_stream(client->http, streams[0]));
    check_http(nghttp3_conn_bind_qpack_streams(client->http, streams[1], streams[2]));
    return 0;
}

static int on_handshake_confirmed(ngtcp2_conn *quic, void *data)
{
    ((struct client *)data)->is_confirmed = true;
    return 0;
}

static int on_stream_data(ngtcp2_conn *quic, uint32_t flags, int64_t stream, uint64_t offset,
                          const uint8_t *bytes, size_t size, void *data, void *context)
{
    struct client *client = data;
    const nghttp3_ssize consumed = nghttp3_conn_read_stream(
        client->http, stream, bytes, size, (flags & NGTCP2_STREAM_DATA_FLAG_FIN) != 0);
    check_http(consumed);
    extend_windows(client, stream, (size_t)consumed);
    return 0;
}

static int on_acknowledged(ngtcp2_conn *quic, int64_t stream, uint64_t offset, uint64_t size,
                           void *data, void *context)
{
    check_http(nghttp3_conn_add_ack_offset(((struct client *)data)->http, stream, size));
    return 0;
}

static int on_stream_close(ngtcp2_conn *quic, uint32_t flags, int64_t stream, uint64_t error,
                           void *data, void *context)
{
    if (!(flags & NGTCP2_STREAM_CLOSE_FLAG_APP_ERROR_CODE_SET))
        error = NGHTTP3_H3_NO_ERROR;
    check_http(nghttp3_conn_close_stream(((struct client *)data)->http, stream, error));
    return 0;
}

static int on_window(ngtcp2_conn *quic, int64_t stream, uint64_t max, void *data, void *context)
{
    check_http(nghttp3_conn_unblock_stream(((struct client *)data)->http, stream));
    return 0;
}

static void fill_random(uint8_t *bytes, size_t size, const ngtcp2_rand_ctx *context)
{
    check_tls(gnutls_rnd(GNUTLS_RND_NONCE, bytes, size));
}

static int create_cid(ngtcp2_conn *quic, ngtcp2_cid *cid, uint8_t *token, size_t size, void *data)
{
    cid->datalen = size;
    fill_random(cid->data, size, NULL);
    fill_random(token, NGTCP2_STATELESS_RESET_TOKENLEN, NULL);
    return 0;
}

static ngtcp2_conn *connection_of(ngtcp2_crypto_conn_ref *reference)
{
    return ((struct client *)reference->user_data)->quic;
}

static int on_ticket(gnutls_session_t tls, unsigned type, unsigned when, unsigned incoming,
                     const gnutls_datum_t *message)
{
    const ngtcp2_crypto_conn_ref *reference = gnutls_session_get_ptr(tls);
    ((struct client *)reference->user_data)->workload->tickets++;
    return 0;
}

static void start_tls(struct client *client)
{
    static gnutls_certificate_credentials_t credentials;
    static gnutls_priority_t priorities;
    if (!credentials) {
        check_tls(gnutls_certificate_allocate_credentials(&credentials));
        check_tls(gnutls_priority_init(&priorities, PRIORITIES, NULL));
    }
    const char *host = client->workload->host;
    const gnutls_datum_t alpn = {(unsigned char[]){'h', '3'}, 2};
    check_tls(gnutls_init(&client->tls, GNUTLS_CLIENT));
    check_tls(gnutls_priority_set(client->tls, priorities));
    check_tls(gnutls_credentials_set(client->tls, GNUTLS_CRD_CERTIFICATE, credentials));
    check_tls(gnutls_alpn_set_protocols(client->tls, &alpn, 1, GNUTLS_ALPN_MANDATORY));
    check_tls(gnutls_server_name_set(client->tls, GNUTLS_NAME_DNS, host, strlen(host)));
    check_tls(ngtcp2_crypto_gnutls_configure_client_session(client->tls));
    gnutls_handshake_set_hook_function(client->tls, GNUTLS_HANDSHAKE_NEW_SESSION_TICKET,
                                       GNUTLS_HOOK_POST, on_ticket);
    client->reference = (ngtcp2_crypto_conn_ref){connection_of, client};
    gnutls_session_set_ptr(client->tls, &client->reference);
    ngtcp2_conn_set_tls_native_handle(client->quic, client->tls);
}

struct client *client_create(struct workload *workload, uint32_t endpoint, uint64_t now_ns)
{
    static const ngtcp2_callbacks callbacks = {
        .client_initial = ngtcp2_crypto_client_initial_cb,
        .recv_crypto_data = ngtcp2_crypto_recv_crypto_data_cb,
        .encrypt = ngtcp2_crypto_encrypt_cb,
        .decrypt = ngtcp2_crypto_decrypt_cb,
        .hp_mask = ngtcp2_crypto_hp_mask_cb,
        .recv_retry = ngtcp2_crypto_recv_retry_cb,
        .update_key = ngtcp2_crypto_update_key_cb,
        .delete_crypto_aead_ctx = ngtcp2_crypto_delete_crypto_aead_ctx_cb,
        .delete_crypto_cipher_ctx = ngtcp2_crypto_delete_crypto_cipher_ctx_cb,
        .get_path_challenge_data = ngtcp2_crypto_get_path_challenge_data_cb,
        .version_negotiation = ngtcp2_crypto_version_negotiation_cb,
        .rand = fill_random,
        .get_new_connection_id = create_cid,
        .handshake_completed = on_handshake_completed,
        .handshake_confirmed = on_handshake_confirmed,
        .recv_stream_data = on_stream_data,
        .acked_stream_data_offset = on_acknowledged,
        .stream_close = on_stream_close,
        .extend_max_stream_data = on_window,
    };
    struct client *client = calloc(1, sizeof(*client));
    CHECK(client);
    client->workload = workload;
    client->endpoint = endpoint;
    const struct sockaddr_in local = datagrams_bind(endpoint);
    ngtcp2_path_storage_init(&client->path, (const struct sockaddr *)&local, sizeof(local),
                             (const struct sockaddr *)&workload->server, sizeof(local), NULL);
    ngtcp2_settings settings;
    ngtcp2_settings_default(&settings);
    settings.initial_ts = now_ns;
    settings.no_pmtud = 1;
    ngtcp2_transport_params parameters;
    ngtcp2_transport_params_default(&parameters);
    parameters.max_udp_payload_size = DATAGRAM_MAX;
    parameters.initial_max_streams_uni = 3;
    parameters.initial_max_stream_data_bidi_local = STREAM_WINDOW;
    parameters.initial_max_stream_data_uni = STREAM_WINDOW;
    parameters.initial_max_data = CONNECTION_WINDOW;
    ngtcp2_cid source = {.datalen = CID_SIZE}, destination = {.datalen = CID_SIZE};
    fill_random(source.data, CID_SIZE, NULL);
    fill_random(destination.data, CID_SIZE, NULL);
    check_quic(client, ngtcp2_conn_client_new(&client->quic, &destination, &source,
                                              &client->path.path, NGTCP2_PROTO_VER_V1, &callbacks,
                                              &settings, &parameters, NULL, client));
    start_tls(client);
    return client;
}

void client_destroy(struct client *client, uint64_t now_ns)
{
    CHECK(client->in_flight == 0);
    uint8_t datagram[DATAGRAM_MAX];
    ngtcp2_ccerr error;
    ngtcp2_ccerr_set_application_error(&error, NGHTTP3_H3_NO_ERROR, NULL, 0);
    const ngtcp2_ssize size = ngtcp2_conn_write_connection_close(client->quic, NULL, NULL, datagram,
                                                                 sizeof(datagram), &error, now_ns);
    check_quic(client, size);
    datagrams_send(client->endpoint, span_of(datagram, (size_t)size));
    nghttp3_conn_del(client->http);
    ngtcp2_conn_del(client->quic);
    gnutls_deinit(client->tls);
    free(client);
}

void client_receive(struct client *client, struct span datagram, uint64_t now_ns)
{
    check_quic(client, ngtcp2_conn_read_pkt(client->quic, &client->path.path, NULL, datagram.data,
                                            datagram.size, now_ns));
}

static nghttp3_nv field(const char *name, const char *value)
{
    return (nghttp3_nv){(const uint8_t *)name, (const uint8_t *)value, strlen(name), strlen(value),
                        NGHTTP3_NV_FLAG_NO_COPY_NAME | NGHTTP3_NV_FLAG_NO_COPY_VALUE};
}

bool client_request(struct client *client, uint64_t now_ns)
{
    if (!client->http || ngtcp2_conn_get_streams_bidi_left(client->quic) == 0)
        return false;
    const struct workload *workload = client->workload;
    const nghttp3_nv fields[] = {field(":method", "GET"),
                                 field(":scheme", "https"),
                                 field(":authority", workload->host),
                                 field(":path", workload->path),
                                 field("user-agent", "http3-load"),
                                 field("cookie", workload->cookie ? workload->cookie : "")};
    const size_t count = COUNT_OF(fields) - (workload->cookie == NULL);
    struct request *request = calloc(1, sizeof(*request));
    CHECK(request);
    request->began_ns = now_ns;
    int64_t stream;
    check_quic(client, ngtcp2_conn_open_bidi_stream(client->quic, &stream, NULL));
    check_http(nghttp3_conn_submit_request(client->http, stream, fields, count, NULL, request));
    client->in_flight++;
    return true;
}

// Fills one datagram from all streams. Returns its size, or 0 if nothing can be sent.
static size_t write_datagram(struct client *client, uint8_t *datagram, uint64_t now_ns)
{
    for (;;) {
        int64_t stream = -1;
        int is_last = 0;
        nghttp3_vec vectors[VECTORS_MAX];
        nghttp3_ssize count = 0;
        if (client->http && ngtcp2_conn_get_max_data_left(client->quic) > 0)
            count =
                nghttp3_conn_writev_stream(client->http, &stream, &is_last, vectors, VECTORS_MAX);
        check_http(count);
        ngtcp2_ssize taken = -1;
        const ngtcp2_ssize size = ngtcp2_conn_writev_stream(
            client->quic, NULL, NULL, datagram, DATAGRAM_MAX, &taken,
            NGTCP2_WRITE_STREAM_FLAG_MORE | (is_last ? NGTCP2_WRITE_STREAM_FLAG_FIN : 0), stream,
            (const ngtcp2_vec *)vectors, (size_t)count, now_ns);
        if (taken >= 0)
            check_http(nghttp3_conn_add_write_offset(client->http, stream, (size_t)taken));
        if (size >= 0)
            return (size_t)size;
        if (size == NGTCP2_ERR_STREAM_DATA_BLOCKED)
            nghttp3_conn_block_stream(client->http, stream);
        else if (size == NGTCP2_ERR_STREAM_SHUT_WR)
            nghttp3_conn_shutdown_stream_write(client->http, stream);
        else if (size != NGTCP2_ERR_WRITE_MORE)
            check_quic(client, size);
    }
}

// Requests are small, so they are not paced.
uint64_t client_flush(struct client *client, uint64_t now_ns)
{
    if (ngtcp2_conn_get_expiry(client->quic) <= now_ns)
        check_quic(client, ngtcp2_conn_handle_expiry(client->quic, now_ns));
    uint8_t datagram[DATAGRAM_MAX];
    for (size_t size; (size = write_datagram(client, datagram, now_ns)) > 0;)
        datagrams_send(client->endpoint, span_of(datagram, size));
    return ngtcp2_conn_get_expiry(client->quic);
}

bool client_is_confirmed(const struct client *client)
{
    return client->is_confirmed;
}

uint32_t client_requests_in_flight(const struct client *client)
{
    return client->in_flight;
}

void client_describe(const struct client *client, char *text, size_t size)
{
    snprintf(text, size, "%s, %s, %s", gnutls_group_get_name(gnutls_group_get(client->tls)),
             gnutls_ciphersuite_get(client->tls),
             gnutls_sign_get_name((gnutls_sign_algorithm_t)gnutls_sign_algorithm_get(client->tls)));
}
