// Runs daemons in the foreground, in place of systemd. It works as process 1.
#pragma once

#include <stdbool.h>

// Starts the data plane, and the control plane once that is ready. Returns when both have exited:
// true if a signal asked for that, and both stopped cleanly. The arguments are command lines.
bool supervisor_run(const char *const *dataplane, const char *const *controlplane);

// Holds the signals for the data plane until supervisor_run() can pass them on.
void supervisor_defer_signals(void);
