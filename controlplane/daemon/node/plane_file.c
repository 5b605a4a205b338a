#include "controlplane/daemon/node/plane_file.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/config/assemble.h"
#include "base/config/readers.h"
#include "base/config/sources.h"
#include "base/log.h"
#include "base/os/file.h"
#include "base/os/shortage.h"
#include "controlplane/daemon/node/writer.h"

#define CONFIG_MODE (WRITER_FILE_MODE | FILE_INHERIT)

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
static bool keep(const struct plane_file *file)
{
    const struct copy before = copy_of(file, "before");
    if (link(file->path, before.path) == 0 || errno == EEXIST || errno == ENOENT)
        return true;
    // fs.protected_hardlinks forbids a link to another user's file. Replacing the file with a copy
    // of itself makes it ours.
    size_t size;
    char *text = errno == EPERM ? file_read(file->path, &size) : NULL;
    bool is_kept = text && file_replace(file->path, span_of(text, size), CONFIG_MODE) &&
                   (link(file->path, before.path) == 0 ||
                    file_replace(before.path, span_of(text, size), CONFIG_MODE));
    free(text);
    return is_kept;
}

static bool has_text(const char *path, struct span text)
{
    size_t size = 0;
    char *found = file_read(path, &size);
    bool is_same = found && span_equal(span_of(found, size), text);
    free(found);
    return is_same;
}

// Gives the file at `path` the next free number, unless an earlier copy is equal. A link needs no
// free space, and keeps the mode.
static bool save_numbered(const char *path, struct copy *copy)
{
    size_t size = 0;
    char *text = file_read(path, &size);
    if (!text)
        return errno == ENOENT;
    bool is_saved = false;
    for (uint32_t number = 1; !is_saved; number++) {
        snprintf(copy->path, sizeof(copy->path), "%.*s" PLANE_FILE_SAVED "%u", PATH_MAX - 2, path,
                 number);
        if (access(copy->path, F_OK) != 0)
            break;
        is_saved = has_text(copy->path, span_of(text, size));
    }
    if (!is_saved && !shortage_report("examine a file", errno)) // the number may be taken
        is_saved =
            link(path, copy->path) == 0 || file_replace(copy->path, span_of(text, size), 0600);
    free(text);
    return is_saved;
}

// A file that needs assembly becomes FILE.source, which people edit and commit. That copy is next
// to the name and not to a link's target, so that its relative paths mean the same.
static bool save(const struct plane_file *file)
{
    struct copy copy, older;
    snprintf(copy.path, sizeof(copy.path), "%s" CONFIG_SOURCE_SUFFIX, file->name);
    size_t size = 0;
    char *text = file_read(file->path, &size);
    bool is_source =
        text && config_needs_assembly(span_of(text, size), false) &&
        (has_text(copy.path, span_of(text, size)) ||
         (save_numbered(copy.path, &older) && file_replace(copy.path, span_of(text, size), 0600)));
    free(text);
    if (!is_source && !save_numbered(file->path, &copy))
        return false;
    log_info("saved the data plane's file before replacing it", LOG_STRING("copy", copy.path));
    return true;
}

bool plane_file_is_changing(const struct plane_file *file)
{
    const struct copy before = copy_of(file, "before");
    struct stat status;
    return privileged_stat(before.path, &status) == 0;
}

static void put_back(const struct plane_file *file)
{
    const struct copy before = copy_of(file, "before");
    if (rename(before.path, file->path) == 0)
        unlink(before.path); // rename() leaves two names of one file as they are
    else if (errno != ENOENT)
        log_error("cannot restore the data plane's previous file", LOG_STRING("from", before.path),
                  LOG_STRING("why", strerror(errno)));
}

// The confirmed file keeps its name if there is room for another, in case the reload fails.
static bool undo_trial(const struct plane_file *file)
{
    const struct copy confirmed = copy_of(file, "confirmed");
    char draft[FILE_BESIDE_SIZE];
    file_name_beside(file->path, draft);
    unlink(draft);
    return rename(link(confirmed.path, draft) == 0 ? draft : confirmed.path, file->path) == 0;
}

