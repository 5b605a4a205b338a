// Rate limits with 1 and 64 workers. Clients of the rig's Unix socket all have the same address.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "tests/stream/content.h"
#include "tests/test.h"

#define OK_RESPONSE "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"

#define EIGHT "0,0,0,0,0,0,0,0,"
#define HEAD  "node: {name: test}\nstream: {cores: [%s], connections: 256, memory: 8MiB}\n"

static const char *cores = "0";

static int open_rig(void **unused)
{
    char text[512];
    snprintf(text, sizeof(text),
             HEAD "listeners: [{name: web, address: %%/web}]\n"
                  "routes: [{name: local, respond: {status: 200}}]\n",
             cores);
    rig_open_as(&rig, text);
    return 0;
}

// `listener` is keys, each followed by a comma. Paths below /server/ go to the server.
static void configure(const char *limits, const char *listener, const char *routes)
{
    rig_configure(&rig,
                  HEAD "rate-limits: [%s]\n"
                       "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
                       "listeners: [{%s name: web, address: %%/web, backend: app}]\n"
                       "routes: [%s {name: server, paths: [/server/*], backend: app},\n"
                       "         {name: local, respond: {status: 200}}]\n",
                  cores, limits, listener, routes);
}

static int send_request(const char *target, const char *headers)
{
    return rig_requestf(&rig, "GET %s HTTP/1.1\r\n%s%s\r\n", target,
                        strstr(headers, "Host:") ? "" : "Host: a\r\n", headers);
}

static long finish(int fd)
{
    long status = content_read_head(fd);
    close(fd);
    return status;
}

static long status_of(const char *target, const char *headers)
{
    return finish(send_request(target, headers));
}

static void await_remaining(const char *key, uint32_t remaining)
{
    RIG_AWAIT(rig_rate_limit_remaining(&rig, 0, key, false) == remaining);
}

static void responses_report_the_quota(void **unused)
{
    configure("{name: l, algorithm: fixed-window, rate: 2/d}", "rate-limits: l,", "");
    assert_int_equal(status_of("/", ""), 200);
    assert_non_null(strstr(received.head, "\r\nRateLimit: \"l\";r=1;t=86400\r\n"));
    assert_non_null(strstr(received.head, "\r\nRateLimit-Policy: \"l\";q=2;w=86400\r\n"));
    assert_null(strstr(received.head, "Retry-After"));
    configure("{name: l, algorithm: fixed-window, rate: 2/d, headers: refused}", "rate-limits: l,",
              "");
    assert_int_equal(status_of("/", ""), 200);
    assert_null(strstr(received.head, "RateLimit"));
    assert_int_equal(status_of("/", ""), 429);
    assert_non_null(strstr(received.head, "\r\nRetry-After: 86"));
    assert_non_null(strstr(received.head, "\r\nRateLimit: \"l\";r=0;t=86"));
    assert_int_equal(rig_rate_limit_remaining(&rig, 0, "", true), 2);
    assert_int_equal(status_of("/", ""), 200);
}

static void a_client_cannot_vary_the_last_value_of_a_header(void **unused)
{
    static const struct {
        const char *headers;
        long status;
    } requests[] = {
        {"X-Hops: 192.0.2.1\r\n", 200},
        {"X-Hops: 192.0.2.1, 192.0.2.2\r\n", 200},
        {"X-Hops: \"a,192.0.2.1\r\n", 429},
        {"X-Hops: b\r\nX-Hops: c, 192.0.2.1:4000\r\nX_Hops: d\r\n", 429},
        {"X-Hops: 2001:db8::1\r\n", 200},
        {"X-Hops: 2001:db8::2\r\n", 200},
        {"X-Hops: [2001:db8::3]:1\r\n", 200},
        {"X-Hops: [2001:db8::3]:2\r\n", 429},
        {"X-Hops: e,\r\n", 200},
        {"", 429},
    };
    configure("{name: l, key: 'last:X-Hops', rate: 1/d}", "rate-limits: l,", "");
    for (size_t i = 0; i < COUNT_OF(requests); i++)
        assert_int_equal(status_of("/", requests[i].headers), requests[i].status);
}

static void the_last_allowed_response_announces_the_next_request(void **unused)
{
    configure("{name: l, rate: 24/d, burst: 2}", "rate-limits: l,", "");
    assert_int_equal(status_of("/", ""), 200);
    assert_int_equal(status_of("/", ""), 200);
    const char *window = strstr(received.head, "\";r=0;t=");
    assert_non_null(window);
    assert_in_range(strtoul(window + strlen("\";r=0;t="), NULL, 10), 3000, 3600);
}

