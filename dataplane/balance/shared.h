// Shares one balancer among all who ask for the same policy, members and key. The stream plane has
// a backend for each worker and each configuration; a Maglev table or a ring is still built only
// once, and again only if its members change. Any thread may call these functions.
#pragma once

#include "base/containers/intern.h"
#include "dataplane/balance/balance.h"

struct shared_balancer {
    struct intern_entry entry; // first
    struct balancer *balancer; // owned
    uint64_t inputs[];         // the key of `entry`
};

// Errors are those of the policy's create(). `members` is borrowed for the call.
enum error shared_balancer_acquire(const struct balancer_ops *policy,
                                   const struct balance_member *members, uint32_t count,
                                   struct siphash_key key, struct shared_balancer **shared);
void shared_balancer_release(struct shared_balancer *shared); // NULL is allowed
