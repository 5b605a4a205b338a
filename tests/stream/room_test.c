// Who gets a connection, a buffer or a place in the queue when there are not enough for all.
#include <stdio.h>
#include <unistd.h>

#include "tests/stream/call.h"

#define CLIENTS       1999
#define CLIENTS_MAX   192  // three quarters of the rig's connections
#define SMALL_BUFFERS 4096 // of the rig

// `count` clients ask, and then all are answered.
static void ask_with(const struct stream_rig *rig, const int *clients, const char *request,
                     uint32_t count)
{
    int servers[128];
    for (uint32_t i = 0; i < count; i++) {
        rig_say(clients[i], request);
        servers[i] = rig_accept(rig, NULL);
    }
    for (uint32_t i = 0; i < count; i++) {
        rig_hear_some(servers[i]);
        rig_relay(servers[i], clients[i], OK);
    }
}

// New ones.
static void ask_at_once(const struct stream_rig *rig, const char *request, uint32_t count)
{
    int clients[128] = {0};
    for (uint32_t i = 0; i < count; i++)
        clients[i] = rig_connect(rig);
    ask_with(rig, clients, request, count);
    for (uint32_t i = 0; i < count; i++)
        close(clients[i]);
}

static void open_with_two_backends(struct stream_rig *rig)
{
    rig_open_alone(rig, NULL, NULL);
    rig_change_to(rig, RIG_HEAD "backends: [{name: x, servers: [{name: a, address: %/a}]},\n"
                                " {name: y, servers: [{name: b, address: %/b}]}]\n"
                                "listeners: [{name: web, address: %/web, backend: x}]\n"
                                "routes: [{name: y, paths: [/y], backend: y}]\n");
}

static void clients_leave_room_for_servers(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    int clients[256]; // as many connections as may be
    for (int i = 0; i < 256; i++) {
        clients[i] = rig_connect(&rig);
    }
    RIG_AWAIT(rig_count(&rig, STREAM_LISTENER, LEDGER_LISTENER) >= CLIENTS_MAX);
    rig_settle(&rig);
    rig_say(clients[0], GET_WITH_ID);
    int server = rig_accept(&rig, NULL);
    rig_hear(server, GET_FORWARDED);
    rig_relay(server, clients[0], OK);
    for (int i = 0; i < 256; i++)
        close(clients[i]);
    rig_close(&rig);
    close(server);
}

static void clients_without_room_wait_for_it(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    int clients[230]; // three quarters of 256 connections may be theirs
    for (int i = 0; i < 230; i++)
        clients[i] = rig_connect(&rig);
    RIG_AWAIT(rig_count(&rig, STREAM_LISTENER, LEDGER_LISTENER) >= CLIENTS_MAX);
    rig_settle(&rig);
    for (int i = 0; i < 229; i++)
        close(clients[i]);
    rig_say(clients[229], GET_WITH_ID);
    int server = rig_accept(&rig, NULL);
    rig_hear(server, GET_FORWARDED);
    rig_relay(server, clients[229], OK);
    close(clients[229]);
    rig_close(&rig);
    close(server);
}

// Of 256 connections, 144 may be to servers.
static void idle_connections_make_room_for_others(void **state)
{
    struct stream_rig rig;
    open_with_two_backends(&rig);
    ask_at_once(&rig, GET_WITH_ID, 90);
    rig_settle(&rig);
    ask_at_once(&rig, "GET /y HTTP/1.1\r\nHost: h\r\n\r\n", 90);
    rig_close(&rig);
}

// The listener stops at three quarters of the connections, but the idle ones do not count.
static void idle_connections_keep_no_client_waiting(void **state)
{
    struct stream_rig rig;
    rig_clock_stop();
    open_with_two_backends(&rig);
    ask_at_once(&rig, GET_WITH_ID, 90);
    int clients[CLIENTS_MAX];
    for (int i = 0; i < CLIENTS_MAX; i++)
        clients[i] = rig_connect(&rig);
    RIG_AWAIT(rig_count(&rig, STREAM_LISTENER_ACCEPTED, LEDGER_LISTENER) == 90 + CLIENTS_MAX);
    ask_with(&rig, &clients[CLIENTS_MAX - 1], "GET /y HTTP/1.1\r\nHost: h\r\n\r\n", 1);
    for (int i = 0; i < CLIENTS_MAX; i++)
        close(clients[i]);
    rig_close(&rig);
}

