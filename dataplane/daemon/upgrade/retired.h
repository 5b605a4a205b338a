// The old processes that finish their connections after upgrades. Each listens on a control socket
// of its own next to the state files, where the current process finds it. Main thread.
#pragma once

#include "dataplane/daemon/daemon.h"

// Opens `upgrade.server` in a process that has been replaced.
void retired_listen(struct daemon *daemon);

// Sends a request to all old processes, and returns an array of their results. Each has `pid`, and
// nothing else if the process has failed to reply. `arguments` is borrowed, or NULL.
json_t *retired_call(const struct daemon *daemon, const char *method, const json_t *arguments);
// The same without waiting for replies. It takes `arguments`.
void retired_notify(const struct daemon *daemon, const char *method, json_t *arguments);
