// Requests whose Authorization signs their headers, through a route that caches and compresses.
#include "tests/test.h"

#include "tests/stream/cache_body.h"

#define SIGNED "\nAuthorization: AWS4-HMAC-SHA256 SignedHeaders=host;range, Signature=1"
#define GZIP   "\nAccept-Encoding: gzip"
#define IF_2   "\nIf-None-Match: \"2\""
#define OBJECT "\nCache-Control: public, max-age=600\nETag: \"1\"\nContent-Type: text/plain"
#define STALE  OBJECT "\nAge: 700"
#define ROUTE  "cache: on, compression: {min-size: 1}"
#define HIT    "\nCache-Status: weir; hit*"
// The server gets exactly these conditions and this range.
#define PASSES(lines, absent) "1> GET /a" SIGNED lines, "a< GET /a" SIGNED lines absent
#define STORE(lines)          "1> GET /a", "a< GET /a", "a> 200" lines "\n\nbody", "1< 200"

// NOLINTBEGIN(bugprone-suspicious-missing-comma): steps are joined from macros
// clang-format off
static const struct cache_trace traces[] = {
    {"a signed request fills the cache and hits, and only a browser gets compression",
     .route = ROUTE,
     .steps = {PASSES(GZIP, ""), "a> 200" OBJECT "\n\nbody", "1< 200\n!Content-Encoding*\n\nbody",
               "1> GET /a" GZIP "\nAuthorization: Bearer a",
               "1< 200\nContent-Encoding: gzip\n!Content-Length*" HIT,
               "1> GET /a" GZIP SIGNED, "1< 200\nETag: \"1\"\nContent-Length: 4" HIT "\n\nbody",
               "1> GET /a" GZIP "\nAuthorization: SharedKey a:b", "1< 200" HIT "\n\nbody"}},
    {"it keeps its conditions and its range for an expired object",
     .route = ROUTE,
     .steps = {STORE(STALE), PASSES(IF_2, ""), "a( 304", "1< 304",
               PASSES("", "\n!If-*"), "a> 200" STALE "\n\nbody", "1< 200\n\nbody",
               PASSES("\nRange: bytes=1-2", "\n!If-*"),
               "a> 206" OBJECT "\nContent-Range: bytes 1-2/4\n\nod", "1< 206\n\nod",
               PASSES("\nRange: bytes=1-3", "\n!If-*"),
               "a> 206" OBJECT "\nContent-Range: bytes 1-3/4\n\nody", "1< 206\n\nody",
               "1> GET /a\nRange: bytes=2-3" SIGNED, "1< 206" HIT "\n\ndy"}},
    {"the route converts neither its conditions nor its method",
     .route = "cache: {convert-conditional: on, convert-head: on, wait-timeout: 1h}",
     .steps = {PASSES(IF_2, ""), "2> GET /a" SIGNED IF_2, "b< GET /a" IF_2,
               "3> HEAD /b" SIGNED, "c< HEAD /b"}},
    {"a write with a query invalidates the object, unless it is an unsigned POST",
     .route = ROUTE,
     .steps = {STORE(OBJECT), "1> POST /a?like", "a< POST /a?like", "a> 204", "1< 204",
               "1> GET /a", "1< 200" HIT,
               "1> PUT /a?X-Amz-Signature=1", "a< PUT *", "a> 204", "1< 204", STORE(OBJECT),
               "1> POST /a?uploadId=1" SIGNED, "a< POST *", "a> 204", "1< 204", STORE(OBJECT)}},
    {"only a signed write keeps a tag of Weir's",
     .route = ROUTE,
     .steps = {"1> PUT /a\nIf-Match: W/\"1-weir-gzip\"" SIGNED,
               "a< PUT /a\nIf-Match: W/\"1-weir-gzip\"",
               "2> PUT /a\nIf-Match: W/\"1-weir-gzip\"\nAuthorization: Basic YTpi",
               "b< PUT /a\nIf-Match: \"1\""}},
};
// clang-format on

#define PART(range, size)                                                                  \
    "a( 206\nCache-Control: public, max-age=600\nETag: \"1\"\nContent-Range: bytes " range \
    "/10485760\nContent-Length: " size

static void relay(uint64_t first, uint64_t end)
{
    struct sender sender;
    start_sending(&sender, 'a', first, end);
    PLAY("1( 206");
    assert_int_equal(read_bytes('1', first, end), end);
    pthread_join(sender.thread, NULL);
}

static void its_own_range_fills_missing_slices(void **unused)
{
    static const struct cache_trace trace = {.cache = "{memory: 16MiB}"};
    trace_open(&trace, 1);
    PLAY(PASSES("\nRange: bytes=1048576-2097151", ""), PART("1048576-2097151", "1048576"));
    relay(MIB, 2 * MIB);
    PLAY(PASSES("\nRange: bytes=1000-3000999" GZIP, "\n!If-*"), PART("1000-3000999", "3000000"));
    relay(1000, 3001000);
    PLAY("2> GET /a\nRange: bytes=262144-2883583" SIGNED, "2( 206" HIT);
    assert_int_equal(read_bytes('2', 262144, 2883584), 2883584);
    trace_close();
}

static void its_broken_download_is_continued_by_the_same_request(void **unused)
{
    static const struct cache_trace trace = {.cache = "{memory: 16MiB}"};
    struct sender sender;
    trace_open(&trace, 1);
    PLAY(PASSES("\nRange: bytes=0-2097151", ""), PART("0-2097151", "2097152"));
    send_range(trace_socket('a'), 0, 20000);
    PLAY("1( 206");
    uint64_t at = read_bytes('1', 0, 20000);
    PLAY("a.", "a< GET /a\nRange: bytes=0-2097151\n!If-*", PART("0-2097151", "2097152"));
    start_sending(&sender, 'a', 0, 2 * MIB);
    assert_int_equal(read_bytes('1', at, 2 * MIB), 2 * MIB);
    pthread_join(sender.thread, NULL);
    trace_close();
}

// NOLINTEND(bugprone-suspicious-missing-comma)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(its_own_range_fills_missing_slices),
        cmocka_unit_test(its_broken_download_is_continued_by_the_same_request),
    };
    return trace_run_all(traces, COUNT_OF(traces), 1) + cmocka_run_group_tests(tests, NULL, NULL);
}
