// Large response bodies, which the transport splices from the server's socket to the client's.
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/call.h"
#include "tests/stream/content.h"

#define BODY_SIZE (6U << 20)

struct transfer {
    int server, client;
    const char *body;
    size_t sent, received;
};

static void begin(struct transfer *transfer, const char *body, size_t size)
{
    *transfer = (struct transfer){.client = rig_connect(&rig), .body = body};
    rig_say(transfer->client, GET);
    transfer->server = content_accept();
    char head[64];
    snprintf(head, sizeof(head), "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n", size);
    rig_say(transfer->server, head);
    assert_int_equal(content_read_head(transfer->client), 200);
}

static void send_some(struct transfer *transfer, size_t end)
{
    ssize_t size = send(transfer->server, transfer->body + transfer->sent, end - transfer->sent,
                        MSG_DONTWAIT | MSG_NOSIGNAL);
    transfer->sent += size > 0 ? (size_t)size : 0;
}

// Sends what the server's socket takes, and then reads and checks at most `size` bytes.
static void step(struct transfer *transfer, size_t end, size_t size)
{
    static char bytes[1 << 18];
    if (transfer->received == end)
        return;
    send_some(transfer, end);
    ssize_t got = recv(transfer->client, bytes, size, 0);
    assert_true(got > 0);
    assert_true(memcmp(bytes, transfer->body + transfer->received, (size_t)got) == 0);
    transfer->received += (size_t)got;
}

static uint64_t sent_to_clients(void)
{
    return content_count(STREAM_LISTENER_SENT, 1);
}

// The slow client makes the worker take bytes back out of the pipe that both share.
static void fast_and_slow_clients_get_their_own_bytes(void **unused)
{
    content_configure("", "{name: r, backend: app}");
    char *body = content_pattern(BODY_SIZE + 1);
    struct transfer fast, slow;
    begin(&fast, body, BODY_SIZE);
    begin(&slow, body + 1, BODY_SIZE);
    uint64_t head_bytes = sent_to_clients();
    while (slow.received < BODY_SIZE || fast.received < BODY_SIZE) {
        step(&fast, BODY_SIZE, 1 << 18);
        step(&slow, BODY_SIZE, 5000);
    }
    content_await(STREAM_LISTENER_SENT, 1, head_bytes + 2ULL * BODY_SIZE);
    // Both sides are reused.
    close(slow.server);
    content_await(STREAM_CONNECTIONS, 0, 3);
    rig_say(fast.client, GET);
    content_read_head(fast.server);
    rig_relay(fast.server, fast.client, OK);
    close(fast.server);
    close(fast.client);
    close(slow.client);
    free(body);
}

static void bytes_after_the_body_do_not_reach_the_client(void **unused)
{
    const size_t size = 50000;
    content_configure("", "{name: r, backend: app}");
    char *body = content_pattern(size + 100);
    struct transfer transfer;
    begin(&transfer, body, size);
    while (transfer.received < size - 1000)
        step(&transfer, size - 1000, 1 << 18);
    send_some(&transfer, size + 100);
    assert_int_equal(recv(transfer.client, body, 1000, MSG_WAITALL), 1000);
    struct pollfd closed = {.fd = transfer.server, .events = POLLIN};
    assert_int_equal(poll(&closed, 1, 20000), 1);
    assert_true(recv(transfer.server, body, 1, 0) <= 0);
    assert_true(rig_is_silent(transfer.client));
    close(transfer.server);
    close(transfer.client);
    free(body);
}

static void either_end_may_leave_in_the_middle(void **unused)
{
    content_configure("", "{name: r, backend: app}");
    char *body = content_pattern(BODY_SIZE);
    for (int server_leaves = 0; server_leaves < 2; server_leaves++) {
        struct transfer transfer;
        begin(&transfer, body, BODY_SIZE);
        while (transfer.received < 300000)
            step(&transfer, 300000, 1 << 18);
        close(server_leaves ? transfer.server : transfer.client);
        if (!server_leaves)
            send_some(&transfer, BODY_SIZE);
        content_await(STREAM_CONNECTIONS, 0, 0);
        close(server_leaves ? transfer.client : transfer.server);
    }
    content_await(STREAM_LARGE_BUFFERS, 0, 0);
    free(body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(fast_and_slow_clients_get_their_own_bytes),
        CONTENT_TEST(bytes_after_the_body_do_not_reach_the_client),
        CONTENT_TEST(either_end_may_leave_in_the_middle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
