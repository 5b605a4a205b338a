#include <fcntl.h>
#include <linux/loop.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/pages.h"
#include "storage/device/device.h"
#include "storage/device/prepare_priv.h"
#include "tests/test.h"

#define SIZE       (1u << 20)
#define MEMORY     (4u * DEVICE_BLOCK)
#define LARGE_SIZE (400ull << 20) // more than is written before anybody waits for it

struct fixture {
    char path[32]; // in the build's folder: its file system has direct I/O
    struct ring *ring;
    struct device *device;
    uint8_t *memory;
    struct device_operation operation;
    uint32_t called;
    enum error error;
};

static void called(struct device_operation *operation, enum error error)
{
    struct fixture *fixture =
        (struct fixture *)((uint8_t *)operation - offsetof(struct fixture, operation));
    fixture->called++;
    fixture->error = error;
}

static void wait_for_call(struct fixture *fixture)
{
    while (fixture->called == 0)
        device_wait(fixture->device);
    assert_int_equal(fixture->called, 1);
    assert_int_equal(fixture->error, ERROR_NONE);
    fixture->called = 0;
}

static void open_device(struct fixture *fixture, uint64_t size)
{
    char why[ERRBUF_SIZE] = "";
    struct device_options options = {.path = fixture->path, .size = size};
    assert_int_equal(device_open(fixture->ring, &options, &fixture->device, why), ERROR_NONE);
    assert_int_equal(device_prepare(fixture->device, fixture->device->size, 0, why), ERROR_NONE);
}

static int set_up(void **state)
{
    static struct fixture fixture;
    char why[RING_WHY_SIZE];
    fixture = (struct fixture){.path = "file_test.XXXXXX", .operation.done = called};
    int fd = mkstemp(fixture.path);
    close(fd);
    unlink(fixture.path);
    *state = &fixture;
    return fd < 0 || pages_map(MEMORY, (void **)&fixture.memory) ||
           ring_create(&(struct ring_options){.submissions = 64, .completions = 128}, &fixture.ring,
                       why);
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    device_close(fixture->device);
    ring_destroy(fixture->ring);
    pages_unmap(fixture->memory, MEMORY);
    unlink(fixture->path);
    return 0;
}

// Writes from this offset on fail.
static void limit_writes(rlim_t offset)
{
    struct rlimit limit;
    assert_true(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &limit) == 0);
    limit.rlim_cur = offset < limit.rlim_max ? offset : limit.rlim_max;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

// Several rounds of the same operations give a probe the time to end.
static bool recovers(struct fixture *fixture)
{
    const struct device_write write = {0, fixture->memory + DEVICE_BLOCK, DEVICE_BLOCK};
    for (uint32_t i = 0; i < 16; i++) {
        device_retry(fixture->device, true);
        device_write(fixture->device, &write, false, &fixture->operation);
        wait_for_call(fixture);
        device_flush(fixture->device, &fixture->operation);
        wait_for_call(fixture);
    }
    return fixture->device->has_recovered;
}

static void a_file_recovers_when_the_failed_blocks_can_be_written(void **state)
{
    struct fixture *fixture = *state;
    const struct device_write write = {SIZE - DEVICE_BLOCK, fixture->memory, DEVICE_BLOCK};
    char moved[sizeof(fixture->path) + 1];
    (void)snprintf(moved, sizeof(moved), "%s~", fixture->path);
    open_device(fixture, SIZE);
    memset(fixture->memory, 'a', DEVICE_BLOCK);
    device_commit(fixture->device, &write, &fixture->operation);
    wait_for_call(fixture);
    assert_false(recovers(fixture));

    limit_writes(write.offset);
    memset(fixture->memory, 'b', DEVICE_BLOCK);
    device_commit(fixture->device, &write, &fixture->operation);
    while (fixture->called == 0)
        device_wait(fixture->device);
    assert_int_equal(fixture->error, ERROR_DEVICE);
    fixture->called = 0;
    assert_false(recovers(fixture));

    assert_int_equal(rename(fixture->path, moved), 0);
    limit_writes(RLIM_INFINITY);
    const bool recovers_elsewhere = recovers(fixture);
    assert_int_equal(rename(moved, fixture->path), 0);
    assert_false(recovers_elsewhere);
    while (!recovers(fixture))
        ;
    device_read(fixture->device, write.offset, fixture->memory, DEVICE_BLOCK, &fixture->operation);
    wait_for_call(fixture);
    assert_int_equal(fixture->memory[0], 'a');
}

