// The whole pipeline under the smallest memory limit, with peers that stall at random. The proxy is
// its own server on most routes, so HTTP/2, TLS and tunnels run on both sides of it.
//
//     SEED=17 pressure_stream_test    repeats one seed
//     SEEDS=500 pressure_stream_test  runs more of them
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/hash/random.h"
#include "base/os/clock.h"
#include "tests/stream/content.h"
#include "tests/test.h"

#define CLIENTS      120
#define SERVERS      512
#define REQUESTS     400
#define BODY_MAX     600000U
#define FILE_SIZE    500000U
#define COOKIE_MAX   12000U
#define PATIENCE_NS  (60 * NANOSECONDS_PER_SECOND)
#define LIMIT_BYTES  (4U << 20)
#define PATTERN_SIZE (BODY_MAX + 1)

// One end of an HTTP/1.1 connection. Both bodies are the start of `pattern`.
struct end {
    int fd; // 0: unused
    char out[COOKIE_MAX + 256], in[COOKIE_MAX + 1024];
    size_t out_size, body_out, written;
    size_t in_size, body_in, got;
    size_t wanted; // the size of the response that a client asks for
    long status;
    bool has_head;
    uint64_t wakes; // the round in which its stall ends
};

static struct {
    struct random random;
    char *pattern;
    struct end clients[CLIENTS], servers[SERVERS];
    uint64_t round, peak_bytes;
    uint32_t started, served, refused;
} lab;

static void configure(void)
{
    rig_make_certificate(rig.folder);
    content_write("file", lab.pattern);
    assert_return_code(truncate("file", FILE_SIZE), errno);
    assert_return_code(listen(rig.servers[0], SERVERS), errno);
    rig_change_to(
        &rig,
        "node: {name: test}\nstream: {cores: [0], connections: 4096, memory: 4MiB}\n"
        "certificates: [{name: h, chain: %/chain, key: %/key}]\n"
        "backends:\n"
        " - {name: app, servers: [{name: a, address: %/a}]}\n"
        // The listeners pause while memory is full, and a slow machine adds to that wait.
        " - {name: h2, connections: {protocol: http2, connect-timeout: 1m},\n"
        "    servers: [{name: s, address: %/mid}]}\n"
        " - {name: tls, connections: {tls: on, ca-file: %/chain, sni: h, protocol: http1,\n"
        "    connect-timeout: 1m}, servers: [{name: s, address: %/tls}]}\n"
        " - {name: both, connections: {tls: on, ca-file: %/chain, sni: h, protocol: http2,\n"
        "    connect-timeout: 1m}, servers: [{name: s, address: %/tls}]}\n"
        " - {name: tunnel, servers: [{name: s, address: %/tcp}]}\n"
        // All clients have one address. As a proxy's, its connections are not refused at its share.
        "listeners:\n"
        " - {name: web, address: %/web, backend: app, trusted-proxies: ['::/128']}\n"
        " - {name: mid, address: %/mid, backend: app, trusted-proxies: ['::/128']}\n"
        " - {name: tls, address: %/tls, backend: app, trusted-proxies: ['::/128'],\n"
        "    tls: {certificates: [h]}}\n"
        " - {name: tcp, address: %/tcp, backend: app, protocol: tcp}\n"
        "routes:\n"
        " - {name: h2, listeners: [web], paths: [/h2], backend: h2}\n"
        " - {name: tls, listeners: [web], paths: [/tls], backend: tls}\n"
        " - {name: both, listeners: [web], paths: [/both], backend: both}\n"
        " - {name: tunnel, listeners: [web], paths: [/tunnel], backend: tunnel}\n"
        " - {name: file, listeners: [web], paths: [/file], files: {root: %}}\n");
}

static size_t random_size(uint32_t max)
{
    return random_below(&lab.random, random_below(&lab.random, 2) ? max : max / 100);
}

