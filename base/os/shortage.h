// Reports system calls that fail because the host lacks something, for callers that cannot pass the
// errno on. Messages are rate-limited for each errno. Any thread may call these functions, and they
// preserve errno. An `action` completes the sentence "Weir cannot ...".
#pragma once

#include <pthread.h>
#include <stdbool.h>

// Logs `error` if it means a lack of descriptors, memory or a working disk. Returns true if so.
bool shortage_report(const char *action, int error);

// Takes the result of a call that sets errno, and returns it. A negative one is reported.
int shortage_check(const char *action, int result);

// Like shortage_report(), but it also sleeps briefly after a shortage. For a call that the thread
// repeats at once and cannot do without.
bool shortage_back_off(const char *action, int error);

// Calls pthread_create(), and logs its failure. Returns true if the thread runs.
bool thread_start(pthread_t *thread, void *(*run)(void *), void *argument);
