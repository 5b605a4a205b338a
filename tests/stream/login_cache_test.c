// The table of remembered logins, against a model of what it was told.
#include "dataplane/stream/filter/auth/login_cache.h"

#include <stdio.h>

#include "base/hash/random.h"
#include "tests/test.h"

static void add(struct login_cache *cache, uint32_t user, size_t claim_size, uint64_t until_ns)
{
    static const char filler[8000];
    static struct identity_builder builder;
    char name[16];
    snprintf(name, sizeof(name), "%u", user);
    assert_true(identity_begin(&builder, span_of_string(name)));
    identity_add(&builder, span_of_string("filler"), span_of(filler, claim_size));
    struct identity *identity = identity_finish(&builder);
    login_cache_add(cache, login_cache_key(cache, 1, span_of_string(name)), identity, until_ns);
    identity_release(identity);
}

static bool has(struct login_cache *cache, uint32_t user, uint64_t scope, uint64_t now_ns)
{
    char name[16];
    snprintf(name, sizeof(name), "%u", user);
    struct identity *identity =
        login_cache_find(cache, login_cache_key(cache, scope, span_of_string(name)), now_ns);
    if (!identity)
        return false;
    assert_true(span_equal(identity_user(identity), span_of_string(name)));
    identity_release(identity);
    return true;
}

static void a_login_is_found_only_in_its_scope_and_lifetime(void **unused)
{
    static uint64_t until_ns[200];
    struct login_cache cache = {.slots = NULL};
    struct random random = random_from_seed(1);
    for (uint64_t now_ns = 1; now_ns < 5000; now_ns++) {
        uint32_t user = (uint32_t)random_below(&random, 200);
        assert_int_equal(has(&cache, user, 1, now_ns), now_ns < until_ns[user]);
        assert_false(has(&cache, user, 2, now_ns));
        if (random_below(&random, 3) == 0) {
            until_ns[user] = now_ns + random_below(&random, 1000);
            add(&cache, user, 0, until_ns[user]);
        }
    }
    login_cache_fini(&cache);
}

static void the_memory_has_a_limit(void **unused)
{
    const uint32_t users = 3000, claim_size = 8000;
    struct login_cache cache = {.slots = NULL};
    for (uint32_t user = 0; user < users; user++) {
        add(&cache, user, claim_size, UINT64_MAX);
        assert_true(has(&cache, user, 1, 0));
    }
    uint32_t kept = 0;
    for (uint32_t user = 0; user < users; user++)
        kept += has(&cache, user, 1, 0);
    assert_in_range(kept, 2000, LOGINS_BYTES_MAX / claim_size);
    login_cache_fini(&cache);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_login_is_found_only_in_its_scope_and_lifetime),
        cmocka_unit_test(the_memory_has_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
