// Drives a socket's three machines through every order of every subset of six events, over real
// sockets. Seeded steps of the user and of the peer lie between the events. The transitions check
// themselves, and this file checks what connection.h promises. An argument selects one seed.
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash/random.h"
#include "base/transport/socket/socket_priv.h"
#include "base/transport/socket/unframed.h"
#include "tests/loopback.h"
#include "tests/test.h"

#define MEMORY_BYTES (16U << 20)
#define PERIOD       65521U // of the bytes in both directions
#define PIECE_MAX    (96U << 10)
#define PATIENCE_NS  (30 * NANOSECONDS_PER_SECOND)

enum event {
    SHORT_SENDS,
    FIN,
    RESET,
    CANCEL,
    NO_MEMORY,
    CLOSE,
    EVENTS
};

static uint8_t pattern[PERIOD + PIECE_MAX];
static struct transport *transport;
static struct socket_transitions seen; // index 0 has a bit for each state that was reached
static uint64_t only_seed;

static struct {
    uint64_t seed;
    struct random random;
    const struct socket_connection *socket;
    struct connection *connection; // NULL: closed
    int listener, peer;            // -1: none
    bool is_tcp;
    size_t given, received; // by the user
    size_t peer_sent, peer_received;
    uint32_t lent; // buffers that have not come back
    uint8_t place[1000];
    bool is_calling, awaits_sent, has_finished, was_told_finished, has_failed;
    bool peer_has_finished, peer_saw_end;
    bool is_disturbed; // so the connection may fail, or lose its last bytes
    bool lacks_memory, malloc_fails, is_ending;
} run;

#define EXPECT(condition) expect(condition, #condition)

