// The upkeep of a stream worker's memory: its limit, the warning when it runs short, and returning
// it to the system after a peak.
#pragma once

#include "dataplane/stream/proxy/proxy.h"

struct load_peaks {
    uint64_t period; // the highest load in this period
    uint64_t before; // in the earlier ones, since memory was last returned
};

// Starts zeroed. The worker owns it.
struct memory_watch {
    uint64_t next_ns; // when this period ends
    struct load_peaks bytes, connections;
};

// Raises the limit of locked memory, and returns the part of it for one worker's io_uring.
uint64_t memory_ring_bytes(uint32_t workers);

// Call it after each event-loop iteration. Returns the time until which the worker may sleep.
uint64_t memory_watch_run(struct memory_watch *watch, struct transport *transport,
                          struct proxy *proxy);
