#include "dataplane/stream/observe/access_log.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "storage/kafka/data/feed.h"
#include "tests/storage/small_log.h"
#include "tests/test.h"

#define PATIENCE_MS 20000
#define BURST       1000U  // more than a pipe or a socket holds, but not a block
#define MANY        50000u // more than a block holds

static char json[] = "json";

struct subject {
    char folder[32], path[64];
    struct access_log *log;
    struct worker_counts thread, worker;
    uint32_t index; // of the worker that logs
};

static int setup(void **state)
{
    struct subject *subject = calloc(1, sizeof(*subject));
    strcpy(subject->folder, "/tmp/weir-access-XXXXXX");
    assert_non_null(mkdtemp(subject->folder));
    snprintf(subject->path, sizeof(subject->path), "%s/log", subject->folder);
    assert_int_equal(access_log_create(CONFIG_STREAM_CORES_MAX, &subject->thread, &subject->log),
                     ERROR_NONE);
    *state = subject;
    return 0;
}

static int teardown(void **state)
{
    struct subject *subject = *state;
    access_log_destroy(subject->log);
    unlink(subject->path);
    int left = rmdir(subject->folder);
    free(subject);
    return left;
}

static void direct(struct subject *subject)
{
    struct access_file *file;
    char why[ERRBUF_SIZE];
    const struct config_access_log config = {.path = subject->path, .format = json};
    if (access_file_open(&config, NULL, -1, &file, why) != ERROR_NONE)
        fail_msg("%s", why);
    access_log_direct(subject->log, file);
}

static void put(struct subject *subject, struct span target)
{
    const struct stream_counters counters = {.worker = &subject->worker,
                                             .log = access_log_inbox(subject->log, subject->index)};
    const struct span texts[ACCESS_TEXTS] = {[ACCESS_TARGET] = target};
    access_log_put(&counters, &(struct access_facts){.status = 200}, texts);
}

// Short and long lines, faster than they are written.
static void what_is_not_written_is_counted(void **state)
{
    struct subject *subject = *state;
    static char target[ACCESS_TARGET_MAX];
    memset(target, 'a', sizeof(target));
    direct(subject);
    for (uint32_t i = 0; i < MANY; i++)
        put(subject, span_of(target, i % 2 ? 1 : sizeof(target)));
    access_log_destroy(subject->log);
    subject->log = NULL;
    FILE *log = fopen(subject->path, "r");
    assert_non_null(log);
    static char line[ACCESS_LINE_MAX];
    uint32_t lines = 0;
    while (fgets(line, sizeof(line), log)) {
        assert_true(line[0] == '{' && strcmp(line + strlen(line) - 2, "}\n") == 0);
        lines++;
    }
    fclose(log);
    assert_int_equal(subject->worker.log_records, lines);
    assert_int_equal(subject->worker.log_records + subject->worker.log_lost, MANY);
    assert_int_equal(subject->thread.log_lost, 0);
}

static off_t file_size(const struct subject *subject)
{
    struct stat status;
    assert_return_code(stat(subject->path, &status), errno);
    return status.st_size;
}

// The workers stay up to 8,000 lines ahead of the file, and refill their blocks many times.
static void no_line_is_lost_at_the_rate_of_the_file(void **state)
{
    struct subject *subject = *state;
    direct(subject);
    put(subject, span_of("/a", 2));
    while (file_size(subject) == 0)
        access_log_wait(subject->log, 60 * NANOSECONDS_PER_SECOND);
    const off_t line = file_size(subject), lines = 4L * MANY;
    for (off_t i = 1; i < lines; i++) {
        subject->index = i < lines / 2 ? 0 : (uint32_t)(i % 64);
        put(subject, span_of("/a", 2));
        assert_int_equal(subject->worker.log_lost, 0);
        for (uint32_t waits = 0; i % BURST == 0 && file_size(subject) / line < i - 7000; waits++) {
            assert_true(waits < 200);
            access_log_wait(subject->log, 60 * NANOSECONDS_PER_SECOND);
        }
    }
    access_log_destroy(subject->log);
    subject->log = NULL;
    assert_int_equal(file_size(subject), lines * line);
}

