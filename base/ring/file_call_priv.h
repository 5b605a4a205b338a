// Makes operations on files independent of kernel threads.
#pragma once

#include <liburing.h>

#include "base/containers/pool.h"
#include "base/ring/ring.h"

struct file_calls {
    struct pool pool;
    uint64_t direct_until_ns; // the kernel gets no such operation until then; or 0
};

enum error file_calls_init(struct file_calls *calls);

// Routes the completion of a prepared entry through a copy of that entry.
void file_call_track(struct file_calls *calls, struct io_uring_sqe *entry,
                     struct ring_operation *operation);
