#include "base/os/reclaim.h"

#include <errno.h>
#include <unistd.h>

#define ATTEMPTS_MAX 200u
#define PAUSE_US     10000u

bool reclaim_wait(uint32_t *attempts)
{
    if (++*attempts > ATTEMPTS_MAX)
        return false;
    int error = errno;
    usleep(PAUSE_US);
    errno = error;
    return true;
}
