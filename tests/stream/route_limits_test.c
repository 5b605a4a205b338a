// The body limit and the upgrade timeout, which a route can override.
#include <unistd.h>

#include "tests/stream/content.h"
#include "tests/test.h"

#define UPGRADE "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n"

static void a_route_lowers_or_raises_the_body_limit(void **unused)
{
    content_configure("limits: {max-body-size: 5B},",
                      "{name: s, paths: [/small], backend: app, max-body-size: 2B},"
                      "{name: l, paths: [/large], backend: app, max-body-size: 8B},"
                      "{name: r, backend: app}");
    assert_int_equal(content_fetch("POST /small", "Content-Length: 3\r\n"), 413);
    assert_int_equal(content_fetch("POST /small", "Transfer-Encoding: chunked\r\n\r\n3\r\nabc"),
                     413);
    assert_int_equal(content_fetch("POST /other", "Content-Length: 6\r\n"), 413);
    assert_int_equal(content_fetch("POST /large", "Content-Length: 9\r\n"), 413);
    int client =
        rig_request(&rig, "POST /large HTTP/1.1\r\nHost: h\r\nContent-Length: 8\r\n\r\n12345678");
    int server = rig_accept(&rig, NULL);
    content_read(server);
    assert_string_equal(received.body, "12345678");
    close(server);
    close(client);
}

// Returns the client's end of an upgraded connection.
static int upgrade(const char *listener, const char *route, int *server)
{
    content_configure("", route);
    int client = rig_request(&rig, "GET / HTTP/1.1\r\nHost: h\r\n");
    // A short `idle-timeout` must not close the connection before its request has begun.
    while (content_count(STREAM_RECEIVED, 0) == 0)
        usleep(1000);
    content_configure(listener, route);
    rig_say(client, UPGRADE);
    *server = rig_accept(&rig, NULL);
    content_read(*server);
    rig_say(*server, "HTTP/1.1 101 \r\n" UPGRADE);
    assert_int_equal(content_read_head(client), 101);
    return client;
}

static void an_upgraded_connection_outlives_the_idle_timeout(void **unused)
{
    int server, client = upgrade("limits: {idle-timeout: 20ms, upgrade-idle-timeout: 1h},",
                                 "{name: r, backend: app}", &server);
    rig_hear_end(rig_connect(&rig));
    rig_relay(server, client, "still open");
    close(server);
    close(client);
}

static void a_route_overrides_the_upgrade_timeout(void **unused)
{
    int server;
    rig_hear_end(upgrade("limits: {upgrade-idle-timeout: 1h},",
                         "{name: r, backend: app, upgrade-idle-timeout: 50ms}", &server));
    close(server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(a_route_lowers_or_raises_the_body_limit),
        CONTENT_TEST(an_upgraded_connection_outlives_the_idle_timeout),
        CONTENT_TEST(a_route_overrides_the_upgrade_timeout),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
