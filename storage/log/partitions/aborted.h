// A set of aborted transactions, in memory. One thread owns it.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

// The transactional batches of one producer between two offsets of a partition.
struct aborted_range {
    uint8_t topic_id[16];
    uint32_t partition; // its index
    int64_t producer_id;
    uint64_t first_offset, end_offset;
};

// It begins as zeros and does not move.
struct aborted {
    void *tree; // of tsearch(); owns the nodes
    struct aborted_node *first, *next_visited;
    uint64_t count;
};

void aborted_fini(struct aborted *aborted);

// Adds a range unless it overlaps a known one of its producer and partition. ERROR_NO_MEMORY.
enum error aborted_add(struct aborted *aborted, const struct aborted_range *range);

// Both act on the range that overlaps this one.
void aborted_remove(struct aborted *aborted, const struct aborted_range *range);
bool aborted_has(const struct aborted *aborted, const struct aborted_range *range);

// Returns one range after the other, and NULL between two rounds. The set may change in between.
const struct aborted_range *aborted_visit(struct aborted *aborted);
