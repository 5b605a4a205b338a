#include <stdlib.h>

#include "dataplane/balance/order_priv.h"

struct order *order_create(const struct balancer_ops *ops, uint32_t count)
{
    struct order *order = malloc(sizeof(*order) + count * sizeof(order->indices[0]));
    if (!order)
        return NULL;
    order->base.ops = ops;
    order->count = count;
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

void order_destroy(struct balancer *balancer)
{
    free(balancer);
}
