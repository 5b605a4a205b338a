#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "storage/kafka/broker.h"
#include "storage/transfer/delay_priv.h"

#define READ_SIZE_MIN   (16u << 10)
#define READ_SIZE_MAX   (256u << 10)
#define MOVE_SIZE_MAX   (1u << 20)
#define SLEEP_MIN_MS    20u // lets a level release its records in batches
#define BUSY_RETRY_MS   5u
#define FAILED_RETRY_MS 1000u
#define ERROR_SHOWN_MS  3000u
#define RETRY_LEVEL     7u    // 12.8 s between the attempts to deliver a record that does not fit
#define CLOCK_STEP_MS   1000u // an entry time further ahead means that the clock was set back

// A time outside the years 1973 to 9999 has the wrong unit. In seconds it would be due at once, and
// in microseconds it would stay on the disk forever.
#define DUE_MIN_MS 100000000000ull
#define DUE_END_MS 253402300800000ull

// Free space that producers to delay topics must leave: a segment for each level and some for the
// targets, but in a small log no more than a third of it.
#define HEADROOM_SEGMENTS (DELAY_LEVELS + 10u)
#define HEADROOM_SHARE    3u

#define delay_of(pointer, member) \
    ((struct delay *)((uintptr_t)(pointer) - offsetof(struct delay, member)))

static const struct span levels_name = {(const uint8_t *)BROKER_DELAY_TOPIC,
                                        sizeof(BROKER_DELAY_TOPIC) - 1};

_Static_assert(BROKER_RULE_UNPACKED_MAX <= UNPACKED_SIZE_MAX, "the intake reads what is accepted");

// One read of a lane on its way into a move.
struct routing {
    struct delay *delay;
    struct move *move;
    uint64_t now_ms;
    struct destination level;
    struct store_topic target; // of the last record; `partitions` is 0 before the first
    uint32_t target_size_max;
};

__attribute__((format(printf, 3, 4))) static void report(struct delay *delay, uint64_t until_ms,
                                                         const char *format, ...)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(delay->error, sizeof(delay->error), format, arguments);
    va_end(arguments);
    delay->error_until_ms = until_ms;
    delay->counts.errors++;
    log_limited(&limit, LOG_WARNING, "delayed records are not delivered",
                LOG_STRING("error", delay->error));
}

const char *delay_find_target(const struct config_log *config, struct span topic)
{
    for (uint32_t i = 0; i < config->delay_topic_count; i++)
        if (span_equal(topic, span_of_string(config->delay_topics[i].topic)))
            return config->delay_topics[i].target;
    return NULL;
}

static uint32_t batch_size_max(const struct store *store, const struct store_topic *topic)
{
    return topic->batch_size_max ? topic->batch_size_max
                                 : space_limits(store->cleaner).batch_size_max;
}

// Returns why the topic cannot take the record, or NULL.
static const char *misfit(const struct store_topic *topic, uint32_t size_max,
                          const struct record *record)
{
    if (record_payload_size(record) + OUTPUT_OVERHEAD > size_max)
        return "The record is larger than max.message.bytes of the delay topic's target.";
    if (topic->compacted && !record->key.data)
        return "The delay topic's target is compacted, and needs records with a key.";
    return NULL;
}

static uint64_t free_bytes(const struct store *store)
{
    struct store_space space = space_usage(store->cleaner);
    return space.bytes - space.used_bytes;
}

// Pending records need free segments to move on. A log that is full of them would never drain.
static uint64_t headroom_bytes(const struct store *store)
{
    uint64_t headroom = (uint64_t)HEADROOM_SEGMENTS * space_limits(store->cleaner).segment_size;
    uint64_t share = space_usage(store->cleaner).bytes / HEADROOM_SHARE;
    return MIN(headroom, share);
}

