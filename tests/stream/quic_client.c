#include "tests/stream/quic_client.h"

#include <arpa/inet.h>
#include <gnutls/crypto.h>
#include <nghttp3/nghttp3.h>
#include <ngtcp2/ngtcp2_crypto_gnutls.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/os/clock.h"
#include "tests/test.h"

#define OUT_BYTES    (4U << 20)
#define WINDOW_BYTES 65536U
#define PATIENCE_NS  (60 * NANOSECONDS_PER_SECOND)

static char directory[] = "/tmp/weir-quic-XXXXXX";

const char *quic_server_address(void)
{
    static char text[32];
    unsigned pid = (unsigned)getpid();
    (void)snprintf(text, sizeof(text), "127.%u.%u.%u", 64 + (pid >> 16), pid >> 8 & 255, pid & 255);
    return text;
}

static void remove_certificate(void)
{
    char path[64];
    for (int i = 0; i < 2; i++) {
        (void)snprintf(path, sizeof(path), "%s/%s", directory, i ? "key" : "chain");
        unlink(path);
    }
    rmdir(directory);
}

const char *quic_certificate_directory(void)
{
    static bool exists;
    if (exists)
        return directory;
    exists = true;
    CHECK(mkdtemp(directory) && atexit(remove_certificate) == 0);
    rig_make_certificate(directory);
    return directory;
}

uint64_t quic_now_ns(void)
{
    return clock_monotonic_ns();
}

static int receive_data(ngtcp2_conn *quic, uint32_t flags, int64_t id, uint64_t offset,
                        const uint8_t *data, size_t size, void *context, void *stream_context)
{
    struct quic_client *client = context;
    struct quic_stream *stream = id == 3 ? &client->server_control : stream_context;
    ngtcp2_conn_extend_max_offset(quic, size);
    if (!client->withholds_credit)
        ngtcp2_conn_extend_max_stream_offset(quic, id, size);
    if (!stream)
        return 0;
    uint8_t *grown = realloc(stream->in, stream->in_size + size + 1);
    CHECK(grown);
    stream->in = grown;
    if (size > 0)
        memcpy(stream->in + stream->in_size, data, size);
    stream->in_size += size;
    stream->in_ended = flags & NGTCP2_STREAM_DATA_FLAG_FIN;
    return 0;
}

static int note_reset(ngtcp2_conn *quic, int64_t id, uint64_t size, uint64_t code, void *client,
                      void *stream)
{
    if (stream)
        ((struct quic_stream *)stream)->reset_code = code;
    return 0;
}

static int note_close(ngtcp2_conn *quic, uint32_t flags, int64_t id, uint64_t code, void *client,
                      void *stream)
{
    if (stream)
        ((struct quic_stream *)stream)->closed = true;
    return 0;
}

static int note_stateless_reset(ngtcp2_conn *quic, const ngtcp2_pkt_stateless_reset *reset,
                                void *client)
{
    ((struct quic_client *)client)->was_reset = true;
    return 0;
}

static int keep_token(ngtcp2_conn *quic, const uint8_t *bytes, size_t size, void *client)
{
    struct quic_token *token = &((struct quic_client *)client)->token;
    CHECK(size <= sizeof(token->bytes));
    memcpy(token->bytes, bytes, size);
    token->size = size;
    return 0;
}

static void fill_random(uint8_t *out, size_t size, const ngtcp2_rand_ctx *unused)
{
    CHECK(gnutls_rnd(GNUTLS_RND_NONCE, out, size) == 0);
}

static int issue_cid(ngtcp2_conn *quic, ngtcp2_cid *cid, uint8_t *token, size_t size, void *client)
{
    cid->datalen = size;
    fill_random(cid->data, size, NULL);
    fill_random(token, NGTCP2_STATELESS_RESET_TOKENLEN, NULL);
    return 0;
}

static const ngtcp2_callbacks callbacks = {
    .client_initial = ngtcp2_crypto_client_initial_cb,
    .recv_retry = ngtcp2_crypto_recv_retry_cb,
    .recv_crypto_data = ngtcp2_crypto_recv_crypto_data_cb,
    .recv_stream_data = receive_data,
    .recv_stateless_reset = note_stateless_reset,
    .recv_new_token = keep_token,
    .stream_reset = note_reset,
    .stream_close = note_close,
    .rand = fill_random,
    .get_new_connection_id = issue_cid,
    .get_path_challenge_data = ngtcp2_crypto_get_path_challenge_data_cb,
    .update_key = ngtcp2_crypto_update_key_cb,
    .hp_mask = ngtcp2_crypto_hp_mask_cb,
    .decrypt = ngtcp2_crypto_decrypt_cb,
    .encrypt = ngtcp2_crypto_encrypt_cb,
    .delete_crypto_cipher_ctx = ngtcp2_crypto_delete_crypto_cipher_ctx_cb,
    .delete_crypto_aead_ctx = ngtcp2_crypto_delete_crypto_aead_ctx_cb,
};

