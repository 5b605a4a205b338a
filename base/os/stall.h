// Waiting for a thread that opens a disk. That takes long for a large disk, so a fixed deadline
// would not tell it from one that hangs.
#pragma once

#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>

// Takes the semaphore, which `thread` posts. Returns false instead once that thread has not run at
// all for 7 s, or has set `*is_blocked`. That pointer may be NULL.
bool stall_await(sem_t *semaphore, pthread_t thread, const _Atomic bool *is_blocked);
