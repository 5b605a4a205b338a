// Peers that vanish in silence, and peers that are only slow. A socket filter stands for a firewall
// that has forgotten a connection. The workers' clock is stopped, but TCP's own timers are real.
#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "dataplane/stream/observe/refusal.h"
#include "tests/stream/http2_upstream_rig.h"
#include "tests/test.h"

#define GET    "GET / HTTP/1.1\r\nHost: h\r\n\r\n"
#define OK     "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
#define POOLED 4U

static struct sockaddr_in web;

static int set_up(void **unused)
{
    rig_clock_stop();
    return content_open(unused);
}

static int keep(int fd)
{
    return clients[client_count++] = fd;
}

// Puts the listener and the only server on TCP. `listener` and `backend` are keys with commas.
static void configure(const char *listener, const char *backend)
{
    struct sockaddr_in server;
    const int fd = rig_bind_loopback(&server);
    assert_int_equal(listen(fd, 16), 0);
    assert_true(dup2(fd, rig.servers[0]) >= 0);
    close(fd);
    web = rig_free_address();
    rig_configure(&rig,
                  "node: {name: test}\nstream: {cores: [0], connections: 256, memory: 8MiB,\n"
                  "  access-log: {path: %%/access}}\n"
                  "backends: [{%s name: app, servers: [{name: a, address: '127.0.0.1:%u'}]}]\n"
                  "listeners: [{%s name: web, address: '127.0.0.1:%u', backend: app}]\n",
                  backend, ntohs(server.sin_port), listener, ntohs(web.sin_port));
}

static int connect_client(void)
{
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&web, sizeof(web)), 0);
    return fd;
}

static int get(void)
{
    const int fd = keep(connect_client());
    rig_say(fd, GET);
    return fd;
}

// Returns the worker's end of a connection, or -1 if it has closed that end.
static int far_fd_of(int fd)
{
    struct sockaddr_in ours, theirs, other_ours, other_theirs;
    const socklen_t size = sizeof(ours);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&ours, &(socklen_t){size}), 0);
    assert_int_equal(getpeername(fd, (struct sockaddr *)&theirs, &(socklen_t){size}), 0);
    for (int other = 0; other < 1024; other++) {
        if (getpeername(other, (struct sockaddr *)&other_theirs, &(socklen_t){size}) == 0 &&
            getsockname(other, (struct sockaddr *)&other_ours, &(socklen_t){size}) == 0 &&
            other_ours.sin_family == AF_INET && other_theirs.sin_port == ours.sin_port &&
            other_ours.sin_port == theirs.sin_port)
            return other;
    }
    return -1;
}

static struct tcp_info far_end_of(int fd)
{
    struct tcp_info info = {0};
    getsockopt(far_fd_of(fd), IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)});
    return info;
}

static void forget(int fd)
{
    struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
    const struct sock_fprog program = {1, &drop};
    rig_settle(&rig);
    RIG_AWAIT(far_end_of(fd).tcpi_unacked == 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)), 0);
}

static void remember(int fd)
{
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_DETACH_FILTER, &(int){0}, sizeof(int)), 0);
}

static bool has_logged(const char *text)
{
    char path[128], log[16384] = "";
    snprintf(path, sizeof(path), "%s/access", rig.folder);
    FILE *file = fopen(path, "re");
    assert_non_null(file);
    assert_in_range(fread(log, 1, sizeof(log) - 1, file), 0, sizeof(log) - 2);
    fclose(file);
    return strstr(log, text) != NULL;
}

// Leaves idle HTTP/1 connections. The last of them is reused first.
static void fill_pool(int servers[POOLED])
{
    int waiting[POOLED];
    for (uint32_t i = 0; i < POOLED; i++) {
        waiting[i] = get();
        servers[i] = keep(content_accept());
    }
    for (uint32_t i = 0; i < POOLED; i++) {
        rig_say(servers[i], OK);
        assert_int_equal(content_read(waiting[i]), 200);
    }
    rig_outlast_ms(&rig, 5000);
}

static void expect_new_connection(void)
{
    const int client = get();
    rig_say(keep(content_accept()), OK);
    assert_int_equal(content_read(client), 200);
}

