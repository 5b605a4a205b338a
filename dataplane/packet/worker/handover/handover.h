// Hands the packet plane over to the next process: its state in a restart, and its ports too in a
// binary upgrade (docs/reference/binary-upgrade.md). Main thread.
//
//   old process               new process
//   plane_export()
//                             plane_create() with `devices`
//   plane_stop_workers()
//   plane_save()
//   plane_release_ports()     plane_restore()
//                             plane_resume()
//   plane_destroy()           plane_own_ports()
//
// If the new process fails, the old one calls plane_resume() and plane_own_ports() instead.
#pragma once

#include "dataplane/packet/port/handover.h"
#include "dataplane/packet/worker/handover/state.h"
#include "dataplane/packet/worker/plane.h"

// What a new plane inherits. The pointers are borrowed for the call, and may be NULL.
struct plane_origin {
    const struct plane_state *state;
    const struct port_handover *devices; // that another process still uses
    struct siphash_key sync_key;         // with `flow-sync`: the key that its peers have too
};

void plane_export(const struct plane *plane, struct port_handover *devices);

// ERROR_TIMEOUT if a worker is stuck. All others then keep running.
enum error plane_stop_workers(struct plane *plane, char *why);

// Replaces the contents of the file `fd`, which must be readable too, and counts the records. While
// the workers run, it saves only the keys. ERROR_SYSTEM with errno.
enum error plane_save(struct plane *plane, int fd, uint64_t *flows);

// Closes the devices. Until they are open again, plane_turn() does nothing, the views show the
// ports without a link, and plane_prepare() fails.
void plane_release_ports(struct plane *plane);
// Returns true unless the workers run.
bool plane_is_paused(const struct plane *plane);
// Opens the devices unless they are open, and starts the workers.
enum error plane_resume(struct plane *plane, char *why);

// Loads the bonds' state, the neighbours and the flows, before the workers start.
void plane_restore(struct plane *plane, const struct plane_state *state);
// Ends a handover: from now on, the TAP interfaces end with this plane.
void plane_own_ports(void);
