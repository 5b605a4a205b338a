// Order is kept by three rules:
//  - A producer is idempotent and gapless. It stops at the first permanent error and is replaced.
//  - A broker accepts any sequence number in a producer's first batch for a partition. So a
//    partition's first job on a producer sends one record, and nothing can overtake it.
//  - Suspect partitions use other producers, so their failures do not interrupt the others.
//
// A partition that the target does not acknowledge keeps its records in flight, and librdkafka
// cannot cancel them alone. Each partition therefore has a share of memory that no other can take.
// A job that needs more borrows from a common pool, or sends fewer records.
//
// A broker does not refuse a request above its size limit. It closes the connection, and librdkafka
// sends the request again for ever. So the sender ends a producer whose connections keep breaking
// while it has large records.
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/containers/mailbox.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/shortage.h"
#include "storage/transfer/sender_priv.h"
#include "storage/transfer/unpack_priv.h"

#define JOB_RECORDS_MAX 16384u
#define RECORD_OVERHEAD 8u // bytes that count towards the window, so that empty records do
#define POLL_MS         500
#define STOP_FLUSH_MS   500 // for each producer
#define FATAL_FLUSH_MS  100
#define SYSLOG_WARNING  4 // <syslog.h> and base/log.h define the same names

#define BACKLOG_JOBS     1024u       // submitted and not yet decoded
#define BACKLOG_MAX      (32u << 20) // bytes of their batches
#define POOL_SIZE        (64u << 20)
#define POOL_SIZE_SINGLE (192u << 20) // for the first record of a job, which cannot be split
#define MESSAGE_MEMORY   256u         // bytes that a record in flight takes besides its contents

#define LARGE_SIZE       1000000u // bytes: librdkafka's batch.size
#define BATCH_OVERHEAD   128u     // bytes at most, in a batch of one record
#define BREAKS_MAX       3u
#define API_PRODUCE      0
#define API_API_VERSIONS 18

_Static_assert(POOL_SIZE + UNPACKED_SIZE_MAX < POOL_SIZE_SINGLE, "any record fits eventually");

// The opaque pointer of one message.
struct receipt {
    struct job *job;
    uint64_t offset;
    uint32_t size;
    bool has_key;
};

struct producer {
    rd_kafka_t *client; // NULL until a job needs it
    uint64_t id;
    uint32_t large_jobs;   // in flight, with `has_large`
    struct job *large_job; // the latest of them; an unbatched producer has only one
    // Also written by librdkafka's threads:
    _Atomic bool is_broken;  // a connection has ended during a Produce request
    _Atomic uint32_t breaks; // how often the target has then accepted a new one
};

struct sender {
    pthread_t thread;
    char name[CONFIG_NAME_SIZE];
    rd_kafka_conf_t *conf;
    void (*wake)(void *context);
    void *context;
    struct target_admin *admin; // owned
    int event_fd;
    struct mailbox *submitted;
    _Atomic size_t backlog;      // the sum of backlog_of() in `submitted`
    _Atomic(struct job *) ended; // a stack: the sender pushes, and the log's thread takes all
    struct job *collected;       // taken from `ended`; the log's thread alone
    _Atomic bool stop;           // writer: the log's thread
    _Atomic bool finished;       // writer: the sender
    pthread_mutex_t lock;        // guards the next three, and the change of `finished`
    bool is_abandoned;           // the sender frees itself, and `context` is gone
    error_buffer error;
    uint64_t errors;
    // The sender's thread alone:
    struct producer producers[PRODUCER_KINDS];
    struct unpacker unpacker;
    size_t borrowed; // bytes, by all jobs
    bool must_wake;
};

// A small job counts for more, so that the mailbox cannot overflow.
static size_t backlog_of(const struct job *job)
{
    return MAX(job->size, BACKLOG_MAX / BACKLOG_JOBS);
}

