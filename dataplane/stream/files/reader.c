#include <fcntl.h>
#include <unistd.h>

#include "base/containers/container.h"
#include "base/os/file.h"
#include "dataplane/stream/files/reader_priv.h"

#define RACES_MAX   8U
#define ORPHANS_MIN 1024U // readers beyond one per request, for those that outlive theirs

enum error file_readers_init(struct file_readers *readers, struct transport *transport,
                             uint32_t count)
{
    readers->transport = transport;
    readers->requests_max = count;
    file_copies_init(&readers->copies, transport);
    file_pipes_init(&readers->pipes, transport);
    enum error error = pool_init(&readers->pool, count + ORPHANS_MIN, sizeof(struct file_reader));
    return error ? error : schedule_init(readers);
}

void file_readers_fini(struct file_readers *readers)
{
    file_copies_fini(&readers->copies);
    file_pipes_fini(&readers->pipes);
    if (!readers->pool.objects)
        return;
    for (uint32_t number = 1; number <= readers->pool.touched; number++) {
        struct file_reader *reader = pool_at(&readers->pool, number);
        fd_close(&reader->root_fd);
        fd_close(&reader->fd);
        file_pipe_close(&reader->pipe);
    }
    pool_fini(&readers->pool);
    gates_fini(&readers->gates);
}

static struct ring *ring_of(const struct file_reader *reader)
{
    return transport_ring(reader->readers->transport);
}

static void count_descriptors(struct file_reader *reader, int count)
{
    transport_count_files(reader->readers->transport, count - reader->counted);
    reader->counted = count;
}

static void close_fd(struct file_reader *reader, int *fd)
{
    if (*fd >= 0)
        ring_close(ring_of(reader), *fd, NULL);
    *fd = -1;
}

static void complete(struct ring_operation *operation, int32_t result, uint32_t flags);

// NFS and FUSE wait for their server when a file is closed.
static void start_closing(struct file_reader *reader)
{
    reader->operation.done = complete;
    ring_close(ring_of(reader), reader->fd, &reader->operation);
    reader->fd = -1;
}

static void destroy(struct file_reader *reader)
{
    struct file_readers *readers = reader->readers;
    close_fd(reader, &reader->root_fd);
    file_reader_release_pipe(reader);
    if (reader->buffer)
        buffer_release(transport_buffers(readers->transport), reader->buffer);
    reader->buffer = NULL;
    count_descriptors(reader, reader->fd >= 0);
    if (reader->fd >= 0)
        schedule_begin(reader, start_closing);
    else
        pool_release(&readers->pool, pool_index(&readers->pool, reader));
}

static void complete(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct file_reader *reader = (struct file_reader *)operation;
    count_descriptors(reader, 1);
    schedule_end(reader);
    if (reader->done)
        reader->done(reader->owner, result);
    else
        destroy(reader);
}

static void file_opened(struct ring_operation *operation, int32_t result, uint32_t flags);

// With O_NONBLOCK, opening a FIFO does not wait for a writer.
static void open_file(struct file_reader *reader)
{
    const bool reads = reader->access != FILE_STATUS;
    reader->how = (struct open_how){
        .flags = O_CLOEXEC | (reads ? O_RDONLY | O_NONBLOCK | O_NOCTTY : O_PATH),
        .resolve = RESOLVE_NO_MAGICLINKS | (reader->leaves_root ? 0 : RESOLVE_BENEATH) |
                   (reader->access == FILE_READ_LOCAL ? RESOLVE_CACHED : 0)};
    reader->operation.done = file_opened;
    ring_open(ring_of(reader), reader->root_fd, reader->path, &reader->how, &reader->operation);
}

static void file_opened(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct file_reader *reader = (struct file_reader *)operation;
    // openat2(2): the name may have left the caches, and a rename anywhere in the system can
    // interrupt the check of ".." in a link.
    if (result == -EAGAIN && reader->done && reader->races++ < RACES_MAX) {
        if (reader->access == FILE_READ_LOCAL)
            reader->access = FILE_READ;
        open_file(reader);
        return;
    }
    reader->fd = result < 0 ? -1 : result;
    if (result < 0 || !reader->done) {
        complete(operation, result, flags);
        return;
    }
    close_fd(reader, &reader->root_fd);
    // On some file systems, io_uring fails a read with EAGAIN if O_NONBLOCK stays set.
    if (reader->access != FILE_STATUS)
        fcntl(reader->fd, F_SETFL, 0);
    // A thread has to ask only if the file system may be remote.
    operation->done = complete;
    if (file_cached_status(reader->fd, &reader->status) && reader->status.stx_dev_major != 0)
        complete(operation, 0, flags);
    else
        ring_stat(ring_of(reader), reader->fd, &reader->status, operation);
}

