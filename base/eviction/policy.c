// The calls that all policies share, and their logical clock.
#include "base/check.h"
#include "base/eviction/policy_priv.h"

// The clock ticks this often while the cache's capacity is inserted once.
#define TICKS_PER_CAPACITY 64U
#define BYTES_PER_SLOT     2048U
#define SLOTS_MIN          128U
#define SLOTS_MAX          (1U << 28)

static const struct cache_policy_ops *const policies[CACHE_POLICY_KINDS] = {
    [CACHE_POLICY_S3_FIFO] = &policy_s3_fifo,
    [CACHE_POLICY_LRU] = &policy_lru,
    [CACHE_POLICY_LFU] = &policy_lfu,
    [CACHE_POLICY_ARC] = &policy_arc,
    [CACHE_POLICY_W_TINYLFU] = &policy_w_tinylfu,
};

const char *cache_policy_name(enum cache_policy_kind kind)
{
#define NAME(kind, name) [kind] = (name),
    static const char *const names[] = {CACHE_POLICY_LIST(NAME)};
#undef NAME
    CHECK(kind < CACHE_POLICY_KINDS);
    return names[kind];
}

static uint32_t table_slots(uint64_t capacity)
{
    uint64_t slots = capacity / BYTES_PER_SLOT;
    if (slots < SLOTS_MIN)
        return SLOTS_MIN;
    return slots > SLOTS_MAX ? SLOTS_MAX : (uint32_t)slots & ~7U;
}

size_t cache_policy_size(enum cache_policy_kind kind, uint64_t capacity)
{
    CHECK(kind < CACHE_POLICY_KINDS);
    return policies[kind]->state_size + (size_t)policies[kind]->tables * table_slots(capacity) * 8;
}

struct cache_policy *cache_policy_init(void *memory, enum cache_policy_kind kind, uint64_t capacity)
{
    CHECK(kind < CACHE_POLICY_KINDS && (uintptr_t)memory % _Alignof(struct cache_policy) == 0);
    struct cache_policy *policy = memory;
    policy->ops = policies[kind];
    policy->capacity = capacity;
    policy->ops->init(policy, (uint8_t *)memory + policy->ops->state_size, table_slots(capacity));
    return policy;
}

// A size counts as at least 1, so that a queue without bytes is empty.
static uint32_t node_size(uint64_t size)
{
    if (size == 0)
        return 1;
    return size < UINT32_MAX ? (uint32_t)size : UINT32_MAX;
}

void cache_policy_insert(struct cache_policy *policy, struct cache_node *node, uint64_t hash,
                         uint64_t size)
{
    node->size = node_size(size);
    // The multiplication mixes in all bits: those that chose the caller's shard are all the same.
    node->hash = (uint32_t)(hash * 0x9e3779b97f4a7c15ULL >> 32);
    node->frequency = 0;
    node_set_hits(node, 0);
    atomic_store_explicit(&node->used_tick, policy_tick(policy), memory_order_relaxed);
    policy->ops->insert(policy, node);
    policy->count++;
    policy->tick_bytes += node->size;
    if (policy->tick_bytes >= policy->capacity / TICKS_PER_CAPACITY) {
        policy->tick_bytes = 0;
        atomic_store_explicit(&policy->tick, policy_tick(policy) + 1, memory_order_relaxed);
    }
}

void cache_policy_remove(struct cache_policy *policy, struct cache_node *node)
{
    CHECK(policy->count > 0);
    node_unlink(policy, node);
    policy->count--;
}

struct cache_node *cache_policy_evict(struct cache_policy *policy)
{
    if (policy->count == 0)
        return NULL;
    struct cache_node *victim = policy->ops->select(policy);
    cache_policy_remove(policy, victim);
    return victim;
}

// Every policy has its new objects in queue 0, and gives those up most readily.
uint64_t cache_policy_pressure(const struct cache_policy *policy)
{
    return policy_bytes(policy) + 8 * policy->bytes[0];
}

void cache_policy_replace(struct cache_policy *policy, struct cache_node *old,
                          struct cache_node *node, uint64_t size)
{
    node->size = node_size(size);
    node->hash = old->hash;
    node->frequency = old->frequency;
    node_set_hits(node, node_hits(old));
    atomic_store_explicit(&node->used_tick, node_used_tick(old), memory_order_relaxed);
    fifo_push(policy, &old->link, old->queue, node); // links it just before `old`
    node_unlink(policy, old);
}
