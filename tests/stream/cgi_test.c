// FastCGI and uWSGI through a worker, with servers that do what real ones rarely do.
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "dataplane/stream/http/date.h"
#include "tests/stream/call.h"
#include "tests/stream/content.h"

#define FASTCGI "connections: {protocol: fastcgi}"
#define A       "servers: [{name: a, address: %/a}], "

static int client, server;

static void configure(const char *backend)
{
    rig_configure(&rig,
                  RIG_HEAD
                  "backends: [{name: app, %s}]\nlisteners: [{name: web, address: %%/web}]\n"
                  "routes: [{name: r, backend: app, cgi: {script: /}, "
                  "buffering: {request: off, response: off}}]\n",
                  backend);
}

static uint32_t begin(const char *request)
{
    struct call call = call_begin(&rig, request);
    client = call.client;
    server = call.server;
    return call.which;
}

static void end(void)
{
    close(client);
    close(server);
}

// Sends a record of output, and optionally FCGI_END_REQUEST, in one write.
static void reply(const char *output, bool ends)
{
    uint8_t bytes[512] = {1, 6, 0, 1, 0, (uint8_t)strlen(output)};
    const uint8_t last[16] = {1, 3, 0, 1, 0, 8};
    uint8_t *at = mempcpy(mempcpy(bytes + 8, output, bytes[5]), last, ends ? sizeof(last) : 0);
    assert_int_equal(send(server, bytes, (size_t)(at - bytes), MSG_NOSIGNAL), at - bytes);
}

static void the_date_is_current_unless_the_application_sets_it(void **state)
{
    configure(A FASTCGI);
    for (int i = 0; i < 3; i++) {
        rig_clock_skip_ms(5000);
        int64_t before_s = (int64_t)(clock_realtime_ms() / 1000), date_s;
        begin(GET);
        reply(i < 2 ? "\nok" : "Date: Thu, 01 Jan 1970 00:00:00 GMT\n\nok", true);
        assert_int_equal(content_read(client), 200);
        assert_true(http_date_parse(span_of_string(content_header("Date")), before_s, &date_s));
        assert_in_range(date_s, i < 2 ? before_s - 1 : 0, i < 2 ? clock_realtime_ms() / 1000 : 0);
        end();
    }
}

static void the_cgi_header_becomes_an_http_one(void **state)
{
    static const struct {
        const char *output;
        long status;
    } rows[] = {
        {"A: b\n\nok", 200},
        {"\r\nok", 200},
        {"Location: /x\r\n\r\nok", 302},
        {"Location: /x\r\nstatus: 201\r\n\r\nok", 201},
        {"HTTP/2.0 404 Gone\r\n\r\nok", 404},
        {"Transfer-Encoding: chunked\r\n\r\nok", 200},
        {"Content-Length: 2\r\n\r\nok and more", 200},
        {"Status: 20\r\n\r\nok", 502},
        {"Status: 101\r\n\r\nok", 502},
        {"Status: 200 a\rb: c\r\n\r\nok", 502},
        {"no header\r\n\r\nok", 502},
        {"A: b\r\n", 502},
        {"", 502},
    };
    configure(A FASTCGI);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        begin(GET);
        reply(rows[i].output, true);
        assert_int_equal(content_read(client), rows[i].status);
        assert_non_null(strstr(content_header("Date"), " GMT"));
        if (rows[i].status == 502)
            content_expect_error("Bad Gateway");
        else
            assert_string_equal(received.body, "ok");
        assert_string_equal(content_header("Status"), "");
        rig_await_end(server);
        end();
    }
}

static void only_the_last_record_completes_a_response(void **state)
{
    configure(A FASTCGI);
    for (int completes = 0; completes < 2; completes++) {
        begin(GET);
        reply("A: b\r", false);
        rig_settle(&rig);
        reply("\n\r\nok", false);
        assert_int_equal(content_read_head(client), 200);
        rig_hear(client, "2\r\nok\r\n");
        if (completes) {
            reply("", true);
            rig_hear(client, "0\r\n\r\n");
        } else {
            shutdown(server, SHUT_WR);
            rig_await_end(client);
        }
        end();
    }
    begin(GET);
    reply("Content-Length: 3\r\n\r\nok", false);
    assert_int_equal(content_read_head(client), 200);
    rig_hear(client, "ok");
    reply("", true);
    rig_await_end(client);
    end();
}

