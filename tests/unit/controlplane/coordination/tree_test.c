// The tree against a plain array: chance adds and removes, and both must hold the same in order.
#include "tests/test.h"

#include <stdbool.h>

#include "base/hash/random.h"
#include "controlplane/coordination/tree_priv.h"

#define NUMBERS 200u

struct number {
    uint32_t value;
    struct tree_node node;
};

static int order(const void *item, const void *other)
{
    uint32_t a = ((const struct number *)item)->value, b = ((const struct number *)other)->value;
    return (a > b) - (a < b);
}

// The nodes below one, whose levels must be those of an AA tree.
static uint32_t count_sound(const struct tree_node *node)
{
    if (!node)
        return 0;
    uint32_t left = node->left ? node->left->level : 0;
    uint32_t right = node->right ? node->right->level : 0;
    assert_int_equal(left, node->level - 1);
    assert_true(right == node->level || right == node->level - 1);
    if (right == node->level && node->right->right)
        assert_true(node->right->right->level < node->level);
    return 1 + count_sound(node->left) + count_sound(node->right);
}

static void holds(const struct tree *tree, const bool *there, uint32_t from)
{
    struct tree_walk walk;
    struct number wanted = {.value = from};
    struct number *found = tree_seek(tree, &wanted, &walk);
    for (uint32_t value = from; value < NUMBERS; value++) {
        if (!there[value])
            continue;
        assert_non_null(found);
        assert_int_equal(found->value, value);
        found = tree_next(&walk);
    }
    assert_null(found);
}

static void it_is_sorted_and_balanced_whatever_comes_and_goes(void **state)
{
    struct tree tree = {.offset = offsetof(struct number, node), .order = order};
    struct number numbers[NUMBERS];
    bool there[NUMBERS] = {false};
    uint32_t count = 0;
    struct random random = random_from_seed(1);
    for (uint32_t step = 0; step < 20000; step++) {
        uint32_t value = (uint32_t)random_below(&random, NUMBERS);
        numbers[value].value = value;
        assert_ptr_equal(tree_find(&tree, &numbers[value]), there[value] ? &numbers[value] : NULL);
        // It grows for a while, then shrinks.
        if (there[value] && (step / 1000 % 2 == 1 || value % 4 == 0)) {
            tree_remove(&tree, &numbers[value]);
            there[value] = false;
            count--;
        } else if (!there[value] && step / 1000 % 2 == 0) {
            tree_insert(&tree, &numbers[value]);
            there[value] = true;
            count++;
        }
        assert_int_equal(tree.count, count);
        if (step % 16 == 0) {
            assert_int_equal(count_sound(tree.root), count);
            holds(&tree, there, value);
        }
    }
}

static void nothing_is_before_null(void **state)
{
    struct tree tree = {.offset = offsetof(struct number, node), .order = order};
    struct tree_walk walk;
    assert_null(tree_seek(&tree, NULL, &walk));
    struct number numbers[] = {{.value = 7}, {.value = 3}};
    tree_insert(&tree, &numbers[0]);
    tree_insert(&tree, &numbers[1]);
    assert_ptr_equal(tree_seek(&tree, NULL, &walk), &numbers[1]);
    assert_ptr_equal(tree_next(&walk), &numbers[0]);
    assert_null(tree_next(&walk));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_sorted_and_balanced_whatever_comes_and_goes),
        cmocka_unit_test(nothing_is_before_null),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
