// A broker refuses a whole batch, and librdkafka does not report which record is at fault. So the
// forwarder halves the partition's window after each refusal, until the records fit or a single one
// is refused. That record may have shared its batch with other partitions, so it is blamed only
// when the target also refuses it in a batch of its own.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/backoff.h"
#include "base/config/model/log_rights.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "storage/kafka/broker.h"
#include "storage/transfer/forwarder_priv.h"

#define READ_SIZE       (1u << 20)
#define PROBE_READ_SIZE (16u << 10) // bytes, when one record will be sent
#define WINDOW_MAX      (4u << 20)  // uncompressed bytes of one job
#define COMMIT_MS       1000u
#define INTERRUPTED_MS  100u
#define POSTPONED_MS    1000u
#define OVERDUE_MS      1000u // without an acknowledgement: deleted records are then recalled
#define BACKOFF_MIN_MS  250u
#define BACKOFF_MAX_MS  30000u
#define NARROW_MS       60000u // how long a reduced window stays
#define SUSPECT_MS      10000u // how long a partition stays suspect after a failure
#define STALLED_MS      10000u // without an acknowledgement, which is then reported

struct forward_lane {
    struct lane lane;        // first
    struct target *target;   // NULL until find_target()
    uint64_t waits_since_ms; // for its topic in the target; 0: it does not
    uint64_t producer;
    uint64_t submitted_ms;
    uint64_t suspect_until_ms;
    uint32_t window; // bytes; 0: WINDOW_MAX
    uint32_t backoff_ms;
    bool unbatched; // a single record was refused, perhaps because of another partition
    char error[JOB_ERROR_SIZE + CONFIG_TOPIC_NAME_MAX + 32];
};

const char *forwarder_lane_error(const struct lane *lane)
{
    const struct forward_lane *own = (const struct forward_lane *)lane;
    return own->error[0] ? own->error : NULL;
}

static bool selects(const struct consumer *consumer, struct span topic)
{
    const struct config_forwarder *config = ((const struct forwarder *)consumer)->config;
    return config && config_patterns_match(config->topics, config->topic_count, topic) &&
           !broker_is_internal(topic);
}

static bool has_capacity(const struct consumer *consumer)
{
    const struct forwarder *forwarder = (const struct forwarder *)consumer;
    return forwarder->sender && !forwarder->stopping && sender_has_room(forwarder->sender);
}

// Ends the jobs in flight. If the forwarder is still configured, a new sender follows.
static void stop_sender(struct forwarder *forwarder)
{
    if (!forwarder->sender)
        return;
    sender_stop(forwarder->sender);
    forwarder->stopping = true;
}

// Only a new producer forgets a topic. The old one would still deliver the topic's queued records,
// and its metadata requests would create the topic in the target again after a deletion there.
static void drop(struct lane *lane)
{
    struct forwarder *forwarder = (struct forwarder *)lane->consumer;
    struct forward_lane *own = (struct forward_lane *)lane;
    if (own->submitted_ms > 0)
        stop_sender(forwarder);
    if (own->target)
        targets_release(&forwarder->targets, own->target);
    own->target = NULL;
}

// Returns NULL without memory.
static struct target *find_target(struct lane *lane)
{
    struct forwarder *forwarder = (struct forwarder *)lane->consumer;
    struct forward_lane *own = (struct forward_lane *)lane;
    if (!own->target)
        own->target = targets_acquire(&forwarder->targets, lane->position->key.topic_id);
    return own->target;
}

static void submit_check(struct forwarder *forwarder, uint64_t now_ms)
{
    if (forwarder->sender && !forwarder->stopping)
        targets_submit(&forwarder->targets, sender_admin(forwarder->sender),
                       forwarder->consumer.positions->store, forwarder->config, now_ms);
}

// Returns true if the lane's records have to wait for their topic in the target.
static bool awaits_target(struct lane *lane, uint64_t now_ms)
{
    struct forward_lane *own = (struct forward_lane *)lane;
    struct target *target = find_target(lane);
    if (target)
        target->has_records = true;
    if (target && target->is_ready) {
        own->waits_since_ms = 0;
        return false;
    }
    if (own->waits_since_ms == 0)
        own->waits_since_ms = now_ms;
    submit_check((struct forwarder *)lane->consumer, now_ms);
    return true;
}

static void collect_check(struct forwarder *forwarder, uint64_t now_ms)
{
    if (!forwarder->targets.is_checking)
        return;
    if (targets_collect(&forwarder->targets, sender_admin(forwarder->sender), forwarder->config,
                        now_ms))
        consumer_wake(&forwarder->consumer);
    submit_check(forwarder, now_ms);
}

