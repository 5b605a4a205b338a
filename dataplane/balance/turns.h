// Gives all workers their turns from one sequence, so that round robin and the ties of least
// connections mean the same with any number of workers. A worker claims one turn at a time. Under
// load it claims batches, which keeps its writes to the shared counter below 1,000 per second.
#pragma once

#include <stdatomic.h>

#include "base/balance/balance.h"

#define TURNS_PERIOD_MS         16U
#define TURNS_CLAIMS_PER_PERIOD 8U
#define TURNS_BATCH_LOG_MAX     14U

// One per worker and balancer. All zeros at first.
struct balance_turns {
    struct balance_cursor cursor;
    uint64_t end; // of the claimed turns
    uint32_t period;
    uint8_t claims;    // in `period`, with this batch size
    uint8_t batch_log; // base 2
};

// Makes sure that the cursor's next turn is the worker's own.
static inline void balance_turns_claim(struct balance_turns *turns, _Atomic uint64_t *counter,
                                       uint32_t now_ms)
{
    if (turns->cursor.next < turns->end)
        return;
    uint32_t periods = now_ms / TURNS_PERIOD_MS - turns->period;
    if (periods > 0) {
        turns->period += periods;
        turns->claims = 0;
        turns->batch_log = (uint8_t)(periods < turns->batch_log ? turns->batch_log - periods : 0);
    } else if (++turns->claims >= TURNS_CLAIMS_PER_PERIOD) {
        turns->claims = 0;
        if (turns->batch_log < TURNS_BATCH_LOG_MAX)
            turns->batch_log++;
    }
    uint64_t batch = 1ULL << turns->batch_log;
    turns->cursor.next = atomic_fetch_add_explicit(counter, batch, memory_order_relaxed);
    turns->end = turns->cursor.next + batch;
}