// Returns the bytes in a consumer's partitions that are not yet read. Records are taken to be of
// equal size. A partition frees whole segments, so it can take one segment more.
static uint64_t unread_bytes(const struct consumer *consumer)
{
    uint64_t bytes = 0;
    for (const struct lane *lane = consumer->lanes; lane; lane = lane->next) {
        uint64_t lag = lane_lag(lane); // a watching lane has some behind an open transaction
        if (lag == 0)
            continue;
        struct store_offsets offsets = partition_offsets(lane->partition);
        bytes +=
            (uint64_t)((unsigned __int128)offsets.bytes * lag / (offsets.next - offsets.first));
    }
    return bytes;
}

static uint64_t pending_bytes_max(const struct delay *delay)
{
    return space_usage(delay->store->cleaner).bytes / 100 * delay->config->max_delayed_percent;
}

struct transfer_delay_space delay_space(const struct delay *delay)
{
    return (struct transfer_delay_space){.bytes = unread_bytes(&delay->intake) +
                                                  unread_bytes(&delay->levels),
                                         .max_bytes = pending_bytes_max(delay)};
}

// Accepted records can be much larger in the levels, where they are not compressed. So the intake
// also has both limits, but wider ones: a quarter more pending bytes, and at least a segment less
// of free space. Otherwise the producers' last batch could stop it for good.
static bool intake_has_space(const struct delay *delay)
{
    uint64_t segment_size = space_limits(delay->store->cleaner).segment_size;
    uint64_t needed = headroom_bytes(delay->store) * 3 / 4 / segment_size * segment_size;
    for (const struct move *move = delay->moves; move < delay->moves + DELAY_MOVES; move++)
        if (move->unsent && move->lane->consumer == &delay->intake)
            needed += move->size;
    return free_bytes(delay->store) >= needed &&
           unread_bytes(&delay->levels) < pending_bytes_max(delay) / 4 * 5;
}

const char *delay_check_space(const struct delay *delay)
{
    struct transfer_delay_space space = delay_space(delay);
    if (space.bytes >= space.max_bytes)
        return "Pending records have reached log.max-delayed-percent. Drop some with weirctl delay "
               "drop, or raise the limit.";
    if (free_bytes(delay->store) >= headroom_bytes(delay->store))
        return NULL;
    return "The log is too full for more delayed records. Lower the retention of topics, or raise "
           "log.size.";
}

const char *delay_check(const struct store *store, const char *target, const struct record *record)
{
    uint64_t due_ms;
    if (!delay_read_header(record, &due_ms) || (due_ms > 0 && due_ms < DUE_MIN_MS) ||
        due_ms >= DUE_END_MS)
        return "The " DELAY_HEADER " header must be milliseconds since 1970, as decimal text.";
    if (record_payload_size(record) + OUTPUT_OVERHEAD + ENVELOPE_FIXED_SIZE + strlen(target) >
        space_limits(store->cleaner).batch_size_max)
        return "The record is too large for a delay topic.";
    const struct topic *topic = partitions_find_topic(store->partitions, span_of_string(target));
    if (!topic)
        return NULL;
    const struct store_topic view = topic_view(topic);
    return misfit(&view, batch_size_max(store, &view), record);
}

static void topic_created(struct store_waiter *waiter, enum error error)
{
    delay_of(waiter, waiter)->waiting = false;
}

// Starts to create the topic if it is missing. One creation is in flight at a time.
static void ensure_topic(struct delay *delay, struct span name, uint32_t partitions,
                         uint64_t now_ms)
{
    error_buffer why;
    if (delay->waiting || partitions_find_topic(delay->store->partitions, name))
        return;
    struct store_topic options =
        broker_new_topic(partitions_defaults(delay->store->partitions), name, partitions);
    if (span_equal(name, levels_name))
        options.retention_ms = options.retention_bytes = UINT64_MAX; // see trim_levels()
    if (space_check_topic(delay->store->cleaner, &options, why))
        return report(delay, now_ms + ERROR_SHOWN_MS, "cannot create topic %.*s: %.200s",
                      (int)name.size, (const char *)name.data, why);
    delay->waiting = !store_create_topic(delay->store, &options, &delay->waiter);
}

