#include "dataplane/limit/table.h"

#include <stdatomic.h>

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/pages.h"

#define BUCKET_CELLS 8U
#define TAG_REFUSED  UINT64_C(1) // the key was refused since it was last idle
#define TAG_USED     UINT64_C(2)
// The stamp replaces the high bits of the hash, which have selected the bucket.
#define STAMP_SHIFT (64U - LIMIT_STAMP_BITS)
#define KEY_MASK    ((UINT64_C(1) << STAMP_SHIFT) - 1 - TAG_REFUSED)

__extension__ typedef unsigned __int128 cell_bits;

// Both words change in one compare-and-swap, so an update cannot land on a key that has taken the
// cell over meanwhile.
struct limit_cell {
    union {
        cell_bits bits;
        struct {
            uint64_t tag; // the policy's stamp, the key's hash and the TAG_ flags; 0: empty
            uint64_t state;
        };
    };
};

_Static_assert(2 * sizeof(struct limit_cell) == LIMIT_BYTES_PER_KEY, "two cells a key");

static size_t size_of(const struct limit_table *table)
{
    return (size_t)table->bucket_count * BUCKET_CELLS * sizeof(struct limit_cell);
}

enum error limit_table_init(struct limit_table *table, uint32_t keys)
{
    *table = (struct limit_table){.bucket_count = keys / (BUCKET_CELLS / 2)};
    CHECK(table->bucket_count > 0);
    void *memory = NULL;
    enum error error = pages_map(size_of(table), &memory);
    table->cells = memory;
    return error;
}

void limit_table_fini(struct limit_table *table)
{
    pages_unmap(table->cells, size_of(table));
}

static struct limit_cell *bucket_of(const struct limit_table *table, uint64_t hash)
{
    return &table->cells[((hash >> 32) * table->bucket_count >> 32) * BUCKET_CELLS];
}

void limit_table_prefetch(const struct limit_table *table, uint64_t hash)
{
    const struct limit_cell *bucket = bucket_of(table, hash);
    __builtin_prefetch(bucket);
    __builtin_prefetch(&bucket[BUCKET_CELLS / 2]);
}

void limit_table_set_quotas(struct limit_table *table, uint64_t quotas, uint64_t now_ns)
{
    if (table->quotas != 0 && table->quotas != quotas)
        atomic_store_explicit(&table->changed_ns, now_ns, memory_order_relaxed);
    table->quotas = quotas;
}

void limit_table_add_policy(struct limit_table *table, const struct limit_policy *policy)
{
    const uint32_t period_s = (uint32_t)(policy->period_ns / NANOSECONDS_PER_SECOND);
    for (uint32_t i = 0; policy->algorithm->counts_ticks && i < LIMIT_PERIODS_MAX; i++) {
        uint32_t known = table->periods_s[i];
        if ((known == 0 &&
             atomic_compare_exchange_strong(&table->periods_s[i], &known, period_s)) ||
            known == period_s)
            return;
    }
}

static uint64_t tag_of(const struct limit_request *request)
{
    return (uint64_t)request->policy->stamp << STAMP_SHIFT | (request->hash & KEY_MASK) | TAG_USED;
}

static bool is_tag_of(uint64_t tag, uint64_t hash)
{
    return ((tag ^ (hash | TAG_USED)) & KEY_MASK) == 0;
}

// Returns the state of a cell under the request's policy. During a reload, workers with the old and
// the new policy convert a state back and forth. Both use the same time of change, so it survives.
static uint64_t state_for(const struct limit_table *table, const struct limit_request *request,
                          struct limit_cell cell)
{
    const struct limit_policy *policy = request->policy;
    uint32_t stamp = (uint32_t)(cell.tag >> STAMP_SHIFT);
    if (__builtin_expect(stamp == policy->stamp, 1) || !policy->algorithm->rescale)
        return cell.state;
    uint64_t changed_ns = atomic_load_explicit(&table->changed_ns, memory_order_relaxed);
    if (changed_ns == 0 || changed_ns > request->now_ns)
        changed_ns = request->now_ns;
    return policy->algorithm->rescale(policy, cell.state, limit_stamp_count(stamp), changed_ns,
                                      request->now_ns);
}

// Returns a state together with the tag that it belongs to.
static struct limit_cell load(const struct limit_cell *cell)
{
    struct limit_cell seen;
    do {
        seen.tag = __atomic_load_n(&cell->tag, __ATOMIC_ACQUIRE);
        seen.state = __atomic_load_n(&cell->state, __ATOMIC_ACQUIRE);
    } while (seen.tag != __atomic_load_n(&cell->tag, __ATOMIC_RELAXED));
    return seen;
}

