#include "dataplane/stream/worker/heap.h"

#include <stddef.h>
#include <stdio.h>

// NULL in a program without jemalloc.
__attribute__((weak)) int mallctl(const char *name, void *old, size_t *old_size, void *value,
                                  size_t value_size);

unsigned heap_arena(void)
{
    unsigned arena = 0;
    if (mallctl)
        mallctl("thread.arena", &arena, &(size_t){sizeof(arena)}, NULL, 0);
    return arena;
}

void heap_use_arena(unsigned arena)
{
    if (mallctl && mallctl("thread.arena", NULL, NULL, &arena, sizeof(arena)) == 0)
        mallctl("thread.tcache.flush", NULL, NULL, NULL, 0); // it has objects of the previous one
}

void heap_trim(void)
{
    if (!mallctl)
        return;
    char purge[32];
    snprintf(purge, sizeof(purge), "arena.%u.purge", heap_arena());
    mallctl("thread.tcache.flush", NULL, NULL, NULL, 0);
    mallctl(purge, NULL, NULL, NULL, 0);
}
