// The connection itself. OpenSSL reads and writes encrypted bytes by a BIO of ours: it reads those
// of the piece that was received last, and writes into buffers that are then sent.
//
// Encryption copies each byte, and OpenSSL's interface offers no cheaper way:
//  - Weir gathers up to 17 records for one system call. OpenSSL has one record buffer, so sending
//    from it takes a call for each. Taking that buffer through an allocator hook gains little, and
//    relies on OpenSSL's internals.
//  - SSL_write() takes one buffer. Without a copy, each frame header would need its own record.
//
// SEND_ZC would hold those buffers until they are acknowledged. Each client's send buffer would
// then count against `stream.memory`.
#include "base/transport/tls/tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "base/containers/container.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/transport/tls/tls_connection_priv.h"

// The most plain text in one record. So much may also be queued during a handshake.
#define RECORD_SIZE        16384U
#define RECORD_HEADER_SIZE 5U

// Buffers of records that leave in one system call.
struct tls_batch {
    struct piece pieces[CONNECTION_PIECES];
    uint32_t count;
};

static struct tls_connection *of(struct connection *connection)
{
    return (struct tls_connection *)connection;
}

// ---- OpenSSL's view of the connection below

// Without read-ahead, OpenSSL asks for a record's header and then for exactly its body.
static int bio_read(BIO *bio, char *out, int size)
{
    struct tls_connection *self = BIO_get_data(bio);
    struct piece *encrypted = &self->encrypted;
    uint32_t taken = encrypted->size < (uint32_t)size ? encrypted->size : (uint32_t)size;
    BIO_clear_retry_flags(bio);
    if ((uint32_t)size > RECORD_SIZE && self->missing_size <= RECORD_HEADER_SIZE)
        self->record_size = RECORD_HEADER_SIZE + (uint32_t)size;
    self->missing_size = size == RECORD_HEADER_SIZE ? 0 : (uint32_t)size - taken;
    if (taken == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(out, encrypted->buffer->data + encrypted->at, taken);
    encrypted->at += taken;
    encrypted->size -= taken;
    return (int)taken;
}

static uint32_t room_below(const struct tls_connection *self)
{
    return connection_room(self->below) - (self->batch ? self->batch->count : 0);
}

static void send_written(struct tls_connection *self)
{
    if (self->written.size == 0)
        return;
    if (self->batch)
        self->batch->pieces[self->batch->count++] = self->written;
    else
        connection_send(self->below, &self->written, 1);
    self->written = (struct piece){.buffer = NULL};
}

static int bio_write(BIO *bio, const char *data, int size)
{
    struct tls_connection *self = BIO_get_data(bio);
    struct buffers *buffers = self->transport->buffers;
    int taken = 0;
    BIO_clear_retry_flags(bio);
    while (taken < size) {
        if (!self->written.buffer) {
            bool much = size - taken > (int)BUFFER_SMALL_SIZE ||
                        self->base.queued_bytes > BUFFER_SMALL_SIZE;
            enum buffer_kind kind = much ? BUFFER_LARGE : BUFFER_SMALL;
            struct buffer *buffer = room_below(self) > 0 ? buffer_take(buffers, kind) : NULL;
            if (!buffer)
                break;
            self->written = (struct piece){.buffer = buffer};
        }
        uint32_t room = self->written.buffer->capacity - self->written.size;
        uint32_t part = room < (uint32_t)(size - taken) ? room : (uint32_t)(size - taken);
        memcpy(self->written.buffer->data + self->written.size, data + taken, part);
        self->written.size += part;
        taken += (int)part;
        if (part == room)
            send_written(self);
    }
    if (taken > 0)
        return taken;
    BIO_set_retry_write(bio);
    return -1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

static BIO *create_bio(struct tls_connection *self)
{
    static BIO_METHOD *method; // of all threads: made by whoever is first
    BIO_METHOD *known = __atomic_load_n(&method, __ATOMIC_ACQUIRE);
    if (!known) {
        known = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "weir");
        if (!known)
            return NULL;
        BIO_meth_set_read(known, bio_read);
        BIO_meth_set_write(known, bio_write);
        BIO_meth_set_ctrl(known, bio_control);
        BIO_METHOD *other = NULL;
        if (!__atomic_compare_exchange_n(&method, &other, known, false, __ATOMIC_ACQ_REL,
                                         __ATOMIC_ACQUIRE)) {
            BIO_meth_free(known);
            known = other;
        }
    }
    BIO *bio = BIO_new(known);
    if (bio) {
        BIO_set_data(bio, self);
        BIO_set_init(bio, 1);
    }
    return bio;
}

// ---- The connection

static void release(struct tls_connection *self, struct piece *piece)
{
    if (piece->buffer)
        buffer_release(self->transport->buffers, piece->buffer);
    *piece = (struct piece){.buffer = NULL};
}

static void charge(struct tls_connection *self, uint32_t bytes)
{
    if (bytes == self->cost_bytes || !self->below)
        return;
    holding_add_cost(&self->transport->holdings, connection_holding(self->below),
                     (int64_t)bytes - self->cost_bytes);
    self->cost_bytes = bytes;
}

static void free_session(struct tls_connection *self)
{
    SSL_free(self->ssl);
    self->ssl = NULL;
    tls_session_cache_release(self->sessions);
    tls_context_release(self->context);
}

static void may_free(struct tls_connection *self)
{
    if (self->below || self->calls)
        return;
    struct transport *transport = self->transport;
    transport_forget(&self->task);
    handshake_queue_remove(&transport->handshakes, &self->step);
    timer_cancel(&transport->timers, &self->base.timer);
    release(self, &self->encrypted);
    release(self, &self->written);
    for (uint32_t i = 0; i < self->base.queued_pieces; i++)
        release(self, &self->queue[i]);
    free_session(self);
    pool_release(&transport->tls, pool_index(&transport->tls, self));
}

static void fail(struct tls_connection *self, enum connection_fault fault)
{
    ERR_clear_error();
    bool told = self->failed || self->closed;
    self->failed = true;
    if (!told)
        self->base.user->failed(&self->base, fault);
}

static void fail_for(struct tls_connection *self, const char *reason)
{
    self->reason = reason;
    fail(self, CONNECTION_BROKEN);
}

static const char *openssl_reason(const struct tls_connection *self)
{
    long verified = self->stands ? X509_V_OK : SSL_get_verify_result(self->ssl);
    const char *reason = verified == X509_V_OK ? ERR_reason_error_string(ERR_peek_last_error())
                                               : X509_verify_cert_error_string(verified);
    return reason ? reason : "connection closed";
}

// The connection below is read only when all that it has delivered is consumed.
static void update_receiving(struct tls_connection *self)
{
    self->below->drains = self->base.drains;
    // During the handshake, what arrives is for OpenSSL.
    connection_receive(self->below,
                       self->stands ? self->base.receives && !self->readable : !self->step.next);
}

// Whether something was received that the user has not heard, if only a part of a record.
static bool must_hear(const struct tls_connection *self)
{
    return self->encrypted.size > 0 || SSL_has_pending(self->ssl) || !socket_is_silent(self->below);
}

// Encrypts one record of at most `size` bytes. Returns its size, or 0 if nothing can be written.
static uint32_t write_record(struct tls_connection *self, uint32_t size)
{
    struct piece *first = &self->queue[0];
    size = self->retry_size ? self->retry_size : size < first->size ? size : first->size;
    int written = SSL_write(self->ssl, first->buffer->data + first->at, (int)size);
    self->retry_size = written <= 0 ? size : 0;
    if (written <= 0) {
        self->write_failed = SSL_get_error(self->ssl, written) != SSL_ERROR_WANT_WRITE;
        ERR_clear_error();
        if (self->write_failed || self->below->queued_pieces == 0) // no `sent` will follow
            transport_soon(self->transport, &self->task);
        return 0;
    }
    first->at += (uint32_t)written;
    first->size -= (uint32_t)written;
    self->base.queued_bytes -= (uint32_t)written;
    if (first->size == 0) {
        release(self, first);
        self->base.queued_pieces--;
        memmove(self->queue, self->queue + 1, self->base.queued_pieces * sizeof(self->queue[0]));
    }
    return (uint32_t)written;
}

// Encrypts as much as the connection below takes without holding it. It never calls the user.
static void write_records(struct tls_connection *self)
{
    struct connection *below = self->below;
    if (self->base.queued_pieces == 0 || below->blocked || self->write_failed)
        return;
    uint32_t wanted = self->base.queued_bytes < WINDOW_MAX ? self->base.queued_bytes : WINDOW_MAX;
    uint32_t window = WINDOW_MIN, written = 1;
    if (wanted > window) {
        window = connection_window(below, wanted);
        window = transport_limit_window(self->transport, window < wanted ? window : wanted);
    }
    struct tls_batch batch;
    batch.count = 0;
    self->batch = window > BUFFER_LARGE_SIZE ? &batch : NULL;
    while (written > 0 && window > 0 && self->base.queued_pieces > 0 && !below->blocked &&
           room_below(self) > 1) {
        written = write_record(self, window);
        window -= written < window ? written : window;
    }
    if (self->batch) {
        send_written(self);
        self->batch = NULL;
        connection_send(below, batch.pieces, batch.count);
    }
}

static void write_queue(struct tls_connection *self)
{
    struct connection *base = &self->base;
    if (base->hears_first && self->stands && base->queued_pieces > 0) {
        base->hears_first = must_hear(self);
        if (base->hears_first)
            transport_soon(self->transport, &self->task);
    }
    if (self->stands && !base->hears_first)
        write_records(self);
    if (self->finish_wanted && base->queued_pieces == 0 && self->stands) {
        self->finish_wanted = false;
        SSL_shutdown(self->ssl);
        send_written(self);
        if (!self->closed) // otherwise closing sends the FIN
            connection_finish(self->below);
    }
    send_written(self);
    for (uint32_t i = 0; i < base->queued_pieces; i++)
        piece_keep(self->transport->buffers, &self->queue[i]);
    base->blocked = self->below->blocked || base->queued_bytes >= (self->stands ? 1 : RECORD_SIZE);
}

// OpenSSL has something to write, and found no memory or no room in the connection below. The call
// is repeated when that has sent its queue or, if nothing is queued, in the next turn.
static void retry_when_writable(struct tls_connection *self)
{
    self->wants_write = true;
    if (self->below->queued_pieces == 0)
        transport_soon(self->transport, &self->task);
}

// Decrypts until `size` bytes are there, or OpenSSL has no more. Returns their number.
static uint32_t read_records(struct tls_connection *self, uint8_t *memory, uint32_t size)
{
    uint32_t filled = 0;
    while (filled < size && self->readable) {
        int got = SSL_read(self->ssl, memory + filled, (int)(size - filled));
        if (got > 0) {
            filled += (uint32_t)got;
            self->readable = self->encrypted.size > 0 || SSL_has_pending(self->ssl);
            continue;
        }
        int error = SSL_get_error(self->ssl, got);
        self->readable = false;
        if (error == SSL_ERROR_ZERO_RETURN)
            self->peer_finished = true;
        else if (error == SSL_ERROR_WANT_WRITE)
            retry_when_writable(self);
        else if (error != SSL_ERROR_WANT_READ)
            fail_for(self, openssl_reason(self)); // TLS 1.3 refuses a client's certificate only now
    }
    return filled;
}

// Returns false if the user has no place.
static bool fill_place(struct tls_connection *self)
{
    struct iovec place = self->base.user->place(&self->base);
    uint32_t size = read_records(self, place.iov_base, (uint32_t)place.iov_len);
    if (size > 0 && !self->closed && !self->failed)
        self->base.user->placed(&self->base, size);
    return place.iov_len > 0;
}

// Decrypts only while the user wants it. The input is about one window already.
static void deliver(struct tls_connection *self)
{
    struct connection *base = &self->base;
    struct buffers *buffers = self->transport->buffers;
    while (self->readable && base->receives && !self->closed && !self->failed) {
        if (base->places && fill_place(self))
            continue;
        bool much = self->encrypted.size >= BUFFER_SMALL_SIZE || SSL_has_pending(self->ssl);
        const uint32_t wanted =
            self->encrypted.size > BUFFER_LARGE_SIZE ? WINDOW_MAX : BUFFER_LARGE_SIZE;
        uint32_t size = much ? transport_limit_window(self->transport, wanted) : BUFFER_SMALL_SIZE;
        size = base->places ? CONNECTION_LOOKAHEAD : size;
        struct piece piece = {.buffer = buffer_take_for_read(buffers, &size)};
        if (!piece.buffer) {
            fail(self, CONNECTION_NO_RESOURCES);
            return;
        }
        piece.size = read_records(self, piece.buffer->data, size);
        if (piece.size == 0 || self->closed || self->failed)
            release(self, &piece);
        else
            base->user->received(base, piece);
    }
    if (!self->readable && base->receives && !self->closed && !self->failed &&
        self->peer_finished && !base->finish_told) {
        base->finish_told = true;
        base->user->finished(base);
    }
}

static void log_handshake_failure(struct tls_connection *self, const char *reason)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    const char *host = SSL_get_servername(self->ssl, TLSEXT_NAMETYPE_host_name);
    if (SSL_is_server(self->ssl)) {
        const struct transport_address peer = transport_peer_address(self->below);
        uint16_t port;
        const struct ip_address client = transport_address_ip(&peer, &port);
        tls_log_client_failure(&client, host, reason);
    } else if (!self->user_logs) {
        log_limited(&limit, LOG_WARNING, "TLS handshake with a server failed",
                    LOG_STRING("host", host ? host : "none"), LOG_STRING("why", reason));
    }
}

