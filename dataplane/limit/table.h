// A bounded table of rate-limit states that all threads share without a lock. It knows keys only by
// their 64-bit hash, which the caller computes with a secret key so that clients cannot aim at a
// bucket. All policies used with one table have the same algorithm.
//
// A key lives in one of the eight 16-byte cells of its bucket. A new key always gets a cell: that
// of the key with the least to lose, and that of a key which has been refused only if all eight
// have. A flood of one-off keys therefore displaces only itself.
//
// When a key's quota changes, its state is converted at its next use.
//
// Allowing costs one compare-and-swap. Refusing a key again writes nothing.
#pragma once

#include <stddef.h>
#include <stdio.h>

#include "base/error.h"
#include "dataplane/limit/algorithm.h"

#define LIMIT_BYTES_PER_KEY 32U // two cells, so that few buckets overflow

#define LIMIT_PERIODS_MAX 256U

struct limit_cell;

struct limit_table {
    struct limit_cell *cells; // owned
    uint32_t bucket_count;
    uint64_t quotas;                               // the last argument of limit_table_set_quotas()
    _Atomic uint64_t changed_ns;                   // when that changed; 0: never
    _Atomic uint32_t periods_s[LIMIT_PERIODS_MAX]; // see limit_table_add_policy(); 0 ends them
};

struct limit_request {
    const struct limit_policy *policy;
    uint64_t hash;
    uint32_t cost;
    uint64_t now_ns;
};

// Names the units that were taken, for a refund.
struct limit_receipt {
    struct limit_cell *cell;
    uint64_t hash;
    uint64_t taken;
};

// `keys` is at least 4. ERROR_NO_MEMORY.
enum error limit_table_init(struct limit_table *table, uint32_t keys);
void limit_table_fini(struct limit_table *table);

// Tells the table which quotas apply from now on, so that it knows when they changed. `quotas` is a
// sum of limit_quota_hash(). Only one thread may call this.
void limit_table_set_quotas(struct limit_table *table, uint64_t quotas, uint64_t now_ns);

// Tells the table of a policy that its keys may have. A cell has no space for a period, which the
// table needs to read the expiry of a sliding algorithm. Any thread may call this.
void limit_table_add_policy(struct limit_table *table, const struct limit_policy *policy);

// `id` tells the overrides of a limit apart.
static inline uint64_t limit_quota_hash(const struct limit_policy *policy, uint64_t id)
{
    return (id | 1) * (policy->stamp + (uint64_t)1);
}

// Starts to load a key's bucket. In a large table the cache miss costs several times more than the
// decision, so a caller that knows the key early overlaps the miss with other work.
void limit_table_prefetch(const struct limit_table *table, uint64_t hash);

// Takes the units if they are allowed, and then fills `receipt`. With `receipt` NULL it only
// decides, and takes nothing.
struct limit_decision limit_table_take(const struct limit_table *table,
                                       const struct limit_request *request,
                                       struct limit_receipt *receipt);

struct limit_batch {
    uint32_t units;     // wanted beyond the request's cost; afterwards those that were taken
    uint64_t min_state; // a lower state is raised to this first
};

// Like limit_table_take(), but an allowed request also takes as much of `batch` as remains.
struct limit_decision limit_table_take_batch(const struct limit_table *table,
                                             const struct limit_request *request,
                                             struct limit_receipt *receipt,
                                             struct limit_batch *batch);

// Gives units back. Does nothing if their key has lost its cell, or its state has been converted.
void limit_table_refund(const struct limit_receipt *receipt, const struct limit_policy *policy,
                        uint32_t cost);

// Gives one unit of a concurrency limit back to a key. Does nothing if the key has no cell.
void limit_table_give_back(const struct limit_table *table, const struct limit_policy *policy,
                           uint64_t hash);

// Raises the state of the request's key to `usage`, which other nodes have reported.
void limit_table_merge(const struct limit_table *table, const struct limit_request *request,
                       const struct limit_usage *usage);

// Returns the state of the request's key, or 0.
uint64_t limit_table_state(const struct limit_table *table, const struct limit_request *request);

// Forgets a key.
void limit_table_reset(const struct limit_table *table, uint64_t hash);

// Writes the keys of a table that may be in use. Returns false if writing fails.
bool limit_table_save(const struct limit_table *table, FILE *file);
// Reads them into an unused table of the same size, or skips them if `table` is NULL. Returns false
// if the file is invalid.
bool limit_table_load(struct limit_table *table, FILE *file);
