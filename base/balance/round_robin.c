// Round robin: all members with weight take turns, each as often as any other.
#include <stdlib.h>

#include "base/balance/members_priv.h"
#include "base/balance/order_priv.h"

static enum error round_robin_create(const struct balance_member *members, uint32_t count,
                                     struct balance_params params, struct balancer **balancer)
{
    struct live_member *live;
    uint32_t live_count;
    enum error error = members_live(members, count, &live, &live_count);
    if (error)
        return error;
    struct order *made = order_create(&balance_round_robin, live_count, live, live_count);
    if (!made) {
        free(live);
        return ERROR_NO_MEMORY;
    }
    for (uint32_t i = 0; i < live_count; i++) {
        made->indices[i] = live[i].index;
        live[i].share = 1;
    }
    *balancer = &made->base;
    return ERROR_NONE;
}

const struct balancer_ops balance_round_robin = {
    .name = "round-robin",
    .by_turn = true,
    .ignores_weights = true,
    .create = round_robin_create,
    .pick = order_pick,
    .pick_by_cost = order_pick_by_cost,
    .destroy = order_destroy,
};

static enum error active_server_create(const struct balance_member *members, uint32_t count,
                                       struct balance_params params, struct balancer **balancer)
{
    enum error error = round_robin_create(members, count, params, balancer);
    if (!error)
        (*balancer)->ops = &balance_active_server;
    return error;
}

// A backend's failover. The proxy holds all servers but the active one, whose host name may have
// several addresses.
const struct balancer_ops balance_active_server = {
    .name = "failover",
    .by_turn = true,
    .ignores_weights = true,
    .has_standby = true,
    .create = active_server_create,
    .pick = order_pick,
    .pick_by_cost = order_pick_by_cost,
    .destroy = order_destroy,
};
