// Picks for callers that know more than a balancer does: what one more request would cost each
// member now, and which members are closed (full, down, warming up, or tried already).
//
// Skipping a closed member equals its absence. Balancers by load and by turn share its part by
// weight. Those by hash take the next member in the key's own order, so a key always moves to the
// same member, and the keys of one member spread over all others.
#pragma once

#include "base/balance/balance.h"

#define BALANCE_CLOSED UINT64_MAX

// First field of the caller's own struct, which knows members by the index that the balancer gives.
struct balance_costs {
    // What one more would cost there, in any unit of the caller's; BALANCE_CLOSED: it gets nothing,
    // as one without weight. Asked for a few members a pick.
    uint64_t (*of)(const struct balance_costs *costs, uint32_t index);
    // Optional. Returns true if a server that was drawn by weight keeps the request although
    // another one is cheaper. Without this, light load would go to one server whatever the weights.
    bool (*is_good_enough)(const struct balance_costs *costs, uint32_t index, uint64_t cost,
                           uint64_t other_cost);
    uint32_t members; // whom the balancer was built from
};

// The index of a member that is not closed, or BALANCE_NONE when there is none. Of `request` the
// hash and the cursor count. Where nearly all members are closed, it looks at all of them.
static inline uint32_t balancer_pick_by_cost(const struct balancer *balancer,
                                             const struct balance_request *request,
                                             const struct balance_costs *costs)
{
    return balancer->ops->pick_by_cost(balancer, request, costs);
}

// Other bits out of the same hash: a step of SplitMix64 (Steele, Lea and Flood, 2014).
static inline uint64_t further_hash(uint64_t hash)
{
    hash += 0x9e3779b97f4a7c15u;
    hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9u;
    hash = (hash ^ hash >> 27) * 0x94d049bb133111ebu;
    return hash ^ hash >> 31;
}

// Consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, 2016): the most that a
// member may carry, so that none has more than `percent` (above 100) of what is fair, where all
// carry `carried` and one more comes. Who carries that much is closed; some member never does.
static inline uint64_t balance_bound(uint64_t carried, uint64_t share, uint64_t shares,
                                     uint32_t percent)
{
    __extension__ typedef unsigned __int128 wide;
    wide whole = (wide)shares * 100;
    return (uint64_t)(((wide)(carried + 1) * share * percent + whole - 1) / whole);
}
