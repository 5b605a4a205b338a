#include "dataplane/stream/kafka/password_checker.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/mailbox.h"

struct password_check {
    _Atomic(void *) owner; // writer: the log's thread; NULL: cancelled
    struct scram_verifier verifier;
    bool matches; // writer: the checker's thread
    size_t size;
    uint8_t password[];
};

struct password_checker {
    struct mailbox *requests, *results; // of pointers to checks
    sem_t pending;                      // one post for each request, and one to stop
    pthread_t thread;
    bool started;
    uint32_t count; // checks that have not ended
    void (*wake)(void *context);
    void *context;
};

static void *run(void *argument)
{
    struct password_checker *checker = argument;
    struct password_check *check;
    for (;;) {
        while (sem_wait(&checker->pending) < 0)
            ; // a signal
        if (!mailbox_receive(checker->requests, &check))
            return NULL;
        check->matches =
            atomic_load_explicit(&check->owner, memory_order_relaxed) &&
            scram_check_password(&check->verifier, span_of(check->password, check->size));
        explicit_bzero(check->password, check->size);
        CHECK(mailbox_send(checker->results, &check));
        checker->wake(checker->context);
    }
}

struct password_checker *password_checker_create(void (*wake)(void *context), void *context)
{
    struct password_checker *checker = calloc(1, sizeof(*checker));
    if (!checker)
        return NULL;
    checker->wake = wake;
    checker->context = context;
    CHECK(sem_init(&checker->pending, 0, 0) == 0);
    if (mailbox_create(PASSWORD_CHECKS_MAX, sizeof(void *), &checker->requests) ||
        mailbox_create(PASSWORD_CHECKS_MAX, sizeof(void *), &checker->results)) {
        password_checker_destroy(checker);
        return NULL;
    }
    return checker;
}

void password_checker_destroy(struct password_checker *checker)
{
    bool matches;
    if (!checker)
        return;
    if (checker->started) {
        sem_post(&checker->pending);
        pthread_join(checker->thread, NULL);
        CHECK(!password_checker_next(checker, &matches));
    }
    mailbox_destroy(checker->requests);
    mailbox_destroy(checker->results);
    sem_destroy(&checker->pending);
    free(checker);
}

struct password_check *password_check_start(struct password_checker *checker,
                                            const struct scram_verifier *verifier,
                                            struct span password, void *owner)
{
    if (!checker->started)
        checker->started = pthread_create(&checker->thread, NULL, run, checker) == 0;
    if (!checker->started || checker->count == PASSWORD_CHECKS_MAX)
        return NULL;
    struct password_check *check = malloc(sizeof(*check) + password.size);
    if (!check)
        return NULL;
    atomic_init(&check->owner, owner);
    check->verifier = *verifier;
    check->size = password.size;
    memcpy(check->password, password.data, password.size);
    checker->count++;
    CHECK(mailbox_send(checker->requests, &check));
    sem_post(&checker->pending);
    return check;
}

void password_check_cancel(struct password_check *check)
{
    atomic_store_explicit(&check->owner, NULL, memory_order_relaxed);
}

void *password_checker_next(struct password_checker *checker, bool *matches)
{
    struct password_check *check;
    void *owner = NULL;
    while (!owner && checker->count > 0 && mailbox_receive(checker->results, &check)) {
        owner = atomic_load_explicit(&check->owner, memory_order_relaxed);
        *matches = check->matches;
        checker->count--;
        free(check);
    }
    return owner;
}