static uint32_t default_partitions(const struct delay *delay)
{
    return delay->config->partitions ? delay->config->partitions : 1;
}

// `wrapped` is the envelope as it is stored, or null for a record of a delay topic.
static enum error park(struct routing *routing, uint32_t level, const struct envelope *envelope,
                       struct record record, struct span wrapped)
{
    uint8_t small[512], *key = NULL;
    record.key = wrapped.data ? wrapped : span_of(NULL, envelope_size(envelope));
    if (record_payload_size(&record) + OUTPUT_OVERHEAD > routing->level.batch_size_max)
        return ERROR_TOO_LARGE;
    if (!wrapped.data) {
        key = record.key.size <= sizeof(small) ? small : malloc(record.key.size);
        if (!key)
            return ERROR_NO_MEMORY;
        envelope_write(envelope, key);
        record.key.data = key;
    }
    routing->level.partition =
        partitions_find(routing->delay->store->partitions, levels_name, level);
    enum error error = move_add(routing->move, &routing->level, &record, routing->now_ms);
    if (key != small)
        free(key);
    return error;
}

// Returns false if the topic does not exist.
static bool find_target(struct routing *routing, struct span name)
{
    const struct store *store = routing->delay->store;
    if (routing->target.partitions > 0 && span_equal(name, routing->target.name))
        return true;
    const struct topic *topic = partitions_find_topic(store->partitions, name);
    if (!topic)
        return false;
    routing->target = topic_view(topic);
    routing->target_size_max = batch_size_max(store, &routing->target);
    return true;
}

static bool is_configured(const struct config_log *config, struct span target)
{
    for (uint32_t i = 0; i < config->delay_topic_count; i++)
        if (span_equal(target, span_of_string(config->delay_topics[i].target)))
            return true;
    return false;
}

// The target was removed from the configuration and deleted, so its records are deleted too.
static void discard(struct move *move, struct span target)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    char name[UINT8_MAX + 1];
    snprintf(name, sizeof(name), "%.*s", (int)target.size, (const char *)target.data);
    log_limited(&limit, LOG_WARNING, "delayed records are discarded: their target was deleted",
                LOG_STRING("topic", name));
    move->lost++;
}

static bool is_before_drop(const struct move *move, const struct record *record)
{
    return (uint64_t)record->offset < ((const struct delay_lane *)move->lane)->drop_offset;
}

// A record that cannot be delivered waits again, so it never blocks the records after it.
static enum error route(struct routing *routing, const struct envelope *envelope,
                        struct record record, struct span wrapped)
{
    struct delay *delay = routing->delay;
    uint64_t now_ms = routing->now_ms;
    record.key = envelope->key;
    if (is_before_drop(routing->move, &record) &&
        delay_query_matches(&delay->query.query, envelope)) {
        routing->move->dropped++;
        return ERROR_NONE;
    }
    if (envelope->due_ms > now_ms)
        return park(routing, delay_level_for(envelope->due_ms - now_ms), envelope, record, wrapped);
    if (!find_target(routing, envelope->target)) {
        if (!is_configured(delay->config, envelope->target)) {
            discard(routing->move, envelope->target);
            return ERROR_NONE;
        }
        ensure_topic(delay, envelope->target, default_partitions(delay), now_ms);
        return park(routing, delay->waiting ? 0 : RETRY_LEVEL, envelope, record, wrapped);
    }
    const struct store_topic *target = &routing->target;
    const char *problem = misfit(target, routing->target_size_max, &record);
    if (problem) {
        report(delay, now_ms + delay_level_ms(RETRY_LEVEL) + ERROR_SHOWN_MS, "topic %.*s: %s",
               (int)target->name.size, (const char *)target->name.data, problem);
        return park(routing, RETRY_LEVEL, envelope, record, wrapped);
    }
    struct destination destination = {.partition =
                                          partitions_find(delay->store->partitions, target->name,
                                                          envelope->partition % target->partitions),
                                      .batch_size_max = routing->target_size_max};
    memcpy(destination.topic_id, target->id, sizeof(destination.topic_id));
    enum error error = move_add(routing->move, &destination, &record, now_ms);
    routing->move->delivered += !error;
    routing->move->delivered_bytes += error ? 0 : record_payload_size(&record);
    return error;
}

