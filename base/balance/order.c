#include <stdlib.h>

#include "base/balance/costs_priv.h"
#include "base/balance/order_priv.h"

struct order *order_create(const struct balancer_ops *ops, uint32_t count, struct live_member *live,
                           uint32_t live_count)
{
    struct order *order = malloc(sizeof(*order) + count * sizeof(order->indices[0]));
    if (!order)
        return NULL;
    order->base.ops = ops;
    order->count = count;
    order->live = live;
    order->live_count = live_count;
    return order;
}

uint32_t order_pick(const struct balancer *balancer, const struct balance_request *request)
{
    const struct order *order = (const struct order *)balancer;
    if (order->count == 0)
        return BALANCE_NONE;
    // A 32-bit division is faster. Its wrap cuts one round short in 2^32 turns.
    return order->indices[(uint32_t)request->cursor->next++ % order->count];
}

uint32_t order_pick_by_cost(const struct balancer *balancer, const struct balance_request *request,
                            const struct balance_costs *costs)
{
    const struct order *order = (const struct order *)balancer;
    for (uint32_t i = 0; i < COST_PICKS_MAX; i++) {
        uint32_t index = order_pick(balancer, request);
        if (index == BALANCE_NONE || is_open(costs, index))
            return index;
    }
    const struct live_member *drawn =
        draw_open(order->live, order->live_count, request->hash, NULL, costs);
    return drawn ? drawn->index : BALANCE_NONE;
}

void order_destroy(struct balancer *balancer)
{
    free(((struct order *)balancer)->live);
    free(balancer);
}
