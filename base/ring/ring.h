// An io_uring of one thread: what waits for the kernel is started here and finishes by a call back,
// so that one system call a turn starts and collects the work of all connections, or of all blocks
// of a disk. No other file names liburing.
//
// An operation is embedded in what it concerns, must stay where it is until its last call back, and
// has that call back in every case, cancelled ones included. Nothing here allocates after creation.
// One thread owns a ring; ring_wake() alone may be called by others.
#pragma once

#include <linux/openat2.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/error.h"

struct ring;
struct statx;

#define RING_WHY_SIZE        256
#define RING_PAUSE_DOUBLINGS 7U // at most

// Bits of a call back's `flags`; the number of a provided buffer is above them.
#define RING_HAS_BUFFER 0x1u // ring_flags_buffer() is the operation's, to be given back
#define RING_MORE       0x2u // the operation goes on: there will be another call

// `result` is what the system call would have returned, or a negative errno.
struct ring_operation {
    void (*done)(struct ring_operation *operation, int32_t result, uint32_t flags);
};

struct ring_options {
    uint32_t submissions; // that a turn can start at once; more take another system call
    uint32_t completions; // that may wait to be seen; no fewer
    uint64_t *now_ns;     // set when a turn has waited, before it calls anybody; NULL: nobody asks
    bool serves_network;  // its waits count as idle time, and not as iowait
};

// ERROR_UNSUPPORTED where the kernel is too old, ERROR_PERMISSION where something forbids
// io_uring, ERROR_NO_MEMORY, ERROR_SYSTEM: `why` (RING_WHY_SIZE bytes) has a sentence with the
// remedy.
enum error ring_create(const struct ring_options *options, struct ring **ring, char *why);

// Sets aside a few rings for ring_create() in a process whose seccomp filter forbids new ones.
void ring_reserve_spares(void);

// Buffers that were provided are given up, and no operation is called back any more. NULL is
// allowed.
void ring_destroy(struct ring *ring);

// Starts what was asked for, waits up to `wait_ns` for something to finish, and calls back for all
// that did. Returns for how many. 0 does not wait; UINT64_MAX waits for ever. A ring with `now_ns`
// may also return at the end of an earlier call's `wait_ns`.
uint32_t ring_turn(struct ring *ring, uint64_t wait_ns);

// The same, but waits until `count` have finished: being woken for each costs more than they do.
uint32_t ring_gather(struct ring *ring, uint32_t count, uint64_t wait_ns);

// Returns true if all operations have been started, and none has a completion. Costs no system
// call.
bool ring_is_idle(const struct ring *ring);

// Starts the queued operations now. Their completions are handled in the next turn.
void ring_submit(struct ring *ring);

// Call this after queueing a disk read. Every few calls submit the queue without waiting for the
// next turn, so that the disk works while this thread handles the remaining completions.
void ring_submit_early(struct ring *ring);

// Starts what was asked for, and tells of what has finished by now whose it is. It is called back
// in the next turn, which does not wait then.
void ring_look(struct ring *ring, void (*seen)(struct ring_operation *operation));

// Ends the wait of ring_turn(), or of its next call, from any thread; also from a signal handler.
void ring_wake(struct ring *ring);

// Memory into which the kernel receives, whichever operation is first to need it: what waits holds
// none. Numbers are below `count`.
struct ring_buffers;

// Makes space for `count` buffers of `size` bytes each, until ring_destroy(). `count` is a power of
// two up to 32768.
enum error ring_buffers_create(struct ring *ring, uint32_t size, uint32_t count,
                               struct ring_buffers **buffers);

// Lends a buffer to the kernel, until a completion names its number.
void ring_buffers_give(struct ring_buffers *buffers, uint32_t number, uint8_t *memory);

static inline uint32_t ring_flags_buffer(uint32_t flags)
{
    return flags >> 16;
}

// Accepts one connection, or all until an error ends it. `result` is a new non-blocking socket.
void ring_accept(struct ring *ring, int fd, bool is_multishot, struct ring_operation *operation);

// Connects a socket. `address` is read before the next turn ends.
void ring_connect(struct ring *ring, int fd, const struct sockaddr *address, socklen_t size,
                  struct ring_operation *operation);

enum ring_receive_mode {
    RING_RECEIVE_ONCE,
    RING_RECEIVE_POLL_FIRST, // once; cheaper if the socket is probably empty
    // Until it is cancelled, the peer has finished (`result` 0), an error comes, or no buffer is
    // left (-ENOBUFS).
    RING_RECEIVE_MULTISHOT,
};