// The broker refuses an invalid header, so only a record from before the topic became a delay
// topic can have one. It is due at once.
static enum error route_new(struct routing *routing, const char *target,
                            const struct record *record)
{
    struct envelope envelope = {.partition = routing->move->lane->position->key.partition,
                                .target = span_of_string(target),
                                .key = record->key};
    delay_read_header(record, &envelope.due_ms);
    return route(routing, &envelope, *record, span_of(NULL, 0));
}

// ERROR_EMPTY: the record must stay in its level.
static enum error route_waiting(struct routing *routing, const struct record *record)
{
    struct move *move = routing->move;
    struct envelope envelope;
    uint64_t entered_ms = (uint64_t)record->timestamp_ms, now_ms = routing->now_ms;
    uint64_t leaves_ms = entered_ms + delay_level_ms(move->lane->position->key.partition);
    // A record from before a step would block the later ones, so it chooses its level again.
    bool is_before_step = entered_ms > now_ms + CLOCK_STEP_MS ||
                          (uint64_t)record->offset < ((struct delay_lane *)move->lane)->step_offset;
    if (leaves_ms > now_ms && !is_before_step && !is_before_drop(move, record)) {
        move->wake_ms = MAX(leaves_ms, now_ms + SLEEP_MIN_MS);
        return ERROR_EMPTY;
    }
    if (!envelope_read(record->key, &envelope))
        return ERROR_INVALID;
    return route(routing, &envelope, *record, record->key);
}

// Fills the move. `target` is NULL for a level.
static void route_all(struct routing *routing, const char *target)
{
    struct delay *delay = routing->delay;
    struct move *move = routing->move;
    uint64_t end_offset = move->lane->end_offset;
    while (move->size < MOVE_SIZE_MAX && move->offset < end_offset) {
        struct record record;
        enum error error = unpack_next(&delay->unpacker, &record);
        if (delay->unpacker.offset > end_offset) { // after a gap in the offsets
            move->offset = end_offset;
            return;
        }
        if (error == ERROR_EMPTY)
            move->offset = delay->unpacker.offset;
        else if (!error)
            error = target ? route_new(routing, target, &record) : route_waiting(routing, &record);
        if (error == ERROR_NO_MEMORY)
            move->wake_ms = routing->now_ms + FAILED_RETRY_MS;
        if (error == ERROR_EMPTY || error == ERROR_NO_MEMORY)
            return;
        if (error) {
            move->skipped += delay->unpacker.offset - move->offset;
            report(delay, routing->now_ms + ERROR_SHOWN_MS,
                   "a malformed or oversized record was skipped");
        }
        move->offset = delay->unpacker.offset;
    }
}

static struct move *find_unused_move(struct delay *delay)
{
    for (uint32_t i = 0; i < DELAY_MOVES; i++)
        if (!delay->moves[i].lane)
            return &delay->moves[i];
    return NULL;
}

// Returns the internal topic, or NULL if it is missing or is not ours.
static const struct topic *find_levels(const struct store *store)
{
    return partitions_find(store->partitions, levels_name, DELAY_LEVELS - 1)
               ? partitions_find_topic(store->partitions, levels_name)
               : NULL;
}