static void each_rotated_file_gets_its_lines_from_all_workers(void **state)
{
    struct subject *subject = *state;
    FILE *files[40];
    char line[1024];
    for (uint32_t i = 0; i < 40; i++) {
        unlink(subject->path);
        direct(subject);
        files[i] = fopen(subject->path, "r");
        for (uint32_t j = 0; j < BURST; j++) {
            subject->index = j % CONFIG_STREAM_CORES_MAX;
            put(subject, span_of("/a", 2));
        }
    }
    access_log_wait(subject->log, 60 * NANOSECONDS_PER_SECOND);
    for (uint32_t i = 0, lines; i < 40; i++) {
        for (lines = 0; fgets(line, sizeof(line), files[i]); lines++)
            assert_ptr_equal(strrchr(line, '{'), line);
        assert_int_equal(lines, BURST);
        fclose(files[i]);
    }
}

static void a_socket_gets_a_datagram_each(void **state)
{
    struct subject *subject = *state;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof(address.sun_path), "%s", subject->path);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_return_code(bind(fd, (struct sockaddr *)&address, sizeof(address)), errno);
    direct(subject);
    put(subject, span_of("/a", 2));
    put(subject, span_of("/b", 2));
    for (uint32_t i = 0; i < 2; i++) {
        struct pollfd ready = {.fd = fd, .events = POLLIN};
        assert_int_equal(poll(&ready, 1, PATIENCE_MS), 1);
        char datagram[2048];
        ssize_t size = recv(fd, datagram, sizeof(datagram) - 1, 0);
        assert_true(size > 0);
        datagram[size] = '\0';
        assert_non_null(strstr(datagram, i ? "\"path\":\"/b\"" : "\"path\":\"/a\""));
        assert_int_equal(datagram[size - 1], '}');
    }
    close(fd);
}

static uint32_t count_byte(const char *text, ssize_t size, char byte)
{
    uint32_t count = 0;
    for (ssize_t i = 0; i < size; i++)
        count += text[i] == byte;
    return count;
}

// Small reads make the reader slower than the log.
static void expect_burst(struct subject *subject, int fd, size_t read_size)
{
    direct(subject);
    for (uint32_t i = 0; i < BURST; i++)
        put(subject, span_of("/a", 2));
    for (uint32_t records = 0; records < BURST;) {
        char text[2048];
        assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, PATIENCE_MS), 1);
        records += count_byte(text, read(fd, text, read_size), '}');
    }
    close(fd);
}

static void a_burst_waits_for_the_reader_of_a_pipe(void **state)
{
    struct subject *subject = *state;
    assert_return_code(mkfifo(subject->path, 0600), errno);
    expect_burst(subject, open(subject->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC), 256);
}

static void a_pause_of_the_reader_of_a_pipe_loses_nothing(void **state)
{
    struct subject *subject = *state;
    char text[4096];
    assert_return_code(mkfifo(subject->path, 0600), errno);
    int fd = open(subject->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    direct(subject);
    for (uint32_t i = 0; i < BURST; i++)
        put(subject, span_of("/a", 2));
    usleep(1500000); // the pause
    for (uint32_t records = 0; records < BURST;) {
        assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, PATIENCE_MS), 1);
        records += count_byte(text, read(fd, text, sizeof(text)), '}');
    }
    close(fd);
}

static void a_burst_waits_for_the_reader_of_a_socket(void **state)
{
    struct subject *subject = *state;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s", subject->path);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_return_code(bind(fd, (struct sockaddr *)&address, sizeof(address)), errno);
    expect_burst(subject, fd, 2048);
}

static void an_idle_worker_gives_its_pages_back(void **state)
{
    struct subject *subject = *state;
    char pages[2048];
    direct(subject);
    for (uint32_t i = 0; i < BURST; i++)
        put(subject, span_of("/a", 2));
    const uint64_t deadline_ns = clock_monotonic_ns() + (60 * NANOSECONDS_PER_SECOND);
    for (uint32_t resident = UINT32_MAX; resident > 2;) {
        assert_true(clock_monotonic_ns() < deadline_ns);
        access_log_wait(subject->log, 60 * NANOSECONDS_PER_SECOND);
        assert_int_equal(mincore(access_log_inbox(subject->log, 0), 8U << 20, (void *)pages), 0);
        resident = count_byte(pages, sizeof(pages), 1);
    }
}

