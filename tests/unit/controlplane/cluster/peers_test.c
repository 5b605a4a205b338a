// Two members in one process, over real sockets and TLS.
#include "controlplane/cluster/peers.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes/byteorder.h"
#include "base/os/clock.h"
#include "controlplane/cluster/identity.h"
#include "tests/loopback.h"
#include "tests/test.h"

#define TURNS_MAX 1000
#define KIND      7
#define EXPRESS   8
#define LARGE     (3u << 20)

struct member {
    char folder[40];
    uint64_t id;
    int fd;
    struct peers *peers;
    const char *name;
    struct peer_address address;
    char text[32];     // the same
    const char *knows; // the only other name
    uint32_t received, next, express;
    size_t bytes;
};

static char why[ERRBUF_SIZE];
static struct transport *transport;
static struct member a, b;

static void received(void *context, uint64_t from, uint8_t kind, struct span message)
{
    struct member *member = context;
    assert_true(from == 3 - member->id);
    if (kind == EXPRESS) {
        member->express++;
        return;
    }
    assert_int_equal(kind, KIND);
    assert_true(load_be32(message.data) >= member->next); // in order, none twice
    member->next = load_be32(message.data) + 1;
    member->received++;
    member->bytes += message.size;
}

static bool knows(void *context, uint64_t id, const char *name)
{
    return strcmp(((struct member *)context)->knows, name) == 0;
}

static void asked(void *context, uint64_t number, struct span question)
{
    peers_reject(((struct member *)context)->peers, number, false, "no");
}

static const struct peers_user user = {.received = received, .knows = knows, .asked = asked};

static void listen_at(struct member *member)
{
    struct sockaddr_in address;
    member->fd = loopback_bind(SOCK_STREAM | SOCK_NONBLOCK, &address);
    assert_int_equal(listen(member->fd, 16), 0);
    snprintf(member->text, sizeof(member->text), "127.0.0.1:%u", ntohs(address.sin_port));
    assert_int_equal(peer_address_parse(member->text, &member->address), ERROR_NONE);
}

static void start(struct member *member)
{
    const struct peers_options options = {.transport = transport,
                                          .folder = member->folder,
                                          .id = member->id,
                                          .address = member->text,
                                          .fd = member->fd};
    assert_int_equal(peers_create(&options, &user, member, &member->peers, why), ERROR_NONE);
}

static void restart(struct member *member)
{
    peers_destroy(member->peers);
    transport_turn(transport, 0); // it accepts nobody any more
    start(member);
}

static void set_up(struct member *member, uint64_t id, const char *name, const char *other)
{
    *member = (struct member){.id = id, .name = name, .knows = other, .address.id = id};
    strcpy(member->folder, "/tmp/weir-peers-XXXXXX");
    assert_non_null(mkdtemp(member->folder));
    listen_at(member);
}

static void sign(struct member *member)
{
    assert_int_equal(identity_sign(member->folder, member->name, why), ERROR_NONE);
}

static int begin(void **state)
{
    const struct transport_options sizes = {.connections = 256, .memory_bytes = 16U << 20};
    char pem[IDENTITY_PEM_SIZE];
    assert_int_equal(transport_create(&sizes, &transport, why), ERROR_NONE);
    set_up(&a, 1, "a", "b");
    set_up(&b, 2, "b", "a");
    assert_int_equal(identity_found(a.folder, false, why), ERROR_NONE);
    assert_int_equal(identity_give(a.folder, pem, why), ERROR_NONE);
    assert_int_equal(identity_take(b.folder, span_of(pem, strlen(pem)), why), ERROR_NONE);
    sign(&a);
    sign(&b);
    start(&a);
    start(&b);
    return 0;
}

static int end(void **state)
{
    for (struct member *member = &a; member; member = member == &a ? &b : NULL) {
        peers_destroy(member->peers);
        close(member->fd);
        struct identity_paths paths = identity_paths(member->folder);
        unlink(paths.authority);
        unlink(paths.member);
        rmdir(member->folder);
    }
    transport_destroy(transport);
    return 0;
}