// An HTTP method starts with a capital letter. No TLS record does.
static bool reject_plaintext(struct tls_connection *self)
{
    const char *reply = self->plaintext_reply;
    if (!reply || self->encrypted.size == 0)
        return false;
    self->plaintext_reply = NULL;
    uint8_t first = piece_span(&self->encrypted).data[0];
    if (first < 'A' || first > 'Z')
        return false;
    bio_write(SSL_get_rbio(self->ssl), reply, (int)strlen(reply));
    send_written(self);
    self->rejected = true;
    fail_for(self, "plain HTTP on a TLS port");
    return true;
}

static bool shake_hands(struct tls_connection *self)
{
    if (self->failed || reject_plaintext(self))
        return false;
    int done = SSL_do_handshake(self->ssl);
    int error = SSL_get_error(self->ssl, done);
    send_written(self);
    if (error == SSL_ERROR_WANT_WRITE)
        retry_when_writable(self);
    if (done != 1) {
        if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
            return false;
        const char *reason = openssl_reason(self);
        log_handshake_failure(self, reason);
        self->rejected = SSL_is_server(self->ssl) && self->below->queued_pieces > 0;
        fail_for(self, reason);
        return false;
    }
    if (tls_acme_is_validation(self->ssl)) { // TLS-ALPN-01 carries no data
        self->rejected = true;
        fail_for(self, "an ACME validation, which ends here");
        return false;
    }
    self->stands = true;
    self->readable = self->encrypted.size > 0 || SSL_has_pending(self->ssl);
    connection_expire(self->transport, self->below, 0);
    self->base.user->connected(&self->base);
    return true;
}

