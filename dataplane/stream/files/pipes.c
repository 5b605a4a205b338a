#include "dataplane/stream/files/pipes.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/transport/accept/descriptor_queue.h"
#include "dataplane/stream/files/contents.h"

// A spare that is not needed for one whole interval is closed.
#define SPARE_NS (100 * NANOSECONDS_PER_MILLISECOND)
// For all workers, in equal shares. By default, fs.pipe-user-pages-soft allows 64 pipes of 1 MiB.
#define NODE_SPARES 16U
#define SHARE_MIN   2U

void file_pipe_close(struct file_pipe *pipe)
{
    fd_close(&pipe->read_fd);
    fd_close(&pipe->write_fd);
}

static void discard(struct file_pipes *pipes, struct file_pipe *pipe)
{
    file_pipe_close(pipe);
    transport_count_files(pipes->transport, -2);
}

static struct file_pipe take_spare(struct file_pipes *pipes)
{
    pipes->spare_count--;
    pipes->unused_count = MIN(pipes->unused_count, pipes->spare_count);
    return pipes->spares[pipes->spare_count];
}

static void discard_spares(struct file_pipes *pipes, uint32_t count)
{
    for (; count > 0; count--) {
        struct file_pipe pipe = take_spare(pipes);
        discard(pipes, &pipe);
    }
}

static void begin_interval(struct file_pipes *pipes)
{
    pipes->unused_count = pipes->spare_count;
    timer_start(transport_timers(pipes->transport), &pipes->timer,
                transport_now_ns(pipes->transport) + SPARE_NS);
}

static void expire_spares(struct timer *timer, uint64_t now_ns, void *context)
{
    struct file_pipes *pipes = (struct file_pipes *)timer;
    discard_spares(pipes, pipes->unused_count);
    if (pipes->spare_count > 0)
        begin_interval(pipes);
}

void file_pipes_init(struct file_pipes *pipes, struct transport *transport)
{
    *pipes = (struct file_pipes){.transport = transport};
    timer_init(&pipes->timer, expire_spares);
}

void file_pipes_fini(struct file_pipes *pipes)
{
    while (pipes->spare_count > 0)
        file_pipe_close(&pipes->spares[--pipes->spare_count]);
}

static struct file_pipe open_pipe(struct file_pipes *pipes)
{
    int fds[2];
    if (transport_descriptor_room(pipes->transport, DESCRIPTORS_ACCEPTED) < 2 ||
        pipe2(fds, O_CLOEXEC) < 0)
        return FILE_PIPE_NONE;
    transport_count_files(pipes->transport, 2);
    return (struct file_pipe){.read_fd = fds[0], .write_fd = fds[1]};
}

struct file_pipe file_pipes_acquire(struct file_pipes *pipes, uint32_t size)
{
    struct file_pipe pipe = pipes->spare_count > 0 ? take_spare(pipes) : open_pipe(pipes);
    if (pipe.read_fd < 0 || pipe.capacity >= size)
        return pipe;
    int capacity = fcntl(pipe.write_fd, F_SETPIPE_SZ, size);
    if (capacity < 0)
        discard(pipes, &pipe);
    else
        pipe.capacity = (uint32_t)capacity;
    return pipe;
}

// Bytes that one client has left must never reach the next. The kernel is asked, so that no caller
// can be wrong about that.
static bool is_empty(const struct file_pipe *pipe)
{
    int size;
    return ioctl(pipe->read_fd, FIONREAD, &size) == 0 && size == 0;
}

void file_pipes_release(struct file_pipes *pipes, struct file_pipe *pipe)
{
    struct transport *transport = pipes->transport;
    if (pipe->read_fd < 0)
        return;
    const bool is_short = transport_descriptor_room(transport, DESCRIPTORS_BACKGROUND) == 0;
    if (is_short)
        discard_spares(pipes, pipes->spare_count);
    const uint32_t share = MAX(NODE_SPARES / file_contents_workers(), SHARE_MIN);
    if (is_short || pipes->spare_count >= MIN(share, FILE_PIPE_SPARES) || !is_empty(pipe))
        return discard(pipes, pipe);
    pipes->spares[pipes->spare_count++] = *pipe;
    *pipe = FILE_PIPE_NONE;
    if (!timer_is_running(&pipes->timer))
        begin_interval(pipes);
}