static void a_connection_is_reused_only_after_the_last_record(void **state)
{
    configure(A "max-connections: 1, connections: {protocol: fastcgi, fastcgi-keep-conn: on}");
    begin(GET);
    reply("\nok", true);
    assert_int_equal(content_read(client), 200);
    rig_say(client, GET);
    rig_hear_some(server);
    reply("Status: 204\n\n", false);
    assert_int_equal(content_read(client), 204);
    rig_await_end(server);
    end();
}

static void uwsgi_gets_a_held_back_body_and_can_upgrade(void **state)
{
    configure(A "connections: {protocol: uwsgi}");
    begin("PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n");
    assert_int_equal(content_read_head(client), 100);
    rig_relay(client, server, "up");
    end();
    begin("GET / HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n");
    rig_say(server, "HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\ndown");
    assert_int_equal(content_read_head(client), 101);
    rig_hear(client, "down");
    rig_relay(client, server, "up");
    end();
}

static void the_modifier_is_the_first_byte(void **state)
{
    configure(A "connections: {protocol: uwsgi, uwsgi-modifier1: 5}");
    client = rig_request(&rig, GET);
    server = rig_accept(&rig, NULL);
    rig_hear(server, "\5");
    end();
}

static void fill_listen_queue(void)
{
    const struct transport_address address = transport_address_local("a");
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(listen(rig.servers[0], 0), 0);
    assert_int_equal(connect(fd, &address.socket.any, address.size), 0);
    close(fd);
}

static void requests_wait_in_order_for_a_full_listen_queue(void **state)
{
    configure(A "connections: {protocol: fastcgi, connect-timeout: 5ms}");
    fill_listen_queue();
    int clients[3];
    for (int i = 0; i < 3; i++) {
        clients[i] = rig_request(&rig, GET);
        rig_outlast_ms(&rig, 10);
    }
    close(rig_accept(&rig, NULL));
    for (int i = 0; i < 3; i++) {
        client = clients[i];
        server = rig_accept(&rig, NULL);
        rig_hear_some(server);
        reply("\nok", true);
        assert_int_equal(content_read(client), 200);
        end();
    }
}

static void the_wait_ends_at_the_timeout(void **state)
{
    configure(A "timeout: 20ms, connections: {protocol: fastcgi, connect-timeout: 5ms}");
    fill_listen_queue();
    assert_int_equal(content_fetch("GET /", ""), 504);
}

static void the_timeout_of_a_route_covers_the_queue_and_the_script(void **state)
{
    rig_change_to(&rig,
                  RIG_HEAD "backends: [{name: app, " A "timeout: 5s, " FASTCGI "}]\n"
                           "listeners: [{name: web, address: %/web}]\n"
                           "routes: [{name: r, backend: app, cgi: {script: /}, timeout: 1h}]");
    fill_listen_queue();
    client = rig_request(&rig, GET);
    rig_outlast_ms(&rig, 11000);
    close(rig_accept(&rig, NULL));
    server = rig_accept(&rig, NULL);
    rig_hear_some(server);
    rig_outlast_ms(&rig, 6000);
    reply("\nok", true);
    assert_int_equal(content_read(client), 200);
    end();
}

static void a_waiting_request_moves_to_another_server(void **state)
{
    configure("servers: [{name: a, address: %/a}, {name: b, address: %/b}], balancer: round-robin, "
              "connections: {protocol: fastcgi, connect-timeout: 200ms}");
    const int listening = rig.servers[0];
    for (int i = 0; i < 4; i++) {
        if (i == 2) {
            fill_listen_queue();
            rig.servers[0] = -1; // rig_accept() leaves it full
        }
        begin("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\nx");
        reply("\nok", true);
        assert_int_equal(content_read(client), 200);
        end();
    }
    rig.servers[0] = listening;
}

static void a_missing_socket_fails_over(void **state)
{
    configure(
        "servers: [{name: a, address: %/none}, {name: b, address: %/b, priority: 1}], " FASTCGI);
    assert_int_equal(begin(GET), 1);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(the_cgi_header_becomes_an_http_one),
        CONTENT_TEST(the_date_is_current_unless_the_application_sets_it),
        CONTENT_TEST(only_the_last_record_completes_a_response),
        CONTENT_TEST(a_connection_is_reused_only_after_the_last_record),
        CONTENT_TEST(uwsgi_gets_a_held_back_body_and_can_upgrade),
        CONTENT_TEST(the_modifier_is_the_first_byte),
        CONTENT_TEST(requests_wait_in_order_for_a_full_listen_queue),
        CONTENT_TEST(the_wait_ends_at_the_timeout),
        CONTENT_TEST(the_timeout_of_a_route_covers_the_queue_and_the_script),
        CONTENT_TEST(a_waiting_request_moves_to_another_server),
        CONTENT_TEST(a_missing_socket_fails_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
