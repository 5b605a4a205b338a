#include "base/balance/costs.h"

#include "base/balance/costs_priv.h"

const struct live_member *draw_open(const struct live_member *live, uint32_t count, uint64_t hash,
                                    const struct live_member *except,
                                    const struct balance_costs *costs)
{
    __extension__ typedef unsigned __int128 wide;
    const struct live_member *drawn = NULL;
    uint64_t shares = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (&live[i] == except || !is_open(costs, live[i].index))
            continue;
        shares += live[i].share;
        hash = further_hash(hash);
        if ((uint64_t)((wide)hash * shares >> 64) < live[i].share)
            drawn = &live[i];
    }
    return drawn;
}

// The first member after `index` that is open.
static uint32_t next_open(const struct balance_costs *costs, uint32_t index)
{
    for (uint32_t i = 0; i < costs->members; i++) {
        index = index + 1 < costs->members ? index + 1 : 0;
        if (is_open(costs, index))
            return index;
    }
    return BALANCE_NONE;
}

uint32_t pick_by_rehash(const struct balancer *balancer, const struct balance_request *request,
                        const struct balance_costs *costs)
{
    struct balance_request next = *request;
    uint32_t index = BALANCE_NONE;
    for (uint32_t i = 0; i < COST_PICKS_MAX; i++) {
        index = balancer_pick(balancer, &next);
        if (index == BALANCE_NONE || is_open(costs, index))
            return index;
        next.hash = further_hash(next.hash);
    }
    return next_open(costs, index);
}