static bool flush_directory(const char *path)
{
    int fd = file_open_folder(path);
    bool is_flushed = fd >= 0 && fsync(fd) == 0;
    if (fd >= 0)
        close(fd);
    return is_flushed;
}

static int remove_copy(const struct plane_file *file, const char *suffix)
{
    return shortage_check("remove a file", unlink(copy_of(file, suffix).path)) == 0 ? 0 : errno;
}

int plane_file_step(struct plane_file *file, enum plane_file_step step)
{
    char draft[FILE_BESIDE_SIZE];
    if (monitor_is_attached())
        return monitor_request(MONITOR_CONFIG_STEP, step, NULL);
    switch (step) {
    case PLANE_FILE_KEEP:
        plane_file_resolve(file); // the monitor has a path of its own
        return keep(file) ? 0 : errno;
    case PLANE_FILE_INSTALL:
        return file_take_place(file->path) ? 0 : errno;
    case PLANE_FILE_SAVE:
        return save(file) ? 0 : errno;
    case PLANE_FILE_FLUSH:
        return flush_directory(file->path) ? 0 : errno;
    case PLANE_FILE_PUT_BACK:
        put_back(file);
        return 0;
    case PLANE_FILE_ACCEPT:
        return remove_copy(file, "before");
    case PLANE_FILE_BEGIN_TRIAL:
        return rename(copy_of(file, "before").path, copy_of(file, "confirmed").path) ? errno : 0;
    case PLANE_FILE_END_TRIAL:
        return remove_copy(file, "confirmed");
    case PLANE_FILE_UNDO_TRIAL:
        return undo_trial(file) ? 0 : errno;
    case PLANE_FILE_END_DRY_RUN:
        file_name_beside(file->path, draft);
        unlink(draft);
        file_name_beside(file->name, draft);
        return unlink(draft) == 0 ? 0 : errno;
    }
    return EINVAL;
}

static int write_beside(const char *path, struct span text)
{
    struct stat old = {.st_mode = WRITER_FILE_MODE, .st_uid = geteuid(), .st_gid = getegid()};
    errno = 0;
    if ((file_may_be_planted(path) || stat(path, &old) != 0) &&
        shortage_report("keep a file's permissions", errno))
        return -1;
    const mode_t mode = config_safe_mode(text, path, &old);
    if (mode == (old.st_mode & 0777))
        return file_write_beside(path, text, CONFIG_MODE);
    log_info("the data plane's file gets a stricter mode, because the revision has private text",
             LOG_STRING("path", path));
    int fd = file_write_beside(path, text, 0600);
    if (fd >= 0 && (fchown(fd, (uid_t)-1, old.st_gid) != 0 || fchmod(fd, mode) != 0 ||
                    fchown(fd, old.st_uid, (gid_t)-1) != 0))
        log_warning("the data plane's file does not keep its owner", LOG_STRING("path", path));
    return fd;
}

int plane_file_write(const char *path, struct span text, bool is_dry_run, char *refusal)
{
    if (!monitor_is_attached())
        return write_beside(path, text);
    struct monitor_reply reply = {.error = ENOMEM, .fd = -1};
    int fd = memfd_create("weir-revision", MFD_CLOEXEC);
    if (fd < 0)
        return -1;
    if (pwrite(fd, text.data, text.size, 0) == (ssize_t)text.size)
        monitor_call(MONITOR_CONFIG_WRITE, is_dry_run, span_of(NULL, 0), fd, &reply);
    else
        shortage_report("pass a revision to weir-monitor", errno);
    close(fd);
    if (refusal)
        memcpy(refusal, reply.text, sizeof(reply.text));
    errno = reply.error;
    return reply.fd;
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
    struct plane_file file = {.name = sources_revision_file(name)};
    plane_file_resolve(&file);
    return (file.name != name && may_contain(name, text)) || may_contain(file.path, text) ||
           may_contain(copy_of(&file, "before").path, text) ||
           may_contain(copy_of(&file, "confirmed").path, text);
}