static void what_was_committed_is_there_after_opening_again(void **state)
{
    struct fixture *fixture = *state;
    open_device(fixture, SIZE);
    assert_int_equal(fixture->device->size, SIZE);
    assert_int_equal(fixture->device->ready, SIZE);
    memset(fixture->memory, 'a', DEVICE_BLOCK);
    memset(fixture->memory + DEVICE_BLOCK, 'b', DEVICE_BLOCK);
    device_write(fixture->device,
                 &(struct device_write){3 * DEVICE_BLOCK, fixture->memory, DEVICE_BLOCK}, true,
                 &fixture->operation);
    wait_for_call(fixture);
    device_commit(fixture->device,
                  &(struct device_write){0, fixture->memory + DEVICE_BLOCK, DEVICE_BLOCK},
                  &fixture->operation);
    wait_for_call(fixture);
    device_close(fixture->device);

    // Now with memory that the kernel keeps at hand.
    assert_int_equal(ring_pin(fixture->ring, fixture->memory, MEMORY), ERROR_NONE);
    open_device(fixture, 2 * SIZE);
    assert_int_equal(fixture->device->size, SIZE);
    device_read(fixture->device, 0, fixture->memory, MEMORY, &fixture->operation);
    wait_for_call(fixture);
    assert_int_equal(fixture->memory[0], 'b');
    assert_int_equal(fixture->memory[DEVICE_BLOCK], 0);
    assert_int_equal(fixture->memory[MEMORY - 1], 'a');
}

static void writes_and_flushes_call_back(void **state)
{
    struct fixture *fixture = *state;
    open_device(fixture, SIZE);
    assert_int_equal(ring_pin(fixture->ring, fixture->memory, MEMORY), ERROR_NONE);
    fixture->memory[7] = 'c';
    device_write(fixture->device,
                 &(struct device_write){SIZE - DEVICE_BLOCK, fixture->memory, DEVICE_BLOCK}, false,
                 &fixture->operation);
    wait_for_call(fixture);
    device_flush(fixture->device, &fixture->operation);
    wait_for_call(fixture);
    fixture->memory[7] = 0;
    device_read(fixture->device, SIZE - DEVICE_BLOCK, fixture->memory, DEVICE_BLOCK,
                &fixture->operation);
    wait_for_call(fixture);
    assert_int_equal(fixture->memory[7], 'c');
}

static void a_large_file_is_written_once_while_it_is_in_use(void **state)
{
    struct fixture *fixture = *state;
    open_device(fixture, LARGE_SIZE);
    assert_true(fixture->device->ready < LARGE_SIZE);
    // Closed in between, it goes on where it was.
    device_close(fixture->device);
    open_device(fixture, 0);
    assert_int_equal(fixture->device->size, LARGE_SIZE);
    // It also goes on after a failed write.
    limit_writes(SIZE);
    assert_false(recovers(fixture));
    limit_writes(RLIM_INFINITY);
    while (fixture->device->ready < LARGE_SIZE)
        assert_false(recovers(fixture));
    int fd = open(fixture->path, O_RDONLY | O_CLOEXEC);
    assert_int_equal(prepare_skip(fd, 0, LARGE_SIZE, PREPARE_WRITTEN), LARGE_SIZE);
    close(fd);
}

// Makes a disk of a file, until the descriptor is closed. -1: that takes root.
static int open_loop(const char *file, char *path, size_t size)
{
    struct loop_info64 info = {.lo_flags = LO_FLAGS_AUTOCLEAR};
    int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    if (control < 0)
        return -1;
    int below = open(file, O_RDWR | O_CLOEXEC);
    snprintf(path, size, "/dev/loop%d", ioctl(control, LOOP_CTL_GET_FREE));
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd >= 0 && (ioctl(fd, LOOP_SET_FD, below) < 0 || ioctl(fd, LOOP_SET_STATUS64, &info) < 0)) {
        close(fd);
        fd = -1;
    }
    close(below);
    close(control);
    return fd;
}

