// The cache on routes with `authentication`. The origin is also the authentication server.
#include "tests/test.h"

#include "tests/stream/cache_trace.h"

#define ENTRIES                                                             \
    "authentication: [{name: sso, forward: {backend: app, path: /auth}},\n" \
    "                 {name: other, forward: {backend: app, path: /other}}]"
#define WITH(cache) "authentication: [sso], cache: " cache
#define PER_USER    WITH("{key: {user: on}}")
#define SHARED      WITH("{share-authenticated: on}")

#define FRESH        "200\nCache-Control: max-age=600"
#define PUBLIC       "200\nCache-Control: public, max-age=600"
#define SWR          "200\nCache-Control: max-age=60, stale-while-revalidate=600\nAge: 70"
#define STATUS(text) "\nCache-Status: weir; " text
#define ANN          "Remote-User: ann"
#define BOB          "Remote-User: bob"

#define ADMIT(identity)     "f< GET /auth", "f> 200\n" identity
#define ASK(identity)       "1> GET /a\nAuthorization: Basic eA==\nCookie: s=1", ADMIT(identity)
#define FETCHED(head, body) "a< GET /a", "a> " head "\n\n" body, "1< 200\n\n" body
#define HIT(body)           "1< 200" STATUS("hit*") "\n\n" body
#define BYPASSED(reason) \
    "a< GET /a", "a> " PUBLIC "\n\nown", "1< 200" STATUS("fwd=bypass*detail=" reason) "\n\nown"

#define KEYS                                                                                \
    "authentication: [{name: keys, api-key: {file: /dev/null, from: ['header:X-Customer', " \
    "'query:k']}}]"
#define REROUTE  "  - {name: front, reroute: {path: /a}}\n"
#define PAGE     "  - {name: page, backend: app, esi: on, authentication: [sso]}\n"
#define FRAGMENT "paths: /a, internal: on, esi: on, "
#define INCLUDES(headers)                                 \
    "1> GET /page\n" headers, ADMIT(ANN), "b< GET /page", \
        "b> 200\nSurrogate-Control: content=\"ESI/1.0\"\n\n<esi:include src='/a'/>"
#define NOT_STORED(reason) "a> " FRESH "\n\nown", "1< 200" STATUS("*detail=" reason) "\n\nown"

