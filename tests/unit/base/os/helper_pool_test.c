#include "base/os/helper_pool.h"

#include <pthread.h>

#include "tests/test.h"
#include "tests/unit/base/os/helper_gate.h"

struct test_job {
    struct helper_job job;
    uint32_t position; // among all jobs that have run; 0: it has not
    uint32_t finishes;
    pthread_t finisher;
    cpu_set_t cpus;
    int policy;
};

struct submitter {
    struct helper_inbox inbox;
    sem_t woken;
    struct test_job jobs[HELPER_QUEUE_MAX + 1];
};

static struct submitter submitters[2], *const self = submitters;
static struct helper_gate gate;
static uint32_t runs;

static void run(struct helper_job *base)
{
    struct test_job *job = (struct test_job *)base;
    job->position = ++runs;
    job->policy = sched_getscheduler(0);
    sched_getaffinity(0, sizeof(job->cpus), &job->cpus);
}

static void finish(struct helper_job *base)
{
    struct test_job *job = (struct test_job *)base;
    job->finishes++;
    job->finisher = pthread_self();
}

static void wake(void *woken)
{
    sem_post(woken);
}

static void begin(struct submitter *submitter)
{
    memset(submitter, 0, sizeof(*submitter));
    sem_init(&submitter->woken, 0, 0);
    helper_inbox_init(&submitter->inbox, wake, &submitter->woken);
}

static bool submit(struct submitter *submitter, uint32_t index, uint32_t source, uint32_t share)
{
    struct helper_job *job = &submitter->jobs[index].job;
    *job = (struct helper_job){.run = run, .finish = finish};
    return helper_job_submit(&submitter->inbox, job, span_of(&source, sizeof(source)), share);
}

static void end(struct submitter *submitter)
{
    while (!LIST_EMPTY(&submitter->inbox.jobs)) {
        sem_wait(&submitter->woken);
        helper_inbox_poll(&submitter->inbox);
    }
    helper_inbox_fini(&submitter->inbox);
}

static void *submit_from_one_cpu(void *argument)
{
    struct submitter *submitter = argument;
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    CHECK(sched_setaffinity(0, sizeof(one), &one) == 0);
    begin(submitter);
    for (uint32_t i = 0; i < 500; i++) {
        CHECK(submit(submitter, i, i, HELPER_QUEUE_MAX));
        if (i % 3 == 2)
            helper_job_cancel(&submitter->jobs[i].job);
        helper_inbox_poll(&submitter->inbox);
    }
    end(submitter);
    return NULL;
}

// This test is the first, so that a pinned thread starts the pool.
static void each_job_returns_once_to_its_submitter(void **state)
{
    pthread_t threads[2];
    cpu_set_t cpus;
    sched_getaffinity(0, sizeof(cpus), &cpus);
    for (int t = 0; t < 2; t++)
        assert_int_equal(pthread_create(&threads[t], NULL, submit_from_one_cpu, &submitters[t]), 0);
    for (int t = 0; t < 2; t++) {
        pthread_join(threads[t], NULL);
        for (uint32_t i = 0; i < 500; i++) {
            const struct test_job *job = &submitters[t].jobs[i];
            assert_int_equal(job->finishes, 1);
            assert_true(pthread_equal(job->finisher, threads[t]));
            assert_int_equal(job->job.cancelled, i % 3 == 2);
            assert_true(job->job.cancelled || job->position > 0);
        }
        assert_true(CPU_EQUAL(&submitters[t].jobs[0].cpus, &cpus));
        assert_int_not_equal(submitters[t].jobs[0].policy, SCHED_OTHER);
    }
}

static void a_flood_is_limited_to_its_share_and_takes_turns(void **state)
{
    begin(self);
    helper_gate_close(&gate);
    for (uint32_t i = 0; i < 10; i++)
        assert_true(submit(self, i, 0, 10));
    assert_false(submit(self, 10, 0, 10));
    // Another source may share the flood's queue by chance.
    for (uint32_t source = 1; !submit(self, 10, source, 10); source++)
        assert_true(source < 10);
    helper_gate_open(&gate);
    end(self);
    assert_int_equal(self->jobs[10].position, self->jobs[0].position + 1);
    assert_int_equal(self->jobs[9].position, self->jobs[0].position + 10);
}

