// open-loop PORT SECONDS RATE BODY_BYTES
//
// A load generator for bench/macro/http. It requests `/` from 127.0.0.1 at a fixed rate, whatever
// the server does. Latency counts from the time at which a request was due, also if it had to wait
// for a free connection. It prints the figures as JSON.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/os/clock.h"

#define CONNECTIONS     256
#define TIMEOUT_SECONDS 10

struct connection {
    int fd;
    uint64_t due_ns;
    size_t size;
    char response[1024];
};

static const char request[] = "GET / HTTP/1.1\r\nHost: bench.test\r\n\r\n";
static struct connection connections[CONNECTIONS];
static struct connection *idle[CONNECTIONS];
static size_t idle_count, body_size;

static _Noreturn void fail(const char *what)
{
    fprintf(stderr, "open-loop: %s\n", what);
    _exit(1);
}

static void send_request(struct connection *connection, uint64_t due_ns)
{
    connection->due_ns = due_ns;
    connection->size = 0;
    if (send(connection->fd, request, sizeof(request) - 1, MSG_NOSIGNAL) != sizeof(request) - 1)
        fail("cannot send a request");
}

// Returns whether the response is complete.
static int receive_response(struct connection *connection)
{
    char *response = connection->response;
    ssize_t size = recv(connection->fd, response + connection->size,
                        sizeof(connection->response) - connection->size, 0);
    if (size <= 0)
        fail("no complete response");
    connection->size += (size_t)size;
    const char *end = memmem(response, connection->size, "\r\n\r\n", 4);
    if (end && memcmp(response, "HTTP/1.1 200", 12) != 0)
        fail("the status is not 200");
    return end && connection->size == (size_t)(end - response) + 4 + body_size;
}

// Each connection makes one request, so that the measurement includes no accept.
static void connect_all(int poller, uint16_t port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval timeout = {.tv_sec = TIMEOUT_SECONDS};
    const int on = 1;
    for (size_t i = 0; i < CONNECTIONS; i++) {
        struct connection *connection = idle[idle_count++] = &connections[i];
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
        int fd = connection->fd = socket(AF_INET, SOCK_STREAM, 0);
        if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) ||
            setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) ||
            connect(fd, (const struct sockaddr *)&address, sizeof(address)) ||
            epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event))
            fail("cannot connect");
        send_request(connection, 0);
        while (!receive_response(connection))
            ;
    }
}

static void run(int poller, uint64_t rate, uint64_t total, uint64_t *latencies_ns)
{
    const uint64_t began_ns = clock_monotonic_ns();
    for (uint64_t sent = 0, done = 0; done < total;) {
        uint64_t wait_ns = TIMEOUT_SECONDS * NANOSECONDS_PER_SECOND;
        for (; sent < total && idle_count; sent++) {
            uint64_t due_ns = began_ns + (sent * NANOSECONDS_PER_SECOND / rate);
            uint64_t now_ns = clock_monotonic_ns();
            if (due_ns > now_ns) {
                wait_ns = due_ns - now_ns;
                break;
            }
            send_request(idle[--idle_count], due_ns);
        }
        const struct timespec wait = {.tv_sec = (time_t)(wait_ns / NANOSECONDS_PER_SECOND),
                                      .tv_nsec = (long)(wait_ns % NANOSECONDS_PER_SECOND)};
        struct epoll_event events[CONNECTIONS];
        int count = epoll_pwait2(poller, events, CONNECTIONS, &wait, NULL);
        if (count == 0 && wait.tv_sec == TIMEOUT_SECONDS)
            fail("the server does not respond");
        for (int i = 0; i < count; i++) {
            struct connection *connection = events[i].data.ptr;
            if (!receive_response(connection))
                continue;
            latencies_ns[done++] = clock_monotonic_ns() - connection->due_ns;
            idle[idle_count++] = connection;
        }
    }
}

static int compare(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one;
    uint64_t b = *(const uint64_t *)other;
    return (a > b) - (a < b);
}

static unsigned long long microseconds(uint64_t ns)
{
    return ns / NANOSECONDS_PER_MICROSECOND;
}

int main(int count, char **arguments)
{
    uint64_t rate = count == 5 ? strtoull(arguments[3], NULL, 10) : 0;
    uint64_t total = rate ? rate * strtoull(arguments[2], NULL, 10) : 0;
    if (!total)
        fail("usage: open-loop PORT SECONDS RATE BODY_BYTES");
    body_size = strtoul(arguments[4], NULL, 10);
    uint64_t *latencies_ns = calloc(total, sizeof(*latencies_ns));
    int poller = epoll_create1(0);
    // The default slack of timers would add 50 microseconds.
    if (!latencies_ns || poller < 0 || prctl(PR_SET_TIMERSLACK, 1UL))
        fail("cannot start");
    connect_all(poller, (uint16_t)strtoul(arguments[1], NULL, 10));
    uint64_t began_ns = clock_monotonic_ns();
    run(poller, rate, total, latencies_ns);
    uint64_t took_ns = clock_monotonic_ns() - began_ns;
    qsort(latencies_ns, total, sizeof(*latencies_ns), compare);
    printf("{\"requests\": %llu, \"us\": %llu, \"p50\": %llu, \"p99\": %llu}\n",
           (unsigned long long)total, microseconds(took_ns), microseconds(latencies_ns[total / 2]),
           microseconds(latencies_ns[total * 99 / 100]));
    free(latencies_ns);
    return 0;
}
