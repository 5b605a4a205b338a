#include "base/ring/ring.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/io_uring.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/number.h"
#include "base/os/clock.h"
#include "base/ring/quiet_send.h"
#include "tests/test.h"

#define LONG_NS (10ull * NANOSECONDS_PER_SECOND)

// A pipe whose readable end is waited for.
struct waited {
    struct ring_operation polling;
    int fds[2];
    uint32_t seen;
};

struct fixture {
    struct ring *ring;
    struct waited waited[2];
};

static void seen(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    ((struct waited *)operation)->seen++;
}

static int set_up(void **state)
{
    static struct fixture fixture;
    char why[RING_WHY_SIZE];
    fixture = (struct fixture){.ring = NULL};
    if (ring_create(&(struct ring_options){.submissions = 8, .completions = 128}, &fixture.ring,
                    why)) {
        print_message("%s\n", why);
        return 1;
    }
    for (uint32_t i = 0; i < 2; i++) {
        struct waited *waited = &fixture.waited[i];
        waited->polling.done = seen;
        assert_int_equal(pipe(waited->fds), 0);
        ring_poll(fixture.ring, waited->fds[0], &waited->polling);
    }
    *state = &fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    ring_destroy(fixture->ring);
    for (uint32_t i = 0; i < 2; i++) {
        close(fixture->waited[i].fds[0]);
        close(fixture->waited[i].fds[1]);
    }
    return 0;
}

static void happen(struct waited *waited)
{
    assert_int_equal(write(waited->fds[1], "", 1), 1);
}

static void *happen_later(void *argument)
{
    usleep(20000);
    happen(argument);
    return NULL;
}

static void a_turn_ends_with_the_first(void **state)
{
    struct fixture *fixture = *state;
    happen(&fixture->waited[1]);
    assert_int_equal(ring_turn(fixture->ring, LONG_NS), 1);
    assert_int_equal(fixture->waited[1].seen, 1);
    assert_int_equal(ring_turn(fixture->ring, 0), 0);
}

static void gathering_waits_for_as_many_as_it_is_told(void **state)
{
    struct fixture *fixture = *state;
    pthread_t thread;
    happen(&fixture->waited[0]);
    assert_int_equal(pthread_create(&thread, NULL, happen_later, &fixture->waited[1]), 0);
    assert_int_equal(ring_gather(fixture->ring, 2, LONG_NS), 2);
    pthread_join(thread, NULL);
}

static void gathering_ends_with_its_time(void **state)
{
    struct fixture *fixture = *state;
    happen(&fixture->waited[0]);
    uint64_t began_ns = clock_monotonic_ns();
    assert_int_equal(ring_gather(fixture->ring, 2, 20 * NANOSECONDS_PER_MILLISECOND), 1);
    assert_true(clock_monotonic_ns() - began_ns >= 20 * NANOSECONDS_PER_MILLISECOND);
    assert_int_equal(fixture->waited[0].seen, 1);
}

static struct ring_operation *looked_at;
static uint32_t looks;

static void look_at(struct ring_operation *operation)
{
    looked_at = operation;
    looks++;
}

static void what_is_looked_at_is_called_back_later(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(ring_turn(fixture->ring, 0), 0);
    happen(&fixture->waited[1]);
    ring_look(fixture->ring, look_at);
    assert_ptr_equal(looked_at, &fixture->waited[1].polling);
    assert_int_equal(fixture->waited[1].seen, 0);
    assert_int_equal(ring_turn(fixture->ring, LONG_NS), 1);
    assert_int_equal(fixture->waited[1].seen, 1);
}

// The kernel finishes some at a time.
static void many_are_looked_at_at_once(void **state)
{
    struct fixture *fixture = *state;
    struct waited waited[64] = {0};
    assert_int_equal(pipe(waited[0].fds), 0);
    for (uint32_t i = 0; i < 64; i++) {
        waited[i].polling.done = seen;
        ring_poll(fixture->ring, waited[0].fds[0], &waited[i].polling);
    }
    assert_int_equal(ring_turn(fixture->ring, 0), 0);
    happen(&waited[0]);
    looks = 0;
    ring_look(fixture->ring, look_at);
    assert_int_equal(looks, 64);
    assert_int_equal(ring_turn(fixture->ring, 0), 64);
    close(waited[0].fds[0]);
    close(waited[0].fds[1]);
}

