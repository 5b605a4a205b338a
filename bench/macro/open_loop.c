// open-loop PORT PATH BODY_BYTES [GROUP SUITE [NAME VALUE]...]
//
// The load generator of bench/macro/fixed-rate. It requests PATH from 127.0.0.1 at even intervals,
// whatever the server does. Latency counts from the time at which a request was due, also if it had
// to wait for a free connection.
//
// It speaks plain HTTP/1.1. With a key exchange group and a cipher suite, it speaks HTTP/2 over
// TLS 1.3, and adds the given headers. It opens its connections, and prints `ready`. Each input
// line "RATE COUNT SKIP" then starts a slice of COUNT requests. The output line has the slice's p50
// and p99 in nanoseconds, without its first SKIP requests. A wrong response ends the program.
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/os/clock.h"

#define HTTP1_CONNECTIONS 256
#define HTTP2_CONNECTIONS 16
#define HEADERS_MAX       32
#define TIMEOUT_SECONDS   10

struct request {
    uint64_t due_ns, latency_ns;
    size_t body_size; // received so far, in HTTP/2
};

struct connection {
    int fd;
    // HTTP/1.1
    struct request *request;
    size_t size;
    char response[1024];
    // HTTP/2
    SSL *ssl;
    nghttp2_session *session;
};

struct protocol {
    size_t connection_count;
    void (*open)(struct connection *connection);
    bool (*send)(struct request *request); // returns false if no connection is free
    void (*receive)(struct connection *connection);
};

static struct connection connections[HTTP1_CONNECTIONS];
static size_t body_size, in_flight;

static _Noreturn void fail(const char *what)
{
    fprintf(stderr, "open-loop: %s\n", what);
    _exit(1);
}

static void complete(struct request *request)
{
    request->latency_ns = clock_monotonic_ns() - request->due_ns;
    in_flight--;
}

// HTTP/1.1: a request takes the connection that became free last.

static struct connection *idle[HTTP1_CONNECTIONS];
static size_t idle_count;
static char http1_request[1024];

static bool http1_send(struct request *request)
{
    if (!idle_count)
        return false;
    struct connection *connection = idle[--idle_count];
    connection->request = request;
    connection->size = 0;
    size_t size = strlen(http1_request);
    if (send(connection->fd, http1_request, size, 0) != (ssize_t)size)
        fail("cannot send a request");
    in_flight++;
    return true;
}

static void http1_receive(struct connection *connection)
{
    char *response = connection->response;
    ssize_t size = recv(connection->fd, response + connection->size,
                        sizeof(connection->response) - connection->size, 0);
    if (size <= 0 || !connection->request)
        fail("no complete response");
    connection->size += (size_t)size;
    const char *end = memmem(response, connection->size, "\r\n\r\n", 4);
    if (end && memcmp(response, "HTTP/1.1 200", 12) != 0)
        fail("the status is not 200");
    if (!end || connection->size != (size_t)(end - response) + 4 + body_size)
        return;
    complete(connection->request);
    connection->request = NULL;
    idle[idle_count++] = connection;
}

// Makes one request, so that no slice includes an accept.
static void http1_open(struct connection *connection)
{
    static struct request request;
    idle[idle_count++] = connection;
    http1_send(&request);
    while (in_flight)
        http1_receive(connection);
}

// HTTP/2: the connections take turns.

static SSL_CTX *tls_context;
static nghttp2_nv headers[HEADERS_MAX];
static size_t header_count;

static void add_header(const char *name, const char *value)
{
    if (header_count == HEADERS_MAX)
        fail("too many headers");
    headers[header_count++] = (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name),
                                           strlen(value), NGHTTP2_NV_FLAG_NONE};
}

static void http2_flush(struct connection *connection)
{
    const uint8_t *data;
    for (ssize_t size; (size = nghttp2_session_mem_send(connection->session, &data));) {
        if (size < 0 || SSL_write(connection->ssl, data, (int)size) != size)
            fail("cannot send a frame");
    }
}

