// Sources are hashed onto queues, which the threads serve in turn (stochastic fair queueing). One
// lock guards the queues. Results return without it, so a poll of an empty inbox is one load.
#include "base/os/helper_pool.h"

#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/hash/random.h"
#include "base/hash/siphash.h"

#include "base/os/scheduling.h"
#include "base/os/shortage.h"

#define QUEUES          4096U
#define CPUS_PER_THREAD 2U
#define NICE_INCREMENT  10        // leaves a thread a tenth of a CPU that a worker wants too
#define POLL_NS         10000000L // for postponed jobs
#define SECOND_NS       1000000000L

struct helper_queue {
    TAILQ_HEAD(, helper_job) jobs; // valid while `count` is not 0
    TAILQ_ENTRY(helper_queue) in_turns;
    uint32_t count;
    uint32_t postponed; // further jobs of its sources
};

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t job_ended = PTHREAD_COND_INITIALIZER;

// Constant after init_pools().
static struct siphash_key secret;
static cpu_set_t cpus;

// An unprivileged thread cannot regain its priority, so each priority has threads of its own.
static struct priority_pool {
    pthread_cond_t job_queued;
    uint32_t threads_max, threads, busy_threads, queued;
    TAILQ_HEAD(, helper_queue) turns; // the queues that have jobs
    TAILQ_HEAD(, helper_job) postponed;
    struct helper_queue queues[QUEUES];
} pools[HELPER_PRIORITIES];

// The submitter may be pinned, so the threads get the CPUs of the main thread.
static void init_pools(void)
{
    random_os_bytes(&secret, sizeof(secret));
    if (sched_getaffinity(getpid(), sizeof(cpus), &cpus) < 0)
        CPU_ZERO(&cpus);
    for (uint32_t i = 0; i < HELPER_PRIORITIES; i++) {
        uint32_t threads = (uint32_t)CPU_COUNT(&cpus) / (i == HELPER_LOW ? CPUS_PER_THREAD : 1);
        threads = threads > 0 ? threads : 1;
        pools[i].threads_max = MIN(threads, HELPER_THREADS_MAX);
        pthread_cond_init(&pools[i].job_queued, NULL);
        TAILQ_INIT(&pools[i].turns);
        TAILQ_INIT(&pools[i].postponed);
    }
}

// A job with `is_ready` is postponed.
static void enqueue(struct helper_job *job)
{
    struct priority_pool *pool = &pools[job->priority];
    struct helper_queue *queue = job->queue;
    job->is_waiting = true;
    if (job->is_ready) {
        TAILQ_INSERT_TAIL(&pool->postponed, job, in_queue);
        queue->postponed++;
        return;
    }
    if (queue->count++ == 0) {
        TAILQ_INIT(&queue->jobs);
        TAILQ_INSERT_TAIL(&pool->turns, queue, in_turns);
    }
    TAILQ_INSERT_TAIL(&queue->jobs, job, in_queue);
    pool->queued++;
}

static void dequeue(struct helper_job *job)
{
    struct priority_pool *pool = &pools[job->priority];
    struct helper_queue *queue = job->queue;
    job->is_waiting = false;
    if (job->is_ready) {
        TAILQ_REMOVE(&pool->postponed, job, in_queue);
        queue->postponed--;
        job->is_ready = NULL;
        return;
    }
    TAILQ_REMOVE(&queue->jobs, job, in_queue);
    if (--queue->count == 0)
        TAILQ_REMOVE(&pool->turns, queue, in_turns);
    pool->queued--;
}

// Returns false if no job is queued afterwards.
static bool resume_jobs(struct priority_pool *pool)
{
    for (struct helper_job *job = TAILQ_FIRST(&pool->postponed), *next; job; job = next) {
        next = TAILQ_NEXT(job, in_queue);
        if (job->is_ready(job)) {
            dequeue(job);
            enqueue(job);
            pthread_cond_signal(&pool->job_queued);
        }
    }
    return pool->queued > 0;
}

static struct helper_job *take_job(struct priority_pool *pool)
{
    while (!resume_jobs(pool)) {
        struct timespec until;
        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec += (until.tv_nsec + POLL_NS) / SECOND_NS;
        until.tv_nsec = (until.tv_nsec + POLL_NS) % SECOND_NS;
        if (TAILQ_EMPTY(&pool->postponed))
            pthread_cond_wait(&pool->job_queued, &lock);
        else
            pthread_cond_clockwait(&pool->job_queued, &lock, CLOCK_MONOTONIC, &until);
    }
    struct helper_queue *queue = TAILQ_FIRST(&pool->turns);
    struct helper_job *job = TAILQ_FIRST(&queue->jobs);
    TAILQ_REMOVE(&pool->turns, queue, in_turns);
    TAILQ_INSERT_TAIL(&pool->turns, queue, in_turns);
    dequeue(job);
    return job;
}

