// Least frequently used with dynamic ageing (LFU-DA: Arlitt, Cherkasova, Dilley, Friedrich and Jin,
// "Evaluating content management techniques for Web proxy caches", 2000). An object's rank is its
// frequency plus the rank of the last victim. New objects therefore overtake those that were
// popular long ago.
#include "base/eviction/policy_priv.h"
#include "base/number.h"

#define FREQUENCY_MAX (RANKS - 2U)

struct lfu {
    struct cache_policy policy;
    struct rank_queue ranked; // its lowest rank is that of the last victim
};

static void init(struct cache_policy *policy, void *tables, uint32_t slots)
{
    rank_queue_init(&((struct lfu *)policy)->ranked);
}

static void insert(struct cache_policy *policy, struct cache_node *node)
{
    struct rank_queue *ranked = &((struct lfu *)policy)->ranked;
    rank_queue_push(policy, ranked, 0, node, ranked->lowest + 1 + node->frequency);
}

static struct cache_node *select_victim(struct cache_policy *policy)
{
    for (uint32_t moves = 0;; moves++) {
        struct cache_node *node = rank_queue_first(&((struct lfu *)policy)->ranked);
        uint32_t hits = node_hits(node), frequency = node->frequency + hits;
        if (hits == 0 || moves == POLICY_MOVES_MAX)
            return node;
        node->frequency = (uint8_t)MIN(frequency, FREQUENCY_MAX);
        node_set_hits(node, 0);
        node_unlink(policy, node);
        insert(policy, node);
    }
}

const struct cache_policy_ops policy_lfu = {
    .state_size = sizeof(struct lfu),
    .init = init,
    .insert = insert,
    .select = select_victim,
};