// Clients have nearly all that they may, and one server all the others.
static void idle_connections_make_room_beside_clients(void **state)
{
    struct stream_rig rig;
    open_with_two_backends(&rig);
    int clients[120]; // with more, their one address would reach its share
    for (int i = 0; i < 120; i++)
        clients[i] = rig_connect(&rig);
    ask_with(&rig, clients, GET_WITH_ID, 100);
    rig_settle(&rig);
    ask_with(&rig, clients, "GET /y HTTP/1.1\r\nHost: h\r\n\r\n", 60);
    for (int i = 0; i < 120; i++)
        close(clients[i]);
    rig_close(&rig);
}

// Many that wait have heads of two kilobytes, as browsers send them.
static void heads_take_no_more_room_than_they_need(void **state)
{
    struct stream_rig rig;
    char request[4096];
    rig_open_alone(&rig, NULL, NULL);
    snprintf(request, sizeof(request), "GET / HTTP/1.1\r\nHost: h\r\nCookie: %02100d\r\n\r\n", 1);
    ask_at_once(&rig, request, 90);
    rig_close(&rig);
}

// A queue that stands for long refuses whoever waits longest for whoever comes; that client's next
// request is there already, and comes in its turn.
static void clients_push_each_other_out_one_after_the_other(void **state)
{
    struct stream_rig rig;
    rig_open_many(&rig, "max-requests: 1, queue: 2000, queue-timeout: 2s,");
    int first = rig_connect(&rig), second = rig_connect(&rig), clients[CLIENTS];
    for (int i = 0; i < CLIENTS; i++)
        clients[i] = rig_connect(&rig);
    rig_say(first, GET_WITH_ID);
    int server = rig_accept(&rig, NULL);
    rig_say(second, GET_WITH_ID);
    for (int i = 0; i < 3; i++) { // only a queue that loses requests is a standing one
        int impatient = rig_request(&rig, GET_WITH_ID);
        rig_settle(&rig);
        close(impatient);
    }
    rig_outlast_ms(&rig, 1500);
    for (int i = 0; i < CLIENTS; i++)
        rig_say(clients[i], GET_WITH_ID GET_WITH_ID);
    rig_hear(second, "HTTP/1.1 503 ");
    rig_settle(&rig);
    rig_say(second, GET_WITH_ID); // which fills the queue
    int last = rig_request(&rig, GET_WITH_ID);
    for (int i = 0; i < CLIENTS; i++) {
        rig_hear(clients[i], "HTTP/1.1 503 ");
        close(clients[i]);
    }
    close(first);
    close(second);
    close(last);
    close(server);
    rig_close(&rig);
}

// As many as there are small buffers, and nobody is done: with a part of a head, or in the queue.
static void thousands_who_wait_stop_nobody(void **state)
{
    static const char *const said[] = {"GET / HTTP/1.1\r\nHo", GET_WITH_ID};
    for (int i = 0; i < 2; i++) {
        struct stream_rig rig;
        static const char backend[] =
            "max-requests: 1, queue: 10000, queue-timeout: 60s, timeout: 60s,";
        rig_open_many(&rig, backend);
        rig_change(&rig, "limits: {header-timeout: 60s},", backend);
        int client = rig_request(&rig, GET_WITH_ID);
        int server = rig_accept(&rig, NULL);
        int clients[SMALL_BUFFERS];
        for (int j = 0; j < SMALL_BUFFERS; j++)
            clients[j] = rig_request(&rig, said[i]);
        rig_relay(server, client, OK);
        for (int j = 0; j < SMALL_BUFFERS; j++)
            close(clients[j]);
        close(client);
        close(server);
        rig_close(&rig);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_leave_room_for_servers),
        cmocka_unit_test(clients_without_room_wait_for_it),
        cmocka_unit_test(idle_connections_make_room_for_others),
        cmocka_unit_test(idle_connections_keep_no_client_waiting),
        cmocka_unit_test(idle_connections_make_room_beside_clients),
        cmocka_unit_test(heads_take_no_more_room_than_they_need),
        cmocka_unit_test(clients_push_each_other_out_one_after_the_other),
        cmocka_unit_test(thousands_who_wait_stop_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
