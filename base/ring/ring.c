#include "base/ring/ring.h"

#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/shortage.h"
#include "base/ring/alarm_priv.h"
#include "base/ring/file_call_priv.h"
#include "base/ring/quiet_send_priv.h"
#include "base/ring/setup_priv.h"

#define GROUPS_MAX      8
#define EARLY_BATCH     4U // measured: 8 gains less, and each submission costs a system call
#define SUBMIT_RETRY_MS 10
#define GAP_NS          (5 * NANOSECONDS_PER_MILLISECOND)

#ifndef IORING_FEAT_NO_IOWAIT // Linux 6.15
#define IORING_FEAT_NO_IOWAIT  (1U << 17)
#define IORING_ENTER_NO_IOWAIT (1U << 7)
#endif

// The kernel takes no more in one piece.
#define PIN_PIECE (1ull << 30)
#define PINS_MAX  256u
#define PINS_NONE UINT32_MAX

_Static_assert(RING_HAS_BUFFER == IORING_CQE_F_BUFFER && RING_MORE == IORING_CQE_F_MORE &&
                   IORING_CQE_BUFFER_SHIFT == 16,
               "flags are passed on as they come");

struct ring_buffers {
    struct io_uring_buf_ring *shared; // with the kernel; owned
    uint32_t size, count;
    uint16_t group;
};

struct ring {
    struct io_uring uring;
    uint64_t *now_ns;    // the user's clock, or NULL
    uint32_t wait_flags; // for io_uring_enter()
    int wake_fd;
    uint64_t wakes; // what a read of it gives
    struct ring_operation woken;
    struct ring_buffers groups[GROUPS_MAX];
    uint16_t group_count;
    uint32_t early_count;  // calls of ring_submit_early()
    const uint8_t *pinned; // in pieces of PIN_PIECE; borrowed
    size_t pinned_size;
    struct file_calls file_calls;
    struct alarm alarm;
    struct quiet_sends quiet;
};

// Takes the result of io_uring_enter(). Without memory, the kernel leaves entries in the queue.
// They point to memory that is valid only in this turn, so the thread waits until they are taken.
static void finish_submitting(struct ring *ring, int result)
{
    while (io_uring_sq_ready(&ring->uring) > 0) {
        static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
        if (result < 0) {
            log_limited(&limit, LOG_WARNING, "the kernel takes no io_uring operations",
                        LOG_STRING("why", strerror(-result)),
                        LOG_STRING("remedy", "check this host's memory"));
            poll(NULL, 0, SUBMIT_RETRY_MS);
        }
        result = io_uring_submit(&ring->uring);
    }
}

static struct io_uring_sqe *next_entry(struct ring *ring, struct ring_operation *operation)
{
    struct io_uring_sqe *entry = io_uring_get_sqe(&ring->uring);
    if (__builtin_expect(!entry, 0)) {
        // Too many for one turn: those before go now. What they need no longer has to stay.
        ring_submit(ring);
        entry = io_uring_get_sqe(&ring->uring);
        CHECK(entry);
    }
    io_uring_sqe_set_data(entry, operation);
    return entry;
}

static void listen_for_wakes(struct ring *ring)
{
    struct io_uring_sqe *entry = next_entry(ring, &ring->woken);
    io_uring_prep_read(entry, ring->wake_fd, &ring->wakes, sizeof(ring->wakes), 0);
}

static void woken(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    if (result < 0)
        shortage_back_off("wait for events", -result);
    struct ring *ring = (struct ring *)((uint8_t *)operation - offsetof(struct ring, woken));
    listen_for_wakes(ring);
}

static enum error explain(int failed, char *why)
{
    switch (failed) {
    case EMLINK:
        snprintf(why, RING_WHY_SIZE, "no spare io_uring is left: run weirctl upgrade, or restart");
        return ERROR_FULL;
    case ENOSYS:
    case EINVAL:
        snprintf(why, RING_WHY_SIZE,
                 "io_uring is missing or too old (%s): Linux 6.1 or newer is required; in a "
                 "container, the seccomp profile must allow io_uring",
                 strerror(failed));
        return ERROR_UNSUPPORTED;
    case EPERM:
    case EACCES:
        snprintf(why, RING_WHY_SIZE,
                 "io_uring is not permitted: set the sysctl kernel.io_uring_disabled to 0; in a "
                 "container, allow io_uring_setup, io_uring_enter and io_uring_register in the "
                 "seccomp profile");
        return ERROR_PERMISSION;
    case ENOMEM:
        snprintf(why, RING_WHY_SIZE,
                 "cannot allocate an io_uring: out of memory; raise the locked memory limit "
                 "(ulimit -l)");
        return ERROR_NO_MEMORY;
    default:
        snprintf(why, RING_WHY_SIZE, "cannot set up io_uring: %s", strerror(failed));
        return ERROR_SYSTEM;
    }
}

