// The state of rate limits, as operators see it in either plane. Main thread only.
#pragma once

#include "dataplane/limit/top.h"

struct plane;

struct plane_limit_view {
    uint64_t passed, dropped, would_drop;
    const struct limit_top *top; // borrowed until the next change
};

struct rate_limit_key_view {
    uint32_t quota; // units that pass at once when nothing is used
    uint32_t remaining;
    uint64_t wait_ns;  // until the next unit passes; 0 if now, or unknown
    uint64_t reset_ns; // until the whole quota is available
    bool overridden;
    uint64_t id; // the same on all nodes, if the limit is shared
};

// Gives code of the stream plane access to the limits of VIPs and pools.
struct limit_viewer {
    const struct plane *plane; // borrowed; NULL: the packet plane does not run
    // Returns false if the packet plane has no limit of this name.
    bool (*view)(const struct plane *plane, const char *name, struct plane_limit_view *view);
    // Describes a key of an existing limit, after forgetting what it has used if `reset` is set.
    // Returns false if `text` is not a key of the limit.
    bool (*inspect)(const struct plane *plane, const char *name, const char *text, bool reset,
                    struct rate_limit_key_view *view);
};
