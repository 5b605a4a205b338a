// Request mirroring. A copy of the request, with its whole body, is collected in the mirror's own
// memory and then sent as a detached subrequest. The original request never waits for the copy.
// Where a bound is reached, the copy is dropped and counted.
#pragma once

#include "base/containers/pool.h"
#include "dataplane/stream/exchange/exchange.h"

// One per worker. It outlives reloads.
struct mirror_pool {
    struct pool copies;      // being collected or in flight
    struct buffers *buffers; // borrowed
    uint64_t body_bytes;     // of their chunks
};

// Sizes the pool as a share of the worker's connections. ERROR_NO_MEMORY.
enum error mirror_pool_init(struct mirror_pool *pool, uint32_t connections,
                            struct buffers *buffers);
void mirror_pool_fini(struct mirror_pool *pool); // also of a zeroed pool

extern const struct mirror_hooks mirror_hooks;
