#include "controlplane/simulator/simulator.h"

#include "base/hash/random.h"
#include "tests/test.h"

#define SIZE ((uint64_t)WORKLOAD_DEFAULT_SIZE)

static void request(struct workload *workload, uint64_t object)
{
    const struct workload_request one = {.key = (object + 1) * 0xd6e8feb86659fd93ULL};
    assert_int_equal(workload_add(workload, one), ERROR_NONE);
}

// Object i is requested with a probability near 1 / i.
static uint64_t zipf(struct random *random, uint32_t bits)
{
    uint64_t octave = 1ULL << random_below(random, bits);
    return octave + random_below(random, octave);
}

static uint64_t hits(const struct workload *workload, enum cache_policy_kind kind, uint64_t objects)
{
    struct simulation result;
    assert_int_equal(simulate_policy(workload, kind, objects * SIZE, &result), ERROR_NONE);
    return result.hits;
}

static uint64_t belady_hits(const struct workload *workload, uint64_t objects)
{
    struct simulation result;
    assert_int_equal(simulate_belady(workload, objects * SIZE, &result), ERROR_NONE);
    return result.hits;
}

// Returns when an object is next requested after `at` (step 1), or was last before it (step -1).
static uint32_t distance(const struct workload *workload, uint32_t object, uint32_t at, int step)
{
    uint32_t count = 0;
    for (; at < workload->request_count && workload->requests[at] != object; at += (uint32_t)step)
        count++;
    return count;
}

// Evicts the most distant object: Belady's algorithm with step 1, and exact LRU with step -1.
static uint64_t model_hits(const struct workload *workload, uint32_t objects, int step)
{
    uint32_t stored[128], count = 0;
    uint64_t found = 0;
    for (uint32_t at = 0; at < workload->request_count; at++) {
        uint32_t slot = 0, furthest = 0;
        while (slot < count && stored[slot] != workload->requests[at])
            slot++;
        found += slot < count;
        count += slot == count && count < objects;
        for (uint32_t i = 0, end = slot == objects ? objects : 0; i < end; i++) {
            uint32_t away = distance(workload, stored[i], at, step);
            slot = away > furthest ? i : slot;
            furthest = away > furthest ? away : furthest;
        }
        stored[slot] = workload->requests[at];
    }
    return found;
}

static void belady_and_lru_match_their_models(void **unused)
{
    for (uint32_t objects = 1; objects <= 128; objects = 2 * objects + 1) {
        struct random random = random_from_seed(objects);
        struct workload workload = {0};
        for (uint32_t i = 0; i < 3000; i++)
            request(&workload, zipf(&random, 9));
        uint64_t best = belady_hits(&workload, objects), lru = model_hits(&workload, objects, -1);
        assert_int_equal(best, model_hits(&workload, objects, 1));
        // Hits of one tick have no order among them.
        assert_in_range(hits(&workload, CACHE_POLICY_LRU, objects), lru - 15, lru + 15);
        for (enum cache_policy_kind kind = 0; kind < CACHE_POLICY_KINDS; kind++)
            assert_true(hits(&workload, kind, objects) <= best);
        workload_fini(&workload);
    }
}

static void other_policies_beat_lru_on_zipf_with_scans(void **unused)
{
    struct random random = random_from_seed(1);
    struct workload workload = {0};
    for (uint32_t i = 0; i < 200000; i++)
        request(&workload, i % 10000 < 8000 ? zipf(&random, 16) : (1U << 20) + i);
    uint64_t lru = hits(&workload, CACHE_POLICY_LRU, 1000);
    for (enum cache_policy_kind kind = 0; kind < CACHE_POLICY_KINDS; kind++)
        assert_true(kind == CACHE_POLICY_LRU || hits(&workload, kind, 1000) > lru * 105 / 100);
    workload_fini(&workload);
}

static void every_policy_forgets_what_was_popular(void **unused)
{
    struct random random = random_from_seed(2);
    struct workload workload = {0};
    for (uint64_t i = 0; i < 200000; i++)
        request(&workload, i / 50000 * 1000 + random_below(&random, 800));
    for (enum cache_policy_kind kind = 0; kind < CACHE_POLICY_KINDS; kind++)
        assert_true(hits(&workload, kind, 1000) > 160000);
    workload_fini(&workload);
}

#define COMBINED(request, rest) "192.0.2.1 - - [01/Jan/2026:00:00:00 +0000] \"" request "\" " rest

static void lines_of_each_format_are_read(void **unused)
{
    static const struct {
        const char *line;
        enum workload_line kind;
        uint32_t size;
    } rows[] = {
        {"/a\n", LINE_REQUEST, 0},
        {"\xef\xbb\xbf/a\t12\r\n", LINE_REQUEST, 12},
        {"/a,12", LINE_REQUEST, 12},
        {"1700000000.5 /a 12 other columns", LINE_REQUEST, 12},
        {"1;/a;99999999999999999999999", LINE_REQUEST, UINT32_MAX},
        {COMBINED("GET /a HTTP/1.1", "200 12 \"-\" \"curl\""), LINE_REQUEST, 12},
        {COMBINED("HEAD /a HTTP/1.1", "304 -"), LINE_REQUEST, 0},
        {"{\"method\":\"GET\",\"path\":\"/a\",\"status\":404,\"sent_bytes\":12}", LINE_REQUEST, 12},
        {"{\"method\":null,\"status\":0,\"sent_bytes\":0}", LINE_UNCACHEABLE, 0},
        {COMBINED("POST /\\\" HTTP/1.1", "200 12"), LINE_UNCACHEABLE, 0},
        {COMBINED("GET /a HTTP/1.1", "502 12"), LINE_UNCACHEABLE, 0},
        {" \r\n", LINE_BLANK, 0},
        {"# key size", LINE_BLANK, 0},
        {"key,size", LINE_UNREADABLE, 0},
        {"{\"status\":", LINE_UNREADABLE, 0},
        {"[now] \"GET /a\\", LINE_UNREADABLE, 0},
    };
    struct workload_request first, other;
    workload_parse_line(span_of_string("/a"), &first);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        assert_int_equal(workload_parse_line(span_of_string(rows[i].line), &other), rows[i].kind);
        assert_true(rows[i].kind != LINE_REQUEST ||
                    (other.key == first.key && other.size == rows[i].size));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(belady_and_lru_match_their_models),
        cmocka_unit_test(other_policies_beat_lru_on_zipf_with_scans),
        cmocka_unit_test(every_policy_forgets_what_was_popular),
        cmocka_unit_test(lines_of_each_format_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
