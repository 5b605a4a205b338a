// Short sends leave no completion. A user must not be able to tell.
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/transport/transport_priv.h"
#include "tests/test.h"

#define LONG_NS (10 * NANOSECONDS_PER_SECOND)

struct fixture {
    struct transport *transport;
    struct connection *connection;
    int fd, peer;
    uint32_t sent, failed; // calls
};

static void note_sent(struct connection *connection)
{
    ((struct fixture *)connection->context)->sent++;
}

static void note_failure(struct connection *connection, enum connection_fault fault)
{
    ((struct fixture *)connection->context)->failed++;
}

static int set_up(void **state)
{
    static const struct connection_user user = {.sent = note_sent, .failed = note_failure};
    static struct fixture fixture;
    const struct transport_options options = {.connections = 4, .memory_bytes = 4U << 20};
    char why[RING_WHY_SIZE];
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    fixture = (struct fixture){.fd = fds[0], .peer = fds[1]};
    assert_int_equal(transport_create(&options, &fixture.transport, why), ERROR_NONE);
    fixture.connection = socket_connection_create(fixture.transport, fixture.fd);
    connection_use(fixture.connection, &user, &fixture);
    *state = &fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    transport_destroy(fixture->transport);
    close(fixture->peer);
    return 0;
}

static void send_text(struct fixture *fixture, const char *text)
{
    struct buffer *buffer = buffer_take(transport_buffers(fixture->transport), BUFFER_SMALL);
    const struct piece piece = {.buffer = buffer, .size = (uint32_t)strlen(text)};
    memcpy(buffer->data, text, piece.size);
    connection_send(fixture->connection, &piece, 1);
}

struct sending_task {
    struct transport_task task;
    struct fixture *fixture;
    const char *text;
};

static void run_sending_task(struct transport_task *task)
{
    const struct sending_task *self = (struct sending_task *)task;
    send_text(self->fixture, self->text);
}

// Sends as a user does, from within an iteration.
static void send_in_a_turn(struct fixture *fixture, const char *text)
{
    struct sending_task task = {{.run = run_sending_task}, fixture, text};
    transport_later(fixture->transport, &task.task);
    transport_turn(fixture->transport, 0);
}

// Fills the socket without the knowledge of the connection, which still believes in its credit.
static size_t fill(const struct fixture *fixture)
{
    static const uint8_t filler[1024];
    size_t size = 0;
    for (ssize_t count; (count = write(fixture->fd, filler, sizeof(filler))) > 0;)
        size += (size_t)count;
    return size;
}

// Reads until the end of the stream, and returns what follows the filler.
static const char *read_rest(struct fixture *fixture, size_t filler_size)
{
    static char bytes[1 << 20];
    const uint64_t deadline_ns = clock_monotonic_ns() + LONG_NS;
    size_t size = 0;
    for (ssize_t count; (count = read(fixture->peer, bytes + size, sizeof(bytes) - size - 1));) {
        assert_true(clock_monotonic_ns() < deadline_ns);
        size += count > 0 ? (size_t)count : 0;
        transport_turn(fixture->transport, 0);
    }
    assert_true(size >= filler_size);
    bytes[size] = '\0';
    return bytes + filler_size;
}

static void a_whole_send_is_reported_at_once_and_wakes_nobody(void **state)
{
    struct fixture *fixture = *state;
    char bytes[8] = "";
    send_in_a_turn(fixture, "one");
    assert_int_equal(fixture->sent, 1);
    assert_false(connection_is_sending(fixture->connection));
    const uint64_t until_ns = clock_monotonic_ns() + (20 * NANOSECONDS_PER_MILLISECOND);
    transport_turn(fixture->transport, until_ns);
    assert_true(clock_monotonic_ns() >= until_ns);
    assert_int_equal(read(fixture->peer, bytes, sizeof(bytes)), 3);
    assert_string_equal(bytes, "one");
    assert_int_equal(fixture->sent, 1);
    assert_int_equal(transport_counters(fixture->transport)->sent_bytes, 3);
}

static void ignore_result(struct ring_operation *operation, int32_t result, uint32_t flags)
{
}

static void a_send_is_copied_only_after_an_iteration_with_few_events(void **state)
{
    struct fixture *fixture = *state;
    struct ring_operation poll = {.done = ignore_result};
    for (uint32_t i = 0; i <= 2 * RING_QUIET_MAX; i++)
        ring_poll_writable(transport_ring(fixture->transport), fixture->fd, &poll);
    send_in_a_turn(fixture, "one ");
    assert_int_equal(fixture->transport->quiet->used, 0);
    transport_turn(fixture->transport, 0);
    assert_int_equal(fixture->sent, 1);
    send_in_a_turn(fixture, "two");
    assert_int_not_equal(fixture->transport->quiet->used, 0);
    connection_finish(fixture->connection);
    assert_string_equal(read_rest(fixture, 0), "one two");
}

// One iteration has to suffice, however long it may sleep.
static void what_follows_a_send_does_not_wait_for_a_wake_up(void **state)
{
    struct fixture *fixture = *state;
    send_in_a_turn(fixture, "one");
    connection_finish(fixture->connection);
    const uint64_t until_ns = clock_monotonic_ns() + LONG_NS;
    transport_turn(fixture->transport, until_ns);
    assert_true(clock_monotonic_ns() < until_ns);
    char bytes[8];
    assert_int_equal(read(fixture->peer, bytes, sizeof(bytes)), 3);
    assert_int_equal(read(fixture->peer, bytes, sizeof(bytes)), 0);
}

