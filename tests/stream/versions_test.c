// One table of requests, sent to one listener over HTTP/1.1, HTTP/2 and HTTP/3. The server responds
// with the request that it got, so equal responses also mean equal effects at the server.
#include "tests/test.h"

#include <ctype.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "tests/stream/frames.h"
#include "tests/stream/quic_client.h"

#define TEXT_SIZE      8192
#define MALFORMED      "malformed" // 400, or the reset of a stream
#define TIMES_10(text) text text text text text text text text text text

struct row {
    const char *method, *target;
    const char *expected; // a part of the response; after `!`, a text that it lacks
    const char *host, *fields;
    const char *body, *trailers; // without Content-Length in `fields`, the body is chunked
    bool ends_late;              // the stream ends in a frame and packet of its own
};

static const struct row rows[] = {
    {"GET", "/a/../b%2f?c=%7e",
     .expected = "x-forwarded-for: 127.0.0.1\nx-forwarded-proto: https\n"},
    {"GET", "/", "!transfer-encoding", .ends_late = true},
    {"HEAD", "/", ":status: 200", .ends_late = true},
    {"DELETE", "/", "!transfer-encoding", .ends_late = true},
    {"TRACE", "/", "TRACE / HTTP/1.1", .ends_late = true},
    {"OPTIONS", "*", "OPTIONS * HTTP/1.1", .ends_late = true},
    {"GET", "/cached?a", .expected = "fetch 1\n"},
    {"GET", "/cached?a", "fetch 1\n", .ends_late = true},
    {"GET", "/cached?a", "fetch 1\n", .host = "H"},
    {"GET", "/cached?a", ":status: 206", .fields = "range: bytes=1-3\n", .ends_late = true},
    {"GET", "/cached?b", "fetch 2\n", .ends_late = true},
    {"GET", "/own", .expected = "x-client: 127.0.0.1 https h\n"},
    {"GET", "/own", "alt-svc: h3=\":8443\"", .host = "h:8443"},
    {"GET", "/", "!forged", .fields = "x-real-ip: forged\nx-forwarded-for: forged\n"},
    {"GET", "/", "x-a: 1\nx-b: \nx-a: \xc3\xa4\t2\n",
     .fields = "x-a: 1\nx-b: \nx-a: \xc3\xa4\t2\n"},
    {"GET", "/", "priority: u=9, ?", .fields = "te: trailers\npriority: u=9, ?\n"},
    {"GET", "/\xc3\xa4|{}", .expected = "GET /%C3%A4"},
    {"GET", "/", "cookie: a=1; b=2\n", .fields = "cookie: a=1; b=2\n"},
    {"GET", "/", "a; a; a", .fields = "cookie: " TIMES_10(TIMES_10("a; a; a; ")) "a\n"},
    {"POST", "/", .expected = "!transfer-encoding"},
    {"POST", "/", "content-length: 0\n", .fields = "content-length: 0\n", .ends_late = true},
    {"POST", "/", "\n\nbody", .fields = "content-length: 4\n", .body = "body", .ends_late = true},
    {"POST", "/", "chunked\n\nbody", .body = "body"},
    {"GET", "/", "chunked\n\nbody", .body = "body", .ends_late = true},
    {"PUT", "/", "\n\nbodyx-sum: 1\n", .body = "body", .trailers = "x-sum: 1\n"},
    {"PUT", "/", "\n\nx-sum: 1\n", .body = "", .trailers = "x-sum: 1\n"},
    {"POST", "/", ":status: 413", .body = TIMES_10("1234567")},
    {"GET", "/", ":status: 431", .fields = "x: " TIMES_10(TIMES_10("12345678901")) "\n"},
    {"GET", "/", ":status: 431", .fields = TIMES_10(TIMES_10("x: 1\n"))},
    {"GET", "/" TIMES_10(TIMES_10("12345678901")), .expected = ":status: 414"},
    {"TRACE", "/", MALFORMED, .body = "body"},
    {"GET", "/a b", .expected = MALFORMED},
    {"GET", "/%zz/../..", .expected = "GET / HTTP"},
    {"GET", "/", MALFORMED, .host = "user@h"},
    {"POST", "/", MALFORMED, .fields = "content-length: -1\n"},
};

static struct stream_rig rig;

