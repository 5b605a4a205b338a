#include "dataplane/limit/top.h"

#include <stdlib.h>

#define OWNER_WRITING UINT64_C(2)

static struct limit_top_slot *slot_of(struct limit_top *top, uint64_t hash)
{
    return &top->slots[(hash >> 8) % LIMIT_TOP_SLOTS];
}

bool limit_top_add(struct limit_top *top, uint64_t hash, uint32_t count)
{
    struct limit_top_slot *slot = slot_of(top, hash);
    uint64_t owner = atomic_load(&slot->owner);
    if (owner == (hash | 1)) {
        atomic_fetch_add(&slot->votes, count);
        return false;
    }
    if (owner == OWNER_WRITING || atomic_fetch_sub(&slot->votes, count) > count)
        return false;
    if (!atomic_compare_exchange_strong(&slot->owner, &owner, OWNER_WRITING))
        return false;
    atomic_store(&slot->votes, count);
    return true;
}

void limit_top_name(struct limit_top *top, uint64_t hash,
                    const char text[static LIMIT_TOP_TEXT_SIZE])
{
    struct limit_top_slot *slot = slot_of(top, hash);
    for (uint32_t i = 0; i == 0 || (i < LIMIT_TOP_TEXT_SIZE && text[i - 1]); i++)
        atomic_store_explicit(&slot->text[i], text[i], memory_order_release);
    atomic_store(&slot->owner, hash | 1);
}

static int by_count(const void *one, const void *other)
{
    const struct limit_top_key *a = one;
    const struct limit_top_key *b = other;
    return (a->count < b->count) - (a->count > b->count);
}

uint32_t limit_top_read(const struct limit_top *top,
                        struct limit_top_key keys[static LIMIT_TOP_SLOTS])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < LIMIT_TOP_SLOTS; i++) {
        const struct limit_top_slot *slot = &top->slots[i];
        uint64_t owner = atomic_load(&slot->owner);
        int64_t votes = atomic_load(&slot->votes);
        keys[count] = (struct limit_top_key){.count = (uint64_t)votes};
        for (uint32_t j = 0; j < LIMIT_TOP_TEXT_SIZE - 1; j++)
            keys[count].text[j] = atomic_load(&slot->text[j]);
        count += (owner & 1) && votes > 0 && owner == atomic_load(&slot->owner);
    }
    qsort(keys, count, sizeof(*keys), by_count);
    return count;
}