static enum producer_kind choose_producer(const struct forward_lane *own, uint64_t now_ms)
{
    if (own->unbatched)
        return PRODUCER_UNBATCHED;
    return own->error[0] || now_ms < own->suspect_until_ms ? PRODUCER_SUSPECT : PRODUCER_NORMAL;
}

static void take(struct lane *lane, const struct store_read *read, uint64_t now_ms)
{
    struct forwarder *forwarder = (struct forwarder *)lane->consumer;
    struct forward_lane *own = (struct forward_lane *)lane;
    if (awaits_target(lane, now_ms))
        return lane_release(lane, lane->position->offset, now_ms + POSTPONED_MS, now_ms);
    size_t size = 0;
    for (uint32_t i = 0; i < read->count; i++)
        size += read->pieces[i].size;
    struct job *job = size > 0 && has_capacity(lane->consumer) ? malloc(sizeof(*job)) : NULL;
    uint8_t *batches = job ? malloc(size) : NULL;
    if (!batches) {
        free(job);
        return lane_release(lane, lane->position->offset, now_ms + INTERRUPTED_MS, now_ms);
    }
    if (now_ms >= own->suspect_until_ms)
        own->window = 0;
    *job = (struct job){.lane = lane,
                        .partition = lane->position->key.partition,
                        .window = own->window ? own->window : WINDOW_MAX,
                        .share = SENDER_RESERVE / lane->consumer->lane_count,
                        .batches = batches,
                        .kind = choose_producer(own, now_ms),
                        .producer = own->producer,
                        .offset = lane->position->offset};
    target_name(forwarder->config, topic_view(lane->topic).name, job->topic);
    for (uint32_t i = 0; i < read->count; i++) {
        memcpy(job->batches + job->size, read->pieces[i].data, read->pieces[i].size);
        job->size += read->pieces[i].size;
    }
    own->submitted_ms = now_ms;
    sender_submit(forwarder->sender, job);
}

// Returns the time of the next attempt.
static uint64_t back_off(struct forward_lane *own, uint64_t now_ms)
{
    own->backoff_ms = (uint32_t)backoff_next(BACKOFF_MIN_MS, BACKOFF_MAX_MS, own->backoff_ms);
    return now_ms + own->backoff_ms;
}

static void skip_refused(struct forwarder *forwarder, struct job *job)
{
    static struct log_limit limit = LOG_LIMIT(100, 60ull * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, "record not forwarded: the target refuses it",
                LOG_STRING("forwarder", forwarder->consumer.name), LOG_STRING("topic", job->topic),
                LOG_UINT("partition", job->partition), LOG_UINT("offset", job->offset),
                LOG_STRING("error", job->error));
    forwarder->counts.skipped += job->end_offset - job->offset;
    job->offset = job->end_offset;
}

// Returns the time of the lane's next attempt.
static uint64_t handle_failure(struct forwarder *forwarder, struct job *job, uint64_t now_ms)
{
    struct forward_lane *own = (struct forward_lane *)job->lane;
    forwarder->counts.errors++;
    own->suspect_until_ms = now_ms + SUSPECT_MS;
    if (job->result == JOB_FAILED) {
        snprintf(own->error, sizeof(own->error), "%s (target topic %.*s)", job->error,
                 CONFIG_TOPIC_NAME_MAX, job->topic);
        return back_off(own, now_ms);
    }
    if (job->sent > 1) {
        own->window = (job->sent_bytes - job->acked_bytes) / 2 + 1;
        own->suspect_until_ms = now_ms + NARROW_MS;
        return 0;
    }
    own->window = 0;
    // With nothing sent, the sender itself has refused the record.
    own->unbatched = job->sent == 1 && job->kind != PRODUCER_UNBATCHED;
    if (own->unbatched)
        return 0;
    if (forwarder->config && forwarder->config->on_refused == CONFIG_FORWARDER_SKIP) {
        skip_refused(forwarder, job);
        own->error[0] = '\0';
        return 0;
    }
    snprintf(own->error, sizeof(own->error), "offset %" PRIu64 " is refused: %s", job->offset,
             job->error);
    return back_off(own, now_ms);
}

