// The kernel runs most operations on files on threads of its own (io_uring/io-wq.c). If a limit of
// processes lets it start none, it completes them with ECANCELED before they have begun. The ring's
// thread then makes the system call itself, and waits for the disk. No caller cancels these
// operations, so the result has no other meaning.
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "base/ring/file_call_priv.h"

#define CALLS_MAX 65536U // in flight; a further operation's callback gets ECANCELED as it is
// The kernel tries for 30 ms before it cancels an operation, so the next ones do not ask it.
#define DIRECT_NS NANOSECONDS_PER_SECOND

struct file_call {
    struct ring_operation completion; // first
    struct ring_operation *operation; // the caller's, or NULL
    struct file_calls *calls;
    struct io_uring_sqe entry;
    bool is_direct; // the kernel has got a NOP in its place
};

static _Atomic uint64_t shortages;

static void *pointer_of(uint64_t address)
{
    return (void *)(uintptr_t)address; // NOLINT(performance-no-int-to-ptr): the kernel's format
}

static long call_directly(const struct io_uring_sqe *entry)
{
    const struct iovec memory = {pointer_of(entry->addr), entry->len};
    switch (entry->opcode) {
    case IORING_OP_OPENAT2:
        return syscall(SYS_openat2, entry->fd, memory.iov_base, pointer_of(entry->addr2),
                       memory.iov_len);
    case IORING_OP_STATX:
        return statx(entry->fd, "", AT_EMPTY_PATH, entry->len, pointer_of(entry->addr2));
    case IORING_OP_READ:
    case IORING_OP_READ_FIXED:
        return preadv(entry->fd, &memory, 1, (off_t)entry->off);
    case IORING_OP_WRITE:
    case IORING_OP_WRITE_FIXED:
        return pwritev2(entry->fd, &memory, 1, (off_t)entry->off, (int)entry->rw_flags);
    case IORING_OP_SPLICE:
        return splice(entry->splice_fd_in, &(loff_t){(loff_t)entry->splice_off_in}, entry->fd, NULL,
                      entry->len, 0);
    case IORING_OP_FSYNC:
        return entry->fsync_flags ? fdatasync(entry->fd) : fsync(entry->fd);
    default:
        CHECK(entry->opcode == IORING_OP_CLOSE);
        return close(entry->fd);
    }
}

static void complete(struct ring_operation *completion, int32_t result, uint32_t flags)
{
    struct file_call *call = (struct file_call *)completion;
    struct ring_operation *operation = call->operation;
    if (result == -ECANCELED) {
        static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
        log_limited(&limit, LOG_WARNING, "io_uring cannot start a thread, so file access is slow",
                    LOG_STRING("why", "ECANCELED"),
                    LOG_STRING("remedy", "raise the limit of processes (TasksMax, or ulimit -u)"));
        call->calls->direct_until_ns = clock_monotonic_ns() + DIRECT_NS;
    }
    if (result == -ECANCELED || call->is_direct) {
        shortages++;
        const long returned = call_directly(&call->entry);
        result = returned < 0 ? -errno : (int32_t)returned;
    }
    pool_release(&call->calls->pool, pool_index(&call->calls->pool, call));
    if (operation)
        operation->done(operation, result, flags);
}

enum error file_calls_init(struct file_calls *calls)
{
    return pool_init(&calls->pool, CALLS_MAX, sizeof(struct file_call));
}

void file_call_track(struct file_calls *calls, struct io_uring_sqe *entry,
                     struct ring_operation *operation)
{
    const uint32_t index = pool_acquire(&calls->pool);
    if (index == POOL_NONE)
        return;
    struct file_call *call = pool_at(&calls->pool, index);
    if (calls->direct_until_ns && clock_monotonic_ns() >= calls->direct_until_ns)
        calls->direct_until_ns = 0;
    *call = (struct file_call){{complete}, operation, calls, *entry, calls->direct_until_ns != 0};
    if (call->is_direct)
        *entry = (struct io_uring_sqe){.opcode = IORING_OP_NOP};
    io_uring_sqe_set_data(entry, call);
}

uint64_t ring_thread_shortages(void)
{
    return shortages;
}