static void a_forgotten_connection_casts_doubt_while_its_request_waits(void **unused)
{
    int servers[POOLED];
    configure("", "");
    fill_pool(servers);
    for (uint32_t i = 0; i < POOLED; i++)
        forget(servers[i]);
    const int first = get(), dead = servers[POOLED - 1];
    RIG_AWAIT(far_end_of(dead).tcpi_retransmits >= 2);
    rig_outlast_ms(&rig, 1000);
    expect_new_connection();
    remember(dead); // doubt has closed nothing that was in use
    rig_read_head(dead);
    rig_say(dead, OK);
    assert_int_equal(content_read(first), 200);
}

static void a_timeout_without_an_acknowledgement_names_the_network(void **unused)
{
    int servers[POOLED];
    configure("", "timeout: 300ms,");
    fill_pool(servers);
    for (uint32_t i = 0; i < POOLED; i++)
        forget(servers[i]);
    const int first = get();
    RIG_AWAIT(far_end_of(servers[POOLED - 1]).tcpi_retransmits >= 2);
    rig_outlast_ms(&rig, 350);
    assert_int_equal(content_read(first), 504);
    expect_new_connection();
    RIG_AWAIT((rig_outlast_ms(&rig, 10), has_logged("no TCP acknowledgement")));
    assert_true(has_logged("\"party\":\"network\""));
}

static void a_slow_server_keeps_its_pooled_connections(void **unused)
{
    int servers[POOLED];
    configure("", "timeout: 5s,");
    fill_pool(servers);
    const int first = get();
    rig_read_head(servers[POOLED - 1]);
    rig_outlast_ms(&rig, 6000);
    assert_int_equal(content_read(first), 504);
    const int second = get();
    rig_read_head(servers[POOLED - 2]);
    rig_say(servers[POOLED - 2], OK);
    assert_int_equal(content_read(second), 200);
    RIG_AWAIT((rig_outlast_ms(&rig, 10), has_logged("\"party\":\"server\"")));
}

static void the_trial_of_a_breaker_gets_a_new_connection(void **unused)
{
    int servers[POOLED];
    configure("", "panic: 0, breaker: {consecutive-errors: 1, open-duration: 1s},");
    fill_pool(servers);
    const int first = get();
    rig_read_head(servers[POOLED - 1]);
    rig_say(servers[POOLED - 1], "HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n");
    assert_int_equal(content_read(first), 503);
    rig_outlast_ms(&rig, 5000);
    expect_new_connection();
}

static void respond(struct peer *server, uint32_t stream, int client)
{
    peer_send_headers(server, stream, END_STREAM, ":status: 200\ncontent-length: 0\n");
    assert_int_equal(content_read(client), 200);
}

// Returns the server's end of a new HTTP/2 connection that has served one request.
static struct peer *serve_on_new_connection(void)
{
    const int client = get();
    struct peer *server = accept_server();
    peer_expect_headers(server, 1, true, "");
    respond(server, 1, client);
    peer_sync(server);
    return server;
}

// The connection is busy until it is forgotten, so no request watches it.
static void new_requests_avoid_a_forgotten_http2_connection(void **unused)
{
    configure("", "connections: {protocol: http2},");
    struct peer *server = serve_on_new_connection();
    forget(server->fd);
    const int first = get();
    RIG_AWAIT(far_end_of(server->fd).tcpi_retransmits >= 2);
    rig_outlast_ms(&rig, 1000);
    serve_on_new_connection();
    remember(server->fd);
    peer_expect_headers(server, 3, true, "");
    respond(server, 3, first);
}

// Reads frames up to a PING without replying to it.
static void skip_to_ping(const struct peer *peer, uint8_t payload[FRAME_SIZE_MAX])
{
    uint8_t header[9] = {0};
    while (header[3] != PING) {
        assert_true(rig_is_readable(peer->fd, RIG_PATIENCE_MS));
        assert_int_equal(recv(peer->fd, header, sizeof(header), MSG_WAITALL), sizeof(header));
        const size_t size = (size_t)header[1] << 8 | header[2];
        assert_true(size == 0 || recv(peer->fd, payload, size, MSG_WAITALL) == (ssize_t)size);
    }
}