static void a_full_socket_keeps_the_order_and_survives_a_close(void **state)
{
    struct fixture *fixture = *state;
    const size_t filler_size = fill(fixture);
    send_in_a_turn(fixture, "one ");
    send_in_a_turn(fixture, "two ");
    send_in_a_turn(fixture, "three");
    assert_true(connection_is_sending(fixture->connection));
    connection_close(fixture->connection, false);
    assert_string_equal(read_rest(fixture, filler_size), "one two three");
}

static void the_end_of_the_stream_waits_for_the_copy(void **state)
{
    struct fixture *fixture = *state;
    const size_t filler_size = fill(fixture);
    send_in_a_turn(fixture, "one");
    connection_finish(fixture->connection);
    transport_turn(fixture->transport, 0);
    assert_string_equal(read_rest(fixture, filler_size), "one");
}

// A directory has two links, and one for each subdirectory.
static nlink_t count_threads(void)
{
    struct stat status;
    assert_int_equal(stat("/proc/self/task", &status), 0);
    return status.st_nlink - 2;
}

// Asserts that the connection neither spins nor fails.
static void assert_waits_quietly(struct fixture *fixture)
{
    const uint64_t until_ns = clock_monotonic_ns() + (200 * NANOSECONDS_PER_MILLISECOND);
    for (uint32_t turns = 0; clock_monotonic_ns() < until_ns; turns++) {
        assert_true(turns < 500);
        transport_turn(fixture->transport, until_ns);
    }
    assert_int_equal(fixture->failed, 0);
}

// io_uring gives such a send of several pieces up, and its wait for space returns at once.
static void a_peer_that_has_half_closed_gets_everything_without_a_spin(void **state)
{
    struct fixture *fixture = *state;
    struct piece pieces[2];
    assert_int_equal(shutdown(fixture->peer, SHUT_WR), 0);
    const size_t filler_size = fill(fixture);
    for (size_t i = 0; i < 2; i++) {
        pieces[i] = (struct piece){
            .buffer = buffer_take(transport_buffers(fixture->transport), BUFFER_SMALL), .size = 1};
        pieces[i].buffer->data[0] = (uint8_t)('a' + i);
    }
    fixture->transport->is_batching = true; // so that the send is an ordinary one
    connection_send(fixture->connection, pieces, 2);
    assert_waits_quietly(fixture);
    connection_finish(fixture->connection);
    assert_string_equal(read_rest(fixture, filler_size), "ab");
}

static void a_copy_waits_for_a_peer_that_has_half_closed_without_a_thread(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(shutdown(fixture->peer, SHUT_WR), 0);
    const size_t filler_size = fill(fixture);
    const nlink_t threads = count_threads();
    send_in_a_turn(fixture, "one");
    assert_waits_quietly(fixture);
    assert_true(count_threads() <= threads);
    assert_int_equal(fixture->transport->quiet->used, 0); // a slow peer holds no slot
    connection_finish(fixture->connection);
    assert_string_equal(read_rest(fixture, filler_size), "one");
}

static void a_copy_that_waits_learns_of_a_close(void **state)
{
    struct fixture *fixture = *state;
    const uint64_t deadline_ns = clock_monotonic_ns() + LONG_NS;
    fill(fixture);
    send_in_a_turn(fixture, "one");
    transport_turn(fixture->transport, 0);
    assert_int_equal(shutdown(fixture->peer, SHUT_RDWR), 0);
    while (fixture->failed == 0) {
        assert_true(clock_monotonic_ns() < deadline_ns);
        transport_turn(fixture->transport, 0);
    }
    assert_int_equal(fixture->transport->quiet->used, 0);
}

static void a_failed_send_ends_the_wait(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(shutdown(fixture->peer, SHUT_RD), 0);
    send_in_a_turn(fixture, "one");
    const uint64_t until_ns = clock_monotonic_ns() + LONG_NS;
    transport_turn(fixture->transport, until_ns);
    assert_true(clock_monotonic_ns() < until_ns);
    assert_int_equal(fixture->failed, 1);
}

static void a_break_frees_a_copy_that_waits(void **state)
{
    struct fixture *fixture = *state;
    const uint64_t deadline_ns = clock_monotonic_ns() + LONG_NS;
    fill(fixture);
    send_in_a_turn(fixture, "one");
    transport_turn(fixture->transport, 0);
    const struct memory_usage *memory = buffers_usage(transport_buffers(fixture->transport));
    assert_int_not_equal(memory->used_bytes, 0);
    connection_break(fixture->connection);
    while (transport_usage(fixture->transport).connections > 0) {
        assert_true(clock_monotonic_ns() < deadline_ns);
        transport_turn(fixture->transport, 0);
    }
    assert_int_equal(memory->used_bytes, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_whole_send_is_reported_at_once_and_wakes_nobody),
        TEST(a_send_is_copied_only_after_an_iteration_with_few_events),
        TEST(what_follows_a_send_does_not_wait_for_a_wake_up),
        TEST(a_full_socket_keeps_the_order_and_survives_a_close),
        TEST(the_end_of_the_stream_waits_for_the_copy),
        TEST(a_copy_waits_for_a_peer_that_has_half_closed_without_a_thread),
        TEST(a_peer_that_has_half_closed_gets_everything_without_a_spin),
        TEST(a_copy_that_waits_learns_of_a_close),
        TEST(a_failed_send_ends_the_wait),
        TEST(a_break_frees_a_copy_that_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