static void spellings_of_a_key_share_a_quota(void **unused)
{
    static const struct {
        const char *key, *text;
        const char *requests[3][2]; // the first, the same key, another key
    } cases[] = {
        {"host", "b", {{"/", "Host: b\r\n"}, {"/", "Host: B.:80\r\n"}, {"/", "Host: c\r\n"}}},
        {"path", "/a:b", {{"/a:b", ""}, {"/x/../a%3Ab?q", ""}, {"/a", ""}}},
        {"host", "[::1]", {{"/", "Host: [::1]\r\n"}, {"/", "Host: [0:0::01]:1\r\n"}, {"/", ""}}},
        {"host", "d", {{"/", "Host: d\r\n"}, {"/", "Host: d...\r\n"}, {"/", "Host: d.e\r\n"}}},
        {"path", "/b/c", {{"/b/c", ""}, {"///b%2F/c", ""}, {"/bc", ""}}},
        {"path", "/d/e", {{"/d/e", ""}, {"/D;x=1/e/", ""}, {"/d", ""}}},
        {"header:Authorization",
         "Bearer t",
         {{"/", "Authorization: Bearer t\r\n"},
          {"/", "Authorization: bEARER   t\r\n"},
          {"/", "Authorization: Bearer T\r\n"}}},
        {"header:Authorization",
         "Basic u",
         {{"/", "Authorization: Basic u\r\n"},
          {"/", "Authorization: basic\t u\r\n"},
          {"/", "Authorization: Basicu\r\n"}}},
        {"cookie:q",
         "v",
         {{"/", "Cookie: q=v\r\n"}, {"/", "Cookie: q=%22v%22\r\n"}, {"/", "Cookie: q=%22\r\n"}}},
        {"cookie:m",
         "v",
         {{"/", "Cookie: m=v\r\n"},
          {"/", "Cookie: m=1; m=v; m=2\r\n"},
          {"/", "Cookie: m=1; m=2; m=2\r\n"}}},
        {"header:A-B", "v", {{"/", "A-B: v\r\n"}, {"/", "A_B: v\r\n"}, {"/", "A0B: v\r\n"}}},
        {"header:E-F", "v", {{"/", "E-F: v\r\n"}, {"/", "E.F: v\r\n"}, {"/", "EF: v\r\n"}}},
        {"header:C-D",
         "v",
         {{"/", "C-D: v\r\n"}, {"/", "C-D: 1\r\nc_d: v\r\n"}, {"/", "C-D: 1\r\nC_D: 2\r\n"}}},
        {"header:R",
         "v",
         {{"/", "R: v\r\nR: v\r\n"}, {"/", "R: 1\r\nR: v\r\n"}, {"/", "R: 1\r\n"}}},
        {"query:r", "v", {{"/?r=1&r=v", ""}, {"/?r=&r=v&r=2", ""}, {"/?r=2", ""}}},
        {"cookie:r",
         "v",
         {{"/", "Cookie: r=v\r\n"}, {"/", "Cookie: r=1; %72=v\r\n"}, {"/", "Cookie: r=1\r\n"}}},
        {"header:K", "v", {{"/", "K: v\r\n"}, {"/x", "k:  v\r\n"}, {"/", "K: V\r\n"}}},
        {"cookie:k",
         "v",
         {{"/", "Cookie: k=v\r\n"}, {"/", "Cookie: a=1; k=\"%76\"\r\n"}, {"/", "Cookie: k=w\r\n"}}},
        {"query:k", "a b", {{"/?k=a+b", ""}, {"/?x=1&%6b=a%20b", ""}, {"/?k=a%2Bb", ""}}},
        {"query:a, query:b", "1 23", {{"/?a=1&b=23", ""}, {"/?b=23&a=1", ""}, {"/?a=12&b=3", ""}}},
        {"header:M", "(missing) ::", {{"/", ""}, {"/", "M:\r\n"}, {"/", "M: 1\r\n"}}},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        char limit[128];
        snprintf(limit, sizeof(limit), "{name: l, rate: 1/d, key: [%s]}", cases[i].key);
        configure(limit, "rate-limits: l,", "");
        for (size_t j = 0; j < 3; j++)
            assert_int_equal(status_of(cases[i].requests[j][0], cases[i].requests[j][1]),
                             j == 1 ? 429 : 200);
        assert_int_equal(rig_rate_limit_remaining(&rig, 0, cases[i].text, false), 0);
    }
}

static void a_request_with_too_many_values_is_refused(void **unused)
{
#define FOUR "n=1&n=2&n=3&n=4&"
    configure("{name: l, rate: 1/d, key: query:n}", "rate-limits: l,", "");
    assert_int_equal(status_of("/?" FOUR FOUR FOUR FOUR "n=5", ""), 429);
    assert_int_equal(status_of("/?" FOUR FOUR FOUR FOUR, ""), 200);
    assert_int_equal(status_of("/?n=3", ""), 429);
}

