// Open connections across reloads that change their listener. tests/smoke/stream/terms_test.py has
// the rules of TLS.
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define GET          "GET / HTTP/1.1\r\nHost: h\r\n\r\n"
#define CLOSES       "Connection: close\r\n"
#define PROXY_HEADER "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n"
#define SENDERS      "accept-proxy-protocol: [127.0.0.0/8],"
#define TCP          "protocol: tcp, backend: app,"
#define DENY         "access: [{name: r, action: deny, from: [127.0.0.0/8]}]\n"

static struct stream_rig rig;
static struct sockaddr_in address;

struct settings {
    const char *host;                        // NULL: 127.0.0.1
    const char *stream, *listener, *section; // keys, each followed by a comma; and whole sections
    uint32_t status;                         // of the only route; 0: 204
    bool has_rival;  // a second listener has 127.0.0.1, and forwards to the server
    bool lacks_port; // the listener is elsewhere
};

static const char *or_empty(const char *text)
{
    return text ? text : "";
}

static void configure(struct settings settings)
{
    char text[1024], own[32] = "%/web", rival[96] = "";
    if (settings.has_rival)
        snprintf(rival, sizeof(rival), ", {name: rival, address: '127.0.0.1:%u', backend: app}",
                 ntohs(address.sin_port));
    if (!settings.lacks_port)
        snprintf(own, sizeof(own), "%s:%u", settings.host ? settings.host : "127.0.0.1",
                 ntohs(address.sin_port));
    snprintf(text, sizeof(text),
             "node: {name: test}\nstream: {%s cores: [0], connections: 256, memory: 8MiB}\n"
             "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
             "listeners: [{%s name: web, address: '%s'}%s]\n"
             "routes: [{name: r, listeners: [web], paths: [/], respond: {status: %u}}]\n%s",
             or_empty(settings.stream), or_empty(settings.listener), own, rival,
             settings.status ? settings.status : 204, or_empty(settings.section));
    (rig.streams ? rig_change_to : rig_open_as)(&rig, text);
}

static int set_up(void **state)
{
    rig.streams = NULL;
    address = rig_free_address();
    rig_clock_stop();
    return 0;
}

static int tear_down(void **state)
{
    rig_close(&rig);
    return 0;
}

static int connect_with(const char *text)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_return_code(connect(fd, (struct sockaddr *)&address, sizeof(address)), errno);
    rig_say(fd, text);
    return fd;
}

static void expect_response(int client, const char *status, bool closes)
{
    const char *head = rig_read_head(client);
    assert_memory_equal(head + strlen("HTTP/1.1 "), status, 3);
    assert_int_equal(strstr(head, CLOSES) != NULL, closes);
}

static int open_idle(const char *first)
{
    int client = connect_with(first);
    expect_response(client, "204", false);
    return client;
}

static uint64_t open_connections(void)
{
    return rig_count(&rig, STREAM_LISTENER, LEDGER_LISTENER);
}

static void a_connection_follows_its_listener_to_another_address(void **state)
{
    configure((struct settings){.host = "0.0.0.0"});
    int client = open_idle(GET);
    configure((struct settings){.host = ""});
    int other = open_idle(GET);
    configure((struct settings){.host = "", .status = 304});
    rig_outlast_ms(&rig, 10000);
    rig_outlast_ms(&rig, 200);
    assert_int_equal(open_connections(), 2);
    for (const struct generation_holders *it = streams_generations(rig.streams)->next; it;
         it = it->next)
        RIG_AWAIT(it->workers == 0);
    rig_say(client, GET);
    expect_response(client, "304", true);
    rig_hear_end(client);
    rig_say(other, GET);
    expect_response(other, "304", false);
    close(other);
}

// The kernel holds a silent client back for a second, so it is in no accept queue.
static void a_client_that_has_sent_nothing_survives_the_move(void **state)
{
    configure((struct settings){.host = ""});
    int client = connect_with("");
    configure((struct settings){.status = 304});
    rig_settle(&rig);
    rig_say(client, GET);
    assert_non_null(strstr(rig_read_head(client), "HTTP/1.1 304"));
    close(client);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1); // the new listener lacks this one
    client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connect(client, (struct sockaddr *)&address, sizeof(address)) == 0)
        rig_hear_end(client);
    else
        close(client);
}

static void a_more_specific_listener_takes_only_the_connections_to_its_address(void **state)
{
    configure((struct settings){.host = "0.0.0.0"});
    int idle = open_idle(GET), silent = connect_with("");
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
    int other = open_idle(GET);
    configure((struct settings){.host = "0.0.0.0", .has_rival = true});
    rig_settle(&rig);
    for (const int *client = (int[]){idle, silent, -1}; *client >= 0; client++) {
        rig_say(*client, GET);
        int server = rig_accept(&rig, NULL);
        rig_read_head(server);
        rig_say(server, "HTTP/1.1 304 Not Modified\r\n" CLOSES "\r\n");
        assert_non_null(strstr(rig_read_head(*client), "HTTP/1.1 304"));
        close(server);
        close(*client);
    }
    rig_say(other, GET);
    expect_response(other, "204", false);
    close(other);
}

static void access_rules_bind_a_removed_listener(void **state)
{
    configure((struct settings){0});
    int client = open_idle(GET);
    rig_say(client, "GET / HTTP/1.1\r\n");
    rig_settle(&rig);
    configure((struct settings){.lacks_port = true, .section = DENY});
    rig_say(client, "Host: h\r\n\r\n");
    expect_response(client, "421", true);
    close(client);
}

