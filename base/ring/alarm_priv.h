// One kernel timer that serves many waits. A wait with a timeout of its own starts and cancels a
// timer, which in a virtual machine costs more than the system call.
#pragma once

#include <liburing.h>

#include "base/ring/ring.h"

struct alarm {
    struct ring_operation ringing, moving;
    struct __kernel_timespec delay; // read at the submission
    uint64_t due_ns;                // by the kernel's clock; 0: no timer runs
    bool has_failed;                // the kernel has refused the last change
};

// Makes sure that a completion arrives within `wait_ns`, possibly much earlier. Returns false if
// the next wait needs a timeout of its own.
bool alarm_set(struct alarm *alarm, struct io_uring *uring, uint64_t wait_ns);
