// Ends the requests and tunnels of servers, for `reset-connections` and for the operator's command.
// The worker calls these functions between two iterations, and holds a reference to `set`.
#pragma once

#include "dataplane/stream/upstream/pool.h"

// Applies `reset-connections`. `newest` is the running configuration, which may be `set` itself.
void backend_set_reset_unusable(struct backend_set *set, struct backend_set *newest);

// Ends those of one server, or of the whole backend if `server` is NULL. Returns their number.
uint64_t backend_set_reset_named(struct backend_set *set, const char *backend, const char *server);
