// Sends lent memory without a copy: vmsplice(2) puts references to its pages into a pipe, and
// splice(2) moves them to the socket.
//
// The kernel keeps those references after the buffer has been released, until the peer has read the
// bytes. So the lender must never write to the pages again. It can discard them instead.
// docs/design/cache.md#splicing
#pragma once

#include <sys/uio.h>

#include "base/transport/memory/buffer.h"

// Copying fewer bytes costs less than the system calls.
#define SPLICE_RUN_MIN (32U << 10)

// The `number` of a lent buffer.
enum splice_state {
    SPLICE_FORBIDDEN, // the default
    SPLICE_ALLOWED,   // set by the lender
    SPLICE_DONE,      // the kernel may refer to any page that lies wholly inside the buffer
};

static inline bool buffer_may_splice(const struct buffer *buffer)
{
    return buffer->kind == BUFFER_LENT && buffer->number != SPLICE_FORBIDDEN;
}

// One worker's pipe. It starts zeroed, opens at its first use, and is empty between calls.
struct splicer {
    bool is_open, is_unsupported, blocks_sigpipe;
    int pipe[2];
    int null; // takes what a socket has not taken
};

// Moves up to `size` bytes from any pipe to a non-blocking socket, and returns how many. Errors
// count as 0 bytes. `flags` are those of splice(2).
size_t splicer_send_pipe(struct splicer *splicer, int pipe_fd, int fd, size_t size, unsigned flags);

// Sends a prefix of `parts` to a non-blocking socket, and returns its size. That is 0 unless one
// of them is worth a splice. `buffers[i]` holds `parts[i]`. The caller's own send of any rest
// flushes the socket, and reports any error.
size_t splicer_send(struct splicer *splicer, int fd, const struct iovec *parts,
                    struct buffer *const *buffers, uint32_t count);

// Moves up to `size` bytes between two non-blocking sockets. Returns how many it has received or a
// negative errno, and sets `*sent`. The caller must read the difference from the pipe. An error of
// the send counts as 0 bytes.
ssize_t splicer_relay(struct splicer *splicer, int from, int to, size_t size, size_t *sent);

void splicer_close(struct splicer *splicer);

// socket_splice.c. These take a connection for which connection_can_splice() holds.

struct connection;

// Sends up to `size` bytes from a pipe at once, and returns how many. Errors count as 0 bytes.
// Unless it `fills` the send buffer, the connection is then `blocked` until a third of that is
// free. That makes the next send large, but leaves fewer bytes in flight.
uint32_t connection_send_pipe(struct connection *connection, int pipe_fd, uint32_t size,
                              bool fills);

// Makes the connection `blocked` until the kernel has transmitted all that it holds. Returns false
// if that is not possible: a send is in progress, or the socket is not TCP.
bool connection_await_drain(struct connection *connection);