static void take(struct delay *delay, struct lane *lane, const char *target,
                 const struct store_read *read, uint64_t now_ms)
{
    struct routing routing = {.delay = delay, .move = find_unused_move(delay), .now_ms = now_ms};
    const struct topic *levels = find_levels(delay->store);
    uint64_t offset = lane->position->offset;
    if (!routing.move || !levels)
        return lane_release(lane, offset, now_ms + (levels ? BUSY_RETRY_MS : DELAY_TICK_MS),
                            now_ms);
    const struct store_topic view = topic_view(levels);
    memcpy(routing.level.topic_id, view.id, sizeof(view.id));
    routing.level.batch_size_max = batch_size_max(delay->store, &view);
    *routing.move = (struct move){.lane = lane, .offset = offset};
    unpack_begin(&delay->unpacker, read->pieces, read->count, offset);
    route_all(&routing, target);
    unpack_end(&delay->unpacker);
    // A level that releases a few records at a time must not read far ahead each time.
    size_t size = routing.move->wake_ms ? 2 * routing.move->size : 2 * (size_t)lane->read_size;
    size = MAX(READ_SIZE_MIN, size);
    lane->read_size = size > READ_SIZE_MAX ? READ_SIZE_MAX : (uint32_t)size;
}

static void take_new(struct lane *lane, const struct store_read *read, uint64_t now_ms)
{
    struct delay *delay = delay_of(lane->consumer, intake);
    const char *target = delay_find_target(delay->config, topic_view(lane->topic).name);
    take(delay, lane, target ? target : ((struct delay_lane *)lane)->last_target, read, now_ms);
}

static void take_waiting(struct lane *lane, const struct store_read *read, uint64_t now_ms)
{
    take(delay_of(lane->consumer, levels), lane, NULL, read, now_ms);
}

bool delay_settle(struct delay *delay, uint64_t now_ms)
{
    bool in_flight = false;
    for (struct move *move = delay->moves; move < delay->moves + DELAY_MOVES; move++) {
        in_flight |= move->in_flight > 0;
        if (!move->lane || move->in_flight > 0 || (move->unsent && !move->error))
            continue;
        if (move->error) {
            report(delay, now_ms + ERROR_SHOWN_MS, "cannot append: %s", error_text(move->error));
            lane_release(move->lane, move->lane->position->offset, now_ms + FAILED_RETRY_MS,
                         now_ms);
        } else {
            delay->counts.records += move->delivered;
            delay->counts.bytes += move->delivered_bytes;
            delay->counts.skipped += move->skipped;
            delay->counts.lost += move->lost;
            delay->query.result.matched += move->dropped;
            lane_release(move->lane, move->offset, move->wake_ms, now_ms);
        }
        move_reset(move);
    }
    return in_flight;
}

// Returns when to be called again.
static uint64_t append_moves(struct delay *delay, uint64_t now_ms)
{
    uint64_t next_ms = UINT64_MAX;
    for (struct move *move = delay->moves; move < delay->moves + DELAY_MOVES; move++) {
        if (!move->lane)
            continue;
        enum error error = now_ms >= move->retry_ms ? move_append(move, delay->store) : ERROR_NONE;
        if (error)
            move->retry_ms = now_ms + (error == ERROR_FULL ? BUSY_RETRY_MS : FAILED_RETRY_MS);
        if (error == ERROR_NO_SPACE)
            report(delay, now_ms + ERROR_SHOWN_MS,
                   "the log is full: lower the retention of topics, set --when-full drop-oldest, "
                   "or increase log.size");
        if (error == ERROR_NO_SPACE && delay->query.state == QUERY_STARTING_DROP)
            move->error = error; // the drop may be what frees the space
        uint64_t due_ms = move->unsent && !move->error ? move->retry_ms
                          : move->in_flight > 0        ? UINT64_MAX
                                                       : now_ms;
        next_ms = MIN(due_ms, next_ms);
    }
    return next_ms;
}

static void level_trimmed(struct store_waiter *waiter, enum error error)
{
    delay_of(waiter, trim_waiter)->trimming = false;
}

