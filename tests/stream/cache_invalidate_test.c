// An unsafe request invalidates a URL, whichever route, listener or scheme has stored it.
#include "tests/test.h"

#include "tests/stream/cache_trace.h"

#define FRESH        "200\nCache-Control: max-age=600"
#define STORED       "1< 200\nCache-Status: *stored"
#define STORE(get)   "1> GET " get, "a< GET *", "a> " FRESH "\n\nold", STORED
#define MISS(get)    "1> GET " get, "a< GET *", "a> 200\n\nnew", "1< 200\n\nnew"
#define POST(target) "2> POST " target, "a< POST *", "a> 200", "2< 200"
#define REST         "  - {name: rest, backend: app}"
#define TRUSTING     "trusted-proxies: [127.0.0.1/32],"
#define GRPC         "\nContent-Type: application/grpc"
#define HTTPS        "\nX-Forwarded-Proto: https"

// NOLINTBEGIN(bugprone-suspicious-missing-comma): steps are joined from macros
// clang-format off
static const struct cache_trace traces[] = {
    {"the other scheme", .listener = TRUSTING, .over_tcp = true,
     .steps = {STORE("/a" HTTPS), POST("/a"), MISS("/a" HTTPS),
               STORE("/b"), POST("/b" HTTPS), MISS("/b")}},
    {"a key with the forwarding headers of the request", .listener = TRUSTING, .over_tcp = true,
     .steps = {STORE("/a\nX-Forwarded-Host: x"), STORE("/a"), POST("/a\nX-Forwarded-Host: x"),
               MISS("/a\nX-Forwarded-Host: x"), MISS("/a")}},
    {"a route whose condition the request does not meet",
     .route = "headers: [{name: X-A}], cache: {key: {ignore-query-params: [u]}}", .more = REST,
     .steps = {STORE("/a\nX-A: 1"), POST("/a?u=1"), MISS("/a\nX-A: 1")}},
    {"a route after the one of the request",
     .route = "headers: [{name: X-A}], cache: on",
     .more = "  - {name: rest, backend: app, cache: on}",
     .steps = {STORE("/a"), POST("/a\nX-A: 1"), MISS("/a")}},
    {"a Location on another route",
     .route = "paths: [/items/*], cache: on", .more = REST,
     .steps = {STORE("/items/1"), STORE("/items/2"),
               "2> POST /new", "a< POST /new", "a> 201\nLocation: /items/1", "2< 201\n!Cache-*",
               MISS("/items/1"), "1> GET /items/2", "1< 200\n\nold"}},
    {"a request without a route", .listener = "backend: app,", .route = "methods: [GET], cache: on",
     .steps = {STORE("/a"), POST("/a"), MISS("/a")}},
    {"a gRPC call invalidates nothing, unless the server takes it for something else",
     .steps = {STORE("/a"), "2> POST /a" GRPC, "a< POST *", "a> 200" GRPC "\ngrpc-status: 0",
               "2< 200", "1> GET /a", "1< 200\n\nold", POST("/a" GRPC), MISS("/a")}},
    {"another listener",
     .listener = "request-headers: [{name: X-A, value: b}],", .has_other_listener = true,
     .steps = {STORE("/a"), "9> POST /a", "a< POST /a\n!X-A*", "a> 200", "9< 200", MISS("/a")}},
};
// clang-format on
// NOLINTEND(bugprone-suspicious-missing-comma)

int main(void)
{
    return trace_run_all(traces, COUNT_OF(traces), 1);
}
