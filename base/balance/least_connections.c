// Weighted least connections: the member that carries least for its share. Exact, so it looks at
// every member; equal ones take turns. For many members two random choices are nearly as even at a
// constant cost.
#include <stdlib.h>

#include "base/balance/costs_priv.h"

struct least_connections {
    struct balancer base;
    uint32_t count;
    uint64_t shares;          // their sum; 0 if all are equal
    struct live_member *live; // owned
};

static enum error least_connections_create(const struct balance_member *members, uint32_t count,
                                           struct balance_params params, struct balancer **balancer)
{
    struct least_connections *made = malloc(sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->base.ops = &balance_least_connections;
    enum error error = members_live(members, count, &made->live, &made->count);
    if (error) {
        free(made);
        return error;
    }
    bool equal = true;
    uint64_t shares = 0;
    for (uint32_t i = 0; i < made->count; i++) {
        equal &= made->live[i].share == made->live[0].share;
        shares += made->live[i].share;
    }
    made->shares = equal ? 0 : shares;
    *balancer = &made->base;
    return ERROR_NONE;
}

// Returns the member that wins a tie. Idle members all cost 0 whatever their weights, so turns go
// by share. Multiples of the golden ratio spread each member's turns evenly.
static uint32_t member_in_turn(const struct least_connections *least, uint64_t turn)
{
    __extension__ typedef unsigned __int128 wide;
    if (least->shares == 0)
        return (uint32_t)(turn % least->count);
    uint64_t fraction = turn * 0x9e3779b97f4a7c15U;
    uint64_t point = (uint64_t)((wide)fraction * least->shares >> 64);
    uint32_t at = 0;
    while (point >= least->live[at].share)
        point -= least->live[at++].share;
    return at;
}

static uint32_t least_connections_pick(const struct balancer *balancer,
                                       const struct balance_request *request)
{
    const struct least_connections *least = (const struct least_connections *)balancer;
    if (least->count == 0)
        return BALANCE_NONE;
    // With short connections all are idle, and the heaviest would win every comparison.
    uint32_t begin = member_in_turn(least, request->cursor->next++);
    const struct balance_loads loads = request->loads;
    uint64_t best_load = balance_load(&loads, least->live[begin].index);
    if (best_load == 0)
        return least->live[begin].index;
    uint32_t best = begin;
    for (uint32_t i = 1; i < least->count; i++) {
        uint32_t at = begin + i < least->count ? begin + i : begin + i - least->count;
        uint64_t load = balance_load(&loads, least->live[at].index);
        if (carries_less(&least->live[at], load, &least->live[best], best_load)) {
            best = at;
            best_load = load;
        }
    }
    return least->live[best].index;
}

// Returns the index of the cheapest member. Of equal ones, the first from `begin` on wins.
static uint32_t cheapest_of_all(const struct live_member *live, uint32_t count, uint32_t begin,
                                const struct balance_costs *costs)
{
    struct cheapest cheapest = {.member = NULL};
    for (uint32_t i = begin; i < count; i++)
        cheapest_look_at(&cheapest, costs, &live[i]);
    for (uint32_t i = 0; i < begin; i++)
        cheapest_look_at(&cheapest, costs, &live[i]);
    return cheapest.member ? cheapest.member->index : BALANCE_NONE;
}

static uint32_t least_connections_pick_by_cost(const struct balancer *balancer,
                                               const struct balance_request *request,
                                               const struct balance_costs *costs)
{
    const struct least_connections *least = (const struct least_connections *)balancer;
    if (least->count == 0)
        return BALANCE_NONE;
    // A closed member's turn must not pass to its neighbour, which would win twice as many ties.
    const struct live_member *begin = NULL;
    for (uint32_t i = 0; i < COST_PICKS_MAX && i < least->count && !begin; i++) {
        begin = &least->live[member_in_turn(least, request->cursor->next++)];
        begin = is_open(costs, begin->index) ? begin : NULL;
    }
    if (!begin)
        begin = draw_open(least->live, least->count, request->hash, NULL, costs);
    return begin
               ? cheapest_of_all(least->live, least->count, (uint32_t)(begin - least->live), costs)
               : BALANCE_NONE;
}

static void least_connections_destroy(struct balancer *balancer)
{
    free(((struct least_connections *)balancer)->live);
    free(balancer);
}

const struct balancer_ops balance_least_connections = {
    .name = "least-connections",
    .by_load = true,
    .by_turn = true,
    .create = least_connections_create,
    .pick = least_connections_pick,
    .pick_by_cost = least_connections_pick_by_cost,
    .destroy = least_connections_destroy,
};
