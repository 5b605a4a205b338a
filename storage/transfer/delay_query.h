// An operator's request to list or drop the pending records of delay topics, and its result.
#pragma once

#include "base/bytes/span.h"
#include "base/config/model/model.h"
#include "base/error.h"

#define DELAY_LIST_MAX     10000u // records
#define DELAY_PREVIEW_SIZE 257u   // bytes, with the terminator

// A record matches if it meets all conditions. A null span is no condition.
struct delay_query {
    struct span target, key;
    uint64_t from_ms, until_ms; // the due time is at least the first, and before the second
    bool drops;
    uint32_t limit; // of the records to list: 1 to DELAY_LIST_MAX
};

struct delay_preview {
    int64_t size;                  // bytes of the whole; -1: null
    char text[DELAY_PREVIEW_SIZE]; // the beginning, with `?` for what is not printable UTF-8
};

struct delay_entry {
    uint64_t due_ms;
    uint32_t partition; // of the delay topic
    char target[CONFIG_TOPIC_NAME_MAX + 1];
    struct delay_preview key, value;
};

struct delay_result {
    bool done;        // a drop is durable by then
    enum error error; // of a read
    uint64_t matched;
    // Of a listing that is done:
    uint64_t unread;             // records that were still in their delay topics, and were left out
    struct delay_entry *entries; // the matches that are due first, in that order
    uint32_t count;
};