static void early_submission_does_not_wait_for_a_turn(void **state)
{
    struct fixture *fixture = *state;
    struct waited closing = {.polling.done = seen};
    char byte;
    assert_int_equal(pipe2(closing.fds, O_NONBLOCK), 0);
    ring_close(fixture->ring, closing.fds[1], &closing.polling);
    ring_submit_early(fixture->ring);
    assert_int_equal(read(closing.fds[0], &byte, 1), -1); // a single call submits nothing
    for (uint32_t i = 0; i < 3; i++)
        ring_submit_early(fixture->ring);
    assert_int_equal(poll(&(struct pollfd){.fd = closing.fds[0]}, 1, 10000), 1);
    assert_int_equal(closing.seen, 0);
    assert_int_equal(ring_turn(fixture->ring, LONG_NS), 1);
    close(closing.fds[0]);
}

struct outcome {
    struct ring_operation operation;
    int32_t result;
};

static void keep_result(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    ((struct outcome *)operation)->result = result;
}

static int32_t await_result(struct ring *ring, struct outcome *outcome)
{
    for (outcome->result = INT32_MIN; outcome->result == INT32_MIN;)
        ring_turn(ring, LONG_NS);
    return outcome->result;
}

static void operations_on_files_need_no_kernel_thread(void **state)
{
    struct ring *ring = ((struct fixture *)*state)->ring;
    const uid_t user = getuid(), limited = user ? user : 65534; // root has no limit of processes
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NPROC, &limit), 0);
    assert_int_equal(setresuid(limited, limited, user), 0);
    assert_int_equal(setrlimit(RLIMIT_NPROC, &(struct rlimit){1, limit.rlim_max}), 0);
    struct outcome outcome = {.operation.done = keep_result};
    struct open_how how = {.flags = O_TMPFILE | O_RDWR, .mode = 0600};
    struct statx status;
    char text[4] = "";
    ring_open(ring, AT_FDCWD, "/tmp", &how, &outcome.operation);
    const int fd = await_result(ring, &outcome);
    ring_write(ring, fd, 5, "abc", 3, true, &outcome.operation);
    assert_int_equal(await_result(ring, &outcome), 3);
    ring_flush(ring, fd, &outcome.operation);
    assert_int_equal(await_result(ring, &outcome), 0);
    ring_stat(ring, fd, &status, &outcome.operation);
    assert_int_equal(await_result(ring, &outcome), 0);
    assert_int_equal(status.stx_size, 8);
    ring_read(ring, fd, 5, text, 3, &outcome.operation);
    assert_int_equal(await_result(ring, &outcome), 3);
    assert_string_equal(text, "abc");
    ring_close_in_background(ring, fd);
    while (fcntl(fd, F_GETFD) >= 0)
        ring_turn(ring, LONG_NS);
    assert_true(ring_thread_shortages() >= 4);
    assert_int_equal(setrlimit(RLIMIT_NPROC, &limit), 0);
    assert_int_equal(setresuid(user, user, user), 0);
}

// More completions than the queue holds hide the failure for a turn.
static void a_quiet_send_that_fails_is_no_success_in_an_overflow(void **state)
{
    struct fixture *fixture = *state;
    static struct waited crowd[300];
    struct outcome whole = {.operation.done = keep_result, .result = INT32_MIN}, refused = whole;
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    assert_int_equal(shutdown(fds[1], SHUT_WR), 0);
    for (uint32_t i = 0; i < COUNT_OF(crowd); i++) {
        crowd[i].polling.done = seen;
        ring_poll_writable(fixture->ring, fds[0], &crowd[i].polling);
    }
    ring_send_quietly(fixture->ring, fds[1], &(struct iovec){"abc", 3}, 1, &refused.operation);
    ring_send_quietly(fixture->ring, fds[0], &(struct iovec){"abc", 3}, 1, &whole.operation);
    while (whole.result == INT32_MIN || refused.result == INT32_MIN)
        ring_turn(fixture->ring, 0);
    assert_int_equal(refused.result, -EPIPE);
    assert_int_equal(whole.result, 3);
    close(fds[0]);
    close(fds[1]);
}

