// The store and the transport's splicer together, on real sockets.
#include "base/transport/socket/splice.h"

#include <sys/socket.h>
#include <unistd.h>

#include "dataplane/cache/splice.h"
#include "tests/unit/dataplane/cache/rig.h"

#define KEY  "http://a/popular"
#define SIZE (60 * KIB) // one extent

static uint8_t received[MIB];

static void open_sockets(int *fds)
{
    assert_int_equal(0, socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds));
}

static struct span drain_and_close(const int *fds)
{
    size_t size = 0;
    for (ssize_t got; (got = read(fds[1], received + size, sizeof(received) - size)) > 0;)
        size += (size_t)got;
    close(fds[0]);
    close(fds[1]);
    return span_of(received, size);
}

static size_t send_span(struct splicer *splicer, int fd, struct buffer *buffer, struct span bytes)
{
    const struct iovec part = {(void *)(uintptr_t)bytes.data, bytes.size};
    return splicer_send(splicer, fd, &part, &buffer, 1);
}

static void only_a_complete_body_that_was_sent_often_is_admitted(void **state)
{
    const struct response response = {.key = KEY, .version = 1, .size = SIZE};
    struct cache_fetch fetch = {0};
    struct cache_object *object = rig_begin(&fetch, &response);
    for (uint32_t i = 0; i < 20; i++)
        assert_false(cache_splice_admit(object));
    rig_complete(&fetch, object, &response);
    object = rig_lookup(KEY, NULL);
    for (uint32_t i = 0; i < 300; i++)
        assert_int_equal(i >= 8, cache_splice_admit(object));
    cache_object_release(rig.b, object);
    rig_put(&(struct response){.key = KEY, .version = 2, .size = SIZE});
    object = rig_lookup(KEY, NULL);
    assert_false(cache_splice_admit(object));
    cache_object_release(rig.b, object);
}

static void unread_bytes_survive_the_reuse_of_their_memory(void **state)
{
    struct splicer splicer = {0};
    struct buffer buffer = {.kind = BUFFER_LENT, .number = SPLICE_ALLOWED};
    struct cache_reader reader = {0};
    struct span bytes;
    int fds[2];
    open_sockets(fds);
    rig_put(&(struct response){.key = KEY, .version = 1, .size = SIZE});
    rig_put(&(struct response){.key = "http://a/neighbour", .version = 9, .size = SIZE});
    struct cache_object *object = rig_lookup(KEY, NULL);
    assert_true(cache_reader_open(rig.b, &reader, object, 0, SIZE));
    assert_int_equal(CACHE_READ_DATA, cache_reader_next(rig.b, &reader, SIZE, &bytes));
    size_t sent = send_span(&splicer, fds[0], &buffer, bytes);
    assert_int_equal(sent, SIZE);
    assert_int_equal(SPLICE_DONE, buffer.number);
    cache_splice_note(object);
    cache_reader_close(rig.b, &reader);
    cache_object_release(rig.b, object);
    cache_thread_poll(rig.b);
    for (uint64_t version = 2; version < 300; version++)
        rig_put(&(struct response){.key = KEY, .version = version, .size = SIZE});
    assert_int_equal(9, rig_find("http://a/neighbour", NULL));
    bytes = drain_and_close(fds);
    assert_int_equal(sent, bytes.size);
    assert_true(rig_bytes_match(1, 0, bytes));
    splicer_close(&splicer);
}

static void what_one_socket_refuses_never_reaches_another(void **state)
{
    static _Alignas(4096) uint8_t memory[MIB];
    for (size_t i = 0; i < sizeof(memory); i++)
        memory[i] = (uint8_t)(i * 7 + i / 4093);
    struct splicer splicer = {0};
    struct buffer lent = {.kind = BUFFER_LENT, .number = SPLICE_ALLOWED};
    struct buffer other = {.kind = BUFFER_LENT};
    struct buffer *const buffers[] = {&other, &lent, &other, &lent};
    for (size_t first = 0; first < 9000; first += 1024) {
        const struct iovec parts[] = {{memory + first, 100},
                                      {memory + first + 100, 40900},
                                      {memory + first + 41000, 1000},
                                      {memory + first + 42000, 900000}};
        int fds[2];
        open_sockets(fds);
        setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &(int){100000}, sizeof(int));
        size_t sent = splicer_send(&splicer, fds[0], parts, buffers, COUNT(parts));
        assert_in_range(sent, 42000, 900000);
        assert_true(span_equal(span_of(memory + first, sent), drain_and_close(fds)));
        // The peer leaves. SIGPIPE would end the test.
        open_sockets(fds);
        close(fds[1]);
        assert_int_equal(0, send_span(&splicer, fds[0], &lent, span_of(memory, sizeof(memory))));
        close(fds[0]);
    }
    assert_int_equal(SPLICE_FORBIDDEN, other.number);
    splicer_close(&splicer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(only_a_complete_body_that_was_sent_often_is_admitted),
        RIG_TEST(unread_bytes_survive_the_reuse_of_their_memory),
        cmocka_unit_test(what_one_socket_refuses_never_reaches_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
