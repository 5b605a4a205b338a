// Eviction policies. A policy orders the objects of one cache, or of one shard, and names the next
// victim. It allocates nothing: each object embeds a node, and the caller supplies the rest.
//
// cache_policy_hit() may run on any thread without a lock. It only marks the node, and the policy
// acts on the mark when it next looks for a victim. The caller serializes all other calls.
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

// X(enumerator, name)
#define CACHE_POLICY_LIST(X)           \
    X(CACHE_POLICY_S3_FIFO, "s3-fifo") \
    X(CACHE_POLICY_LRU, "lru")         \
    X(CACHE_POLICY_LFU, "lfu")         \
    X(CACHE_POLICY_ARC, "arc")         \
    X(CACHE_POLICY_W_TINYLFU, "w-tinylfu")

enum cache_policy_kind {
#define CACHE_POLICY_ENUMERATOR(kind, name) kind,
    CACHE_POLICY_LIST(CACHE_POLICY_ENUMERATOR)
#undef CACHE_POLICY_ENUMERATOR
    CACHE_POLICY_KINDS
};

#define CACHE_POLICY_HITS_MAX 15u
#define CACHE_POLICY_QUEUES   3u

struct cache_link {
    struct cache_link *previous, *next;
};

// Embedded in an object. All fields belong to the policy.
struct cache_node {
    struct cache_link link; // first
    uint32_t size;          // bytes
    uint32_t hash;
    _Atomic uint32_t used_tick; // of the last hit; writers: all threads
    _Atomic uint8_t hits;       // since the policy last looked; writers: all threads
    uint8_t queue;
    uint8_t frequency; // LFU: the hits that the policy has seen
};

struct cache_policy {
    // A coarse logical clock. It has a cache line of its own, because hits read it.
    _Alignas(64) _Atomic uint32_t tick;
    _Alignas(64) const struct cache_policy_ops *ops;
    uint64_t capacity;                   // bytes
    uint64_t tick_bytes;                 // inserted during this tick
    uint64_t bytes[CACHE_POLICY_QUEUES]; // of the objects in each queue
    uint64_t count;                      // objects in all queues
};

const char *cache_policy_name(enum cache_policy_kind kind);

// Returns the memory that a policy needs for a cache of `capacity` bytes: a multiple of 64, at most
// 8 KiB plus 0.8 % of the capacity.
size_t cache_policy_size(enum cache_policy_kind kind, uint64_t capacity);

// `memory` is cache_policy_size() zeroed bytes, aligned to 64. There is nothing to undo. The policy
// sizes its queues by `capacity`, but only the caller decides when to evict.
struct cache_policy *cache_policy_init(void *memory, enum cache_policy_kind kind,
                                       uint64_t capacity);

// Adds an object of `size` bytes. `hash` is of its key: the policy remembers evicted keys by it.
void cache_policy_insert(struct cache_policy *policy, struct cache_node *node, uint64_t hash,
                         uint64_t size);

// Removes the next victim and returns it, or NULL if there is no object. The work is bounded.
struct cache_node *cache_policy_evict(struct cache_policy *policy);

// Returns a rank among the policies of equal shards: the highest should name the next victim.
uint64_t cache_policy_pressure(const struct cache_policy *policy);

// Removes an object that is not a victim, such as a purged one.
void cache_policy_remove(struct cache_policy *policy, struct cache_node *node);

// Removes `old`, and gives its place and its history to `node`, a new version of `size` bytes.
void cache_policy_replace(struct cache_policy *policy, struct cache_node *old,
                          struct cache_node *node, uint64_t size);

// Records a hit. Concurrent hits may count as one. A hot node is only read, so that its cache line
// stays shared. The node may have been removed, as long as its memory is valid.
static inline void cache_policy_hit(const struct cache_policy *policy, struct cache_node *node)
{
    uint32_t tick = atomic_load_explicit(&policy->tick, memory_order_relaxed);
    uint8_t hits = atomic_load_explicit(&node->hits, memory_order_relaxed);
    if (hits < CACHE_POLICY_HITS_MAX)
        atomic_store_explicit(&node->hits, (uint8_t)(hits + 1), memory_order_relaxed);
    if (atomic_load_explicit(&node->used_tick, memory_order_relaxed) != tick)
        atomic_store_explicit(&node->used_tick, tick, memory_order_relaxed);
}
