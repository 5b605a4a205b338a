#include "dataplane/daemon/state/state_file.h"

#include <errno.h>
#include <stdlib.h>

#include "base/os/file.h"

bool state_file_load(const char *path, json_t **state)
{
    size_t size;
    char *text = file_read_own(path, &size);
    if (!text && errno == ENOENT)
        return false;
    *state = text ? json_loadb(text, size, 0, NULL) : NULL;
    free(text);
    return true;
}
