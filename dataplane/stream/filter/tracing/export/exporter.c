// The queues of the workers, and the thread that batches their spans and retries failed exports.
// One batch is in flight at a time. While it is, or while it waits for a retry, the queues fill.
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/containers/mailbox.h"
#include "base/hash/random.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/scheduling.h"
#include "base/os/shortage.h"
#include "base/os/wakeup.h"
#include "dataplane/stream/filter/tracing/export/collector_priv.h"

#define QUEUE_MESSAGES 16384U                              // per worker: 4 MiB
#define BATCH_SIZE     (512U * 1024U)                      // a batch is sent when it is this large,
#define BATCH_DELAY_NS (500 * NANOSECONDS_PER_MILLISECOND) // or this old
#define POLL_NS        (50 * NANOSECONDS_PER_MILLISECOND)
#define BACKOFF_MIN_NS (250 * NANOSECONDS_PER_MILLISECOND)
#define BACKOFF_MAX_NS (8 * NANOSECONDS_PER_SECOND)
#define RETRY_LIMIT_S  60U // a batch that is older is not retried
#define SHUTDOWN_NS    (2 * NANOSECONDS_PER_SECOND)

struct trace_queue {
    struct mailbox *mailbox; // owned
    struct trace_exporter *exporter;
};

struct trace_exporter {
    _Atomic uint64_t client_due_ns; // writers: all workers; a GCRA cell
    uint8_t spans[BATCH_SIZE + sizeof(struct trace_record)];
    uint8_t request[OTLP_BATCH_HEAD_MAX + BATCH_SIZE + sizeof(struct trace_record)];
    _Atomic uint64_t stop_ns;               // writer: the main thread; the end of the final flush
    _Atomic(struct trace_collector *) next; // writer: the main thread; the thread takes it
    pthread_t thread;
    sem_t wake;
    _Atomic bool must_wake; // set by the thread, cleared by the worker that wakes it

    // The thread's own:
    struct trace_collector *collector; // NULL until the first is taken
    struct tracing_counts *counts;
    struct random random;
    struct trace_record record;
    size_t batch_size;    // bytes of `spans` in use
    uint64_t batch_spans; // 0: there is no batch
    uint64_t batch_ns;    // when the batch got its first span
    uint64_t send_ns;     // when the batch is sent, unless it fills up before
    uint64_t failures;    // consecutive failed exports
    uint32_t next_queue;

    uint32_t queue_count;
    struct trace_queue queues[];
};

static uint32_t messages_of(const struct trace_record *record)
{
    size_t size = offsetof(struct trace_record, bytes) + record->size;
    return (uint32_t)((size + TRACE_MESSAGE_SIZE - 1) / TRACE_MESSAGE_SIZE);
}

bool trace_queue_put(struct trace_queue *queue, const struct trace_record *record)
{
    const bool fits = mailbox_send_many(queue->mailbox, record, messages_of(record));
    struct trace_exporter *exporter = queue->exporter;
    if (atomic_load(&exporter->must_wake) && atomic_exchange(&exporter->must_wake, false))
        sem_post(&exporter->wake);
    return fits;
}

bool trace_queue_admit_client(struct trace_queue *queue, uint32_t per_second, uint64_t now_ns)
{
    if (per_second == 0)
        return false;
    _Atomic uint64_t *cell = &queue->exporter->client_due_ns;
    uint64_t due_ns = atomic_load_explicit(cell, memory_order_relaxed), next_ns;
    do {
        next_ns = MAX(due_ns, now_ns) + NANOSECONDS_PER_SECOND / per_second;
        if (next_ns > now_ns + NANOSECONDS_PER_SECOND)
            return false;
    } while (!atomic_compare_exchange_weak_explicit(cell, &due_ns, next_ns, memory_order_relaxed,
                                                    memory_order_relaxed));
    return true;
}

static bool take_record(struct trace_exporter *self, struct mailbox *mailbox, uint64_t now_ns)
{
    struct trace_record *record = &self->record;
    if (!mailbox_receive(mailbox, record))
        return false;
    uint32_t rest = messages_of(record) - 1;
    if (rest > 0)
        CHECK(mailbox_receive_many(mailbox, (uint8_t *)record + TRACE_MESSAGE_SIZE, rest) == rest);
    if (self->batch_spans == 0) {
        self->batch_ns = now_ns;
        if (!self->failures)
            self->send_ns = now_ns + BATCH_DELAY_NS;
    }
    memcpy(self->spans + self->batch_size, record->bytes, record->size);
    self->batch_size += record->size;
    self->batch_spans += record->spans;
    return true;
}

// Takes one record from each queue in turn, so that a busy worker cannot crowd out the others.
static void fill_batch(struct trace_exporter *self, uint64_t now_ns)
{
    struct scheduling_batch batch = scheduling_batch_begin();
    for (uint32_t empty = 0; empty < self->queue_count && self->batch_size < BATCH_SIZE;) {
        empty = take_record(self, self->queues[self->next_queue].mailbox, now_ns) ? 0 : empty + 1;
        self->next_queue = (self->next_queue + 1) % self->queue_count;
        scheduling_batch_yield(&batch);
    }
}

static void end_batch(struct trace_exporter *self, uint64_t failed_spans)
{
    failed_spans = MIN(failed_spans, self->batch_spans);
    stats_add(&self->counts->failed, failed_spans);
    stats_add(&self->counts->exported, self->batch_spans - failed_spans);
    self->batch_size = self->batch_spans = 0;
}