static void free_batches(struct sender *sender, struct job *job)
{
    free(job->batches);
    job->batches = NULL;
    sender->must_wake |= atomic_fetch_sub(&sender->backlog, backlog_of(job)) >= BACKLOG_MAX;
}

static void end_job(struct sender *sender, struct job *job)
{
    CHECK(!job->batches && sender->borrowed >= job->borrowed);
    sender->borrowed -= job->borrowed;
    sender->producers[job->kind].large_jobs -= job->has_large;
    free(job->receipts);
    job->receipts = NULL;
    if (job->acked > 0) {
        pthread_mutex_lock(&sender->lock);
        sender->error[0] = '\0';
        pthread_mutex_unlock(&sender->lock);
    }
    if (job->sent > 0 && job->acked == job->sent) // also if it was blamed meanwhile
        job->result = JOB_DONE;
    if (job->result == JOB_DONE)
        job->offset = job->end_offset;
    job->next = atomic_load(&sender->ended);
    while (!atomic_compare_exchange_weak(&sender->ended, &job->next, job))
        ;
    sender->must_wake = true;
}

static void wake_log(void *context)
{
    struct sender *sender = context;
    pthread_mutex_lock(&sender->lock);
    if (!sender->is_abandoned)
        sender->wake(sender->context);
    pthread_mutex_unlock(&sender->lock);
}

static void fail_job(struct job *job, enum job_result result, const char *error)
{
    if (result <= job->result)
        return;
    job->result = result;
    snprintf(job->error, sizeof(job->error), "%s", error);
}

static enum job_result result_of(rd_kafka_resp_err_t error)
{
    switch (error) {
    case RD_KAFKA_RESP_ERR__PURGE_QUEUE:
    case RD_KAFKA_RESP_ERR__PURGE_INFLIGHT:
    case RD_KAFKA_RESP_ERR__QUEUE_FULL:
    case RD_KAFKA_RESP_ERR__FATAL:
        return JOB_INTERRUPTED;
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP:
    case RD_KAFKA_RESP_ERR_INVALID_MSG: // before Kafka 2.4: no key in a compacted topic
        return JOB_REFUSED;
    default:
        return JOB_FAILED;
    }
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque)
{
    const struct receipt *receipt = message->_private;
    struct job *job = receipt->job;
    const struct producer *producer = &((struct sender *)opaque)->producers[job->kind];
    if (message->err && job->has_large && job->kind != PRODUCER_UNBATCHED &&
        producer->breaks >= BREAKS_MAX)
        fail_job(job, JOB_REFUSED, "the target closes the connection");
    else if (message->err == RD_KAFKA_RESP_ERR_INVALID_RECORD && !receipt->has_key)
        fail_job(job, JOB_REFUSED,
                 "invalid record without a key; if the target topic is compacted, change its "
                 "cleanup.policy or set on-refused: skip");
    else if (message->err)
        fail_job(job, result_of(message->err), rd_kafka_err2str(message->err));
    else if (receipt == &job->receipts[job->acked]) { // only an unbroken prefix counts
        job->acked++;
        job->acked_bytes += receipt->size;
        job->offset = receipt->offset + 1;
    }
    if (++job->reports == job->sent)
        end_job(opaque, job);
}

static void note_error(struct sender *sender, const char *reason)
{
    pthread_mutex_lock(&sender->lock);
    sender->errors++;
    snprintf(sender->error, sizeof(sender->error), "%s", reason);
    pthread_mutex_unlock(&sender->lock);
}

static void on_error(rd_kafka_t *client, int error, const char *reason, void *opaque)
{
    // For these two, the jobs or the errors of the single brokers name the cause.
    if (error != RD_KAFKA_RESP_ERR__FATAL && error != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)
        note_error(opaque, reason);
}