static void a_reload_changes_the_rate_and_keeps_the_count(void **unused)
{
    configure("{name: l, rate: 24/d, burst: 5}", "rate-limits: l,", "");
    for (int i = 0; i < 7; i++) {
        if (i == 2)
            configure("{name: l, rate: 240/d, burst: 5}", "rate-limits: l,", "");
        assert_int_equal(status_of("/", ""), i < 5 ? 200 : 429);
    }
}

static void overrides_and_missing_keys(void **unused)
{
    configure("{name: l, key: header:K, rate: 1/d, missing-key: allow,"
              " overrides: [{key: big one, rate: 3/h}]}",
              "rate-limits: l,", "");
    for (int i = 0; i < 4; i++) {
        assert_int_equal(status_of("/", ""), 200);
        assert_int_equal(status_of("/", "K: small\r\n"), i < 1 ? 200 : 429);
        assert_int_equal(status_of("/", "K: big one\r\n"), i < 3 ? 200 : 429);
    }
    assert_non_null(strstr(received.head, "\"l\";q=3;w=3600"));
    configure("{name: l, key: header:K, rate: 1/d, missing-key: shared}", "rate-limits: l,", "");
    assert_int_equal(status_of("/", ""), 200);
    assert_int_equal(status_of("/", ""), 429);
    assert_int_equal(rig_rate_limit_remaining(&rig, 0, "(missing)", false), 0);
}

static void a_refusal_uses_up_no_other_limit(void **unused)
{
    configure("{name: wide, rate: 10/d}, {name: narrow, rate: 7/d},"
              " {name: trial, rate: 1/d, dry-run: on}",
              "rate-limits: [trial, wide],",
              "{name: dear, paths: [/dear], respond: {status: 200}, rate-limits: [narrow, wide]},"
              "{name: dearer, paths: [/dearer], respond: {status: 200}, rate-limits: narrow},");
    for (int i = 0; i < 20; i++)
        assert_int_equal(status_of(i % 2 ? "/dear" : "/dearer", ""), i < 7 ? 200 : 429);
    assert_non_null(strstr(received.head, "RateLimit: \"narrow\";r=0"));
    assert_int_equal(rig_rate_limit_remaining(&rig, 0, "", false), 3);
    assert_int_equal(rig_rate_limit_remaining(&rig, 2, "", false), 0);
}

static void a_route_has_a_cost(void **unused)
{
    configure("{name: l, rate: 5/d}", "rate-limits: l,",
              "{name: dear, paths: [/dear], respond: {status: 200}, rate-limit-cost: 4},");
    assert_int_equal(status_of("/dear", ""), 200);
    assert_int_equal(status_of("/dear", ""), 429);
    assert_int_equal(status_of("/", ""), 200);
    assert_int_equal(status_of("/", ""), 429);
}

static void a_request_holds_its_place_across_a_reload(void **unused)
{
    const char *limit = "{name: l, algorithm: concurrent, max-concurrent: 1}";
    configure(limit, "rate-limits: l,", "");
    int client = send_request("/server/", "");
    int server = content_accept();
    configure(limit, "rate-limits: l,", "");
    assert_int_equal(status_of("/", ""), 429);
    assert_non_null(strstr(received.head, "\"l\";q=1;qu=\"concurrent-requests\"\r\n"));
    rig_say(server, OK_RESPONSE);
    assert_int_equal(finish(client), 200);
    await_remaining("", 1);
    assert_int_equal(status_of("/", ""), 200);
    close(server);
}

static void a_tunnel_keeps_only_the_places_that_count_tunnels(void **unused)
{
    const char *limits = "{name: l, algorithm: concurrent, max-concurrent: 2, count-tunnels: on},"
                         "{name: requests, algorithm: concurrent, max-concurrent: 1}";
    configure(limits, "rate-limits: [requests, l],", "");
    int clients[2], servers[2];
    for (uint32_t i = 0; i < 2; i++) {
        clients[i] = send_request("/server/", "Connection: upgrade\r\nUpgrade: x\r\n");
        servers[i] = content_accept();
        rig_say(servers[i], "HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n");
        assert_int_equal(content_read_head(clients[i]), 101);
        RIG_AWAIT(rig_rate_limit_remaining(&rig, 1, "", false) == 1);
    }
    configure(limits, "rate-limits: [requests, l],", "");
    assert_int_equal(status_of("/", ""), 429);
    for (uint32_t i = 0; i < 2; i++) {
        close(clients[i]);
        close(servers[i]);
        await_remaining("", i + 1);
    }
}

