#include "base/containers/pool.h"

#include <stdbool.h>
#include <stdlib.h>

#include "base/os/pages.h"

enum error pool_init_huge(struct pool *pool, uint32_t capacity, size_t object_size)
{
    CHECK(capacity > 0 && object_size > 0);
    if (capacity == UINT32_MAX || object_size > UINT32_MAX - POOL_OBJECT_UNIT)
        return ERROR_TOO_LARGE;
    size_t rounded = (object_size + POOL_OBJECT_UNIT - 1) & ~(size_t)(POOL_OBJECT_UNIT - 1);
    struct pool made = {.object_size = (uint32_t)rounded, .capacity = capacity};
    void *objects;
    enum error error = pages_map(pool_bytes(&made), &objects);
    if (error)
        return error;
    made.objects = objects;
    *pool = made;
    return ERROR_NONE;
}

enum error pool_init(struct pool *pool, uint32_t capacity, size_t object_size)
{
    enum error error = pool_init_huge(pool, capacity, object_size);
    if (!error)
        pages_keep_small(pool->objects, pool_bytes(pool));
    return error;
}

void pool_fini(struct pool *pool)
{
    pages_unmap(pool->objects, pool_bytes(pool));
    *pool = (struct pool){.objects = NULL};
}

void pool_trim(struct pool *pool)
{
    bool *is_free = pool->used < pool->touched ? calloc((size_t)pool->touched + 1, 1) : NULL;
    if (!is_free)
        return;
    for (uint32_t index = pool->free_head; index != POOL_NONE;
         index = *(const uint32_t *)pool_at(pool, index))
        is_free[index] = true;
    size_t touched_bytes = ((size_t)pool->touched + 1) * pool->object_size;
    while (is_free[pool->touched])
        pool->touched--;
    pool->free_head = POOL_NONE;
    for (uint32_t index = pool->touched; index > 0; index--) {
        if (!is_free[index])
            continue;
        *(uint32_t *)pool_at(pool, index) = pool->free_head;
        pool->free_head = index;
    }
    free(is_free);
    size_t kept_bytes = ((size_t)pool->touched + 1) * pool->object_size;
    pages_discard(pool->objects, kept_bytes, touched_bytes);
}