// Called on librdkafka's threads. A broker that expects TLS or a login closes the connection, and
// librdkafka reports that only here. It reports the end of an idle connection at a lower level.
static void on_log(const rd_kafka_t *client, int level, const char *facility, const char *text)
{
    struct sender *sender = rd_kafka_opaque(client);
    if (level == SYSLOG_WARNING && strcmp(facility, "FAIL") == 0)
        note_error(sender, text);
    log_debug("librdkafka", LOG_STRING("forwarder", sender->name), LOG_STRING("message", text));
}

// Called on librdkafka's threads when a request has ended. ApiVersions begins each connection.
static rd_kafka_resp_err_t on_response(rd_kafka_t *client, int fd, const char *broker,
                                       int32_t broker_id, int16_t api, int16_t version,
                                       int32_t correlation_id, size_t size, int64_t rtt_us,
                                       rd_kafka_resp_err_t error, void *opaque)
{
    struct producer *producer = opaque;
    if (api == API_PRODUCE && error == RD_KAFKA_RESP_ERR__TRANSPORT)
        producer->is_broken = true;
    else if (api == API_API_VERSIONS && !error)
        producer->breaks += atomic_exchange(&producer->is_broken, false);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static rd_kafka_resp_err_t on_new_client(rd_kafka_t *client, const rd_kafka_conf_t *conf,
                                         void *producer, char *errbuf, size_t errbuf_size)
{
    return rd_kafka_interceptor_add_on_response_received(client, "weir", on_response, producer);
}

// Called on any thread. Each source partition goes to one target partition, whatever their counts.
static int32_t choose_partition(const rd_kafka_topic_t *topic, const void *key, size_t key_size,
                                int32_t partitions, void *topic_opaque, void *message_opaque)
{
    const struct receipt *receipt = message_opaque;
    return (int32_t)(receipt->job->partition % (uint32_t)partitions);
}

static bool open_producer(struct sender *sender, struct producer *producer, struct job *job)
{
    static _Atomic uint64_t last_id;
    static const uint64_t one = 1;
    char error[JOB_ERROR_SIZE];
    rd_kafka_conf_t *conf = rd_kafka_conf_dup(sender->conf);
    if (job->kind == PRODUCER_UNBATCHED)
        CHECK(!rd_kafka_conf_set(conf, "batch.num.messages", "1", NULL, 0));
    rd_kafka_conf_interceptor_add_on_new(conf, "weir", on_new_client, producer);
    producer->client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof(error));
    if (!producer->client) {
        rd_kafka_conf_destroy(conf);
        fail_job(job, JOB_FAILED, error);
        return false;
    }
    producer->id = ++last_id;
    rd_kafka_queue_t *queue = rd_kafka_queue_get_main(producer->client);
    rd_kafka_queue_io_event_enable(queue, sender->event_fd, &one, sizeof(one));
    rd_kafka_queue_destroy(queue);
    return true;
}