static void time_out(struct peer *server, uint32_t stream)
{
    const int client = get();
    peer_expect_headers(server, stream, true, "");
    rig_outlast_ms(&rig, 150);
    assert_int_equal(content_read(client), 504);
}

// The test's kernel acknowledges everything, as a sidecar does.
static void an_ignored_probe_steers_requests_away(void **unused)
{
    uint8_t payload[FRAME_SIZE_MAX];
    configure("", "timeout: 100ms, connections: {protocol: http2},");
    struct peer *server = serve_on_new_connection();
    time_out(server, 3);
    skip_to_ping(server, payload);
    rig_outlast_ms(&rig, 1000);
    serve_on_new_connection();
}

// Returns the server's end of the second connection, which has yet to send SETTINGS.
static struct peer *stay_silent_for_three_requests(struct peer *server, int waiting[3])
{
    for (uint32_t i = 0; i < 3; i++) {
        rig_outlast_ms(&rig, 1100);
        waiting[i] = get();
        uint8_t payload[FRAME_SIZE_MAX];
        if (i == 1)
            skip_to_ping(server, payload);
        peer_expect_headers(server, 3 + (2 * i), true, "");
    }
    return accept_silently(NULL);
}

static void patient_requests_move_once_another_connection_works(void **unused)
{
    int waiting[3];
    configure("", "connections: {protocol: http2},");
    struct peer *spare = stay_silent_for_three_requests(serve_on_new_connection(), waiting);
    peer_send_setting(spare, 0, 0);
    peer_sync(spare);
    const int client = get();
    peer_expect_headers(spare, 1, true, "");
    respond(spare, 1, client);
}

static void a_server_that_computes_keeps_getting_requests(void **unused)
{
    int waiting[3];
    configure("", "connections: {protocol: http2},");
    struct peer *server = serve_on_new_connection();
    stay_silent_for_three_requests(server, waiting);
    const int client = get();
    peer_expect_headers(server, 9, true, "");
    rig_outlast_ms(&rig, 10000);
    respond(server, 9, client);
    respond(server, 3, waiting[0]);
}

static void a_ping_outlasts_an_outage(void **unused)
{
    configure("", "timeout: 1s, connections: {protocol: http2, keepalive-time: 1h},");
    const int client = keep(connect_client());
    rig_say(client, "POST /s/m HTTP/1.1\r\nHost: h\r\nContent-Type: application/grpc\r\n"
                    "Content-Length: 0\r\n\r\n");
    struct peer *server = accept_server();
    peer_expect_headers(server, 1, true, "");
    peer_sync(server);
    forget(server->fd);
    rig_outlast_ms(&rig, 121 * 60 * 1000);
    RIG_AWAIT(far_end_of(server->fd).tcpi_retransmits >= 1);
    rig_outlast_ms(&rig, 45 * 60 * 1000);
    remember(server->fd);
    peer_send_headers(server, 1, END_STREAM, ":status: 200\ncontent-length: 0\n");
    assert_int_equal(content_read_head(client), 200);
}

// The server's kernel has taken only a part of the upload, so the rest is still on its way.
static void an_http2_upload_that_progresses_outlasts_the_timeout(void **unused)
{
    static char body[30000];
    configure("", "timeout: 100ms, connections: {protocol: http2},");
    assert_int_equal(setsockopt(rig.servers[0], SOL_SOCKET, SO_RCVBUF, &(int){4096}, sizeof(int)),
                     0);
    struct peer *server = serve_on_new_connection();
    const int client = keep(connect_client());
    memset(body, 'x', sizeof(body) - 1);
    rig_say(client, "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 29999\r\n\r\n");
    rig_say(client, body);
    peer_expect_headers(server, 3, false, "");
    rig_outlast_ms(&rig, 150);
    peer_expect_text(server, 3, true, body);
    respond(server, 3, client);
}

