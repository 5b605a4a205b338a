// What clients of a broker were told, and what must therefore be true for ever: which records there
// are and where, which topics, how far groups have read. Knows nothing of the broker but its
// answers.
//
// A batch is known by its records' time, which no other batch has.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "storage/kafka/protocol/codec.h"
#include "storage/log/store.h"

#define WITNESS_PARTITIONS 4u // of a topic, at most
#define WITNESS_TOPICS     5u
#define WITNESS_NAME       128u
#define WITNESS_WHY        256u
#define WITNESS_BEGIN_MS   1700000000000

struct sent {
    int64_t offset; // of its first record; -1: nobody knows
    uint32_t size, sum;
    int32_t records;
    uint8_t topic, partition;
    bool told; // it was acknowledged, or somebody saw it: it must be there
    bool gone; // it was looked for and is not there, so it must stay away
    bool found;
};

enum presence {
    ABSENT,
    COMING, // it was asked for, and nobody heard an answer
    PRESENT,
    GOING,
};

struct log_known {
    int64_t begins_least; // records before it were deleted, which was acknowledged,
    int64_t begins_most;  // or at least asked for
};

struct topic_known {
    const char *name;
    enum store_durability durability;
    uint32_t partitions;
    bool expires; // the log deletes on its own
    enum presence presence;
    struct log_known logs[WITNESS_PARTITIONS];
    int64_t setting_least, setting_most; // of what an administrator alters: acknowledged, asked for
    int64_t read_least, read_before;     // an offset that was committed, and all of a topic before
};

// What one generation of a group was told.
struct generation {
    int32_t number;
    char leader[WITNESS_NAME];
    char owners[WITNESS_PARTITIONS][WITNESS_NAME];
};

struct witness {
    char why[WITNESS_WHY]; // the first thing that was wrong; empty: all is well
    bool rots;             // the disk does: something may be lost
    struct topic_known topics[WITNESS_TOPICS];
    struct sent *sent; // owned
    uint32_t sent_count, sent_room;
    uint64_t acknowledged, lost;
    // Of one group: what survives, and what is being told.
    struct generation stored, current;
    // Each commit has an offset that no other has, larger than all before it.
    int64_t committed_least[WITNESS_PARTITIONS], committed_most;
};

void witness_fini(struct witness *witness);

// Something is wrong.
void witness_accuse(struct witness *witness, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

// The time of the next batch's records. Then the batch.
int64_t witness_next_ms(const struct witness *witness);
uint32_t witness_send(struct witness *witness, uint32_t topic, uint32_t partition,
                      struct span batch);
void witness_send_again(struct witness *witness, uint32_t number);
void witness_acknowledge(struct witness *witness, uint32_t number, int64_t offset);

// Records that were fetched from an offset on. Returns the offset behind them.
int64_t witness_read(struct witness *witness, uint32_t topic, uint32_t partition, int64_t offset,
                     struct span records);

// Where a partition begins now.
void witness_begins(struct witness *witness, uint32_t topic, uint32_t partition, int64_t offset);

// A topic is gone, with all that was in it.
void witness_deleted(struct witness *witness, uint32_t topic);

// Whether a topic is there, after a crash.
void witness_found_topic(struct witness *witness, uint32_t topic, bool is_there);

// The broker was stopped, or the power was cut: what need not survive that is forgotten.
void witness_crash(struct witness *witness, bool power_cut);

// All of a partition was read since witness_crash(), from where it begins on.
void witness_looked(struct witness *witness, uint32_t topic, uint32_t partition, int64_t begins);

// A member was told of its generation and who leads it, or of its part.
void witness_joined(struct witness *witness, int32_t generation, struct span leader);
void witness_assigned(struct witness *witness, int32_t generation, struct span member,
                      struct span partitions);

// An offset of the group that was acknowledged, and one that was fetched.
void witness_committed(struct witness *witness, uint32_t partition, int64_t offset);
void witness_fetched_offset(struct witness *witness, uint32_t partition, int64_t offset);
