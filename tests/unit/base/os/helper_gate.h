// Holds the helper pool's thread, so that a test decides when other jobs run.
#pragma once

#include <sched.h>
#include <semaphore.h>

#include "base/check.h"
#include "base/os/helper_pool.h"

struct helper_gate {
    struct helper_job job;
    struct helper_inbox inbox;
    sem_t entered, opened;
};

// Leaves the main thread two CPUs, for which the pool has one thread. Call it before the first job.
static inline void helper_gate_limit_pool(void)
{
    cpu_set_t cpus;
    CHECK(sched_getaffinity(0, sizeof(cpus), &cpus) == 0);
    for (size_t cpu = CPU_SETSIZE - 1; CPU_COUNT(&cpus) > 2; cpu--)
        CPU_CLR(cpu, &cpus);
    CHECK(sched_setaffinity(0, sizeof(cpus), &cpus) == 0);
}

static inline void helper_gate_run(struct helper_job *job)
{
    struct helper_gate *gate = (struct helper_gate *)job;
    sem_post(&gate->entered);
    sem_wait(&gate->opened);
}

static inline void helper_gate_finish(struct helper_job *job)
{
}

static inline void helper_gate_wake(void *context)
{
}

static inline void helper_gate_close(struct helper_gate *gate)
{
    *gate = (struct helper_gate){.job = {.run = helper_gate_run, .finish = helper_gate_finish}};
    sem_init(&gate->entered, 0, 0);
    sem_init(&gate->opened, 0, 0);
    helper_inbox_init(&gate->inbox, helper_gate_wake, NULL);
    CHECK(helper_job_submit(&gate->inbox, &gate->job, span_of_string("gate"), HELPER_QUEUE_MAX));
    sem_wait(&gate->entered);
}

static inline void helper_gate_open(struct helper_gate *gate)
{
    sem_post(&gate->opened);
    helper_inbox_fini(&gate->inbox);
}
