#include "base/transport/socket/splice.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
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

static bool is_allowed(const struct buffer *buffer)
{
    return buffer->kind == BUFFER_LENT && buffer->number != SPLICE_FORBIDDEN;
}

// Returns the whole pages of a part, without the page of its last byte. Returns an empty run if
// they are too few.
static struct iovec run_of(struct iovec part)
{
    size_t before = -(uintptr_t)part.iov_base % PAGE_BYTES;
    if (part.iov_len <= before + SPLICE_RUN_MIN)
        return (struct iovec){0};
    return (struct iovec){.iov_base = (uint8_t *)part.iov_base + before,
                          .iov_len = (part.iov_len - before - 1) / PAGE_BYTES * PAGE_BYTES};
}

// Returns how many bytes the socket has taken.
static size_t splice_run(struct splicer *splicer, int fd, struct iovec run)
{
    size_t sent = 0;
    while (sent < run.iov_len) {
        const struct iovec rest = {(uint8_t *)run.iov_base + sent, run.iov_len - sent};
        ssize_t piped = vmsplice(splicer->pipe[1], &rest, 1, SPLICE_F_NONBLOCK);
        if (piped <= 0) {
            splicer->is_unsupported = errno == EPERM || errno == ENOSYS; // a seccomp profile
            break;
        }
        ssize_t taken =
            (ssize_t)splicer_send_pipe(splicer, splicer->pipe[0], fd, (size_t)piped, SPLICE_F_MORE);
        sent += (size_t)taken;
        if (taken == piped)
            continue;
        // The rest must not reach the next connection.
        if (splice(splicer->pipe[0], NULL, splicer->null, NULL, (size_t)(piped - taken),
                   SPLICE_F_NONBLOCK) != piped - taken)
            splicer_close(splicer);
        break;
    }
    return sent;
}

// Adds the bytes that the socket takes to `*sent`. Returns true if it took all.
static bool copy_parts(int fd, struct iovec *parts, uint32_t count, size_t *sent)
{
    size_t size = 0;
    for (uint32_t i = 0; i < count; i++)
        size += parts[i].iov_len;
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = count};
    ssize_t taken = sendmsg(fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL | MSG_MORE);
    *sent += taken < 0 ? 0 : (size_t)taken;
    return taken == (ssize_t)size;
}

size_t splicer_send(struct splicer *splicer, int fd, const struct iovec *parts,
                    struct buffer *const *buffers, uint32_t count)
{
    CHECK(count <= CONNECTION_PIECES);
    struct iovec copied[CONNECTION_PIECES]; // what lies between the last run and the next
    uint32_t copied_count = 0;
    size_t sent = 0;
    for (uint32_t i = 0; i < count && !splicer->is_unsupported; i++) {
        copied[copied_count++] = parts[i];
        struct iovec run = run_of(parts[i]);
        if (!is_allowed(buffers[i]) || run.iov_len == 0)
            continue;
        size_t before = (size_t)((uint8_t *)run.iov_base - (uint8_t *)parts[i].iov_base);
        copied[copied_count - 1].iov_len = before;
        if ((!splicer->is_open && !open_pipe(splicer)) ||
            !copy_parts(fd, copied, copied_count, &sent))
            break;
        size_t taken = splice_run(splicer, fd, run);
        if (taken > 0)
            buffers[i]->number = SPLICE_DONE;
        sent += taken;
        if (taken < run.iov_len)
            break;
        copied[0] = (struct iovec){.iov_base = (uint8_t *)run.iov_base + run.iov_len,
                                   .iov_len = parts[i].iov_len - before - run.iov_len};
        copied_count = 1;
    }
    return sent;
}

size_t splicer_relay(struct splicer *splicer, int from, int to, size_t size, size_t *sent)
{
    *sent = 0;
    if (size == 0 || splicer->is_unsupported || (!splicer->is_open && !open_pipe(splicer)))
        return 0;
    ssize_t piped = splice(from, NULL, splicer->pipe[1], NULL, size, SPLICE_F_NONBLOCK);
    if (piped <= 0) {
        splicer->is_unsupported = piped < 0 && (errno == EPERM || errno == ENOSYS);
        return 0;
    }
    *sent = splicer_send_pipe(splicer, splicer->pipe[0], to, (size_t)piped, 0);
    return (size_t)piped;
}
