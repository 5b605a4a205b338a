// Makes operations on files independent of kernel threads.
#pragma once

#include <liburing.h>

#include "base/containers/pool.h"
#include "base/ring/ring.h"

enum error file_calls_init(struct pool *calls);

// Routes the completion of a prepared entry through a copy of that entry.
void file_call_track(struct pool *calls, struct io_uring_sqe *entry,
                     struct ring_operation *operation);
