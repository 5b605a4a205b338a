// Preloaded into VPP, to put its heap on transparent huge pages, as Weir's flow table is. VPP
// itself can use only huge pages that root has reserved. Like those, these are present from the
// start, so that no page fault is measured.
#include <sys/mman.h>

#define HEAP_MIN_BYTES (128u << 20)

__attribute__((visibility("default"))) void *map_pages(void *address, size_t size, int protection,
                                                       int flags, int fd,
                                                       off_t offset) __asm__("mmap");

// With 64-bit file offsets, a function that is called mmap() would get the symbol mmap64.
void *map_pages(void *address, size_t size, int protection, int flags, int fd, off_t offset)
{
    void *pages = mmap64(address, size, protection, flags, fd, offset);
    if (pages != MAP_FAILED && (flags & MAP_ANONYMOUS) && (protection & PROT_WRITE) &&
        size >= HEAP_MIN_BYTES) {
        madvise(pages, size, MADV_HUGEPAGE);
        madvise(pages, size, MADV_POPULATE_WRITE);
    }
    return pages;
}