static bool http2_send(struct request *request)
{
    static size_t turn;
    struct connection *connection = &connections[turn++ % HTTP2_CONNECTIONS];
    if (nghttp2_submit_request(connection->session, NULL, headers, header_count, NULL, request) < 0)
        fail("cannot send a request");
    in_flight++;
    http2_flush(connection);
    return true;
}

static void http2_receive(struct connection *connection)
{
    do {
        uint8_t data[16384];
        int size = SSL_read(connection->ssl, data, sizeof(data));
        if (size <= 0 && SSL_get_error(connection->ssl, size) == SSL_ERROR_WANT_READ)
            break;
        if (size <= 0 || nghttp2_session_mem_recv(connection->session, data, (size_t)size) != size)
            fail("no complete response");
    } while (SSL_has_pending(connection->ssl));
    http2_flush(connection);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *user)
{
    if (strcmp((const char *)name, ":status") == 0 && strcmp((const char *)value, "200") != 0)
        fail("the status is not 200");
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data,
                   size_t size, void *user)
{
    struct request *request = nghttp2_session_get_stream_user_data(session, stream);
    request->body_size += size;
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *user)
{
    struct request *request = nghttp2_session_get_stream_user_data(session, stream);
    if (error || request->body_size != body_size)
        fail("no complete response");
    complete(request);
    return 0;
}

static void http2_open(struct connection *connection)
{
    const unsigned char *protocol;
    unsigned protocol_size;
    SSL *ssl = connection->ssl = SSL_new(tls_context);
    if (!ssl || !SSL_set_fd(ssl, connection->fd) || SSL_connect(ssl) != 1)
        fail("the handshake failed");
    SSL_get0_alpn_selected(ssl, &protocol, &protocol_size);
    if (!protocol_size)
        fail("the server did not select HTTP/2");

    nghttp2_session_callbacks *callbacks;
    if (nghttp2_session_callbacks_new(&callbacks))
        fail("out of memory");
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    // A browser has a large connection window too, so a WINDOW_UPDATE is rare.
    if (fcntl(connection->fd, F_SETFL, O_NONBLOCK) ||
        nghttp2_session_client_new(&connection->session, callbacks, NULL) ||
        nghttp2_submit_settings(connection->session, NGHTTP2_FLAG_NONE, NULL, 0) ||
        nghttp2_session_set_local_window_size(connection->session, NGHTTP2_FLAG_NONE, 0, 15 << 20))
        fail("cannot start HTTP/2");
    nghttp2_session_callbacks_del(callbacks);
    http2_flush(connection);
}

// `options` are GROUP, SUITE and the headers, and end with NULL.
static void http2_init(const char *path, char **options)
{
    tls_context = SSL_CTX_new(TLS_client_method());
    if (!tls_context || !SSL_CTX_set_min_proto_version(tls_context, TLS1_3_VERSION) ||
        !SSL_CTX_set1_groups_list(tls_context, options[0]) ||
        !SSL_CTX_set_ciphersuites(tls_context, options[1]) ||
        SSL_CTX_set_alpn_protos(tls_context, (const unsigned char *)"\2h2", 3))
        fail("OpenSSL does not support the group or the cipher suite");
    SSL_CTX_set_read_ahead(tls_context, 1);
    add_header(":method", "GET");
    add_header(":scheme", "https");
    add_header(":authority", "bench.test");
    add_header(":path", path);
    for (char **header = options + 2; *header; header += 2)
        add_header(header[0], header[1]);
}

static void connect_all(const struct protocol *protocol, int poller, uint16_t port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval timeout = {.tv_sec = TIMEOUT_SECONDS};
    const int on = 1;
    for (size_t i = 0; i < protocol->connection_count; i++) {
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = &connections[i]};
        int fd = connections[i].fd = socket(AF_INET, SOCK_STREAM, 0);
        if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) ||
            setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) ||
            connect(fd, (const struct sockaddr *)&address, sizeof(address)) ||
            epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event))
            fail("cannot connect");
        protocol->open(&connections[i]);
    }
}

