#include "base/os/pattern.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/os/shortage.h"

size_t pattern_directory_size(const char *pattern)
{
    char directory[PATH_MAX] = "";
    size_t size = 0;
    for (size_t i = 0; pattern[i] && i + 1 < sizeof(directory); i++) {
        directory[i] = pattern[i];
        if (pattern[i] == '/' &&
            shortage_check("examine a directory", access(directory, F_OK)) == 0)
            size = i + 1;
    }
    return size;
}

static int is_fatal(const char *path, int error)
{
    return error != ENOENT && error != ENOTDIR;
}

int pattern_glob(const char *pattern, size_t literal_size, glob_t *found)
{
    char quoted[2 * PATH_MAX];
    char *end = quoted;
    *found = (glob_t){.gl_pathc = 0};
    if (strlen(pattern) >= PATH_MAX)
        return GLOB_ABORTED;
    for (size_t i = 0; pattern[i]; i++) {
        if (i < literal_size && strchr("*?[]\\", pattern[i]))
            *end++ = '\\';
        *end++ = pattern[i];
    }
    *end = '\0';
    return glob(quoted, 0, is_fatal, found);
}
