#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "base/os/file.h"
#include "base/os/shortage.h"
#include "controlplane/store/blob_priv.h"

void blob_directory_of(const char *state, char directory[static FILE_STORE_DIRECTORY_SIZE])
{
    char *current = state[0] == '/' ? NULL : getcwd(NULL, 0);
    int length = (int)strlen(state);
    while (length > 1 && state[length - 1] == '/')
        length--;
    int size = snprintf(directory, FILE_STORE_DIRECTORY_SIZE, "%s%s%.*s" MANIFEST_DIRECTORY_SUFFIX,
                        current ? current : "", current ? "/" : "", length, state);
    if (size >= FILE_STORE_DIRECTORY_SIZE)
        directory[0] = '\0'; // blob_make_directory() reports it
    free(current);
}

bool blob_make_directory(const char *directory)
{
    errno = ENAMETOOLONG;
    if (!directory[0] || mkdir(directory, 0700) != 0)
        return errno == EEXIST;
    int parent = file_open_folder(directory);
    if (parent >= 0) {
        fsync(parent); // once in a node's life
        close(parent);
    }
    return true;
}

struct blob_path blob_path_of(const char *directory, const char *id)
{
    CHECK(manifest_name_of(id));
    struct blob_path path;
    snprintf(path.text, sizeof(path.text), "%s/%s", directory, id);
    return path;
}

bool blob_exists(const char *directory, const json_t *entry)
{
    struct stat status;
    const int result = stat(blob_path_of(directory, get_text(entry, "id")).text, &status);
    return shortage_check("examine a file", result) == 0 &&
           status.st_size == get_integer(entry, "size");
}

static struct blob_path partial_path(const struct blob_writer *writer)
{
    struct blob_path path;
    snprintf(path.text, sizeof(path.text), "%s/%c%s", writer->directory, BLOB_PARTIAL_PREFIX,
             get_text_or(writer->entry, "id", ""));
    return path;
}

static void fail(struct blob_writer *writer, int error)
{
    fd_close(&writer->fd);
    unlink(partial_path(writer).text);
    writer->phase = BLOB_FAILED;
    writer->error = error;
}

static void on_flushed(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct blob_writer *writer = (struct blob_writer *)operation;
    const struct blob_path path = blob_path_of(writer->directory, get_text(writer->entry, "id"));
    fd_close(&writer->fd);
    if (result < 0) {
        fail(writer, -result);
        return;
    }
    if (writer->phase == BLOB_LINKING) {
        writer->phase = BLOB_STORED;
        return;
    }
    writer->phase = BLOB_LINKING;
    if (rename(partial_path(writer).text, path.text) == 0)
        writer->fd = file_open_folder(path.text);
    if (writer->fd < 0)
        fail(writer, errno);
    else
        ring_flush_folder(writer->ring, writer->fd, &writer->flushed);
}

struct blob_writer *blob_writer_create(struct ring *ring, const char *directory, json_t *entry)
{
    struct blob_writer *writer = memory_need(sizeof(*writer));
    *writer = (struct blob_writer){.flushed.done = on_flushed,
                                   .ring = ring,
                                   .directory = directory,
                                   .entry = json_incref(entry),
                                   .digest = digest_create(),
                                   .fd = -1};
    const struct blob_path path = partial_path(writer);
    if (blob_make_directory(directory)) {
        unlink(path.text); // left by a crash
        writer->fd = open(path.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    }
    if (writer->fd < 0)
        fail(writer, errno);
    return writer;
}

void blob_writer_destroy(struct blob_writer *writer)
{
    if (!writer)
        return;
    if (writer->phase < BLOB_STORED)
        fail(writer, ECANCELED);
    digest_destroy(writer->digest);
    json_decref(writer->entry);
    free(writer);
}

uint64_t blob_writer_left(const struct blob_writer *writer)
{
    return get_unsigned(writer->entry, "size") - writer->written;
}

static void finish(struct blob_writer *writer)
{
    char digest[DIGEST_TEXT_SIZE];
    digest_finish(writer->digest, digest);
    const char *expected = get_text(writer->entry, "sha256");
    if (expected && strcmp(expected, digest) != 0) {
        fail(writer, EBADMSG);
        return;
    }
    if (!expected)
        json_object_set_new(writer->entry, "sha256", json_string(digest));
    writer->phase = BLOB_FLUSHING;
    ring_flush(writer->ring, writer->fd, &writer->flushed);
}

void blob_writer_append(struct blob_writer *writer, struct span bytes)
{
    CHECK(writer->phase == BLOB_WRITING && bytes.size <= blob_writer_left(writer));
    for (size_t done = 0; done < bytes.size;) {
        ssize_t count = write(writer->fd, bytes.data + done, bytes.size - done);
        if (count < 0) {
            fail(writer, errno);
            return;
        }
        done += (size_t)count;
    }
    digest_add(writer->digest, bytes);
    writer->written += bytes.size;
    if (blob_writer_left(writer) == 0)
        finish(writer);
}
