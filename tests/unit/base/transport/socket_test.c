#include <arpa/inet.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/transport/socket/splice.h"
#include "base/transport/transport_priv.h"
#include "tests/loopback.h"
#include "tests/test.h"

#define LONG_SIZE 65536u

// What a connection received since it was last asked for something.
struct heard {
    struct transport *transport;
    uint32_t bytes;
    uint32_t first; // bytes of the first piece
    bool before_sending;
};

static void received(struct connection *connection, struct piece piece)
{
    struct heard *heard = connection->context;
    heard->before_sending = connection->hears_first;
    if (heard->bytes == 0)
        heard->first = piece.size;
    heard->bytes += piece.size;
    buffer_release(transport_buffers(heard->transport), piece.buffer);
}

static void sent(struct connection *connection)
{
}

static const struct connection_user user = {.received = received, .sent = sent};

static struct connection *create(struct heard *heard, int *peer)
{
    char why[RING_WHY_SIZE];
    int fds[2];
    const struct transport_options options = {.connections = 4, .memory_bytes = 4U << 20};
    *heard = (struct heard){.transport = NULL};
    assert_int_equal(transport_create(&options, &heard->transport, why), ERROR_NONE);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    assert_int_equal(fcntl(fds[0], F_SETFL, O_NONBLOCK), 0);
    struct connection *connection = socket_connection_create(heard->transport, fds[0]);
    connection_use(connection, &user, heard);
    connection_receive(connection, true);
    *peer = fds[1];
    return connection;
}

static void hear(struct heard *heard, int peer, uint32_t size)
{
    static const uint8_t data[LONG_SIZE];
    heard->bytes = 0;
    assert_int_equal(write(peer, data, size), size);
    while (heard->bytes < size)
        transport_turn(heard->transport, clock_monotonic_ns() + NANOSECONDS_PER_SECOND);
}

static void what_carried_much_receives_into_large_buffers(void **state)
{
    struct heard heard;
    int peer;
    create(&heard, &peer);
    hear(&heard, peer, LONG_SIZE);
    assert_int_equal(heard.first, BUFFER_SMALL_SIZE);
    hear(&heard, peer, LONG_SIZE);
    assert_true(heard.first > BUFFER_SMALL_SIZE);
    // The short rest of something long changes nothing,
    hear(&heard, peer, 100);
    hear(&heard, peer, LONG_SIZE);
    assert_true(heard.first > BUFFER_SMALL_SIZE);
    // but that nothing long comes any more does.
    for (uint32_t i = 0; i < 16; i++)
        hear(&heard, peer, 100);
    hear(&heard, peer, LONG_SIZE);
    assert_int_equal(heard.first, BUFFER_SMALL_SIZE);

    transport_destroy(heard.transport);
    close(peer);
}