static void a_pipe_without_a_reader_gets_only_whole_lines(void **state)
{
    struct subject *subject = *state;
    static char text[1U << 20];
    assert_return_code(mkfifo(subject->path, 0600), errno);
    int fd = open(subject->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    direct(subject);
    for (uint32_t i = 0; i < BURST; i++)
        put(subject, span_of("/a", 2));
    access_log_destroy(subject->log);
    subject->log = NULL;
    ssize_t size = read(fd, text, sizeof(text));
    close(fd);
    assert_true(subject->thread.log_lost > 0);
    assert_int_equal(count_byte(text, size, '{'), BURST - subject->thread.log_lost);
    assert_int_equal(count_byte(text, size, '}'), BURST - subject->thread.log_lost);
}

// A blocking pipe stands for a disk that hangs.
static void a_worker_does_not_wait_for_a_blocked_write(void **state)
{
    struct subject *subject = *state;
    assert_return_code(mkfifo(subject->path, 0600), errno);
    int reader = open(subject->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC), writer = dup(reader);
    close(writer); // the log gets this number
    direct(subject);
    assert_return_code(fcntl(writer, F_SETFL, 0), errno);
    for (uint32_t i = 0; i < MANY; i++)
        put(subject, span_of("/a", 2));
    signal(SIGPIPE, SIG_IGN);
    close(reader);
    assert_true(subject->worker.log_lost > 0);
    assert_int_equal(subject->worker.log_records + subject->worker.log_lost, MANY);
}

static void woken(void *context)
{
}

struct log_end {
    struct access_log *log;
    struct feed *feed;
    bool had_all; // the durable log, when the access log was gone
    _Atomic bool ended;
};

static void *end_log(void *context)
{
    struct log_end *ending = context;
    access_log_destroy(ending->log);
    ending->had_all = feed_is_idle(ending->feed);
    ending->ended = true;
    return NULL;
}

static void the_last_lines_get_to_their_topic(void **state)
{
    struct subject *subject = *state;
    struct small_log log;
    struct access_file *file;
    struct log_end ending = {.log = subject->log};
    pthread_t thread;
    char why[ERRBUF_SIZE];
    const struct config_access_log config = {.topic = "t", .format = json};
    small_log_open(&log, 8u << 20, &small_log_forever);
    assert_int_equal(feed_create(log.store, woken, NULL, &ending.feed), ERROR_NONE);
    assert_int_equal(access_file_open(&config, ending.feed, -1, &file, why), ERROR_NONE);
    access_log_direct(subject->log, file);
    put(subject, span_of("/a", 2));
    put(subject, span_of("/b", 2));
    subject->log = NULL;
    assert_int_equal(pthread_create(&thread, NULL, end_log, &ending), 0);
    while (feed_is_idle(ending.feed))
        sched_yield();
    while (!ending.ended) {
        feed_turn(ending.feed);
        small_log_settle(&log);
    }
    pthread_join(thread, NULL);
    assert_true(ending.had_all);
    assert_int_equal(subject->thread.log_lost, 0);
    assert_int_equal(partition_offsets(small_log_partition(&log)).next, 2);
    small_log_close(&log);
    feed_destroy(ending.feed);
}

static void a_path_that_cannot_be_opened_is_told(void **state)
{
    struct access_file *file;
    char why[ERRBUF_SIZE];
    char path[] = "/nowhere/log";
    const struct config_access_log config = {.path = path, .format = json};
    assert_int_equal(access_file_open(&config, NULL, -1, &file, why), ERROR_SYSTEM);
    assert_string_equal(
        why, "stream.access-log.path: cannot open /nowhere/log: No such file or directory");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_not_written_is_counted, setup, teardown),
        cmocka_unit_test_setup_teardown(no_line_is_lost_at_the_rate_of_the_file, setup, teardown),
        cmocka_unit_test_setup_teardown(a_socket_gets_a_datagram_each, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pause_of_the_reader_of_a_pipe_loses_nothing, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_burst_waits_for_the_reader_of_a_pipe, setup, teardown),
        cmocka_unit_test_setup_teardown(a_burst_waits_for_the_reader_of_a_socket, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pipe_without_a_reader_gets_only_whole_lines, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_last_lines_get_to_their_topic, setup, teardown),
        cmocka_unit_test_setup_teardown(each_rotated_file_gets_its_lines_from_all_workers, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_idle_worker_gives_its_pages_back, setup, teardown),
        cmocka_unit_test_setup_teardown(a_worker_does_not_wait_for_a_blocked_write, setup,
                                        teardown),
        cmocka_unit_test(a_path_that_cannot_be_opened_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
