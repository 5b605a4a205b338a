// Short sends that leave a completion only if they fail.
#pragma once

#include "base/ring/ring.h"

#define RING_QUIET_MAX 8U

// Sends what the socket takes at once. A short send or an error, such as -EAGAIN, ends a wait.
// Success does not, and is called back when the next turn has waited. At most RING_QUIET_MAX of
// these may be in flight.
void ring_send_quietly(struct ring *ring, int fd, const void *data, uint32_t size,
                       struct ring_operation *operation);
