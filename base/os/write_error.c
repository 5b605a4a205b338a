#include "base/os/write_error.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/os/privilege.h"

const char *write_error_text(int error)
{
    static _Thread_local char text[192];
    const struct privilege_user *user = privilege_current_user();
    if (error == EROFS)
        return "Read-only file system; under systemd, use /var/lib/weir, /var/log/weir or "
               "/run/weir, or add the directory to ReadWritePaths= with `systemctl edit "
               "weir-dataplane` and restart";
    if (error != EACCES || !user)
        return strerror(error);
    (void)snprintf(text, sizeof(text), "Permission denied; give the user %s access", user->name);
    return text;
}
