// What a reload needs of the drains. `records` has the form of `daemon.drains`. Main thread.
#pragma once

#include "base/config/model/renames.h"
#include "dataplane/daemon/daemon.h"

// What a change of the configuration does to a server's drain.
enum drain_fate {
    DRAIN_UNAFFECTED, // or it has none
    DRAIN_MOVES,
    DRAIN_ENDS,
    DRAIN_WAITS,      // it is the cluster's, and applies again if the name returns
    DRAIN_OVERRIDDEN, // the cluster has undrained the new name since
};

enum drain_fate drains_rename(json_t *records, const struct config_rename *rename);
// Returns the drained servers. The caller frees the list, whose names are borrowed from `records`.
struct health_name *drains_list(const json_t *records, size_t *count);
// Takes `records` in place of the daemon's, and stores them. The planes have applied them.
void drains_replace(struct daemon *daemon, json_t *records);
