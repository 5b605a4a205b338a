// The file that keeps the packet plane's flows across a restart, beside the control socket. Main
// thread.
#pragma once

#include "dataplane/packet/worker/handover/handover.h"

struct daemon;

// A state that is mapped into memory.
struct flow_state_map {
    struct span bytes;
    struct plane_state state;
};

// Returns the state in the file `fd`, which lasts until flow_state_unmap(). Returns NULL if it
// cannot be used, and sets `*why` to a static text.
const struct plane_state *flow_state_map(int fd, struct flow_state_map *map, const char **why);
void flow_state_unmap(struct flow_state_map *map);
void flow_state_warn(const char *source, const char *why);

// Creates the packet plane, with the flows of the previous process if it has left any.
enum error flow_state_start_plane(struct daemon *daemon, char *why);
// Stops the workers, and saves their flows for the next process.
void flow_state_save(struct daemon *daemon);
