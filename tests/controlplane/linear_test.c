// The judge of histories is judged: by histories that are right or wrong for a reason, by a plain
// search through all orders of short ones, and by what a real register answers to many at once.
#include "tests/controlplane/linear.h"
#include "tests/test.h"

#include "base/hash/random.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

struct history {
    const char *why;
    enum linear_verdict verdict;
    struct linear_operation operations[8]; // up to one that is called at 0
};

static void judge(const struct history *histories, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t length = 0;
        while (length < 8 && histories[i].operations[length].called != 0)
            length++;
        uint64_t object;
        if (linear_check(histories[i].operations, length, &object) != histories[i].verdict)
            fail_msg("%s", histories[i].why);
    }
}

#define READ(from, to, what)                                               \
    {                                                                      \
        .kind = LINEAR_READ, .called = from, .returned = to, .value = what \
    }
#define WRITE(from, to, what)                                               \
    {                                                                       \
        .kind = LINEAR_WRITE, .called = from, .returned = to, .value = what \
    }
#define CHANGE(from, to, old, what, is_refused)                                                \
    {                                                                                          \
        .kind = LINEAR_CHANGE, .called = from, .returned = to, .value = what, .expected = old, \
        .refused = is_refused                                                                  \
    }

static void registers(void **state)
{
    static const struct history histories[] = {
        {"nothing happened", LINEAR_RIGHT, {{0}}},
        {"what was written is read", LINEAR_RIGHT, {WRITE(1, 2, 7), READ(3, 4, 7)}},
        {"what was overwritten is not", LINEAR_WRONG, {WRITE(1, 2, 7), READ(3, 4, 0)}},
        {"during a write both may be read",
         LINEAR_RIGHT,
         {WRITE(1, 9, 7), READ(2, 3, 0), READ(4, 5, 7)}},
        {"but not the old one after the new one",
         LINEAR_WRONG,
         {WRITE(1, 9, 7), READ(2, 3, 7), READ(4, 5, 0)}},
        {"one call at the time of a return is beside it",
         LINEAR_RIGHT,
         {WRITE(1, 3, 7), READ(3, 4, 0)}},
        {"a write that nobody heard of may have happened",
         LINEAR_RIGHT,
         {WRITE(1, LINEAR_NEVER, 7), READ(3, 4, 7)}},
        {"or happen later",
         LINEAR_RIGHT,
         {WRITE(1, LINEAR_NEVER, 7), READ(3, 4, 0), READ(5, 6, 7)}},
        {"but only once",
         LINEAR_WRONG,
         {WRITE(1, LINEAR_NEVER, 7), READ(2, 3, 7), WRITE(4, 5, 8), READ(6, 7, 7)}},
        {"and not before it was called", LINEAR_WRONG, {READ(1, 2, 7), WRITE(3, LINEAR_NEVER, 7)}},
        {"a read that nobody heard of says nothing",
         LINEAR_RIGHT,
         {READ(1, LINEAR_NEVER, 7), READ(2, 3, 0)}},
        {"of two changes of one value one is refused",
         LINEAR_RIGHT,
         {CHANGE(1, 5, 0, 7, false), CHANGE(1, 5, 0, 8, true), READ(6, 7, 7)}},
        {"not none", LINEAR_WRONG, {CHANGE(1, 5, 0, 7, false), CHANGE(1, 5, 0, 8, false)}},
        {"and not both", LINEAR_WRONG, {CHANGE(1, 5, 0, 7, true), CHANGE(1, 5, 0, 8, true)}},
        {"a change that nobody heard of may be why",
         LINEAR_RIGHT,
         {CHANGE(1, LINEAR_NEVER, 0, 7, false), CHANGE(2, 5, 0, 8, true)}},
    };
    judge(histories, COUNT(histories));
}

#define ACQUIRE(from, to, who, its_token)                                                        \
    {                                                                                            \
        .kind = LINEAR_ACQUIRE, .called = from, .returned = to, .value = who, .token = its_token \
    }
#define HELD(from, to, who)                                                                   \
    {                                                                                         \
        .kind = LINEAR_ACQUIRE, .called = from, .returned = to, .value = who, .refused = true \
    }
