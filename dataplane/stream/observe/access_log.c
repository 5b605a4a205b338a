#include "dataplane/stream/observe/access_log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/monitor_client.h"
#include "base/scheduling.h"
#include "base/write_error.h"
#include "dataplane/stream/observe/access_topic.h"

#define MESSAGES 8192u // of a worker: what comes between two looks of the thread
#define LOOK_NS  (10 * NANOSECONDS_PER_MILLISECOND)
// One round waits this long in all for the reader of a pipe or a socket. That bounds a stop.
#define PATIENCE_NS NANOSECONDS_PER_SECOND
#define LINES_SIZE  (4 * ACCESS_LINE_MAX)

struct access_file {
    int fd; // -1: a topic
    struct access_topic *topic;
    struct access_format format;
    bool socket, pipe;
    struct sockaddr_un address; // of a socket
};

struct access_log {
    pthread_t thread;
    _Atomic bool stop;                  // writer: the main thread
    _Atomic(struct access_file *) next; // writer: the main thread; the thread takes it
    struct access_file *file;           // the thread's
    const struct access_file *latest;   // the main thread's; `next` or `file`
    struct worker_counts *counts;       //
    struct mailbox **inboxes;           // owned; by worker
    uint32_t inbox_count;
    _Atomic int import_fd;   // writer: the main thread; -1: none
    _Atomic uint64_t rounds; // of the thread's loop
    uint32_t waiting;        // lines in `lines`
    size_t size;             // bytes of them
    bool torn;               // the file ends with a part of a line
    bool is_stalled;         // the last write has failed, so the next one does not wait
    uint64_t waited_ns;      // in this round
    char lines[LINES_SIZE];
    char imported[LINES_SIZE];
};

// Where there is no access log.
static struct access_file nowhere = {.fd = -1};

static enum error open_path(struct access_file *file, const char *path, char *why)
{
    struct stat status;
    file->socket = stat(path, &status) == 0 && S_ISSOCK(status.st_mode);
    file->address.sun_family = AF_UNIX;
    strncpy(file->address.sun_path, path, sizeof(file->address.sun_path) - 1);
    // Not waiting matters for a pipe that nobody reads.
    file->fd =
        file->socket
            ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)
            : privileged_create(
                  path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0640);
    file->pipe = file->fd >= 0 && fstat(file->fd, &status) == 0 && S_ISFIFO(status.st_mode);
    if (file->fd >= 0)
        return ERROR_NONE;
    return error_explain(why, ACCESS_LOG_WHY_SIZE, ERROR_SYSTEM,
                         "stream.access-log.path: cannot open %s: %s", path,
                         write_error_text(errno));
}

static enum error open_topic(struct access_file *file, struct feed *feed, const char *name,
                             char *why)
{
    CHECK(feed); // a configuration with a topic has a log
    file->fd = -1;
    enum error error = access_topic_open(feed, name, &file->topic);
    if (error)
        error_explain(why, ACCESS_LOG_WHY_SIZE, error, "out of memory for the access log");
    return error;
}

enum error access_file_open(const struct config_access_log *config, struct feed *feed,
                            struct access_file **file, char *why)
{
    *file = &nowhere;
    if (!config->format)
        return ERROR_NONE;
    struct access_file *made = calloc(1, sizeof(*made));
    if (!made)
        return error_explain(why, ACCESS_LOG_WHY_SIZE, ERROR_NO_MEMORY,
                             "out of memory for the access log");
    struct access_format_fault fault;
    enum error error = ERROR_NONE;
    if (!access_format_compile(config->format, &made->format, &fault))
        error = error_explain(why, ACCESS_LOG_WHY_SIZE, ERROR_INVALID,
                              "stream.access-log.format: %s", fault.message);
    else if (config->topic[0])
        error = open_topic(made, feed, config->topic, why);
    else
        error = open_path(made, config->path, why);
    if (error) {
        free(made);
        return error;
    }
    *file = made;
    return ERROR_NONE;
}

