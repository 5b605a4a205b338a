// How much of the log's memory answers keep from others: they are sent from there, as slowly as
// their consumers take them. Many may have the same of it, which counts once.
#include <stdlib.h>

#include "storage/kafka/data/data_priv.h"

#define CHUNK (256u << 10) // of some of a run of small batches, all is kept
#define SHARE 4u           // of the memory answers may keep one part of so many
#define PART  8u           // and each of them, one of so many of what is left of that

struct lending {
    const uint8_t *memory; // the log's
    uint32_t chunks, chunks_max;
    bool is_over; // it is freed with the last answer
    uint32_t uses[];
};

enum error lending_create(struct span memory, struct lending **lending)
{
    size_t chunks = memory.size / CHUNK + 1;
    struct lending *made = calloc(1, sizeof(*made) + chunks * sizeof(made->uses[0]));
    if (!made)
        return ERROR_NO_MEMORY;
    made->memory = memory.data;
    made->chunks_max = (uint32_t)(chunks / SHARE);
    *lending = made;
    return ERROR_NONE;
}

static void may_free(struct lending *lending)
{
    if (lending->is_over && lending->chunks == 0)
        free(lending);
}

void lending_leave(struct lending *lending)
{
    lending->is_over = true;
    may_free(lending);
}

uint32_t lending_most(const struct lending *lending)
{
    uint32_t left =
        lending->chunks < lending->chunks_max ? lending->chunks_max - lending->chunks : 0;
    uint64_t most = (left / PART + 1) * (uint64_t)CHUNK;
    return most < INT32_MAX ? (uint32_t)most : INT32_MAX;
}

bool lending_is_scarce(const struct lending *lending)
{
    return lending->chunks > lending->chunks_max / 2;
}

// Of all memory that a read has: 1 use more, or -1.
static void count(struct lending *lending, const struct store_read *read, int32_t by)
{
    for (uint32_t i = 0; i < read->count; i++) {
        size_t from = (size_t)(read->pieces[i].data - lending->memory);
        size_t last = from + read->pieces[i].size - 1;
        for (size_t chunk = from / CHUNK; chunk <= last / CHUNK; chunk++) {
            uint32_t *uses = &lending->uses[chunk];
            lending->chunks -= *uses > 0;
            *uses += (uint32_t)by;
            lending->chunks += *uses > 0;
        }
    }
}

bool lending_begin(struct lending *lending, struct store_read *read)
{
    uint32_t before = lending->chunks;
    count(lending, read, 1);
    if (before == 0 || lending->chunks == before || lending->chunks <= lending->chunks_max)
        return true;
    lending_end(lending, read);
    return false;
}

void lending_end(struct lending *lending, struct store_read *read)
{
    if (read->count == 0)
        return;
    count(lending, read, -1);
    partition_read_end(read);
    may_free(lending);
}