// Closed, and all is written, or never will be.
static void leave_below(struct tls_connection *self)
{
    if (!self->below || (!self->failed && self->base.queued_pieces > 0))
        return;
    // A reset could destroy the alert that tells the client why its handshake failed.
    self->below->breaks = self->base.breaks && !self->rejected;
    // After close_notify nothing more arrives, so no lingering close is needed.
    if (SSL_get_shutdown(self->ssl) & SSL_RECEIVED_SHUTDOWN)
        self->below->peer_ends = true;
    charge(self, 0);
    connection_close(self->below, self->failed && !self->rejected);
    self->below = NULL;
}

// Continues with what was received, and with what is queued.
static void advance(struct tls_connection *self)
{
    self->calls = true;
    self->readable |= self->wants_write;
    self->wants_write = false;
    if (self->stands || shake_hands(self)) {
        deliver(self);
        if (self->below && !self->failed)
            write_queue(self);
        if (self->write_failed)
            fail(self, CONNECTION_BROKEN);
        if (self->closed)
            leave_below(self);
        else
            update_receiving(self);
        charge(self, TLS_COST_BYTES + (self->missing_size > 0 ? TLS_RECORD_COST_BYTES : 0));
    }
    if (self->encrypted.size == 0)
        release(self, &self->encrypted); // an idle connection holds no buffer
    else
        piece_keep(self->transport->buffers, &self->encrypted);
    self->calls = false;
    may_free(self);
}

