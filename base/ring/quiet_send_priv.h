// Tracks the sends of ring_send_quietly(), which leave a completion only if they fail.
//
// MSG_DONTWAIT makes the kernel finish such a send during its submission. A submitted send that has
// no completion has therefore succeeded.
#pragma once

#include <liburing.h>

#include "base/ring/quiet_send.h"

struct quiet_sends {
    struct quiet_send {
        struct ring_operation failure; // first
        struct ring_operation *operation;
        struct quiet_sends *all;
        uint32_t size;
    } sends[RING_QUIET_MAX];
    uint32_t used; // a bit for each of `sends`
    uint32_t due;  // the used ones that were submitted, and are not known to have failed
    struct ring_operation fence; // completes after the failures of `due`
    bool is_fenced;              // `fence` is in flight
};

// Suppresses the successful completion of a prepared send.
void quiet_send_track(struct quiet_sends *all, struct io_uring_sqe *entry,
                      struct ring_operation *operation);

// Calls back the sends that have succeeded, and returns their number. The submission queue must be
// empty.
uint32_t quiet_sends_confirm(struct quiet_sends *all, struct io_uring *uring);
