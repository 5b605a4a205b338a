#include <stdlib.h>
#include <string.h>

#include "base/hash/random.h"
#include "dataplane/cache/arena_priv.h"
#include "tests/test.h"

#define SIZE  (1U << 20)
#define SLOTS 500U

static struct arena arena;

static int set_up(void **state)
{
    arena_init(&arena, malloc(SIZE), SIZE);
    return 0;
}

static int tear_down(void **state)
{
    arena_close(&arena);
    free(arena.memory);
    return 0;
}

static void an_allocation_costs_its_size_and_a_header(void **state)
{
    static const struct {
        uint64_t size, footprint;
    } cases[] = {{0, 16}, {1, 16}, {8, 16}, {9, 24}, {1000, 1008}, {1001, 1016}, {SIZE - 8, SIZE}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        void *allocation = arena_allocate(&arena, cases[i].size);
        assert_int_equal(arena_footprint(allocation), cases[i].footprint);
        assert_int_equal(arena.free_bytes, SIZE - cases[i].footprint);
        assert_ptr_equal(arena_at(&arena, arena_offset(&arena, allocation)), allocation);
        arena_free(&arena, allocation);
    }
    assert_null(arena_allocate(&arena, SIZE - 7));
    assert_null(arena_allocate(&arena, UINT64_MAX));
}

static void a_freed_block_serves_the_same_size_in_a_full_arena(void **state)
{
    void *first = arena_allocate(&arena, 1234);
    assert_non_null(arena_allocate(&arena, arena_largest(&arena)));
    assert_int_equal(arena_largest(&arena), 0);
    arena_free(&arena, first);
    assert_ptr_equal(arena_allocate(&arena, 1234), first);
}

static void blocks_never_overlap_and_merge_into_one(void **state)
{
    struct {
        uint8_t *data;
        uint64_t size;
    } slots[SLOTS] = {0};
    struct random random = random_from_seed(1);
    uint64_t used = 0;
    for (uint32_t step = 0; step < 50000 + SLOTS; step++) {
        uint64_t i = step < 50000 ? random_below(&random, SLOTS) : step - 50000;
        if (slots[i].data) {
            for (uint64_t at = 0; at < slots[i].size; at += 7)
                assert_int_equal(slots[i].data[at], (uint8_t)i);
            used -= arena_footprint(slots[i].data);
            arena_free(&arena, slots[i].data);
            slots[i].data = NULL;
        } else if (step < 50000) {
            uint64_t size = 1 + random_below(&random, UINT64_C(2) << random_below(&random, 16));
            slots[i].data = arena_allocate(&arena, size);
            assert_true(slots[i].data || size > arena_largest(&arena));
            if (!slots[i].data)
                continue;
            slots[i].size = step % 4 ? size : random_below(&random, size);
            arena_shrink(&arena, slots[i].data, slots[i].size);
            if (step % 3 == 0 && slots[i].size >= 64) {
                uint64_t front = 16 + (random_below(&random, slots[i].size / 16) * ARENA_UNIT);
                slots[i].data = arena_shrink_front(&arena, slots[i].data, front);
                slots[i].size -= front;
            }
            memset(slots[i].data, (uint8_t)i, slots[i].size);
            used += arena_footprint(slots[i].data);
        }
        assert_int_equal(arena.free_bytes, SIZE - used);
    }
    assert_int_equal(arena_largest(&arena), SIZE - ARENA_UNIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_allocation_costs_its_size_and_a_header, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_freed_block_serves_the_same_size_in_a_full_arena, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(blocks_never_overlap_and_merge_into_one, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