static void expect(bool holds, const char *condition)
{
    if (!holds)
        fail_msg("seed %lu, states %u %u %u: %s", run.seed, run.socket->receiving,
                 run.socket->sending, run.socket->closing, condition);
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
__typeof__(malloc) __real_malloc, __wrap_malloc;

void *__wrap_malloc(size_t size)
{
    return run.malloc_fails ? NULL : __real_malloc(size);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static uint32_t below(uint32_t bound)
{
    return (uint32_t)random_below(&run.random, bound);
}

static void note_states(void)
{
    seen.receiving[0] |= (uint16_t)(1U << run.socket->receiving);
    seen.sending[0] |= (uint16_t)(1U << run.socket->sending);
    seen.closing[0] |= (uint16_t)(1U << run.socket->closing);
}

// ---- The user

static void take_back(struct buffer_lent *lent)
{
    run.lent--;
    free(lent);
}

static struct buffer *lend(uint8_t *bytes)
{
    struct buffer_lent *lent = __real_malloc(sizeof(*lent));
    // A splice loses the error of a reset, which a user that `drains` must not miss.
    const uint32_t splices =
        !run.connection->drains && below(2) ? SPLICE_ALLOWED : SPLICE_FORBIDDEN;
    *lent = (struct buffer_lent){
        {.data = bytes, .number = splices, .uses = 1, .kind = BUFFER_LENT}, take_back, NULL};
    run.lent++;
    return &lent->buffer;
}

static void give(uint32_t size)
{
    if (!run.connection || run.has_finished || connection_room(run.connection) == 0)
        return;
    uint8_t *bytes = pattern + (run.given % PERIOD);
    const bool is_lent = size > BUFFER_LARGE_SIZE || below(2);
    const enum buffer_kind kind = size > BUFFER_SMALL_SIZE ? BUFFER_LARGE : BUFFER_SMALL;
    struct buffer *buffer = is_lent ? lend(bytes) : buffer_take(transport->buffers, kind);
    if (!buffer)
        return;
    if (!is_lent)
        memcpy(buffer->data, bytes, size);
    run.given += size;
    connection_send(run.connection, &(struct piece){buffer, 0, size}, 1);
    run.awaits_sent |= connection_is_sending(run.connection);
}

static void close_connection(bool at_once)
{
    if (!run.connection)
        return;
    run.is_disturbed |= at_once || run.connection->hears_first || socket_is_connecting(run.socket);
    connection_close(run.connection, at_once || run.connection->hears_first);
    run.connection = NULL;
}

static void step_of_user(void)
{
    struct connection *connection = run.connection;
    const uint32_t choice = below(32);
    if (!connection)
        return;
    if (choice < 10) {
        give(1 + below(choice < 6 ? 200 : choice < 9 ? RING_QUIET_SIZE : PIECE_MAX));
    } else if (choice < 20) {
        connection_receive(connection, choice < 17);
    } else if (choice < 22) {
        connection->places = !connection->places;
    } else if (choice == 22) {
        connection_watch(connection);
    } else if (choice == 23) {
        run.awaits_sent |= connection_await_drain(connection);
    } else if (choice == 24 && !run.was_told_finished && !socket_has_unsent(run.socket)) {
        connection->hears_first = !run.has_finished && !connection->drains; // its peek takes errors
        give(100);
    } else if (choice == 25 && below(4) == 0) {
        run.has_finished = true;
        connection_finish(connection);
    }
}

static void as_user(void (*act)(void))
{
    run.is_calling = true;
    act();
    run.is_calling = false;
    note_states();
}

static void called_back(struct connection *connection)
{
    EXPECT(connection == run.connection && !run.is_calling && !run.has_failed);
    note_states();
    if (!run.is_ending && below(4) == 0)
        as_user(step_of_user);
}

static void take(const uint8_t *bytes, uint32_t size)
{
    EXPECT(!run.was_told_finished && size <= run.peer_sent - run.received);
    EXPECT(memcmp(bytes, pattern + (run.received % PERIOD), size) == 0);
    run.received += size;
}

static void received(struct connection *connection, struct piece piece)
{
    EXPECT(connection->receives);
    take(piece_span(&piece).data, piece.size);
    buffer_release(transport->buffers, piece.buffer);
    called_back(connection);
}

static struct iovec place(struct connection *connection)
{
    return (struct iovec){run.place, sizeof(run.place)};
}

static void placed(struct connection *connection, uint32_t size)
{
    take(run.place, size);
    called_back(connection);
}

static void finished(struct connection *connection)
{
    // The end of a Unix socket looks like a FIN.
    const bool may_be_reset = run.peer < 0 && (!run.is_tcp || !connection->drains);
    EXPECT(!run.was_told_finished);
    EXPECT(may_be_reset || (run.peer_has_finished && run.received == run.peer_sent));
    run.was_told_finished = true;
    called_back(connection);
    if (connection->hears_first) // its request could never leave
        close_connection(true);
}

static void sent(struct connection *connection)
{
    EXPECT(!connection_is_sending(connection));
    run.awaits_sent = false;
    called_back(connection);
}

static void failed(struct connection *connection, enum connection_fault fault)
{
    EXPECT(run.is_disturbed);
    called_back(connection);
    run.has_failed = true;
    if (below(2))
        close_connection(below(2));
}

static const struct connection_user user = {.connected = called_back,
                                            .received = received,
                                            .place = place,
                                            .placed = placed,
                                            .finished = finished,
                                            .left = called_back,
                                            .sent = sent,
                                            .failed = failed};

// ---- The peer

static void peer_write(uint32_t size)
{
    if (run.peer < 0 || run.peer_has_finished)
        return;
    const ssize_t taken = send(run.peer, pattern + (run.peer_sent % PERIOD), size, MSG_NOSIGNAL);
    run.peer_sent += taken > 0 ? (size_t)taken : 0;
    run.peer_saw_end |= taken < 0 && errno != EAGAIN;
}

static void peer_read(uint32_t size)
{
    static uint8_t bytes[PIECE_MAX];
    if (run.peer < 0 || run.peer_saw_end)
        return;
    const ssize_t got = recv(run.peer, bytes, size, 0);
    if (got > 0) {
        EXPECT(memcmp(bytes, pattern + (run.peer_received % PERIOD), (size_t)got) == 0);
        run.peer_received += (size_t)got;
    }
    if (got == 0 && run.is_tcp) // the connection is unframed, so a FIN means that all has come
        EXPECT(run.peer_received == run.given);
    if (got > 0 && run.is_tcp)
        setsockopt(run.peer, IPPROTO_TCP, TCP_QUICKACK, &(int){1}, sizeof(int));
    run.peer_saw_end = got == 0 || (got < 0 && errno != EAGAIN);
}

static void peer_close(void)
{
    if (run.peer < 0)
        return;
    setsockopt(run.peer, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    close(run.peer);
    run.peer = -1;
}

// ---- A run

static void turn(void)
{
    transport_turn(transport, 0);
    transport->is_batching = below(2);
    note_states();
}

static void take_steps(uint32_t count)
{
    for (; count > 0; count--) {
        const uint32_t choice = below(10);
        if (choice < 4)
            as_user(step_of_user);
        else if (choice < 7)
            turn();
        else if (choice < 9)
            peer_write(1 + below(below(8) ? 100 : PIECE_MAX));
        else
            peer_read(1 + below(PIECE_MAX));
    }
}

// Bytes past the connection leave its credit as it was, so that its next send is a short one.
static void fill_socket(void)
{
    const bool may_bypass = run.connection && run.socket->closing == SOCKET_OPEN &&
                            !socket_has_unsent(run.socket) && !run.is_disturbed;
    for (ssize_t size = may_bypass; size > 0; run.given += size > 0 ? (size_t)size : 0)
        size = send(run.socket->fd, pattern + (run.given % PERIOD), 4096, MSG_NOSIGNAL);
    peer_read(1 + below(8192));
    give(1 + below(below(2) ? RING_QUIET_SIZE : PIECE_MAX));
}

static void cancel(void)
{
    close_connection(true);
}

static void close_in_order(void)
{
    close_connection(false);
}

static void happen(enum event event)
{
    if (event == SHORT_SENDS) {
        as_user(fill_socket);
    } else if (event == FIN) {
        run.peer_has_finished = shutdown(run.peer, SHUT_WR) == 0;
    } else if (event == RESET) {
        run.is_disturbed = true;
        peer_close();
    } else if (event == NO_MEMORY) {
        run.lacks_memory = true;
        memory_reserve(buffers_usage(transport->buffers), MEMORY_BYTES);
        buffers_trim(transport->buffers);
        run.malloc_fails = below(2);
        run.is_disturbed |= run.malloc_fails;
    } else {
        as_user(event == CANCEL ? cancel : close_in_order);
    }
}

static void use(struct connection *connection)
{
    assert_non_null(connection);
    connection_use(connection, &user, NULL);
    run.connection = connection;
    run.socket = socket_of(connection);
    setsockopt(run.socket->fd, SOL_SOCKET, SO_SNDBUF, &(int){run.is_tcp ? 65536 : 8192},
               sizeof(int));
    connection_mark_unframed(connection);
    connection->drains = below(2);
    connection->zero_copy_limit = below(2) ? UINT32_MAX : 0;
    note_states();
}

static void connect_peer(void)
{
    static struct transport_address address;
    if (run.is_tcp) {
        address.size = sizeof(address.socket.v4);
        run.listener = loopback_bind(SOCK_STREAM | SOCK_NONBLOCK, &address.socket.v4);
        setsockopt(run.listener, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        assert_int_equal(listen(run.listener, 1), 0);
        use(transport_connect(transport, &address, &user, NULL));
    } else {
        address = (struct transport_address){{.any.sa_family = AF_UNIX}, sizeof(address.socket)};
        run.listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
        assert_int_equal(bind(run.listener, &address.socket.any, sizeof(sa_family_t)), 0);
        assert_int_equal(getsockname(run.listener, &address.socket.any, &address.size), 0);
        assert_int_equal(listen(run.listener, 1), 0);
        use(transport_open_local(transport));
        assert_true(transport_connect_local(run.connection, &address));
    }
    as_user(below(32) ? step_of_user : cancel);
    while (run.connection && (socket_is_connecting(run.socket) || run.peer < 0)) {
        turn();
        if (run.peer < 0)
            run.peer = accept4(run.listener, NULL, NULL, SOCK_NONBLOCK);
    }
    close(run.listener);
}

static bool is_settled(void)
{
    if (!run.connection || run.has_failed)
        return true;
    if (run.peer < 0)
        return run.was_told_finished;
    return run.peer_received == run.given && run.received == run.peer_sent && !run.awaits_sent &&
           run.was_told_finished == run.peer_has_finished;
}

static bool has_peer_seen_end(void)
{
    return run.peer < 0 || run.peer_saw_end;
}

static bool is_gone(void)
{
    return transport_usage(transport).connections == 0;
}

static void await(bool (*is_done)(void))
{
    for (const uint64_t until_ns = clock_monotonic_ns() + PATIENCE_NS; !is_done();) {
        EXPECT(clock_monotonic_ns() < until_ns);
        peer_read(PIECE_MAX);
        turn();
    }
}

// Both sides take all that comes. Nothing may be stuck then, whatever has happened before.
static void end_run(void)
{
    run.is_ending = true;
    if (run.connection)
        connection_receive(run.connection, true);
    await(is_settled);
    as_user(close_in_order);
    await(has_peer_seen_end);
    EXPECT(run.is_disturbed || run.peer_received == run.given);
    peer_close();
    await(is_gone);
    run.malloc_fails = false;
    memory_reserve(buffers_usage(transport->buffers),
                   run.lacks_memory ? -(int64_t)MEMORY_BYTES : 0);
    EXPECT(buffers_usage(transport->buffers)->used_bytes == 0 && run.lent == 0);
    EXPECT(transport->send_queues.used == 0 && transport->quiet->used == 0);
}

// The digits of `order` in base EVENTS + 1 are the events plus one. Returns false if it has a gap,
// or an event twice.
static bool is_order(uint32_t order)
{
    for (uint32_t taken = 1; order > 0; order /= EVENTS + 1) {
        if (taken & 1U << (order % (EVENTS + 1)))
            return false;
        taken |= 1U << (order % (EVENTS + 1));
    }
    return true;
}

static void play(uint64_t seed, uint32_t order)
{
    memset(&run, 0, sizeof(run));
    run.seed = seed;
    run.random = random_from_seed(seed);
    run.is_tcp = below(2);
    run.peer = -1;
    connect_peer();
    take_steps(below(40));
    for (; order > 0; order /= EVENTS + 1) {
        happen((enum event)((order % (EVENTS + 1)) - 1));
        take_steps(below(2) ? 0 : below(12));
    }
    end_run();
}

static void no_order_of_events_loses_a_byte_or_a_callback(void **state)
{
    const uint32_t orders = 7 * 7 * 7 * 7 * 7 * 7;
    const struct transport_options options = {.connections = 4, .memory_bytes = MEMORY_BYTES};
    char errbuf[RING_WHY_SIZE];
    struct random random = random_from_seed(0);
    for (size_t i = 0; i < sizeof(pattern); i++)
        pattern[i] = i < PERIOD ? (uint8_t)random_next(&random) : pattern[i - PERIOD];
    assert_int_equal(transport_create(&options, &transport, errbuf), ERROR_NONE);
    for (uint32_t order = 0; order < orders; order++) {
        // Most long orders end the connection early, so the short ones get more seeds.
        for (uint64_t i = 0; is_order(order) && i < (order < 7 * 7 ? 32 : 1); i++) {
            const uint64_t seed = ((i + 1) * orders) + order;
            if (!only_seed || seed == only_seed)
                play(seed, order);
        }
    }
    transport_destroy(transport);
    if (only_seed)
        return;
    assert_int_equal(seen.receiving[0], (1U << RECEIVE_STATES) - 1);
    assert_int_equal(seen.sending[0], (1U << SEND_STATES) - 1);
    assert_int_equal(seen.closing[0], (1U << SOCKET_STATES) - 1);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_order_of_events_loses_a_byte_or_a_callback),
    };
    only_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : 0;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
