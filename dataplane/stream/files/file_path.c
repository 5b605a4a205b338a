#include "dataplane/stream/files/file_path.h"

#include "dataplane/stream/http/path.h"

static bool has_hidden_segment(const char *name, bool dot_files)
{
    static const char allowed[] = ".well-known";
    while (*name) {
        size_t size = strcspn(name, "/");
        if (size <= 2 && strspn(name, ".") == size)
            return true;
        if (name[0] == '.' && !dot_files &&
            (size != strlen(allowed) || memcmp(name, allowed, size) != 0))
            return true;
        name += size + (name[size] == '/');
    }
    return false;
}

bool file_path_from_request(struct span path, const char *index, bool dot_files,
                            char out[static FILE_PATH_SIZE])
{
    size_t size = 0;
    for (size_t at = 0; at < path.size;) {
        bool separates = path.data[at] == '/';
        uint8_t byte = http_decode_next(path, &at);
        if (byte == '\0' || (byte == '/' && !separates) || size + 1 == FILE_PATH_SIZE)
            return false;
        if (!separates || (size > 0 && out[size - 1] != '/'))
            out[size++] = (char)byte;
    }
    out[size] = '\0';
    const char *last = index ? index : size == 0 ? "." : "";
    size_t last_size = strlen(last) + 1;
    if (has_hidden_segment(out, dot_files) || size + last_size > FILE_PATH_SIZE)
        return false;
    memcpy(out + size, last, last_size);
    return true;
}