// NOLINTBEGIN(bugprone-suspicious-missing-comma): steps are joined from macros
// clang-format off
static const struct cache_trace traces[] = {
    {"by default nothing is stored or served", .more = ENTRIES,
     .steps = {"1> GET /a", FETCHED(PUBLIC, "open"), "reload " WITH("on"),
               ASK(ANN), BYPASSED("authenticated"), ASK(ANN), BYPASSED("authenticated"),
               "1> POST /a\n\nx", ADMIT(ANN), "a< POST /a", "a- x",
               "a> " PUBLIC "\nContent-Location: /a\n\nown", "1< 200\n!Cache-Status:*stored*"}},
    {"each user has objects", .more = ENTRIES, .route = PER_USER,
     .steps = {ASK(ANN), FETCHED(FRESH "\nVary: Remote-User", "ann"),
               ASK(BOB), FETCHED(FRESH, "bob"),
               "1> GET /a\nCookie: s=2", ADMIT(ANN), HIT("ann"), ASK(BOB), HIT("bob"),
               ASK("X-None: 1"), BYPASSED("no-identity"),
               "1> GET /a", "f< GET /auth", "f> 401", "1< 401"}},
    {"users of two entries differ", .more = ENTRIES,
     .route = "authentication: [sso, other], cache: {key: {user: on}}",
     .steps = {ASK(ANN), FETCHED(FRESH, "first"),
               "1> GET /a", "f< GET /auth", "f> 401", "f< GET /other", "f> 200\n" ANN,
               FETCHED(FRESH, "second"), ASK(ANN), HIT("first")}},
    {"clients with the same claims share objects", .more = ENTRIES,
     .route = WITH("{key: {claims: [groups]}}"),
     .steps = {ASK(ANN "\nRemote-Groups: x,y"), FETCHED(FRESH, "xy"),
               ASK(BOB "\nRemote-Groups: x, y"), HIT("xy"),
               ASK(BOB "\nRemote-Groups: x"), FETCHED(FRESH, "x"),
               ASK(BOB), BYPASSED("no-identity")}},
    {"reloads do not mix open, shared and personal objects", .more = ENTRIES, .route = SHARED,
     .steps = {ASK(ANN), FETCHED(PUBLIC, "shared"), ASK(BOB), HIT("shared"),
               "reload cache: on", "1> GET /a", FETCHED(PUBLIC, "open"),
               "reload " PER_USER, ASK(ANN), FETCHED(PUBLIC, "ann"),
               "reload " SHARED, ASK(ANN), HIT("shared")}},
    {"a response that varies by the user is not shared", .more = ENTRIES, .route = SHARED,
     .steps = {ASK(ANN), "a< GET /a", "a> " PUBLIC "\nVary: Remote-User\n\nann",
               "1< 200" STATUS("*detail=vary-client"), ASK(BOB), FETCHED(FRESH, "bob")}},
    {"an identity header in the key has the value that the server gets", .more = ENTRIES,
     .route = WITH("{share-authenticated: on, key: {headers: [Remote-User]}}"),
     .steps = {ASK(ANN), FETCHED(FRESH, "ann"), ASK(BOB), FETCHED(FRESH, "bob"),
               ASK(ANN), HIT("ann")}},
    {"a credential that Weir has not checked is still personal", .more = ENTRIES, .route = SHARED,
     .steps = {"1> GET /a\nX-Api-Key: 1", ADMIT(ANN), "a< GET /a", "a> " FRESH,
               "1< 200" STATUS("*detail=credential-header")}},
    {"a header that any login reads is a credential on an open route", .more = KEYS,
     .steps = {"1> GET /a\nX-Customer: 1", "a< GET /a", NOT_STORED("credential-header"),
               "1> GET /a\nx.customer: 1", "a< GET /a", NOT_STORED("credential-header"),
               "1> GET /a\nX-Other: 1", FETCHED(FRESH, "open"), "1> GET /a", HIT("open")}},
    {"so is a parameter that a rerouted request keeps from the key", .more = REROUTE KEYS,
     .route = "paths: /a, cache: {key: {query: drop}}",
     .steps = {"1> GET /b?k=1", "a< GET /a", NOT_STORED("authorization"),
               "1> GET /b?j=1", FETCHED(FRESH, "open"), "1> GET /b", HIT("open")}},
    {"an authentication server may read any header of a fragment", .more = PAGE ENTRIES,
     .route = FRAGMENT "cache: {cookies: strip}",
     .steps = {INCLUDES("X-Badge: 1"), "a< GET /a", "a> " FRESH "\n\none", "1< 200\n\none",
               INCLUDES("Cookie: s=1"), "a< GET /a", "a> " FRESH "\n\nall", "1< 200\n\nall",
               INCLUDES("Cookie: s=2"), "1< 200\n\nall"}},
    {"only requests of one user share a fetch", .more = ENTRIES,
     .route = WITH("{key: {user: on}, wait-timeout: 1h}"),
     .steps = {ASK(ANN), "a< GET /a\n" ANN, "2> GET /a", ADMIT(ANN), "waiting 1",
               "3> GET /a", ADMIT(BOB), "b< GET /a\n" BOB, "b> " FRESH "\n\nbob", "3< 200\n\nbob",
               "a> " FRESH "\n\nann", "1< 200\n\nann", "2< 200" STATUS("*collapsed*") "\n\nann"}},
    {"a refresh is made as the user", .more = ENTRIES, .route = PER_USER,
     .steps = {ASK(ANN), FETCHED(SWR, "old"), ASK(ANN), "1< 200\n\nold", "1.", "clients 0",
               "a< GET /a\nAuthorization: Basic eA==\nCookie: s=1\n" ANN,
               "a( " FRESH "\nContent-Length: 3", "a+ new", "a!",
               ASK(ANN), HIT("new"), ASK(BOB), FETCHED(FRESH, "bob")}},
    {"PURGE and unsafe methods reach the objects of all users", .more = ENTRIES, .over_tcp = true,
     .route = WITH("{key: {user: on}, purge-from: 127.0.0.1}"),
     .steps = {ASK(ANN), FETCHED(FRESH, "1"), "1> PURGE /a", ADMIT("X-None: 1"), "1< 200",
               ASK(ANN), FETCHED(FRESH, "2"),
               "1> DELETE /a", ADMIT(BOB), "a< DELETE /a", "a> 200", "1< 200",
               ASK(ANN), FETCHED(FRESH, "3")}},
    {"an unsafe method invalidates a shared object", .more = ENTRIES, .route = SHARED,
     .steps = {ASK(ANN), FETCHED(FRESH, "1"),
               "1> DELETE /a", ADMIT(BOB), "a< DELETE /a", "a> 200", "1< 200",
               ASK(ANN), FETCHED(FRESH, "2")}},
};
// clang-format on
// NOLINTEND(bugprone-suspicious-missing-comma)

int main(void)
{
    return trace_run_all(traces, COUNT_OF(traces), 1);
}
