// A hop is one route whose guards a request must pass. exchange/route/hops.h runs the hops of a
// request.
#pragma once

#include "base/config/model/model.h"
#include "base/transport/memory/buffer.h"

enum hop_kind {
    // The request moves to the hop's route, and passes all filters there.
    HOP_REQUEST,      // the client's request
    HOP_REROUTE,      // a new target or route, from the configuration or from a server
    HOP_ERROR_PAGE,   // the page for an error
    HOP_REFUSAL_PAGE, // the page for a guard's refusal
    // The request stays on its route, and passes only the guards of the hop's route.
    HOP_READING, // the request as some server reads it
    HOP_DERIVED, // a target that Weir or a server derives from it
};

// A verdict never changes to an earlier one of this list.
enum hop_verdict {
    HOP_DUE,
    HOP_PASSED,
    HOP_REFUSED, // no error page may serve the target
    HOP_BARRED,  // no server may get the request either, whatever its target becomes
};

struct hop {
    struct hop *next;                      // owned by the exchange; NULL: this is the last
    const struct config_http_route *route; // NULL: none matches
    struct piece path;                     // owned: the target, or empty for the request's path
    uint8_t kind;                          // enum hop_kind
    uint8_t steps;                         // of HOP_READING: as in struct route_rival
    uint8_t guards;                        // enum config_guard: those of `route` that are due
    uint8_t waived;                        // enum config_guard: the listener's that do not apply
    uint8_t verdict;                       // enum hop_verdict
    uint8_t reason;                        // enum refusal: why the hop is barred, or fails at once
    bool names_target;                     // the configuration has replaced the client's target
    bool has_server_targets;               // the targets that its server derives have been added
};

static inline bool hop_moves_request(const struct hop *hop)
{
    return hop->kind < HOP_READING;
}

static inline void hop_settle(struct hop *hop, enum hop_verdict verdict)
{
    if (hop->verdict < verdict)
        hop->verdict = (uint8_t)verdict;
}

static inline struct span hop_path(const struct hop *hop)
{
    return hop->path.buffer ? piece_span(&hop->path) : span_of(NULL, 0);
}

// Returns the guards of the hop's route that its listener has, and that do not apply.
static inline uint8_t hop_skipped_guards(const struct hop *hop)
{
    return hop->waived && hop->route ? hop->waived & hop->route->inherited : 0;
}

static inline bool hop_skips_listener_limits(const struct hop *hop)
{
    return (hop->waived | (hop->route ? hop->route->overrides : 0)) & CONFIG_GUARD_RATE_LIMITS;
}
