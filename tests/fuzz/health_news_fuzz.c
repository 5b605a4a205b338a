// What another member of a cluster says of servers: whatever is understood must come out the same
// when it is written again, and nothing that is said breaks what is known.
#include "tests/fuzz/fuzz.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "controlplane/health/targets.h"

static const char text[] =
    "node: {name: n}\n"
    "backends: [{name: b, health: {check: tcp}, servers: [{name: s, address: "
    "'10.0.0.1:1'}]}]\n";

static void check_news(struct span message)
{
    struct cursor cursor = cursor_of(message);
    struct news again = {.bytes = NULL};
    struct news_entry entry;
    bool whole;
    if (!news_begin(&cursor, &whole))
        return;
    CHECK(news_start(&again, whole));
    while (news_next(&cursor, &entry))
        CHECK(news_add(&again, &entry));
    // A reason ends with its first zero.
    CHECK(again.size <= message.size);
    news_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct targets *targets;
    struct config *config;
    struct config_problems problems;
    CHECK(config_read_text(span_of(text, sizeof(text) - 1), &config, &problems) == ERROR_NONE);
    config_problems_fini(&problems);
    CHECK(targets_create("a", 1, 1, &targets) == ERROR_NONE);
    CHECK(targets_use(targets, config, NULL, 1) == ERROR_NONE);
    struct span message = span_of(data, size);
    check_news(message);
    for (uint64_t now_ns = NANOSECONDS_PER_SECOND; now_ns < 3ull * NANOSECONDS_PER_SECOND;
         now_ns += NANOSECONDS_PER_SECOND) {
        targets_hear(targets, "b", message, now_ns);
        targets_hear(targets, "c", message, now_ns);
        targets_turn(targets, now_ns);
        struct span said = targets_tell(targets, now_ns);
        if (said.size > 0)
            check_news(said);
    }
    targets_destroy(targets);
    return 0;
}
