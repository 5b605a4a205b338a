#include "controlplane/daemon/plane_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "controlplane/daemon/writer.h"

struct copy {
    char path[PATH_MAX + 16];
};

static struct copy copy_of(const struct plane_file *file, const char *suffix)
{
    struct copy copy;
    snprintf(copy.path, sizeof(copy.path), "%s.%s", file->path, suffix);
    return copy;
}

void plane_file_resolve(struct plane_file *file)
{
    file_resolve(file->name, file->path);
}

// A copy that exists already is from a change that never ended, so nothing newer has run.
bool plane_file_keep(const struct plane_file *file)
{
    const struct copy before = copy_of(file, "before");
    if (link(file->path, before.path) == 0 || errno == EEXIST || errno == ENOENT)
        return true;
    // fs.protected_hardlinks forbids a link to another user's file. Replacing the file with a copy
    // of itself makes it ours.
    size_t size;
    char *text = errno == EPERM ? file_read(file->path, &size) : NULL;
    bool is_kept = text && file_replace(file->path, span_of(text, size), WRITER_FILE_MODE) &&
                   (link(file->path, before.path) == 0 ||
                    file_replace(before.path, span_of(text, size), WRITER_FILE_MODE));
    free(text);
    return is_kept;
}

bool plane_file_is_changing(const struct plane_file *file)
{
    const struct copy before = copy_of(file, "before");
    return access(before.path, F_OK) == 0;
}

void plane_file_put_back(const struct plane_file *file)
{
    const struct copy before = copy_of(file, "before");
    if (rename(before.path, file->path) == 0)
        unlink(before.path); // rename() leaves two names of one file as they are
    else if (errno != ENOENT)
        log_error("cannot restore the data plane's previous file", LOG_STRING("from", before.path),
                  LOG_STRING("why", strerror(errno)));
}

void plane_file_accept(const struct plane_file *file)
{
    const struct copy before = copy_of(file, "before");
    unlink(before.path);
}

void plane_file_begin_trial(const struct plane_file *file)
{
    const struct copy before = copy_of(file, "before");
    const struct copy confirmed = copy_of(file, "confirmed");
    rename(before.path, confirmed.path);
}

void plane_file_end_trial(const struct plane_file *file)
{
    const struct copy confirmed = copy_of(file, "confirmed");
    unlink(confirmed.path);
}

char *plane_file_read_confirmed(const struct plane_file *file, size_t *size)
{
    const struct copy confirmed = copy_of(file, "confirmed");
    return file_read(confirmed.path, size);
}

static bool may_contain(const char *path, const char *text)
{
    size_t size;
    char *contents = file_read(path, &size);
    bool result = contents ? span_has_text(span_of(contents, size), text) : errno != ENOENT;
    free(contents);
    return result;
}

bool plane_file_mentions(const char *name, const char *text)
{
    struct plane_file file = {.name = name};
    plane_file_resolve(&file);
    return may_contain(file.path, text) || may_contain(copy_of(&file, "before").path, text) ||
           may_contain(copy_of(&file, "confirmed").path, text);
}