enum error ring_create(const struct ring_options *options, struct ring **ring, char *why)
{
    struct ring *made = calloc(1, sizeof(*made));
    if (!made)
        return explain(ENOMEM, why);
    int result = file_calls_init(&made->file_calls) ? -ENOMEM : ring_setup(options, &made->uring);
    if (result < 0)
        goto release;
    made->now_ns = options->now_ns;
    made->wake_fd = eventfd(0, EFD_CLOEXEC);
    if (made->wake_fd < 0) {
        result = -errno;
        goto exit_ring;
    }
    made->wait_flags = IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG;
    if (io_uring_register_ring_fd(&made->uring) == 1) // saves a look-up a turn
        made->wait_flags |= IORING_ENTER_REGISTERED_RING;
    if (options->serves_network && made->uring.features & IORING_FEAT_NO_IOWAIT)
        made->wait_flags |= IORING_ENTER_NO_IOWAIT;
    made->woken.done = woken;
    listen_for_wakes(made);
    *ring = made;
    return ERROR_NONE;

exit_ring:
    io_uring_queue_exit(&made->uring);
release:
    pool_fini(&made->file_calls.pool);
    free(made);
    return explain(-result, why);
}

void ring_destroy(struct ring *ring)
{
    if (!ring)
        return;
    if (ring->quiet.used) // their callers may count them as sent
        ring_submit(ring);
    io_uring_queue_exit(&ring->uring);
    for (uint16_t group = 0; group < ring->group_count; group++)
        free(ring->groups[group].shared);
    close(ring->wake_fd);
    pool_fini(&ring->file_calls.pool);
    free(ring);
}

// The kernel finishes some operations at a time, and then says that there are more. It may also say
// so where there is nothing: another processor sets the flag after it has added the work.
static void collect(struct ring *ring)
{
    while (IO_URING_READ_ONCE(*ring->uring.sq.kflags) & IORING_SQ_TASKRUN) {
        uint32_t ready = io_uring_cq_ready(&ring->uring);
        io_uring_get_events(&ring->uring);
        if (io_uring_cq_ready(&ring->uring) == ready)
            return;
    }
}

static uint32_t call_back(struct ring *ring)
{
    uint32_t head, count = 0;
    struct io_uring_cqe *entry;
    if (ring->now_ns) {
        uint64_t last_ns = *ring->now_ns;
        *ring->now_ns = clock_monotonic_ns();
        // The user's timers must not expire ahead of what has finished while the thread stood
        // still.
        if (*ring->now_ns - last_ns > GAP_NS)
            collect(ring);
    }
    const uint32_t confirmed = quiet_sends_confirm(&ring->quiet, &ring->uring);
    io_uring_for_each_cqe(&ring->uring, head, entry)
    {
        struct ring_operation *operation = io_uring_cqe_get_data(entry);
        count++;
        if (operation)
            operation->done(operation, entry->res, entry->flags);
    }
    io_uring_cq_advance(&ring->uring, count);
    return confirmed + count;
}

// Enters the kernel by itself, because liburing 2.3 cannot pass IORING_ENTER_NO_IOWAIT.
uint32_t ring_gather(struct ring *ring, uint32_t count, uint64_t wait_ns)
{
    struct io_uring *uring = &ring->uring;
    const struct __kernel_timespec wait = {
        .tv_sec = (int64_t)(wait_ns / NANOSECONDS_PER_SECOND),
        .tv_nsec = (int64_t)(wait_ns % NANOSECONDS_PER_SECOND),
    };
    struct io_uring_getevents_arg argument = {.ts = wait_ns == UINT64_MAX ? 0 : (uintptr_t)&wait};
    const uint32_t queued = io_uring_sq_ready(uring);
    uring->sq.sqe_head = uring->sq.sqe_tail;
    io_uring_smp_store_release(uring->sq.ktail, uring->sq.sqe_tail);
    if (queued > 0 || io_uring_cq_ready(uring) < count) {
        int result = io_uring_enter2((unsigned)uring->enter_ring_fd, queued, count,
                                     ring->wait_flags, (void *)&argument, sizeof(argument));
        finish_submitting(ring, result);
    }
    return call_back(ring);
}