static uint32_t turn(const struct heard *heard)
{
    return transport_turn(heard->transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
}

static void what_came_is_heard_before_anything_is_sent(void **state)
{
    struct heard heard;
    int peer;
    char got;
    struct connection *connection = create(&heard, &peer);
    turn(&heard); // the kernel is asked for what comes
    struct buffer *buffer = buffer_take(transport_buffers(heard.transport), BUFFER_SMALL);
    buffer->data[0] = '?';
    connection->hears_first = true;
    assert_int_equal(write(peer, "!", 1), 1);
    connection_send(connection, &(struct piece){.buffer = buffer, .size = 1}, 1);
    while (heard.bytes == 0) {
        assert_int_equal(recv(peer, &got, 1, MSG_DONTWAIT), -1);
        turn(&heard);
    }
    assert_true(heard.before_sending);
    while (recv(peer, &got, 1, MSG_DONTWAIT) < 0)
        turn(&heard);
    assert_int_equal(got, '?');
    hear(&heard, peer, 1);
    assert_false(heard.before_sending);
    transport_destroy(heard.transport);
    close(peer);
}

// Puts together what comes: pieces by copying, the rest by giving it a place.
struct whole {
    struct transport *transport;
    uint8_t bytes[LONG_SIZE];
    uint32_t got, placed;
};

static void give_place(struct connection *connection, struct whole *whole)
{
    connection->places = whole->got < LONG_SIZE;
}

static struct iovec next_place(struct connection *connection)
{
    struct whole *whole = connection->context;
    return (struct iovec){whole->bytes + whole->got, LONG_SIZE - whole->got};
}

static void part_received(struct connection *connection, struct piece piece)
{
    struct whole *whole = connection->context;
    assert_true(piece.size <= LONG_SIZE - whole->got);
    memcpy(whole->bytes + whole->got, piece_span(&piece).data, piece.size);
    whole->got += piece.size;
    buffer_release(transport_buffers(whole->transport), piece.buffer);
    give_place(connection, whole);
}

static void part_placed(struct connection *connection, uint32_t size)
{
    struct whole *whole = connection->context;
    whole->got += size;
    whole->placed += size;
    give_place(connection, whole);
}

static void what_has_a_place_comes_there_and_in_order(void **state)
{
    static const struct connection_user placing = {
        .received = part_received, .place = next_place, .placed = part_placed};
    static uint8_t data[LONG_SIZE];
    static struct whole whole;
    struct heard heard;
    int peer;
    struct connection *connection = create(&heard, &peer);
    whole.transport = heard.transport;
    connection_use(connection, &placing, &whole);
    for (uint32_t i = 0; i < LONG_SIZE; i++)
        data[i] = (uint8_t)(i * 31 >> 3);
    for (uint32_t round = 0; round < 3; round++) {
        whole.got = whole.placed = 0;
        for (uint32_t sent_bytes = 0; sent_bytes < LONG_SIZE; sent_bytes += LONG_SIZE / 8) {
            assert_int_equal(write(peer, data + sent_bytes, LONG_SIZE / 8), LONG_SIZE / 8);
            while (whole.got < sent_bytes + LONG_SIZE / 8)
                turn(&heard);
        }
        assert_memory_equal(whole.bytes, data, LONG_SIZE);
        assert_true(whole.placed >= LONG_SIZE / 2);
    }
    // Who closes with its place still given has it back, and what still comes is thrown away.
    whole.got = 0;
    assert_int_equal(write(peer, data, 1), 1);
    while (whole.got == 0)
        turn(&heard);
    turn(&heard);
    connection_close(connection, false);
    memset(whole.bytes, 0, LONG_SIZE);
    assert_int_equal(write(peer, data + 1, LONG_SIZE / 8), LONG_SIZE / 8);
    for (uint32_t turns = 0; turn(&heard) > 0;)
        assert_true(++turns < 100);
    for (uint32_t i = 0; i < LONG_SIZE; i++)
        assert_int_equal(whole.bytes[i], 0);
    transport_destroy(heard.transport);
    close(peer);
}

static void count_release(struct buffer_lent *lent)
{
    ++*(uint32_t *)lent->context;
}

// The sizes go from less than the socket's buffer to much more. The peer reads all, or leaves.
static void spliced_pieces_arrive_in_order_after_a_close(void **state)
{
    static uint8_t data[CONNECTION_PIECES * 2 * LONG_SIZE], got[sizeof(data)];
    for (uint32_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)(i * 7 + i / 4093);
    for (uint32_t round = 0; round < 2 * CONNECTION_PIECES; round++) {
        const uint32_t count = 1 + round / 2, size = 2 * LONG_SIZE - 1000 * round;
        struct heard heard;
        int peer;
        struct connection *connection = create(&heard, &peer);
        struct buffer_lent lent[CONNECTION_PIECES];
        uint32_t released = 0;
        for (uint32_t i = 0; i < count; i++) {
            lent[i] = (struct buffer_lent){
                .buffer = {.data = data, .number = SPLICE_ALLOWED, .uses = 1, .kind = BUFFER_LENT},
                .released = count_release,
                .context = &released,
            };
            connection_send(connection, &(struct piece){&lent[i].buffer, i * size, size}, 1);
        }
        connection_close(connection, false);
        size_t have = 0;
        for (ssize_t more = round % 2; more != 0; turn(&heard)) {
            more = recv(peer, got + have, sizeof(got) - have, MSG_DONTWAIT);
            have += more > 0 ? (size_t)more : 0;
        }
        assert_int_equal(have, round % 2 * count * size);
        assert_memory_equal(got, data, have);
        close(peer);
        while (released < count)
            turn(&heard);
        assert_true(have == 0 || lent[0].buffer.number == SPLICE_DONE);
        if (have > 0)
            assert_int_equal(transport_counters(heard.transport)->sent_bytes, have);
        transport_destroy(heard.transport);
    }
}

// The kernel takes LONG_SIZE bytes for a peer that takes few of them. Returns our socket.
static int connect_slow_peer(int *their_fd)
{
    struct sockaddr_in address;
    int listener = loopback_bind(SOCK_STREAM, &address);
    int peer = *their_fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(listen(listener, 1), 0);
    setsockopt(peer, SOL_SOCKET, SO_RCVBUF, &(int){4096}, sizeof(int));
    assert_int_equal(connect(peer, (struct sockaddr *)&address, sizeof(address)), 0);
    int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){2 * LONG_SIZE}, sizeof(int));
    close(listener);
    return fd;
}

