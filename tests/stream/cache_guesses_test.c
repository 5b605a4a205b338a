// Against a server that follows a seeded script, the cache changes only what a URL's own responses
// allow. Whatever other URLs have done, the server gets each other request with its conditions and
// sees its client leave, and the client gets the server's response.
#include "tests/test.h"

#include <stdio.h>
#include <string.h>

#include "base/hash/random.h"
#include "tests/stream/cache_trace.h"

#define SEEDS 4U
#define STEPS 120U
#define URLS  48U

#define STEP(...)                                        \
    do {                                                 \
        char step[512];                                  \
        (void)snprintf(step, sizeof(step), __VA_ARGS__); \
        trace_play(step);                                \
    } while (0)
#define PICK(array) ((array)[random_below(&dice, COUNT_OF(array))])

#define SHARED "Cache-Control: public, max-age=100000"
#define SIGNED "\nAuthorization: AWS4-HMAC-SHA256 SignedHeaders=host;if-none-match, Signature=1"

static const char *const conditions[] = {"", "\nIf-None-Match: \"0\"",
                                         "\nIf-Modified-Since: Sat, 01 Jan 2000 00:00:00 GMT"};
static const char *const logins[] = {
    "", "", "", "\nCookie: a=b", "\nAuthorization: Bearer a", "\nX-Api-Key: a", SIGNED};
static const char *const uncacheable[] = {"200\nCache-Control: private, max-age=600",
                                          "200\nCache-Control: no-store",
                                          "301\nLocation: /",
                                          "404",
                                          "404\nCache-Control: private",
                                          "429",
                                          "503"};

// What a URL's own responses allow.
static struct url {
    char target[32];
    bool is_page;    // it mostly states a lifetime; other URLs never do
    bool has_stated; // a lifetime
    uint32_t stored; // the body that is still fresh, or 0
} urls[URLS];

static struct random dice;
static uint32_t bodies;

static void respond_uncacheable(char server, char client)
{
    const char *head = PICK(uncacheable);
    STEP("%c> %s\n\n%u", server, head, ++bodies);
    STEP("%c< %.3s\n\n%u", client, head, bodies);
}

static void expect_request(char server, const struct url *url, const char *condition,
                           const char *login)
{
    bool may_drop = url->has_stated && strcmp(login, SIGNED) != 0;
    STEP("%c< GET %s%s%s", server, url->target, login,
         may_drop     ? ""
         : *condition ? condition
                      : "\n!If-*");
}

// A second client waits at most 5 s. Only an anonymous request may then outlive the first client.
static void add_second_client(const struct url *url, const char *login)
{
    const char *condition = PICK(conditions);
    STEP("2> GET %s%s%s", url->target, condition, login);
    rig_outlast_ms(&rig, 5100);
    expect_request('b', url, condition, login);
    respond_uncacheable('b', '2');
}

static void miss(struct url *url, const char *condition, const char *login)
{
    uint64_t action = random_below(&dice, 8);
    expect_request('a', url, condition, login);
    if (action == 0 || (action == 1 && *login))
        add_second_client(url, login);
    else if (action < 4)
        rig_outlast_ms(&rig, 300);
    if ((action == 1 || action == 2) && !url->has_stated) {
        STEP("1.");
        STEP("a!");
    } else if (!url->is_page || random_below(&dice, 8) == 0) {
        respond_uncacheable('a', '1');
    } else if (*condition && !url->has_stated && random_below(&dice, 2)) {
        STEP("a> 304\n" SHARED);
        STEP("1< 304");
        url->has_stated = true;
    } else {
        url->stored = ++bodies;
        url->has_stated = true;
        STEP("a> 200\n" SHARED "\nETag: \"%u\"\n\n%u", bodies, bodies);
        STEP("1< 200\n\n%u", bodies);
    }
}

static void visit(struct url *url)
{
    const char *condition = PICK(conditions), *login = PICK(logins);
    STEP("1> GET %s%s%s", url->target, condition, login);
    if (!url->stored) {
        miss(url, condition, login);
        return;
    }
    STEP("1< 200\n\n%u", url->stored);
    if (random_below(&dice, 2))
        return;
    STEP("1> DELETE %s", url->target);
    STEP("a< DELETE %s", url->target);
    STEP("a> 200");
    STEP("1< 200");
    url->stored = 0;
}

static void other_urls_only_delay_a_request(void **unused)
{
    static const struct cache_trace trace = {.route = "cache: on"};
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        dice = random_from_seed(seed);
        for (uint32_t i = 0; i < URLS; i++) {
            urls[i] = (struct url){.is_page = random_below(&dice, 4) > 0};
            (void)snprintf(urls[i].target, sizeof(urls[i].target), "/%u/%u?%u", i % 6, i / 12, i);
        }
        rig_clock_stop();
        trace_open(&trace, 1);
        for (uint32_t i = 0; i < STEPS; i++)
            visit(&PICK(urls));
        trace_close();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(other_urls_only_delay_a_request)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