static void run_step(struct handshake_step *step)
{
    struct tls_connection *self = CONTAINER_OF(step, struct tls_connection, step);
    connection_receive(self->below, true);
    advance(self);
}

// A handshake with a server is not queued, because the request of an established client needs it.
static void go_on(struct tls_connection *self)
{
    struct handshake_queue *queue = &self->transport->handshakes;
    if (self->step.next)
        return;
    if (self->stands || self->failed || self->encrypted.size == 0 || !SSL_is_server(self->ssl)) {
        advance(self);
        return;
    }
    piece_keep(self->transport->buffers, &self->encrypted);
    connection_receive(self->below, false);
    self->step.overdue_ns = self->transport->now_ns + HANDSHAKE_OVERDUE_NS;
    OSSL_HANDSHAKE_STATE state = SSL_get_state(self->ssl);
    handshake_queue_add(queue, &self->step,
                        state == TLS_ST_BEFORE || state == TLS_ST_SR_CLNT_HELLO);
}

static void below_connected(struct connection *below)
{
    go_on(below->context);
}

static void below_received(struct connection *below, struct piece piece)
{
    struct tls_connection *self = below->context;
    if (self->closed) {
        buffer_release(self->transport->buffers, piece.buffer);
        return;
    }
    if (self->encrypted.size == 0) {
        release(self, &self->encrypted);
        self->encrypted = piece;
    } else if (!piece_join(self->transport->buffers, &self->encrypted, piece)) {
        buffer_release(self->transport->buffers, piece.buffer);
        fail(self, CONNECTION_NO_RESOURCES);
        return;
    }
    self->readable = true;
    go_on(self);
}

