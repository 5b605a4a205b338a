// Shares one balancer among all who ask for the same policy, members and parameters. Workers,
// successive configurations, and pools with the same servers thus have one Maglev table or ring.
// Any thread may call these functions.
#pragma once

#include "base/balance/balance.h"
#include "base/containers/intern.h"

struct shared_balancer {
    struct intern_entry entry; // first
    struct balancer *balancer; // owned
    uint64_t inputs[];         // the key of `entry`
};

// Errors are those of the policy's create(). `members` is borrowed for the call.
enum error shared_balancer_acquire(const struct balancer_ops *policy,
                                   const struct balance_member *members, uint32_t count,
                                   struct balance_params params, struct shared_balancer **shared);
void shared_balancer_release(struct shared_balancer *shared); // NULL is allowed
