#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/transport/socket/splice.h"
#include "tests/test.h"

#define PAGE_BYTES 4096U
#define HEAD_SIZE  100U
#define RUN_SIZE   (SPLICE_RUN_MIN + (2 * PAGE_BYTES))
#define COUNT      3U // a head that is copied, and two lent parts

static _Alignas(PAGE_BYTES) uint8_t data[4 * RUN_SIZE];
static uint8_t expected[sizeof(data)], got[sizeof(data)];
static struct splicer splicer;
static int fds[2];

static int open_sockets(void **unused)
{
    for (uint32_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)((i * 7) + (i / 4093));
    splicer = (struct splicer){0};
    return socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds);
}

static int close_sockets(void **unused)
{
    splicer_close(&splicer);
    return close(fds[0]) | close(fds[1]);
}

// Sends the parts to `fd`. Returns how many bytes it took, and sets `*size` to their total.
static size_t send_parts(int fd, uint32_t offset, size_t *size)
{
    struct buffer head = {.kind = BUFFER_SMALL};
    struct buffer lent = {.kind = BUFFER_LENT, .number = SPLICE_ALLOWED};
    const struct iovec parts[COUNT] = {{data + 5, HEAD_SIZE},
                                       {data + offset, RUN_SIZE},
                                       {data + (2 * RUN_SIZE), RUN_SIZE + offset}};
    *size = 0;
    for (uint32_t i = 0; i < COUNT; *size += parts[i++].iov_len)
        memcpy(expected + *size, parts[i].iov_base, parts[i].iov_len);
    return splicer_send(&splicer, fd, parts, (struct buffer *[]){&head, &lent, &lent}, COUNT);
}

static void expect_received(size_t size)
{
    assert_int_equal(read(fds[1], got, sizeof(got)), size);
    assert_true(memcmp(got, expected, size) == 0);
}

static void expect_whole(uint32_t offset)
{
    size_t size, sent = send_parts(fds[0], offset, &size);
    assert_int_equal(sent, size);
    expect_received(size);
}

static void parts_of_every_alignment_arrive_whole(void **unused)
{
    for (uint32_t offset = 0; offset <= PAGE_BYTES; offset++)
        expect_whole(offset);
}

static void a_full_pipe_is_flushed_and_filled_again(void **unused)
{
    expect_whole(0);
    for (uint32_t pages = 1; pages <= 16; pages *= 2) {
        assert_true(fcntl(splicer.pipe[1], F_SETPIPE_SZ, pages * PAGE_BYTES) > 0);
        expect_whole(0);
        expect_whole(1);
    }
}

// The lender writes to the rest of those pages, and may reuse the bytes after the send.
static void pages_that_are_partly_outside_a_part_are_copied(void **unused)
{
    size_t size;
    send_parts(fds[0], 1, &size);
    data[5]++;
    data[PAGE_BYTES - 1]++;
    data[RUN_SIZE]++;
    data[3 * RUN_SIZE]++;
    data[PAGE_BYTES]++; // a whole page is not copied
    expected[HEAD_SIZE + PAGE_BYTES - 1]++;
    expect_received(size);
}

static void bytes_that_a_peer_did_not_take_reach_no_other(void **unused)
{
    int slow[2];
    size_t size;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, slow), 0);
    assert_int_equal(setsockopt(slow[0], SOL_SOCKET, SO_SNDBUF, &(int){8192}, sizeof(int)), 0);
    size_t sent = send_parts(slow[0], 1, &size);
    assert_in_range(sent, 1, size - 1);
    assert_int_equal(send_parts(slow[0], 0, &size), 0);
    assert_int_equal(send_parts(slow[0], 1, &size), 0);
    assert_int_equal(read(slow[1], got, sizeof(got)), sent);
    assert_memory_equal(got, expected, sent);
    expect_whole(2);
    close(slow[1]);
    assert_int_equal(send_parts(slow[0], 3, &size), 0);
    expect_whole(4);
    close(slow[0]);
}

#define SPLICE_TEST(test) cmocka_unit_test_setup_teardown(test, open_sockets, close_sockets)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SPLICE_TEST(parts_of_every_alignment_arrive_whole),
        SPLICE_TEST(a_full_pipe_is_flushed_and_filled_again),
        SPLICE_TEST(pages_that_are_partly_outside_a_part_are_copied),
        SPLICE_TEST(bytes_that_a_peer_did_not_take_reach_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
