// Lets established work leave an old configuration. It continues at its server's heir: the same
// server in the newest configuration, or else a stand-in. A stand-in is a backend set with that one
// server, and has only what is needed to time, end and log the work.
#pragma once

#include "dataplane/stream/upstream/dispatch.h"

// Returns the heir of a server, with a reference to its set, or NULL if out of memory.
struct server *server_acquire_heir(struct server *server);

// Moves a dispatch whose server has responded to that server's heir, and its owner to `newest`.
void dispatch_migrate(struct dispatch *dispatch, struct server *heir, struct backend_set *newest);

// Calls `visit` with each stand-in, which stays until that call returns.
void stand_ins_visit(struct upstream_pool *pool,
                     void (*visit)(struct backend_set *set, void *context), void *context);
// Frees the stand-ins of work that was cut off. The transport is gone.
void stand_ins_destroy(struct upstream_pool *pool);