// A read that ends within a record makes OpenSSL keep its buffer of 17 KiB. So reads end where a
// record does, provided that the peer keeps sending full ones.
static uint32_t below_window(struct connection *below)
{
    struct tls_connection *self = below->context;
    const struct connection_user *user = self->base.user;
    if (!self->stands || !user)
        return RECORD_SIZE;
    uint32_t window = user->window ? user->window(&self->base) : BUFFER_LARGE_SIZE;
    window = MIN(window, memory_read_max(buffers_usage(self->transport->buffers)));
    if (self->record_size == 0)
        return window;
    uint32_t size = self->missing_size;
    while (size < WINDOW_MIN || size + self->record_size <= window)
        size += self->record_size;
    return size;
}

static void below_finished(struct connection *below)
{
    struct tls_connection *self = below->context;
    self->peer_finished = true;
    if (self->closed)
        return;
    if (!self->stands)
        fail(self, CONNECTION_RESET);
    else
        go_on(self);
}

static void below_sent(struct connection *below)
{
    struct tls_connection *self = below->context;
    self->calls = true;
    if (self->wants_write)
        transport_later(self->transport, &self->task);
    write_queue(self);
    if (self->closed)
        leave_below(self);
    else if (!self->failed && self->stands && !connection_is_sending(&self->base))
        self->base.user->sent(&self->base);
    self->calls = false;
    may_free(self);
}

