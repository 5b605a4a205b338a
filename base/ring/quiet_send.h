// Short sends that leave a completion only if they fail.
//
// MSG_DONTWAIT makes the kernel finish such a send during its submission. A submitted send that has
// no completion has therefore succeeded.
#pragma once

#include <sys/uio.h>

#include "base/ring/ring.h"

#define RING_QUIET_MAX  8U
#define RING_QUIET_SIZE (16U << 10)

// A ring's slots for quiet sends. Only the ring writes them.
struct quiet_sends {
    uint32_t used; // a bit for each of `sends`
    uint32_t due;  // the used ones that were submitted, and are not known to have failed
    struct ring_operation fence; // completes after the failures of `due`
    bool is_fenced;              // `fence` is in flight
    struct quiet_send {
        struct ring_operation failure; // first
        struct ring_operation *operation;
        struct quiet_sends *all;
        uint32_t size;
    } sends[RING_QUIET_MAX];
    uint8_t bytes[RING_QUIET_MAX][RING_QUIET_SIZE]; // resident only as far as it was used
};

const struct quiet_sends *ring_quiet_sends(const struct ring *ring);

static inline bool quiet_sends_fit(const struct quiet_sends *all, uint32_t size)
{
    return size <= RING_QUIET_SIZE && all->used != (1U << RING_QUIET_MAX) - 1;
}

// Copies parts that fit into a slot, and sends what the socket takes at once. A short send or an
// error, such as -EAGAIN, ends a wait. Success does not, and is called back when the next turn has
// waited. ring_flags_buffer() then names the slot, whose bytes stay until the next quiet send.
void ring_send_quietly(struct ring *ring, int fd, const struct iovec *parts, uint32_t count,
                       struct ring_operation *operation);