static void a_slow_http2_server_gets_one_probe_and_keeps_its_connection(void **unused)
{
    uint8_t payload[FRAME_SIZE_MAX];
    configure("", "timeout: 100ms, connections: {protocol: http2},");
    struct peer *server = serve_on_new_connection();
    time_out(server, 3);
    skip_to_ping(server, payload);
    peer_send(server, PING, ACK, 0, payload, 8);
    peer_expect_reset(server, 3, NGHTTP2_CANCEL);
    for (uint32_t stream = 5; stream <= 7; stream += 2) {
        rig_outlast_ms(&rig, 2000);
        time_out(server, stream);
        assert_int_equal(recv(server->fd, payload, 13, MSG_WAITALL), 13);
        assert_int_equal(payload[3], RST_STREAM);
    }
}

// Sends the first byte alone, and then an even number. The worker's end drops segments of odd
// length until remember() is called for the result.
static int send_with_gap(int fd, const char *data, size_t size)
{
    struct sock_filter even[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0), BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, 1, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, 0), BPF_STMT(BPF_RET | BPF_K, UINT32_MAX)};
    const struct sock_fprog program = {COUNT_OF(even), even};
    struct tcp_info info;
    const int far = far_fd_of(fd);
    assert_int_equal(setsockopt(far, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)), 0);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(send(fd, data, 1, MSG_EOR), 1);
    assert_int_equal(send(fd, data + 1, size - 1, 0), size - 1);
    RIG_AWAIT(getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)}) == 0 &&
              info.tcpi_sacked > 0);
    return far;
}

static void a_response_behind_a_lost_segment_outlasts_one_timeout(void **unused)
{
    static const char response[] = "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nx";
    configure("", "timeout: 5s,");
    const int patient = get(), first = keep(content_accept());
    const int hopeless = get(), second = keep(content_accept());
    const int far = send_with_gap(first, response, sizeof(response) - 1);
    send_with_gap(second, response, sizeof(response) - 1);
    rig_outlast_ms(&rig, 5100);
    remember(far);
    assert_int_equal(content_read(patient), 200);
    rig_outlast_ms(&rig, 5100);
    assert_int_equal(content_read(hopeless), 504);
    RIG_AWAIT((rig_outlast_ms(&rig, 10), has_logged("a lost TCP segment")));
    assert_true(has_logged("\"party\":\"network\""));
}

static void a_lost_segment_does_not_extend_the_timeout_of_a_try(void **unused)
{
    configure("", "retry: {attempts: 1, per-try-timeout: 1s},");
    const int client = get(), server = keep(content_accept());
    send_with_gap(server, "HTT", 3);
    rig_outlast_ms(&rig, 1100);
    assert_int_equal(content_read(client), 504);
}

static void uploads_behind_a_lost_segment_outlast_one_timeout(void **unused)
{
    static const char frame[] = {0, 0, 2, DATA, END_STREAM, 0, 0, 0, 1, 'a', 'b'};
    configure("limits: {body-timeout: 5s},", "");
    const int patient = keep(connect_client()), hopeless = keep(connect_client());
    struct peer *multiplexed = &peers[peer_count++];
    int servers[2];
    rig_say(patient, "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\na");
    servers[0] = keep(content_accept());
    peer_open_client(multiplexed, connect_client());
    peer_send_headers(multiplexed, 1, 0,
                      ":method: POST\n:scheme: http\n:authority: h\n:path: /\ncontent-length: 3\n");
    peer_send(multiplexed, DATA, 0, 1, "c", 1);
    servers[1] = keep(content_accept());
    peer_sync(multiplexed);
    rig_say(hopeless, "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\na");
    keep(content_accept());
    const int far[] = {send_with_gap(patient, "bcd", 3),
                       send_with_gap(multiplexed->fd, frame, sizeof(frame))};
    send_with_gap(hopeless, "bcd", 3);
    rig_outlast_ms(&rig, 5100);
    remember(far[0]);
    remember(far[1]);
    rig_hear(servers[0], "abcd");
    rig_hear(servers[1], "cab");
    assert_int_equal(content_count(STREAM_REFUSALS, REFUSAL_BODY_LATE), 0);
    rig_outlast_ms(&rig, 5100);
    content_await(STREAM_REFUSALS, REFUSAL_BODY_LATE, 1);
}