static void below_failed(struct connection *below, enum connection_fault fault)
{
    struct tls_connection *self = below->context;
    self->calls = true;
    fail(self, fault);
    if (self->closed)
        leave_below(self);
    self->calls = false;
    may_free(self);
}

static void below_expired(struct connection *below)
{
    ((struct tls_connection *)below->context)->reason = "timed out";
    below_failed(below, CONNECTION_UNREACHABLE);
}

static struct connection *tls_above(struct connection *below)
{
    return below->context;
}

static const struct connection_user below_user = {
    .connected = below_connected,
    .received = below_received,
    .window = below_window,
    .finished = below_finished,
    .sent = below_sent,
    .failed = below_failed,
    .expired = below_expired,
    .above = tls_above,
};

// Short pieces are encrypted together at the end of the iteration. Large buffers are freed at once.
static void tls_send(struct connection *connection, const struct piece *pieces, uint32_t count)
{
    struct tls_connection *self = of(connection);
    bool has_large = false;
    for (uint32_t i = 0; i < count; i++) {
        self->queue[connection->queued_pieces++] = pieces[i];
        connection->queued_bytes += pieces[i].size;
        has_large |= buffer_is_large(pieces[i].buffer);
    }
    if (self->failed)
        return;
    if (has_large || !self->stands)
        write_queue(self);
    else
        transport_later(self->transport, &self->task);
}

static void tls_receive(struct connection *connection)
{
    struct tls_connection *self = of(connection);
    update_receiving(self);
    if (connection->receives && (!self->stands || self->readable || self->peer_finished))
        transport_later(self->transport, &self->task);
}

static void tls_finish(struct connection *connection)
{
    of(connection)->finish_wanted = true;
    transport_later(of(connection)->transport, &of(connection)->task);
}

static void tls_close(struct connection *connection, bool at_once)
{
    struct tls_connection *self = of(connection);
    bool calls = self->calls;
    self->calls = true; // what is written here may fail
    self->closed = true;
    connection->user = NULL;
    self->failed |= at_once || !self->stands;
    if (!self->failed) {
        self->finish_wanted = true;
        write_queue(self);
        connection_expire(self->transport, connection,
                          self->transport->now_ns + CONNECTION_DRAIN_NS);
    }
    leave_below(self);
    self->calls = calls;
    may_free(self);
}

static bool tls_progresses(struct connection *connection)
{
    return connection_progresses(of(connection)->below);
}

static uint32_t tls_window(struct connection *connection, uint32_t wanted)
{
    struct tls_connection *self = of(connection);
    uint32_t queued = connection->queued_bytes;
    uint32_t window = self->stands ? connection_window(self->below, queued + wanted) : RECORD_SIZE;
    return window > queued ? window - queued : 0;
}

static uint32_t tls_unacknowledged(struct connection *connection)
{
    return connection->queued_bytes + connection_unacknowledged(of(connection)->below);
}

static struct connection *tls_below(const struct connection *connection)
{
    return ((const struct tls_connection *)connection)->below;
}

const struct connection_ops tls_ops = {
    .send = tls_send,
    .receive = tls_receive,
    .finish = tls_finish,
    .close = tls_close,
    .progresses = tls_progresses,
    .window = tls_window,
    .unacknowledged = tls_unacknowledged,
    .below = tls_below,
};

static void run(struct transport_task *task)
{
    go_on(CONTAINER_OF(task, struct tls_connection, task));
}

