// Reads the input files within the limits on their number and size.
#include <errno.h>
#include <glob.h>
#include <sys/stat.h>

#include "base/bytes/utf8.h"
#include "base/os/file.h"
#include "base/os/pattern.h"
#include "controlplane/import/import_priv.h"

const char *import_path(struct import *import, const char *path)
{
    return path[0] == '/' ? path : import_format(import, "%s/%s", import->directory, path);
}

struct import_file *import_file_of(struct import *import, const char *path, struct span text)
{
    import->input_bytes += text.size;
    if (import->input_bytes > IMPORT_INPUT_BYTES_MAX || ++import->file_count > IMPORT_FILES_MAX)
        import_report(import, (struct import_place){path, 0}, IMPORT_ERROR, "input",
                      "more than %u MiB or %u files; import the configuration in parts",
                      IMPORT_INPUT_BYTES_MAX >> 20, IMPORT_FILES_MAX);
    struct import_file *file = import_allocate(import, sizeof(*file));
    file->path = import_copy(import, path, strlen(path));
    char *out = file->text = import_allocate(import, text.size + 1);
    size_t at = text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    while (at < text.size) {
        const uint8_t *next = text.data + at;
        size_t length = *next ? utf8_length(next, text.size - at) : 0;
        if (length == 0)
            *out++ = '\x7f';
        else if (*next != '\r' || at + 1 == text.size || next[1] != '\n')
            out = mempcpy(out, next, length);
        at += length ? length : 1;
    }
    return file;
}

struct import_file *import_read(struct import *import, const char *path)
{
    path = import_path(import, path);
    struct stat status;
    errno = import->failed ? ECANCELED : ENOENT;
    if (!import->opens_files || import->failed || stat(path, &status) != 0)
        return NULL;
    // Opening a FIFO would block.
    if (!S_ISREG(status.st_mode)) {
        errno = S_ISDIR(status.st_mode) ? EISDIR : EINVAL;
        return NULL;
    }
    size_t size;
    char *text = file_read_input(path, IMPORT_INPUT_BYTES_MAX, &size);
    if (!text)
        return NULL;
    struct import_file *file = import_file_of(import, path, span_of(text, size));
    free(text);
    return file;
}

bool import_read_glob(struct import *import, const char *pattern, struct import_file **files)
{
    if (!strpbrk(pattern, "*?[")) {
        *files = import_read(import, pattern);
        return *files != NULL;
    }
    *files = NULL;
    if (!import->opens_files)
        return true;
    glob_t found = {0};
    pattern = import_path(import, pattern);
    int result = pattern_glob(pattern, pattern_directory_size(pattern), &found);
    int error = result == 0 || result == GLOB_NOMATCH ? 0 : EACCES;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        *files = import_read(import, found.gl_pathv[i]);
        if (*files)
            files = &(*files)->next;
        else
            error = errno;
    }
    globfree(&found);
    errno = error;
    return error == 0;
}
