// Fails one call site of a daemon on request. The linker's --wrap sends Weir's own calls here, also
// under a sanitizer, and leaves the calls of shared libraries alone. The return address identifies
// the site. All processes of a daemon map the file $WEIR_FAULTS, which faults/sites.py writes.
//
// meson.build and sites.py read the lines that start with WRAP. The string in such a line lists the
// errors to inject.
#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/ring/ring.h"

#define PENDING_MAX 256

struct site {
    int32_t offset;         // of the return address, from faults_attach()
    int32_t jumps_to;       // the offset of the wrapper for a tail call, else 0
    _Atomic int32_t error;  // 0: the site is not armed
    _Atomic int32_t calls;  // all
    _Atomic int32_t viable; // calls whose arguments allow a failure
};

struct control {
    int32_t site_count;
    _Atomic int32_t passes;   // calls of the armed site that succeed first
    _Atomic int32_t failures; // calls that then fail
    _Atomic int32_t fired;
    _Atomic uint64_t armed_ns;
    struct site sites[]; // sorted by offset
};

// A ring operation whose result will be replaced.
struct pending {
    struct ring_operation *operation; // NULL: the entry is free
    void (*done)(struct ring_operation *operation, int32_t result, uint32_t flags);
    int error;
};

static struct control *control;
static _Thread_local struct pending pending[PENDING_MAX];

