#include "tests/test.h"

#include <stdlib.h>

#include "base/number.h"
#include "base/os/clock.h"
#include "base/resolver/record_set.h"

static uint64_t now_ns;

// Each letter is a record. Answers are a second apart.
static void answer(struct record_set *set, const char *letters, uint32_t count, uint32_t ttl_s)
{
    struct dns_record records[32];
    for (uint32_t i = 0; i < count; i++)
        records[i] = (struct dns_record){.port = (uint16_t)letters[i]};
    qsort(records, count, sizeof(*records), dns_record_compare);
    assert_true(record_set_update(set, records, count, ttl_s, now_ns += NANOSECONDS_PER_SECOND));
}

static void replay(struct record_set *set, const char *answers)
{
    for (uint32_t size = 0; *answers; answers += size + (answers[size] == ' ')) {
        size = (uint32_t)strcspn(answers, " ");
        answer(set, answers, size, 60);
    }
}

static const char *live(const struct record_set *set)
{
    static char text[32];
    memset(text, 0, sizeof(text));
    for (uint32_t i = 0; i < set->count; i++) {
        if (!set->entries[i].gone)
            text[strlen(text)] = (char)set->entries[i].record.port;
    }
    return text;
}

static void a_record_leaves_when_several_answers_lack_it(void **state)
{
    static const char *const rows[][2] = {
        {"abc ab ab", "abc"},
        {"abc ab ab ab", "ab"},
        {"abc ab abc ab ab ab", "ab"}, // a restart is no sample
        {"a b b b a a a", "a"},        // neither is a failover and its reversal
        {"a b c d e f a b c d e f", "abcdef"},
        {"a b a b b b b b", "ab"},
        {"a b a b b b b b b", "b"},
        {"a b c d e f g h i j", "cdefghij"},
        {"a b b b a a a b b b a a a b b b", "ab"}, // samples from a cache
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct record_set set = {.count = 0};
        replay(&set, rows[i][0]);
        assert_string_equal(live(&set), rows[i][1]);
        record_set_clear(&set);
    }
}

static void a_cached_sample_counts_once(void **state)
{
    struct record_set set = {.count = 0};
    replay(&set, "a b a b");
    for (uint32_t ttl_s = 59; ttl_s > 0; ttl_s--)
        answer(&set, "b", 1, ttl_s);
    assert_string_equal(live(&set), "ab");
    record_set_clear(&set);
}

static void answer_three(struct record_set *set, char *letters, unsigned *seed)
{
    for (size_t i = 0; i < 3; i++) {
        size_t other = i + ((size_t)rand_r(seed) % (strlen(letters) - i));
        char letter = letters[other];
        letters[other] = letters[i];
        letters[i] = letter;
    }
    answer(set, letters, 3, 0);
}

static void random_samples_lose_only_the_record_that_left(void **state)
{
    struct record_set set = {.count = 0};
    char all[] = "abcdefghijkl";
    char rest[] = "bcdefghijkl";
    unsigned seed = 1;
    for (int i = 0; i < 500; i++) {
        uint32_t before = set.live;
        answer_three(&set, all, &seed);
        assert_true(set.live >= before);
    }
    assert_int_equal(set.live, 12);
    for (int i = 0; i < 33; i++)
        answer_three(&set, rest, &seed);
    assert_string_equal(live(&set), "bcdefghijkl");
    record_set_clear(&set);
}

static void a_pool_takes_no_single_record_for_a_sample(void **state)
{
    static const char *const rows[] = {"a b a b a b b b", "a b b b a a a b b b a a a b b b"};
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct record_set set = {.delay_ns = NANOSECONDS_PER_SECOND};
        replay(&set, rows[i]);
        assert_string_equal(live(&set), "b");
        assert_false(set.sampled);
        record_set_clear(&set);
    }
}

static void samples_add_at_most_30_seconds_to_the_delay(void **state)
{
    struct record_set set = {.delay_ns = 2ULL * NANOSECONDS_PER_SECOND};
    replay(&set, "ab cd ab cd");
    for (uint32_t seconds = 1; seconds <= 32; seconds++) {
        assert_string_equal(live(&set), "abcd");
        answer(&set, "cd", 2, 60 - seconds);
    }
    assert_string_equal(live(&set), "cd");
    record_set_clear(&set);
}

static void an_outage_does_not_use_up_the_delay(void **state)
{
    struct record_set set = {.delay_ns = NANOSECONDS_PER_SECOND};
    replay(&set, "ab cd ab cd");
    now_ns += 600ULL * NANOSECONDS_PER_SECOND;
    replay(&set, "cd");
    assert_string_equal(live(&set), "abcd");
    record_set_clear(&set);
}

static void an_unseen_record_needs_as_many_answers_as_a_seen_one(void **state)
{
    static const char *const rows[] = {"ab ab", "ab cd ab cd ab"};
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct record_set set = {.delay_ns = NANOSECONDS_PER_SECOND};
        replay(&set, rows[i]);
        assert_true(record_set_is_learning(&set));
        replay(&set, "ab");
        assert_false(record_set_is_learning(&set));
        record_set_clear(&set);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pool_takes_no_single_record_for_a_sample),
        cmocka_unit_test(samples_add_at_most_30_seconds_to_the_delay),
        cmocka_unit_test(an_outage_does_not_use_up_the_delay),
        cmocka_unit_test(an_unseen_record_needs_as_many_answers_as_a_seen_one),
        cmocka_unit_test(a_record_leaves_when_several_answers_lack_it),
        cmocka_unit_test(a_cached_sample_counts_once),
        cmocka_unit_test(random_samples_lose_only_the_record_that_left),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