// Ends all jobs of the producer, after waiting `flush_ms` for their acknowledgements.
static void close_producer(struct sender *sender, struct producer *producer, int flush_ms)
{
    if (!producer->client)
        return;
    rd_kafka_flush(producer->client, flush_ms);
    while (rd_kafka_outq_len(producer->client) > 0) {
        rd_kafka_purge(producer->client, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
        rd_kafka_poll(producer->client, 10);
    }
    wake_log(sender); // the next call can wait for a DNS lookup
    rd_kafka_destroy(producer->client);
    producer->client = NULL;
}

// The record keeps its timestamp, except that librdkafka replaces 0 with the current time.
static rd_kafka_resp_err_t produce(rd_kafka_t *client, rd_kafka_topic_t *topic,
                                   const struct record *record, struct receipt *receipt)
{
    rd_kafka_headers_t *headers = NULL;
    struct cursor cursor = cursor_of(record->headers);
    struct record_header header;
    if (record->header_count > 0)
        headers = rd_kafka_headers_new((size_t)record->header_count);
    while (record_header_next(&cursor, &header))
        rd_kafka_header_add(headers, (const char *)header.key.data, (ssize_t)header.key.size,
                            header.value.data, (ssize_t)header.value.size);
    rd_kafka_resp_err_t error = rd_kafka_producev(
        client, RD_KAFKA_V_RKT(topic), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
        RD_KAFKA_V_KEY(record->key.data, record->key.size),
        RD_KAFKA_V_VALUE((void *)(uintptr_t)record->value.data, record->value.size),
        RD_KAFKA_V_TIMESTAMP(record->timestamp_ms), RD_KAFKA_V_HEADERS(headers),
        RD_KAFKA_V_OPAQUE(receipt), RD_KAFKA_V_END);
    if (error && headers)
        rd_kafka_headers_destroy(headers);
    return error;
}

// Returns how many bytes the job may have in flight, if all jobs may borrow `pool_size` together.
static size_t allowance(const struct sender *sender, const struct job *job, size_t pool_size)
{
    return job->share + (sender->borrowed < pool_size ? pool_size - sender->borrowed : 0);
}

// Produces up to `count_max` records. A problem after the first one is left for the next job.
static void produce_records(struct sender *sender, rd_kafka_t *client, rd_kafka_topic_t *topic,
                            struct job *job, uint32_t count_max)
{
    struct unpacker *unpacker = &sender->unpacker;
    // Only a large record that is alone can be blamed for a closed connection.
    bool is_taken = job->kind == PRODUCER_UNBATCHED && sender->producers[job->kind].large_jobs > 0;
    size_t memory = 0;
    while (job->sent < count_max) {
        struct record record;
        enum error error = unpack_next(unpacker, &record);
        if (error && error != ERROR_EMPTY && job->sent > 0)
            return;
        if (error) {
            job->end_offset = unpacker->offset;
            if (error == ERROR_INVALID)
                fail_job(job, JOB_REFUSED, "the batch is malformed or exceeds 64 MiB uncompressed");
            else if (error != ERROR_EMPTY)
                fail_job(job, JOB_FAILED, error_text(error));
            return;
        }
        uint32_t size = (uint32_t)record_payload_size(&record);
        if (job->sent > 0 && job->sent_bytes + size + RECORD_OVERHEAD > job->window)
            return;
        memory += size + MESSAGE_MEMORY;
        job->is_cut = memory > allowance(sender, job, job->sent ? POOL_SIZE : POOL_SIZE_SINGLE);
        job->is_cut |= is_taken && size > LARGE_SIZE;
        if (job->is_cut && job->sent == 0)
            job->result = JOB_POSTPONED;
        if (job->is_cut)
            return;
        struct receipt *receipt = &job->receipts[job->sent];
        *receipt = (struct receipt){.job = job,
                                    .offset = (uint64_t)record.offset,
                                    .size = size,
                                    .has_key = record.key.data};
        if (job->sent == 0)
            job->offset = receipt->offset;
        rd_kafka_resp_err_t refusal = produce(client, topic, &record, receipt);
        if (refusal && job->sent > 0)
            return;
        job->end_offset = unpacker->offset;
        if (refusal)
            return fail_job(job, result_of(refusal), rd_kafka_err2str(refusal));
        job->sent++;
        job->has_large |= size > LARGE_SIZE;
        job->sent_bytes += size + RECORD_OVERHEAD;
        job->borrowed = memory > job->share ? memory - job->share : 0;
    }
}

static void send_job(struct sender *sender, struct job *job)
{
    struct producer *producer = &sender->producers[job->kind];
    if (producer->client && rd_kafka_fatal_error(producer->client, NULL, 0))
        close_producer(sender, producer, FATAL_FLUSH_MS);
    if (!producer->client && !open_producer(sender, producer, job))
        return;
    // Only compressed batches can have more records than bytes, and they take several jobs.
    size_t count_max = MIN(job->size, JOB_RECORDS_MAX);
    size_t affordable = allowance(sender, job, POOL_SIZE) / MESSAGE_MEMORY + 1;
    count_max = MIN(affordable, count_max);
    if (job->producer != producer->id || job->kind == PRODUCER_UNBATCHED)
        count_max = 1;
    job->producer = producer->id;
    job->receipts = malloc(count_max * sizeof(*job->receipts));
    if (!job->receipts)
        return fail_job(job, JOB_FAILED, error_text(ERROR_NO_MEMORY));
    rd_kafka_topic_t *topic = rd_kafka_topic_new(producer->client, job->topic, NULL);
    if (!topic)
        return fail_job(job, JOB_FAILED, rd_kafka_err2str(rd_kafka_last_error()));
    const struct span batches = span_of(job->batches, job->size);
    unpack_begin(&sender->unpacker, &batches, 1, job->offset);
    produce_records(sender, producer->client, topic, job, (uint32_t)count_max);
    sender->borrowed += job->borrowed;
    if (job->has_large) {
        producer->large_job = job;
        if (producer->large_jobs++ == 0)
            producer->breaks = 0;
    }
    unpack_end(&sender->unpacker);
    rd_kafka_topic_destroy(topic);
}

// A bad network breaks connections too, so the record counts as refused only if the target's own
// setting rules it out.
static void blame_record(struct sender *sender, struct job *job)
{
    char error[JOB_ERROR_SIZE];
    uint64_t limit = sender_fetch_limit(sender->conf, job->topic, &sender->stop);
    uint32_t size = job->receipts[0].size;
    bool is_too_large = limit > 0 && size + BATCH_OVERHEAD > limit;
    snprintf(error, sizeof(error), "the target closes the connection on a record of %u bytes, %s",
             size,
             is_too_large ? "which exceeds its max.message.bytes"
             : limit > 0  ? "although its max.message.bytes allows that"
                          : "and does not answer DescribeConfigs");
    fail_job(job, is_too_large ? JOB_REFUSED : JOB_FAILED, error);
}

static void serve_producer(struct sender *sender, struct producer *producer)
{
    error_buffer reason;
    if (!producer->client)
        return;
    rd_kafka_poll(producer->client, 0);
    if (producer->large_jobs > 0 && producer->breaks >= BREAKS_MAX) {
        if (producer == &sender->producers[PRODUCER_UNBATCHED])
            blame_record(sender, producer->large_job);
        return close_producer(sender, producer, FATAL_FLUSH_MS);
    }
    rd_kafka_resp_err_t error = rd_kafka_fatal_error(producer->client, reason, sizeof(reason));
    if (!error)
        return;
    if (error != RD_KAFKA_RESP_ERR__GAPLESS_GUARANTEE)
        on_error(producer->client, error, reason, sender);
    close_producer(sender, producer, FATAL_FLUSH_MS);
}

static void free_sender(struct sender *sender)
{
    for (struct job *job; (job = sender_collect(sender));)
        free(job);
    if (sender->event_fd >= 0)
        close(sender->event_fd);
    target_admin_destroy(sender->admin);
    mailbox_destroy(sender->submitted);
    unpack_fini(&sender->unpacker);
    rd_kafka_conf_destroy(sender->conf);
    free(sender);
}

static void *run(void *argument)
{
    struct sender *sender = argument;
    struct job *job;
    pthread_setname_np(pthread_self(), "weir-forward");
    while (!atomic_load(&sender->stop)) {
        eventfd_t events;
        if (!mailbox_receive(sender->submitted, &job)) {
            poll(&(struct pollfd){.fd = sender->event_fd, .events = POLLIN}, 1, POLL_MS);
            eventfd_read(sender->event_fd, &events);
        } else {
            send_job(sender, job);
            free_batches(sender, job);
            if (job->sent == 0)
                end_job(sender, job);
        }
        for (uint32_t i = 0; i < PRODUCER_KINDS; i++)
            serve_producer(sender, &sender->producers[i]);
        if (sender->must_wake)
            wake_log(sender);
        sender->must_wake = false;
    }
    while (mailbox_receive(sender->submitted, &job)) {
        job->result = JOB_INTERRUPTED;
        free_batches(sender, job);
        end_job(sender, job);
    }
    for (uint32_t i = 0; i < PRODUCER_KINDS; i++)
        close_producer(sender, &sender->producers[i], STOP_FLUSH_MS);
    target_admin_join(sender->admin);
    pthread_mutex_lock(&sender->lock);
    atomic_store(&sender->finished, true);
    bool is_abandoned = sender->is_abandoned;
    pthread_mutex_unlock(&sender->lock);
    if (is_abandoned)
        free_sender(sender);
    else
        wake_log(sender);
    return NULL;
}

enum error sender_create(const char *name, const struct sender_settings *settings,
                         void (*wake)(void *context), void *context, struct sender **sender)
{
    struct sender *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    *made = (struct sender){.conf = rd_kafka_conf_dup(settings->conf),
                            .wake = wake,
                            .context = context,
                            .event_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC),
                            .lock = PTHREAD_MUTEX_INITIALIZER};
    snprintf(made->name, sizeof(made->name), "%s", name);
    rd_kafka_conf_set_opaque(made->conf, made);
    rd_kafka_conf_set_dr_msg_cb(made->conf, on_delivery);
    rd_kafka_conf_set_error_cb(made->conf, on_error);
    rd_kafka_conf_set_log_cb(made->conf, on_log);
    rd_kafka_topic_conf_set_partitioner_cb(rd_kafka_conf_get_default_topic_conf(made->conf),
                                           choose_partition);
    if (made->event_fd < 0 ||
        mailbox_create(BACKLOG_JOBS, sizeof(struct job *), &made->submitted) ||
        !(made->admin = target_admin_create(made->conf, wake_log, made)) ||
        !thread_start(&made->thread, run, made)) {
        if (made->admin) {
            target_admin_stop(made->admin);
            target_admin_join(made->admin);
        }
        free_sender(made);
        return ERROR_SYSTEM;
    }
    *sender = made;
    return ERROR_NONE;
}

