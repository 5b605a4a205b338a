// The stream plane's part in a binary upgrade (docs/guides/upgrades.md). Main thread.
#pragma once

#include "base/error.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct feed;
struct stats_reader;
struct streams;

// What passes from one process to the next. Descriptors are borrowed, unless noted. The
// successor replaces each listening socket that it takes with -1.
struct streams_handover {
    int *sockets; // the listening sockets of all listeners, in any order
    uint32_t socket_count;
    int *udp_sockets; // of HTTP/3; those of one address are in the order of their binding
    uint32_t udp_socket_count;
    // A file in memory, or -1. A process that has given up the log appends the lines for its access
    // log topic to it, and the newest process moves them to its own access log.
    int spill_fd;
    int access_log_fd;     // or -1
    char *access_log_path; // of that descriptor; owned, or NULL
    // The file of dataplane/stream/cache/relay.h, or -1, and the first record that may be new.
    int purges_fd;
    uint64_t purges_offset;
    json_t *services; // owned, with its descriptors: what filters have saved, by key; or NULL
};

// The caller frees the two lists and the path of `handover`, and `handover->services`.
void streams_export(struct streams *streams, struct streams_handover *handover);

// Applies the purges that old processes have passed on. streams_turn() applies the later ones.
void streams_inherit_purges(struct streams *streams, const struct streams_handover *handover);
// Undoes streams_export() for the cache after a failed upgrade. Returns true if the cache has given
// up its disk, which then starts empty at the next start.
bool streams_resume_cache(struct streams *streams);

// Ends the use of the log, which takes a moment. Call streams_export() first.
enum error streams_detach_log(struct streams *streams, char *why);
bool streams_uses_log(const struct streams *streams);
// Undoes that after a failed upgrade. If `feed` is NULL, the lines for a topic are dropped.
void streams_attach_log(struct streams *streams, struct feed *feed);

// The predecessor has stopped reading the UDP sockets, so this process starts to.
void streams_complete_takeover(struct streams *streams);

// Returns the client connections in the statistics of any release's stream plane, or 0 for NULL.
uint64_t streams_clients_in(const struct stats_reader *reader);
// Makes the gauges of connections include those in the statistics of old processes. Entries may be
// NULL. Returns the client connections that the listeners' gauges have gained. The access log
// polls for the lines of old processes while `count` is not 0.
uint64_t streams_include_old(struct streams *streams, struct stats_reader *const *readers,
                             size_t count);

// Stops accepting, and lets every connection end in its own time. Afterwards the configuration
// cannot change, and streams_turn() must not be called.
void streams_retire(struct streams *streams);
// Does only the workers' part of that, for a process that has no successor.
void streams_stop_accepting(struct streams *streams);
// Returns true when a retired or stopped stream plane has no connection left.
bool streams_are_idle(const struct streams *streams);
