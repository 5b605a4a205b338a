#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/transport/accept/descriptor_queue.h"
#include "base/transport/accept/handover.h"
#include "base/transport/transport.h"
#include "tests/test.h"

#define CLIENTS 8
#define BURST   100
#define ROOM    3 // of four connections one is kept for servers

struct seen {
    uint32_t accepted, refused;
    struct connection *last;
};

static void accepted(struct listener *listener, void *context, struct connection *connection,
                     const struct transport_address *peer)
{
    struct seen *seen = context;
    seen->accepted++;
    seen->last = connection;
}

static void refused(struct listener *listener, void *context)
{
    ((struct seen *)context)->refused++;
}

static void turn(struct transport *transport)
{
    for (uint32_t i = 0; i < 20; i++)
        transport_turn(transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
}

// All of them come before the first is taken.
static void who_finds_no_room_waits_for_it(void **state)
{
    static const struct listener_user user = {.accepted = accepted, .refused = refused};
    const struct transport_options options = {.connections = ROOM + 1, .memory_bytes = 4U << 20};
    char folder[] = "/tmp/weir-listener-XXXXXX", path[64], why[RING_WHY_SIZE];
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof(path), "%s/socket", folder);
    struct transport_address address = transport_address_local(path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0), clients[CLIENTS];
    assert_return_code(bind(fd, &address.socket.any, address.size), errno);
    assert_return_code(listen(fd, CLIENTS), errno);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = socket(AF_UNIX, SOCK_STREAM, 0);
        assert_return_code(connect(clients[i], &address.socket.any, address.size), errno);
    }
    struct transport *transport;
    struct listener *listener;
    struct seen seen = {.accepted = 0};
    assert_int_equal(transport_create(&options, &transport, why), ERROR_NONE);
    assert_int_equal(transport_listen(transport, fd, &user, &seen, &listener), ERROR_NONE);
    turn(transport);
    for (uint32_t count = ROOM; count < CLIENTS; count++) {
        assert_int_equal(seen.accepted, count);
        assert_null(transport_adopt(transport, fd)); // nor is there room for who is brought
        connection_close(seen.last, true);
        turn(transport);
    }
    assert_int_equal(seen.accepted, CLIENTS);
    assert_int_equal(seen.refused, 0);
    transport_destroy(transport);
    for (uint32_t i = 0; i < CLIENTS; i++)
        close(clients[i]);
    close(fd);
    unlink(path);
    rmdir(folder);
}

static int listen_anywhere(struct transport_address *address)
{
    *address = (struct transport_address){.socket.any.sa_family = AF_UNIX,
                                          .size = sizeof(address->socket)};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_return_code(bind(fd, &address->socket.any, sizeof(sa_family_t)), errno); // any name
    assert_return_code(getsockname(fd, &address->socket.any, &address->size), errno);
    assert_return_code(listen(fd, BURST), errno);
    return fd;
}

// The pause is a second, which a slow machine can only make longer.
static void accepting_pauses_while_memory_is_full(void **state)
{
    static const struct listener_user user = {.accepted = accepted, .refused = refused};
    const struct transport_options options = {.connections = 16, .memory_bytes = 4U << 20};
    char why[RING_WHY_SIZE];
    struct transport_address address;
    int fd = listen_anywhere(&address), client = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_return_code(connect(client, &address.socket.any, address.size), errno);
    struct transport *transport;
    struct listener *listener;
    struct seen seen = {.accepted = 0};
    uint64_t began_ns = clock_monotonic_ns();
    assert_int_equal(transport_create(&options, &transport, why), ERROR_NONE);
    memory_reserve(buffers_usage(transport_buffers(transport)), 4U << 20);
    assert_int_equal(transport_listen(transport, fd, &user, &seen, &listener), ERROR_NONE);
    while (seen.accepted == 0)
        turn(transport);
    assert_true(clock_monotonic_ns() - began_ns >= NANOSECONDS_PER_SECOND);
    transport_destroy(transport);
    close(client);
    close(fd);
}

static int connect_to(const struct transport_address *address)
{
    const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_return_code(connect(fd, &address->socket.any, address->size), errno);
    return fd;
}

// The worker has no turn between the loss of its room and the burst.
static void a_burst_at_a_sleeping_worker_waits_for_room(void **state)
{
    static const struct listener_user user = {.accepted = accepted, .refused = refused};
    const struct transport_options options = {.connections = 16384, .memory_bytes = 4U << 20};
    char why[RING_WHY_SIZE];
    struct transport_address address;
    int fd = listen_anywhere(&address), clients[BURST];
    struct transport *transport;
    struct listener *listener;
    struct seen seen = {.accepted = 0};
    assert_int_equal(transport_create(&options, &transport, why), ERROR_NONE);
    assert_int_equal(transport_listen(transport, fd, &user, &seen, &listener), ERROR_NONE);
    clients[0] = connect_to(&address);
    while (seen.accepted == 0)
        turn(transport);
    const uint64_t quiet_ns = clock_monotonic_ns() + (100 * NANOSECONDS_PER_MILLISECOND);
    while (transport_now_ns(transport) < quiet_ns)
        turn(transport);
    turn(transport);
    const int all = (int)transport_descriptor_room(transport, DESCRIPTORS_ALL);
    transport_count_files(transport, all);
    for (size_t i = 1; i < BURST; i++)
        clients[i] = connect_to(&address);
    turn(transport);
    assert_int_equal(seen.accepted, 1);
    transport_count_files(transport, -all);
    while (seen.accepted + seen.refused < BURST)
        turn(transport);
    assert_int_equal(seen.refused, 0);
    transport_destroy(transport);
    for (size_t i = 0; i < BURST; i++)
        close(clients[i]);
    close(fd);
}

