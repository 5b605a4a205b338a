#include "base/log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log_priv.h"
#include "base/os/clock.h"

// `window_start_ns` while the thread that opened a new window resets its count.
#define WINDOW_OPENING UINT64_MAX

#define PRIORITY_SIZE 3

// Written by log_configure(), read by every thread that logs.
static _Atomic enum log_level configured_level = LOG_INFO;
static _Atomic bool configured_json;
static _Atomic int configured_fd = STDERR_FILENO;
static _Atomic uint64_t running_revision; // by log_set_revision(), in the same way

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

void log_print(enum log_level level, const char *text)
{
    const char *priority = priority_of(level, STDERR_FILENO);
    while (*text) {
        int length = (int)strcspn(text, "\n");
        fprintf(stderr, "%s%.*s\n", priority, length, text);
        text += length + (text[length] == '\n');
    }
}

void log_write(struct log_limit *limit, enum log_level level, const char *event,
               const struct log_field *fields, size_t count)
{
    struct log_event line = {
        .time_ns = clock_realtime_ns(),
        .level = level,
        .name = event,
        .fields = fields,
        .field_count = count,
        .revision = atomic_load_explicit(&running_revision, memory_order_relaxed),
    };
    if (limit && !log_limit_pass(limit, clock_monotonic_ns(), &line.suppressed))
        return;
    int fd = atomic_load_explicit(&configured_fd, memory_order_relaxed);
    int saved_errno = errno; // a log line must not change what its caller is about to report
    char bytes[PRIORITY_SIZE + LOG_LINE_SIZE];
    char *start = stpcpy(bytes, priority_of(level, fd));
    size_t size =
        (size_t)(start - bytes) +
        log_format(start, atomic_load_explicit(&configured_json, memory_order_relaxed), &line);
    ssize_t written;
    do {
        written = write(fd, bytes, size);
    } while (written < 0 && errno == EINTR);
    errno = saved_errno;
}