// Appends lines up to an empty one, with lower-case names. Returns their Content-Length, or -1.
static long copy_fields(FILE *in, FILE *out)
{
    long length = -1;
    for (char line[TEXT_SIZE]; fgets(line, sizeof(line), in) && line[0] != '\r';) {
        for (char *at = line; *at && *at != ':'; at++)
            *at = (char)tolower(*at);
        if (strncmp(line, "content-length:", 15) == 0)
            length = strtol(line + 15, NULL, 10);
        if (strncmp(line, "connection:", 11) != 0)
            (void)fprintf(out, "%.*s\n", (int)strcspn(line, "\r"), line);
    }
    (void)fputc('\n', out);
    return length;
}

static void copy_bytes(FILE *in, FILE *out, long size)
{
    for (int byte; size-- > 0 && (byte = fgetc(in)) != EOF;)
        (void)fputc(byte, out);
}

static void copy_request(FILE *in, FILE *out, const char *copied)
{
    char line[TEXT_SIZE];
    (void)fputs(fgets(line, sizeof(line), in) ? line : "", out);
    copy_bytes(in, out, copy_fields(in, out));
    if (fflush(out) != 0 || !strstr(copied, "chunked"))
        return;
    for (long size; fgets(line, sizeof(line), in) && (size = strtol(line, NULL, 16)) > 0;) {
        copy_bytes(in, out, size);
        if (!fgets(line, sizeof(line), in))
            return;
    }
    copy_fields(in, out);
}

static void *serve(void *unused)
{
    uint32_t fetches = 0;
    for (int fd; (fd = accept(rig.servers[0], NULL, NULL)) >= 0;) {
        char request[TEXT_SIZE] = "";
        FILE *in = fdopen(fd, "r");
        FILE *out = fmemopen(request, sizeof(request), "w");
        copy_request(in, out, request);
        if (fflush(out) == 0 && strstr(request, " /cached"))
            (void)fprintf(out, "fetch %u\n", ++fetches);
        (void)fclose(out);
        (void)dprintf(fd,
                      "HTTP/1.1 200 OK\r\nConnection: close\r\nCache-Control: max-age=999\r\n"
                      "Content-Length: %zu\r\n\r\n%s",
                      strlen(request), strncmp(request, "HEAD", 4) == 0 ? "" : request);
        (void)fclose(in);
    }
    return NULL;
}

// Returns the plain side of a TLS connection, which the openssl command makes.
static int connect_tls(const char *protocol, pid_t *process)
{
    int ends[2];
    char address[64];
    (void)snprintf(address, sizeof(address), "%s:%d", quic_server_address(), QUIC_PORT);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    if ((*process = fork()) == 0) {
        dup2(ends[1], STDIN_FILENO);
        dup2(ends[1], STDOUT_FILENO);
        dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR_FILENO);
        execlp("openssl", "openssl", "s_client", "-quiet", "-connect", address, "-servername", "h",
               "-alpn", protocol, NULL);
        _exit(1);
    }
    assert_true(*process > 0);
    close(ends[1]);
    return ends[0];
}

static void end_process(pid_t process)
{
    kill(process, SIGTERM);
    waitpid(process, NULL, 0);
}

static struct {
    FILE *http1;
    struct peer http2;
    struct quic_client http3;
    pid_t processes[2];
    uint32_t http2_requests;
} clients;

static void close_http1(void)
{
    if (!clients.http1)
        return;
    (void)fclose(clients.http1);
    end_process(clients.processes[0]);
    clients.http1 = NULL;
}

// The result is valid until the next call.
static const char *replaced(const char *text, const char *from, const char *to)
{
    static char result[TEXT_SIZE];
    char *end = result;
    for (const char *at; text && (at = strstr(text, from)); text = at + strlen(from))
        end = stpcpy(mempcpy(end, text, (size_t)(at - text)), to);
    stpcpy(end, text ? text : "");
    return result;
}

static void fetch_http1(const struct row *row, FILE *out)
{
    if (!clients.http1)
        clients.http1 = fdopen(connect_tls("http/1.1", &clients.processes[0]), "r");
    int fd = fileno(clients.http1);
    bool is_chunked = row->body && !(row->fields && strstr(row->fields, "content-length"));
    (void)dprintf(fd, "%s %s HTTP/1.1\r\nHost: %s\r\nx-request-id: 7\r\n%s%s\r\n", row->method,
                  row->target, row->host ? row->host : "h", replaced(row->fields, "\n", "\r\n"),
                  is_chunked ? "Transfer-Encoding: chunked\r\n" : "");
    if (row->body && row->body[0])
        (void)(is_chunked ? dprintf(fd, "%zx\r\n%s\r\n", strlen(row->body), row->body)
                          : dprintf(fd, "%s", row->body));
    if (is_chunked)
        (void)dprintf(fd, "0\r\n%s\r\n", replaced(row->trailers, "\n", "\r\n"));
    char line[256];
    assert_non_null(fgets(line, sizeof(line), clients.http1));
    (void)fprintf(out, ":status: %.3s\n", line + 9);
    long length = copy_fields(clients.http1, out);
    copy_bytes(clients.http1, out, strcmp(row->method, "HEAD") == 0 ? 0 : length);
    if (line[9] != '2')
        close_http1();
}