// Deletes the records that have left their level. Retention then frees the segments.
static void trim_levels(struct delay *delay)
{
    struct lane *best = NULL;
    uint64_t best_count = 0;
    for (struct lane *lane = delay->levels.lanes; lane && !delay->trimming; lane = lane->next) {
        uint64_t stored = lane->position->stored;
        uint64_t first = lane_partition(lane) ? partition_offsets(lane->partition).first : stored;
        if (stored > first + best_count) {
            best = lane;
            best_count = stored - first;
        }
    }
    if (best)
        delay->trimming = !partition_forget_before(delay->store->partitions, best->partition,
                                                   best->position->stored, &delay->trim_waiter);
}

uint64_t delay_turn(struct delay *delay, uint64_t now_ms)
{
    delay_settle(delay, now_ms);
    uint64_t query_ms = delay_query_turn(delay, now_ms);
    uint64_t levels_ms = consumer_turn(&delay->levels, now_ms);
    uint64_t intake_ms = consumer_turn(&delay->intake, now_ms);
    uint64_t next_ms = append_moves(delay, now_ms);
    next_ms = MIN(query_ms, next_ms);
    next_ms = MIN(levels_ms, next_ms);
    return MIN(intake_ms, next_ms);
}

// The target of a removed delay topic is not stored, so a start cannot finish reading that topic.
static void warn_of_former_topics(const struct delay *delay)
{
    static struct log_limit limit = LOG_LIMIT(20, 60ull * NANOSECONDS_PER_SECOND);
    const struct position *position = delay->intake.positions->all;
    for (; position; position = position->next) {
        const struct topic *topic =
            partitions_find_topic_id(delay->store->partitions, position->key.topic_id);
        if (!topic || position->used || strcmp(position->key.owner, delay->intake.name) != 0)
            continue;
        struct span name = topic_view(topic).name;
        const struct partition *partition =
            partitions_find(delay->store->partitions, name, position->key.partition);
        struct store_offsets offsets =
            partition ? partition_offsets(partition) : (struct store_offsets){0};
        if (offsets.next <= position->offset || offsets.next == offsets.first)
            continue;
        char text[CONFIG_TOPIC_NAME_MAX + 1];
        snprintf(text, sizeof(text), "%.*s", (int)name.size, (const char *)name.data);
        log_limited(&limit, LOG_WARNING, "a former delay topic has records that are not delivered",
                    LOG_STRING("topic", text), LOG_UINT("partition", position->key.partition),
                    LOG_UINT("offset", position->offset),
                    LOG_STRING("remedy", "to deliver them, add the topic to log.delay-topics"));
    }
}

void delay_refresh(struct delay *delay, uint64_t now_ms)
{
    if (!delay->checked_former)
        warn_of_former_topics(delay);
    delay->checked_former = true;
    ensure_topic(delay, levels_name, DELAY_LEVELS, now_ms);
    if (partitions_find_topic(delay->store->partitions, levels_name) && !find_levels(delay->store))
        report(delay, now_ms + ERROR_SHOWN_MS, "an ordinary topic has the reserved name %s",
               BROKER_DELAY_TOPIC);
    for (uint32_t i = 0; i < delay->config->delay_topic_count; i++) {
        const struct config_delay_topic *pair = &delay->config->delay_topics[i];
        ensure_topic(delay, span_of_string(pair->topic), default_partitions(delay), now_ms);
        ensure_topic(delay, span_of_string(pair->target), default_partitions(delay), now_ms);
    }
    trim_levels(delay);
    uint64_t backlog = consumer_lag(&delay->intake);
    if (now_ms >= delay->error_until_ms && backlog > 0 && !intake_has_space(delay))
        report(delay, now_ms + ERROR_SHOWN_MS,
               "the log is nearly full or over log.max-delayed-percent, so new records wait in "
               "their delay topic: drop pending records, lower the retention of topics, or "
               "increase log.size");
    if (now_ms >= delay->error_until_ms)
        delay->error[0] = '\0';
    delay->counts.failing = delay->error[0] != '\0';
    delay->counts.lag = backlog + consumer_lag(&delay->levels);
}

