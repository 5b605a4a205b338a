#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "storage/log/partitions/isolation.h"
#include "storage/transfer/consumer_priv.h"

#define TURN_READS      16u // with TURN_BYTES, bounds how long clients wait for a turn
#define TURN_BYTES      (256u << 10)
#define BUSY_RETRY_MS   10u
#define FAILED_RETRY_MS 1000u

struct partition *lane_partition(const struct lane *lane)
{
    const struct store *store = lane->consumer->positions->store;
    return partitions_find_topic_id(store->partitions, lane->position->key.topic_id)
               ? lane->partition
               : NULL;
}

uint64_t lane_lag(const struct lane *lane)
{
    const struct partition *partition = lane_partition(lane);
    if (!partition || lane->dropped)
        return 0;
    struct store_offsets offsets = partition_offsets(partition);
    uint64_t from = MAX(lane->position->offset, offsets.first);
    uint64_t end = MIN(offsets.next, lane->end_offset);
    return end > from ? end - from : 0;
}

uint64_t consumer_lag(const struct consumer *consumer)
{
    uint64_t lag = 0;
    for (const struct lane *lane = consumer->lanes; lane; lane = lane->next)
        lag += lane_lag(lane);
    return lag;
}

static void make_ready(struct lane *lane)
{
    lane->state = LANE_READY;
    lane->next_ready = NULL;
    *lane->consumer->ready_end = lane;
    lane->consumer->ready_end = &lane->next_ready;
}

static void records_arrived(struct store_watch *watch)
{
    make_ready((struct lane *)watch);
}

static void move(struct lane *lane, uint64_t offset, uint64_t now_ms)
{
    const struct consumer *consumer = lane->consumer;
    if (offset != lane->position->offset)
        positions_move(consumer->positions, lane->position, offset,
                       now_ms + consumer->ops->commit_ms);
}

void lane_release(struct lane *lane, uint64_t offset, uint64_t wake_ms, uint64_t now_ms)
{
    CHECK(lane->state == LANE_TAKEN && offset >= lane->position->offset);
    move(lane, offset, now_ms);
    lane->consumer->stale |= offset >= lane->end_offset;
    if (wake_ms <= now_ms)
        return make_ready(lane);
    lane->state = LANE_SLEEPING;
    lane->wake_ms = wake_ms;
    if (wake_ms < lane->consumer->wake_ms)
        lane->consumer->wake_ms = wake_ms;
}

void consumer_wake(struct consumer *consumer)
{
    consumer->wake_ms = 0;
    for (struct lane *lane = consumer->lanes; lane; lane = lane->next)
        lane->wake_ms = 0;
}

static void wake_sleepers(struct consumer *consumer, uint64_t now_ms)
{
    consumer->wake_ms = UINT64_MAX;
    for (struct lane *lane = consumer->lanes; lane; lane = lane->next) {
        if (lane->state != LANE_SLEEPING)
            continue;
        if (lane->wake_ms <= now_ms)
            make_ready(lane);
        else if (lane->wake_ms < consumer->wake_ms)
            consumer->wake_ms = lane->wake_ms;
    }
}

// Sets `committed` to the batches of the read that were not aborted, and `skipped_end` to the end
// of the aborted batches and markers before them. The unpacker skips the other markers.
static void select_committed(struct consumer *consumer)
{
    const struct store_read *read = &consumer->read;
    struct store_read *committed = &consumer->committed;
    const uint8_t *end = NULL; // of the last selected batch
    committed->count = 0;
    consumer->skipped_end = 0;
    for (const struct span *piece = read->pieces; piece < read->pieces + read->count; piece++)
        for (size_t size = 0; size < piece->size; size += batch_size_at(piece->data + size)) {
            const uint8_t *at = piece->data + size;
            const struct batch batch = batch_header_at(at);
            if (isolation_is_aborted(read->partitions, read->partition, &batch) ||
                (!end && (batch.attributes & BATCH_CONTROL))) {
                consumer->skipped_end = end ? consumer->skipped_end : batch_next_offset_at(at);
                continue;
            }
            bool is_apart = committed->count == 0 || at != end;
            if (is_apart && committed->count == STORE_PIECES)
                return;
            if (is_apart)
                committed->pieces[committed->count++] = span_of(at, 0);
            committed->pieces[committed->count - 1].size += batch.bytes.size;
            end = at + batch.bytes.size;
        }
}