size_t tls_connection_size(void)
{
    return sizeof(struct tls_connection);
}

void tls_connections_destroy(struct transport *transport)
{
    for (uint32_t number = 1; number <= transport->tls.touched; number++) {
        struct tls_connection *self = pool_at(&transport->tls, number);
        if (self->ssl) // else it was released
            free_session(self);
    }
}

struct tls_connection *tls_connection_create(struct transport *transport,
                                             struct tls_context *context, SSL *ssl,
                                             struct connection *below)
{
    uint32_t number = pool_acquire(&transport->tls);
    if (number == POOL_NONE) {
        SSL_free(ssl);
        return NULL;
    }
    struct tls_connection *self = pool_at(&transport->tls, number);
    *self = (struct tls_connection){
        .base = {.ops = &tls_ops},
        .transport = transport,
        .context = context,
        .below = below,
        .ssl = ssl,
        .task = {.run = run},
        .step = {.run = run_step},
    };
    BIO *bio = self->ssl ? create_bio(self) : NULL;
    if (!bio) {
        SSL_free(self->ssl);
        self->ssl = NULL;
        pool_release(&transport->tls, number);
        return NULL;
    }
    intern_acquire(&context->entry);
    SSL_set_bio(self->ssl, bio, bio);
    connection_init_timer(&self->base);
    charge(self, TLS_HANDSHAKE_COST_BYTES);
    connection_use(below, &below_user, self);
    connection_receive(below, true);
    return self;
}

struct connection *tls_accept(struct transport *transport, struct tls_context *context,
                              struct connection *below, uint64_t until_ns)
{
    struct tls_connection *self =
        tls_connection_create(transport, context, SSL_new(tls_worker_ctx(context)), below);
    if (!self)
        return NULL;
    connection_expire(transport, below, until_ns);
    SSL_set_accept_state(self->ssl);
    return &self->base;
}

void tls_set_plaintext_reply(struct connection *connection, const char *reply)
{
    CHECK(connection->ops == &tls_ops);
    of(connection)->plaintext_reply = reply;
}

struct connection *tls_connect(struct transport *transport, struct tls_context *context,
                               struct connection *below, const char *host)
{
    struct tls_connection *self =
        tls_connection_create(transport, context, SSL_new(tls_worker_ctx(context)), below);
    if (!self)
        return NULL;
    SSL_set_connect_state(self->ssl);
    X509_VERIFY_PARAM *expected = SSL_get0_param(self->ssl);
    if (X509_VERIFY_PARAM_set1_ip_asc(expected, host) != 1) { // no address: a name
        ERR_clear_error();
        char name[TLS_NAME_SIZE];
        host = tls_name_normalize(host, name) ? name : host;
        SSL_set_tlsext_host_name(self->ssl, host);
        X509_VERIFY_PARAM_set1_host(expected, host, 0);
    }
    return &self->base;
}

SSL *tls_ssl_of(struct connection *connection)
{
    CHECK(connection->ops == &tls_ops);
    return of(connection)->ssl;
}

void tls_resume(struct connection *connection, struct tls_context *context, const char *host,
                struct tls_session_cache **cache)
{
    SSL *ssl = tls_ssl_of(connection);
    struct tls_connection *self = of(connection);
    CHECK(self->context == context && !self->sessions && SSL_in_before(ssl));
    self->sessions = tls_session_cache_offer(ssl, context, host, cache);
}

void tls_offer_http2(struct connection *connection, bool or_http1)
{
    static const uint8_t protocols[] = "\x02h2\x08http/1.1";
    CHECK(connection->ops == &tls_ops);
    // Without memory nothing is offered, and the caller sees that h2 was not selected.
    SSL_set_alpn_protos(of(connection)->ssl, protocols, or_http1 ? sizeof(protocols) - 1 : 3);
}

void tls_leave_logging_to_user(struct connection *connection)
{
    CHECK(connection->ops == &tls_ops);
    of(connection)->user_logs = true;
}
