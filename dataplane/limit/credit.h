// Credit keeps workers from writing to the cell of a hot key for each request. A worker takes a
// batch of units from the table before it spends them, so a limit never admits more than its quota.
// All workers together hold at most 1% of a quota, and unspent units return within a second.
#pragma once

#include "base/os/clock.h"
#include "dataplane/limit/table.h"

#define LIMIT_CREDIT_SLOTS 64U // a key whose slot is taken uses the table directly
#define LIMIT_CREDIT_NS    NANOSECONDS_PER_SECOND

// The keys of one table of buckets that may have credit. Each word has 32 bits of a hash, and the
// second in which the entry ends. All workers write it. A zeroed struct is empty.
struct limit_loans {
    struct {
        _Atomic uint64_t word;
        char padding[56]; // to a cache line
    } keys[LIMIT_CREDIT_SLOTS];
};

// One worker's credit, which starts as zeros. It borrows the tables and policies that it has seen.
struct limit_credits {
    uint32_t workers;
    struct limit_credit {
        const struct limit_policy *policy; // NULL: the slot is unused
        uint64_t hash;
        uint64_t expires_ns;
        uint32_t uses;   // since the slot was renewed
        uint32_t units;  // taken, but not spent
        bool may_refuse; // by `decision`, without asking the table again
        bool was_hot;
        uint64_t decided_ns;
        struct limit_decision decision; // the table's last
        struct limit_receipt receipt;   // of `units`
    } slots[LIMIT_CREDIT_SLOTS];
};

// Returns false for a policy that stays exact, because a batch would have fewer than 10 units.
static inline bool limit_has_credit(const struct limit_policy *policy, uint32_t workers)
{
    return workers > 1 && policy->burst >= 1000 * workers && policy->algorithm->refund;
}

// Replaces each limit_table_take() for a policy that has credit.
struct limit_decision limit_credit_take(struct limit_credits *credits, struct limit_loans *loans,
                                        const struct limit_table *table,
                                        const struct limit_request *request,
                                        struct limit_receipt *receipt);

// Keeps a freed unit of a concurrency limit as credit. After false, the caller must refund it.
bool limit_credit_keep(struct limit_credits *credits, const struct limit_receipt *receipt);

// Refunds the credit that has expired, or all credit. Returns the time for the next call, or
// UINT64_MAX if nothing is borrowed any more.
uint64_t limit_credit_expire(struct limit_credits *credits, bool all, uint64_t now_ns);
