// Adaptive replacement (Megiddo and Modha, "ARC: a self-tuning, low overhead replacement cache",
// 2003). One LRU list holds objects that were used once, and another those that were used again.
// Each has a ghost queue, and a miss that a ghost queue remembers enlarges that list's share.
//
// As in CAR (Bansal and Modha, 2004), an object changes lists when it would be evicted, not at the
// hit. Shares are in bytes, because objects differ in size.
#include "base/eviction/policy_priv.h"
#include "base/number.h"

enum {
    RECENT,
    FREQUENT
};

struct arc {
    struct cache_policy policy;
    struct rank_queue lists[2];
    struct ghost ghosts[2];
    uint64_t recent_target; // bytes
};

static void init(struct cache_policy *policy, void *tables, uint32_t slots)
{
    struct arc *self = (struct arc *)policy;
    for (size_t list = RECENT; list <= FREQUENT; list++) {
        rank_queue_init(&self->lists[list]);
        self->ghosts[list].slots = (struct ghost_slot *)tables + list * slots;
        self->ghosts[list].slot_count = slots;
    }
}

// A list and its ghost queue together are as long as the cache.
static uint64_t ghost_length(const struct cache_policy *policy, uint8_t list)
{
    double share = (double)policy->bytes[list] / (double)(policy_bytes(policy) + 1);
    return 1 + (uint64_t)((double)policy->count * (1 - share));
}

// A hit in the shorter ghost queue is the stronger signal.
static uint64_t adaptation(const struct cache_node *node, uint64_t length, uint64_t other_length)
{
    return node->size * (other_length > length ? other_length / length : 1);
}

static void insert(struct cache_policy *policy, struct cache_node *node)
{
    struct arc *self = (struct arc *)policy;
    uint64_t recent = ghost_length(policy, RECENT), frequent = ghost_length(policy, FREQUENT);
    uint8_t list = FREQUENT;
    if (ghost_take(&self->ghosts[RECENT], node->hash, recent)) {
        uint64_t target = self->recent_target + adaptation(node, recent, frequent);
        self->recent_target = MIN(target, policy->capacity);
    } else if (ghost_take(&self->ghosts[FREQUENT], node->hash, frequent)) {
        uint64_t step = adaptation(node, frequent, recent);
        self->recent_target -= MIN(step, self->recent_target);
    } else {
        list = RECENT;
    }
    lru_push(policy, &self->lists[list], list, node);
}

static struct cache_node *select_victim(struct cache_policy *policy)
{
    struct arc *self = (struct arc *)policy;
    for (uint32_t moves = 0;; moves++) {
        bool recent = policy->bytes[RECENT] > self->recent_target || policy->bytes[FREQUENT] == 0;
        struct cache_node *node = recent ? rank_queue_first(&self->lists[RECENT])
                                         : lru_first(policy, &self->lists[FREQUENT], &moves);
        if (!recent || node_hits(node) == 0 || moves >= POLICY_MOVES_MAX) {
            ghost_add(&self->ghosts[node->queue], node->hash);
            return node;
        }
        node_unlink(policy, node);
        lru_push(policy, &self->lists[FREQUENT], FREQUENT, node);
    }
}

const struct cache_policy_ops policy_arc = {
    .state_size = sizeof(struct arc),
    .tables = 2,
    .init = init,
    .insert = insert,
    .select = select_victim,
};
