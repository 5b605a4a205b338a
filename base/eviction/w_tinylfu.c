// W-TinyLFU (Einziger, Friedman and Manes, "TinyLFU: a highly efficient cache admission policy",
// 2017). New objects enter a small LRU window. One that leaves it replaces the victim of the main
// segmented LRU only if its key is more frequent. A count-min sketch estimates the frequencies.
#include "base/eviction/policy_priv.h"
#include "base/number.h"

#define WINDOW_PERCENT    1U
#define PROTECTED_PERCENT 80U
#define SKETCH_ROWS       4U
#define COUNTER_MAX       15U
// All counters are halved once per this many uses of each object. The paper has 10, but it counts
// every hit; this policy sees only the hits of the objects that it visits.
#define SAMPLE_FACTOR 4U

enum {
    WINDOW,
    PROBATION,
    PROTECTED
};

struct w_tinylfu {
    struct cache_policy policy;
    struct rank_queue lists[3];
    uint8_t *counters; // borrowed
    uint32_t counter_count;
    uint32_t halve_next;   // the counter that ages next
    uint64_t halve_credit; // counters that are due, times the sample size
};

static void init(struct cache_policy *policy, void *tables, uint32_t slots)
{
    struct w_tinylfu *self = (struct w_tinylfu *)policy;
    for (size_t list = WINDOW; list <= PROTECTED; list++)
        rank_queue_init(&self->lists[list]);
    self->counters = tables;
    self->counter_count = slots * 8;
}

static uint8_t *counter_of(const struct w_tinylfu *self, uint32_t hash, uint32_t row)
{
    static const uint32_t multipliers[SKETCH_ROWS] = {1, 0x85ebca6b, 0xc2b2ae35, 0x27d4eb2f};
    uint32_t mixed = hash * multipliers[row];
    return &self->counters[(uint64_t)mixed * self->counter_count >> 32];
}

// Halves the counters a few at a time, so that no call walks the whole sketch.
static void age_sketch(struct w_tinylfu *self, uint32_t uses)
{
    uint64_t sample = SAMPLE_FACTOR * (self->policy.count + 1);
    self->halve_credit += (uint64_t)uses * self->counter_count;
    uint64_t due = self->halve_credit / sample;
    self->halve_credit %= sample;
    for (uint32_t i = 0; i < due && i < POLICY_MOVES_MAX; i++) {
        self->counters[self->halve_next] /= 2;
        self->halve_next = self->halve_next + 1 < self->counter_count ? self->halve_next + 1 : 0;
    }
}

// Counts `uses` of a key, and returns its estimated frequency.
static uint32_t count_uses(struct w_tinylfu *self, uint32_t hash, uint32_t uses)
{
    uint32_t frequency = COUNTER_MAX;
    for (uint32_t row = 0; row < SKETCH_ROWS; row++) {
        uint8_t *counter = counter_of(self, hash, row);
        *counter = (uint8_t)MIN(*counter + uses, COUNTER_MAX);
        frequency = MIN(*counter, frequency);
    }
    age_sketch(self, uses);
    return frequency;
}

// Moves the node's hits into the sketch, and returns its estimated frequency.
static uint32_t collect_hits(struct w_tinylfu *self, struct cache_node *node)
{
    uint32_t hits = node_hits(node);
    node_set_hits(node, 0);
    return count_uses(self, node->hash, hits);
}

// The node becomes the most recent of another list.
static void move_to(struct w_tinylfu *self, struct cache_node *node, uint8_t list)
{
    collect_hits(self, node);
    node_unlink(&self->policy, node);
    rank_queue_push(&self->policy, &self->lists[list], list, node, policy_tick(&self->policy));
}

static void insert(struct cache_policy *policy, struct cache_node *node)
{
    struct w_tinylfu *self = (struct w_tinylfu *)policy;
    // Evictions keep the window small. It overflows only while the cache has free memory, and then
    // its objects need not compete.
    uint64_t window_max = policy->capacity * WINDOW_PERCENT / 100;
    for (uint32_t moves = 0; policy->bytes[WINDOW] > window_max && moves < POLICY_MOVES_MAX;
         moves++)
        move_to(self, lru_first(policy, &self->lists[WINDOW], &moves), PROBATION);
    count_uses(self, node->hash, 1);
    lru_push(policy, &self->lists[WINDOW], WINDOW, node);
}

// Returns the victim of the segmented LRU, which must not be empty.
static struct cache_node *main_victim(struct w_tinylfu *self, uint32_t *moves)
{
    struct cache_policy *policy = &self->policy;
    for (;; ++*moves) {
        bool demote = policy->bytes[PROTECTED] * 100 > policy_bytes(policy) * PROTECTED_PERCENT;
        if (policy->bytes[PROBATION] == 0 || (demote && *moves < POLICY_MOVES_MAX))
            move_to(self, lru_first(policy, &self->lists[PROTECTED], moves), PROBATION);
        struct cache_node *node = rank_queue_first(&self->lists[PROBATION]);
        if (node_hits(node) == 0 || *moves >= POLICY_MOVES_MAX)
            return node;
        move_to(self, node, PROTECTED);
    }
}

static struct cache_node *select_victim(struct cache_policy *policy)
{
    struct w_tinylfu *self = (struct w_tinylfu *)policy;
    uint32_t moves = 0;
    if (policy->bytes[WINDOW] == policy_bytes(policy))
        return lru_first(policy, &self->lists[WINDOW], &moves);
    struct cache_node *victim = main_victim(self, &moves);
    if (policy->bytes[WINDOW] <= policy->capacity * WINDOW_PERCENT / 100)
        return victim;
    struct cache_node *candidate = lru_first(policy, &self->lists[WINDOW], &moves);
    uint32_t frequency = collect_hits(self, candidate);
    if (frequency <= collect_hits(self, victim))
        return candidate;
    move_to(self, candidate, PROBATION);
    return victim;
}

const struct cache_policy_ops policy_w_tinylfu = {
    .state_size = sizeof(struct w_tinylfu),
    .tables = 1,
    .init = init,
    .insert = insert,
    .select = select_victim,
};