static void root_opened(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct file_reader *reader = (struct file_reader *)operation;
    reader->root_fd = result < 0 ? -1 : result;
    if (result < 0 || !reader->done)
        complete(operation, result, flags);
    else
        open_file(reader);
}

static void start_opening(struct file_reader *reader)
{
    ring_open(ring_of(reader), AT_FDCWD, reader->root, &reader->how, &reader->operation);
}

// A reader gets its descriptors before its slot, because the open files need slots to finish.
static void schedule_opening(struct file_reader *reader)
{
    count_descriptors(reader, 2);
    schedule_begin(reader, start_opening);
}

static void open_after_wait(struct descriptor_waiter *waiter)
{
    struct file_reader *reader = CONTAINER_OF(waiter, struct file_reader, waiter);
    reader->busy = false;
    if (!waiter->is_refused && transport_claim_descriptor(reader->readers->transport))
        schedule_opening(reader);
    else
        reader->done(reader->owner, -EMFILE);
}

static void start_reading(struct file_reader *reader)
{
    ring_read(ring_of(reader), reader->fd, reader->read_offset, reader->buffer->data,
              reader->read_size, &reader->operation);
}

// The root is opened for each request, so it can be created, replaced or relinked at any time.
struct file_reader *file_reader_open(struct file_readers *readers, const struct file_name *name,
                                     enum file_access access, uint16_t cell,
                                     void (*done)(void *owner, int32_t result), void *owner)
{
    const char *root = name->root, *path = name->path;
    size_t root_size = strlen(root) + 1, path_size = strlen(path) + 1;
    CHECK(root_size <= FILE_PATH_SIZE && path_size <= FILE_PATH_SIZE);
    uint32_t number = pool_acquire(&readers->pool);
    if (number == POOL_NONE)
        return NULL;
    struct file_reader *reader = pool_at(&readers->pool, number);
    memset(reader, 0, offsetof(struct file_reader, root));
    reader->operation.done = root_opened;
    reader->readers = readers;
    reader->done = done;
    reader->owner = owner;
    reader->access = access;
    reader->leaves_root = name->leaves_root;
    reader->root_fd = reader->fd = -1;
    reader->pipe = FILE_PIPE_NONE;
    reader->how.flags = O_PATH | O_DIRECTORY | O_CLOEXEC;
    memcpy(reader->root, root, root_size);
    memcpy(reader->path, path, path_size);
    schedule_set_keys(reader);
    reader->waiter.resume = open_after_wait;
    reader->waiter.cell = cell;
    reader->busy = transport_await_descriptor(readers->transport, &reader->waiter);
    if (!reader->busy)
        schedule_opening(reader);
    return reader;
}

bool file_reader_read(struct file_reader *reader, uint64_t offset, uint64_t size)
{
    CHECK(!reader->busy && !reader->buffer && S_ISREG(reader->status.stx_mode) && size > 0);
    uint32_t part = (uint32_t)MIN(size, FILE_READ_MAX);
    struct buffers *buffers = transport_buffers(reader->readers->transport);
    reader->buffer = part > BUFFER_LARGE_SIZE / 2 ? buffer_take(buffers, BUFFER_LARGE)
                                                  : buffer_create(buffers, part);
    if (!reader->buffer)
        return false;
    reader->read_offset = offset;
    reader->read_size = part;
    schedule_begin(reader, start_reading);
    return true;
}

// The kernel limits the size of a user's pipes, so only an operation in flight has one. Without a
// pipe, the operation fails with EBADF.
static void start_splicing(struct file_reader *reader)
{
    reader->pipe = file_pipes_acquire(&reader->readers->pipes, reader->read_size);
    ring_splice(ring_of(reader), reader->fd, reader->read_offset, reader->pipe.write_fd,
                reader->read_size, &reader->operation);
}

void file_reader_splice(struct file_reader *reader, uint64_t offset, uint32_t size)
{
    CHECK(!reader->busy && reader->pipe.read_fd < 0);
    reader->read_offset = offset;
    reader->read_size = size;
    schedule_begin(reader, start_splicing);
}

void file_reader_release_pipe(struct file_reader *reader)
{
    file_pipes_release(&reader->readers->pipes, &reader->pipe);
}

void file_reader_load(struct file_reader *reader, struct buffer *buffer)
{
    CHECK(!reader->busy && !reader->buffer && reader->status.stx_size <= INT32_MAX);
    buffer_hold(buffer);
    reader->buffer = buffer;
    reader->read_offset = 0;
    reader->read_size = (uint32_t)reader->status.stx_size;
    schedule_begin(reader, start_reading);
}

void file_reader_close(struct file_reader *reader)
{
    reader->done = NULL;
    if (reader->waiter.since_ns)
        reader->busy = false;
    transport_cancel_waiter(reader->readers->transport, &reader->waiter);
    if (schedule_is_waiting(reader))
        schedule_end(reader);
    if (!reader->busy)
        destroy(reader);
}
