#include "controlplane/daemon/node/writer.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/file.h"
#include "base/os/shortage.h"
#include "controlplane/daemon/node/authorship.h"

static int install(const struct writer *writer)
{
    if (writer->file)
        return authorship_replace(writer->file, PLANE_FILE_INSTALL);
    return file_take_place(writer->path) ? 0 : errno;
}

static void flushed(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct writer *writer = (struct writer *)operation;
    close(writer->fd);
    writer->busy = false;
    shortage_report("flush a file", -result);
    if (writer->of_folder)
        return; // the file is there, whatever becomes of its folder
    writer->system_error = result < 0 ? -result : install(writer);
    writer->fd = writer->system_error ? -1 : file_open_folder(writer->path);
    if (writer->fd < 0 && !writer->system_error && writer->file) // only root may read the directory
        plane_file_step(writer->file, PLANE_FILE_FLUSH);
    if (writer->fd < 0)
        return;
    writer->busy = writer->of_folder = true;
    ring_flush_folder(writer->ring, writer->fd, &writer->flushed);
}

static void begin(struct writer *writer, const char *path, struct plane_file *file,
                  struct span text)
{
    CHECK(!writer->busy);
    snprintf(writer->path, sizeof(writer->path), "%s", path);
    writer->file = file;
    writer->fd = file ? plane_file_write(path, text, false, writer->refusal)
                      : file_write_beside(path, text, WRITER_FILE_MODE);
    writer->system_error = writer->fd < 0 ? errno : 0;
    if (writer->fd < 0)
        return;
    writer->busy = true;
    writer->of_folder = false;
    writer->flushed.done = flushed;
    ring_flush(writer->ring, writer->fd, &writer->flushed);
}

void writer_begin(struct writer *writer, const char *path, struct span text)
{
    begin(writer, path, NULL, text);
}

void writer_begin_config(struct writer *writer, struct plane_file *file, struct span text)
{
    begin(writer, file->path, file, text);
}
