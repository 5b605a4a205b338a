// The times and results of a request's attempts, for its trace. An upstream request writes the log
// only if its owner has supplied one.
#pragma once

#include "dataplane/stream/upstream/backend.h"

#define ATTEMPT_LOG_SIZE 10U

struct attempt_entry {
    const struct server *server; // NULL: its configuration is gone
    uint64_t began_ns;
    uint64_t ended_ns; // 0: it is in flight
    struct ending ending;
    uint32_t number; // from 0
    uint8_t outcome; // enum outcome
};

// Starts zeroed. Once it is full, each attempt replaces the last entry.
struct attempt_log {
    uint32_t attempts; // so far
    uint32_t count;    // entries in use
    struct attempt_entry entries[ATTEMPT_LOG_SIZE];
};

static inline void attempt_log_begin(struct attempt_log *log, const struct server *server,
                                     uint64_t now_ns)
{
    log->count += log->count < ATTEMPT_LOG_SIZE;
    log->entries[log->count - 1] =
        (struct attempt_entry){.server = server, .began_ns = now_ns, .number = log->attempts++};
}

// Only the first call for an attempt counts.
static inline void attempt_log_end(struct attempt_log *log, const struct ending *ending,
                                   enum outcome outcome, uint64_t now_ns)
{
    if (log->count == 0 || log->entries[log->count - 1].ended_ns)
        return;
    log->entries[log->count - 1].ended_ns = now_ns;
    log->entries[log->count - 1].ending = *ending;
    log->entries[log->count - 1].outcome = (uint8_t)outcome;
}