static ngtcp2_conn *connection_of(ngtcp2_crypto_conn_ref *reference)
{
    return ((struct quic_client *)reference->user_data)->quic;
}

static ngtcp2_path path_of(struct quic_client *client)
{
    return (ngtcp2_path){.local = {(struct sockaddr *)&client->local, sizeof(client->local)},
                         .remote = {(struct sockaddr *)&client->remote, sizeof(client->remote)}};
}

static int open_socket(const struct quic_client *client, const char *source)
{
    const struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr.s_addr = inet_addr(source)};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    CHECK(bind(fd, (const struct sockaddr *)&from, sizeof(from)) == 0);
    CHECK(connect(fd, (const struct sockaddr *)&client->remote, sizeof(client->remote)) == 0);
    return fd;
}

void quic_rebind(struct quic_client *client, const char *source)
{
    close(client->fd);
    client->fd = open_socket(client, source);
}

void quic_migrate(struct quic_client *client, const char *source)
{
    struct sockaddr_in local = client->local;
    local.sin_port++;
    ngtcp2_path path = path_of(client);
    path.local.addr = (struct sockaddr *)&local;
    QUIC_AWAIT(client, client->closed || ngtcp2_conn_initiate_immediate_migration(
                                             client->quic, &path, quic_now_ns()) == 0);
    client->local = local;
    quic_rebind(client, source);
}

static void open_tls(struct quic_client *client)
{
    const char *name = client->protocol ? client->protocol : "h3";
    const gnutls_datum_t protocol = {(unsigned char *)name, (unsigned)strlen(name)};
    client->reference = (ngtcp2_crypto_conn_ref){connection_of, client};
    CHECK(gnutls_init(&client->tls, GNUTLS_CLIENT | GNUTLS_KEY_SHARE_TOP) == 0 &&
          gnutls_certificate_allocate_credentials(&client->credentials) == 0 &&
          gnutls_credentials_set(client->tls, GNUTLS_CRD_CERTIFICATE, client->credentials) == 0 &&
          gnutls_priority_set_direct(
              client->tls, "NORMAL:%DISABLE_TLS13_COMPAT_MODE:-VERS-ALL:+VERS-TLS1.3", NULL) == 0 &&
          gnutls_alpn_set_protocols(client->tls, &protocol, protocol.size > 0, 0) == 0 &&
          gnutls_server_name_set(client->tls, GNUTLS_NAME_DNS, "h", 1) == 0 &&
          ngtcp2_crypto_gnutls_configure_client_session(client->tls) == 0);
    gnutls_session_set_ptr(client->tls, &client->reference);
    ngtcp2_conn_set_tls_native_handle(client->quic, client->tls);
}

void quic_open(struct quic_client *client)
{
    client->remote = (struct sockaddr_in){.sin_family = AF_INET,
                                          .sin_port = htons(QUIC_PORT),
                                          .sin_addr.s_addr = inet_addr(quic_server_address())};
    client->local = (struct sockaddr_in){.sin_family = AF_INET};
    client->fd = open_socket(client, client->source ? client->source : "127.0.0.1");
    ngtcp2_settings settings;
    ngtcp2_settings_default(&settings);
    settings.initial_ts = quic_now_ns();
    settings.token = client->token.bytes;
    settings.tokenlen = client->token.size;
    ngtcp2_transport_params parameters;
    ngtcp2_transport_params_default(&parameters);
    parameters.initial_max_streams_uni = 3;
    parameters.initial_max_stream_data_uni = WINDOW_BYTES;
    parameters.initial_max_stream_data_bidi_local = WINDOW_BYTES;
    parameters.initial_max_data = 2 * (uint64_t)WINDOW_BYTES;
    parameters.active_connection_id_limit = 4;
    ngtcp2_cid ids[2] = {{.datalen = 16}, {.datalen = 8}};
    fill_random(ids[0].data, ids[0].datalen, NULL);
    fill_random(ids[1].data, ids[1].datalen, NULL);
    const ngtcp2_path path = path_of(client);
    CHECK(ngtcp2_conn_client_new(&client->quic, &ids[0], &ids[1], &path, NGTCP2_PROTO_VER_V1,
                                 &callbacks, &settings, &parameters, NULL, client) == 0);
    open_tls(client);
    quic_flush(client);
}

