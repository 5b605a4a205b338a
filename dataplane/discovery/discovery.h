// Finds the servers of pools and backends where `discover` says, and follows them as they come and
// go (merge.h). It puts them into configurations (base/config/edit/found.h). One thread calls all
// functions, and none of them waits. Files are read on a helper thread, which calls main_wake().
#pragma once

#include <jansson.h>

#include "base/config/edit/found.h"

#define DISCOVERY_WHY_SIZE 256

struct discovery;

// ERROR_SYSTEM, ERROR_NO_MEMORY: `why` (DISCOVERY_WHY_SIZE bytes) has a sentence with the remedy.
enum error discovery_create(struct discovery **discovery, char *why);
void discovery_destroy(struct discovery *discovery); // NULL is allowed

// Returns a descriptor that is readable when discovery_turn() has work, or -1 without a source.
int discovery_fd(const struct discovery *discovery);
// Returns true while the helper thread has files to read, or has results for discovery_turn().
bool discovery_is_reading(const struct discovery *discovery);

// Sends the queries that are due, and handles the answers. Returns the time of the next call.
uint64_t discovery_turn(struct discovery *discovery, uint64_t now_ns);

// Follows the sources of the running configuration and of `next`, which may be NULL, and no others.
// A configuration that begins to run must have had discovery_fill() since the last turn.
enum error discovery_watch(struct discovery *discovery, const struct config *running,
                           const struct config *next, uint64_t now_ns);

// Awaits a new reading of each file that has given no server. It may just have been created.
void discovery_reread(struct discovery *discovery);
// Returns the time at which the newest source that has yet to answer was added, or 0.
uint64_t discovery_awaited_since_ns(const struct discovery *discovery);

// Gives each source that has no server those of its pool or backend: from a result of
// discovery_save() for the same source, or else from `config`. `saved` may be NULL.
void discovery_remember(struct discovery *discovery, const json_t *saved,
                        const struct config *config);
// Removes at once the servers that their source's last answer lacks.
void discovery_drop_missing(struct discovery *discovery);
json_t *discovery_save(const struct discovery *discovery);

// Puts the current servers into a watched configuration that does not run yet. ERROR_NO_MEMORY.
enum error discovery_fill(struct discovery *discovery, struct config *config);

// Gives the index of a source's pool or backend in the running configuration, or CONFIG_NONE.
// Returns false after the last source.
bool discovery_group_at(const struct discovery *discovery, uint32_t index, uint32_t *group);

// Returns why the source of a group gives it no server, or NULL if it gives some. The text is
// borrowed until the next call of this module. Call it after discovery_fill().
const char *discovery_shortage(const struct discovery *discovery, const struct config *config,
                               uint32_t group);

// Makes a plane use the changed lists. `counts` has the previous number of servers of each pool or
// backend that has changed, and CONFIG_NONE for the others.
typedef enum error discovery_applier(void *context, uint32_t *counts);

// Puts the changes of the pools, or else of the backends, into the running configuration. If
// `apply` fails, they are undone and stay due. Returns ERROR_EMPTY if there are none.
enum error discovery_apply(struct discovery *discovery, struct config *running, bool of_pools,
                           discovery_applier *apply, void *context);

struct discovery_counts {
    uint64_t changes;  // of members
    uint64_t failures; // of sources to answer
    uint64_t alarms;   // many vanished at once
    uint64_t members;  // there are now
    uint64_t stale;    // sources that fail now
    uint64_t alarmed;  // sources that hold many now
};
struct discovery_counts discovery_counts(const struct discovery *discovery);

// {"sources": [{"of", "from", "state": "waiting"|"found"|"stale", "alarm", "why", "left_out",
// "left_out_why", "members": [{"name", "weight", "priority", "for_s", "missing_s"}]}]}: the
// caller's. `missing_s` is null for those that are there.
json_t *discovery_show(const struct discovery *discovery, uint64_t now_ns);
