// Ends a test program that closes a descriptor twice. Without this, the mistake shows only in the
// rare run in which another thread gets the same number in between, and in an unrelated place.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

int __real_close(int fd);
int __wrap_close(int fd);

int __wrap_close(int fd)
{
    const int result = __real_close(fd);
    if (result != 0 && errno == EBADF && fd >= 0) {
        fprintf(stderr, "close(%d): the descriptor is not open; `meson test --gdb` shows where\n",
                fd);
        abort();
    }
    return result;
}
