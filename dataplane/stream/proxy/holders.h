// What still holds a generation that a reload has replaced, summed over the workers.
#pragma once

#include <stdint.h>

enum generation_holder {
    HOLDER_REQUEST, // also a cache fetch, a mirrored request or a pinned server connection
    HOLDER_TUNNEL,
    HOLDER_LISTENER, // one that was removed, for each worker on which it is still in use
    HOLDERS,
};

// The main thread owns it, and may free it once `workers` is 0.
struct generation_holders {
    _Atomic uint32_t workers; // that have not freed their generation
    _Atomic uint32_t counts[HOLDERS];
    // Only the main thread uses the rest.
    uint64_t number;      // counts the generations of the process, from 1
    uint64_t replaced_ns; // 0: it is the newest
    struct generation_holders *next;
};
