// The spare pipes of large files, without a worker.
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/transport/accept/descriptor_queue.h"
#include "dataplane/stream/files/contents.h"
#include "dataplane/stream/files/pipes.h"
#include "tests/test.h"

#define PART_SIZE (64U << 10)

static struct transport *transport;
static struct file_pipes pipes;
static struct rlimit limit;
static uint32_t full_room;

static uint32_t room(void)
{
    return transport_descriptor_room(transport, DESCRIPTORS_ALL);
}

static int open_worker(void **unused)
{
    const struct transport_options options = {.connections = 1, .memory_bytes = 4U << 20};
    char errbuf[RING_WHY_SIZE];
    assert_int_equal(transport_create(&options, &transport, errbuf), ERROR_NONE);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){512, limit.rlim_max}), 0);
    descriptors_measure();
    file_contents_add_workers(1);
    file_pipes_init(&pipes, transport);
    full_room = room();
    return 0;
}

static int close_worker(void **unused)
{
    transport_destroy(transport);
    file_pipes_fini(&pipes);
    file_contents_add_workers(-(int32_t)file_contents_workers());
    return setrlimit(RLIMIT_NOFILE, &limit);
}

static bool is_open(struct file_pipe pipe)
{
    return fcntl(pipe.read_fd, F_GETFD) >= 0 || fcntl(pipe.write_fd, F_GETFD) >= 0;
}

// Returns true if the pipe is kept.
static bool release(struct file_pipe pipe)
{
    const struct file_pipe before = pipe;
    file_pipes_release(&pipes, &pipe);
    assert_int_equal(pipe.read_fd, -1);
    return is_open(before);
}

static void an_empty_pipe_is_reused_and_grows(void **unused)
{
    const struct file_pipe first = file_pipes_acquire(&pipes, PART_SIZE);
    assert_true(release(first));
    assert_int_equal(room(), full_room - 2);
    const struct file_pipe second = file_pipes_acquire(&pipes, 4 * PART_SIZE);
    assert_int_equal(second.read_fd, first.read_fd);
    assert_int_equal(fcntl(second.write_fd, F_GETPIPE_SZ), 4 * PART_SIZE);
    assert_int_equal(room(), full_room - 2);
    assert_true(release(second));
}

static void a_pipe_with_bytes_is_closed(void **unused)
{
    const struct file_pipe pipe = file_pipes_acquire(&pipes, PART_SIZE);
    assert_int_equal(write(pipe.write_fd, "x", 1), 1);
    assert_false(release(pipe));
    assert_int_equal(room(), full_room);
}

static void a_spare_is_closed_once_it_is_not_used(void **unused)
{
    const struct file_pipe pipe = file_pipes_acquire(&pipes, PART_SIZE);
    assert_true(release(pipe));
    assert_true(release(file_pipes_acquire(&pipes, PART_SIZE)));
    while (pipes.unused_count < pipes.spare_count) // the first interval, in which it was used
        transport_turn(transport, clock_monotonic_ns() + NANOSECONDS_PER_MILLISECOND);
    assert_true(is_open(pipe));
    for (uint32_t turns = 0; is_open(pipe); turns++) {
        assert_true(turns < 200);
        transport_turn(transport, clock_monotonic_ns() + (50 * NANOSECONDS_PER_MILLISECOND));
    }
    assert_int_equal(room(), full_room);
}

static void pipes_give_way_when_descriptors_are_short(void **unused)
{
    const struct file_pipe one = file_pipes_acquire(&pipes, PART_SIZE);
    const struct file_pipe other = file_pipes_acquire(&pipes, PART_SIZE);
    assert_true(release(one));
    transport_count_files(transport, (int)transport_descriptor_room(transport, DESCRIPTORS_WORK));
    assert_false(release(other));
    assert_false(is_open(one));
    assert_int_equal(file_pipes_acquire(&pipes, PART_SIZE).read_fd, -1);
}

static void workers_share_the_limit_of_spares(void **unused)
{
    static const struct {
        uint32_t workers, spares;
    } cases[] = {{32, 2}, {4, 4}, {1, FILE_PIPE_SPARES}};
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct file_pipe used[FILE_PIPE_SPARES + 1];
        uint32_t kept = 0;
        file_contents_add_workers((int32_t)cases[i].workers - (int32_t)file_contents_workers());
        for (size_t j = 0; j < COUNT_OF(used); j++)
            used[j] = file_pipes_acquire(&pipes, PART_SIZE);
        for (size_t j = 0; j < COUNT_OF(used); j++)
            kept += release(used[j]);
        assert_int_equal(kept, cases[i].spares);
    }
}

#define PIPES_TEST(test) cmocka_unit_test_setup_teardown(test, open_worker, close_worker)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PIPES_TEST(an_empty_pipe_is_reused_and_grows),
        PIPES_TEST(a_pipe_with_bytes_is_closed),
        PIPES_TEST(a_spare_is_closed_once_it_is_not_used),
        PIPES_TEST(pipes_give_way_when_descriptors_are_short),
        PIPES_TEST(workers_share_the_limit_of_spares),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
