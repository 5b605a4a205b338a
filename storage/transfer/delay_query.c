// Lists and drops pending records, a step in each turn, while deliveries continue.
//
// A listing reads the levels from the highest to the lowest, which is the direction in which
// records move. A record that moves meanwhile may therefore be seen twice, but is not missed.
//
// A drop notes the end of every lane at a moment when no move is in flight. Each pending record is
// then before exactly one of those ends. Such records leave their level at once, and route() omits
// the ones that match. The others wait again, after the ends. The drop is durable when all stored
// positions have passed the ends, so it needs no stored state of its own.
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes/escape.h"
#include "base/check.h"
#include "storage/transfer/delay_priv.h"

#define ABANDONED_MS   2000u // without a poll
#define INTAKE_WAIT_MS 1000u
#define BUSY_RETRY_MS  10u
#define READ_SIZE      (256u << 10)

bool delay_query_matches(const struct delay_query *query, const struct envelope *envelope)
{
    return envelope->due_ms >= query->from_ms && envelope->due_ms < query->until_ms &&
           (!query->target.data || span_equal(query->target, envelope->target)) &&
           (!query->key.data || (envelope->key.data && span_equal(query->key, envelope->key)));
}

static void finish(struct query_run *run, enum error error)
{
    run->state = QUERY_IDLE;
    run->result.done = true;
    run->result.error = error;
}

// Dropping

static void mark_ends(struct consumer *consumer, bool drops)
{
    for (struct lane *lane = consumer->lanes; lane; lane = lane->next) {
        uint64_t end = drops && lane_partition(lane) ? partition_offsets(lane->partition).next : 0;
        ((struct delay_lane *)lane)->drop_offset = MIN(end, lane->end_offset);
    }
}

// Keeps a drop from waiting for the open transactions of other targets' delay topics.
static void unmark_other_targets(struct delay *delay)
{
    struct span wanted = delay->query.query.target;
    for (struct lane *lane = delay->intake.lanes; lane && wanted.data; lane = lane->next) {
        const char *target = lane_partition(lane)
                                 ? delay_find_target(delay->config, topic_view(lane->topic).name)
                                 : NULL;
        if (target && !span_equal(wanted, span_of_string(target)))
            ((struct delay_lane *)lane)->drop_offset = 0;
    }
}

static void start_drop(struct delay *delay)
{
    for (uint32_t i = 0; i < DELAY_MOVES; i++)
        if (delay->moves[i].lane)
            return;
    consumer_select(&delay->intake); // a new partition can have records before it has a lane
    consumer_select(&delay->levels);
    mark_ends(&delay->intake, true);
    mark_ends(&delay->levels, true);
    unmark_other_targets(delay);
    consumer_wake(&delay->levels);
    delay->query.state = QUERY_DROPPING;
}

static bool has_passed_ends(const struct consumer *consumer)
{
    for (const struct lane *lane = consumer->lanes; lane; lane = lane->next) {
        const struct position *position = lane->position;
        // A position that has never moved is not stored.
        uint64_t durable =
            position->dirty || position->in_write ? position->stored : position->offset;
        if (durable < ((const struct delay_lane *)lane)->drop_offset && lane_partition(lane))
            return false;
    }
    return true;
}

// Listing

static void preview(struct span bytes, struct delay_preview *out)
{
    size_t size = 0;
    for (size_t at = 0, taken; at < bytes.size; at += taken) {
        bool is_text = escape_is_printable(bytes.data + at, bytes.size - at, &taken);
        if (at + taken >= DELAY_PREVIEW_SIZE)
            break;
        memcpy(out->text + size, is_text ? (const char *)bytes.data + at : "?",
               is_text ? taken : 1);
        size += is_text ? taken : 1;
    }
    out->text[size] = '\0';
    out->size = bytes.data ? (int64_t)bytes.size : -1;
}

static int compare_entries(const void *left, const void *right)
{
    const struct delay_entry *a = left, *b = right;
    return (a->due_ms > b->due_ms) - (a->due_ms < b->due_ms);
}

static void keep_earliest(struct query_run *run)
{
    struct delay_result *result = &run->result;
    qsort(result->entries, result->count, sizeof(*result->entries), compare_entries);
    if (result->count < run->query.limit)
        return;
    result->count = run->query.limit;
    run->cutoff_ms = result->entries[result->count - 1].due_ms;
}

// The array has space for twice the limit, so it is sorted once in `limit` records at most.
static void list_record(struct query_run *run, const struct record *record)
{
    struct envelope envelope;
    if (!envelope_read(record->key, &envelope) || !delay_query_matches(&run->query, &envelope))
        return;
    run->result.matched++;
    if (envelope.due_ms >= run->cutoff_ms)
        return;
    struct delay_entry *entry = &run->result.entries[run->result.count++];
    entry->due_ms = envelope.due_ms;
    entry->partition = envelope.partition;
    snprintf(entry->target, sizeof(entry->target), "%.*s", (int)envelope.target.size,
             (const char *)envelope.target.data);
    preview(envelope.key, &entry->key);
    preview(record->value, &entry->value);
    if (run->result.count == 2 * run->query.limit)
        keep_earliest(run);
}

static void read_done(struct store_read *read, enum error error)
{
    struct query_run *run = (struct query_run *)read;
    run->read_ended = true;
    run->read_error = error;
}

// Returns the lane of the level that is being listed, or NULL.
static const struct lane *find_lane(const struct delay *delay)
{
    const struct lane *lane = delay->levels.lanes;
    while (lane && lane->position->key.partition != delay->query.level)
        lane = lane->next;
    return lane && lane_partition(lane) ? lane : NULL;
}