void quic_connect(struct quic_client *client)
{
    if (!client->quic)
        quic_open(client);
    QUIC_AWAIT(client, client->server_control.in_size > 0 || client->closed);
    assert_false(client->closed);
    CHECK(ngtcp2_conn_open_uni_stream(client->quic, &client->control.id, NULL) == 0);
    quic_write(&client->control, span_of("\0\4\0", 3));
}

static void free_stream(struct quic_stream *stream)
{
    free(stream->in);
    free(stream->out);
}

void quic_close(struct quic_client *client)
{
    uint8_t packet[NGTCP2_MAX_UDP_PAYLOAD_SIZE];
    ngtcp2_ccerr error;
    ngtcp2_ccerr_default(&error);
    ngtcp2_ssize size = ngtcp2_conn_write_connection_close(client->quic, NULL, NULL, packet,
                                                           sizeof(packet), &error, quic_now_ns());
    if (size > 0)
        send(client->fd, packet, (size_t)size, 0);
    close(client->fd);
    ngtcp2_conn_del(client->quic);
    gnutls_deinit(client->tls);
    gnutls_certificate_free_credentials(client->credentials);
    for (uint32_t i = 0; i < QUIC_STREAMS; i++)
        free_stream(&client->streams[i]);
    free_stream(&client->control);
    free_stream(&client->server_control);
    *client = (struct quic_client){.quic = NULL};
}

// With a stream of NULL, it sends only what ngtcp2 has.
static void flush_stream(struct quic_client *client, struct quic_stream *stream)
{
    while (!stream || stream->out_sent < stream->out_size ||
           (stream->out_ends && !stream->out_done)) {
        uint8_t packet[NGTCP2_MAX_PMTUD_UDP_PAYLOAD_SIZE];
        ngtcp2_ssize taken;
        ngtcp2_ssize size = ngtcp2_conn_write_stream(
            client->quic, NULL, NULL, packet, sizeof(packet), &taken,
            stream && stream->out_ends ? NGTCP2_WRITE_STREAM_FLAG_FIN : 0, stream ? stream->id : -1,
            stream && stream->out ? stream->out + stream->out_sent : NULL,
            stream ? stream->out_size - stream->out_sent : 0, quic_now_ns());
        if (size <= 0)
            return;
        send(client->fd, packet, (size_t)size, 0);
        if (stream && taken >= 0) {
            stream->out_sent += (size_t)taken;
            stream->out_done = stream->out_ends && stream->out_sent == stream->out_size;
        }
    }
}

void quic_flush(struct quic_client *client)
{
    flush_stream(client, &client->control);
    for (uint32_t i = 0; i < QUIC_STREAMS; i++)
        flush_stream(client, &client->streams[i]);
    flush_stream(client, NULL);
}

void quic_turn(struct quic_client *client)
{
    quic_flush(client);
    poll(&(struct pollfd){.fd = client->fd, .events = POLLIN}, 1, 2);
    uint8_t datagram[2048];
    const ngtcp2_path path = path_of(client);
    for (ssize_t size; (size = recv(client->fd, datagram, sizeof(datagram), 0)) > 0;) {
        if (client->path_mtu && (size_t)size > client->path_mtu)
            continue;
        if ((size_t)size > client->largest_datagram)
            client->largest_datagram = (size_t)size;
        if (client->closed || ngtcp2_conn_read_pkt(client->quic, &path, NULL, datagram,
                                                   (size_t)size, quic_now_ns()) == 0)
            continue;
        client->closed = true;
        client->close_code = ngtcp2_conn_get_ccerr(client->quic)->error_code;
    }
    if (!client->closed && ngtcp2_conn_handle_expiry(client->quic, quic_now_ns()) != 0)
        client->closed = true;
    quic_flush(client);
}

void quic_turn_at(struct quic_client *client, uint64_t began_ns, const char *condition, int line)
{
    if (quic_now_ns() - began_ns > PATIENCE_NS)
        fail_msg("line %d: never %s", line, condition);
    quic_turn(client);
}

struct quic_stream *quic_stream_open(struct quic_client *client)
{
    QUIC_AWAIT(client, client->closed || ngtcp2_conn_get_streams_bidi_left(client->quic) > 0);
    if (client->closed)
        return NULL;
    struct quic_stream *stream = &client->streams[client->stream_count++ % QUIC_STREAMS];
    if (client->stream_count > QUIC_STREAMS)
        ngtcp2_conn_set_stream_user_data(client->quic, stream->id, NULL);
    free_stream(stream);
    *stream = (struct quic_stream){.in = NULL};
    CHECK(ngtcp2_conn_open_bidi_stream(client->quic, &stream->id, stream) == 0);
    return stream;
}

void quic_write(struct quic_stream *stream, struct span bytes)
{
    if (!stream->out)
        stream->out = memory_need(OUT_BYTES);
    CHECK(bytes.size <= OUT_BYTES - stream->out_size);
    memcpy(stream->out + stream->out_size, bytes.data, bytes.size);
    stream->out_size += bytes.size;
}

