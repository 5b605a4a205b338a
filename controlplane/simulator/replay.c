// Replays a workload through an eviction policy, with the calls that the cache makes.
#include <stdlib.h>

#include "controlplane/simulator/simulator.h"

struct entry {
    struct cache_node node; // first
    bool stored;
};

static void replay(const struct workload *workload, struct cache_policy *policy,
                   struct entry *entries, struct simulation *result)
{
    uint64_t used = 0;
    for (uint32_t i = 0; i < workload->request_count; i++) {
        uint32_t object = workload->requests[i], size = workload_size(workload, object);
        struct entry *entry = &entries[object];
        simulation_count(result, size, entry->stored);
        if (entry->stored)
            cache_policy_hit(policy, &entry->node);
        if (entry->stored || size > policy->capacity)
            continue;
        while (used + size > policy->capacity) {
            struct entry *victim = (struct entry *)cache_policy_evict(policy);
            victim->stored = false;
            used -= victim->node.size;
        }
        cache_policy_insert(policy, &entry->node, workload->objects[object].key, size);
        entry->stored = true;
        used += size;
    }
}

enum error simulate_policy(const struct workload *workload, enum cache_policy_kind kind,
                           uint64_t capacity, struct simulation *result)
{
    // More than the working set evicts nothing either, and would only enlarge the policy's tables.
    uint64_t working_set = workload_working_set(workload);
    capacity = MIN(capacity, working_set);
    size_t size = cache_policy_size(kind, capacity);
    void *memory = aligned_alloc(_Alignof(struct cache_policy), size);
    struct entry *entries = calloc(workload->object_count + 1, sizeof(*entries));
    enum error error = memory && entries ? ERROR_NONE : ERROR_NO_MEMORY;
    *result = (struct simulation){0};
    if (!error)
        replay(workload, cache_policy_init(memset(memory, 0, size), kind, capacity), entries,
               result);
    free(entries);
    free(memory);
    return error;
}