static void end_job(struct forwarder *forwarder, struct job *job, uint64_t now_ms)
{
    struct forward_lane *own = (struct forward_lane *)job->lane;
    uint64_t wake_ms = 0;
    forwarder->counts.records += job->acked;
    forwarder->counts.bytes += job->acked_bytes;
    own->producer = job->result == JOB_DONE && job->acked > 0 ? job->producer : 0;
    own->lane.read_size = !own->producer || own->unbatched ? PROBE_READ_SIZE : READ_SIZE;
    if (job->is_cut && job->sent_bytes < own->lane.read_size) // the next job will be as small
        own->lane.read_size = job->sent_bytes + PROBE_READ_SIZE;
    if (job->result == JOB_DONE) {
        own->error[0] = '\0';
        own->backoff_ms = 0;
        // The next shared batch would probably be refused too, and that costs a new producer.
        own->unbatched &= now_ms < own->suspect_until_ms;
    } else if (job->result == JOB_INTERRUPTED)
        wake_ms = now_ms + INTERRUPTED_MS;
    else if (job->result == JOB_POSTPONED)
        wake_ms = now_ms + POSTPONED_MS;
    else
        wake_ms = handle_failure(forwarder, job, now_ms);
    lane_release(job->lane, job->offset, wake_ms, now_ms);
    free(job);
}

static void collect_jobs(struct forwarder *forwarder, uint64_t now_ms)
{
    struct job *job;
    while ((job = sender_collect(forwarder->sender)))
        end_job(forwarder, job, now_ms);
}

void forwarder_join(struct forwarder *forwarder, uint64_t until_ns, uint64_t now_ms)
{
    if (!forwarder->sender)
        return;
    while (!sender_has_finished(forwarder->sender) && clock_monotonic_ns() < until_ns)
        nanosleep(&(struct timespec){.tv_nsec = NANOSECONDS_PER_MILLISECOND}, NULL);
    collect_jobs(forwarder, now_ms);
    collect_check(forwarder, now_ms);
    sender_destroy(forwarder->sender);
    forwarder->sender = NULL;
    forwarder->stopping = forwarder->targets.is_checking = false;
    forwarder->sender_errors = 0;
    forwarder->sender_error[0] = '\0';
}

static void start_sender(struct forwarder *forwarder)
{
    forwarder->digest = forwarder->settings->digest;
    if (sender_create(forwarder->consumer.name, forwarder->settings, forwarder->wake,
                      forwarder->context, &forwarder->sender))
        snprintf(forwarder->sender_error, sizeof(forwarder->sender_error),
                 "cannot start a thread: check the limits on threads and open files");
}

uint64_t forwarder_turn(struct forwarder *forwarder, uint64_t now_ms)
{
    if (forwarder->stopping && sender_has_finished(forwarder->sender))
        forwarder_join(forwarder, 0, now_ms);
    if (!forwarder->sender && forwarder->config && !forwarder->sender_error[0])
        start_sender(forwarder);
    if (forwarder->sender)
        collect_jobs(forwarder, now_ms);
    collect_check(forwarder, now_ms);
    return consumer_turn(&forwarder->consumer, now_ms);
}

// Writes the most specific problem into `error`, or leaves it empty.
static void find_error(const struct forwarder *forwarder, uint64_t now_ms, char *error)
{
    uint64_t waited_ms = 0;
    for (const struct lane *lane = forwarder->consumer.lanes; lane; lane = lane->next) {
        const struct forward_lane *own = (const struct forward_lane *)lane;
        if (lane->dropped || !lane_partition(lane))
            continue;
        if (lane->state == LANE_TAKEN && now_ms > own->submitted_ms + waited_ms)
            waited_ms = now_ms - own->submitted_ms;
        bool waits = own->waits_since_ms > 0 && lane_lag(lane) > 0;
        if (waits && now_ms > own->waits_since_ms + waited_ms)
            waited_ms = now_ms - own->waits_since_ms;
        struct span name = topic_view(lane->topic).name;
        if (waits && own->target && own->target->error[0] && !error[0])
            snprintf(error, ERRBUF_SIZE, "topic %.*s is not ready in the target: %s",
                     (int)name.size, (const char *)name.data, own->target->error);
        if (own->error[0] && !error[0])
            snprintf(error, ERRBUF_SIZE, "topic %.*s, partition %u: %s", (int)name.size,
                     (const char *)name.data, lane->position->key.partition, own->error);
    }
    // A connection error matters only while records wait.
    if (forwarder->sender_error[0] && forwarder->counts.lag > 0 && (!error[0] || waited_ms > 0))
        memcpy(error, forwarder->sender_error, ERRBUF_SIZE);
    else if (!error[0] && waited_ms >= STALLED_MS)
        snprintf(error, ERRBUF_SIZE, "the target has not acknowledged records for %" PRIu64 " s",
                 waited_ms / 1000);
}