struct access_file *access_file_keep(const struct access_log *log, const char *format)
{
    struct access_format_fault fault;
    struct access_file *file = malloc(sizeof(*file));
    if (!file)
        return NULL;
    *file = *log->latest;
    CHECK(access_format_compile(format, &file->format, &fault));
    file->fd = fcntl(file->fd, F_DUPFD_CLOEXEC, 0);
    if (file->fd >= 0)
        return file;
    free(file);
    return NULL;
}

void access_file_close(struct access_file *file)
{
    if (!file || file == &nowhere)
        return;
    if (file->fd >= 0)
        close(file->fd);
    access_topic_close(file->topic);
    free(file);
}

void access_log_put(struct mailbox *inbox, const union access_messages *record, size_t size,
                    struct worker_counts *counts)
{
    if (mailbox_send_many(inbox, record, (uint32_t)ACCESS_MESSAGES_OF(size)))
        stats_add(&counts->log_records, 1);
    else
        stats_add(&counts->log_lost, 1);
}

static void lose(struct access_log *log, uint32_t lines)
{
    static struct log_limit limit = LOG_LIMIT(1, 10ull * NANOSECONDS_PER_SECOND);
    const char *remedy = errno == EAGAIN
                             ? "check the program that reads stream.access-log.path: it is too slow"
                             : "check stream.access-log.path, then run weirctl reload";
    stats_add(&log->counts->log_lost, lines);
    log->is_stalled = true;
    log_limited(&limit, LOG_WARNING, "access log write failed", LOG_STRING("why", strerror(errno)),
                LOG_STRING("remedy", remedy));
}

// Call it after a failed write. Returns false, and keeps errno, if the lines must be dropped.
static bool wait_to_retry(struct access_log *log)
{
    if (errno == EINTR)
        return true;
    if (errno != EAGAIN || log->is_stalled || log->waited_ns >= PATIENCE_NS)
        return false;
    // poll() does not see the queue of a socket's peer, unless the socket is connected.
    const struct timespec pause = {.tv_nsec = log->file->socket ? LOOK_NS / 100 : LOOK_NS};
    struct pollfd space = {.fd = log->file->fd, .events = POLLOUT};
    uint64_t began_ns = clock_monotonic_ns();
    (void)ppoll(&space, log->file->socket ? 0 : 1, &pause, NULL);
    log->waited_ns += clock_monotonic_ns() - began_ns;
    return true;
}

static void count_lost(struct access_log *log, uint64_t lines)
{
    static struct log_limit limit = LOG_LIMIT(1, 10ull * NANOSECONDS_PER_SECOND);
    if (lines == 0)
        return;
    stats_add(&log->counts->log_lost, lines);
    log_limited(
        &limit, LOG_WARNING, "access log lines dropped",
        LOG_STRING("why", "the log is full or too slow"),
        LOG_STRING("remedy", "lower the retention of topics, or see weirctl show counters"));
}

// How many of the lines are among what was written.
static uint32_t whole_lines(const struct access_log *log, size_t written)
{
    const char *at = log->lines, *end = log->lines + written;
    uint32_t count = 0;
    for (const char *line; (line = memchr(at, '\n', (size_t)(end - at))); at = line + 1)
        count++;
    return count;
}

// A pipe takes up to PIPE_BUF bytes whole or not at all, also beside other writers.
static size_t next_write_size(const struct access_log *log, size_t written)
{
    const char *start = log->lines + written;
    size_t left = log->size - written;
    if (!log->file->pipe || left <= PIPE_BUF)
        return left;
    const char *last = memrchr(start, '\n', PIPE_BUF);
    return last ? (size_t)(last + 1 - start) : PIPE_BUF;
}

