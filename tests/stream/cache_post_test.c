// Responses to POST that the cache may reuse for GET (RFC 9110 section 9.3.3).
#include "tests/test.h"

#include "tests/stream/cache_trace.h"

#define OWN(rest) "200\nCache-Control: max-age=600\nContent-Location: /a" rest
#define POST      "1> POST /a", "a< POST /a"
#define STORED    "Cache-Status: weir; fwd=method*stored"
#define MISS      "2> GET /a", "a< GET /a", "a> 200\n\nfetched", "2< 200\n\nfetched"

// The steps join literals on purpose.
// NOLINTBEGIN(bugprone-suspicious-missing-comma)
// clang-format off
static const struct cache_trace traces[] = {
    {"the response replaces the stored one, but answers no POST",
     .steps = {"1> GET /a", "a< GET /a", "a> " OWN("\n\nold"), "1< 200",
               POST, "a> " OWN("\n\nposted"), "1< 200\n" STORED "\n\nposted",
               "2> GET /a", "2< 200\nCache-Status: weir; hit*\n\nposted",
               POST, "a> 200", "1< 200\n!" STORED, MISS}},
    {"an empty body is stored",
     .steps = {POST, "a> " OWN(""), "1< 200\n" STORED,
               "2> GET /a", "2< 200\nContent-Length: 0\nCache-Status: weir; hit*"}},
    {"a response for another URL is not stored",
     .steps = {POST, "a> " OWN("b\n\nposted"), "1< 200\n!" STORED, MISS}},
    {"a truncated body is not stored",
     .steps = {POST, "a( " OWN("\nContent-Length: 9"), "a+ half", "1( 200",
               "1- half", "a.", "1!", MISS}},
    {"a purge covers the request in flight",
     .route = "cache: {purge-from: 127.0.0.1}", .over_tcp = true,
     .steps = {POST, "2> PURGE /a", "2< 200", "a> " OWN("\n\nposted"), "1< 200\n!" STORED, MISS}},
};
// clang-format on
// NOLINTEND(bugprone-suspicious-missing-comma)

int main(void)
{
    return trace_run_all(traces, COUNT_OF(traces), 1);
}
