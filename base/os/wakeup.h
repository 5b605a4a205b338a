// How the data plane's threads without an io_uring sleep.
// docs/internals/threading.md#time-and-sleep
#pragma once

#include <poll.h>
#include <semaphore.h>

#include "base/os/clock.h"

// No wait in this file lasts longer, so a forgotten wake-up delays work but cannot stop it.
#define SLEEP_MAX_NS NANOSECONDS_PER_SECOND
// The interval at which the main thread polls a passing state whose end has no event.
#define MAIN_POLL_NS (20 * NANOSECONDS_PER_MILLISECOND)

// Sleeps until the semaphore is posted, or until the monotonic time `due_ns`. Takes all posts.
void wakeup_await(sem_t *semaphore, uint64_t due_ns);
// Like ppoll(), until the monotonic time `due_ns`.
int wakeup_poll(struct pollfd *fds, nfds_t count, uint64_t due_ns);

// Any thread can wake the main thread. It publishes its change first, and then adds to an eventfd.
// The main thread clears the eventfd first, and then looks for changes. So either it sees the
// change, or the eventfd is readable again.

// Returns the eventfd, which stays open until the process exits, or -1 with errno. Call it before
// any thread starts.
int main_wake_open(void);
void main_wake_clear(void);
// Never blocks, and does nothing in a process that has not opened the eventfd.
void main_wake(void);
