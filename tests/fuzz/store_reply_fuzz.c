// Replies of the rate-limit store, from their bytes to the table. The first byte of the input is
// the size of the slices in which the rest arrives.
#include "base/os/clock.h"
#include "dataplane/stream/filter/rate_limit/limiter/store_priv.h"
#include "tests/fuzz/fuzz.h"

#define NOW_NS (UINT64_C(1234567) * NANOSECONDS_PER_MILLISECOND)

// Whatever the store claims, a total never gives units back, and counts only once.
static void merge(const struct limit_algorithm *algorithm, const struct limit_usage *usage)
{
    const struct limit_policy policy = limit_policy_complete((struct limit_policy){
        .algorithm = algorithm, .count = 9, .burst = 9, .period_ns = 60 * NANOSECONDS_PER_SECOND});
    struct limit_decision before;
    struct limit_decision after;
    uint64_t state = algorithm->take(&policy, 0, 1, NOW_NS, &before);
    state = algorithm->merge(&policy, state, usage, NOW_NS);
    algorithm->take(&policy, state, 0, NOW_NS, &after);
    CHECK(after.remaining <= before.remaining);
    CHECK(algorithm->merge(&policy, state, usage, NOW_NS) == state);
}

static void read_result(struct span text)
{
    struct store_result result;
    if (!store_result_parse(text, &result))
        return;
    CHECK(strlen(result.cursor) < STORE_CURSOR_SIZE);
    for (struct store_total total; store_result_next(&result, &total);) {
        merge(&limit_token_bucket, &total.usage);
        merge(&limit_leaky_bucket, &total.usage);
        merge(&limit_fixed_window, &total.usage);
        merge(&limit_sliding_window, &total.usage);
    }
    CHECK(result.totals.size == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct store_reader reader = {0};
    enum store_reply_type type = STORE_REPLY_INCOMPLETE;
    struct span text = {0};
    for (size_t at = 1; at < size && type == STORE_REPLY_INCOMPLETE; at += data[0] + 1U)
        type =
            store_reader_feed(&reader, span_of(data + at, min_u64(data[0] + 1U, size - at)), &text);
    CHECK(text.size <= size);
    if (type == STORE_REPLY_STRING)
        read_result(text);
    store_reader_clear(&reader);
    return 0;
}