// The job may be freed as soon as it is in the inbox.
static void deliver(struct helper_inbox *inbox, struct helper_job *job)
{
    job->next_result = atomic_load(&inbox->results);
    while (!atomic_compare_exchange_weak(&inbox->results, &job->next_result, job))
        ;
    inbox->wake(inbox->context);
}

static void *run_thread(void *argument)
{
    struct priority_pool *pool = argument;
    scheduling_become_background("weir-helper");
    sched_setaffinity(0, sizeof(cpus), &cpus);
    if (pool == &pools[HELPER_LOW])
        setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICE_INCREMENT);
    pthread_mutex_lock(&lock);
    for (;;) {
        struct helper_job *job = take_job(pool);
        struct helper_inbox *inbox = job->inbox;
        inbox->running++;
        pool->busy_threads++;
        pthread_mutex_unlock(&lock);
        job->run(job);
        bool is_postponed = job->is_ready != NULL;
        if (!is_postponed)
            deliver(inbox, job);
        pthread_mutex_lock(&lock);
        if (is_postponed && job->cancelled)
            deliver(inbox, job);
        else if (is_postponed)
            enqueue(job);
        pool->busy_threads--;
        inbox->running--;
        pthread_cond_broadcast(&job_ended);
    }
    return NULL;
}

// The threads last as long as the process, and take no signals.
static void start_thread(struct priority_pool *pool)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_t thread;
    if (thread_start(&thread, run_thread, pool)) {
        pthread_detach(thread);
        pool->threads++;
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

bool helper_job_submit(struct helper_inbox *inbox, struct helper_job *job, struct span source,
                       uint32_t share)
{
    struct priority_pool *pool = &pools[job->priority];
    struct helper_queue *queue =
        &pool->queues[siphash13(secret, source.data, source.size) % QUEUES];
    job->inbox = inbox;
    job->queue = queue;
    job->is_ready = NULL;
    job->cancelled = false;
    pthread_mutex_lock(&lock);
    if (pool->busy_threads + pool->queued >= pool->threads && pool->threads < pool->threads_max)
        start_thread(pool);
    bool fits = pool->threads > 0 && pool->queued < HELPER_QUEUE_MAX &&
                queue->count + queue->postponed < share;
    if (fits) {
        LIST_INSERT_HEAD(&inbox->jobs, job, in_inbox);
        enqueue(job);
    }
    pthread_mutex_unlock(&lock);
    if (fits)
        pthread_cond_signal(&pool->job_queued);
    return fits;
}

static void finish(struct helper_job *job)
{
    LIST_REMOVE(job, in_inbox);
    job->finish(job);
}

void helper_job_cancel(struct helper_job *job)
{
    job->cancelled = true;
    pthread_mutex_lock(&lock);
    bool waits = job->is_waiting;
    if (waits)
        dequeue(job);
    pthread_mutex_unlock(&lock);
    if (waits)
        finish(job);
}

void helper_inbox_init(struct helper_inbox *inbox, void (*wake)(void *context), void *context)
{
    *inbox = (struct helper_inbox){.wake = wake, .context = context};
    // Each pool gets its first thread now. Later, a limit of processes may allow no more.
    pthread_once(&once, init_pools);
    pthread_mutex_lock(&lock);
    for (uint32_t i = 0; i < HELPER_PRIORITIES; i++) {
        if (pools[i].threads == 0)
            start_thread(&pools[i]);
    }
    pthread_mutex_unlock(&lock);
}

bool helper_inbox_poll(struct helper_inbox *inbox)
{
    if (!atomic_load(&inbox->results))
        return false;
    for (struct helper_job *job = atomic_exchange(&inbox->results, NULL), *next; job; job = next) {
        next = job->next_result;
        finish(job);
    }
    return true;
}

void helper_inbox_fini(struct helper_inbox *inbox)
{
    pthread_mutex_lock(&lock);
    for (struct helper_job *job = LIST_FIRST(&inbox->jobs); job; job = LIST_NEXT(job, in_inbox)) {
        job->cancelled = true;
        if (job->is_waiting)
            dequeue(job);
    }
    while (inbox->running > 0)
        pthread_cond_wait(&job_ended, &lock);
    pthread_mutex_unlock(&lock);
    atomic_store(&inbox->results, NULL);
    while (!LIST_EMPTY(&inbox->jobs))
        finish(LIST_FIRST(&inbox->jobs));
}
