// The copies of popular files, without a worker.
#include <stdio.h>

#include "base/os/clock.h"
#include "dataplane/stream/files/copies.h"
#include "tests/test.h"

// Each of 64 workers asks for 17 versions of a file of 3 MiB, which takes two huge pages.
static void workers_share_copies_within_one_limit(void **unused)
{
    static struct file_copies workers[64];
    const struct transport_options options = {.connections = 1, .memory_bytes = 1U << 30};
    struct transport *transport;
    char errbuf[RING_WHY_SIZE];
    uint32_t loads = 0, served = 0;
    assert_int_equal(transport_create(&options, &transport, errbuf), ERROR_NONE);
    for (size_t i = 0; i < 64; i++) {
        file_copies_init(&workers[i], transport);
        for (uint8_t inode = 1; inode <= 17; inode++) {
            const struct statx status = {.stx_ino = inode, .stx_size = 3U << 20};
            struct file_copy *copy = NULL;
            while (!copy)
                copy =
                    file_copies_note(&workers[i], &(struct file_name){"/", "a", false}, &status, 9);
            if (file_copy_prepare(copy) && !copy->is_loaded) {
                copy->lent.buffer.data[0] = inode;
                file_copy_publish(copy);
                loads++;
            }
            served += copy->is_loaded && copy->lent.buffer.data[0] == inode;
        }
    }
    assert_int_equal(loads, 15);
    assert_int_equal(served, 64 * 15);
    transport_destroy(transport);
    for (size_t i = 0; i < 64; i++)
        file_copies_fini(&workers[i]);
}

static void a_copy_in_use_keeps_its_slot(void **unused)
{
    static struct file_copies copies;
    const struct transport_options options = {.connections = 1, .memory_bytes = 1U << 30};
    const struct statx status = {.stx_size = 1};
    struct transport *transport;
    char errbuf[RING_WHY_SIZE], path[16];
    const struct file_name name = {"/", path, false};
    assert_int_equal(transport_create(&options, &transport, errbuf), ERROR_NONE);
    file_copies_init(&copies, transport);
    uint32_t count = 0;
    for (; count <= FILE_COPY_SLOTS; count++) {
        snprintf(path, sizeof(path), "%u", count);
        if (!file_copies_note(&copies, &name, &status, 9))
            break;
    }
    assert_in_range(count, 1, FILE_COPY_SLOTS);
    for (struct file_copy *copy = copies.all; copy; copy = copy->next)
        copy->checked_ns -= 3 * NANOSECONDS_PER_SECOND;
    assert_non_null(file_copies_note(&copies, &name, &status, 9));
    transport_destroy(transport);
    file_copies_fini(&copies);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(workers_share_copies_within_one_limit),
        cmocka_unit_test(a_copy_in_use_keeps_its_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
