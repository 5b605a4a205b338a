#include "base/log.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/log_priv.h"
#include "base/os/clock.h"

// `window_start_ns` while the thread that opened a new window resets its count.
#define WINDOW_OPENING UINT64_MAX

#define PRIORITY_SIZE 3
// How long a line waits for a full pipe or socket. Further lines do not wait until one is written.
#define READER_WAIT_MS 500

// Written by log_configure(), read by every thread that logs.
static _Atomic enum log_level configured_level = LOG_INFO;
static _Atomic bool configured_json;
static _Atomic int configured_fd = STDERR_FILENO;
static _Atomic uint64_t running_revision; // by log_set_revision(), in the same way

static _Atomic uint64_t dropped_lines; // since the last line that was written

void log_configure(enum log_level level, bool json, int fd)
{
    atomic_store_explicit(&configured_level, level, memory_order_relaxed);
    atomic_store_explicit(&configured_json, json, memory_order_relaxed);
    atomic_store_explicit(&configured_fd, fd, memory_order_relaxed);
}

void log_set_revision(uint64_t revision)
{
    atomic_store_explicit(&running_revision, revision, memory_order_relaxed);
}

bool log_enabled(enum log_level level)
{
    return level <= atomic_load_explicit(&configured_level, memory_order_relaxed);
}

bool log_limit_pass(struct log_limit *limit, uint64_t now_ns, uint64_t *suppressed)
{
    uint64_t start = atomic_load(&limit->window_start_ns);
    if (start != WINDOW_OPENING && now_ns >= start && now_ns - start >= limit->interval_ns &&
        atomic_compare_exchange_strong(&limit->window_start_ns, &start, WINDOW_OPENING)) {
        atomic_store(&limit->passed, 0);
        atomic_store(&limit->window_start_ns, now_ns);
        start = now_ns;
    }
    // The count stops at the burst, so it cannot wrap however long a window is.
    uint32_t passed = atomic_load(&limit->passed);
    while (start != WINDOW_OPENING && passed < limit->burst) {
        if (atomic_compare_exchange_weak(&limit->passed, &passed, passed + 1)) {
            *suppressed = atomic_exchange(&limit->suppressed, 0);
            return true;
        }
    }
    atomic_fetch_add(&limit->suppressed, 1);
    return false;
}

// Returns the prefix by which journald learns a line's priority (sd-daemon(3)), or "" if `fd` is
// not the stream that systemd names in JOURNAL_STREAM. An upgrade redirects standard error for a
// moment, so the result is not cached.
static const char *priority_of(enum log_level level, int fd)
{
    static const char *const priorities[] = {
        [LOG_ERROR] = "<3>", [LOG_WARNING] = "<4>", [LOG_INFO] = "<6>", [LOG_DEBUG] = "<7>"};
    const char *journal = getenv("JOURNAL_STREAM");
    struct stat status;
    if (!journal || fstat(fd, &status) != 0)
        return "";
    char stream[48];
    snprintf(stream, sizeof(stream), "%ju:%ju", (uintmax_t)status.st_dev, (uintmax_t)status.st_ino);
    return strcmp(stream, journal) == 0 ? priorities[level] : "";
}

// Returns false if the reader has stalled. O_NONBLOCK would also apply to other processes. Where
// the kernel lacks RWF_NOWAIT, another writer can take the space between poll() and write().
static bool write_within(int fd, const char *bytes, size_t size, int wait_ms)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || S_ISREG(status.st_mode)) {
        TEMP_FAILURE_RETRY(write(fd, bytes, size));
        return true;
    }
    struct pollfd space = {.fd = fd, .events = POLLOUT};
    struct iovec rest = {(void *)(uintptr_t)bytes, size};
    while (rest.iov_len > 0 && TEMP_FAILURE_RETRY(poll(&space, 1, wait_ms)) > 0) {
        ssize_t written = pwritev2(fd, &rest, 1, -1, RWF_NOWAIT);
        if (written < 0 && errno != EAGAIN && errno != EPIPE)
            written = TEMP_FAILURE_RETRY(write(fd, rest.iov_base, rest.iov_len));
        if (written < 0 && (errno != EAGAIN || wait_ms == 0))
            break;
        size_t taken = written > 0 ? (size_t)written : 0;
        rest = (struct iovec){(char *)rest.iov_base + taken, rest.iov_len - taken};
    }
    return rest.iov_len == 0 || (space.revents & ~POLLOUT); // without a reader, nothing is owed
}

static bool write_line(struct log_event *line, int wait_ms)
{
    int fd = atomic_load_explicit(&configured_fd, memory_order_relaxed);
    char bytes[PRIORITY_SIZE + LOG_LINE_SIZE];
    char *start = stpcpy(bytes, priority_of(line->level, fd));
    line->time_ns = clock_realtime_ns();
    line->revision = atomic_load_explicit(&running_revision, memory_order_relaxed);
    size_t size =
        (size_t)(start - bytes) +
        log_format(start, atomic_load_explicit(&configured_json, memory_order_relaxed), line);
    return write_within(fd, bytes, size, wait_ms);
}

// Returns false while the reader is still stalled.
static bool report_dropped(void)
{
    uint64_t count = atomic_load(&dropped_lines) ? atomic_exchange(&dropped_lines, 0) : 0;
    const struct log_field field = LOG_UINT("lines", count);
    struct log_event line = {.level = LOG_WARNING,
                             .name = "log lines dropped: the reader of standard error was too slow",
                             .fields = &field,
                             .field_count = 1};
    if (count == 0 || write_line(&line, 0))
        return true;
    atomic_fetch_add(&dropped_lines, count);
    return false;
}

// While SIGTERM is blocked, a stalled reader would keep the process from ever stopping.
void log_print(enum log_level level, const char *text)
{
    const char *priority = priority_of(level, STDERR_FILENO);
    sigset_t blocked;
    pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    const int wait_ms = sigismember(&blocked, SIGTERM) ? READER_WAIT_MS : -1;
    while (*text) {
        char line[2 * PIPE_BUF];
        size_t length = strcspn(text, "\n");
        size_t room = sizeof(line) - PRIORITY_SIZE - 2;
        length = length < room ? length : room;
        const char *end = stpcpy(mempcpy(stpcpy(line, priority), text, length), "\n");
        if (!report_dropped() || !write_within(STDERR_FILENO, line, (size_t)(end - line), wait_ms))
            atomic_fetch_add(&dropped_lines, 1);
        text += length + (text[length] == '\n');
    }
}

void log_write(struct log_limit *limit, enum log_level level, const char *event,
               const struct log_field *fields, size_t count)
{
    struct log_event line = {.level = level, .name = event, .fields = fields, .field_count = count};
    if (limit && !log_limit_pass(limit, clock_monotonic_ns(), &line.suppressed))
        return;
    int saved_errno = errno; // a log line must not change what its caller is about to report
    if (!report_dropped() || !write_line(&line, READER_WAIT_MS))
        atomic_fetch_add(&dropped_lines, 1);
    errno = saved_errno;
}
