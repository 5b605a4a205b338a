#include "controlplane/daemon/node/authorship.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/config/sources.h"
#include "base/log.h"
#include "base/os/file.h"
#include "base/os/shortage.h"

// Returns 0 if there is no text of a person to lose.
static uint64_t hash_file(const struct plane_file *file)
{
    size_t size = 0;
    char *text = sources_revision_file(NULL) ? NULL : file_read(file->path, &size);
    uint64_t hash = text && size > 0 ? sources_hash(span_of(text, size)) : 0;
    free(text);
    return hash;
}

static bool is_own(const struct plane_file *file, uint64_t hash)
{
    return hash == 0 || hash == file->own.previous || hash == file->own.next;
}

static int open_record(const struct plane_file *file, int flags)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/written", file->folder);
    return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

bool authorship_recover(struct plane_file *file, const char *folder, uint64_t written)
{
    file->folder = folder;
    file->own.previous = written;
    int fd = open_record(file, O_RDONLY);
    bool has_record =
        fd >= 0 && read(fd, &file->own, sizeof(file->own)) == (ssize_t)sizeof(file->own);
    fd_close(&fd);
    plane_file_resolve(file);
    if (!plane_file_is_changing(file))
        return false;
    // Without a record the text may be one that cannot start, so it goes, and a copy stays.
    return has_record ? authorship_put_back(file)
                      : authorship_replace(file, PLANE_FILE_PUT_BACK) == 0;
}

// The record is overwritten in place, which works on a full disk. It is not flushed: if it is
// stale, a text of Weir is treated with the care due to an edit.
void authorship_claim(struct plane_file *file, struct span text, struct span source)
{
    const uint64_t hash = hash_file(file);
    file->own.previous = is_own(file, hash) || hash == sources_hash(source) ? hash : 0;
    file->own.next = sources_hash(text);
    int fd = open_record(file, O_WRONLY | O_CREAT);
    if (fd < 0 || write(fd, &file->own, sizeof(file->own)) < 0)
        log_warning("cannot record the data plane's file", LOG_STRING("state", file->folder),
                    LOG_STRING("why", strerror(errno)));
    fd_close(&fd);
}

bool authorship_is_foreign(const struct plane_file *file)
{
    return !is_own(file, hash_file(file));
}

int authorship_replace(struct plane_file *file, enum plane_file_step step)
{
    errno = 0;
    bool may_be_edited = authorship_is_foreign(file) || shortage_report("read a file", errno);
    int error = may_be_edited ? plane_file_step(file, PLANE_FILE_SAVE) : 0;
    return error ? error : plane_file_step(file, step);
}

bool authorship_put_back(struct plane_file *file)
{
    bool is_edited = authorship_is_foreign(file);
    plane_file_step(file, is_edited ? PLANE_FILE_ACCEPT : PLANE_FILE_PUT_BACK);
    return !is_edited;
}