static void a_delayed_request_keeps_its_body(void **unused)
{
    uint64_t began_ns = clock_monotonic_ns();
    configure("{name: l, algorithm: leaky-bucket, rate: 5/s}", "rate-limits: l,", "");
    assert_int_equal(status_of("/", ""), 200);
    int client =
        rig_request(&rig, "POST /server/ HTTP/1.1\r\nHost: a\r\nContent-Length: 6\r\n\r\nabc");
    rig_settle(&rig); // the rest should arrive during the delay, but need not
    rig_say(client, "defGET / HTTP/1.1\r\nHost: a\r\n\r\n");
    int server = rig_accept(&rig, NULL);
    assert_true(clock_monotonic_ns() - began_ns >= 190 * NANOSECONDS_PER_MILLISECOND);
    content_read_head(server);
    rig_hear(server, "abcdef");
    rig_say(server, OK_RESPONSE);
    content_read_head(client);
    assert_int_equal(finish(client), 200);
    assert_true(clock_monotonic_ns() - began_ns >= 390 * NANOSECONDS_PER_MILLISECOND);
    close(server);
}

static void a_client_may_leave_while_it_is_delayed(void **unused)
{
    configure("{name: places, algorithm: concurrent, max-concurrent: 5},"
              " {name: l, algorithm: leaky-bucket, rate: 1/s, max-delay: 2s}",
              "rate-limits: [places, l],", "");
    assert_int_equal(status_of("/", ""), 200);
    close(send_request("/", ""));
    assert_int_equal(status_of("/", ""), 200);
    await_remaining("", 5);
}

static void too_long_a_delay_is_refused(void **unused)
{
    configure("{name: l, algorithm: leaky-bucket, rate: 1/h}", "rate-limits: l,", "");
    assert_int_equal(status_of("/", ""), 200);
    assert_int_equal(status_of("/", ""), 429);
}

static void a_tcp_listener_limits_connections(void **unused)
{
    configure("{name: l, key: address, algorithm: concurrent, max-concurrent: 1}",
              "protocol: tcp, rate-limits: l,", "");
    for (int round = 0; round < 2; round++) {
        int client = rig_connect(&rig);
        int server = rig_accept(&rig, NULL);
        int refused = rig_connect(&rig);
        rig_hear_end(refused);
        rig_relay(client, server, "hello");
        close(client);
        close(server);
        await_remaining("::", 1);
    }
}

static void a_sliding_counter_counts_its_own_refusals(void **unused)
{
    configure("{name: l, algorithm: sliding-counter, rate: 1/d}", "rate-limits: l,", "");
    for (int i = 0; i < 3; i++)
        assert_int_equal(status_of("/", ""), i == 0 ? 200 : 429);
    configure("{name: l, algorithm: sliding-counter, rate: 10/d}", "rate-limits: l,", "");
    assert_int_equal(status_of("/", ""), 200);
    assert_int_equal(rig_rate_limit_remaining(&rig, 0, "", false), 6);
}

static void idle_workers_return_their_credit(void **unused)
{
    static const char *const limits =
        "{name: l, algorithm: fixed-window, rate: 1000000/d},"
        " {name: places, algorithm: concurrent, max-concurrent: 100000}";
    for (uint32_t round = 1; round <= 3; round++) {
        configure(limits, "rate-limits: [l, places],", "");
        int client = rig_connect(&rig);
        for (int i = 0; i < 20; i++) {
            rig_say(client, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n");
            assert_int_equal(content_read_head(client), 200);
        }
        close(client);
    }
    await_remaining("", 1000000 - 60);
    RIG_AWAIT(rig_rate_limit_remaining(&rig, 1, "", false) == 100000);
}

#define WITH_RIG(test) cmocka_unit_test_setup_teardown(test, open_rig, content_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_RIG(responses_report_the_quota),
        WITH_RIG(the_last_allowed_response_announces_the_next_request),
        WITH_RIG(a_client_cannot_vary_the_last_value_of_a_header),
        WITH_RIG(spellings_of_a_key_share_a_quota),
        WITH_RIG(a_request_with_too_many_values_is_refused),
        WITH_RIG(a_reload_changes_the_rate_and_keeps_the_count),
        WITH_RIG(overrides_and_missing_keys),
        WITH_RIG(a_refusal_uses_up_no_other_limit),
        WITH_RIG(a_sliding_counter_counts_its_own_refusals),
        WITH_RIG(a_route_has_a_cost),
        WITH_RIG(a_request_holds_its_place_across_a_reload),
        WITH_RIG(a_tunnel_keeps_only_the_places_that_count_tunnels),
        WITH_RIG(a_delayed_request_keeps_its_body),
        WITH_RIG(a_client_may_leave_while_it_is_delayed),
        WITH_RIG(too_long_a_delay_is_refused),
        WITH_RIG(a_tcp_listener_limits_connections),
        WITH_RIG(idle_workers_return_their_credit),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    cores = EIGHT EIGHT EIGHT EIGHT EIGHT EIGHT EIGHT EIGHT;
    return failed + cmocka_run_group_tests(tests, NULL, NULL);
}
