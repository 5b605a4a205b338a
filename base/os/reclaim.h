// Waiting for what a killed process still holds. The kernel tears down an io_uring after its
// process has exited. Until then, the ring's sockets keep listening and its files stay locked, so a
// supervisor that restarts the process at once would see it fail.
#pragma once

#include <stdbool.h>
#include <stdint.h>

// Call it after each attempt that found the resource in use, with a counter that starts at 0.
// Sleeps briefly and returns true, or returns false after about two seconds in all. Keeps errno.
bool reclaim_wait(uint32_t *attempts);
