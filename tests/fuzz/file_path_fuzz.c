// Every name that a request's path maps to is relative, and has no hidden or parent segment.
#include <string.h>

#include "base/check.h"
#include "dataplane/stream/files/file_path.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    bool dot_files = size % 2;
    char name[FILE_PATH_SIZE];
    const char *index = size > 0 && data[size - 1] == '/' ? "index.html" : NULL;
    if (!file_path_from_request(span_of(data, size), index, dot_files, name) ||
        strcmp(name, ".") == 0)
        return 0;
    CHECK(name[0] != '\0' && name[0] != '/' && !strstr(name, "//"));
    char *rest = name;
    for (const char *segment; (segment = strsep(&rest, "/"));)
        CHECK(dot_files ? strcmp(segment, "..") != 0
                        : segment[0] != '.' || strcmp(segment, ".well-known") == 0);
    return 0;
}