static void a_standing_timer_never_makes_a_wait_longer(void **state)
{
    uint64_t now_ns = 0;
    struct ring *ring;
    char why[RING_WHY_SIZE];
    const struct ring_options options = {.submissions = 8, .completions = 128, .now_ns = &now_ns};
    assert_int_equal(ring_create(&options, &ring, why), ERROR_NONE);
    ring_wake(ring);
    ring_turn(ring, 2 * LONG_NS);
    // The first is too short for the timer. The second moves it, and the third starts it again.
    static const uint64_t waits_ms[] = {1, 20, 20};
    for (uint32_t i = 0; i < COUNT_OF(waits_ms); i++) {
        const uint64_t began_ns = clock_monotonic_ns();
        ring_turn(ring, waits_ms[i] * NANOSECONDS_PER_MILLISECOND);
        assert_in_range(now_ns - began_ns, waits_ms[i] * NANOSECONDS_PER_MILLISECOND, LONG_NS);
    }
    // A longer wait relies on the timer that runs.
    ring_wake(ring);
    ring_turn(ring, 100 * NANOSECONDS_PER_MILLISECOND);
    const uint64_t began_ns = now_ns;
    ring_turn(ring, 2 * LONG_NS);
    assert_true(now_ns - began_ns < LONG_NS);
    ring_destroy(ring);
}

struct sleeper {
    struct ring *ring;
    _Atomic unsigned long flags; // of its io_uring_enter(); 0: not seen yet
};

// Reads the system call in which the main thread sleeps: its number, and then its arguments.
static void *note_flags_and_wake(void *argument)
{
    struct sleeper *sleeper = argument;
    while (!sleeper->flags) {
        char line[256] = "", *at = line;
        const int fd = open("/proc/self/syscall", O_RDONLY);
        const bool waits =
            read(fd, line, sizeof(line) - 1) > 0 && strtol(at, &at, 0) == SYS_io_uring_enter;
        close(fd);
        for (int i = 0; waits && i < 3; i++)
            strtoul(at, &at, 0);
        sleeper->flags = waits ? strtoul(at, NULL, 0) : 0;
    }
    ring_wake(sleeper->ring);
    return NULL;
}

static void only_a_ring_for_a_disk_counts_as_iowait(void **state)
{
    const uint32_t feature_no_iowait = 1U << 17, enter_no_iowait = 1U << 7;
    struct io_uring_params kernel = {0};
    close((int)syscall(SYS_io_uring_setup, 1, &kernel));
    for (int serves_network = 0; serves_network < 2; serves_network++) {
        const struct ring_options options = {
            .submissions = 8, .completions = 16, .serves_network = serves_network};
        char errbuf[RING_WHY_SIZE];
        struct sleeper sleeper = {0};
        pthread_t thread;
        assert_int_equal(ring_create(&options, &sleeper.ring, errbuf), ERROR_NONE);
        assert_int_equal(pthread_create(&thread, NULL, note_flags_and_wake, &sleeper), 0);
        while (!sleeper.flags)
            ring_turn(sleeper.ring, LONG_NS);
        pthread_join(thread, NULL);
        assert_int_equal(sleeper.flags & enter_no_iowait,
                         serves_network && kernel.features & feature_no_iowait ? enter_no_iowait
                                                                               : 0);
        ring_destroy(sleeper.ring);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(operations_on_files_need_no_kernel_thread, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_quiet_send_that_fails_is_no_success_in_an_overflow,
                                        set_up, tear_down),
        cmocka_unit_test(a_standing_timer_never_makes_a_wait_longer),
        cmocka_unit_test(only_a_ring_for_a_disk_counts_as_iowait),
        cmocka_unit_test_setup_teardown(a_turn_ends_with_the_first, set_up, tear_down),
        cmocka_unit_test_setup_teardown(gathering_waits_for_as_many_as_it_is_told, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(gathering_ends_with_its_time, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_is_looked_at_is_called_back_later, set_up, tear_down),
        cmocka_unit_test_setup_teardown(many_are_looked_at_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(early_submission_does_not_wait_for_a_turn, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