static void a_removed_listener_serves_only_requests_that_were_on_their_way(void **state)
{
    configure((struct settings){0});
    int prompt = open_idle(GET), idle = open_idle(GET), slow = open_idle(GET);
    rig_say(slow, "GET / HTTP/1.1\r\n");
    configure((struct settings){.lacks_port = true});
    const struct generation_holders *old = streams_generations(rig.streams)->next;
    RIG_AWAIT(old->counts[HOLDER_LISTENER] == 1);
    rig_say(prompt, GET);
    expect_response(prompt, "204", true);
    rig_outlast_ms(&rig, 4000);
    rig_hear_end(idle);
    rig_say(slow, "Host: h\r\n\r\n");
    expect_response(slow, "421", true);
    close(prompt);
    close(slow);
    RIG_AWAIT(old->workers == 0);
}

static void a_connection_that_would_not_be_admitted_starts_no_request(void **state)
{
    static const struct {
        const char *first;
        struct settings before, after;
    } rows[] = {
        {GET, {0}, {.section = DENY}},
        {GET, {0}, {.listener = TCP}},
        {GET, {0}, {.listener = SENDERS}},
        {PROXY_HEADER GET, {.listener = SENDERS}, {0}},
        {PROXY_HEADER GET, {.listener = SENDERS}, {.listener = SENDERS, .section = DENY}},
        {PROXY_HEADER GET,
         {.listener = SENDERS},
         {.listener = "accept-proxy-protocol: [10.0.0.0/8],"}},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        configure(rows[i].before);
        int idle = open_idle(rows[i].first), busy = open_idle(rows[i].first);
        rig_say(busy, "GET / HTTP/1.1\r\n");
        rig_settle(&rig);
        configure(rows[i].after);
        rig_hear_end(idle);
        rig_say(busy, "Host: h\r\n\r\n");
        expect_response(busy, "421", true);
        close(busy);
    }
}

static void a_proxy_header_is_not_believed_after_its_sender_was_removed(void **state)
{
    configure((struct settings){.listener = SENDERS});
    int client = connect_with("PROXY ");
    RIG_AWAIT(open_connections() == 1);
    configure((struct settings){0});
    rig_hear_end(client);
}

// The access rule names the address in the header, which is not that of the socket.
static void other_changes_close_nothing(void **state)
{
    configure((struct settings){.listener = SENDERS, .stream = "drain-timeout: 1s,"});
    int client = open_idle(PROXY_HEADER GET);
    configure(
        (struct settings){.stream = "drain-timeout: 1s, stop-timeout: 1s,",
                          .listener = "accept-proxy-protocol: [127.0.0.1, 10.0.0.0/8], http2: off,",
                          .section = "access: [{name: r, action: deny, from: [192.0.2.0/24]}]\n",
                          .status = 304});
    rig_outlast_ms(&rig, 10000);
    rig_say(client, GET);
    expect_response(client, "304", false);
    close(client);
}

static void a_tunnel_drains_as_in_an_upgrade(void **state)
{
    configure((struct settings){.listener = TCP});
    int first = connect_with("a"), first_server = rig_accept(&rig, NULL);
    rig_hear(first_server, "a");
    configure((struct settings){.listener = TCP, .host = ""}); // without a time limit
    rig_settle(&rig);
    int second = connect_with("b"), second_server = rig_accept(&rig, NULL);
    rig_hear(second_server, "b");
    configure((struct settings){
        .stream = "drain-timeout: 5s, stop-timeout: 2s,", .listener = TCP, .host = "0.0.0.0"});
    rig_outlast_ms(&rig, 6500);
    rig_relay(second, second_server, "c");
    rig_outlast_ms(&rig, 2000);
    rig_hear_end(second);
    rig_relay(first, first_server, "d");
    for (const int *fd = (int[]){first, first_server, second_server, -1}; *fd >= 0; fd++)
        close(*fd);
}

static void undoing_a_change_ends_the_drain(void **state)
{
    const struct settings right = {.stream = "drain-timeout: 5s, stop-timeout: 2s,",
                                   .listener = TCP};
    struct settings wrong[] = {right, right};
    wrong[0].section = DENY;
    wrong[1].lacks_port = true;
    configure(right);
    int client = connect_with("a"), server = rig_accept(&rig, NULL);
    rig_hear(server, "a");
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        configure(wrong[i]);
        rig_outlast_ms(&rig, 4000);
        configure(right);
        rig_outlast_ms(&rig, 10000);
        rig_relay(client, server, "b");
    }
    close(client);
    close(server);
}

int main(void)
{
#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_connection_follows_its_listener_to_another_address),
        TEST(a_client_that_has_sent_nothing_survives_the_move),
        TEST(a_more_specific_listener_takes_only_the_connections_to_its_address),
        TEST(access_rules_bind_a_removed_listener),
        TEST(a_removed_listener_serves_only_requests_that_were_on_their_way),
        TEST(a_connection_that_would_not_be_admitted_starts_no_request),
        TEST(a_proxy_header_is_not_believed_after_its_sender_was_removed),
        TEST(other_changes_close_nothing),
        TEST(a_tunnel_drains_as_in_an_upgrade),
        TEST(undoing_a_change_ends_the_drain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
