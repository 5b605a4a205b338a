// The keys that are refused most often, with their text, for operators. A key competes for one slot
// by majority vote (Boyer and Moore), so frequent keys stay and their counts are lower bounds. Any
// thread may call these functions; none of them waits. A zeroed struct is empty.
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define LIMIT_TOP_SLOTS     64U
#define LIMIT_TOP_TEXT_SIZE 112U

struct limit_top {
    struct limit_top_slot {
        _Atomic uint64_t owner; // the key's hash, made odd; 0: none; 2: the text is being written
        _Atomic int64_t votes;
        _Atomic char text[LIMIT_TOP_TEXT_SIZE];
    } slots[LIMIT_TOP_SLOTS];
};

struct limit_top_key {
    uint64_t count;
    char text[LIMIT_TOP_TEXT_SIZE];
};

// Counts refusals. Returns true if the key has won a slot: the caller must call limit_top_name().
bool limit_top_add(struct limit_top *top, uint64_t hash, uint32_t count);
void limit_top_name(struct limit_top *top, uint64_t hash,
                    const char text[static LIMIT_TOP_TEXT_SIZE]);

// Writes the keys, the most frequent first, and returns their number.
uint32_t limit_top_read(const struct limit_top *top,
                        struct limit_top_key keys[static LIMIT_TOP_SLOTS]);
