// Runs service discovery for the daemon: at the start, for a reload, and in between. Main thread.
#pragma once

#include <limits.h>
#include <poll.h>

#include "base/ipc/ipc.h"
#include "dataplane/discovery/discovery.h"

// Names the state file. `weirctl run` sets it.
#define DISCOVERY_FILE_VARIABLE "WEIR_DISCOVERY_FILE"

struct daemon;
struct takeover;

// The state of a request that is postponed for the first answer of a source.
enum discovery_request {
    DISCOVERY_REQUEST_NONE,
    DISCOVERY_REQUEST_WAITS,
    DISCOVERY_REQUEST_RESUMES,
};

struct daemon_discovery {
    struct discovery *sources; // owned
    uint64_t version;          // changes with the servers in the running configuration
    uint64_t due_ns;           // of the next turn, unless there is an event
    uint64_t retry_ns;         // after a change that has failed
    uint64_t save_ns;          // the earliest time of the next write
    bool is_unsaved;
    enum discovery_request request;
};

// Writes the path of the state file if that is in a directory that survives a reboot.
bool daemon_discovery_durable_path(char path[static PATH_MAX]);

// The hooks of two services. The first gives the configuration the saved servers. The second asks
// the sources, which must wait until the packet plane has given up its privileges.
enum error daemon_discovery_restore(struct daemon *daemon, const struct takeover *takeover,
                                    char *errbuf);
enum error daemon_discovery_start(struct daemon *daemon, const struct takeover *takeover,
                                  char *errbuf);
uint64_t daemon_discovery_turn(struct daemon *daemon, uint64_t now_ns);
struct pollfd daemon_discovery_watch(const struct daemon *daemon);
void daemon_discovery_wake(struct daemon *daemon);
void daemon_discovery_mark_unsaved(struct daemon *daemon); // unless there is no source
void daemon_discovery_save(struct daemon *daemon);
void daemon_discovery_stop(struct daemon *daemon);

// Gives a configuration that may run next its servers. Returns false if the request is refused, or
// postponed for a new source. With `inherits`, a source that lists no server starts with the
// running ones of its pool or backend.
bool daemon_discovery_prepare(struct daemon *daemon, struct config *next, bool inherits,
                              struct ipc_reply *reply);
// Returns true once when a postponed request may continue.
bool daemon_discovery_poll(struct daemon *daemon, uint64_t now_ns);
// Returns false if `next` would leave a pool or backend without servers, because its source has
// none. `why` (ERRBUF_SIZE bytes) describes such a source in any case, or is empty.
bool daemon_discovery_check(const struct daemon *daemon, const struct config *next, char *why);
// Follows only the sources of the running configuration again.
void daemon_discovery_settle(struct daemon *daemon);

// Returns {pool or backend: servers} for the health checks, as config_found_to_json() has them.
json_t *daemon_discovery_checked(const struct daemon *daemon);
// The request "show.discovery".
void show_discovery(void *context, const json_t *arguments, struct ipc_reply *reply);
