// The process's pool of helper threads, for work that is too slow for a worker, such as a password
// hash. The threads start when they are needed.
//
// A thread submits jobs through its own inbox, and gets them back there. Each job has a source,
// such as a client address. Sources take turns, so a flood from one of them hardly delays another.
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/bytes/span.h"

#define HELPER_QUEUE_MAX   1024U // jobs that wait for a thread, of each priority
#define HELPER_THREADS_MAX 16U

struct helper_inbox;
struct helper_queue;

enum helper_priority {
    HELPER_LOW,    // yields the CPU to the workers
    HELPER_NORMAL, // shares it with them, for ordinary requests
    HELPER_PRIORITIES,
};

// Embedded in the submitter's own structure, which lives until `finish`.
struct helper_job {
    void (*run)(struct helper_job *job); // on a helper thread
    // Runs exactly once, on the submitting thread. If `cancelled` is set, `run` may not have run.
    void (*finish)(struct helper_job *job);
    // `run` may set this to give its thread back. The job runs again when the function returns
    // true. A helper thread calls it under the pool's lock.
    bool (*is_ready)(const struct helper_job *job);
    enum helper_priority priority;
    _Atomic bool cancelled; // writer: the submitting thread; `run` may read it to end early

    // The rest is the pool's.
    struct helper_inbox *inbox;
    LIST_ENTRY(helper_job) in_inbox;
    struct helper_queue *queue; // that of its source
    bool is_waiting;            // it is queued or postponed
    TAILQ_ENTRY(helper_job) in_queue;
    struct helper_job *next_result;
};

// All functions are for the thread that owns the inbox.
struct helper_inbox {
    void (*wake)(void *context); // a helper thread calls it when there is a result
    void *context;
    LIST_HEAD(, helper_job) jobs;         // all that have not finished; the owner may read it
    _Atomic(struct helper_job *) results; // a stack; writers: the helper threads and the owner
    uint32_t running;                     // jobs on a thread; under the pool's lock
};

void helper_inbox_init(struct helper_inbox *inbox, void (*wake)(void *context), void *context);
// Cancels and finishes all jobs, and waits for those that are running. Zeros are allowed.
void helper_inbox_fini(struct helper_inbox *inbox);

// Finishes the jobs that have run. Returns false if there were none.
bool helper_inbox_poll(struct helper_inbox *inbox);

// Returns false, and never finishes the job, if the queue is full, if `share` jobs of this source
// are waiting, or if no thread can be started.
bool helper_job_submit(struct helper_inbox *inbox, struct helper_job *job, struct span source,
                       uint32_t share);

// A job that still waits is finished before this returns. Any other is finished by a later poll.
void helper_job_cancel(struct helper_job *job);
