// What all files of the coordinator use: waiters, counted memory, and the table of names.
#include <stdlib.h>

#include "storage/kafka/groups/groups_priv.h"

#define BLOCK_SIZE_MIN 4096u

// Waiters

void group_waiter_hold(struct groups_waiter **at, struct groups_waiter *waiter)
{
    CHECK(!*at && !waiter->held);
    *at = waiter;
    waiter->held = at;
}

struct groups_waiter *group_waiter_release(struct groups_waiter **at)
{
    struct groups_waiter *waiter = *at;
    if (waiter)
        groups_cancel(waiter);
    return waiter;
}

void groups_cancel(struct groups_waiter *waiter)
{
    if (waiter->held)
        *waiter->held = NULL;
    waiter->held = NULL;
}

// Memory: each piece knows its size, so that all of it is counted.

struct piece {
    size_t size;
    _Alignas(16) uint8_t bytes[];
};

void *group_allocate(struct groups *groups, size_t size)
{
    size_t whole = sizeof(struct piece) + size;
    uint64_t used = groups->figures.memory_bytes + whole;
    bool fits = !groups->is_limited || used <= groups->options.memory_bytes_max;
    struct piece *piece = fits ? calloc(1, whole) : NULL;
    if (!piece) {
        groups->figures.memory_refused++;
        return NULL;
    }
    groups->figures.memory_bytes = used;
    piece->size = whole;
    return piece->bytes;
}

void group_free(struct groups *groups, const void *memory)
{
    if (!memory)
        return;
    struct piece *piece =
        (struct piece *)((uint8_t *)(uintptr_t)memory - offsetof(struct piece, bytes));
    groups->figures.memory_bytes -= piece->size;
    free(piece);
}

struct span group_copy(uint8_t **at, struct span bytes)
{
    if (!bytes.data)
        return bytes;
    struct span copy = span_of(*at, bytes.size);
    if (bytes.size > 0)
        memcpy(*at, bytes.data, bytes.size);
    *at += bytes.size;
    return copy;
}

bool group_text_set(struct groups *groups, struct span *text, struct span other)
{
    if (text->data && other.data && span_equal(*text, other))
        return true;
    uint8_t *at = other.data ? group_allocate(groups, other.size) : NULL;
    if (other.data && !at)
        return false;
    struct span copy = group_copy(&at, other);
    group_free(groups, text->data);
    *text = copy;
    return true;
}

struct group_block {
    struct group_block *before;
    size_t used, room;
    _Alignas(16) uint8_t bytes[];
};

void *group_arena_take(struct group_arena *arena, size_t count, size_t size)
{
    size_t bytes = (count * size + 7) & ~(size_t)7;
    struct group_block *block = arena->last;
    if (!arena->failed && (!block || block->room - block->used < bytes)) {
        size_t room = block ? 2 * block->room : BLOCK_SIZE_MIN;
        room = room < bytes ? bytes : room;
        block = group_allocate(arena->groups, sizeof(*block) + room);
        arena->failed = !block;
        if (block) {
            *block = (struct group_block){.before = arena->last, .room = room};
            arena->last = block;
        }
    }
    if (arena->failed)
        return NULL;
    void *taken = block->bytes + block->used;
    block->used += bytes;
    return taken;
}

struct span group_arena_copy(struct group_arena *arena, struct span bytes)
{
    uint8_t *at = group_arena_take(arena, bytes.size, 1);
    return at ? group_copy(&at, bytes) : (struct span){0};
}

void group_arena_free(struct group_arena *arena)
{
    struct group_arena freed = *arena; // which may lie in what is freed
    while (freed.last) {
        struct group_block *block = freed.last;
        freed.last = block->before;
        group_free(freed.groups, block);
    }
}

// Names: clients choose them, so they are hashed by a key that they do not know.

static struct group_name **name_bucket(const struct groups *groups, const void *owner,
                                       struct span text)
{
    struct siphash_key key = groups->options.key;
    key.k0 ^= (uintptr_t)owner;
    return &groups->names[siphash24(key, text.data, text.size) & groups->name_mask];
}

void group_name_add(struct groups *groups, struct group_name *name)
{
    struct group_name **bucket = name_bucket(groups, name->owner, name->text);
    name->next = *bucket;
    *bucket = name;
}

void group_name_remove(struct groups *groups, struct group_name *name)
{
    LINK_FIND_AND_REMOVE(name, name_bucket(groups, name->owner, name->text));
}

struct group_name *group_name_find(const struct groups *groups, const void *owner, struct span text)
{
    struct group_name *name = *name_bucket(groups, owner, text);
    while (name && (name->owner != owner || !span_equal(name->text, text)))
        name = name->next;
    return name;
}