// The kernel's flags show whether it has completions, so a thread need not enter it to find out.
static bool kernel_has_work(const struct ring *ring)
{
    return io_uring_sq_ready(&ring->uring) > 0 ||
           IO_URING_READ_ONCE(*ring->uring.sq.kflags) & (IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW);
}

uint32_t ring_turn(struct ring *ring, uint64_t wait_ns)
{
    if (wait_ns > 0) {
        const bool has_alarm = ring->now_ns && alarm_set(&ring->alarm, &ring->uring, wait_ns);
        return ring_gather(ring, 1, has_alarm ? UINT64_MAX : wait_ns);
    }
    if (kernel_has_work(ring))
        finish_submitting(ring, io_uring_submit_and_get_events(&ring->uring));
    return call_back(ring);
}

bool ring_is_idle(const struct ring *ring)
{
    return !kernel_has_work(ring) && io_uring_cq_ready(&ring->uring) == 0;
}

void ring_submit(struct ring *ring)
{
    finish_submitting(ring, 0);
}

void ring_submit_early(struct ring *ring)
{
    if (++ring->early_count % EARLY_BATCH == 0)
        ring_submit(ring);
}

void ring_look(struct ring *ring, void (*seen)(struct ring_operation *operation))
{
    uint32_t head;
    struct io_uring_cqe *entry;
    if (kernel_has_work(ring))
        finish_submitting(ring, io_uring_submit_and_get_events(&ring->uring));
    collect(ring);
    io_uring_for_each_cqe(&ring->uring, head, entry)
    {
        struct ring_operation *operation = io_uring_cqe_get_data(entry);
        if (operation)
            seen(operation);
    }
}

void ring_wake(struct ring *ring)
{
    // Fails only where 2^64 - 2 wakes were not seen yet.
    ssize_t written = write(ring->wake_fd, &(uint64_t){1}, sizeof(uint64_t));
    (void)written;
}

enum error ring_buffers_create(struct ring *ring, uint32_t size, uint32_t count,
                               struct ring_buffers **buffers)
{
    CHECK(count > 0 && (count & (count - 1)) == 0 && count <= 1u << 15);
    CHECK(ring->group_count < GROUPS_MAX);
    struct ring_buffers *group = &ring->groups[ring->group_count];
    *group = (struct ring_buffers){.size = size, .count = count, .group = ring->group_count};
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t bytes = count * sizeof(struct io_uring_buf);
    group->shared = aligned_alloc(page, (bytes + page - 1) / page * page);
    if (!group->shared)
        return ERROR_NO_MEMORY;
    io_uring_buf_ring_init(group->shared);
    struct io_uring_buf_reg what = {
        .ring_addr = (uintptr_t)group->shared, .ring_entries = count, .bgid = group->group};
    int result = io_uring_register_buf_ring(&ring->uring, &what, 0);
    if (result < 0) {
        free(group->shared);
        return result == -ENOMEM ? ERROR_NO_MEMORY : ERROR_UNSUPPORTED;
    }
    ring->group_count++;
    *buffers = group;
    return ERROR_NONE;
}

void ring_buffers_give(struct ring_buffers *buffers, uint32_t number, uint8_t *memory)
{
    DCHECK(number < buffers->count);
    io_uring_buf_ring_add(buffers->shared, memory, buffers->size, (uint16_t)number,
                          io_uring_buf_ring_mask(buffers->count), 0);
    io_uring_buf_ring_advance(buffers->shared, 1);
}

