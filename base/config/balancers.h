// The balancers that a configuration can name. A pool or a backend stores only a row of a table in
// balancers.c, and the rows have no names in C. So other code can only ask for a balancer's traits,
// which are in its `struct balancer_ops`.
#pragma once

#include "base/balance/balance.h"
#include "base/config/model/model.h"

// Both end with NULL.
extern const struct balancer_ops *const config_pool_balancers[];
extern const struct balancer_ops *const config_backend_balancers[];

static inline const struct balancer_ops *config_pool_balancer(const struct config_pool *pool)
{
    return config_pool_balancers[pool->balancer];
}

static inline const struct balancer_ops *
config_backend_balancer(const struct config_backend *backend)
{
    return config_backend_balancers[backend->balancer];
}

// Returns true if only one server or one priority group is active, and the others stand by.
static inline bool config_backend_has_standby(const struct config_backend *backend)
{
    return config_backend_balancer(backend)->has_standby || !backend->priority_overflow;
}
