// Static files beside a file system that does not respond. A FIFO without a writer stands for it:
// opened without O_NONBLOCK, it keeps a kernel thread as a hung mount does.
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/ring/ring.h"
#include "dataplane/stream/files/probe.h"
#include "dataplane/stream/observe/refusal.h"
#include "tests/stream/content.h"
#include "tests/test.h"

#define DIRECTORY_OPERATIONS 32U
#define ROOT_OPERATIONS      128U

static atomic_uint hung_opens, cached_opens, thread_opens;

// The linker's --wrap prescribes these names.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
void __real_ring_open(struct ring *ring, int directory_fd, const char *path, struct open_how *how,
                      struct ring_operation *operation);
void __wrap_ring_open(struct ring *ring, int directory_fd, const char *path, struct open_how *how,
                      struct ring_operation *operation);

void __wrap_ring_open(struct ring *ring, int directory_fd, const char *path, struct open_how *how,
                      struct ring_operation *operation)
{
    if (directory_fd != AT_FDCWD && strstr(path, "hung")) {
        how->flags &= ~(uint64_t)O_NONBLOCK;
        path = "fifo";
        hung_opens++;
    }
    if (how->resolve & RESOLVE_CACHED && strcmp(path, "evicted") == 0)
        path = "never-looked-up";
    if (!(how->flags & O_PATH))
        *(how->resolve & RESOLVE_CACHED ? &cached_opens : &thread_opens) += 1;
    __real_ring_open(ring, directory_fd, path, how, operation);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

// All requests are one client's, so the worker needs more slots than they take.
#define HEAD                                                                     \
    "node: {name: test}\nstream: {cores: [0], connections: 512, memory: 8MiB}\n" \
    "backends: [{name: app, servers: [{name: a, address: %/a}]}]\n"              \
    "listeners: [{name: web, address: %/web, backend: app}]\n"

static int clients[160];
static uint32_t client_count;

static int set_up(void **unused)
{
    hung_opens = cached_opens = thread_opens = client_count = 0;
    rig_open_as(&rig, HEAD);
    assert_int_equal(chdir(rig.folder), 0);
    assert_int_equal(mkdir("www", 0755), 0);
    assert_int_equal(mkdir("other", 0755), 0);
    assert_int_equal(mkfifo("www/fifo", 0600), 0);
    content_write("www/ok", "ok");
    content_write("other/ok", "ok");
    rig_change_to(&rig, HEAD
                  "routes: [{name: o, paths: [/o/*], files: {root: %/other, strip-prefix: on}},\n"
                  "  {name: w, files: {root: %/www}}]\n");
    return 0;
}

static int tear_down(void **unused)
{
    int writer = open("www/fifo", O_RDWR | O_CLOEXEC);
    while (client_count > 0)
        close(clients[--client_count]);
    int result = content_close(unused);
    close(writer);
    return result;
}

// Sends `count` requests, spread over that many directories.
static void request_hung(uint32_t count, uint32_t directories)
{
    for (uint32_t i = 0; i < count; i++) {
        char text[64];
        snprintf(text, sizeof(text), "GET /hung%u/x HTTP/1.1\r\nHost: h\r\n\r\n", i % directories);
        rig_say(clients[client_count++] = rig_connect(&rig), text);
    }
}

static void await_hung_opens(uint32_t count)
{
    for (int i = 0; i < 400 && hung_opens < count; i++)
        assert_true(rig_is_silent(rig.servers[0]));
    assert_int_equal(hung_opens, count);
}

static void a_hung_directory_holds_up_no_other(void **unused)
{
    request_hung(DIRECTORY_OPERATIONS + 8, 1);
    await_hung_opens(DIRECTORY_OPERATIONS);
    assert_int_equal(content_fetch("GET /ok", ""), 200);
    assert_int_equal(hung_opens, DIRECTORY_OPERATIONS);
    int writer = open("www/fifo", O_RDWR | O_CLOEXEC); // the mount is back
    for (uint32_t i = 0; i < client_count; i++)
        assert_int_equal(content_read(clients[i]), 403); // it is no regular file
    close(writer);
}

static void a_hung_root_holds_up_no_other(void **unused)
{
    request_hung(ROOT_OPERATIONS + 8, 1000);
    await_hung_opens(ROOT_OPERATIONS);
    assert_int_equal(content_fetch("GET /o/ok", ""), 200);
    assert_int_equal(hung_opens, ROOT_OPERATIONS);
}

static void a_crowded_queue_that_does_not_move_is_refused(void **unused)
{
    request_hung(DIRECTORY_OPERATIONS, 1);
    await_hung_opens(DIRECTORY_OPERATIONS);
    request_hung(120, 1);
    assert_int_equal(content_read(clients[DIRECTORY_OPERATIONS]), 504);
    assert_true(content_count(STREAM_REFUSALS, REFUSAL_FILE_LATE) > 0);
}

static void only_a_local_disk_is_opened_without_a_thread(void **unused)
{
    struct statx status;
    assert_int_equal(file_probe(&(struct file_name){rig.folder, "www/ok", false}, &status), 0);
    const bool is_local = file_is_local(&status);
    assert_int_equal(content_fetch("GET /ok", ""), 200);
    assert_int_equal(cached_opens, is_local);
    assert_int_equal(thread_opens, !is_local);

    content_write("www/evicted", "ok"); // from the kernel's caches, between the probe and the open
    assert_int_equal(content_fetch("GET /evicted", ""), 200);
    assert_int_equal(thread_opens, 1 + !is_local);

    const struct statx ext4 = {.stx_dev_major = 8, .stx_attributes_mask = STATX_ATTR_IMMUTABLE};
    const struct statx fuse = {.stx_dev_major = 8, .stx_attributes_mask = STATX_ATTR_AUTOMOUNT};
    const struct statx overlay = {.stx_attributes_mask = STATX_ATTR_IMMUTABLE};
    assert_true(file_is_local(&ext4));
    assert_false(file_is_local(&fuse) || file_is_local(&overlay));
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_hung_directory_holds_up_no_other),
        TEST(a_hung_root_holds_up_no_other),
        TEST(a_crowded_queue_that_does_not_move_is_refused),
        TEST(only_a_local_disk_is_opened_without_a_thread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
