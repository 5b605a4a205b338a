// Collects the exit status of a child process without an endless wait.
#pragma once

#include <stdbool.h>
#include <sys/types.h>

// Waits up to a second for a child that is about to exit. Returns false if it has not. It then
// stays a zombie from its exit until that of this process.
bool reap_child(pid_t child);
