#include "storage/log/maintenance/keys.h"

#include <stdlib.h>

#include "base/hash/random.h"
#include "base/hash/siphash.h"
#include "base/os/pages.h"

struct slot {
    uint64_t hash, other; // the first is 0: it is free
    uint64_t offset;
};

struct keys {
    struct siphash_key secrets[2];
    struct slot *slots; // owned
    uint64_t room, count;
};

enum error keys_create(uint64_t size, struct keys **keys)
{
    struct keys *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->room = size / sizeof(struct slot);
    random_os_bytes(made->secrets, sizeof(made->secrets));
    enum error error = pages_map(made->room * sizeof(struct slot), (void **)&made->slots);
    if (error) {
        free(made);
        return error;
    }
    *keys = made;
    return ERROR_NONE;
}

void keys_destroy(struct keys *keys)
{
    if (keys)
        pages_unmap(keys->slots, keys->room * sizeof(struct slot));
    free(keys);
}

static struct slot *find(const struct keys *keys, struct span key, struct slot *wanted)
{
    wanted->hash = siphash24(keys->secrets[0], key.data, key.size) | 1;
    wanted->other = siphash24(keys->secrets[1], key.data, key.size);
    uint64_t at = (wanted->hash >> 1) % keys->room;
    while (keys->slots[at].hash != 0 &&
           (keys->slots[at].hash != wanted->hash || keys->slots[at].other != wanted->other))
        at = (at + 1) % keys->room;
    return &keys->slots[at];
}

bool keys_add(struct keys *keys, struct span key, uint64_t offset)
{
    struct slot wanted;
    struct slot *slot = find(keys, key, &wanted);
    if (slot->hash == 0) {
        if (keys->count >= keys->room / 4 * 3)
            return false;
        keys->count++;
    }
    wanted.offset = offset;
    *slot = wanted;
    return true;
}

bool keys_has_later(const struct keys *keys, struct span key, uint64_t offset)
{
    struct slot wanted;
    const struct slot *slot = find(keys, key, &wanted);
    return slot->hash != 0 && slot->offset > offset;
}
