// Bans through a worker. The rig's Unix socket has no addresses, so a PROXY protocol header names
// the client.
#include "tests/ban.h"

#include <unistd.h>

#include "base/os/clock.h"
#include "tests/stream/content.h"

#define CLIENT "192.0.2.1"
#define PROXY  "10.0.0.1"

static void open_rig(const char *listener, const char *sections)
{
    char text[1024];
    snprintf(text, sizeof(text),
             RIG_HEAD "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
                      "listeners: [{name: web, address: %%/web, backend: app,\n"
                      "             accept-proxy-protocol: ['::/0'], %s}]\n%s",
             listener, sections);
    rig_open_as(&rig, text);
    bans_configure(rig.bans, rig.config, NULL, 0);
}

static int connect_from(const char *address)
{
    return rig_requestf(&rig, "PROXY TCP4 %s 10.9.9.9 1000 80\r\n", address);
}

static long status_of(int fd, const char *forwarded_for)
{
    char text[1024];
    snprintf(text, sizeof(text), "HEAD / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: %s\r\n\r\n",
             forwarded_for);
    rig_say(fd, text);
    return content_read_head(fd);
}

#define LOCAL "routes: [{name: local, respond: {status: 200}}]\n"

static void a_grpc_call_is_refused_by_its_status(void **state)
{
    open_rig("", LOCAL);
    int fd = connect_from(CLIENT);
    assert_int_equal(status_of(fd, PROXY), 200);
    test_ban(rig.bans, CLIENT);
    rig_say(fd, "POST / HTTP/1.1\r\nHost: a\r\nContent-Type: application/grpc\r\n\r\n");
    rig_hear(fd, "HTTP/1.1 200 OK\r\ncontent-type: application/grpc\r\ngrpc-status: 7\r\n");
    close(fd);
}

static void open_and_new_connections_are_refused(void **state)
{
    open_rig("", LOCAL);
    int fd = connect_from(CLIENT);
    assert_int_equal(status_of(fd, PROXY), 200);
    test_ban(rig.bans, "192.0.2.0/24");
    assert_int_equal(status_of(fd, PROXY), 403);
    rig_hear_end(fd);
    rig_hear_end(connect_from(CLIENT));
    test_unban(rig.bans, "192.0.2.0/24");
    test_block(rig.bans, "192.0.2.2");
    rig_hear_end(connect_from("192.0.2.2"));
    fd = connect_from(CLIENT);
    assert_int_equal(status_of(fd, "192.0.2.2"), 200); // the header is not trusted
    close(fd);
}

#define LIMITED "trusted-proxies: [" PROXY "], rate-limits: r"
#define LIMIT(more) \
    LOCAL "rate-limits: [{name: r, key: address, rate: 1/d, ban-after: 2/h" more "}]\n"

static void a_mapped_address_has_the_limit_and_the_ban_of_its_ipv4_address(void **state)
{
    static const char mapped[] = "PROXY TCP6 ::ffff:" CLIENT " 2001:db8::1 1000 80\r\n";
    open_rig(LIMITED, LIMIT(""));
    int plain = connect_from(CLIENT), fd = rig_request(&rig, mapped);
    assert_int_equal(status_of(plain, PROXY), 200);
    assert_int_equal(status_of(fd, PROXY), 429);
    close(plain);
    close(fd);
    test_ban(rig.bans, "192.0.2.0/24");
    rig_hear_end(rig_request(&rig, mapped));
}

static void a_limit_bans_the_client_of_a_proxy_but_not_the_proxy(void **state)
{
    open_rig(LIMITED, LIMIT(""));
    int fd = connect_from(PROXY);
    static const long statuses[] = {200, 429, 429, 403, 403};
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(status_of(fd, CLIENT), statuses[i]);
        assert_int_equal(status_of(fd, PROXY), i == 0 ? 200 : 429);
    }
    close(fd);
}

static void a_failure_limit_bans_a_client(void **state)
{
    open_rig("", "rate-limits: [{name: r, key: address, rate: 1/d, ban-after: 2/h}]\n"
                 "authentication: [{name: a, forward: {backend: app, path: /}, failure-limit: r}]\n"
                 "routes: [{name: local, authentication: [a], respond: {status: 200}}]\n");
    int fd = connect_from(CLIENT);
    rig_say(fd, "HEAD / HTTP/1.1\r\nHost: a\r\nAuthorization: Basic eA==\r\n\r\n");
    int server = rig_accept(&rig, NULL);
    rig_hear_some(server);
    rig_say(server, "HTTP/1.1 401 No\r\nContent-Length: 0\r\n\r\n");
    rig_hear_some(fd);
    static const long statuses[] = {429, 429, 403};
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(status_of(fd, CLIENT), statuses[i]);
    close(server);
    close(fd);
}

static void a_dry_run_bans_no_client(void **state)
{
    open_rig(LIMITED, LIMIT(", dry-run: on"));
    int fd = connect_from(CLIENT);
    for (int i = 0; i < 5; i++)
        assert_int_equal(status_of(fd, CLIENT), 200);
    close(fd);
}

static void expect_only_the_banned_transfer_to_end(const char *start)
{
    int clients[2];
    int servers[2];
    for (int i = 0; i < 2; i++) {
        clients[i] = connect_from(i == 0 ? CLIENT : PROXY);
        rig_say(clients[i], start);
        servers[i] = rig_accept(&rig, NULL);
        char first;
        assert_int_equal(read(servers[i], &first, 1), 1);
    }
    test_ban(rig.bans, CLIENT);
    streams_turn(rig.streams, clock_monotonic_ns());
    rig_hear_end(clients[0]);
    rig_say(servers[1], "HTTP/1.1 204 No Content\r\n\r\n");
    rig_hear(clients[1], "HTTP/1.1 204");
    close(clients[1]);
    close(servers[0]);
    close(servers[1]);
}

static void a_ban_ends_a_request_in_progress(void **state)
{
    open_rig("", "");
    expect_only_the_banned_transfer_to_end("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
}

static void a_ban_ends_a_tunnel(void **state)
{
    open_rig("protocol: tcp", "");
    expect_only_the_banned_transfer_to_end("x");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_grpc_call_is_refused_by_its_status, content_close),
        cmocka_unit_test_teardown(open_and_new_connections_are_refused, content_close),
        cmocka_unit_test_teardown(a_limit_bans_the_client_of_a_proxy_but_not_the_proxy,
                                  content_close),
        cmocka_unit_test_teardown(a_mapped_address_has_the_limit_and_the_ban_of_its_ipv4_address,
                                  content_close),
        cmocka_unit_test_teardown(a_dry_run_bans_no_client, content_close),
        cmocka_unit_test_teardown(a_failure_limit_bans_a_client, content_close),
        cmocka_unit_test_teardown(a_ban_ends_a_request_in_progress, content_close),
        cmocka_unit_test_teardown(a_ban_ends_a_tunnel, content_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
