// Builds the circles of ring_priv.h.
#include <stdlib.h>

#include "base/balance/ring_priv.h"

void circle_draw(struct point *points, uint32_t count, struct point model, uint64_t id,
                 struct siphash_key key)
{
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t words[] = {id, i};
        model.place = (uint32_t)(siphash13_words(key, words, 2) >> 32);
        points[i] = model;
    }
}

static bool comes_before(const struct point *a, const struct point *b)
{
    return a->place != b->place ? a->place < b->place : a->owner < b->owner;
}

// Sorts points by place, and fills in sectors. Places are as even as a keyed hash, and there are as
// many sectors as points or more: so once each point is in its sector, hardly any has to pass
// another.
static void put_in_order(struct circle *circle, const struct point *drawn)
{
    uint32_t sectors = 1u << (32 - circle->shift);
    for (uint32_t i = 0; i < circle->count; i++)
        circle->sectors[drawn[i].place >> circle->shift]++;
    uint32_t end = 0;
    for (uint32_t sector = 0; sector < sectors; sector++) {
        end += circle->sectors[sector];
        circle->sectors[sector] = end;
    }
    // From its end on a sector is filled down to its first point.
    for (uint32_t i = 0; i < circle->count; i++)
        circle->points[--circle->sectors[drawn[i].place >> circle->shift]] = drawn[i];
    for (uint32_t i = 1; i < circle->count; i++) {
        struct point point = circle->points[i];
        uint32_t at = i;
        for (; at > 0 && comes_before(&point, &circle->points[at - 1]); at--)
            circle->points[at] = circle->points[at - 1];
        circle->points[at] = point;
    }
}

enum error circle_init(struct circle *circle, const struct point *drawn)
{
    uint32_t bits = 1;
    while (1u << bits < circle->count)
        bits++;
    circle->shift = 32 - bits;
    circle->sectors = calloc((size_t)1 << bits, sizeof(*circle->sectors));
    circle->points = calloc(circle->count + 1u, sizeof(*circle->points));
    if (!circle->sectors || !circle->points)
        return ERROR_NO_MEMORY;
    put_in_order(circle, drawn);
    return ERROR_NONE;
}

void circle_fini(struct circle *circle)
{
    free(circle->sectors);
    free(circle->points);
}