// Splits a cookie into crumbs, as browsers do.
static const char *header_section(const struct row *row)
{
    static char text[TEXT_SIZE];
    (void)snprintf(text, sizeof(text),
                   ":method: %s\n:scheme: https\n:authority: %s\n:path: %s\nx-request-id: 7\n%s",
                   row->method, row->host ? row->host : "h", row->target,
                   replaced(row->fields, "; ", "\ncookie: "));
    return text;
}

static void fetch_http2(const struct row *row, FILE *out)
{
    struct peer *peer = &clients.http2;
    uint32_t id = (2 * clients.http2_requests++) + 1;
    bool has_more = row->ends_late || row->trailers;
    peer_send_headers(peer, id, row->body || has_more ? 0 : END_STREAM, header_section(row));
    if (row->body)
        peer_send_text(peer, id, has_more ? 0 : END_STREAM, row->body);
    if (row->trailers)
        peer_send_headers(peer, id, END_STREAM, row->trailers);
    // A response can overtake the PING, whose acknowledgement then arrives during the next row.
    const uint64_t ping = id;
    if (row->ends_late)
        peer_send(peer, PING, 0, 0, &ping, sizeof(ping));
    struct frame frame;
    for (bool ended = false; !ended;) {
        if (!peer_next(peer, &frame))
            fail_msg("the connection ended at row %td", row - rows);
        if (frame.type == GOAWAY)
            fail_msg("row %td got GOAWAY with code %u: %s", row - rows, frame.payload[7],
                     frame.payload + 8);
        if (frame.type == PING && memcmp(frame.payload, &ping, sizeof(ping)) == 0)
            peer_send_text(peer, id, END_STREAM, "");
        if (frame.stream != id)
            continue;
        ended = frame.type == RST_STREAM || frame.flags & END_STREAM;
        (void)fprintf(out, frame.type == HEADERS ? "%s\n" : "%s",
                      frame.type == RST_STREAM ? MALFORMED : (const char *)frame.payload);
    }
}

static bool is_acknowledged(ngtcp2_conn *quic)
{
    ngtcp2_conn_info info;
    ngtcp2_conn_get_conn_info(quic, &info);
    return info.bytes_in_flight == 0;
}

static void fetch_http3(const struct row *row, FILE *out)
{
    struct quic_client *client = &clients.http3;
    struct quic_stream *stream = quic_stream_open(client);
    assert_non_null(stream);
    quic_write_fields(stream, replaced(header_section(row), ": ", " "));
    if (row->body)
        quic_write_frame(stream, H3_DATA, span_of_string(row->body));
    if (row->trailers)
        quic_write_fields(stream, replaced(row->trailers, ": ", " "));
    if (row->ends_late)
        QUIC_AWAIT(client, stream->out_sent == stream->out_size && is_acknowledged(client->quic));
    stream->out_ends = true;
    QUIC_AWAIT(client, stream->in_ended || stream->reset_code || client->closed);
    const char *text = stream->in_ended ? quic_stream_text(stream) : MALFORMED;
    for (; strchr(text, '\n') && text[0] != '\n'; text = strchr(text, '\n') + 1) {
        int size = (int)strcspn(text, " ");
        (void)fprintf(out, "%.*s:%.*s\n", size, text, (int)strcspn(text + size, "\n"), text + size);
    }
    (void)fputs(text, out);
}

static void remove_line(char *text, const char *start)
{
    char *line = strstr(text, start);
    const char *rest = line ? strchr(line + 1, '\n') : NULL;
    if (rest)
        memmove(line, rest, strlen(rest) + 1);
}

static void fetch(const struct row *row, uint32_t version, char text[static TEXT_SIZE])
{
    static void (*const fetchers[])(const struct row *, FILE *) = {fetch_http1, fetch_http2,
                                                                   fetch_http3};
    FILE *out = fmemopen(text, TEXT_SIZE, "w");
    fetchers[version - 1](row, out);
    (void)fclose(out);
    if (strncmp(text, ":status: 400", 12) == 0)
        stpcpy(text, MALFORMED);
    remove_line(text, "\ndate:");
    remove_line(text, "\nage:");
    remove_line(text, "\ncache-status:");
}