static void read_done(struct store_read *read, enum error error)
{
    struct consumer *consumer = (struct consumer *)read;
    isolation_cut_read(read);
    select_committed(consumer);
    consumer->read_ended = true;
    consumer->read_error = error;
}

// Moves the position into the partition's range of offsets.
static void skip_deleted(struct lane *lane, struct store_offsets offsets, uint64_t now_ms)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    uint64_t offset = lane->position->offset;
    if (offset > offsets.next) // the end of the partition was lost to corruption
        move(lane, offsets.next, now_ms);
    if (offset >= offsets.first)
        return;
    char topic[CONFIG_TOPIC_NAME_MAX + 1];
    struct span name = topic_view(lane->topic).name;
    snprintf(topic, sizeof(topic), "%.*s", (int)name.size, (const char *)name.data);
    lane->consumer->counts->lost += offsets.first - offset;
    log_limited(&limit, LOG_WARNING, "records were deleted before they were forwarded or delayed",
                LOG_STRING("consumer", lane->consumer->name), LOG_STRING("topic", topic),
                LOG_UINT("partition", lane->position->key.partition),
                LOG_UINT("records", offsets.first - offset));
    move(lane, offsets.first, now_ms);
}

// Starts a read for the first ready lane, or lets it wait for records.
static void begin_read(struct consumer *consumer, uint64_t now_ms)
{
    struct lane *lane = consumer->ready;
    consumer->ready = lane->next_ready;
    if (!consumer->ready)
        consumer->ready_end = &consumer->ready;
    struct partition *partition = lane_partition(lane);
    if (!partition || lane->dropped || lane->position->offset >= lane->end_offset) {
        lane->state = LANE_SLEEPING;
        lane->wake_ms = UINT64_MAX;
        consumer->stale = true;
        return;
    }
    struct store_offsets offsets = partition_offsets(partition);
    skip_deleted(lane, offsets, now_ms);
    if (lane->position->offset >= offsets.stable) {
        lane->state = LANE_WATCHING;
        return partition_watch(partition, &lane->watch);
    }
    lane->state = LANE_READING;
    consumer->reading = lane;
    enum error error;
    consumer->read_ended = false;
    if (partition_read(consumer->positions->store->partitions, partition, lane->position->offset,
                       lane->read_size, &consumer->read, &error))
        read_done(&consumer->read, error);
}

// Hands the batches to the owner, and returns their size.
static size_t end_read(struct consumer *consumer, uint64_t now_ms)
{
    struct lane *lane = consumer->reading;
    struct store_read *read = &consumer->read;
    enum error error = consumer->read_error;
    size_t size = 0;
    for (uint32_t i = 0; i < read->count; i++)
        size += read->pieces[i].size;
    consumer->reading = NULL;
    lane->state = LANE_TAKEN;
    bool has_batches = !error && read->count > 0 && lane_partition(lane) && !lane->dropped;
    if (has_batches && consumer->committed.count > 0)
        consumer->ops->take(lane, &consumer->committed, now_ms);
    else if (has_batches)
        lane_release(lane, consumer->skipped_end, 0, now_ms);
    else {
        // A read finds nothing if the rest of the partition is corrupt, until more is appended.
        bool is_busy = error == ERROR_FULL || error == ERROR_NOT_FOUND;
        consumer->counts->errors += error && !is_busy;
        lane_release(lane, lane->position->offset,
                     now_ms + (is_busy ? BUSY_RETRY_MS : FAILED_RETRY_MS), now_ms);
    }
    partition_read_end(read);
    return size;
}

uint64_t consumer_turn(struct consumer *consumer, uint64_t now_ms)
{
    if (now_ms >= consumer->wake_ms)
        wake_sleepers(consumer, now_ms);
    size_t bytes = 0;
    for (uint32_t reads = 0; reads < TURN_READS && bytes < TURN_BYTES;) {
        if (consumer->reading && consumer->read_ended) {
            bytes += end_read(consumer, now_ms);
            reads++;
        } else if (!consumer->reading && consumer->ready && consumer->ops->has_capacity(consumer))
            begin_read(consumer, now_ms);
        else
            return consumer->wake_ms;
    }
    return now_ms;
}

