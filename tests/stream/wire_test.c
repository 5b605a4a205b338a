// What peers see on a TCP connection: a chunk is whole at once, and a cut does not look like an
// end.
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define CHUNKED  "Transfer-Encoding: chunked\r\n\r\n"
#define GET_1_0  "GET / HTTP/1.0\r\n\r\n"
#define HALF     "HTTP/1.1 200 OK\r\n" CHUNKED "4\r\nhalf\r\n"
#define UPGRADE  "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n"
#define UNJOINED 3000 // too many bytes to be copied together with their framing

static struct stream_rig rig;
static int client, server;

static int bind_loopback(struct sockaddr_in *address)
{
    int fd = rig_bind_loopback(address);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = 20},
               sizeof(struct timeval));
    return fd;
}

static void begin(const char *listener, const char *request)
{
    struct sockaddr_in front, back, own;
    int listening = bind_loopback(&back);
    client = bind_loopback(&own);
    assert_int_equal(listen(listening, 1), 0);
    close(bind_loopback(&front));
    char text[1024];
    snprintf(text, sizeof(text),
             "node: {name: test}\n"
             "stream: {cores: [0], connections: 256, memory: 8MiB, stop-timeout: 10ms}\n"
             "backends: [{name: app, servers: [{name: a, address: '127.0.0.1:%u'}]}]\n"
             "listeners: [{name: web, address: '127.0.0.1:%u', backend: app, %s}]\n",
             ntohs(back.sin_port), ntohs(front.sin_port), listener);
    rig_open_as(&rig, text);
    assert_int_equal(connect(client, (struct sockaddr *)&front, sizeof(front)), 0);
    rig_say(client, request);
    server = accept(listening, NULL, NULL);
    close(listening);
    rig_read_through(server, "\r\n\r\n");
}

static void end(void)
{
    close(client);
    close(server);
    if (rig.streams)
        rig_close(&rig);
}

// Returns 0 for a FIN, or the error.
static int read_to_end(int fd)
{
    char bytes[4096];
    ssize_t size;
    while ((size = recv(fd, bytes, sizeof(bytes), 0)) > 0)
        continue;
    return size == 0 ? 0 : errno;
}

static void pass_chunks(int from, int to)
{
    char chunk[UNJOINED + 16];
    snprintf(chunk, sizeof(chunk), "%x\r\n%0*d\r\n", UNJOINED, UNJOINED, 0);
    const char *const chunks[] = {"1\r\na\r\n", chunk, "1\r\nb\r\n0\r\nX-Sum: 1\r\n\r\n"};
    for (size_t i = 0; i < 3; i++)
        rig_relay(from, to, chunks[i]);
}

static void a_chunk_is_whole_before_the_next_one_arrives(void **state)
{
    begin("", "POST / HTTP/1.1\r\nHost: h\r\n" CHUNKED "5\r\nearly\r\n");
    rig_hear(server, "5\r\nearly\r\n");
    pass_chunks(client, server);
    rig_say(server, HALF);
    rig_read_through(client, "\r\n\r\n4\r\nhalf\r\n");
    pass_chunks(server, client);
    end();
}

static void stop(void)
{
    rig_close(&rig);
    rig.streams = NULL;
}

static void reset_by_command(void)
{
    uint64_t count;
    assert_int_equal(streams_end_connections(rig.streams, "app", NULL, &count), ERROR_NONE);
}

static void half_close_late(void)
{
    rig_outlast_ms(&rig, 250);
    shutdown(client, SHUT_WR);
}

static void break_off(void)
{
    shutdown(server, SHUT_WR);
}

static void time_out(void)
{
}

static void an_unframed_message_that_is_cut_ends_with_a_reset(void **state)
{
    static const struct {
        const char *listener, *request, *response;
        void (*cut)(void);
        bool is_tunnel;
    } cases[] = {
        {"", GET_1_0, HALF, stop, false},
        {"", GET_1_0, HALF, reset_by_command, false},
        {"", GET_1_0, HALF, half_close_late, false},
        {"", GET_1_0, HALF, break_off, false},
        {"", "GET / HTTP/1.1\r\nHost: h\r\n" UPGRADE, "HTTP/1.1 101 OK\r\n" UPGRADE "half", stop,
         true},
        {"protocol: tcp", GET_1_0, "half", stop, true},
        {"protocol: tcp", GET_1_0, "half", reset_by_command, true},
        {"protocol: tcp, limits: {idle-timeout: 300ms}", GET_1_0, NULL, time_out, true},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        begin(cases[i].listener, cases[i].request);
        if (cases[i].response) {
            rig_say(server, cases[i].response);
            rig_read_through(client, "half");
        }
        cases[i].cut();
        if (read_to_end(client) != ECONNRESET ||
            (cases[i].is_tunnel && read_to_end(server) != ECONNRESET))
            fail_msg("case %zu ended without a reset", i);
        end();
    }
}

static void a_framed_response_is_reset_if_weir_cuts_it_but_not_if_its_server_does(void **state)
{
    void (*const cuts[])(void) = {break_off, reset_by_command};
    for (size_t i = 0; i < COUNT_OF(cuts); i++) {
        begin("", "GET / HTTP/1.1\r\nHost: h\r\n\r\n");
        rig_say(server, HALF);
        rig_read_through(client, "half");
        cuts[i]();
        assert_int_equal(read_to_end(client), cuts[i] == break_off ? 0 : ECONNRESET);
        end();
    }
}

static void an_unframed_message_that_is_complete_ends_with_a_fin(void **state)
{
    static const char *const listeners[] = {"", "protocol: tcp"};
    for (size_t i = 0; i < 2; i++) {
        begin(listeners[i], GET_1_0);
        rig_say(server, "HTTP/1.1 200 OK\r\n\r\nwhole");
        shutdown(server, SHUT_WR);
        rig_read_through(client, "whole");
        assert_int_equal(read_to_end(client), 0);
        shutdown(client, SHUT_WR);
        assert_int_equal(read_to_end(server), 0);
        end();
    }
}

static void an_upload_that_is_cut_ends_with_a_reset(void **state)
{
    begin("", "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 8\r\n\r\nhalf");
    shutdown(client, SHUT_WR);
    assert_int_equal(read_to_end(server), ECONNRESET);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_chunk_is_whole_before_the_next_one_arrives),
        cmocka_unit_test(an_unframed_message_that_is_cut_ends_with_a_reset),
        cmocka_unit_test(a_framed_response_is_reset_if_weir_cuts_it_but_not_if_its_server_does),
        cmocka_unit_test(an_unframed_message_that_is_complete_ends_with_a_fin),
        cmocka_unit_test(an_upload_that_is_cut_ends_with_a_reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