// The __atomic form would call libatomic for 16 bytes, which may take a lock.
static bool replace(struct limit_cell *cell, struct limit_cell seen, uint64_t tag, uint64_t state)
{
    const struct limit_cell wanted = {.tag = tag, .state = state};
    return __sync_bool_compare_and_swap(&cell->bits, seen.bits, wanted.bits);
}

static struct limit_cell *find(struct limit_cell *bucket, uint64_t hash, struct limit_cell *seen)
{
    for (uint32_t i = 0; i < BUCKET_CELLS; i++) {
        if (!is_tag_of(__atomic_load_n(&bucket[i].tag, __ATOMIC_RELAXED), hash))
            continue;
        *seen = load(&bucket[i]);
        if (is_tag_of(seen->tag, hash))
            return &bucket[i];
    }
    return NULL;
}

// Returns the weight of another key, by that key's own count and period. Under another period, its
// expiry lies far from the present.
static uint64_t weight_of(const struct limit_table *table, const struct limit_request *request,
                          struct limit_cell cell)
{
    const struct limit_algorithm *algorithm = request->policy->algorithm;
    if (!algorithm->counts_ticks || cell.tag == 0)
        return algorithm->weight(request->policy, cell.state, request->now_ns);
    struct limit_policy own = {.count = limit_stamp_count((uint32_t)(cell.tag >> STAMP_SHIFT)),
                               .period_ns = request->policy->period_ns};
    uint64_t weight = algorithm->weight(&own, cell.state, request->now_ns);
    for (uint32_t i = 0; weight == 0 && i < LIMIT_PERIODS_MAX && table->periods_s[i]; i++) {
        own.period_ns = table->periods_s[i] * NANOSECONDS_PER_SECOND;
        if (own.period_ns != request->policy->period_ns)
            weight = algorithm->weight(&own, cell.state, request->now_ns);
    }
    return weight;
}

// Returns the cell for a key that was not found: its own, if another thread has just added it.
// Threads that add the same key choose the same victim, and only one of them wins it. If other keys
// change the bucket at that moment, the key can get a second cell; only the first is found again.
static struct limit_cell *find_victim(const struct limit_table *table, struct limit_cell *bucket,
                                      const struct limit_request *request, struct limit_cell *seen)
{
    struct limit_cell *victim = bucket;
    uint64_t least = UINT64_MAX;
    for (uint32_t i = 0; i < BUCKET_CELLS; i++) {
        struct limit_cell other = load(&bucket[i]);
        if (is_tag_of(other.tag, request->hash)) {
            *seen = other;
            return &bucket[i];
        }
        uint64_t weight = weight_of(table, request, other);
        if (weight > 0 && (other.tag & TAG_REFUSED))
            weight |= UINT64_C(1) << 63;
        if (i == 0 || weight < least) {
            least = weight;
            victim = &bucket[i];
            *seen = other;
        }
    }
    return victim;
}

static inline __attribute__((always_inline)) struct limit_decision
take(const struct limit_table *table, const struct limit_request *request,
     struct limit_receipt *receipt, struct limit_batch *batch)
{
    const struct limit_policy *policy = request->policy;
    const struct limit_algorithm *algorithm = policy->algorithm;
    struct limit_cell *bucket = bucket_of(table, request->hash);
    __builtin_prefetch(&bucket[BUCKET_CELLS / 2]); // the bucket's second cache line
    for (;;) {
        struct limit_cell seen = {.bits = 0};
        struct limit_cell *cell = find(bucket, request->hash, &seen);
        if (!cell)
            cell = find_victim(table, bucket, request, &seen);
        bool known = is_tag_of(seen.tag, request->hash);
        uint64_t before = known ? state_for(table, request, seen) : 0;
        before += limit_excess(batch->min_state, before);
        uint64_t tag = tag_of(request);
        struct limit_decision decision;
        uint64_t state = algorithm->take(policy, before, request->cost, request->now_ns, &decision);
        if (!decision.allowed) {
            tag |= TAG_REFUSED;
            bool counts = receipt && policy->counts_refused;
            if ((counts || (known && seen.tag != tag)) &&
                !replace(cell, seen, tag, counts ? state : before))
                continue;
            return decision;
        }
        if (!receipt)
            return decision;
        if (known && (seen.tag & TAG_REFUSED) &&
            algorithm->weight(policy, before, request->now_ns) > 0)
            tag |= TAG_REFUSED;
        uint32_t extra = (uint32_t)min_u64(batch->units, decision.remaining);
        if (extra > 0)
            state = algorithm->take(policy, state, extra, request->now_ns, &decision);
        if (replace(cell, seen, tag, state)) {
            batch->units = extra;
            *receipt = (struct limit_receipt){cell, request->hash, state};
            return decision;
        }
    }
}