// Opens a response for an HTTP/2 client that reads nothing. Returns the server's end.
static int open_event_stream(struct peer *client)
{
    configure("limits: {keepalive-time: 1s},", "");
    peer_open_client(client, connect_client());
    peer_send_headers(client, 1, END_STREAM,
                      ":method: GET\n:scheme: http\n:authority: h\n:path: /\n");
    const int server = keep(content_accept());
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n");
    return server;
}

// Lets half a second pass, once the client's kernel has acknowledged all that was sent.
static void outlast_tick(const struct peer *client)
{
    rig_settle(&rig);
    RIG_AWAIT(far_end_of(client->fd).tcpi_unacked == 0);
    rig_outlast_ms(&rig, 510);
}

static void a_busy_client_lives_while_it_acknowledges_data(void **unused)
{
    uint8_t payload[FRAME_SIZE_MAX];
    struct peer *client = &peers[peer_count++];
    const int server = open_event_stream(client);
    for (int i = 0; i < 16; i++) {
        send(server, "x", 1, MSG_NOSIGNAL);
        outlast_tick(client);
    }
    assert_int_equal(content_count(STREAM_REFUSALS, REFUSAL_CLIENT_GONE), 0);
    // Its kernel acknowledges the PING too.
    for (int i = 0; i < 12 && content_count(STREAM_REFUSALS, REFUSAL_CLIENT_GONE) == 0; i++)
        outlast_tick(client);
    skip_to_ping(client, payload);
    content_await(STREAM_REFUSALS, REFUSAL_CLIENT_GONE, 1);
}

static void data_that_a_client_does_not_acknowledge_postpones_nothing(void **unused)
{
    struct peer *client = &peers[peer_count++];
    const int server = open_event_stream(client);
    peer_expect_headers(client, 1, false, "");
    forget(client->fd);
    for (int i = 0; i < 16 && content_count(STREAM_REFUSALS, REFUSAL_CLIENT_GONE) == 0; i++) {
        send(server, "x", 1, MSG_NOSIGNAL);
        rig_outlast_ms(&rig, 510);
    }
    content_await(STREAM_REFUSALS, REFUSAL_CLIENT_GONE, 1);
}

// TCP keepalive finds neither of the two clients, because data waits for both.
static void a_relay_ends_with_a_dead_peer_and_outlasts_a_slow_one(void **unused)
{
    static const char block[65536];
    configure("protocol: tcp, limits: {keepalive-time: 1s},", "");
    const int slow = keep(connect_client()), slow_server = keep(rig_accept(&rig, NULL));
    const int dead = keep(connect_client()), dead_server = keep(rig_accept(&rig, NULL));
    while (!rig_is_held_up(slow_server))
        send(slow_server, block, sizeof(block), MSG_DONTWAIT);
    forget(dead);
    rig_say(dead_server, "news");
    for (int i = 0; i < 400 && !rig_is_readable(dead_server, 100); i++)
        rig_outlast_ms(&rig, 500);
    rig_await_end(dead_server);
    rig_outlast_ms(&rig, 60000);
    rig_relay(slow, slow_server, "still here");
}

// Stands for a host that has forgotten the connection, and resets a keepalive probe.
static void vanish(int fd)
{
    const struct linger at_once = {.l_onoff = 1};
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)), 0);
    close(fd);
}

