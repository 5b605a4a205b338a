#include "storage/log/partitions/arena.h"

#include "base/os/pages.h"

enum error extents_init(struct arena *arena, uint64_t size, void (*forget)(struct extent *extent))
{
    *arena = (struct arena){.pages = (uint32_t)(size / ARENA_PAGE), .forget = forget};
    CHECK(arena->pages > 0);
    enum error error = pages_map((size_t)arena->pages * ARENA_PAGE, (void **)&arena->memory);
    if (!error)
        error = pages_map(arena->pages * sizeof(struct extent), (void **)&arena->extents);
    if (error)
        extents_fini(arena);
    return error;
}

void extents_fini(struct arena *arena)
{
    pages_unmap(arena->memory, (size_t)arena->pages * ARENA_PAGE);
    pages_unmap(arena->extents, arena->pages * sizeof(struct extent));
    *arena = (struct arena){.pages = 0};
}

// Makes room at the hand, and moves it on: pages that are free now, or 0 where they are in use.
static uint32_t free_at_hand(struct arena *arena)
{
    struct extent *extent = &arena->extents[arena->hand];
    uint32_t pages = extent->pages ? extent->pages : 1;
    arena->hand += pages;
    if (extent->uses > 0)
        return 0;
    if (extent->partition)
        arena->forget(extent);
    extent->pages = 0;
    return pages;
}

struct extent *extents_take(struct arena *arena, uint32_t size)
{
    uint32_t wanted = (size + ARENA_PAGE - 1) / ARENA_PAGE, found = 0;
    // Once round, and on to where a run that began before the hand ends.
    for (uint64_t seen = 0; seen < (uint64_t)arena->pages + wanted;) {
        if (arena->hand >= arena->pages) {
            arena->hand = 0;
            arena->laps++;
            found = 0;
        }
        uint32_t from = arena->hand, freed = free_at_hand(arena);
        seen += arena->hand - from;
        found = freed ? found + freed : 0;
        if (found < wanted)
            continue;
        uint32_t first = arena->hand - found;
        arena->hand = first + wanted;
        struct extent *extent = &arena->extents[first];
        *extent = (struct extent){.pages = wanted, .uses = 1};
        return extent;
    }
    return NULL;
}
