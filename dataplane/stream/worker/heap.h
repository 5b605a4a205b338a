// Control over the allocator. jemalloc returns freed pages only while a thread keeps allocating, so
// a worker that has fallen idle would keep the memory of its last peak.
#pragma once

// Returns the free pages of the calling thread's arena to the kernel. With another allocator, such
// as a sanitizer's, it does nothing.
void heap_trim(void);

// Returns the calling thread's arena.
unsigned heap_arena(void);
// Makes the calling thread allocate from an arena.
void heap_use_arena(unsigned arena);