static void a_disk_keeps_what_is_on_it(void **state)
{
    struct fixture *fixture = *state;
    char path[32], why[ERRBUF_SIZE];
    open_device(fixture, SIZE);
    memset(fixture->memory, 'd', MEMORY);
    struct device_write write = {.memory = fixture->memory, .size = DEVICE_BLOCK};
    device_commit(fixture->device, &write, &fixture->operation);
    wait_for_call(fixture);
    device_close(fixture->device);
    fixture->device = NULL;
    int disk = open_loop(fixture->path, path, sizeof(path));
    if (disk < 0)
        skip();
    struct device_options options = {.path = path};
    assert_int_equal(device_open(fixture->ring, &options, &fixture->device, why), ERROR_NONE);
    close(disk);
    assert_int_equal(device_prepare(fixture->device, SIZE, 0, why), ERROR_NONE);
    assert_int_equal(fixture->device->size, SIZE);
    for (int i = 0; i < 2; i++) { // what opening began has ended by then
        device_flush(fixture->device, &fixture->operation);
        wait_for_call(fixture);
    }
    device_read(fixture->device, 0, fixture->memory, DEVICE_BLOCK, &fixture->operation);
    wait_for_call(fixture);
    assert_int_equal(fixture->memory[7], 'd');
}

static void who_only_reads_makes_nothing(void **state)
{
    struct fixture *fixture = *state;
    struct device_options options = {.path = fixture->path, .size = SIZE, .read_only = true};
    struct device *device;
    char why[ERRBUF_SIZE] = "";
    assert_int_equal(device_open(fixture->ring, &options, &device, why), ERROR_SYSTEM);
    assert_non_null(strstr(why, "No such file or directory"));
    assert_int_equal(access(fixture->path, F_OK), -1);
    close(open(fixture->path, O_CREAT | O_RDWR | O_CLOEXEC, 0600));
    assert_int_equal(device_open(fixture->ring, &options, &device, why), ERROR_NOT_FOUND);
    open_device(fixture, SIZE);
    assert_int_equal(device_open(fixture->ring, &options, &device, why), ERROR_EXISTS);
    device_close(fixture->device);
    assert_int_equal(chmod(fixture->path, 0400), 0);
    assert_int_equal(device_open(fixture->ring, &options, &fixture->device, why), ERROR_NONE);
    device_read(fixture->device, 0, fixture->memory, DEVICE_BLOCK, &fixture->operation);
    wait_for_call(fixture);
}

static void who_cannot_open_is_told_why(void **state)
{
    struct fixture *fixture = *state;
    open_device(fixture, SIZE);
    const struct {
        const char *path;
        uint64_t size;
        enum error error;
        const char *why;
    } attempts[] = {
        {fixture->path, SIZE, ERROR_EXISTS, "in use by another process"},
        {"/dev/null", SIZE, ERROR_INVALID, "not a regular file or block device"},
        {"file_test.none/file", SIZE, ERROR_SYSTEM, "No such file or directory"},
        {"file_test.none", 1ull << 60, ERROR_FULL, "cannot allocate log.size bytes"},
    };
    for (size_t i = 0; i < sizeof(attempts) / sizeof(attempts[0]); i++) {
        struct device_options options = {.path = attempts[i].path, .size = attempts[i].size};
        struct device *device;
        char why[ERRBUF_SIZE] = "";
        enum error error = device_open(fixture->ring, &options, &device, why);
        if (error != attempts[i].error || !strstr(why, attempts[i].why))
            fail_msg("%s: %s: %s", attempts[i].path, error_text(error), why);
    }
    unlink("file_test.none");
}

// As `cp --sparse` leaves it: with holes wherever there were zeros.
static void a_sparse_copy_keeps_what_is_in_it(void **state)
{
    struct fixture *fixture = *state;
    const off_t places[] = {0, 3 * DEVICE_BLOCK, SIZE / 2};
    int fd = open(fixture->path, O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    assert_int_equal(ftruncate(fd, LARGE_SIZE), 0);
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++)
        assert_int_equal(pwrite(fd, "s", 1, places[i]), 1);
    open_device(fixture, 0);
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        assert_int_equal(pread(fd, fixture->memory, 1, places[i]), 1);
        assert_int_equal(fixture->memory[0], 's');
    }
    assert_int_equal(fixture->device->ready, LARGE_SIZE); // any of it may have been in use
    assert_int_equal(prepare_skip(fd, 0, LARGE_SIZE, PREPARE_WRITTEN), LARGE_SIZE);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_was_committed_is_there_after_opening_again, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_file_recovers_when_the_failed_blocks_can_be_written,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(writes_and_flushes_call_back, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_large_file_is_written_once_while_it_is_in_use, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_disk_keeps_what_is_on_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(who_only_reads_makes_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(who_cannot_open_is_told_why, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_sparse_copy_keeps_what_is_in_it, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
