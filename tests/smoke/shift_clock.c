// For LD_PRELOAD: shifts the wall clock by the seconds in the file that WEIR_CLOCK_SHIFT names.
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static _Atomic int64_t *shift_s;

__attribute__((constructor)) static void map_shift(void)
{
    const char *path = getenv("WEIR_CLOCK_SHIFT");
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    shift_s = mmap(NULL, sizeof(*shift_s), PROT_READ, MAP_SHARED, fd, 0);
    close(fd);
}

static int shifted_clock_gettime(clockid_t id, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, id, now);
    if (shift_s && id == CLOCK_REALTIME)
        now->tv_sec += *shift_s;
    return result;
}

static time_t shifted_time(time_t *out)
{
    struct timespec now;
    shifted_clock_gettime(CLOCK_REALTIME, &now);
    if (out)
        *out = now.tv_sec;
    return now.tv_sec;
}

#define REPLACE(name)                                         \
    __typeof__(shifted_##name) exported_##name __asm__(#name) \
        __attribute__((alias("shifted_" #name), visibility("default")))

REPLACE(clock_gettime);
REPLACE(time);
