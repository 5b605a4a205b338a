#include "base/os/keepalived.h"

#include <limits.h>
#include <linux/capability.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/number.h"
#include "base/os/shortage.h"

const char *keepalived_find(const char *root)
{
    static const char *const places[] = {"/usr/sbin/keepalived", "/usr/local/sbin/keepalived"};
    for (size_t i = 0; i < COUNT_OF(places); i++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s%s", root, places[i]);
        if (shortage_check("find keepalived", access(path, X_OK)) == 0)
            return places[i];
    }
    return NULL;
}

// capabilities(7): root's programs get the bounding set, and those of other users the ambient set.
static bool passes_on(int capability)
{
    if (geteuid() == 0)
        return prctl(PR_CAPBSET_READ, capability, 0, 0, 0) == 1;
    return prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, capability, 0, 0) == 1;
}

bool keepalived_has_capabilities(void)
{
    return passes_on(CAP_NET_ADMIN) && passes_on(CAP_NET_RAW);
}