// Receives into provided buffers.
void ring_receive(struct ring *ring, int fd, struct ring_buffers *buffers,
                  enum ring_receive_mode mode, struct ring_operation *operation);

// Tries to send all of it. `result` is below the size, or -EAGAIN, if the peer is gone or the
// kernel has given up waiting for space. Memory is the kernel's until then; the array of pieces
// itself until the next turn ends.
void ring_send(struct ring *ring, int fd, const void *data, size_t size,
               struct ring_operation *operation);
void ring_send_pieces(struct ring *ring, int fd, const struct msghdr *message,
                      struct ring_operation *operation);

// Sends pieces without a copy. If the call back has RING_MORE, the memory stays the kernel's until
// a second one, the notification. Its `result` is not 0 if the kernel has copied after all.
void ring_send_zero_copy(struct ring *ring, int fd, const struct msghdr *message,
                         struct ring_operation *operation);

// Closes and operations on files cannot be cancelled. They work even if the kernel cannot start a
// thread for them. This returns how often that has happened in this process.
uint64_t ring_thread_shortages(void);

// `operation` may be NULL.
void ring_close(struct ring *ring, int fd, struct ring_operation *operation);
// The kernel closes a socket at once, and never needs a thread for it.
void ring_close_socket(struct ring *ring, int fd, struct ring_operation *operation);
// Closes on a kernel thread. Freeing the pages of a large deleted file takes milliseconds.
void ring_close_in_background(struct ring *ring, int fd);

// Lets this many operations wait for a file system at once, each on a kernel thread that is started
// when it is needed. By default there are four per CPU, and further operations wait for those.
void ring_allow_threads(struct ring *ring, uint32_t count);

// Opens a file as openat2() does; `result` is the descriptor. `path` and `how` must stay until
// then. A kernel thread waits for the file system. With RESOLVE_CACHED, the caller vouches that the
// file system never waits, and no thread is used.
void ring_open(struct ring *ring, int directory_fd, const char *path, struct open_how *how,
               struct ring_operation *operation);

// Gets the basic status of an open file. `status` is the kernel's until then.
void ring_stat(struct ring *ring, int fd, struct statx *status, struct ring_operation *operation);

// Reads from a disk or a file, and writes to it. `lasting`: finished when no loss of power can undo
// it. Offsets and memory are aligned as the descriptor wants it.
void ring_read(struct ring *ring, int fd, uint64_t offset, void *memory, uint32_t size,
               struct ring_operation *operation);
void ring_write(struct ring *ring, int fd, uint64_t offset, const void *memory, uint32_t size,
                bool lasting, struct ring_operation *operation);

// Moves up to `size` bytes of a file into an empty pipe, on a kernel thread and without a copy.
void ring_splice(struct ring *ring, int fd, uint64_t offset, int pipe_fd, uint32_t size,
                 struct ring_operation *operation);

// After it, all writes last that had finished when it began; times of the file may not.
void ring_flush(struct ring *ring, int fd, struct ring_operation *operation);

// Has the kernel keep the pages of `memory` at hand for ring_read() and ring_write(), which then
// need not look them up each time. Until ring_destroy(); once a ring. ERROR_NO_MEMORY where less
// memory may be locked (ulimit -l), ERROR_UNSUPPORTED: all works without it, too.
enum error ring_pin(struct ring *ring, void *memory, size_t size);

// The same for the names in a folder.
void ring_flush_folder(struct ring *ring, int fd, struct ring_operation *operation);

// Waits for a descriptor to become readable, once.
void ring_poll(struct ring *ring, int fd, struct ring_operation *operation);
// The same for writable. The peer's FIN ends it too, and `result` then lacks POLLOUT.
void ring_poll_writable(struct ring *ring, int fd, struct ring_operation *operation);
// The same for the peer's FIN or an error. `result` has the bits of poll().
void ring_poll_closed(struct ring *ring, int fd, struct ring_operation *operation);
// Ends with -ETIME after a millisecond, doubled this many times.
void ring_pause(struct ring *ring, uint32_t doublings, struct ring_operation *operation);

// Asks an operation to end, which it does by a last call back (-ECANCELED), or as it would have.
void ring_cancel(struct ring *ring, struct ring_operation *operation);
