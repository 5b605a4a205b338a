// The forecast's rule, as a table of histories.
#include "dataplane/stream/cache/forecast.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash/siphash.h"
#include "tests/test.h"

// clang-format off
#define STATED  {.evidence = EVIDENCE_STATED_LIFETIME}
#define GUESSED {.evidence = EVIDENCE_GUESSED_LIFETIME, .is_slow = true}
#define BY_304  {.evidence = EVIDENCE_STATED_LIFETIME, .is_unstored = true}
#define QUICK   {.evidence = EVIDENCE_UNCACHEABLE}
#define FAILED  {.evidence = EVIDENCE_ERROR}
#define SLOW    {.evidence = EVIDENCE_UNCACHEABLE, .is_slow = true}
#define AWAITED {.evidence = EVIDENCE_UNCACHEABLE, .is_slow = true, .was_awaited = true}
#define NEWS    {100, "h/news/#/story/", STATED}

// In a URL, `#` is the number of the response.
static const struct history {
    struct {
        uint32_t count;
        const char *url;
        struct forecast_lesson lesson;
    } responses[3];
    const char *url;
    struct forecast expected;
} histories[] = {
    {{{1, "h/d/a.js", STATED}}, "h/d/a.js", {.is_likely = true, .is_proven = true}},
    {{{1, "h/d/a.js", STATED}}, "h/d/a.js?x/y.z", {.is_likely = true}},
    {{{1, "h/d/a.js", STATED}}, "h/d/b.c.js", {.is_likely = true}},
    {{{1, "h/d/a.js", STATED}}, "h/d/a.css", {0}},
    {{{1, "h/d/a.js", STATED}}, "h/d/e/a.js", {0}},
    {{{9, "h/d/#", GUESSED}}, "h/d/1", {.is_likely = true, .is_proven = true}},
    {{{9, "h/d/#", GUESSED}}, "h/d/new", {0}},
    {{NEWS, {1, "h/feed", BY_304}}, "h/feed", {.is_likely = true, .is_proven = true}},
    // A new directory uses the site's score.
    {{NEWS}, "h/news/new/story/", {.is_likely = true}},
    {{NEWS}, "other/news/new/story/", {0}},
    {{{100, "h/news/#", STATED}}, "h/blog/new", {.is_likely = true}},
    // Quick exceptions do not outweigh it.
    {{NEWS, {20, "h/news/new/story", QUICK}}, "h/news/new/story/", {.is_likely = true}},
    {{NEWS, {20, "h/news/new/story", QUICK}}, "h/news/new/story", {.is_suspect = true}},
    {{NEWS, {500, "h/api/#", QUICK}}, "h/news/new/story/", {.is_likely = true}},
    {{NEWS, {500, "h/api/#", QUICK}}, "h/api/new", {0}},
    {{{100, "h/p?#", STATED}, {1, "h/p?me", QUICK}}, "h/p?new", {.is_likely = true}},
    {{NEWS, {1, "h/report/a", SLOW}}, "h/news/new/story/", {.is_likely = true}},
    {{{1, "h/a.ts", STATED}, {9, "h/#.ts", FAILED}}, "h/8.ts",
     {.is_likely = true, .is_suspect = true}},
    {{NEWS, {3, "h/result", FAILED}}, "h/result", {.is_likely = true, .is_suspect = true}},
    // Slow ones end it.
    {{NEWS, {1, "h/poll/#/", SLOW}}, "h/poll/new/", {0}},
    {{NEWS, {2, "h/poll/#/wait", SLOW}}, "h/poll/new/wait", {0}},
    {{NEWS, {1, "h/poll/#/wait", AWAITED}, {15, "h/#/a", STATED}}, "h/poll/new/wait", {0}},
    {{NEWS, {1, "h/poll/#/wait", AWAITED}, {20, "h/#/a", STATED}}, "h/new/a", {.is_likely = true}},
    // A known long poll does not affect its neighbours again.
    {{{1, "h/poll?#", AWAITED}, {4, "h/#", STATED}, {9, "h/poll?#", AWAITED}}, "h/new",
     {.is_likely = true}},
    {{{1, "h/poll?#", AWAITED}, {50, "h/#", STATED}}, "h/poll?new", {.is_suspect = true}},
    {{{9, "h/a", STATED}, {1, "h/a", QUICK}}, "h/a", {.is_likely = true}},
};
// clang-format on

static struct forecast_subject subject_of(const char *url, uint32_t number, bool has_credentials)
{
    char text[64];
    const char *mark = strchr(url, '#');
    if (mark)
        (void)snprintf(text, sizeof(text), "%.*s%u%s", (int)(mark - url), url, number, mark + 1);
    else
        (void)snprintf(text, sizeof(text), "%s", url);
    const struct cache_key key = {
        .text = span_of_string(text),
        .hash = siphash24((struct siphash_key){.k0 = 1}, text, strlen(text)),
        .target_at = (uint16_t)strcspn(text, "/"),
        .target_end = (uint16_t)strlen(text),
    };
    return forecast_subject_of(&key, "route", has_credentials);
}

static void each_history_has_its_forecast(void **unused)
{
    for (size_t row = 0; row < COUNT_OF(histories); row++) {
        const struct history *history = &histories[row];
        struct forecast_table *table = calloc(1, sizeof(*table));
        for (size_t i = 0; i < COUNT_OF(history->responses); i++) {
            for (uint32_t number = 0; number < history->responses[i].count; number++) {
                struct forecast_subject subject =
                    subject_of(history->responses[i].url, number, false);
                forecast_learn(table, &subject, history->responses[i].lesson);
            }
        }
        struct forecast_subject subject = subject_of(history->url, 0, false);
        struct forecast got = forecast_get(table, &subject);
        if (memcmp(&got, &history->expected, sizeof(got)) != 0)
            fail_msg("row %zu, %s: likely %d, proven %d, suspect %d", row, history->url,
                     got.is_likely, got.is_proven, got.is_suspect);
        subject = subject_of(history->url, 0, true);
        assert_false(forecast_get(table, &subject).is_likely);
        free(table);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_history_has_its_forecast)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