#define AWAIT(condition)                                                                    \
    for (uint32_t turns = 0; !(condition); turns++) {                                       \
        transport_turn(transport, clock_monotonic_ns() + 10 * NANOSECONDS_PER_MILLISECOND); \
        if (turns > TURNS_MAX)                                                              \
            fail_msg("never: %s", #condition);                                              \
    }

static void send_one(struct member *from, const struct member *to, uint32_t number, size_t size)
{
    uint8_t *message = calloc(1, size);
    store_be32(message, number);
    peers_send(from->peers, &to->address, KIND, span_of(message, size));
    free(message);
}

static void messages_arrive_in_order_both_ways(void **state)
{
    for (uint32_t i = 0; i < 100; i++) {
        send_one(&a, &b, i, i % 10 == 9 ? LARGE : 4 + i);
        send_one(&b, &a, i, 4);
    }
    AWAIT(a.received == 100 && b.received == 100);
    assert_true(b.bytes > 10 * LARGE);
    assert_int_equal(peers_counters(a.peers)->lost, 0);
    assert_int_equal(peers_counters(a.peers)->connected, 1);
}

static void a_clusters_whole_state_is_one_message(void **state)
{
    send_one(&a, &b, 0, 65u << 20);
    while (b.received + peers_counters(a.peers)->lost == 0)
        transport_turn(transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
    assert_true(b.bytes == 65u << 20);
}

static void send_express(void)
{
    peers_send_express(a.peers, b.id, EXPRESS, span_of("x", 1));
}

static void an_express_message_overtakes_and_is_repeated_only_during_bulk(void **state)
{
    send_one(&a, &b, 0, 4);
    send_one(&b, &a, 0, 4);
    AWAIT((send_express(), b.express > 0));
    AWAIT(peers_counters(b.peers)->received == peers_counters(a.peers)->sent);
    assert_false(peers_sends_bulk(a.peers, b.id));

    uint32_t before = b.express;
    send_one(&a, &b, 1, 65u << 20);
    send_express();
    AWAIT(b.express == before + 1 && peers_receives_bulk(b.peers, a.id));
    assert_true(peers_sends_bulk(a.peers, b.id));
    AWAIT((peers_repeat_express(b.peers), b.express > before + 1));
    assert_int_equal(b.received, 1);

    while (b.received + peers_counters(a.peers)->lost < 2)
        transport_turn(transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
    assert_false(peers_receives_bulk(b.peers, a.id));
    before = b.express;
    peers_repeat_express(b.peers);
    peers_repeat_express(b.peers);
    assert_int_equal(b.express, before);
    assert_int_equal(b.received, 2);
    assert_int_equal(peers_counters(a.peers)->connected, 1);
}

// Whatever was under way is lost, and what is sent later arrives.
static void who_comes_back_is_found_again(void **state)
{
    send_one(&a, &b, 0, 4);
    AWAIT(b.received == 1);
    restart(&b);
    uint32_t number = 1;
    AWAIT((send_one(&a, &b, number++, 4), b.received > 1));
    assert_true(peers_counters(a.peers)->lost > 0);
    assert_int_equal(peers_counters(a.peers)->connected, 2);
}

static void who_speaks_from_another_address_is_reached_there(void **state)
{
    struct member moved = {.address = a.address};
    moved.address.port = 1;
    send_one(&a, &b, 0, 4);
    AWAIT(b.received == 1);
    send_one(&b, &moved, 0, 4);
    AWAIT(a.received + peers_counters(b.peers)->lost > 0);
    assert_int_equal(a.received, 1);
}

static void who_is_no_member_is_refused(void **state)
{
    b.knows = "c";
    send_one(&a, &b, 0, 4);
    AWAIT(peers_counters(b.peers)->refused == 1);
    assert_int_equal(b.received, 0);
}

// The same name, signed by a cluster of its own.
static void another_clusters_certificate_is_refused(void **state)
{
    struct identity_paths paths = identity_paths(b.folder);
    unlink(paths.authority);
    assert_int_equal(identity_found(b.folder, false, why), ERROR_NONE);
    sign(&b);
    restart(&b);
    send_one(&a, &b, 0, 4);
    send_one(&b, &a, 0, 4);
    AWAIT(peers_counters(a.peers)->lost == 1 && peers_counters(b.peers)->lost == 1);
    assert_int_equal(a.received + b.received, 0);
}

static void silent_strangers_keep_no_member_out(void **state)
{
    int strangers[3 * PEERS_MAX];
    struct transport_address address = transport_address_of(&b.address.address, b.address.port);
    for (uint32_t i = 0; i < 3 * PEERS_MAX; i++) {
        strangers[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(strangers[i], &address.socket.any, address.size), 0);
        transport_turn(transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
    }
    send_one(&a, &b, 0, 4);
    AWAIT(b.received + peers_counters(a.peers)->lost > 0);
    assert_int_equal(b.received, 1);
    for (uint32_t i = 0; i < 3 * PEERS_MAX; i++)
        close(strangers[i]);
}

// Members come and go, and nobody says that they are gone.
static void who_left_takes_nobodys_place(void **state)
{
    struct member gone = {.address = a.address};
    for (gone.address.id = 100; gone.address.id < 100 + PEERS_MAX; gone.address.id++)
        send_one(&a, &gone, 0, 4);
    send_one(&a, &b, 0, 4);
    AWAIT(b.received == 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(messages_arrive_in_order_both_ways, begin, end),
        cmocka_unit_test_setup_teardown(a_clusters_whole_state_is_one_message, begin, end),
        cmocka_unit_test_setup_teardown(
            an_express_message_overtakes_and_is_repeated_only_during_bulk, begin, end),
        cmocka_unit_test_setup_teardown(who_comes_back_is_found_again, begin, end),
        cmocka_unit_test_setup_teardown(who_speaks_from_another_address_is_reached_there, begin,
                                        end),
        cmocka_unit_test_setup_teardown(who_is_no_member_is_refused, begin, end),
        cmocka_unit_test_setup_teardown(silent_strangers_keep_no_member_out, begin, end),
        cmocka_unit_test_setup_teardown(who_left_takes_nobodys_place, begin, end),
        cmocka_unit_test_setup_teardown(another_clusters_certificate_is_refused, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
