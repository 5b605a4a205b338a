#include "base/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/monitor_client.h"
#include "base/os/shortage.h"

static char *read_at_most(FILE *file, size_t max, size_t *size)
{
    char *text = NULL, piece[4096];
    FILE *out = open_memstream(&text, size);
    if (!out)
        return NULL;
    int failed = 0;
    for (size_t left = max; !failed && !feof(file);) {
        size_t got = fread(piece, 1, left < sizeof(piece) ? left + 1 : sizeof(piece), file);
        if (ferror(file))
            failed = errno ? errno : EIO;
        else if (got > left)
            failed = EFBIG;
        else if (fwrite(piece, 1, got, out) != got)
            failed = ENOMEM;
        else
            left -= got;
    }
    fclose(out);
    if (!failed)
        return text;
    free(text);
    *size = 0;
    errno = failed;
    return NULL;
}

char *file_read_stream(FILE *file, size_t *size)
{
    return read_at_most(file, FILE_BYTES_MAX, size);
}

static char *read_and_close(FILE *file, size_t max, size_t *size)
{
    char *text = read_at_most(file, max, size);
    int failed = errno;
    fclose(file);
    errno = failed;
    return text;
}

static char *read_descriptor(int fd, size_t max, size_t *size)
{
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    if (fd >= 0 && !file)
        close(fd);
    return file ? read_and_close(file, max, size) : NULL;
}

char *file_read_descriptor(int fd, size_t *size)
{
    return read_descriptor(fd, FILE_BYTES_MAX, size);
}

char *file_read(const char *path, size_t *size)
{
    return file_read_descriptor(privileged_open(path, O_RDONLY | O_CLOEXEC), size);
}

char *file_read_input(const char *path, size_t max, size_t *size)
{
    if (strcmp(path, "-") == 0)
        return read_at_most(stdin, max, size);
    return read_descriptor(privileged_open(path, O_RDONLY | O_CLOEXEC), max, size);
}

ssize_t file_read_line(FILE *file, char *line, size_t room)
{
    size_t length = 0;
    for (int c = 0; c != '\n' && (c = getc_unlocked(file)) != EOF;) {
        if (length + 1 >= room) {
            errno = EFBIG;
            return -1;
        }
        line[length++] = (char)c;
    }
    line[length] = '\0';
    return ferror(file) ? -1 : (ssize_t)length;
}

char *file_read_own(const char *path, size_t *size)
{
    struct stat status;
    int fd =
        shortage_check("open a file", open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
    if (fd < 0)
        return NULL;
    bool is_own = fstat(fd, &status) == 0 && S_ISREG(status.st_mode) &&
                  (status.st_uid == geteuid() || status.st_uid == 0);
    if (is_own)
        return file_read_descriptor(fd, size);
    close(fd);
    errno = EPERM;
    return NULL;
}

bool file_may_exist(const char *path)
{
    return access(path, F_OK) == 0 || shortage_report("examine a file", errno);
}

bool file_may_be_planted(const char *path)
{
    char copy[PATH_MAX];
    struct stat directory, file;
    (void)snprintf(copy, sizeof(copy), "%s", path);
    if (stat(dirname(copy), &directory) != 0 || lstat(path, &file) != 0)
        return true;
    if (!(directory.st_mode & (S_IWGRP | S_IWOTH)))
        return false;
    // Whoever can write to a file can give it a second name.
    return (file.st_uid != 0 && file.st_uid != geteuid() && file.st_uid != directory.st_uid) ||
           (directory.st_mode & S_ISVTX && file.st_nlink > 1 && file.st_mode & (S_IWGRP | S_IWOTH));
}

// Without CAP_CHOWN the new file stays ours. It keeps the old group if we belong to that group;
// otherwise the group's permissions are dropped, so that they do not pass to another group.
static bool take_rights(const char *path, int fd)
{
    struct stat old;
    errno = 0;
    if (file_may_be_planted(path) || stat(path, &old) != 0)
        return !shortage_report("keep a file's permissions", errno);
    mode_t mode = old.st_mode & 0777;
    if (shortage_check("keep a file's group", fchown(fd, (uid_t)-1, old.st_gid)) != 0)
        mode = (mode & 0707) | (mode & 07) << 3;
    return fchmod(fd, mode) == 0 &&
           (fchown(fd, old.st_uid, (gid_t)-1) == 0 || errno == EPERM || errno == EINVAL);
}

void file_resolve(const char *path, char target[static PATH_MAX])
{
    if (realpath(path, target))
        return;
    shortage_report("resolve a path", errno);
    snprintf(target, PATH_MAX, "%s", path);
}

void file_name_beside(const char *path, char beside[static FILE_BESIDE_SIZE])
{
    snprintf(beside, FILE_BESIDE_SIZE, "%s.new", path);
}

int file_write_beside(const char *path, struct span text, mode_t mode)
{
    char beside[FILE_BESIDE_SIZE];
    file_name_beside(path, beside);
    unlink(beside); // a leftover may belong to another user
    int fd = open(beside, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode & ~FILE_INHERIT);
    if (fd < 0)
        return -1;
    size_t written = 0;
    ssize_t count = 1;
    while (written < text.size && count > 0)
        written += (size_t)(count = write(fd, text.data + written, text.size - written));
    if (count >= 0 && written == text.size && (!(mode & FILE_INHERIT) || take_rights(path, fd)))
        return fd;
    int failed = errno;
    close(fd);
    unlink(beside);
    errno = failed;
    return -1;
}

bool file_take_place(const char *path)
{
    char beside[FILE_BESIDE_SIZE];
    file_name_beside(path, beside);
    return shortage_check("rename a file", rename(beside, path)) == 0;
}

int file_open_folder(const char *path)
{
    char folder[PATH_MAX];
    const char *slash = strrchr(path, '/');
    int length = slash ? (int)(slash - path) + (slash == path) : 1;
    snprintf(folder, sizeof(folder), "%.*s", length, slash ? path : ".");
    return shortage_check("open a directory", open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

bool file_replace(const char *path, struct span text, mode_t mode)
{
    int fd = file_write_beside(path, text, mode);
    if (fd < 0)
        return false;
    bool good = fsync(fd) == 0;
    if (close(fd) != 0 || !good || !file_take_place(path))
        return false;
    int folder = file_open_folder(path);
    shortage_check("flush a directory", fsync(folder)); // the file is in place anyway
    close(folder);
    return true;
}

bool file_overwrite(const char *path, struct span text)
{
    int fd = open(path, O_WRONLY | O_DSYNC | O_CLOEXEC);
    bool is_written = fd >= 0 && write(fd, text.data, text.size) == (ssize_t)text.size &&
                      ftruncate(fd, (off_t)text.size) == 0;
    int failed = errno;
    fd_close(&fd);
    errno = failed;
    return is_written;
}

void fd_close(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}