static void enter_level(struct delay *delay, uint32_t level)
{
    struct query_run *run = &delay->query;
    run->level = level;
    const struct lane *lane = find_lane(delay);
    run->offset = lane ? lane->position->offset : 0;
    run->end_offset = lane ? partition_offsets(lane->partition).next : 0;
}

static void begin_read(struct delay *delay)
{
    struct query_run *run = &delay->query;
    const struct lane *lane = find_lane(delay);
    if (lane && lane->position->offset > run->offset) // some may have entered this level again
        enter_level(delay, run->level);
    if (lane && run->offset < run->end_offset) {
        enum error error;
        run->reading = true;
        run->read_ended = false;
        if (partition_read(delay->store->partitions, lane->partition, run->offset, READ_SIZE,
                           &run->read, &error))
            read_done(&run->read, error);
    } else if (run->level > 0) {
        enter_level(delay, run->level - 1);
    } else {
        keep_earliest(run);
        finish(run, ERROR_NONE);
    }
}

static enum error list_read(struct query_run *run, struct unpacker *unpacker)
{
    struct record record;
    enum error error;
    unpack_begin(unpacker, run->read.pieces, run->read.count, run->offset);
    while ((error = unpack_next(unpacker, &record)) != ERROR_EMPTY && error != ERROR_NO_MEMORY)
        if (!error)
            list_record(run, &record);
    // A read finds nothing if the rest of the partition is corrupt.
    run->offset = unpacker->offset > run->offset ? unpacker->offset : run->end_offset;
    unpack_end(unpacker);
    return error == ERROR_EMPTY ? ERROR_NONE : error;
}

static uint64_t continue_listing(struct delay *delay, uint64_t now_ms)
{
    struct query_run *run = &delay->query;
    while (!run->reading && run->state == QUERY_LISTING)
        begin_read(delay);
    if (!run->reading || !run->read_ended)
        return UINT64_MAX;
    enum error error = run->read_error ? run->read_error : list_read(run, &delay->unpacker);
    partition_read_end(&run->read);
    run->reading = false;
    if (error == ERROR_FULL || error == ERROR_NOT_FOUND) // the level may have been trimmed
        return now_ms + BUSY_RETRY_MS;
    if (error)
        finish(run, error);
    return now_ms;
}

// Gives the intake a moment, so that the listing has the records that were just acknowledged.
static void start_listing(struct delay *delay, uint64_t now_ms)
{
    struct query_run *run = &delay->query;
    run->result.unread = consumer_lag(&delay->intake);
    if (run->result.unread > 0 && now_ms - run->begun_ms < INTAKE_WAIT_MS)
        return;
    run->state = QUERY_LISTING;
    enter_level(delay, DELAY_LEVELS - 1);
}

uint64_t delay_query_turn(struct delay *delay, uint64_t now_ms)
{
    struct query_run *run = &delay->query;
    if (run->state == QUERY_STARTING_DROP)
        start_drop(delay);
    if (run->state == QUERY_STARTING_LIST)
        start_listing(delay, now_ms);
    if (run->state == QUERY_DROPPING && has_passed_ends(&delay->intake) &&
        has_passed_ends(&delay->levels))
        finish(run, ERROR_NONE);
    return run->state == QUERY_LISTING ? continue_listing(delay, now_ms) : UINT64_MAX;
}

static struct span copy_span(struct span span, uint8_t *memory)
{
    return span.data ? span_of(memcpy(memory, span.data, span.size), span.size) : span;
}

enum error delay_query_begin(struct delay *delay, const struct delay_query *query, uint64_t now_ms,
                             uint64_t *id)
{
    struct query_run *run = &delay->query;
    CHECK(query->drops || (query->limit > 0 && query->limit <= DELAY_LIST_MAX));
    if ((run->reading && !run->read_ended) || now_ms - run->polled_ms < ABANDONED_MS)
        return ERROR_EXISTS;
    uint8_t *text = malloc(query->target.size + query->key.size + 1);
    struct delay_entry *entries = calloc(2 * (size_t)query->limit + 1, sizeof(*entries));
    if (!text || !entries) {
        free(text);
        free(entries);
        return ERROR_NO_MEMORY;
    }
    *id = run->id + 1;
    delay_query_fini(run);
    mark_ends(&delay->intake, false);
    mark_ends(&delay->levels, false);
    for (uint32_t i = 0; i < DELAY_MOVES; i++)
        delay->moves[i].dropped = 0; // they belong to the query that is replaced
    *run = (struct query_run){.read.done = read_done,
                              .state = query->drops ? QUERY_STARTING_DROP : QUERY_STARTING_LIST,
                              .query = *query,
                              .text = text,
                              .result.entries = entries,
                              .id = *id,
                              .begun_ms = now_ms,
                              .polled_ms = now_ms,
                              .cutoff_ms = UINT64_MAX};
    run->query.target = copy_span(query->target, text);
    run->query.key = copy_span(query->key, text + query->target.size);
    return ERROR_NONE;
}

const struct delay_result *delay_query_poll(struct delay *delay, uint64_t id, uint64_t now_ms)
{
    struct query_run *run = &delay->query;
    if (id != run->id || id == 0)
        return NULL;
    run->polled_ms = run->result.done ? 0 : now_ms; // the next query need not wait
    return &run->result;
}

void delay_query_fini(struct query_run *run)
{
    if (run->reading && run->read_ended)
        partition_read_end(&run->read);
    free(run->text);
    free(run->result.entries);
}