__attribute__((constructor)) static void faults_attach(void)
{
    const char *path = getenv("WEIR_FAULTS");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    control = mmap(NULL, (size_t)lseek(fd, 0, SEEK_END), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    CHECK(control != MAP_FAILED);
    close(fd);
}

static int compare_offsets(const void *offset, const void *site)
{
    return *(const int32_t *)offset - ((const struct site *)site)->offset;
}

// A tail call leaves no return address. An armed one stands for all tail calls of its wrapper.
static struct site *find_site(intptr_t return_address, intptr_t wrapper)
{
    int32_t offset = (int32_t)(return_address - (intptr_t)faults_attach);
    struct site *site = bsearch(&offset, control->sites, (size_t)control->site_count, sizeof(*site),
                                compare_offsets);
    for (int32_t i = 0; !site && i < control->site_count; i++) {
        if (control->sites[i].error &&
            control->sites[i].jumps_to == wrapper - (intptr_t)faults_attach)
            site = &control->sites[i];
    }
    return site;
}

// Counts a call. Returns the error with which it must fail, or 0.
static int error_at(const void *return_address, intptr_t wrapper, bool is_viable)
{
    struct site *site = control ? find_site((intptr_t)return_address, wrapper) : NULL;
    if (!site)
        return 0;
    site->calls++;
    site->viable += is_viable;
    int error = site->error;
    if (!error || !is_viable || control->passes-- > 0 || control->failures-- <= 0)
        return 0;
    control->fired++;
    return error;
}

// An eventfd, a timerfd and a signalfd need no resource to be read or written.
static bool does_io(long fd)
{
    struct stat status;
    return fstat((int)fd, &status) == 0 &&
           (S_ISREG(status.st_mode) || S_ISBLK(status.st_mode) || S_ISSOCK(status.st_mode));
}

static struct pending *find_pending(const struct ring_operation *operation)
{
    size_t index = 0;
    while (index < PENDING_MAX && pending[index].operation != operation)
        index++;
    CHECK(index < PENDING_MAX);
    return &pending[index];
}

static void complete_with_error(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct pending *entry = find_pending(operation);
    entry->operation = NULL;
    operation->done = entry->done;
    operation->done(operation, -entry->error, flags);
}

static void replace_result(struct ring_operation *operation, int error)
{
    *find_pending(NULL) = (struct pending){.operation = operation, .error = error};
}

// Returns true if entries wait, because only then does io_uring_enter() allocate. It also diverts
// the completions: a caller may set `done` after it has queued the operation.
static bool submits(unsigned entries)
{
    for (struct pending *entry = pending; entry < pending + PENDING_MAX; entry++) {
        if (entry->operation && !entry->done) {
            entry->done = entry->operation->done;
            entry->operation->done = complete_with_error;
        }
    }
    return entries > 0;
}

// The linker prescribes the names. All arguments and results are integers or pointers, so one
// signature serves every function on x86-64.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,performance-no-int-to-ptr)
// NOLINTBEGIN(bugprone-macro-parentheses)
#define DEFINE(name, is_viable, on_error)                                                      \
    long __real_##name(long a, ...);                                                           \
    long __wrap_##name(long a, long b, long c, long d, long e, long f, long g);                \
    long __wrap_##name(long a, long b, long c, long d, long e, long f, long g)                 \
    {                                                                                          \
        int error = error_at(__builtin_return_address(0), (intptr_t)__wrap_##name, is_viable); \
        if (error) {                                                                           \
            on_error;                                                                          \
        }                                                                                      \
        return __real_##name(a, b, c, d, e, f, g);                                             \
    }

#define WRAP_IF(name, errors, is_viable)   DEFINE(name, is_viable, errno = error; return -1)
#define WRAP(name, errors)                 WRAP_IF(name, errors, true)
#define WRAP_NULL(name, errors)            DEFINE(name, true, errno = error; return 0)
#define WRAP_CODE(name, errors, sign)      DEFINE(name, true, return sign error)
#define WRAP_SUBMIT(name, errors, entries) DEFINE(name, submits(entries), return -error)
// The kernel gets an invalid argument, so the operation has no effect and completes as usual.
#define WRAP_RING(name, errors, operation, spoil) \
    DEFINE(name, true, replace_result((struct ring_operation *)operation, error); spoil)
// The ring keeps an intact copy of the entry, from which it repeats the operation.
#define WRAP_TRACKED(name, errors) \
    DEFINE(name, true, __real_##name(a, b, c); return cancel((struct io_uring_sqe *)b, error))

static long cancel(struct io_uring_sqe *entry, int error)
{
    entry->fd = -1;
    entry->addr = (uintptr_t)"";
    replace_result((struct ring_operation *)entry->user_data, error);
    return 0;
}

// Descriptors
WRAP(dup, "EMFILE")
WRAP(epoll_create1, "EMFILE ENOMEM")
WRAP_IF(epoll_ctl, "ENOSPC ENOMEM", (int)b == EPOLL_CTL_ADD)
WRAP(eventfd, "EMFILE ENOMEM")
WRAP_IF(fcntl64, "EMFILE", (int)b == F_DUPFD || (int)b == F_DUPFD_CLOEXEC)
WRAP(memfd_create, "EMFILE ENOMEM")
WRAP(pidfd_open, "EMFILE ENOMEM")
WRAP(pipe2, "EMFILE ENFILE")
WRAP(signalfd, "EMFILE ENOMEM")
WRAP_IF(syscall, "EMFILE ENOMEM", (int)a == SYS_openat2)
WRAP(timerfd_create, "EMFILE ENOMEM")

// Memory and processes
WRAP(fork, "EAGAIN ENOMEM")
WRAP(mmap64, "ENOMEM")
WRAP_CODE(posix_spawn, "EAGAIN ENOMEM", +)
WRAP_CODE(pthread_create, "EAGAIN", +)

// Files
WRAP(access, "ENOMEM EIO")
WRAP(chmod, "EIO")
WRAP(chown, "EIO")
WRAP(fallocate64, "ENOSPC EIO")
WRAP(fchmod, "EIO")
WRAP(fchown, "EIO")
WRAP(fchownat, "EIO")
WRAP(fdatasync, "EIO ENOSPC")
WRAP_IF(flock, "ENOLCK", (int)b != LOCK_UN)
WRAP_NULL(fopen64, "EMFILE ENOMEM")
WRAP(fstatat64, "ENOMEM")
WRAP(fsync, "EIO ENOSPC")
WRAP(ftruncate64, "EIO")
WRAP(link, "ENOSPC EIO")
WRAP(lstat64, "ENOMEM")
WRAP(mkdir, "ENOSPC ENOMEM")
WRAP(mkfifo, "ENOSPC")
WRAP_NULL(mkdtemp, "ENOSPC")
WRAP(open64, "EMFILE ENOMEM")
WRAP(openat64, "EMFILE ENOMEM")
WRAP_NULL(opendir, "EMFILE ENOMEM")
WRAP_CODE(posix_fallocate64, "ENOSPC", +)
WRAP(pread64, "EIO")
WRAP(preadv64, "EIO")
WRAP(pwrite64, "ENOSPC EIO")
WRAP(pwritev64v2, "ENOSPC EIO")
WRAP_IF(read, "EIO", does_io(a))
WRAP(readlink, "ENOMEM EIO")
WRAP_IF(readv, "EIO", does_io(a))
WRAP_NULL(realpath, "ENOMEM EIO")
WRAP(rename, "ENOSPC ENOMEM")
WRAP(renameat, "ENOSPC ENOMEM")
WRAP(sendfile64, "ENOMEM EIO")
WRAP(stat64, "ENOMEM")
WRAP(statx, "ENOMEM")
WRAP(truncate64, "EIO")
WRAP(unlink, "EIO")
WRAP(unlinkat, "EIO")
WRAP_IF(write, "ENOSPC EIO", does_io(a))
WRAP_IF(writev, "ENOSPC EIO", does_io(a))

// Sockets
WRAP(accept4, "EMFILE ENOBUFS")
WRAP(bind, "ENOMEM")
WRAP(connect, "ENOBUFS")
WRAP(getifaddrs, "EMFILE ENOBUFS")
WRAP_NULL(if_nametoindex, "EMFILE")
WRAP(recv, "ENOMEM")
WRAP(recvfrom, "ENOMEM")
WRAP(recvmmsg, "ENOMEM")
WRAP(recvmsg, "ENOMEM")
WRAP(send, "ENOBUFS ENOMEM")
WRAP(sendmmsg, "ENOBUFS ENOMEM")
WRAP(sendmsg, "ENOBUFS ENOMEM")
WRAP(sendto, "ENOBUFS ENOMEM")
WRAP(socket, "EMFILE ENOBUFS")
WRAP(socketpair, "EMFILE ENFILE")
WRAP(splice, "ENOMEM")

// These calls never fail. Their counts reveal a loop that spins.
WRAP_IF(epoll_wait, "", false)
WRAP_IF(poll, "", false)
WRAP_IF(ppoll, "", false)

// The ring's own system calls
WRAP_CODE(io_uring_queue_init_params, "EMFILE ENOMEM", -)
WRAP_CODE(io_uring_register, "ENOMEM", -)
WRAP_CODE(io_uring_register_buf_ring, "ENOMEM", -)
WRAP_CODE(io_uring_register_buffers, "ENOMEM", -)
WRAP_SUBMIT(io_uring_submit, "EAGAIN", io_uring_sq_ready((void *)a))
WRAP_SUBMIT(io_uring_submit_and_get_events, "EAGAIN", io_uring_sq_ready((void *)a))
WRAP_SUBMIT(io_uring_enter2, "EAGAIN", (unsigned)b)

// Ring operations
WRAP_TRACKED(file_call_track, "ECANCELED")
WRAP_RING(ring_accept, "EMFILE ENOBUFS", d, b = -1)
WRAP_RING(ring_connect, "ENOBUFS EADDRNOTAVAIL", e, b = -1)
WRAP_RING(ring_flush, "EIO ENOSPC", c, b = -1)
WRAP_RING(ring_flush_folder, "EIO ENOSPC", c, b = -1)
WRAP_RING(ring_open, "EMFILE ENOMEM", e, c = (long)"")
WRAP_RING(ring_poll, "ENOMEM", c, b = -1)
WRAP_RING(ring_poll_closed, "ENOMEM", c, b = -1)
WRAP_RING(ring_poll_writable, "ENOMEM", c, b = -1)
WRAP_RING(ring_read, "EIO ENOMEM", f, b = -1)
WRAP_RING(ring_receive, "ENOMEM", e, b = -1)
WRAP_RING(ring_send, "ENOBUFS ENOMEM", e, b = -1)
WRAP_RING(ring_send_pieces, "ENOBUFS ENOMEM", d, b = -1)
WRAP_RING(ring_send_quietly, "ENOBUFS ENOMEM", e, b = -1)
WRAP_RING(ring_send_zero_copy, "ENOBUFS ENOMEM", d, b = -1)
WRAP_RING(ring_splice, "EIO ENOMEM", f, b = -1)
WRAP_RING(ring_stat, "ENOMEM", d, b = -1)
WRAP_RING(ring_write, "ENOSPC EIO", g, b = -1)

__typeof__(log_write) __real_log_write, __wrap_log_write;

// One daemon serves many trials. Each trial starts a new window of every rate-limited message.
void __wrap_log_write(struct log_limit *limit, enum log_level level, const char *event,
                      const struct log_field *fields, size_t count)
{
    if (control && limit && limit->window_start_ns < control->armed_ns) {
        limit->window_start_ns = clock_monotonic_ns();
        limit->passed = 0;
    }
    __real_log_write(limit, level, event, fields, count);
}
// NOLINTEND(bugprone-macro-parentheses)
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,performance-no-int-to-ptr)
