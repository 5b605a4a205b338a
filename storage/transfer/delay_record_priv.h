// The pure part of delay topics: the header, the levels, and the form of a waiting record.
#pragma once

#include "storage/record/record.h"

#define DELAY_HEADER  "deliver-at"
#define DELAY_TICK_MS 100u
#define DELAY_LEVELS  22u // the last one waits 2.4 days

// Returns how long a record stays in a level.
static inline uint64_t delay_level_ms(uint32_t level)
{
    return (uint64_t)DELAY_TICK_MS << level;
}

// Returns the highest level that does not wait longer than `remaining_ms`, or else 0.
uint32_t delay_level_for(uint64_t remaining_ms);

// Reads the record's last DELAY_HEADER. Without one the time is 0. Returns false if the value is
// not a decimal number of at most 18 digits.
bool delay_read_header(const struct record *record, uint64_t *due_ms);

// The key of a waiting record. Its value and headers are the producer's, and its timestamp is the
// time at which it entered its level.
struct envelope {
    uint64_t due_ms;
    uint32_t partition; // of the delay topic
    struct span target; // 1 to 249 bytes
    struct span key;    // the producer's; may be null
};

#define ENVELOPE_FIXED_SIZE 14u

static inline size_t envelope_size(const struct envelope *envelope)
{
    return ENVELOPE_FIXED_SIZE + envelope->target.size + envelope->key.size;
}

void envelope_write(const struct envelope *envelope, uint8_t *out);
bool envelope_read(struct span bytes, struct envelope *envelope);