// Keeps records that were deleted from waiting in the sender until the target returns.
static void recall_deleted(struct forwarder *forwarder, uint64_t now_ms)
{
    struct consumer *consumer = &forwarder->consumer;
    for (const struct lane *lane = consumer->lanes; lane; lane = lane->next) {
        if (lane->state != LANE_TAKEN || lane->dropped)
            continue;
        const struct partition *partition = lane_partition(lane);
        bool is_overdue = now_ms > ((const struct forward_lane *)lane)->submitted_ms + OVERDUE_MS;
        if (!partition)
            consumer->stale = true;               // the next selection calls drop()
        else if (is_overdue && consumer->holds && // so it was DeleteRecords, and not retention
                 partition_offsets(partition).first > lane->position->offset)
            stop_sender(forwarder);
    }
}

// A broker that refuses the nonce reports a wrong password.
static void explain_login_error(struct forwarder *forwarder)
{
    char *error = forwarder->sender_error;
    size_t size = strlen(error);
    if (forwarder->config && sender_repeats_nonce(forwarder->config) &&
        strstr(error, "SASL authentication error"))
        snprintf(error + size, ERRBUF_SIZE - size, "; note that " SENDER_NONCE_PROBLEM);
}

void forwarder_refresh(struct forwarder *forwarder, uint64_t now_ms)
{
    static struct log_limit limit = LOG_LIMIT(20, 60ull * NANOSECONDS_PER_SECOND);
    const char *name = forwarder->consumer.name;
    if (!forwarder->sender && forwarder->config)
        start_sender(forwarder);
    if (forwarder->sender) {
        uint64_t errors = sender_errors(forwarder->sender, forwarder->sender_error);
        forwarder->counts.errors += errors - forwarder->sender_errors;
        forwarder->sender_errors = errors;
        explain_login_error(forwarder);
        recall_deleted(forwarder, now_ms);
    }
    for (struct lane *lane = forwarder->consumer.lanes; lane; lane = lane->next)
        if (!lane->dropped)
            find_target(lane); // a topic without new records is compared, too
    submit_check(forwarder, now_ms);
    forwarder->counts.lag = consumer_lag(&forwarder->consumer);
    forwarder->error[0] = '\0';
    find_error(forwarder, now_ms, forwarder->error);
    bool failing = forwarder->error[0];
    if (failing && !forwarder->counts.failing)
        log_limited(&limit, LOG_WARNING, "forwarding fails", LOG_STRING("forwarder", name),
                    LOG_STRING("error", forwarder->error),
                    LOG_STRING("remedy", "see weirctl show forwarding"));
    else if (!failing && forwarder->counts.failing && forwarder->config)
        log_limited(&limit, LOG_INFO, "forwarding has resumed", LOG_STRING("forwarder", name));
    forwarder->counts.failing = failing;
}

static const char *prefix_of(const struct config_forwarder *config)
{
    return config->topic_prefix ? config->topic_prefix : "";
}

void forwarder_configure(struct forwarder *forwarder, const struct config_forwarder *config,
                         const struct sender_settings *settings)
{
    if (!config || !forwarder->config || settings->digest != forwarder->digest ||
        strcmp(prefix_of(config), prefix_of(forwarder->config)) != 0)
        targets_reset(&forwarder->targets);
    targets_recheck(&forwarder->targets);
    forwarder->config = config;
    forwarder->settings = settings;
    forwarder->consumer.holds = config && config->hold_retention == CONFIG_ON;
    consumer_wake(&forwarder->consumer); // the change may be the remedy for a failure
    if (!config || settings->digest != forwarder->digest)
        stop_sender(forwarder);
}

bool forwarder_is_done(const struct forwarder *forwarder)
{
    return !forwarder->config && !forwarder->sender && !forwarder->consumer.reading;
}

struct forwarder *forwarder_create(const char *name, struct positions *positions,
                                   void (*wake)(void *context), void *context)
{
    static const struct consumer_ops ops = {.lane_size = sizeof(struct forward_lane),
                                            .read_size = PROBE_READ_SIZE,
                                            .commit_ms = COMMIT_MS,
                                            .selects = selects,
                                            .has_capacity = has_capacity,
                                            .take = take,
                                            .drop = drop};
    struct forwarder *forwarder = calloc(1, sizeof(*forwarder));
    if (!forwarder)
        return NULL;
    consumer_init(&forwarder->consumer, &ops, positions, name, &forwarder->counts);
    forwarder->wake = wake;
    forwarder->context = context;
    return forwarder;
}

void forwarder_destroy(struct forwarder *forwarder)
{
    forwarder_configure(forwarder, NULL, NULL);
    forwarder_join(forwarder, 0, 0);
    consumer_fini(&forwarder->consumer);
    targets_fini(&forwarder->targets);
    free(forwarder);
}