static void a_full_queue_refuses_until_a_job_is_cancelled(void **state)
{
    begin(self);
    helper_gate_close(&gate);
    for (uint32_t i = 0; i <= HELPER_QUEUE_MAX; i++)
        assert_int_equal(submit(self, i, i, HELPER_QUEUE_MAX), i < HELPER_QUEUE_MAX);
    helper_job_cancel(&self->jobs[7].job);
    assert_int_equal(self->jobs[7].finishes, 1);
    assert_true(submit(self, HELPER_QUEUE_MAX, 0, HELPER_QUEUE_MAX));

    helper_inbox_fini(&self->inbox);
    helper_gate_open(&gate);
    for (uint32_t i = 0; i <= HELPER_QUEUE_MAX; i++) {
        assert_true(self->jobs[i].job.cancelled);
        assert_int_equal(self->jobs[i].finishes, 1);
        assert_int_equal(self->jobs[i].position, 0);
    }
}

static void a_job_that_a_thread_has_taken_is_finished_by_the_poll(void **state)
{
    begin(self);
    assert_true(submit(self, 0, 0, 1));
    sem_wait(&self->woken);
    helper_job_cancel(&self->jobs[0].job);
    assert_int_equal(self->jobs[0].finishes, 0);
    assert_true(helper_inbox_poll(&self->inbox));
    assert_int_equal(self->jobs[0].finishes, 1);
    assert_false(helper_inbox_poll(&self->inbox));
    end(self);
}

static void a_normal_job_does_not_wait_for_those_of_low_priority(void **state)
{
    begin(self);
    helper_gate_close(&gate);
    struct helper_job *job = &self->jobs[0].job;
    *job = (struct helper_job){.run = run, .finish = finish, .priority = HELPER_NORMAL};
    assert_true(helper_job_submit(&self->inbox, job, span_of("", 0), 1));
    end(self);
    assert_int_equal(self->jobs[0].finishes, 1);
    helper_gate_open(&gate);
}

static _Atomic bool may_resume;

static bool is_ready(const struct helper_job *job)
{
    return may_resume;
}

static void run_or_postpone(struct helper_job *job)
{
    if (may_resume)
        run(job);
    else
        job->is_ready = is_ready;
}

static void a_postponed_job_gives_its_thread_back(void **state)
{
    begin(self);
    for (uint32_t i = 1; i < 3; i++) {
        self->jobs[i].job = (struct helper_job){.run = run_or_postpone, .finish = finish};
        assert_true(helper_job_submit(&self->inbox, &self->jobs[i].job, span_of("", 0), 3));
    }
    self->jobs[0].job = (struct helper_job){.run = run, .finish = finish};
    assert_true(helper_job_submit(&self->inbox, &self->jobs[0].job, span_of("", 0), 3));
    sem_wait(&self->woken);
    assert_true(helper_inbox_poll(&self->inbox));
    assert_int_equal(self->jobs[0].finishes, 1);
    assert_false(helper_job_submit(&self->inbox, &self->jobs[0].job, span_of("", 0), 2));
    helper_job_cancel(&self->jobs[1].job);
    assert_int_equal(self->jobs[1].finishes, 1);
    may_resume = true;
    end(self);
    assert_int_equal(self->jobs[1].position, 0);
    assert_int_equal(self->jobs[2].position, self->jobs[0].position + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_job_returns_once_to_its_submitter),
        cmocka_unit_test(a_flood_is_limited_to_its_share_and_takes_turns),
        cmocka_unit_test(a_full_queue_refuses_until_a_job_is_cancelled),
        cmocka_unit_test(a_job_that_a_thread_has_taken_is_finished_by_the_poll),
        cmocka_unit_test(a_postponed_job_gives_its_thread_back),
        cmocka_unit_test(a_normal_job_does_not_wait_for_those_of_low_priority),
    };
    helper_gate_limit_pool();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
