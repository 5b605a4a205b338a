#include "storage/record/batch_walk.h"

#include "storage/record/batch_priv.h"

static struct span rest_of(const struct batch_walk *walk, size_t at)
{
    return span_of(walk->range.data + at, walk->range.size - at);
}

static enum batch_verdict read_at(const struct batch_walk *walk, size_t at, struct batch *batch)
{
    struct cursor cursor = cursor_of(rest_of(walk, at)), head = cursor;
    // Before its CRC is computed or more is read for it.
    const uint8_t *bytes = cursor_take(&head, BATCH_AT_LEADER_EPOCH);
    if (bytes && load_be32(bytes + BATCH_AT_LENGTH) > walk->batch_size_max - BATCH_AT_LEADER_EPOCH)
        return BATCH_BAD_LENGTH;
    return batch_read(&cursor, batch);
}

static size_t next_block(const struct batch_walk *walk, size_t at)
{
    size_t block = (at / BATCH_BLOCK_SIZE + 1) * BATCH_BLOCK_SIZE;
    return block < walk->range.size ? block : walk->range.size;
}

// The next block if there are only zeros before it, else `at`.
static size_t skip_zeros(const struct batch_walk *walk, size_t at)
{
    if (at == walk->range.size)
        return at;
    size_t block = next_block(walk, at);
    return span_is_zero(span_of(walk->range.data + at, block - at)) ? block : at;
}

// Whether the walk can go on here: there is a batch, or what may be one when more of it is read.
static bool may_hold(const struct batch_walk *walk, size_t at)
{
    struct batch batch;
    enum batch_verdict verdict = read_at(walk, at, &batch);
    return verdict == BATCH_OK || verdict == BATCH_END || (verdict == BATCH_CUT && walk->more);
}

static size_t find_block(const struct batch_walk *walk)
{
    size_t block = next_block(walk, walk->at);
    while (!may_hold(walk, block))
        block = next_block(walk, block);
    return block;
}

static size_t find_after_rot(const struct batch_walk *walk)
{
    // Most of a batch are its records: mostly it is they that rot, and its length is right.
    struct batch batch;
    size_t end = walk->at;
    for (size_t next; !may_hold(walk, end); end = next) {
        if (read_at(walk, end, &batch) == BATCH_BAD_CRC)
            next = end + batch_size_at(walk->range.data + end);
        else if ((next = skip_zeros(walk, end)) == end)
            return find_block(walk);
    }
    return end;
}

enum batch_walk_step batch_walk_next(struct batch_walk *walk)
{
    for (;;) {
        walk->why = read_at(walk, walk->at, &walk->batch);
        if (walk->why == BATCH_END)
            return BATCH_WALK_END;
        if (walk->why == BATCH_OK) {
            walk->at += walk->batch.bytes.size;
            return BATCH_WALK_FOUND;
        }
        if (walk->why == BATCH_CUT && walk->more)
            return BATCH_WALK_CUT;
        // Only now: a small base offset begins with zeros, too, and a block may end within it.
        size_t block = skip_zeros(walk, walk->at);
        if (block == walk->at)
            break;
        walk->at = block;
    }
    size_t end = find_after_rot(walk);
    walk->rot = span_of(walk->range.data + walk->at, end - walk->at);
    walk->at = end;
    return BATCH_WALK_ROT;
}
