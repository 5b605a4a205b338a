// Lets any thread wake the data plane's main thread. docs/internals/threading.md#time-and-sleep
//
// No wake-up can be lost. The waker publishes its change first, and then adds to an eventfd. The
// main thread clears the eventfd first, and then looks for changes. So either it sees the change,
// or the eventfd is readable again.
#pragma once

#include "base/os/clock.h"

// The interval at which the main thread polls a passing state whose end has no event.
#define MAIN_POLL_NS (20 * NANOSECONDS_PER_MILLISECOND)

// Returns the descriptor, which stays open until the process exits, or -1 with errno. Call it
// before any thread starts.
int main_wake_open(void);
// The main thread calls this when the descriptor is readable, before it looks for changes.
void main_wake_clear(void);

// Any thread. It never blocks, and does nothing in a process that has not opened the descriptor.
void main_wake(void);
