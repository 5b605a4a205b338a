// Decides whether a failure counts against the server or is caused by the request. A URL that fails
// on every server must not open breakers: any client could then move all other clients to another
// server, or to the backup servers, by repeating that URL.
//
// A failure is excused if all of these hold:
//  - the same target (a hash of the method and the URL) has failed before;
//  - no server of the backend has served that target within BLAME_MEMORY_NS;
//  - this server has served some other request within BLAME_MEMORY_NS, or the target has failed
//    within that time on a server that had.
//
// Targets share a small direct-mapped table. A collision forgets a target, whose next failure then
// counts. One struct per backend; zero is an empty table.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/os/clock.h"

#define BLAME_TARGETS   128u
#define BLAME_MEMORY_NS (60ull * NANOSECONDS_PER_SECOND)

struct blame {
    struct blame_target {
        uint64_t hash;
        uint64_t served_ns;  // time of the latest success; 0: none
        uint64_t excused_ns; // time of the latest failure on a server that was serving; 0: none
    } targets[BLAME_TARGETS];
};

// `target` is not 0.
static inline void blame_record_success(struct blame *blame, uint64_t target, uint64_t now_ns)
{
    blame->targets[target % BLAME_TARGETS] =
        (struct blame_target){.hash = target, .served_ns = now_ns};
}

static inline bool blame_is_recent(uint64_t at_ns, uint64_t now_ns)
{
    return at_ns != 0 && now_ns < at_ns + BLAME_MEMORY_NS;
}

// Returns true if some server has served the target recently.
static inline bool blame_is_servable(const struct blame *blame, uint64_t target, uint64_t now_ns)
{
    const struct blame_target *known = &blame->targets[target % BLAME_TARGETS];
    return known->hash == target && blame_is_recent(known->served_ns, now_ns);
}

// Returns true if the failure counts against the server, which last served a request at
// `server_served_ns` (0: never).
static inline bool blame_record_failure(struct blame *blame, uint64_t target,
                                        uint64_t server_served_ns, uint64_t now_ns)
{
    struct blame_target *known = &blame->targets[target % BLAME_TARGETS];
    if (known->hash != target) {
        *known = (struct blame_target){.hash = target};
        return true;
    }
    if (blame_is_recent(known->served_ns, now_ns))
        return true;
    if (blame_is_recent(server_served_ns, now_ns))
        known->excused_ns = now_ns;
    return !blame_is_recent(known->excused_ns, now_ns);
}
