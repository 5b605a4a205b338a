// The durable positions of internal consumers. They are records of the offsets topic, which is
// compacted and can be written when the log is full. Their key version is none of Kafka's, so the
// group coordinator ignores them: they never expire, and no client can change them.
#pragma once

#include "storage/log/store.h"

#define POSITION_OWNER_SIZE 64

// Compared as bytes, so the unused part of `owner` is zero.
struct position_key {
    uint8_t topic_id[16];
    uint32_t partition;
    char owner[POSITION_OWNER_SIZE];
};

struct position {
    struct position_key key; // first
    uint64_t offset;         // of the next record to process
    uint64_t writing;        // the offset in the write in flight
    uint64_t stored;         // the offset at which a restart resumes
    bool used;               // a consumer has it
    bool dirty, in_write;
    struct position *next, *next_dirty, *next_written;
};

struct positions {
    struct store *store;
    void *tree; // of tsearch()
    struct position *all;
    struct position *dirty, **dirty_end, *written;
    uint64_t due_ms;   // when the dirty positions are to be written
    uint64_t retry_ms; // no write starts earlier
    uint64_t commits;  // writes that became durable
    bool busy;         // `append` or `created` is in flight
    struct store_append append;
    struct store_waiter created;
    // Loading:
    bool loaded, reading;
    enum error load_error;
    uint64_t load_offset;
    struct store_read read;
};

void positions_init(struct positions *positions, struct store *store);
void positions_fini(struct positions *positions);

// Continues to load the stored positions, until `loaded` is set. A failed read is reported once,
// and the next call repeats it.
enum error positions_load(struct positions *positions);

// Decodes a record of the offsets topic. Returns false if it is not a position. A tombstone has the
// offset 0.
bool position_decode(struct span key, struct span value, struct position_key *decoded,
                     uint64_t *offset);

// Returns the position, which is 0 if it is new, or NULL without memory.
struct position *positions_get(struct positions *positions, const struct position_key *key);

// Moves a position, which is written at `due_ms` or earlier.
void positions_move(struct positions *positions, struct position *position, uint64_t offset,
                    uint64_t due_ms);

// Deletes the unused positions of topics that no longer exist.
void positions_prune(struct positions *positions);

// Starts a write if one is due. Returns when to be called again.
uint64_t positions_turn(struct positions *positions, uint64_t now_ms);