void ring_accept(struct ring *ring, int fd, bool is_multishot, struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_accept(entry, fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (is_multishot)
        entry->ioprio |= IORING_ACCEPT_MULTISHOT;
}

void ring_connect(struct ring *ring, int fd, const struct sockaddr *address, socklen_t size,
                  struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_connect(entry, fd, address, size);
}

void ring_receive(struct ring *ring, int fd, struct ring_buffers *buffers,
                  enum ring_receive_mode mode, struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    if (mode == RING_RECEIVE_MULTISHOT)
        io_uring_prep_recv_multishot(entry, fd, NULL, 0, 0);
    else
        io_uring_prep_recv(entry, fd, NULL, buffers->size, 0);
    if (mode == RING_RECEIVE_POLL_FIRST)
        entry->ioprio |= IORING_RECVSEND_POLL_FIRST;
    entry->flags |= IOSQE_BUFFER_SELECT;
    entry->buf_group = buffers->group;
}

// With MSG_WAITALL the kernel goes on after a part was sent.
#define SEND_FLAGS (MSG_NOSIGNAL | MSG_WAITALL)

// A call of its own, so that the common path saves no registers.
static __attribute__((noinline, cold)) void submit_and_send(struct ring *ring, int fd,
                                                            const void *data, size_t size,
                                                            struct ring_operation *operation)
{
    io_uring_prep_send(next_entry(ring, operation), fd, data, size, SEND_FLAGS);
}

void ring_send(struct ring *ring, int fd, const void *data, size_t size,
               struct ring_operation *operation)
{
    struct io_uring_sqe *entry = io_uring_get_sqe(&ring->uring);
    if (!entry) {
        submit_and_send(ring, fd, data, size, operation);
        return;
    }
    io_uring_prep_send(entry, fd, data, size, SEND_FLAGS);
    io_uring_sqe_set_data(entry, operation);
}

const struct quiet_sends *ring_quiet_sends(const struct ring *ring)
{
    return &ring->quiet;
}

void ring_send_quietly(struct ring *ring, int fd, const struct iovec *parts, uint32_t count,
                       struct ring_operation *operation)
{
    quiet_send_prepare(&ring->quiet, next_entry(ring, NULL), fd, parts, count, operation);
}

void ring_send_pieces(struct ring *ring, int fd, const struct msghdr *message,
                      struct ring_operation *operation)
{
    io_uring_prep_sendmsg(next_entry(ring, operation), fd, message, SEND_FLAGS);
}

#ifndef IORING_SEND_ZC_REPORT_USAGE // liburing 2.4; a kernel without it returns EINVAL
#define IORING_SEND_ZC_REPORT_USAGE (1U << 3)
#endif

void ring_send_zero_copy(struct ring *ring, int fd, const struct msghdr *message,
                         struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_sendmsg_zc(entry, fd, message, SEND_FLAGS);
    entry->ioprio |= IORING_SEND_ZC_REPORT_USAGE;
}

void ring_close(struct ring *ring, int fd, struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_close(entry, fd);
    file_call_track(&ring->file_calls, entry, operation);
}

void ring_close_socket(struct ring *ring, int fd, struct ring_operation *operation)
{
    io_uring_prep_close(next_entry(ring, operation), fd);
}

void ring_close_in_background(struct ring *ring, int fd)
{
    struct io_uring_sqe *entry = next_entry(ring, NULL);
    io_uring_prep_close(entry, fd);
    entry->flags |= IOSQE_ASYNC;
    file_call_track(&ring->file_calls, entry, NULL);
}

void ring_allow_threads(struct ring *ring, uint32_t count)
{
    unsigned bounded_and_unbounded[2] = {count, 0}; // 0 changes nothing
    io_uring_register_iowq_max_workers(&ring->uring, bounded_and_unbounded);
}

void ring_open(struct ring *ring, int directory_fd, const char *path, struct open_how *how,
               struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_openat2(entry, directory_fd, path, how);
    // The kernel opens a cached name at once, but NFS and FUSE then still wait for their server.
    if (!(how->flags & O_PATH) && !(how->resolve & RESOLVE_CACHED))
        entry->flags |= IOSQE_ASYNC;
    file_call_track(&ring->file_calls, entry, operation);
}

void ring_stat(struct ring *ring, int fd, struct statx *status, struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_statx(entry, fd, "", AT_EMPTY_PATH, STATX_BASIC_STATS, status);
    file_call_track(&ring->file_calls, entry, operation);
}

void ring_splice(struct ring *ring, int fd, uint64_t offset, int pipe_fd, uint32_t size,
                 struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_splice(entry, fd, (int64_t)offset, pipe_fd, -1, size, 0);
    file_call_track(&ring->file_calls, entry, operation);
}

enum error ring_pin(struct ring *ring, void *memory, size_t size)
{
    CHECK(!ring->pinned && size > 0);
    struct iovec pieces[PINS_MAX];
    uint32_t count = 0;
    for (size_t at = 0; at < size; at += PIN_PIECE) {
        if (count == PINS_MAX)
            return ERROR_UNSUPPORTED;
        size_t left = size - at;
        pieces[count++] = (struct iovec){.iov_base = (uint8_t *)memory + at,
                                         .iov_len = left < PIN_PIECE ? left : PIN_PIECE};
    }
    int result = io_uring_register_buffers(&ring->uring, pieces, count);
    if (result < 0)
        return result == -ENOMEM ? ERROR_NO_MEMORY : ERROR_UNSUPPORTED;
    ring->pinned = memory;
    ring->pinned_size = size;
    return ERROR_NONE;
}

// The piece of pinned memory in which all of this lies, or PINS_NONE.
static uint32_t pin_of(const struct ring *ring, const void *memory, uint32_t size)
{
    uintptr_t from = (uintptr_t)memory - (uintptr_t)ring->pinned;
    if (!ring->pinned || from >= ring->pinned_size || size > ring->pinned_size - from)
        return PINS_NONE;
    uint32_t first = (uint32_t)(from / PIN_PIECE), last = (uint32_t)((from + size - 1) / PIN_PIECE);
    return first == last ? first : PINS_NONE;
}

void ring_read(struct ring *ring, int fd, uint64_t offset, void *memory, uint32_t size,
               struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    uint32_t pin = pin_of(ring, memory, size);
    if (pin == PINS_NONE)
        io_uring_prep_read(entry, fd, memory, size, offset);
    else
        io_uring_prep_read_fixed(entry, fd, memory, size, offset, (int)pin);
    file_call_track(&ring->file_calls, entry, operation);
}

void ring_write(struct ring *ring, int fd, uint64_t offset, const void *memory, uint32_t size,
                bool lasting, struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    uint32_t pin = pin_of(ring, memory, size);
    if (pin == PINS_NONE)
        io_uring_prep_write(entry, fd, memory, size, offset);
    else
        io_uring_prep_write_fixed(entry, fd, memory, size, offset, (int)pin);
    entry->rw_flags = lasting ? RWF_DSYNC : 0;
    file_call_track(&ring->file_calls, entry, operation);
}

void ring_flush(struct ring *ring, int fd, struct ring_operation *operation)
{
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_fsync(entry, fd, IORING_FSYNC_DATASYNC);
    file_call_track(&ring->file_calls, entry, operation);
}

void ring_flush_folder(struct ring *ring, int fd, struct ring_operation *operation)
{
    // Of a folder, ext4 takes names for something that fdatasync() need not save.
    struct io_uring_sqe *entry = next_entry(ring, operation);
    io_uring_prep_fsync(entry, fd, 0);
    file_call_track(&ring->file_calls, entry, operation);
}

void ring_poll(struct ring *ring, int fd, struct ring_operation *operation)
{
    io_uring_prep_poll_add(next_entry(ring, operation), fd, POLLIN);
}

void ring_poll_writable(struct ring *ring, int fd, struct ring_operation *operation)
{
    io_uring_prep_poll_add(next_entry(ring, operation), fd, POLLOUT);
}

void ring_pause(struct ring *ring, uint32_t doublings, struct ring_operation *operation)
{
    static struct __kernel_timespec delays[RING_PAUSE_DOUBLINGS + 1] = {
        {0, 1000000},  {0, 2000000},  {0, 4000000},  {0, 8000000},
        {0, 16000000}, {0, 32000000}, {0, 64000000}, {0, 128000000}};
    CHECK(doublings <= RING_PAUSE_DOUBLINGS);
    io_uring_prep_timeout(next_entry(ring, operation), &delays[doublings], 0, 0);
}

void ring_poll_closed(struct ring *ring, int fd, struct ring_operation *operation)
{
    io_uring_prep_poll_add(next_entry(ring, operation), fd, POLLRDHUP);
}

void ring_cancel(struct ring *ring, struct ring_operation *operation)
{
    // Its own end says all: what this one says is nobody's affair.
    io_uring_prep_cancel(next_entry(ring, NULL), operation, 0);
}