#define RELEASE(from, to, who)                                               \
    {                                                                        \
        .kind = LINEAR_RELEASE, .called = from, .returned = to, .value = who \
    }
#define HOLDER(from, to, who, its_token)                                                        \
    {                                                                                           \
        .kind = LINEAR_HOLDER, .called = from, .returned = to, .value = who, .token = its_token \
    }

static void locks(void **state)
{
    static const struct history histories[] = {
        {"one after the other",
         LINEAR_RIGHT,
         {ACQUIRE(1, 2, 1, 5), HELD(3, 4, 2), RELEASE(5, 6, 1), ACQUIRE(7, 8, 2, 6)}},
        {"two hold it", LINEAR_WRONG, {ACQUIRE(1, 2, 1, 5), ACQUIRE(3, 4, 2, 6)}},
        {"one waits for the other",
         LINEAR_RIGHT,
         {ACQUIRE(1, 2, 1, 5), ACQUIRE(3, 9, 2, 6), RELEASE(4, 5, 1)}},
        {"a token that went back",
         LINEAR_WRONG,
         {ACQUIRE(1, 2, 1, 5), RELEASE(3, 4, 1), ACQUIRE(5, 6, 2, 4)}},
        {"a token twice",
         LINEAR_WRONG,
         {ACQUIRE(1, 2, 1, 5), RELEASE(3, 4, 1), ACQUIRE(5, 6, 2, 5)}},
        {"who asks again has the same one",
         LINEAR_RIGHT,
         {ACQUIRE(1, 2, 1, 5), ACQUIRE(3, 4, 1, 5)}},
        {"and no other", LINEAR_WRONG, {ACQUIRE(1, 2, 1, 5), ACQUIRE(3, 4, 1, 6)}},
        {"a free lock is refused", LINEAR_WRONG, {HELD(1, 2, 1)}},
        {"a lease ended",
         LINEAR_RIGHT,
         {ACQUIRE(1, 2, 1, 5), RELEASE(3, LINEAR_NEVER, 1), ACQUIRE(4, 5, 2, 6)}},
        {"before it could",
         LINEAR_WRONG,
         {ACQUIRE(1, 2, 1, 5), RELEASE(6, LINEAR_NEVER, 1), ACQUIRE(4, 5, 2, 6)}},
        {"somebody may hold it without knowing",
         LINEAR_RIGHT,
         {ACQUIRE(1, LINEAR_NEVER, 1, 0), HELD(2, 3, 2), HOLDER(4, 5, 1, 8), HOLDER(6, 7, 1, 8)}},
        {"by one token",
         LINEAR_WRONG,
         {ACQUIRE(1, LINEAR_NEVER, 1, 0), HOLDER(4, 5, 1, 8), HOLDER(6, 7, 1, 9)}},
        {"who holds it is known",
         LINEAR_RIGHT,
         {HOLDER(1, 2, 0, 0), ACQUIRE(3, 4, 1, 5), HOLDER(5, 6, 1, 5)}},
        {"not another", LINEAR_WRONG, {ACQUIRE(3, 4, 1, 5), HOLDER(5, 6, 2, 5)}},
        {"not nobody", LINEAR_WRONG, {ACQUIRE(3, 4, 1, 5), HOLDER(5, 6, 0, 0)}},
    };
    judge(histories, COUNT(histories));
}

static void objects_are_judged_alone(void **state)
{
    const struct linear_operation history[] = {
        {.object = 9, .kind = LINEAR_WRITE, .called = 1, .returned = 2, .value = 1},
        {.object = 4, .kind = LINEAR_READ, .called = 3, .returned = 4},
        {.object = 9, .kind = LINEAR_READ, .called = 3, .returned = 4},
    };
    uint64_t object = 0;
    assert_int_equal(linear_check(history, 2, &object), LINEAR_RIGHT);
    assert_int_equal(linear_check(history, 3, &object), LINEAR_WRONG);
    assert_int_equal(object, 9);
}

