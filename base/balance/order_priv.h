// A fixed order of members that repeats: what both round robins are once they are built. Private to
// base/balance.
#pragma once

#include "base/balance/members_priv.h"

struct order {
    struct balancer base;
    struct live_member *live; // owned
    uint32_t live_count;
    uint32_t count;     // picks until the order repeats
    uint16_t indices[]; // in that order
};

// An order of `count` picks, its indices not yet filled; NULL without memory. For order_destroy().
// It takes `live` unless it fails.
struct order *order_create(const struct balancer_ops *ops, uint32_t count, struct live_member *live,
                           uint32_t live_count);

uint32_t order_pick(const struct balancer *balancer, const struct balance_request *request);
uint32_t order_pick_by_cost(const struct balancer *balancer, const struct balance_request *request,
                            const struct balance_costs *costs);
void order_destroy(struct balancer *balancer);
