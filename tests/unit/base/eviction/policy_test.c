// What every policy guarantees. Hit ratios are tested through the simulator.
#include "base/eviction/policy.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash/random.h"
#include "tests/test.h"

#define OBJECTS  2000U
#define CAPACITY (1U << 20)

struct object {
    struct cache_node node;
    uint32_t size; // 0: not stored
};

static struct object objects[OBJECTS];

static struct cache_policy *create(enum cache_policy_kind kind, uint64_t capacity)
{
    size_t size = cache_policy_size(kind, capacity);
    assert_true(size % 64 == 0 && size <= 8192 + capacity / 125);
    void *memory = aligned_alloc(64, size);
    assert_non_null(memory);
    memset(objects, 0, sizeof(objects));
    return cache_policy_init(memset(memory, 0, size), kind, capacity);
}

static void insert(struct cache_policy *policy, uint32_t index, uint32_t size)
{
    objects[index].size = size;
    cache_policy_insert(policy, &objects[index].node, index, size);
}

// Returns the victim's size.
static uint32_t evict(struct cache_policy *policy)
{
    struct object *victim = (struct object *)cache_policy_evict(policy);
    assert_non_null(victim);
    uint32_t size = victim->size;
    assert_int_not_equal(size, 0);
    victim->size = 0;
    return size;
}

static uint64_t random_step(struct cache_policy *policy, struct random *random, uint64_t used)
{
    uint32_t index = (uint32_t)random_below(random, 1 + random_below(random, OBJECTS));
    uint32_t size = 1 + (uint32_t)random_below(random, 1U << random_below(random, 17));
    struct object *object = &objects[index], *other = &objects[random_below(random, OBJECTS)];
    uint64_t action = random_below(random, 10);
    if (object->size == 0) {
        while (used + size > CAPACITY)
            used -= evict(policy);
        insert(policy, index, size);
        return used + size;
    }
    if (action > 1 || other->size > 0) {
        cache_policy_hit(policy, &object->node);
        return used;
    }
    used -= object->size;
    object->size = 0;
    if (action == 0) {
        cache_policy_remove(policy, &object->node);
        return used;
    }
    cache_policy_replace(policy, &object->node, &other->node, size);
    other->size = size;
    return used + size;
}

static void every_object_leaves_exactly_once(void **unused)
{
    for (enum cache_policy_kind kind = 0; kind < CACHE_POLICY_KINDS; kind++) {
        struct cache_policy *policy = create(kind, CAPACITY);
        struct random random = random_from_seed(kind);
        uint64_t used = 0;
        // The clock wraps around during the run.
        for (uint32_t step = 0; step < 200000; step++) {
            if (step % 40000 == 1)
                policy->tick += 0x3fffff00;
            used = random_step(policy, &random, used);
            assert_int_equal(policy->bytes[0] + policy->bytes[1] + policy->bytes[2], used);
        }
        while (used > 0)
            used -= evict(policy);
        assert_null(cache_policy_evict(policy));
        free(policy);
    }
}

static void a_new_version_keeps_the_hits_of_the_old(void **unused)
{
    for (enum cache_policy_kind kind = 0; kind < CACHE_POLICY_KINDS; kind++) {
        struct cache_policy *policy = create(kind, 10000);
        for (uint32_t i = 0; i < 10; i++)
            insert(policy, i, 1000);
        for (uint32_t i = 0; i < 5; i++)
            cache_policy_hit(policy, &objects[0].node);
        cache_policy_replace(policy, &objects[0].node, &objects[10].node, 1000);
        objects[10].size = 1000;
        for (uint32_t i = 0; i < 5; i++)
            evict(policy);
        assert_int_equal(objects[10].size, 1000);
        free(policy);
    }
}

// Without a bound, one eviction would visit every object of a cache in which all had a hit.
static void an_eviction_visits_few_objects(void **unused)
{
    for (enum cache_policy_kind kind = 0; kind < CACHE_POLICY_KINDS; kind++) {
        struct cache_policy *policy = create(kind, (uint64_t)OBJECTS * 1000);
        static struct cache_link before[OBJECTS];
        for (uint32_t i = 0; i < OBJECTS; i++)
            insert(policy, i, 1000);
        for (uint32_t i = 0; i < OBJECTS; i++) {
            cache_policy_hit(policy, &objects[i].node);
            before[i] = objects[i].node.link;
        }
        evict(policy);
        uint32_t changed = 0;
        for (uint32_t i = 0; i < OBJECTS; i++)
            changed += before[i].next != objects[i].node.link.next ||
                       atomic_load(&objects[i].node.hits) != 1;
        assert_in_range(changed, 1, 300);
        free(policy);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_object_leaves_exactly_once),
        cmocka_unit_test(a_new_version_keeps_the_hits_of_the_old),
        cmocka_unit_test(an_eviction_visits_few_objects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