static void start_request(struct end *client)
{
    static const char *const paths[] = {"/file", "/", "/h2", "/tls", "/both", "/tunnel"};
    uint64_t path = random_below(&lab.random, COUNT_OF(paths));
    const char *method = path == 0 ? "GET" : random_below(&lab.random, 2) ? "PUT" : "POST";
    *client = (struct end){.fd = rig_connect(&rig),
                           .body_out = path == 0 ? 0 : random_size(BODY_MAX),
                           .wanted = path == 0 ? FILE_SIZE : random_size(BODY_MAX)};
    client->out_size = (size_t)snprintf(
        client->out, sizeof(client->out),
        "%s %s HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\nWanted: %zu\r\nCookie: a=%0*d\r\n\r\n",
        method, paths[path], client->body_out, client->wanted, (int)random_size(COOKIE_MAX), 0);
    lab.started++;
}

static size_t number_after(const struct end *end, const char *name)
{
    const char *line = strcasestr(end->in, name);
    assert_non_null(line);
    return strtoul(line + strlen(name), NULL, 10);
}

// Returns true if it has written something.
static bool write_some(struct end *end)
{
    bool in_head = end->written < end->out_size;
    const char *from =
        in_head ? end->out + end->written : lab.pattern + (end->written - end->out_size);
    size_t left = end->out_size + (in_head ? 0 : end->body_out) - end->written;
    size_t size = 1 + random_size(200000);
    ssize_t sent =
        left > 0 ? send(end->fd, from, size < left ? size : left, MSG_DONTWAIT | MSG_NOSIGNAL) : 0;
    end->written += sent > 0 ? (size_t)sent : 0;
    return sent > 0;
}

// Returns what recv() does. It reads no further than the end of the head or the body.
static ssize_t read_some(struct end *end)
{
    static char bytes[200000];
    if (end->has_head) {
        size_t size = 1 + random_size(sizeof(bytes)), left = end->body_in - end->got;
        ssize_t got = recv(end->fd, bytes, size < left || left == 0 ? size : left, MSG_DONTWAIT);
        if (got > 0 && end->status < 500)
            assert_true((size_t)got <= left && !memcmp(bytes, lab.pattern + end->got, (size_t)got));
        end->got += got > 0 ? (size_t)got : 0;
        return got;
    }
    char *at = end->in + end->in_size;
    ssize_t got = recv(end->fd, at, sizeof(end->in) - 1 - end->in_size, MSG_DONTWAIT | MSG_PEEK);
    if (got <= 0)
        return got;
    const char *last = memmem(end->in, end->in_size + (size_t)got, "\r\n\r\n", 4);
    got = recv(end->fd, at, last ? (size_t)(last + 4 - at) : (size_t)got, 0);
    end->in_size += (size_t)got;
    end->in[end->in_size] = '\0';
    end->has_head = last != NULL;
    if (last) {
        end->body_in = number_after(end, "\ncontent-length: ");
        end->status = strncmp(end->in, "HTTP/", 5) == 0 ? strtol(end->in + 9, NULL, 10) : 0;
    }
    return got;
}

static bool is_stalled(struct end *end)
{
    if (lab.round >= end->wakes && random_below(&lab.random, 8) == 0)
        end->wakes = lab.round + random_size(100);
    return lab.round < end->wakes;
}

static void close_end(struct end *end)
{
    close(end->fd);
    end->fd = 0;
}

// A request that is not refused must arrive whole. A tunnel can only refuse by closing, which the
// hop before it reports as 502.
static bool step_client(struct end *client)
{
    if (!client->fd && lab.started < REQUESTS)
        start_request(client);
    if (!client->fd || is_stalled(client))
        return false;
    bool wrote = write_some(client);
    ssize_t got = read_some(client);
    if (got == 0 || (got < 0 && errno != EAGAIN))
        fail_msg("cut off after %zu bytes: %.60s", client->got, client->out);
    if (!client->has_head || client->got < client->body_in)
        return wrote || got > 0;
    bool is_refused =
        client->status == 503 || (client->status == 502 && strstr(client->out, "/tunnel"));
    if (!is_refused && (client->status != 200 || client->got != client->wanted))
        fail_msg("%.60s got %s", client->out, client->in);
    *(is_refused ? &lab.refused : &lab.served) += 1;
    close_end(client);
    return true;
}