// All orders, one after the other.
static bool is_linear(const struct linear_operation *operations, size_t count, uint32_t taken,
                      uint64_t value)
{
    uint64_t first_return = LINEAR_NEVER;
    for (size_t i = 0; i < count; i++) {
        if (!(taken & 1u << i) && operations[i].returned < first_return)
            first_return = operations[i].returned;
    }
    if (first_return == LINEAR_NEVER)
        return true;
    for (size_t i = 0; i < count; i++) {
        const struct linear_operation *next = &operations[i];
        if (taken & 1u << i || next->called > first_return)
            continue;
        bool is_so = next->kind == LINEAR_WRITE || value == next->expected;
        bool may = next->kind == LINEAR_READ ? value == next->value : is_so != next->refused;
        uint64_t after = next->kind != LINEAR_READ && is_so && !next->refused ? next->value : value;
        if ((may || next->returned == LINEAR_NEVER) &&
            is_linear(operations, count, taken | 1u << i, may ? after : value))
            return true;
    }
    return false;
}

static void short_histories_are_judged_as_by_trying_all_orders(void **state)
{
    struct random random = random_from_seed(3);
    uint32_t right = 0, histories = 20000 / TEST_SHARE;
    for (uint32_t i = 0; i < histories; i++) {
        struct linear_operation operations[6];
        for (size_t j = 0; j < COUNT(operations); j++) {
            uint64_t called = random_below(&random, 12);
            operations[j] = (struct linear_operation){
                .kind = LINEAR_READ + (enum linear_kind)random_below(&random, 3),
                .called = called,
                .returned =
                    random_below(&random, 8) ? called + random_below(&random, 8) : LINEAR_NEVER,
                .value = random_below(&random, 3),
                .expected = random_below(&random, 3),
            };
            if (operations[j].kind == LINEAR_CHANGE && operations[j].returned != LINEAR_NEVER)
                operations[j].refused = random_below(&random, 2);
        }
        uint64_t object;
        bool is_right = linear_check(operations, COUNT(operations), &object) == LINEAR_RIGHT;
        assert_int_equal(is_right, is_linear(operations, COUNT(operations), 0, 0));
        right += is_right;
    }
    assert_true(right > histories / 10 && right < histories / 10 * 9);
}

// Clients ask a register, all at once, and each is answered from some moment in between. With a
// fault, one read in a hundred tells what was there before the last write.
#define CLIENTS 8u
#define ASKED   400u

static enum linear_verdict ask_many(uint64_t seed, bool has_fault)
{
    static struct linear_operation operations[ASKED];
    struct random random = random_from_seed(seed);
    struct linear_operation *asking[CLIENTS] = {NULL};
    bool is_done[CLIENTS] = {false};
    uint64_t value = 0, before = 0, now = 1;
    for (size_t asked = 0; asked < ASKED; now++) {
        uint64_t client = random_below(&random, CLIENTS);
        struct linear_operation *operation = asking[client];
        if (!operation) {
            operations[asked] = (struct linear_operation){
                .kind = LINEAR_READ + (enum linear_kind)random_below(&random, 3),
                .called = now,
                .returned = LINEAR_NEVER,
                .value = now,
                .expected = value,
            };
            asking[client] = &operations[asked++];
            is_done[client] = false;
        } else if (is_done[client]) {
            // Some are never heard of again.
            if (random_below(&random, 50))
                operation->returned = now;
            else
                operation->refused = false;
            asking[client] = NULL;
        } else if (operation->kind == LINEAR_READ) {
            operation->value = has_fault && random_below(&random, 100) == 0 ? before : value;
            is_done[client] = true;
        } else {
            operation->refused = operation->kind == LINEAR_CHANGE && operation->expected != value;
            before = operation->refused ? before : value;
            value = operation->refused ? value : operation->value;
            is_done[client] = true;
        }
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        if (asking[i])
            asking[i]->refused = false;
    }
    uint64_t object;
    return linear_check(operations, ASKED, &object);
}

static void long_histories_are_judged_in_time(void **state)
{
    uint32_t found = 0;
    for (uint64_t seed = 0; seed < 40 / TEST_SHARE; seed++) {
        assert_int_equal(ask_many(seed, false), LINEAR_RIGHT);
        found += ask_many(seed, true) == LINEAR_WRONG;
    }
    assert_true(found > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(registers),
        cmocka_unit_test(locks),
        cmocka_unit_test(objects_are_judged_alone),
        cmocka_unit_test(short_histories_are_judged_as_by_trying_all_orders),
        cmocka_unit_test(long_histories_are_judged_in_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