static void write_lines(struct access_log *log)
{
    size_t written = 0;
    while (written < log->size) {
        bool torn = log->torn; // a part of a line must not spoil the next one
        ssize_t more =
            torn ? write(log->file->fd, "\n", 1)
                 : write(log->file->fd, log->lines + written, next_write_size(log, written));
        if (more < 0 && wait_to_retry(log))
            continue;
        if (more < 0) {
            lose(log, log->waiting - whole_lines(log, written));
            log->torn |= written > 0 && log->lines[written - 1] != '\n';
            break;
        }
        log->torn = log->is_stalled = false;
        written += torn ? 0 : (size_t)more;
    }
    log->size = log->waiting = 0;
}

// A datagram each, without the end of a line. Who receives them may have begun anew.
static void send_line(struct access_log *log)
{
    const struct access_file *file = log->file;
    ssize_t sent;
    do
        sent = sendto(file->fd, log->lines, log->size - 1, MSG_NOSIGNAL,
                      (const struct sockaddr *)&file->address, sizeof(file->address));
    while (sent < 0 && wait_to_retry(log));
    log->is_stalled = false;
    if (sent < 0)
        lose(log, 1);
    log->size = 0;
}

// Takes the line of `size` bytes that follows the waiting ones in `lines`.
static void take_line(struct access_log *log, size_t size, uint64_t time_ns)
{
    if (log->file->topic) {
        access_topic_add(log->file->topic, span_of(log->lines, size - 1),
                         (int64_t)(time_ns / NANOSECONDS_PER_MILLISECOND));
        return;
    }
    log->size += size;
    log->waiting++;
    if (log->file->socket)
        send_line(log);
    else if (log->size > LINES_SIZE - ACCESS_LINE_MAX)
        write_lines(log);
}

// `began` is what realtime and monotonic clock differ by.
static void take_record(struct access_log *log, const struct access_record *record, uint64_t began)
{
    if (log->file == &nowhere)
        return;
    uint64_t time_ns = began + record->facts.ended_ns - record->facts.whole_ns;
    size_t size = access_record_format(record, &log->file->format, time_ns, log->lines + log->size);
    take_line(log, size, time_ns);
}

// Takes one buffer of lines per round, so that a backlog does not overrun the log.
static void import_lines(struct access_log *log)
{
    int fd = atomic_load(&log->import_fd);
    off_t offset = fd < 0 ? -1 : lseek(fd, 0, SEEK_CUR);
    ssize_t size = offset < 0 ? 0 : pread(fd, log->imported, sizeof(log->imported), offset);
    if (size <= 0)
        return;
    const char *line = log->imported, *end = line + size;
    for (const char *last; (last = memchr(line, '\n', (size_t)(end - line))); line = last + 1) {
        size_t length = (size_t)(last + 1 - line);
        if (log->file == &nowhere || length > ACCESS_LINE_MAX)
            continue;
        memcpy(log->lines + log->size, line, length);
        take_line(log, length, clock_realtime_ns());
    }
    offset = lseek(fd, line - log->imported, SEEK_CUR);
    (void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, offset);
}

static size_t size_of(const struct access_record *record)
{
    size_t size = offsetof(struct access_record, texts);
    for (uint32_t i = 0; i < ACCESS_TEXTS; i++)
        size += record->sizes[i];
    return size;
}

static void flush_lines(struct access_log *log)
{
    if (log->file->topic)
        count_lost(log, access_topic_flush(log->file->topic));
    else
        write_lines(log);
}

static void leave_file(struct access_log *log)
{
    if (log->file->topic)
        count_lost(log, access_topic_end(log->file->topic));
    access_file_close(log->file);
    log->file = &nowhere;
}

static void take_next_file(struct access_log *log)
{
    struct access_file *next = atomic_exchange_explicit(&log->next, NULL, memory_order_acquire);
    if (!next)
        return;
    leave_file(log);
    log->file = next;
    log->torn = log->is_stalled = false;
    if (next->topic)
        access_topic_begin(next->topic);
}

