// Delay topics. Pending records wait on disk, in the partitions of one internal topic. Partition k
// is a queue in which every record stays for delay_level_ms(k), so its head is always the next to
// leave. A record that leaves goes to its target if it is due, and else to the highest level that
// does not make it late. Memory therefore does not depend on the number of pending records.
//
// A record is written once for each one bit of its delay, about eight times for an hour. A heap of
// due times would grow with the records, and would have to be rebuilt at each start.
#pragma once

#include "storage/transfer/consumer_priv.h"
#include "storage/transfer/delay_record_priv.h"
#include "storage/transfer/unpack_priv.h"

// delay_output.c

// The most that a batch of one record adds to the record's key, value and headers.
#define OUTPUT_OVERHEAD (BATCH_HEADER_SIZE + 32u)

struct destination {
    struct partition *partition;
    uint8_t topic_id[16];
    uint32_t batch_size_max; // bytes
};

// The batches that one read of a lane produces. The lane advances when all of them are durable.
struct move {
    struct lane *lane; // NULL: the move is unused
    uint64_t offset;   // of the lane afterwards
    uint64_t wake_ms;  // of the lane afterwards
    uint64_t delivered, delivered_bytes, skipped, lost, dropped;
    size_t size;
    struct output *outputs, *last;
    struct output *unsent; // the first that is not yet appended
    uint32_t in_flight;
    uint64_t retry_ms;
    enum error error; // the move is abandoned
};

// Copies a record into a batch for its destination. ERROR_NO_MEMORY.
enum error move_add(struct move *move, const struct destination *destination,
                    const struct record *record, uint64_t now_ms);

// Appends the unsent batches in order. With ERROR_FULL and ERROR_NO_SPACE, some remain unsent.
enum error move_append(struct move *move, struct store *store);

// Frees the batches, none of which may be in flight, and makes the move unused.
void move_reset(struct move *move);

// delay_query.c

enum query_state {
    QUERY_IDLE,
    QUERY_STARTING_LIST, // waits for the intake
    QUERY_LISTING,
    QUERY_STARTING_DROP, // waits for the moves in flight; no new one may begin
    QUERY_DROPPING,
};

struct query_run {
    struct store_read read; // first
    enum query_state state;
    struct delay_query query; // borrows `text`
    uint8_t *text;            // owned
    struct delay_result result;
    uint64_t id, begun_ms, polled_ms;
    // Of a listing:
    uint32_t level;
    uint64_t offset, end_offset; // within the level
    uint64_t cutoff_ms;          // `limit` records are due no later
    bool reading, read_ended;
    enum error read_error;
};

struct delay;

enum error delay_query_begin(struct delay *delay, const struct delay_query *query, uint64_t now_ms,
                             uint64_t *id);
const struct delay_result *delay_query_poll(struct delay *delay, uint64_t id, uint64_t now_ms);

// Advances the query, and returns when to be called again. The lanes must be selected.
uint64_t delay_query_turn(struct delay *delay, uint64_t now_ms);

bool delay_query_matches(const struct delay_query *query, const struct envelope *envelope);
void delay_query_fini(struct query_run *run);

// delay.c

#define DELAY_MOVES 8u

struct delay_lane {
    struct lane lane;     // first
    uint64_t drop_offset; // the running drop applies to the records before it
    uint64_t step_offset; // in a level, the records before it entered before the clock was set back
    char last_target[CONFIG_TOPIC_NAME_MAX + 1]; // of a delay topic that was removed
};

struct delay {
    struct consumer intake; // reads the delay topics
    struct consumer levels; // reads the internal topic
    struct store *store;
    const struct config_log *config; // of the plan
    struct move moves[DELAY_MOVES];
    struct unpacker unpacker;
    struct query_run query;
    struct store_waiter waiter; // for a new topic
    bool waiting;
    struct store_waiter trim_waiter;
    bool trimming;
    bool checked_former; // the start has looked for former delay topics
    struct transfer_counts counts;
    error_buffer error; // empty: none
    uint64_t error_until_ms;
};

// Returns true if the log has delay topics, or may have pending records from earlier ones.
bool delay_is_needed(const struct store *store, const struct config_log *config);

void delay_init(struct delay *delay, struct positions *positions);
void delay_fini(struct delay *delay);

// Borrows `config` until the next call, during which the previous one must still be valid. A delay
// topic that is removed is read up to its present end.
void delay_configure(struct delay *delay, const struct config_log *config);

// Call it when the clock was set back by `step_ms`.
void delay_follow_clock_back(struct delay *delay, uint64_t step_ms);

uint64_t delay_turn(struct delay *delay, uint64_t now_ms);

// Ends the moves whose batches are durable, and returns true if others are in flight.
bool delay_settle(struct delay *delay, uint64_t now_ms);

// Creates missing topics, trims the internal one, and updates `counts` and `error`.
void delay_refresh(struct delay *delay, uint64_t now_ms);

const char *delay_find_target(const struct config_log *config, struct span topic);
struct transfer_delay_space delay_space(const struct delay *delay);
const char *delay_check_space(const struct delay *delay);
const char *delay_check(const struct store *store, const char *target, const struct record *record);
