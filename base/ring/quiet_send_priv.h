// What ring.c needs to track quiet sends.
#pragma once

#include <liburing.h>

#include "base/ring/quiet_send.h"

// Copies the parts into a free slot, and prepares `entry` to send them.
void quiet_send_prepare(struct quiet_sends *all, struct io_uring_sqe *entry, int fd,
                        const struct iovec *parts, uint32_t count,
                        struct ring_operation *operation);

// Calls back the sends that have succeeded, and returns their number. The submission queue must be
// empty.
uint32_t quiet_sends_confirm(struct quiet_sends *all, struct io_uring *uring);