static void run_slice(const struct protocol *protocol, int poller, uint64_t rate,
                      struct request *requests, size_t count)
{
    const uint64_t began_ns = clock_monotonic_ns();
    for (size_t sent = 0; sent < count || in_flight;) {
        uint64_t wait_ns = TIMEOUT_SECONDS * NANOSECONDS_PER_SECOND;
        for (; sent < count; sent++) {
            uint64_t due_ns = began_ns + (sent * NANOSECONDS_PER_SECOND / rate);
            uint64_t now_ns = clock_monotonic_ns();
            if (due_ns > now_ns) {
                wait_ns = due_ns - now_ns;
                break;
            }
            requests[sent].due_ns = due_ns;
            if (!protocol->send(&requests[sent]))
                break;
        }
        const struct timespec wait = {.tv_sec = (time_t)(wait_ns / NANOSECONDS_PER_SECOND),
                                      .tv_nsec = (long)(wait_ns % NANOSECONDS_PER_SECOND)};
        struct epoll_event events[HTTP1_CONNECTIONS];
        int ready = epoll_pwait2(poller, events, HTTP1_CONNECTIONS, &wait, NULL);
        if (ready == 0 && wait.tv_sec == TIMEOUT_SECONDS)
            fail("the server does not respond");
        for (int i = 0; i < ready; i++)
            protocol->receive(events[i].data.ptr);
    }
}

static int compare_latency(const void *one, const void *other)
{
    uint64_t a = ((const struct request *)one)->latency_ns;
    uint64_t b = ((const struct request *)other)->latency_ns;
    return (a > b) - (a < b);
}

static void run_line(const struct protocol *protocol, int poller, char *line)
{
    uint64_t rate = strtoull(line, &line, 10);
    size_t count = strtoul(line, &line, 10);
    size_t skip = strtoul(line, &line, 10);
    if (!rate || skip >= count)
        fail("an input line is RATE COUNT SKIP, with SKIP below COUNT");
    struct request *requests = calloc(count, sizeof(*requests));
    if (!requests)
        fail("out of memory");
    run_slice(protocol, poller, rate, requests, count);
    size_t kept = count - skip;
    qsort(requests + skip, kept, sizeof(*requests), compare_latency);
    printf("%llu %llu\n", (unsigned long long)requests[skip + (kept / 2)].latency_ns,
           (unsigned long long)requests[skip + (kept * 99 / 100)].latency_ns);
    free(requests);
}

int main(int count, char **arguments)
{
    static const struct protocol http1 = {HTTP1_CONNECTIONS, http1_open, http1_send, http1_receive};
    static const struct protocol http2 = {HTTP2_CONNECTIONS, http2_open, http2_send, http2_receive};
    if (count < 4 || count % 2)
        fail("usage: open-loop PORT PATH BODY_BYTES [GROUP SUITE [NAME VALUE]...]");
    const struct protocol *protocol = count == 4 ? &http1 : &http2;
    body_size = strtoul(arguments[3], NULL, 10);
    if (protocol == &http2)
        http2_init(arguments[2], arguments + 4);
    else
        snprintf(http1_request, sizeof(http1_request),
                 "GET %s HTTP/1.1\r\nHost: bench.test\r\n\r\n", arguments[2]);
    signal(SIGPIPE, SIG_IGN);
    int poller = epoll_create1(0);
    // The default slack of timers would add 50 microseconds.
    if (poller < 0 || prctl(PR_SET_TIMERSLACK, 1UL) || setvbuf(stdout, NULL, _IOLBF, 0))
        fail("cannot start");
    connect_all(protocol, poller, (uint16_t)strtoul(arguments[1], NULL, 10));
    puts("ready");
    for (char line[64]; fgets(line, sizeof(line), stdin);)
        run_line(protocol, poller, line);
    return 0;
}
