// Passwords are checked on another thread, and only a limited number wait for it.
#include "dataplane/stream/kafka/password_checker.h"

#include <semaphore.h>

#include "tests/test.h"

static sem_t finished, may_continue;

// Holds the checker's thread after each check, as a slow derivation would.
static void wake(void *context)
{
    sem_post(&finished);
    sem_wait(&may_continue);
}

static void the_caller_never_waits(void **state)
{
    struct scram_verifier verifier = {.iterations = SCRAM_ITERATIONS, .salt_size = 1};
    const struct span right = span_of_string("right"), wrong = span_of_string("wrong");
    int owners[3];
    bool matches;
    assert_true(scram_derive(&verifier, right));
    sem_init(&finished, 0, 0);
    sem_init(&may_continue, 0, 0);
    struct password_checker *checker = password_checker_create(wake, NULL);
    assert_non_null(password_check_start(checker, &verifier, right, &owners[0]));
    sem_wait(&finished);
    for (uint32_t i = 2; i < PASSWORD_CHECKS_MAX; i++)
        password_check_cancel(password_check_start(checker, &verifier, right, &owners[1]));
    assert_non_null(password_check_start(checker, &verifier, wrong, &owners[2]));
    assert_null(password_check_start(checker, &verifier, right, &owners[1]));

    assert_ptr_equal(password_checker_next(checker, &matches), &owners[0]);
    assert_true(matches);
    assert_null(password_checker_next(checker, &matches));
    for (uint32_t i = 1; i < PASSWORD_CHECKS_MAX; i++) {
        sem_post(&may_continue);
        sem_wait(&finished);
    }
    assert_ptr_equal(password_checker_next(checker, &matches), &owners[2]);
    assert_false(matches);
    sem_post(&may_continue);
    password_checker_destroy(checker);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_caller_never_waits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
