// Request mirroring. A copy of the request, with its whole body, is collected in the mirror's own
// memory and then sent as a detached subrequest. The original request never waits for the copy.
// Where a bound is reached, the copy is dropped and counted.
#pragma once

#include "base/containers/pool.h"
#include "dataplane/stream/http/slice.h"

struct exchange;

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

// Decides whether to copy a request whose route has a mirror. Sets `exchange->mirror` if the copy
// needs the request body. None of these functions ends the exchange.
void mirror_begin(struct exchange *exchange);
// Adds a slice of the request body to `exchange->mirror`. The slice stays the caller's.
void mirror_add_body(struct exchange *exchange, const struct body_slice *slice);
// Drops `exchange->mirror`, because the exchange ends before its request body.
void mirror_abandon(struct exchange *exchange);