static void add_lane(struct consumer *consumer, struct topic *topic, const struct store_topic *view,
                     uint32_t index)
{
    struct position_key key = {.partition = index};
    memcpy(key.topic_id, view->id, sizeof(key.topic_id));
    memcpy(key.owner, consumer->name, sizeof(key.owner));
    struct position *position = positions_get(consumer->positions, &key);
    if (position && position->used)
        return;
    struct lane *lane = position ? calloc(1, consumer->ops->lane_size) : NULL;
    if (!lane) {
        consumer->stale = true;
        return;
    }
    *lane = (struct lane){
        .watch.called = records_arrived,
        .consumer = consumer,
        .position = position,
        .partition = partitions_find(consumer->positions->store->partitions, view->name, index),
        .topic = topic,
        .read_size = consumer->ops->read_size,
        .end_offset = UINT64_MAX,
        .next = consumer->lanes,
    };
    consumer->lanes = lane;
    consumer->lane_count++;
    position->used = true;
    if (position->offset == 0) // what was deleted before the consumer began is not lost
        position->offset = partition_offsets(lane->partition).first;
    make_ready(lane);
}

static void free_lane(struct lane *lane)
{
    struct partition *partition = lane_partition(lane);
    if (partition)
        partition_release_hold(lane->consumer->positions->store->partitions, partition);
    partition_unwatch(&lane->watch);
    lane->position->used = false;
    lane->consumer->lane_count--;
    free(lane);
}

static bool is_wanted(const struct lane *lane)
{
    if (!lane_partition(lane))
        return false;
    if (lane->end_offset != UINT64_MAX)
        return lane->position->offset < lane->end_offset;
    return lane->consumer->ops->selects(lane->consumer, topic_view(lane->topic).name);
}

static void drop_lanes(struct consumer *consumer)
{
    struct lane *lane;
    consumer->ready_end = &consumer->ready;
    consumer->ready = NULL;
    for (struct lane **link = &consumer->lanes; (lane = *link);) {
        bool was_dropped = lane->dropped;
        lane->dropped = !is_wanted(lane);
        if (lane->dropped && !was_dropped && consumer->ops->drop)
            consumer->ops->drop(lane);
        bool is_busy = lane->state == LANE_READING || lane->state == LANE_TAKEN;
        if (lane->dropped && !is_busy) {
            *link = lane->next;
            free_lane(lane);
            continue;
        }
        if (lane->state == LANE_READY ||
            (lane->state == LANE_SLEEPING && lane->wake_ms == UINT64_MAX))
            make_ready(lane);
        link = &lane->next;
    }
}

void consumer_select(struct consumer *consumer)
{
    struct topic *topic;
    consumer->stale = false;
    drop_lanes(consumer);
    for (uint32_t at = 0;
         (topic = partitions_next_topic(consumer->positions->store->partitions, &at));) {
        struct store_topic view = topic_view(topic);
        if (!consumer->ops->selects(consumer, view.name))
            continue;
        for (uint32_t i = 0; i < view.partitions; i++)
            add_lane(consumer, topic, &view, i);
    }
}

void consumer_release_holds(struct consumer *consumer)
{
    for (const struct lane *lane = consumer->lanes; lane; lane = lane->next)
        if (lane_partition(lane))
            partition_release_hold(consumer->positions->store->partitions, lane->partition);
}

void consumer_hold(struct consumer *consumer)
{
    for (const struct lane *lane = consumer->lanes; consumer->holds && lane; lane = lane->next)
        if (!lane->dropped && lane_partition(lane))
            partition_hold(consumer->positions->store->partitions, lane->partition,
                           lane->position->stored);
}

void consumer_init(struct consumer *consumer, const struct consumer_ops *ops,
                   struct positions *positions, const char *name, struct transfer_counts *counts)
{
    *consumer = (struct consumer){.read.done = read_done,
                                  .ops = ops,
                                  .positions = positions,
                                  .counts = counts,
                                  .holds = true,
                                  .ready_end = &consumer->ready,
                                  .wake_ms = UINT64_MAX};
    snprintf(consumer->name, sizeof(consumer->name), "%s", name);
}

void consumer_fini(struct consumer *consumer)
{
    struct lane *lane;
    if (consumer->reading && consumer->read_ended)
        partition_read_end(&consumer->read);
    while ((lane = consumer->lanes)) {
        consumer->lanes = lane->next;
        free_lane(lane);
    }
}
