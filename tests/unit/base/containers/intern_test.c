#include "base/containers/intern.h"

#include <stdlib.h>
#include <string.h>

#include "tests/test.h"

static struct intern_table table = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void an_object_is_found_while_it_has_references(void **state)
{
    struct intern_entry one;
    struct intern_entry other;
    intern_add(&table, &one, span_of("one", 3));
    intern_add(&table, &other, span_of("other", 5));
    assert_ptr_equal(intern_find(&table, span_of("one", 3)), &one);
    assert_null(intern_find(&table, span_of("on", 2)));
    assert_false(intern_release(&one));
    assert_true(intern_release(&one));
    assert_null(intern_find(&table, span_of("one", 3)));
    assert_ptr_equal(intern_find(&table, span_of("other", 5)), &other);
    assert_false(intern_release(&other));
    assert_true(intern_release(&other));
}

static _Atomic int alive;

static void *find_or_build(void *argument)
{
    for (int i = 0; i < 20000; i++) {
        struct intern_entry *entry = intern_find(&table, span_of("key", 3));
        if (!entry) {
            entry = malloc(sizeof(*entry));
            if (!entry)
                abort();
            alive++;
            intern_add(&table, entry, span_of("key", 3));
        }
        if (intern_release(entry)) {
            alive--;
            free(entry);
        }
    }
    return NULL;
}

static void threads_free_each_object_exactly_once(void **state)
{
    pthread_t threads[3];
    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, find_or_build, NULL), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(alive, 0);
    assert_null(intern_find(&table, span_of("key", 3)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_object_is_found_while_it_has_references),
        cmocka_unit_test(threads_free_each_object_exactly_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
