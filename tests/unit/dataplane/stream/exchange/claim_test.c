#include "dataplane/stream/exchange/claim.h"

#include "base/hash/random.h"
#include "tests/test.h"

#define LIMIT_BYTES (32U << 20)
#define CLAIM_BYTES 16000U
#define CLAIMS_MAX  (LIMIT_BYTES / CLAIM_BYTES)

static struct memory_usage usage;
static struct claims claims;
static struct claim granted[CLAIMS_MAX];

static void reset(void)
{
    usage = (struct memory_usage){.limit_bytes = LIMIT_BYTES};
    claims = (struct claims){.usage = &usage, .secret = 0x9e3779b97f4a7c15};
    for (uint32_t i = 0; i < CLAIMS_MAX; i++)
        granted[i] = (struct claim){.kibibytes = 0};
}

static enum claim_verdict acquire(struct claim *claim, uint32_t client, uint32_t route,
                                  uint32_t backend)
{
    const struct ip_address address = ip_from_v4(&client);
    return claim_acquire(
        &claims, claim,
        &(struct claim_request){
            .client = &address, .route = route, .backend = backend, .reserved_bytes = CLAIM_BYTES});
}

// Each row lets requests differ in some ways, until one is refused. A newcomer that differs in
// another way is still admitted.
static void no_group_takes_everything(void **state)
{
    static const struct {
        uint32_t clients, routes, backends, percent;
        uint32_t other_client, other_route, other_backend;
    } rows[] = {
        {1, 1, 1, 62, 1000, 0, 0},     {1, 1, 1, 62, 0, 1000, 0},     {100, 1, 1, 75, 0, 1000, 0},
        {1, 100, 100, 80, 1000, 0, 0}, {100, 100, 1, 83, 0, 0, 1000},
    };
    for (size_t row = 0; row < COUNT_OF(rows); row++) {
        reset();
        uint32_t i = 0;
        while (acquire(&granted[i], i % rows[row].clients, i % rows[row].routes,
                       i % rows[row].backends) == CLAIM_GRANTED)
            i++;
        assert_in_range(usage.used_bytes * 100 / LIMIT_BYTES, rows[row].percent - 2,
                        rows[row].percent);
        assert_int_equal(acquire(&granted[i], rows[row].other_client, rows[row].other_route,
                                 rows[row].other_backend),
                         CLAIM_GRANTED);
    }
}

static void the_limit_holds_and_everything_is_returned(void **state)
{
    struct random random = random_from_seed(1);
    uint32_t at_limit = 0;
    reset();
    for (uint32_t step = 0; step < 100000; step++) {
        struct claim *claim = &granted[random_below(&random, CLAIMS_MAX)];
        uint32_t group = (uint32_t)random_below(&random, 100000);
        if (step % 64 == 0)
            claim_release(&claims, claim);
        else if (step % 64 == 1 && claim->kibibytes > 0)
            claim_reduce(&claims, claim, claim->reserved_bytes / 2);
        else
            at_limit += acquire(claim, group, group, group) == CLAIM_EXCEEDS_LIMIT;
        assert_true(usage.used_bytes < LIMIT_BYTES);
    }
    assert_true(at_limit > 0);
    for (uint32_t i = 0; i < CLAIMS_MAX; i++)
        claim_release(&claims, &granted[i]);
    assert_true(usage.used_bytes == 0 && usage.reserved_bytes == 0 && usage.transfers == 0);
    assert_true(span_is_zero(span_of(claims.kibibytes, sizeof(claims.kibibytes))));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_group_takes_everything),
        cmocka_unit_test(the_limit_holds_and_everything_is_returned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
