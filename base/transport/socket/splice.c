#include "base/transport/socket/splice.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/transport/connection.h"

#define PAGE_BYTES 4096U
#define PIPE_BYTES (1 << 20)

size_t splicer_send_pipe(struct splicer *splicer, int pipe_fd, int fd, size_t size, unsigned flags)
{
    if (!splicer->blocks_sigpipe) { // splice() has no MSG_NOSIGNAL
        sigset_t signals;
        sigemptyset(&signals);
        sigaddset(&signals, SIGPIPE);
        CHECK(pthread_sigmask(SIG_BLOCK, &signals, NULL) == 0);
        splicer->blocks_sigpipe = true;
    }
    ssize_t taken = splice(pipe_fd, NULL, fd, NULL, size, SPLICE_F_NONBLOCK | flags);
    return taken < 0 ? 0 : (size_t)taken;
}

static bool open_pipe(struct splicer *splicer)
{
    splicer->null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (splicer->null < 0)
        return false;
    if (pipe2(splicer->pipe, O_NONBLOCK | O_CLOEXEC) < 0) {
        close(splicer->null);
        return false;
    }
    if (fcntl(splicer->pipe[1], F_SETPIPE_SZ, PIPE_BYTES) < 0)
        fcntl(splicer->pipe[1], F_SETPIPE_SZ, PIPE_BYTES / 4); // it only takes more calls
    splicer->is_open = true;
    return true;
}

void splicer_close(struct splicer *splicer)
{
    if (!splicer->is_open)
        return;
    close(splicer->pipe[0]);
    close(splicer->pipe[1]);
    close(splicer->null);
    splicer->is_open = false;
}

// Returns the whole pages of a part. Returns an empty run if the part has to be copied.
static struct iovec run_of(struct iovec part, const struct buffer *buffer)
{
    size_t before = -(uintptr_t)part.iov_base % PAGE_BYTES;
    if (part.iov_len <= before + SPLICE_RUN_MIN || !buffer_may_splice(buffer))
        return (struct iovec){0};
    return (struct iovec){.iov_base = (uint8_t *)part.iov_base + before,
                          .iov_len = (part.iov_len - before) / PAGE_BYTES * PAGE_BYTES};
}

// The progress of one call of splicer_send().
struct batch {
    struct splicer *splicer;
    int fd;
    size_t piped; // bytes in the pipe
    size_t sent;
};

// Empties the pipe. Returns true if it had bytes, and the socket has taken them all.
static bool flush(struct batch *batch, unsigned flags)
{
    struct splicer *splicer = batch->splicer;
    if (batch->piped == 0)
        return false;
    size_t taken = splicer_send_pipe(splicer, splicer->pipe[0], batch->fd, batch->piped, flags);
    size_t rest = batch->piped - taken;
    batch->sent += taken;
    batch->piped = 0;
    // The rest must not reach the next connection.
    if (rest > 0 && splice(splicer->pipe[0], NULL, splicer->null, NULL, rest, SPLICE_F_NONBLOCK) !=
                        (ssize_t)rest)
        splicer_close(splicer);
    return rest == 0;
}

// Puts the parts into the pipe, as copies or as references, and consumes them. A full pipe is
// flushed. Returns false if the batch cannot continue, and the pipe is then empty.
static bool append(struct batch *batch, struct iovec *parts, uint32_t count, bool copies)
{
    struct splicer *splicer = batch->splicer;
    do {
        ssize_t result = copies ? writev(splicer->pipe[1], parts, (int)count)
                                : vmsplice(splicer->pipe[1], parts, count, SPLICE_F_NONBLOCK);
        if (result < 0 && (errno == EPERM || errno == ENOSYS)) // a seccomp profile
            splicer->is_unsupported = true;
        size_t size = result < 0 ? 0 : (size_t)result;
        batch->piped += size;
        for (; count > 0 && size >= parts->iov_len; count--)
            size -= parts++->iov_len;
        if (count == 0)
            return true;
        *parts = (struct iovec){(uint8_t *)parts->iov_base + size, parts->iov_len - size};
    } while (flush(batch, SPLICE_F_MORE));
    return false;
}

// Copies the parts to the socket, past the empty pipe. Returns true if it has taken them all.
static bool send_ahead(struct batch *batch, struct iovec *parts, uint32_t count)
{
    size_t size = 0;
    for (uint32_t i = 0; i < count; i++)
        size += parts[i].iov_len;
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = count};
    ssize_t taken = sendmsg(batch->fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL | MSG_MORE);
    batch->sent += taken < 0 ? 0 : (size_t)taken;
    return taken == (ssize_t)size;
}

// The bytes around the runs are copied into the pipe, which costs less than a send for each. The
// exception is the head before an aligned part, such as a file's copy. With its head in the pipe,
// a file of 1 MiB takes a fifth more CPU time on loopback.
size_t splicer_send(struct splicer *splicer, int fd, const struct iovec *parts,
                    struct buffer *const *buffers, uint32_t count)
{
    CHECK(count <= CONNECTION_PIECES);
    uint32_t first = 0;
    while (first < count && run_of(parts[first], buffers[first]).iov_len == 0)
        first++;
    if (first == count || splicer->is_unsupported || (!splicer->is_open && !open_pipe(splicer)))
        return 0;
    struct batch batch = {.splicer = splicer, .fd = fd};
    struct iovec copied[CONNECTION_PIECES]; // what lies between the last run and the next
    uint32_t copied_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct iovec run = run_of(parts[i], buffers[i]);
        if (run.iov_len == 0) {
            copied[copied_count++] = parts[i];
            continue;
        }
        size_t before = (size_t)((uint8_t *)run.iov_base - (uint8_t *)parts[i].iov_base);
        const struct iovec after = {(uint8_t *)run.iov_base + run.iov_len,
                                    parts[i].iov_len - before - run.iov_len};
        if (before > 0)
            copied[copied_count++] = (struct iovec){parts[i].iov_base, before};
        const bool goes_ahead = before == 0 && batch.piped == 0;
        if (copied_count > 0 && !(goes_ahead ? send_ahead(&batch, copied, copied_count)
                                             : append(&batch, copied, copied_count, true)))
            return batch.sent;
        buffers[i]->number = SPLICE_DONE;
        if (!append(&batch, &run, 1, false))
            return batch.sent;
        copied[0] = after;
        copied_count = after.iov_len > 0;
    }
    if (copied_count == 0 || append(&batch, copied, copied_count, true))
        flush(&batch, 0);
    return batch.sent;
}

ssize_t splicer_relay(struct splicer *splicer, int from, int to, size_t size, size_t *sent)
{
    *sent = 0;
    if (size == 0 || splicer->is_unsupported || (!splicer->is_open && !open_pipe(splicer)))
        return 0;
    ssize_t piped = splice(from, NULL, splicer->pipe[1], NULL, size, SPLICE_F_NONBLOCK);
    if (piped <= 0) {
        splicer->is_unsupported = piped < 0 && (errno == EPERM || errno == ENOSYS);
        return piped == 0 || splicer->is_unsupported ? 0 : -errno;
    }
    *sent = splicer_send_pipe(splicer, splicer->pipe[0], to, (size_t)piped, 0);
    return piped;
}