static void a_relay_ends_with_a_side_that_finished_and_vanished(void **unused)
{
    static char reply[32768];
    configure("protocol: tcp,", "");
    const int client = keep(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    setsockopt(client, SOL_SOCKET, SO_RCVBUF, &(int){4096}, sizeof(int));
    assert_int_equal(connect(client, (struct sockaddr *)&web, sizeof(web)), 0);
    const int server = rig_accept(&rig, NULL);
    assert_int_equal(send(server, reply, sizeof(reply), 0), sizeof(reply));
    assert_int_equal(shutdown(server, SHUT_WR), 0);
    RIG_AWAIT(far_end_of(server).tcpi_state == TCP_CLOSE_WAIT);
    rig_outlast_ms(&rig, 60000);
    rig_relay(client, server, "a half-closed side still reads");
    vanish(server);
    rig_outlast_ms(&rig, 60000);
    assert_int_equal(content_count(STREAM_REFUSALS, REFUSAL_SERVER_GONE), 0); // the client is owed
    size_t got = 0;
    for (ssize_t size; (size = recv(client, reply, sizeof(reply), 0)) > 0;)
        got += (size_t)size;
    assert_int_equal(got, sizeof(reply));
    RIG_AWAIT(far_end_of(client).tcpi_unacked == 0);
    rig_outlast_ms(&rig, 6000);
    content_await(STREAM_REFUSALS, REFUSAL_SERVER_GONE, 1);
}

static uint64_t count_gone(void)
{
    return content_count(STREAM_REFUSALS, REFUSAL_CLIENT_GONE) +
           content_count(STREAM_REFUSALS, REFUSAL_SERVER_GONE);
}

static char last_words[32768];

// Returns a client that has yet to read what its server has sent before a reset.
static int connect_to_resetting_server(void)
{
    configure("protocol: tcp,", "");
    const int client = keep(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    setsockopt(client, SOL_SOCKET, SO_RCVBUF, &(int){4096}, sizeof(int));
    assert_int_equal(connect(client, (struct sockaddr *)&web, sizeof(web)), 0);
    const int server = rig_accept(&rig, NULL);
    assert_int_equal(send(server, last_words, sizeof(last_words), 0), sizeof(last_words));
    int unacknowledged;
    RIG_AWAIT(ioctl(server, TIOCOUTQ, &unacknowledged) == 0 && unacknowledged == 0);
    vanish(server);
    return client;
}

static void a_reset_relay_gives_up_on_a_client_that_does_not_read(void **unused)
{
    connect_to_resetting_server();
    for (int i = 0; i < 100 && count_gone() == 0; i++)
        rig_outlast_ms(&rig, 5000);
    assert_int_equal(count_gone(), 1);
}

static void a_relay_delivers_what_came_before_a_reset(void **unused)
{
    static char reply[sizeof(last_words)];
    const int client = connect_to_resetting_server();
    rig_outlast_ms(&rig, 30000);
    rig_say(client, "discarded");
    size_t got = 0;
    for (ssize_t size; got < sizeof(reply) && (size = recv(client, reply, sizeof(reply), 0)) > 0;)
        got += (size_t)size;
    assert_int_equal(got, sizeof(reply));
    for (int i = 0; i < 400 && !rig_is_readable(client, 10); i++)
        rig_outlast_ms(&rig, 5000);
    assert_int_equal(recv(client, reply, 1, 0), -1);
    assert_int_equal(errno, ECONNRESET);
}

static void a_unix_servers_close_is_no_failure_of_a_relay(void **unused)
{
    rig_configure(&rig, "node: {name: test}\nstream: {cores: [0], connections: 256, memory: 8MiB}\n"
                        "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
                        "listeners: [{name: web, address: %%/web, protocol: tcp, backend: app}]\n");
    const int client = keep(rig_connect(&rig)), server = rig_accept(&rig, NULL);
    rig_relay(server, client, "all");
    close(server);
    assert_int_equal(recv(client, (char[1]){0}, 1, 0), 0);
    rig_outlast_ms(&rig, 6000);
    content_await(STREAM_LISTENER, 0, 0);
    assert_int_equal(count_gone(), 0);
}

// Sends `text` until the worker leaves some unread, because its client does not read. Returns the
// number of bytes, all of which the worker's kernel has.
static size_t send_until_unread(int server, const char *text)
{
    size_t size = 0;
    for (int unread = 0, unacknowledged; unread == 0; size += strlen(text)) {
        rig_say(server, text);
        RIG_AWAIT(ioctl(server, TIOCOUTQ, &unacknowledged) == 0 && unacknowledged == 0);
        rig_settle(&rig);
        assert_int_equal(ioctl(far_fd_of(server), FIONREAD, &unread), 0);
    }
    return size;
}

// Returns a client that reads slowly. The worker's socket for it has a small buffer too.
static int connect_slow_client(void)
{
    const int client = keep(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    setsockopt(client, SOL_SOCKET, SO_RCVBUF, &(int){16384}, sizeof(int));
    assert_int_equal(connect(client, (struct sockaddr *)&web, sizeof(web)), 0);
    rig_say(client, "P");
    RIG_AWAIT(far_fd_of(client) >= 0);
    setsockopt(far_fd_of(client), SOL_SOCKET, SO_SNDBUF, &(int){16384}, sizeof(int));
    return client;
}

static void a_slow_client_gets_the_response_of_a_server_that_cuts_its_upload(void **unused)
{
    static char chunk[4200], bytes[4096];
    snprintf(chunk, sizeof(chunk), "1000\r\n%4096s\r\n", "");
    configure("", "");
    const int client = connect_slow_client();
    rig_say(client, "OST / HTTP/1.1\r\nHost: h\r\nContent-Length: 99\r\n\r\nsome");
    const int server = content_accept();
    rig_say(server, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
    send_until_unread(server, chunk);
    rig_say(server, "1\r\n!\r\n0\r\n\r\n");
    int unacknowledged;
    RIG_AWAIT(ioctl(server, TIOCOUTQ, &unacknowledged) == 0 && unacknowledged == 0);
    vanish(server);
    rig_say(client, "more");
    rig_settle(&rig);
    for (ssize_t size = 0; !memchr(bytes, '!', (size_t)size);)
        assert_true((size = recv(client, bytes, sizeof(bytes), 0)) > 0);
}

static void a_slow_client_gets_all_of_a_response_that_its_server_breaks_off(void **unused)
{
    static char chunk[4200], bytes[4096];
    snprintf(chunk, sizeof(chunk), "1000\r\n%4096s\r\n", "");
    configure("", "");
    const int client = connect_slow_client();
    rig_say(client, "OST / HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n");
    const int server = content_accept();
    rig_say(server, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
    send_until_unread(server, chunk);
    rig_say(server, "1\r\n!\r\n");
    shutdown(server, SHUT_WR);
    char last[4] = "";
    for (ssize_t size; (size = recv(client, bytes, sizeof(bytes), 0)) != 0;) {
        assert_true(size > 0);
        for (ssize_t i = 0; i < size; i++)
            memcpy(last, (char[]){last[1], last[2], bytes[i]}, 3);
    }
    assert_string_equal(last, "!\r\n"); // and no last chunk
}

// Relays messages that are long enough for the worker to splice the next one.
static void relay_long_messages(int from, int to)
{
    static char bytes[60000];
    char *message = content_pattern(sizeof(bytes));
    for (int i = 0; i < 20; i++) {
        assert_int_equal(send(from, message, sizeof(bytes), 0), sizeof(bytes));
        assert_int_equal(recv(to, bytes, sizeof(bytes), MSG_WAITALL), sizeof(bytes));
        assert_memory_equal(bytes, message, sizeof(bytes));
    }
    free(message);
}

// Returns the number of bytes that precede the reset.
static size_t read_until_reset(int fd)
{
    static char bytes[65536];
    size_t got = 0;
    ssize_t size;
    do {
        for (int i = 0; i < 400 && !rig_is_readable(fd, 10); i++)
            rig_outlast_ms(&rig, 100);
        size = recv(fd, bytes, sizeof(bytes), 0);
        got += size > 0 ? (size_t)size : 0;
    } while (size > 0);
    assert_int_equal(size, -1);
    assert_int_equal(errno, ECONNRESET);
    return got;
}

static void a_spliced_relay_passes_on_an_end_and_a_reset(void **unused)
{
    configure("protocol: tcp,", "");
    for (uint64_t resets = 0; resets < 2; resets++) {
        const int client = keep(connect_client()), server = rig_accept(&rig, NULL);
        relay_long_messages(client, server);
        relay_long_messages(server, client);
        content_await(STREAM_LISTENER_SENT, 1, (resets + 1) * 20 * 60000);
        if (resets) {
            vanish(server);
            assert_int_equal(read_until_reset(client), 0);
            continue;
        }
        shutdown(keep(server), SHUT_WR);
        assert_int_equal(recv(client, (char[1]){0}, 1, 0), 0);
        rig_relay(client, server, "still open");
    }
}

// The kernel reports the reset to the splice, and later reads end as if after a FIN.
static void a_reset_that_a_splice_meets_is_no_end(void **unused)
{
    static char text[4097];
    memset(text, 'x', sizeof(text) - 1);
    configure("protocol: tcp,", "");
    const int client = connect_slow_client(), server = rig_accept(&rig, NULL);
    rig_hear(server, "P");
    relay_long_messages(client, server);
    const size_t size = send_until_unread(server, text);
    vanish(server);
    rig_say(client, "more");
    rig_settle(&rig);
    assert_int_equal(read_until_reset(client), size);
}

// Neither side is read, because the other cannot take more. So neither reports its failed send.
static void a_relay_ends_when_both_blocked_sides_are_dead(void **unused)
{
    static const char block[65536];
    configure("protocol: tcp,", "");
    const int client = connect_client(), server = rig_accept(&rig, NULL);
    rig_settle(&rig); // orders the worker's opening of its sockets before their use here
    // The worker's sockets fill up without its knowledge, and then its own sends have to wait.
    const int fds[] = {far_fd_of(client), far_fd_of(server), client, server};
    for (size_t i = 0; i < 4; i++) {
        setsockopt(fds[i], SOL_SOCKET, SO_SNDBUF, &(int){4096}, sizeof(int));
        while (send(fds[i], block, sizeof(block), MSG_DONTWAIT) > 0 || !rig_is_held_up(fds[i]))
            continue;
    }
    rig_outlast_ms(&rig, 60000);
    assert_int_equal(count_gone(), 0);
    vanish(client);
    vanish(server);
    rig_outlast_ms(&rig, 6000);
    RIG_AWAIT(count_gone() == 1);
}

static void a_quiet_relay_lasts_an_hour(void **unused)
{
    configure("protocol: tcp,", "");
    const int client = keep(connect_client()), server = keep(rig_accept(&rig, NULL));
    rig_outlast_ms(&rig, 3590 * 1000);
    rig_relay(server, client, "news");
    RIG_AWAIT(far_end_of(client).tcpi_unacked == 0);
    rig_outlast_ms(&rig, 3610 * 1000);
    content_await(STREAM_REFUSALS, REFUSAL_IDLE, 1);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_forgotten_connection_casts_doubt_while_its_request_waits),
        TEST(a_timeout_without_an_acknowledgement_names_the_network),
        TEST(a_slow_server_keeps_its_pooled_connections),
        TEST(the_trial_of_a_breaker_gets_a_new_connection),
        TEST(new_requests_avoid_a_forgotten_http2_connection),
        TEST(an_ignored_probe_steers_requests_away),
        TEST(patient_requests_move_once_another_connection_works),
        TEST(a_server_that_computes_keeps_getting_requests),
        TEST(a_ping_outlasts_an_outage),
        TEST(an_http2_upload_that_progresses_outlasts_the_timeout),
        TEST(a_slow_http2_server_gets_one_probe_and_keeps_its_connection),
        TEST(a_response_behind_a_lost_segment_outlasts_one_timeout),
        TEST(a_lost_segment_does_not_extend_the_timeout_of_a_try),
        TEST(uploads_behind_a_lost_segment_outlast_one_timeout),
        TEST(a_busy_client_lives_while_it_acknowledges_data),
        TEST(data_that_a_client_does_not_acknowledge_postpones_nothing),
        TEST(a_relay_ends_with_a_dead_peer_and_outlasts_a_slow_one),
        TEST(a_relay_ends_with_a_side_that_finished_and_vanished),
        TEST(a_reset_relay_gives_up_on_a_client_that_does_not_read),
        TEST(a_relay_delivers_what_came_before_a_reset),
        TEST(a_unix_servers_close_is_no_failure_of_a_relay),
        TEST(a_slow_client_gets_the_response_of_a_server_that_cuts_its_upload),
        TEST(a_slow_client_gets_all_of_a_response_that_its_server_breaks_off),
        TEST(a_spliced_relay_passes_on_an_end_and_a_reset),
        TEST(a_reset_that_a_splice_meets_is_no_end),
        TEST(a_relay_ends_when_both_blocked_sides_are_dead),
        TEST(a_quiet_relay_lasts_an_hour),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