// The room goes right after a client, so the listener's multishot accept takes the next two.
static void clients_of_a_busy_listener_wait_for_room(void **state)
{
    static const struct listener_user user = {.accepted = accepted, .refused = refused};
    static const struct {
        enum descriptor_use used_up;
        uint32_t refused;
        bool stops;
    } rows[] = {{DESCRIPTORS_WORK, 0, false},
                {DESCRIPTORS_WORK, 0, true},
                {DESCRIPTORS_ALL, 1, false}}; // the reserve is for the operator
    const struct transport_options options = {.connections = 16384, .memory_bytes = 4U << 20};
    for (size_t row = 0; row < sizeof(rows) / sizeof(rows[0]); row++) {
        char errbuf[RING_WHY_SIZE];
        struct transport_address address;
        int fd = listen_anywhere(&address), clients[3];
        struct transport *transport;
        struct listener *listener;
        struct seen seen = {.accepted = 0};
        assert_int_equal(transport_create(&options, &transport, errbuf), ERROR_NONE);
        assert_int_equal(transport_listen(transport, fd, &user, &seen, &listener), ERROR_NONE);
        clients[0] = connect_to(&address);
        while (seen.accepted == 0)
            transport_turn(transport, 0); // it arms the accept, and no later turn can end that
        const int taken = (int)transport_descriptor_room(transport, rows[row].used_up);
        transport_count_files(transport, taken);
        for (size_t i = 1; i < 3; i++)
            clients[i] = connect_to(&address);
        turn(transport);
        assert_int_equal(seen.accepted, 1);
        if (rows[row].stops)
            transport_stop_accepting(transport);
        else
            transport_count_files(transport, -taken);
        while (seen.accepted + seen.refused < 3)
            turn(transport);
        assert_int_equal(seen.refused, rows[row].refused);
        transport_destroy(transport);
        for (size_t i = 0; i < 3; i++)
            close(clients[i]);
        close(fd);
    }
}

// The first transport gets the only wake-up, and never turns again.
static void a_connection_outlives_the_process_that_it_woke(void **state)
{
    static const struct listener_user user = {.accepted = accepted, .refused = refused};
    const struct transport_options options = {.connections = 16, .memory_bytes = 4U << 20};
    char why[RING_WHY_SIZE];
    struct transport_address address;
    int fd = listen_anywhere(&address), client = socket(AF_UNIX, SOCK_STREAM, 0);
    struct transport *transports[2];
    struct listener *listener;
    struct seen seen = {.accepted = 0};
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(transport_create(&options, &transports[i], why), ERROR_NONE);
        assert_int_equal(transport_listen(transports[i], fd, &user, &seen, &listener), ERROR_NONE);
        transport_turn(transports[i], 0);
    }
    assert_return_code(connect(client, &address.socket.any, address.size), errno);
    transports_share_sockets(true);
    for (uint32_t i = 0; i < 1000 && seen.accepted == 0; i++)
        turn(transports[1]);
    transports_share_sockets(false);
    assert_int_equal(seen.accepted, 1);
    transport_destroy(transports[0]);
    transport_destroy(transports[1]);
    close(client);
    close(fd);
}

static void a_retired_listener_admits_its_queue_and_closes_its_socket(void **state)
{
    static const struct listener_user user = {.accepted = accepted, .refused = refused};
    const struct transport_options options = {.connections = 16, .memory_bytes = 4U << 20};
    char errbuf[RING_WHY_SIZE];
    struct transport_address address;
    int fd = listen_anywhere(&address), clients[3];
    struct transport *transport;
    struct listener *listener;
    struct seen seen = {.accepted = 0};
    assert_int_equal(transport_create(&options, &transport, errbuf), ERROR_NONE);
    assert_int_equal(transport_listen(transport, fd, &user, &seen, &listener), ERROR_NONE);
    for (size_t i = 0; i < 3; i++)
        clients[i] = socket(AF_UNIX, SOCK_STREAM, 0);
    for (size_t i = 0; i < 2; i++)
        assert_return_code(connect(clients[i], &address.socket.any, address.size), errno);
    listener_retire(listener);
    while (!transport_stop_accepting(transport))
        turn(transport);
    assert_int_equal(seen.accepted, 2);
    assert_int_equal(connect(clients[2], &address.socket.any, address.size), -1);
    listener_close(listener);
    transport_destroy(transport);
    for (size_t i = 0; i < 3; i++)
        close(clients[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_finds_no_room_waits_for_it),
        cmocka_unit_test(accepting_pauses_while_memory_is_full),
        cmocka_unit_test(a_burst_at_a_sleeping_worker_waits_for_room),
        cmocka_unit_test(clients_of_a_busy_listener_wait_for_room),
        cmocka_unit_test(a_connection_outlives_the_process_that_it_woke),
        cmocka_unit_test(a_retired_listener_admits_its_queue_and_closes_its_socket),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