void quic_write_frame(struct quic_stream *stream, uint8_t type, struct span payload)
{
    const uint32_t size = htonl(0x80000000U | (uint32_t)payload.size);
    quic_write(stream, span_of(&type, 1));
    quic_write(stream, span_of(&size, sizeof(size)));
    quic_write(stream, payload);
}

// RFC 9204 section 4.1.2
static uint8_t *put_string(uint8_t *out, uint8_t first, size_t prefix_max, const char *text,
                           size_t size)
{
    *out++ = (uint8_t)(first | (size < prefix_max ? size : prefix_max));
    for (size_t rest = size - prefix_max; size >= prefix_max; rest >>= 7) {
        *out++ = (uint8_t)((rest & 127) | (rest > 127 ? 128 : 0));
        if (rest <= 127)
            break;
    }
    return mempcpy(out, text, size);
}

void quic_write_fields(struct quic_stream *stream, const char *fields)
{
    uint8_t *section = memory_need((2 * strlen(fields)) + 16);
    uint8_t *out = mempcpy(section, "\0\0", 2);
    for (const char *at = fields; *at; at = strchr(at, '\n') + 1) {
        size_t name_size = strcspn(at, " ");
        out = put_string(out, 0x20, 7, at, name_size);
        out = put_string(out, 0, 127, at + name_size + 1, strcspn(at, "\n") - name_size - 1);
    }
    quic_write_frame(stream, H3_HEADERS, span_of(section, (size_t)(out - section)));
    free(section);
}

// Returns UINT64_MAX if the number is incomplete.
static uint64_t take_number(struct span *rest)
{
    size_t size = rest->size > 0 ? 1U << (rest->data[0] >> 6) : 1;
    if (rest->size < size)
        return UINT64_MAX;
    uint64_t number = rest->data[0] & 63;
    for (size_t i = 1; i < size; i++)
        number = number << 8 | rest->data[i];
    *rest = span_of(rest->data + size, rest->size - size);
    return number;
}

static bool take_frame(struct span *rest, uint64_t *type, struct span *payload)
{
    *type = take_number(rest);
    uint64_t size = *type == UINT64_MAX ? UINT64_MAX : take_number(rest);
    if (size > rest->size)
        return false;
    *payload = span_of(rest->data, size);
    *rest = span_of(rest->data + size, rest->size - size);
    return true;
}

static void print_section(FILE *out, struct span section)
{
    nghttp3_qpack_decoder *decoder;
    nghttp3_qpack_stream_context *context;
    CHECK(nghttp3_qpack_decoder_new(&decoder, 0, 0, nghttp3_mem_default()) == 0);
    CHECK(nghttp3_qpack_stream_context_new(&context, 0, nghttp3_mem_default()) == 0);
    for (uint8_t flags = 0; !(flags & NGHTTP3_QPACK_DECODE_FLAG_FINAL);) {
        nghttp3_qpack_nv field;
        nghttp3_ssize used = nghttp3_qpack_decoder_read_request(decoder, context, &field, &flags,
                                                                section.data, section.size, 1);
        CHECK(used >= 0);
        section = span_of(section.data + used, section.size - (size_t)used);
        if (!(flags & NGHTTP3_QPACK_DECODE_FLAG_EMIT))
            continue;
        (void)fprintf(out, "%s %s\n", nghttp3_rcbuf_get_buf(field.name).base,
                      nghttp3_rcbuf_get_buf(field.value).base);
        nghttp3_rcbuf_decref(field.name);
        nghttp3_rcbuf_decref(field.value);
    }
    (void)fputc('\n', out);
    nghttp3_qpack_stream_context_del(context);
    nghttp3_qpack_decoder_del(decoder);
}

const char *quic_stream_text(const struct quic_stream *stream)
{
    static char *text;
    size_t size;
    free(text);
    FILE *out = open_memstream(&text, &size);
    struct span rest = span_of(stream->in, stream->in_size);
    struct span payload;
    for (uint64_t type; take_frame(&rest, &type, &payload);) {
        if (type == H3_HEADERS)
            print_section(out, payload);
        else
            (void)fwrite(payload.data, 1, payload.size, out);
    }
    CHECK(fclose(out) == 0);
    return text;
}

uint32_t quic_goaways(const struct quic_client *client)
{
    struct span rest = span_of(client->server_control.in + 1, client->server_control.in_size - 1);
    struct span payload;
    uint32_t count = 0;
    for (uint64_t type; take_frame(&rest, &type, &payload);)
        count += type == H3_GOAWAY;
    return count;
}