static pthread_t server;

static void start(const char *tls)
{
    char text[2048];
    const char *directory = quic_certificate_directory();
    (void)snprintf(text, sizeof(text),
                   "node: {name: test}\nstream: {cores: [0], connections: 256, memory: 64MiB}\n"
                   "cache: {memory: 16MiB}\n"
                   "certificates: [{name: h, chain: %s/chain, key: %s/key}]\n"
                   "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
                   "routes: [{name: own, paths: [/own], respond: {status: 200},\n"
                   " response-headers: [{name: X-Client, value: '{client} {scheme} {host}'}]},\n"
                   " {name: cached, paths: [/cached], backend: app, cache: on}]\n"
                   "listeners: [{name: web, address: '%s:%d', backend: app, http3: on,\n"
                   " limits: {max-header-size: 1KiB, max-body-size: 64B},\n"
                   " tls: {certificates: [h], %s}}]\n",
                   directory, directory, quic_server_address(), QUIC_PORT, tls);
    rig_open_as(&rig, text);
    CHECK(pthread_create(&server, NULL, serve, NULL) == 0);
}

static int stop(void **state)
{
    close_http1();
    if (clients.http3.quic) {
        quic_close(&clients.http3);
        peer_close(&clients.http2);
        end_process(clients.processes[1]);
    }
    shutdown(rig.servers[0], SHUT_RDWR);
    pthread_join(server, NULL);
    rig_close(&rig);
    return 0;
}

static bool is_expected(const struct row *row, const char *text)
{
    return row->expected[0] == '!'
               ? strstr(text, ":status: 200") && !strstr(text, row->expected + 1)
               : strstr(text, row->expected) != NULL;
}

// Each error has another generated ID.
static void mask_request_ids(char *text)
{
    static const char *const labels[] = {"x-request-id: ", "Request ID: "};
    for (size_t i = 0; i < 2; i++) {
        char *at = strstr(text, labels[i]);
        if (at)
            memset(at + strlen(labels[i]), 'x', strspn(at + strlen(labels[i]), "0123456789abcdef"));
    }
}

static void a_request_has_one_result(void **state)
{
    start("");
    quic_connect(&clients.http3);
    peer_open_client(&clients.http2, connect_tls("h2", &clients.processes[1]));
    uint32_t failures = 0;
    for (const struct row *row = rows; row < rows + COUNT_OF(rows); row++) {
        char first[TEXT_SIZE];
        char text[TEXT_SIZE];
        for (uint32_t version = 1; version <= 3; version++) {
            fetch(row, version, text);
            mask_request_ids(text);
            if (version == 1)
                stpcpy(first, text);
            if (is_expected(row, text) && strcmp(first, text) == 0)
                continue;
            print_error("row %td wants `%s`, and has in HTTP/%u:\n%s\n", row - rows, row->expected,
                        version, text);
            print_error("and in HTTP/1.1:\n%s\n", first);
            failures++;
        }
    }
    assert_int_equal(failures, 0);
}

static bool advertises(const char *target, const char *host)
{
    char text[TEXT_SIZE];
    fetch(&(struct row){"GET", target, .host = host}, 1, text);
    assert_non_null(strstr(text, ":status: 200"));
    return strstr(text, "alt-svc");
}

static void http3_is_advertised_only_for_names_that_it_accepts(void **state)
{
    start("");
    for (uint32_t hit = 0; hit < 2; hit++) {
        assert_true(advertises("/cached", "my-shop.test:8443"));
        assert_true(advertises("/cached", "[::1]"));
        assert_false(advertises("/cached", "my_shop.test"));
    }
}

static void http3_is_not_advertised_with_client_certificates(void **state)
{
    char tls[256];
    (void)snprintf(tls, sizeof(tls), "client-certificate: optional, client-ca-file: %s/chain",
                   quic_certificate_directory());
    start(tls);
    assert_false(advertises("/", "h"));
}

int main(void)
{
    (void)signal(SIGPIPE, SIG_IGN);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_request_has_one_result, stop),
        cmocka_unit_test_teardown(http3_is_advertised_only_for_names_that_it_accepts, stop),
        cmocka_unit_test_teardown(http3_is_not_advertised_with_client_certificates, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
