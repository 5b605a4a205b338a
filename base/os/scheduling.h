// Keeps threads that share a core with a stream worker from delaying it. Each function acts on the
// calling thread. The kernel may refuse or ignore a request, and the thread then runs as before.
#pragma once

#include <stdbool.h>
#include <stdint.h>

// For a worker: its wake-up preempts threads with the default time slice. Linux 6.12 and newer.
void scheduling_become_urgent(void);

// For a background thread: its wake-up preempts no other thread. It keeps its share of the CPU.
void scheduling_become_background(const char *name);

// Divides a batch of background work into slices, between which a worker may run.
struct scheduling_batch {
    uint64_t slice_end_ns; // UINT64_MAX: the core is saturated, so the rest runs in one piece
};

struct scheduling_batch scheduling_batch_begin(void);
// Call it between two small steps of the batch.
void scheduling_batch_yield(struct scheduling_batch *batch);