// Returns less than `size` only at the end of the stream. MSG_WAITALL would also do so when the
// kernel interrupts this thread to free the ring of an earlier test.
static size_t receive_all(int fd, uint8_t *bytes, size_t size)
{
    size_t got = 0;
    for (ssize_t more; got < size && (more = recv(fd, bytes + got, size - got, 0)) > 0;)
        got += (size_t)more;
    return got;
}

// The send buffer has plenty of space all the time.
static void a_drain_ends_when_all_is_transmitted(void **state)
{
    static uint8_t bytes[LONG_SIZE];
    struct heard heard;
    int unix_peer, peer, fd = connect_slow_peer(&peer);
    assert_false(connection_await_drain(create(&heard, &unix_peer)));
    struct connection *connection = socket_connection_create(heard.transport, fd);
    connection_use(connection, &user, &heard);
    assert_int_equal(write(fd, bytes, LONG_SIZE / 2), LONG_SIZE / 2);
    assert_true(connection_await_drain(connection));
    for (uint32_t i = 0; i < 5; i++)
        turn(&heard);
    assert_true(connection->blocked);
    assert_int_equal(receive_all(peer, bytes, LONG_SIZE / 2), LONG_SIZE / 2);
    while (connection->blocked)
        turn(&heard);
    assert_int_equal(write(fd, bytes, LONG_SIZE), LONG_SIZE); // the limit is gone
    transport_destroy(heard.transport);
    close(unix_peer);
    close(peer);
}

// A Unix socket refuses the send, as an old kernel does.
static void a_zero_copy_send_is_repeated_if_refused_and_released_by_a_close(void **state)
{
    static uint8_t data[LONG_SIZE];
    struct heard heard;
    int peers[2];
    struct connection *connections[2] = {create(&heard, &peers[0])};
    connections[1] = socket_connection_create(heard.transport, connect_slow_peer(&peers[1]));
    connection_use(connections[1], &user, &heard);
    for (uint32_t is_tcp = 0; is_tcp < 2; is_tcp++) {
        uint32_t released = 0;
        struct buffer_lent lent = {
            {.data = data, .uses = 1, .kind = BUFFER_LENT}, count_release, &released};
        connections[is_tcp]->zero_copy_limit = 1;
        connection_send(connections[is_tcp], &(struct piece){&lent.buffer, 0, LONG_SIZE}, 1);
        while (connection_queued(connections[is_tcp]) > 0)
            turn(&heard);
        assert_int_equal(transport_counters(heard.transport)->zero_copy_fallbacks, 1);
        assert_false(is_tcp && released);
        connection_close(connections[is_tcp], true);
        while (released == 0)
            turn(&heard);
        assert_int_equal(receive_all(peers[is_tcp], data, LONG_SIZE) < LONG_SIZE, is_tcp);
        close(peers[is_tcp]);
    }
    transport_destroy(heard.transport);
}