struct target_admin *sender_admin(const struct sender *sender)
{
    return sender->admin;
}

bool sender_has_room(const struct sender *sender)
{
    return atomic_load(&sender->backlog) < BACKLOG_MAX;
}

void sender_submit(struct sender *sender, struct job *job)
{
    CHECK(atomic_fetch_add(&sender->backlog, backlog_of(job)) < BACKLOG_MAX);
    CHECK(mailbox_send(sender->submitted, &job));
    eventfd_write(sender->event_fd, 1);
}

struct job *sender_collect(struct sender *sender)
{
    if (!sender->collected && atomic_load(&sender->ended))
        sender->collected = atomic_exchange(&sender->ended, NULL);
    struct job *job = sender->collected;
    if (job)
        sender->collected = job->next;
    return job;
}

uint64_t sender_errors(struct sender *sender, char *error)
{
    pthread_mutex_lock(&sender->lock);
    uint64_t errors = sender->errors;
    memcpy(error, sender->error, sizeof(sender->error));
    pthread_mutex_unlock(&sender->lock);
    return errors;
}

void sender_stop(struct sender *sender)
{
    target_admin_stop(sender->admin);
    atomic_store(&sender->stop, true);
    eventfd_write(sender->event_fd, 1);
}

bool sender_has_finished(const struct sender *sender)
{
    return atomic_load(&sender->finished);
}

void sender_destroy(struct sender *sender)
{
    pthread_t thread = sender->thread;
    pthread_mutex_lock(&sender->lock);
    bool has_finished = sender_has_finished(sender);
    sender->is_abandoned = !has_finished;
    pthread_mutex_unlock(&sender->lock);
    if (!has_finished) {
        pthread_detach(thread);
        return;
    }
    pthread_join(thread, NULL);
    free_sender(sender);
}
