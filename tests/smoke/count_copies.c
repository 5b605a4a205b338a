// For LD_PRELOAD: adds the bytes of each memcpy() and memmove(), OpenSSL's too, to a counter in the
// file that WEIR_COPIES names.
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>

static _Atomic uint64_t *copied;

__attribute__((constructor)) static void map_counter(void)
{
    const char *path = getenv("WEIR_COPIES");
    if (path)
        copied = mmap(NULL, sizeof(*copied), PROT_READ | PROT_WRITE, MAP_SHARED,
                      open(path, O_RDWR | O_CLOEXEC), 0);
}

// Without `volatile`, the compiler would make the loop a call of memmove().
static void *copy(void *to, const void *from, size_t size)
{
    if (copied)
        *copied += size;
    for (size_t i = 0; i < size; i++) {
        size_t at = (uintptr_t)to < (uintptr_t)from ? i : size - 1 - i;
        ((volatile uint8_t *)to)[at] = ((const uint8_t *)from)[at];
    }
    return to;
}

#define REPLACE(name)                              \
    __typeof__(copy) counted_##name __asm__(#name) \
        __attribute__((alias("copy"), visibility("default")))

REPLACE(memcpy);
REPLACE(memmove);
REPLACE(__memcpy_chk);
REPLACE(__memmove_chk);