struct limit_decision limit_table_take(const struct limit_table *table,
                                       const struct limit_request *request,
                                       struct limit_receipt *receipt)
{
    return take(table, request, receipt, &(struct limit_batch){.units = 0});
}

struct limit_decision limit_table_take_batch(const struct limit_table *table,
                                             const struct limit_request *request,
                                             struct limit_receipt *receipt,
                                             struct limit_batch *batch)
{
    return take(table, request, receipt, batch);
}

void limit_table_refund(const struct limit_receipt *receipt, const struct limit_policy *policy,
                        uint32_t cost)
{
    for (;;) {
        struct limit_cell seen = load(receipt->cell);
        if (!is_tag_of(seen.tag, receipt->hash) ||
            (policy->algorithm->rescale && seen.tag >> STAMP_SHIFT != policy->stamp) ||
            replace(receipt->cell, seen, seen.tag,
                    policy->algorithm->refund(policy, seen.state, cost, receipt->taken)))
            return;
    }
}

void limit_table_give_back(const struct limit_table *table, const struct limit_policy *policy,
                           uint64_t hash)
{
    struct limit_cell seen;
    const struct limit_receipt receipt = {find(bucket_of(table, hash), hash, &seen), hash, 0};
    if (receipt.cell)
        limit_table_refund(&receipt, policy, 1);
}

void limit_table_merge(const struct limit_table *table, const struct limit_request *request,
                       const struct limit_usage *usage)
{
    const struct limit_policy *policy = request->policy;
    for (;;) {
        struct limit_cell seen = {.bits = 0};
        struct limit_cell *cell =
            find_victim(table, bucket_of(table, request->hash), request, &seen);
        bool known = is_tag_of(seen.tag, request->hash);
        uint64_t before = known ? state_for(table, request, seen) : 0;
        uint64_t state = policy->algorithm->merge(policy, before, usage, request->now_ns);
        if (state == before)
            return;
        // A key that has nothing left is as worth keeping as one that this node has refused.
        struct limit_decision next;
        policy->algorithm->take(policy, state, 1, request->now_ns, &next);
        uint64_t tag = next.allowed ? tag_of(request) : tag_of(request) | TAG_REFUSED;
        if (known && policy->algorithm->weight(policy, before, request->now_ns) > 0)
            tag |= seen.tag & TAG_REFUSED;
        if (replace(cell, seen, tag, state))
            return;
    }
}

uint64_t limit_table_state(const struct limit_table *table, const struct limit_request *request)
{
    struct limit_cell seen;
    bool known = find(bucket_of(table, request->hash), request->hash, &seen) != NULL;
    return known ? state_for(table, request, seen) : 0;
}

void limit_table_reset(const struct limit_table *table, uint64_t hash)
{
    struct limit_cell seen;
    struct limit_cell *cell;
    // A busy key is back at once, so this stops after one success.
    do
        cell = find(bucket_of(table, hash), hash, &seen);
    while (cell && !replace(cell, seen, 0, 0));
}

// A saved table is its used cells, and then a record with an index of SAVED_END that has `quotas`
// and `changed_ns`.
#define SAVED_END UINT64_MAX

struct saved_cell {
    uint64_t index;
    uint64_t tag;
    uint64_t state;
};

bool limit_table_save(const struct limit_table *table, FILE *file)
{
    for (uint64_t i = 0; i < (uint64_t)table->bucket_count * BUCKET_CELLS; i++) {
        struct limit_cell cell = load(&table->cells[i]);
        const struct saved_cell saved = {i, cell.tag, cell.state};
        if (cell.tag != 0 && fwrite(&saved, sizeof(saved), 1, file) != 1)
            return false;
    }
    const struct saved_cell end = {SAVED_END, table->quotas, atomic_load(&table->changed_ns)};
    return fwrite(&end, sizeof(end), 1, file) == 1;
}

bool limit_table_load(struct limit_table *table, FILE *file)
{
    struct saved_cell saved = {0};
    while (fread(&saved, sizeof(saved), 1, file) == 1 && saved.index != SAVED_END) {
        if (!table)
            continue;
        if (saved.index >= (uint64_t)table->bucket_count * BUCKET_CELLS)
            return false;
        table->cells[saved.index] = (struct limit_cell){.tag = saved.tag, .state = saved.state};
    }
    if (table && saved.index == SAVED_END) {
        table->quotas = saved.tag;
        atomic_store(&table->changed_ns, saved.state);
    }
    return saved.index == SAVED_END;
}