static void empty_inboxes(struct access_log *log)
{
    union access_messages got;
    _Static_assert(offsetof(struct access_record, texts) <= ACCESS_MESSAGE_SIZE,
                   "the first message says how many there are");
    uint64_t began = clock_realtime_ns() - clock_monotonic_ns();
    struct scheduling_batch batch = scheduling_batch_begin();
    for (uint32_t i = 0; i < log->inbox_count; i++) {
        // The bound keeps a busy worker from crowding out the others.
        for (uint32_t left = MESSAGES; left > 0 && mailbox_receive(log->inboxes[i], got.each[0]);
             left--) {
            if (atomic_load_explicit(&log->next, memory_order_relaxed)) {
                flush_lines(log); // a file is set before the first record for it is sent
                take_next_file(log);
            }
            size_t count = ACCESS_MESSAGES_OF(size_of(&got.record));
            for (size_t j = 1; j < count; j++)
                mailbox_receive(log->inboxes[i], got.each[j]);
            take_record(log, &got.record, began);
            scheduling_batch_yield(&batch);
        }
    }
    flush_lines(log);
}

static void *run(void *argument)
{
    scheduling_become_background("weir-access-log");
    struct access_log *log = argument;
    for (bool last = false; !last;) {
        last = atomic_load_explicit(&log->stop, memory_order_acquire);
        uint64_t began_ns = clock_monotonic_ns();
        log->waited_ns = 0;
        take_next_file(log);
        import_lines(log);
        empty_inboxes(log);
        atomic_fetch_add(&log->rounds, 1);
        uint64_t took_ns = clock_monotonic_ns() - began_ns;
        if (!last && took_ns < LOOK_NS)
            nanosleep(&(struct timespec){.tv_nsec = (long)(LOOK_NS - took_ns)}, NULL);
    }
    leave_file(log);
    return NULL;
}

static void free_log(struct access_log *log)
{
    for (uint32_t i = 0; log->inboxes && i < log->inbox_count; i++)
        mailbox_destroy(log->inboxes[i]);
    free(log->inboxes);
    free(log);
}

enum error access_log_create(uint32_t workers, struct worker_counts *counts,
                             struct access_log **log)
{
    struct access_log *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->file = &nowhere;
    made->import_fd = -1;
    made->counts = counts;
    made->inboxes = calloc(workers, sizeof(*made->inboxes));
    enum error error = made->inboxes ? ERROR_NONE : ERROR_NO_MEMORY;
    for (; !error && made->inbox_count < workers; made->inbox_count += !error)
        error = mailbox_create(MESSAGES, ACCESS_MESSAGE_SIZE, &made->inboxes[made->inbox_count]);
    if (!error && pthread_create(&made->thread, NULL, run, made) != 0)
        error = ERROR_SYSTEM;
    if (error) {
        free_log(made);
        return error;
    }
    *log = made;
    return ERROR_NONE;
}

void access_log_destroy(struct access_log *log)
{
    if (!log)
        return;
    atomic_store_explicit(&log->stop, true, memory_order_release);
    pthread_join(log->thread, NULL);
    access_file_close(log->next);
    free_log(log);
}

struct mailbox *access_log_inbox(struct access_log *log, uint32_t index)
{
    return log->inboxes[index];
}

void access_log_direct(struct access_log *log, struct access_file *file)
{
    log->latest = file;
    access_file_close(atomic_exchange_explicit(&log->next, file, memory_order_acq_rel));
}

void access_log_import(struct access_log *log, int fd)
{
    atomic_store(&log->import_fd, fd);
}

void access_log_wait(struct access_log *log)
{
    // The current round may have begun before those calls.
    uint64_t until = atomic_load(&log->rounds) + 2;
    while (atomic_load(&log->rounds) < until)
        nanosleep(&(struct timespec){.tv_nsec = NANOSECONDS_PER_MILLISECOND}, NULL);
}