static bool step_server(struct end *server)
{
    if (!server->fd) {
        bool is_called = rig_is_readable(rig.servers[0], 0);
        if (is_called)
            *server = (struct end){.fd = rig_accept(&rig, NULL)};
        return is_called;
    }
    if (is_stalled(server))
        return false;
    if (server->out_size > 0) {
        bool wrote = write_some(server);
        if (server->written == server->out_size + server->body_out)
            *server = (struct end){.fd = server->fd};
        return wrote;
    }
    ssize_t got = read_some(server);
    if (got == 0 || (got < 0 && errno != EAGAIN)) {
        assert_int_equal(server->in_size, 0); // only an idle connection is closed
        close_end(server);
    } else if (server->has_head && server->got == server->body_in) {
        server->body_out = number_after(server, "\nwanted: ");
        server->out_size =
            (size_t)snprintf(server->out, sizeof(server->out),
                             "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n", server->body_out);
    }
    return got > 0;
}

static bool step_all(void)
{
    bool moved = false, accepts = true;
    lab.round++;
    for (uint32_t i = 0; i < CLIENTS; i++)
        moved |= step_client(&lab.clients[i]);
    for (uint32_t i = 0; i < SERVERS; i++) {
        bool was_unused = !lab.servers[i].fd;
        bool stepped = (accepts || !was_unused) && step_server(&lab.servers[i]);
        accepts &= !was_unused || stepped;
        moved |= stepped;
    }
    uint64_t bytes = content_count(STREAM_MEMORY, 0) - content_count(STREAM_MEMORY_RESERVED, 0);
    if (bytes < (uint64_t)1 << 32 && bytes > lab.peak_bytes) // the two are not read at one instant
        lab.peak_bytes = bytes;
    return moved;
}

static void run_seed(uint64_t seed)
{
    lab.random = random_from_seed(seed);
    lab.started = lab.served = lab.refused = 0;
    uint64_t moved_ns = clock_monotonic_ns();
    while (lab.served + lab.refused < REQUESTS) {
        if (step_all())
            moved_ns = clock_monotonic_ns();
        else if (clock_monotonic_ns() - moved_ns > PATIENCE_NS)
            fail_msg("%u requests never end", REQUESTS - lab.served - lab.refused);
        else
            usleep(100);
    }
    print_message("seed %lu: %u served, %u refused, peak %lu KiB\n", (unsigned long)seed,
                  lab.served, lab.refused, (unsigned long)(lab.peak_bytes >> 10));
    assert_true(lab.served > 0);
    assert_true(lab.peak_bytes <= LIMIT_BYTES);
    content_await(STREAM_MEMORY_RESERVED, 0, 0);
}

static void every_admitted_request_ends(void **unused)
{
    const char *one = getenv("SEED"), *count = getenv("SEEDS");
    uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    uint64_t end = first + (one ? 1 : count ? strtoull(count, NULL, 10) : 3);
    lab.pattern = content_pattern(PATTERN_SIZE);
    configure();
    for (uint64_t seed = first; seed < end; seed++)
        run_seed(seed);
    for (uint32_t i = 0; i < SERVERS; i++) {
        if (lab.servers[i].fd)
            close_end(&lab.servers[i]);
    }
    free(lab.pattern);
}

static int open_rig(void **unused)
{
    rig_open_as(&rig, "node: {name: test}\nstream: {cores: [0], connections: 4096, memory: 4MiB}\n"
                      "backends: [{name: app, servers: [{name: a, address: %/a}]}]\n"
                      "listeners: [{name: web, address: %/web, backend: app}]\n");
    return chdir(rig.folder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_admitted_request_ends, open_rig, content_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