void delay_configure(struct delay *delay, const struct config_log *config)
{
    if (delay->config && delay->intake.positions->loaded)
        consumer_select(&delay->intake); // a new partition can have records before it has a lane
    for (struct lane *lane = delay->intake.lanes; lane; lane = lane->next) {
        struct delay_lane *own = (struct delay_lane *)lane;
        if (!lane_partition(lane))
            continue;
        struct span name = topic_view(lane->topic).name;
        const char *target = delay_find_target(delay->config, name);
        if (delay_find_target(config, name))
            lane->end_offset = UINT64_MAX;
        else if (target) {
            lane->end_offset = partition_offsets(lane->partition).appended;
            snprintf(own->last_target, sizeof(own->last_target), "%s", target);
        }
    }
    delay->config = config;
}

void delay_follow_clock_back(struct delay *delay, uint64_t step_ms)
{
    for (uint32_t i = 0; i < DELAY_MOVES; i++)
        delay->moves[i].retry_ms = delay->moves[i].wake_ms = 0;
    delay->error_until_ms -= step_ms < delay->error_until_ms ? step_ms : 0;
    if (step_ms <= CLOCK_STEP_MS) // not worth writing all pending records again
        return;
    for (struct lane *lane = delay->levels.lanes; lane; lane = lane->next)
        if (lane_partition(lane))
            ((struct delay_lane *)lane)->step_offset = partition_offsets(lane->partition).appended;
}

static bool selects_new(const struct consumer *consumer, struct span topic)
{
    return delay_find_target(delay_of(consumer, intake)->config, topic);
}

static bool selects_waiting(const struct consumer *consumer, struct span topic)
{
    return span_equal(topic, levels_name) && find_levels(delay_of(consumer, levels)->store);
}

// Each consumer may use half of the moves, so that neither starves the other.
static bool has_capacity(const struct delay *delay, const struct consumer *consumer)
{
    uint32_t used = 0;
    for (uint32_t i = 0; i < DELAY_MOVES; i++)
        used += delay->moves[i].lane && delay->moves[i].lane->consumer == consumer;
    return used < DELAY_MOVES / 2 && delay->query.state != QUERY_STARTING_DROP;
}

static bool has_capacity_new(const struct consumer *consumer)
{
    const struct delay *delay = delay_of(consumer, intake);
    return has_capacity(delay, consumer) && intake_has_space(delay);
}

static bool has_capacity_waiting(const struct consumer *consumer)
{
    return has_capacity(delay_of(consumer, levels), consumer);
}

bool delay_is_needed(const struct store *store, const struct config_log *config)
{
    return config->delay_topic_count > 0 || find_levels(store);
}

void delay_init(struct delay *delay, struct positions *positions)
{
    static const struct consumer_ops intake = {.lane_size = sizeof(struct delay_lane),
                                               .read_size = READ_SIZE_MAX,
                                               .selects = selects_new,
                                               .has_capacity = has_capacity_new,
                                               .take = take_new};
    static const struct consumer_ops levels = {.lane_size = sizeof(struct delay_lane),
                                               .read_size = READ_SIZE_MIN,
                                               .selects = selects_waiting,
                                               .has_capacity = has_capacity_waiting,
                                               .take = take_waiting};
    *delay = (struct delay){
        .store = positions->store, .waiter.done = topic_created, .trim_waiter.done = level_trimmed};
    // No forwarder can have a name with a space.
    consumer_init(&delay->intake, &intake, positions, "delay topics", &delay->counts);
    consumer_init(&delay->levels, &levels, positions, "delay levels", &delay->counts);
}

void delay_fini(struct delay *delay)
{
    for (uint32_t i = 0; i < DELAY_MOVES; i++)
        move_reset(&delay->moves[i]);
    delay_query_fini(&delay->query);
    consumer_fini(&delay->intake);
    consumer_fini(&delay->levels);
    unpack_fini(&delay->unpacker);
}