// Timeouts ask this before they close a connection.
static void data_in_the_kernel_counts_as_progress_while_the_peer_reads(void **state)
{
    static uint8_t bytes[LONG_SIZE];
    struct heard heard;
    int unused, peer, fd = connect_slow_peer(&peer);
    create(&heard, &unused);
    struct connection *connection = socket_connection_create(heard.transport, fd);
    assert_int_equal(write(fd, bytes, sizeof(bytes)), sizeof(bytes));
    assert_int_equal(receive_all(peer, bytes, LONG_SIZE / 2), LONG_SIZE / 2);
    assert_true(connection_progresses(connection));
    assert_int_equal(receive_all(peer, bytes, LONG_SIZE / 2), LONG_SIZE / 2);
    while (connection_unacknowledged(connection) > 0)
        turn(&heard);
    assert_false(connection_progresses(connection));
    transport_destroy(heard.transport);
    close(unused);
    close(peer);
}

static uint32_t failures;

static void count_failure(struct connection *connection, enum connection_fault fault)
{
    failures++;
}

// io_uring gives a send up after 128 waits for space. The peer reads all, or leaves half way.
static void a_long_send_passes_a_tiny_buffer_unless_the_peer_is_gone(void **state)
{
    static const struct connection_user sender = {.sent = sent, .failed = count_failure};
    static uint8_t data[64 * LONG_SIZE], got[LONG_SIZE];
    for (uint32_t leaves = 0; leaves < 2; leaves++) {
        struct heard heard;
        int unused, fds[2];
        uint32_t released = 0;
        struct buffer_lent lent = {
            {.data = data, .uses = 2, .kind = BUFFER_LENT}, count_release, &released};
        const struct piece halves[] = {{&lent.buffer, 0, sizeof(data) / 2},
                                       {&lent.buffer, sizeof(data) / 2, sizeof(data) / 2}};
        create(&heard, &unused);
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
        setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &(int){1}, sizeof(int));
        struct connection *connection = socket_connection_create(heard.transport, fds[0]);
        connection_use(connection, &sender, NULL);
        connection_send(connection, halves, 2);
        for (size_t have = 0; have < sizeof(data) >> leaves;) {
            transport_turn(heard.transport, 0);
            assert_int_equal(failures, 0);
            const ssize_t more = read(fds[1], got, sizeof(got));
            have += more > 0 ? (size_t)more : 0;
        }
        close(fds[1]);
        while (released + failures == 0)
            turn(&heard);
        assert_int_equal(failures, leaves);
        transport_destroy(heard.transport);
        close(unused);
    }
}

static uint64_t expired_ns;

static void note_expiry(struct connection *connection)
{
    expired_ns = clock_monotonic_ns();
}

static void a_long_turn_is_not_charged_to_a_server(void **state)
{
    static const struct connection_user waiter = {.expired = note_expiry};
    const uint64_t timeout_ns = 30 * NANOSECONDS_PER_MILLISECOND;
    struct heard heard;
    int peer;
    struct connection *connection = create(&heard, &peer);
    connection_use(connection, &waiter, NULL);
    connection_await(heard.transport, connection, transport_now_ns(heard.transport) + timeout_ns);
    usleep(60000);
    uint64_t submitted_ns = clock_monotonic_ns();
    while (expired_ns == 0)
        turn(&heard);
    assert_true(expired_ns >= submitted_ns + (timeout_ns / 2));

    // A dead server is detected even if every turn is long.
    expired_ns = 0;
    connection_await(heard.transport, connection, transport_now_ns(heard.transport) + timeout_ns);
    for (uint32_t turns = 0; expired_ns == 0; turns++) {
        assert_true(turns < 20);
        usleep(40000);
        transport_turn(heard.transport, 0);
    }
    transport_destroy(heard.transport);
    close(peer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_carried_much_receives_into_large_buffers),
        cmocka_unit_test(what_came_is_heard_before_anything_is_sent),
        cmocka_unit_test(what_has_a_place_comes_there_and_in_order),
        cmocka_unit_test(data_in_the_kernel_counts_as_progress_while_the_peer_reads),
        cmocka_unit_test(a_drain_ends_when_all_is_transmitted),
        cmocka_unit_test(a_zero_copy_send_is_repeated_if_refused_and_released_by_a_close),
        cmocka_unit_test(a_long_send_passes_a_tiny_buffer_unless_the_peer_is_gone),
        cmocka_unit_test(a_long_turn_is_not_charged_to_a_server),
        cmocka_unit_test(spliced_pieces_arrive_in_order_after_a_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