// Exponential backoff with jitter. A longer Retry-After takes precedence.
static void schedule_retry(struct trace_exporter *self, uint64_t retry_after_s)
{
    uint64_t now_ns = clock_monotonic_ns();
    uint64_t delay_ns =
        backoff_half_jitter(BACKOFF_MIN_NS, BACKOFF_MAX_NS, ++self->failures, &self->random);
    uint64_t asked_ns = MIN(retry_after_s, RETRY_LIMIT_S) * NANOSECONDS_PER_SECOND;
    self->send_ns = now_ns + MAX(asked_ns, delay_ns);
    if (now_ns - self->batch_ns > RETRY_LIMIT_S * NANOSECONDS_PER_SECOND)
        end_batch(self, self->batch_spans);
}

static enum export_verdict send_batch(struct trace_exporter *self)
{
    static struct log_limit limit = LOG_LIMIT(3, 60 * NANOSECONDS_PER_SECOND);
    struct byte_writer writer = {.data = self->request, .capacity = sizeof(self->request)};
    const struct otlp_resource resource = collector_resource(self->collector);
    size_t begin = otlp_batch_begin(&writer, &resource);
    CHECK(writer.size <= OTLP_BATCH_HEAD_MAX);
    memcpy(writer.data + writer.size, self->spans, self->batch_size);
    writer.size += self->batch_size;
    otlp_batch_end(&writer, begin);

    struct export_result result;
    collector_send(self->collector, bytes_written(&writer), &self->stop_ns, &result);
    if (result.reason[0])
        log_limited(&limit, LOG_WARNING, "trace export failed", LOG_STRING("why", result.reason),
                    LOG_STRING("remedy", "check the collector, and stream.tracing"));
    if (result.verdict != EXPORT_ACCEPTED)
        stats_add(&self->counts->errors, 1);
    if (result.verdict == EXPORT_RETRY) {
        schedule_retry(self, result.retry_after_s);
    } else {
        self->failures = 0;
        end_batch(self, result.verdict == EXPORT_ACCEPTED ? result.rejected_spans : UINT64_MAX);
    }
    return result.verdict;
}

// A reload may have repaired the settings, so it ends the backoff.
static void take_next_collector(struct trace_exporter *self)
{
    struct trace_collector *next = atomic_exchange(&self->next, NULL);
    if (!next)
        return;
    trace_collector_destroy(self->collector);
    self->collector = next;
    self->failures = self->send_ns = 0;
}

static void flush(struct trace_exporter *self)
{
    take_next_collector(self);
    do
        fill_batch(self, clock_monotonic_ns());
    while (self->batch_spans > 0 && clock_monotonic_ns() < atomic_load(&self->stop_ns) &&
           send_batch(self) != EXPORT_RETRY);
    if (self->batch_spans > 0)
        log_warning("spans not exported at shutdown",
                    LOG_STRING("why", "the collector is unavailable or too slow"));
}

// A worker reads `must_wake` without a fence, so it can miss the flag. Its next span, or the limit
// on the sleep, then ends the wait.
static void await_spans(struct trace_exporter *self)
{
    atomic_store(&self->must_wake, true);
    fill_batch(self, clock_monotonic_ns());
    if (self->batch_spans == 0)
        wakeup_await(&self->wake, UINT64_MAX);
}

static void *run(void *argument)
{
    scheduling_become_background("weir-tracing");
    struct trace_exporter *self = argument;
    const struct timespec pause = {.tv_nsec = POLL_NS};
    while (!atomic_load(&self->stop_ns)) {
        uint64_t now_ns = clock_monotonic_ns();
        fill_batch(self, now_ns);
        take_next_collector(self); // second: a collector is set before its first span is queued
        bool full = self->batch_size >= BATCH_SIZE && !self->failures;
        if (self->batch_spans > 0 && (full || now_ns >= self->send_ns))
            send_batch(self);
        else if (self->batch_spans > 0)
            nanosleep(&pause, NULL);
        else
            await_spans(self);
    }
    flush(self);
    return NULL;
}

static void free_exporter(struct trace_exporter *self)
{
    for (uint32_t i = 0; i < self->queue_count; i++)
        mailbox_destroy(self->queues[i].mailbox);
    trace_collector_destroy(self->collector);
    sem_destroy(&self->wake);
    free(self);
}

enum error trace_exporter_create(uint32_t workers, struct tracing_counts *counts,
                                 struct trace_exporter **exporter)
{
    struct trace_exporter *self = calloc(1, sizeof(*self) + workers * sizeof(self->queues[0]));
    if (!self)
        return ERROR_NO_MEMORY;
    CHECK(sem_init(&self->wake, 0, 0) == 0);
    self->counts = counts;
    random_os_bytes(&self->random, sizeof(self->random));
    enum error error = ERROR_NONE;
    for (; !error && self->queue_count < workers; self->queue_count += !error) {
        struct trace_queue *queue = &self->queues[self->queue_count];
        queue->exporter = self;
        error = mailbox_create(QUEUE_MESSAGES, TRACE_MESSAGE_SIZE, &queue->mailbox);
    }
    if (!error && !thread_start(&self->thread, run, self))
        error = ERROR_SYSTEM;
    if (error) {
        free_exporter(self);
        return error;
    }
    *exporter = self;
    return ERROR_NONE;
}

void trace_exporter_destroy(struct trace_exporter *exporter)
{
    if (!exporter)
        return;
    atomic_store(&exporter->stop_ns, clock_monotonic_ns() + SHUTDOWN_NS);
    sem_post(&exporter->wake);
    pthread_join(exporter->thread, NULL);
    free_exporter(exporter);
}

void trace_exporter_direct(struct trace_exporter *exporter, struct trace_collector *collector)
{
    CHECK(collector);
    trace_collector_destroy(atomic_exchange(&exporter->next, collector));
    sem_post(&exporter->wake);
}

struct trace_queue *trace_exporter_queue(struct trace_exporter *exporter, uint32_t worker)
{
    return &exporter->queues[worker];
}
