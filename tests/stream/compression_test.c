// Compression through a worker. The libraries' own decoders check every body.
#include <brotli/decode.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>

#include "dataplane/stream/compress/compressor.h"
#include "tests/stream/content.h"
#include "tests/test.h"

#define PLAIN_MAX  (16U << 20)
#define LARGE_SIZE (12U << 20) // more than the worker has buffers for
#define HTML       "Content-Type: text/html; charset=utf-8\r\n"
#define FRESH      HTML "Cache-Control: max-age=600\r\nETag: \"1\"\r\n"
#define GZIP       "Accept-Encoding: gzip\r\n"
#define CHUNKED    "Transfer-Encoding: chunked\r\n"
#define PROXIED    "{name: r, backend: app}"

static const char *const codings[CONFIG_CODINGS] = {"zstd", "br", "gzip"};
static const char *const etags[] = {"W/\"1-weir-zstd\"", "W/\"1-weir-br\"", "W/\"1-weir-gzip\""};

// A response that a client is reading.
struct download {
    int fd;
    enum config_coding coding;
    ZSTD_DCtx *zstd;
    BrotliDecoderState *brotli;
    z_stream gzip;
    uint8_t *plain;
    size_t size, wire_size;
    bool decoded; // the compressed stream has ended
};

static void send_all(int fd, const char *data, size_t size)
{
    assert_int_equal(send(fd, data, size, MSG_NOSIGNAL), size);
}

static void receive_all(int fd, void *out, size_t size)
{
    assert_int_equal(recv(fd, out, size, MSG_WAITALL), size);
}

static int request_in(const char *line, enum config_coding coding)
{
    char headers[64];
    snprintf(headers, sizeof(headers), "Accept-Encoding: %s\r\n", codings[coding]);
    return content_request(line, headers);
}

// Reads a request, and sends the headers of its response.
static int serve_head(const char *status, const char *headers)
{
    int fd = content_accept();
    char text[512];
    snprintf(text, sizeof(text), "HTTP/1.1 %s\r\nConnection: close\r\n%s\r\n", status, headers);
    rig_say(fd, text);
    return fd;
}

static int serve_length(const char *status, const char *headers, size_t size)
{
    char text[384];
    snprintf(text, sizeof(text), "%sContent-Length: %zu\r\n", headers, size);
    return serve_head(status, text);
}

static void serve(const char *headers, const char *body)
{
    int fd = serve_length("200 OK", headers, strlen(body));
    send_all(fd, body, strlen(body));
    close(fd);
}

static void download_begin(struct download *download, int fd, enum config_coding coding)
{
    assert_int_equal(content_read_head(fd), 200);
    assert_string_equal(content_header("Content-Encoding"), codings[coding]);
    assert_string_equal(content_header("Vary"), "Accept-Encoding");
    *download = (struct download){.fd = fd,
                                  .coding = coding,
                                  .zstd = ZSTD_createDCtx(),
                                  .brotli = BrotliDecoderCreateInstance(NULL, NULL, NULL),
                                  .plain = malloc(PLAIN_MAX)};
    assert_int_equal(inflateInit2(&download->gzip, 16 + MAX_WBITS), Z_OK);
}

static void decode(struct download *download, size_t size)
{
    uint8_t *bytes = malloc(size), *out = download->plain + download->size;
    size_t capacity = PLAIN_MAX - download->size;
    receive_all(download->fd, bytes, size);
    download->wire_size += size;
    assert_false(download->decoded);
    if (download->coding == CONFIG_CODING_ZSTD) {
        ZSTD_inBuffer from = {bytes, size, 0};
        ZSTD_outBuffer to = {out, capacity, 0};
        size_t left = ZSTD_decompressStream(download->zstd, &to, &from);
        assert_true(!ZSTD_isError(left) && from.pos == size);
        download->decoded = left == 0;
        out += to.pos;
    } else if (download->coding == CONFIG_CODING_BROTLI) {
        const uint8_t *in = bytes;
        BrotliDecoderDecompressStream(download->brotli, &size, &in, &capacity, &out, NULL);
        assert_int_equal(size, 0);
        download->decoded = BrotliDecoderIsFinished(download->brotli);
    } else {
        z_stream *gzip = &download->gzip;
        gzip->next_in = bytes;
        gzip->avail_in = (uInt)size;
        gzip->next_out = out;
        gzip->avail_out = (uInt)capacity;
        download->decoded = inflate(gzip, Z_SYNC_FLUSH) == Z_STREAM_END;
        assert_int_equal(gzip->avail_in, 0);
        out = gzip->next_out;
    }
    download->size = (size_t)(out - download->plain);
    free(bytes);
}

// Returns false for the last chunk.
static bool read_chunk(struct download *download)
{
    char line[32];
    size_t size = 0;
    if (download->wire_size > 0)
        rig_hear(download->fd, "\r\n");
    do
        receive_all(download->fd, &line[size++], 1);
    while (line[size - 1] != '\n' && size < sizeof(line) - 1);
    line[size] = '\0';
    size = strtoul(line, NULL, 16);
    if (size > 0)
        decode(download, size);
    return size > 0;
}

static void download_free(struct download *download)
{
    ZSTD_freeDCtx(download->zstd);
    BrotliDecoderDestroyInstance(download->brotli);
    inflateEnd(&download->gzip);
    free(download->plain);
}

static void download_end(struct download *download, const char *body)
{
    assert_true(download->decoded);
    assert_int_equal(download->size, strlen(body));
    assert_true(memcmp(download->plain, body, download->size) == 0);
    download_free(download);
}

// Reads a whole response, and returns its size on the wire. The connection stays open.
static size_t expect_body(int fd, enum config_coding coding, const char *body)
{
    struct download download;
    download_begin(&download, fd, coding);
    assert_string_equal(content_header("Content-Length"), "");
    while (read_chunk(&download))
        ;
    rig_hear(fd, "\r\n");
    download_end(&download, body);
    return download.wire_size;
}

static void expect_and_close(int fd, enum config_coding coding, const char *body)
{
    expect_body(fd, coding, body);
    close(fd);
}

static void each_coding_round_trips(void **unused)
{
    content_configure("compression: on,", PROXIED);
    char *body = content_pattern(100000);
    for (enum config_coding coding = 0; coding < CONFIG_CODINGS; coding++) {
        size_t wire_size = 0;
        for (int repeat = 0; repeat < 2; repeat++) { // the second response reuses the encoder
            int fd = request_in("GET /", coding);
            serve(HTML "ETag: \"1\"\r\nAccept-Ranges: bytes\r\nContent-MD5: x\r\n", body);
            wire_size += expect_body(fd, coding, body);
            assert_string_equal(content_header("ETag"), etags[coding]);
            assert_string_equal(content_header("Accept-Ranges"), "");
            assert_string_equal(content_header("Content-MD5"), "");
            close(fd);
        }
        assert_true(wire_size < 140000);
        assert_int_equal(
            content_count(rig_family(&rig, "weir_compression_responses_total"), coding), 2);
        assert_int_equal(
            content_count(rig_family(&rig, "weir_compression_input_bytes_total"), coding), 200000);
        assert_int_equal(
            content_count(rig_family(&rig, "weir_compression_output_bytes_total"), coding),
            wire_size);
    }
    content_await(rig_family(&rig, "weir_compression_memory_bytes"), 0, 0);
    free(body);
}

// What a client gets for a response with Content-Length.
struct decision {
    const char *request, *status, *response;
    size_t size;
    const char *coding, *vary;
};

static void check_decisions(const struct decision *cases, size_t count)
{
    for (const struct decision *it = cases; it < cases + count; it++) {
        int client = content_request("GET /", it->request);
        int server = serve_length(it->status, it->response, it->size);
        char *body = content_pattern(it->size);
        send_all(server, body, it->size);
        free(body);
        content_read_head(client);
        if (strcmp(content_header("Content-Encoding"), it->coding) != 0 ||
            strcmp(content_header("Vary"), it->vary) != 0)
            fail_msg("request:\n%sresponse:\n%s", it->request, received.head);
        close(client);
        close(server);
    }
}

static void accept_encoding_selects_the_coding(void **unused)
{
#define ACCEPTS(value, coding) \
    {"Accept-Encoding: " value "\r\n", "200 OK", HTML, 2000, coding, "Accept-Encoding"}
    static const struct decision cases[] = {
        ACCEPTS("gzip, deflate, br, zstd", "zstd"),
        ACCEPTS("gzip, br", "br"),
        ACCEPTS("GZIP", "gzip"),
        ACCEPTS("x-gzip", "gzip"),
        ACCEPTS("br;q=0.5, gzip ; Q=0.501", "gzip"),
        ACCEPTS("deflate\r\nAccept-Encoding: br", "br"),
        ACCEPTS("*", "zstd"),
        ACCEPTS("*, zstd;q=0", "br"),
        ACCEPTS("*;q=0, gzip;q=0.1", "gzip"),
        ACCEPTS("gzip;q=0", ""),
        ACCEPTS("gzip;q=2", ""),
        ACCEPTS("gzip;q=0.5, identity", ""),
        ACCEPTS("deflate, gzipped", ""),
        ACCEPTS("", ""),
        {"", "200 OK", HTML, 2000, "", "Accept-Encoding"},
    };
    content_configure("compression: on,", PROXIED);
    check_decisions(cases, COUNT_OF(cases));
}

static void some_responses_are_left_alone(void **unused)
{
    static const char vary[] = "Accept-Encoding";
    static const struct decision cases[] = {
        {GZIP, "200 OK", HTML, 1024, "gzip", vary},
        {GZIP, "200 OK", HTML, 1023, "", ""},
        {GZIP, "404 Not Found", "Content-Type: Application/Problem+JSON\r\n", 2000, "gzip", vary},
        {GZIP, "200 OK", "Content-Type: image/png\r\n", 2000, "", ""},
        {GZIP, "200 OK", "", 2000, "", ""},
        {GZIP, "200 OK", "Content-Type: text/event-stream\r\n", 2000, "", ""},
        {GZIP, "200 OK", "Content-Type: application/grpc+json\r\n", 2000, "", ""},
        {GZIP, "200 OK", HTML "Content-Encoding: br\r\n", 2000, "br", ""},
        {GZIP, "200 OK", HTML "Cache-Control: public, No-Transform\r\n", 2000, "", ""},
        {GZIP "Cache-Control: no-transform\r\n", "200 OK", HTML, 2000, "", vary},
        {GZIP "Range: bytes=0-\r\n", "200 OK", HTML, 2000, "", vary},
        {GZIP, "206 Partial", HTML "Content-Range: bytes 0-1999/3000\r\n", 2000, "", vary},
        {GZIP, "205 Reset Content", HTML, 2000, "", ""},
        {GZIP, "200 OK", HTML "Vary: *\r\n", 2000, "gzip", "*"},
        {GZIP, "200 OK", HTML "Vary: a, accept-encoding\r\n", 2000, "gzip", "a, accept-encoding"},
    };
    content_configure("compression: on,", PROXIED);
    check_decisions(cases, COUNT_OF(cases));
}

static void a_route_replaces_the_settings_of_its_listener(void **unused)
{
    static const struct decision plain = {GZIP, "200 OK", HTML, 2000, "", ""};
    static const struct decision custom[] = {
        {"Accept-Encoding: zstd, br, gzip\r\n", "200 OK", "Content-Type: image/bmp\r\n", 1, "gzip",
         "Accept-Encoding"},
        {"Accept-Encoding: zstd\r\n", "200 OK", "Content-Type: image/bmp\r\n", 1, "",
         "Accept-Encoding"},
        {GZIP, "200 OK", HTML, 2000, "", ""},
    };
    content_configure("", PROXIED);
    check_decisions(&plain, 1);
    content_configure("compression: on,", "{name: r, backend: app, compression: off}");
    check_decisions(&plain, 1);
    content_configure("compression: on,", "{name: r, backend: app, response-headers: "
                                          "[{name: Cache-Control, value: no-transform}]}");
    check_decisions(&(struct decision){GZIP, "200 OK", HTML, 2000, "gzip", "Accept-Encoding"}, 1);
    content_configure("compression: on,", "{name: r, backend: app, compression: {encodings: "
                                          "[gzip, br], types: [image/*], min-size: 0}}");
    check_decisions(custom, 3);
}

static void files_keep_their_conditions_and_ranges(void **unused)
{
    char *body = content_pattern(300000), headers[128], etag[64], weak[64];
    content_write("a.css", body);
    content_configure("compression: on,", "{name: f, files: {root: %}}");
    expect_and_close(content_request("GET /a.css", GZIP), CONFIG_CODING_GZIP, body);
    assert_string_equal(content_header("Accept-Ranges"), "");
    snprintf(etag, sizeof(etag), "%.60s", content_header("ETag"));
    assert_non_null(strstr(etag, "-weir-gzip\""));
    assert_null(strstr(strstr(received.head, "ETag") + 1, "ETag"));
    assert_int_equal(content_fetch("HEAD /a.css", GZIP), 200);
    assert_string_equal(content_header("Content-Encoding"), "gzip");
    assert_string_equal(content_header("Content-Length"), "");
    assert_string_equal(content_header("ETag"), etag);
    assert_int_equal(content_fetch("HEAD /a.css", ""), 200);
    snprintf(weak, sizeof(weak), "W/%.60s", content_header("ETag"));
    const char *const held[] = {etag, weak, weak + 2};
    for (size_t i = 0; i < 3; i++) {
        snprintf(headers, sizeof(headers), GZIP "If-None-Match: %s\r\n", held[i]);
        assert_int_equal(content_fetch("GET /a.css", headers), 304);
        assert_string_equal(content_header("ETag"), held[i]);
        assert_string_equal(content_header("Vary"), "Accept-Encoding");
        assert_string_equal(content_header("Content-Encoding"), "");
    }
    assert_int_equal(content_fetch("GET /a.css", GZIP "Range: bytes=5-2004\r\n"), 206);
    assert_memory_equal(received.body, body + 5, 2000);
    snprintf(headers, sizeof(headers), GZIP "Range: bytes=5-\r\nIf-Range: %s\r\n", etag);
    assert_int_equal(content_fetch("GET /a.css", headers), 200);
    assert_string_equal(received.body, body);
    free(body);
}

static void a_slow_response_is_flushed_and_keeps_its_trailers(void **unused)
{
    content_configure("compression: on,", PROXIED);
    for (enum config_coding coding = 0; coding < CONFIG_CODINGS; coding++) {
        int client = request_in("GET /", coding), server = serve_head("200 OK", HTML CHUNKED);
        struct download download;
        download_begin(&download, client, coding);
        for (size_t size = 5; size <= 10; size += 5) {
            rig_say(server, "5\r\nhello\r\n");
            while (download.size < size)
                assert_true(read_chunk(&download));
        }
        rig_say(server, "0\r\nX-Sum: 7\r\n\r\n");
        while (read_chunk(&download))
            ;
        rig_hear(client, "X-Sum: 7\r\n\r\n");
        download_end(&download, "hellohello");
        close(client);
        close(server);
    }
}

static void large_trailers_follow_a_compressed_body(void **unused)
{
    content_configure("compression: on,", PROXIED);
    int client = content_request("GET /", GZIP), server = serve_head("200 OK", HTML CHUNKED);
    static char trailers[30100], got[sizeof(trailers)];
    size_t size = (size_t)snprintf(trailers, sizeof(trailers), "X-Sum: %030000d\r\n\r\n", 7);
    rig_say(server, "5\r\nhello\r\n0\r\n");
    send_all(server, trailers, size);
    struct download download;
    download_begin(&download, client, CONFIG_CODING_GZIP);
    while (read_chunk(&download))
        ;
    download_end(&download, "hello");
    rig_hear(client, "X-");
    receive_all(client, got, size - 2);
    assert_string_equal(got, trailers + 2);
    close(client);
    close(server);
}

static void a_truncated_response_is_not_completed(void **unused)
{
    content_configure("compression: on,", PROXIED);
    int client = content_request("GET /", GZIP), server = serve_length("200 OK", HTML, 2000);
    struct download download;
    download_begin(&download, client, CONFIG_CODING_GZIP);
    rig_say(server, "hello");
    while (download.size < 5)
        assert_true(read_chunk(&download));
    close(server);
    rig_hear(client, "\r\n");
    rig_hear_end(client);
    assert_false(download.decoded);
    download_free(&download);
    content_await(rig_family(&rig, "weir_compression_memory_bytes"), 0, 0);
}

static void a_stalled_client_pauses_the_encoder(void **unused)
{
    char *body = content_pattern(LARGE_SIZE);
    content_write("large.txt", body);
    content_configure("compression: {zstd-level: 1},", "{name: f, files: {root: %}}");
    int fd = request_in("GET /large.txt", CONFIG_CODING_ZSTD);
    uint64_t before, after = 0;
    do {
        before = after;
        usleep(50000);
        after = content_count(rig_family(&rig, "weir_compression_input_bytes_total"),
                              CONFIG_CODING_ZSTD);
    } while (after == 0 || after > before);
    assert_true(after < LARGE_SIZE / 4);
    rig_say(fd, "GET /none HTTP/1.1\r\nHost: h\r\n\r\n");
    expect_body(fd, CONFIG_CODING_ZSTD, body);
    assert_int_equal(content_read(fd), 404);
    close(fd);
    free(body);
}

static void configure_cache(const char *stream, const char *route)
{
    char text[512];
    snprintf(text, sizeof(text),
             "node: {name: test}\nstream: {%s cores: [0], connections: 256, memory: 8MiB}\n"
             "cache: {memory: 128MiB}\n"
             "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
             "listeners: [{name: web, address: %%/web}]\n"
             "routes: [{name: r, backend: app, %s}]\n",
             stream, route);
    rig_close(&rig);
    rig_open_as(&rig, text);
}

static void responses_beyond_the_memory_limit_are_sent_uncompressed(void **unused)
{
    configure_cache("compression-memory: 8MiB,", "compression: {weak-etag: on}");
    const char *const expected[] = {"br", "", "br"};
    int clients[3], servers[3];
    for (int i = 0; i < 3; i++) {
        if (i == 2) {
            close(servers[0]);
            content_await(rig_family(&rig, "weir_compression_memory_bytes"), 0, 0);
        }
        clients[i] = request_in("GET /", CONFIG_CODING_BROTLI);
        servers[i] = serve_length("200 OK", HTML "ETag: \"1\"\r\n", 2000);
        content_read_head(clients[i]);
        assert_string_equal(content_header("Content-Encoding"), expected[i]);
        assert_string_equal(content_header("ETag"), i == 1 ? "\"1\"" : "W/\"1\"");
    }
    assert_int_equal(content_count(rig_family(&rig, "weir_compression_skipped_total"), 0), 1);
    for (int i = 0; i < 3; i++)
        close(clients[i]);
    close(servers[1]);
    close(servers[2]);
}

static void an_encoding_without_memory_gives_way_to_the_next(void **unused)
{
    const char *const routes[] = {"compression: on", "cache: on, compression: on"};
    char *body = content_pattern(2000);
    for (size_t i = 0; i < 2; i++) {
        configure_cache("compression-memory: 8MiB,", routes[i]);
        int first = request_in("GET /first", CONFIG_CODING_BROTLI);
        int server = serve_length("200 OK", FRESH, 2000);
        content_read_head(first);
        int second = content_request("GET /", "Accept-Encoding: gzip, br\r\n");
        serve(FRESH, body);
        expect_and_close(second, CONFIG_CODING_GZIP, body);
        assert_int_equal(content_count(rig_family(&rig, "weir_compression_skipped_total"), 0), 0);
        close(first);
        close(server);
    }
    free(body);
}

#define DATE     "Sun, 06 Nov 1994 08:49:37 GMT"
#define DATE_TAG "W/\"weir-last-modified-0000000000784111777\""

static void a_date_becomes_a_weak_tag_and_returns_as_the_date(void **unused)
{
    static const char *const conditions[][3] = {
        {"GET /", "If-None-Match:" DATE_TAG "\r\n", "If-Modified-Since"},
        {"GET /", "If-None-Match: " DATE_TAG "\r\nIf-Modified-Since: " DATE "\r\n",
         "If-Modified-Since"},
        {"PUT /plain", "If-Match:" DATE_TAG "\r\nX-Next: 1\r\n", "If-Unmodified-Since"},
    };
    content_configure("", "{name: p, paths: [/plain], backend: app}, {name: bare, paths: [/bare], "
                          "backend: app, compression: on, response-headers: [{name: ETag}]},"
                          "{name: r, backend: app, compression: on}");
    char *body = content_pattern(2000);
    for (int is_bare = 0; is_bare < 2; is_bare++) {
        int fd = content_request(is_bare ? "GET /bare" : "GET /", GZIP);
        serve(HTML "Last-Modified: " DATE "\r\n", body);
        expect_and_close(fd, CONFIG_CODING_GZIP, body);
        assert_string_equal(content_header("ETag"), is_bare ? "" : DATE_TAG);
        assert_string_equal(content_header("Last-Modified"), DATE);
    }
    for (size_t i = 0; i < COUNT_OF(conditions); i++) {
        int fd = content_request(conditions[i][0], conditions[i][1]);
        close(serve_head("304 X", ""));
        assert_string_equal(content_header(conditions[i][2]), DATE);
        assert_null(strstr(received.head, "Match"));
        assert_int_equal(content_read_head(fd), 304);
        assert_string_equal(content_header("ETag"), i < 2 ? DATE_TAG : "");
        close(fd);
    }
    free(body);
}

static void a_cached_body_is_compressed_once_per_coding(void **unused)
{
    configure_cache("", "cache: on, compression: on");
    for (size_t size = 2000; size <= 200000; size *= 100) {
        char *body = content_pattern(size), line[32];
        uint64_t before = content_count(rig_family(&rig, "weir_compression_input_bytes_total"), 0);
        snprintf(line, sizeof(line), "GET /%zu", size);
        for (enum config_coding coding = 0; coding < CONFIG_CODINGS; coding++) {
            for (int repeat = 0; repeat < 12; repeat++) { // late hits may be spliced
                int fd = request_in(line, coding);
                if (coding == 0 && repeat == 0)
                    serve(FRESH, body);
                expect_and_close(fd, coding, body);
            }
            assert_string_equal(content_header("ETag"), etags[coding]);
            assert_int_equal(
                content_count(rig_family(&rig, "weir_compression_input_bytes_total"), coding),
                before + size);
        }
        assert_int_equal(content_fetch(line, ""), 200);
        assert_string_equal(received.body, body);
        assert_string_equal(content_header("ETag"), "\"1\"");
        assert_int_equal(content_fetch(line, GZIP "If-None-Match: W/\"1\"\r\n"), 304);
        assert_int_equal(content_fetch(line, GZIP "Range: bytes=1-1500\r\n"), 206);
        assert_memory_equal(received.body, body + 1, 1500);
        free(body);
    }
    assert_int_equal(content_count(rig_family(&rig, "weir_compression_cache_hits_total"), 0),
                     2 * 3 * 11);
}

static void a_copy_survives_revalidation_but_not_a_new_body(void **unused)
{
    static const char stale[] = HTML "Cache-Control: no-cache\r\nETag: \"1\"\r\n";
    configure_cache("", "cache: on, compression: on");
    char *body = content_pattern(5000);
    for (uint64_t version = 1; version <= 2; version++) {
        body[0] = (char)('0' + version); // the size and the tag stay the same
        int fd = content_request("GET /", GZIP);
        serve(stale, body);
        expect_and_close(fd, CONFIG_CODING_GZIP, body);
        fd = content_request("GET /", GZIP);
        close(serve_head("304 Not Modified", "X-New: 1\r\n"));
        expect_and_close(fd, CONFIG_CODING_GZIP, body);
        assert_string_equal(content_header("X-New"), "1");
        assert_int_equal(content_count(rig_family(&rig, "weir_compression_input_bytes_total"),
                                       CONFIG_CODING_GZIP),
                         5000 * version);
    }
    free(body);
}

static void clients_share_the_copy_of_a_body_that_is_arriving(void **unused)
{
    configure_cache("", "cache: on, compression: {min-size: 0}");
    int first = content_request("GET /", GZIP), server = serve_length("200 OK", FRESH, 10);
    struct download download;
    download_begin(&download, first, CONFIG_CODING_GZIP);
    download_free(&download);
    download_begin(&download, content_request("GET /", GZIP), CONFIG_CODING_GZIP);
    close(first);
    rig_say(server, "hello");
    while (download.size < 5)
        assert_true(read_chunk(&download));
    rig_say(server, "world");
    while (read_chunk(&download))
        ;
    download_end(&download, "helloworld");
    assert_int_equal(
        content_count(rig_family(&rig, "weir_compression_input_bytes_total"), CONFIG_CODING_GZIP),
        10);
    close(download.fd);
    close(server);

    int fd = content_request("GET /broken", GZIP);
    server = serve_length("200 OK", FRESH, 10);
    content_read_head(fd);
    close(server);
    rig_hear_end(fd);
    content_await(rig_family(&rig, "weir_compression_memory_bytes"), 0, 0);
}

// The encoder has all its input at once, and no client slows it down.
static void a_long_compression_yields_to_the_event_loop(void **unused)
{
    const size_t size = 4U << 20;
    configure_cache("", "cache: on, compression: {gzip-level: 9}");
    char *body = content_pattern(size);
    int fd = content_request("GET /", "");
    serve(FRESH, body);
    assert_int_equal(content_read(fd), 200);
    rig_say(fd, "GET / HTTP/1.1\r\nHost: h\r\n" GZIP "\r\n");
    expect_body(fd, CONFIG_CODING_GZIP, body);
    // Had the encoder run to its end in one iteration, the headers would have its length.
    assert_string_equal(content_header("Transfer-Encoding"), "chunked");
    close(fd);
    free(body);
}

// The two levels have different libraries, and the worker keeps one spare encoder.
static void gzip_levels_alternate(void **unused)
{
    char *body = content_pattern(30000);
    content_configure("", "{name: f, paths: [/fast], backend: app, compression: {gzip-level: 1}}, "
                          "{name: r, backend: app, compression: on}");
    for (uint32_t round = 0; round < 4; round++) {
        int fd = content_request(round % 2 ? "GET /" : "GET /fast", GZIP);
        serve(HTML, body);
        expect_body(fd, CONFIG_CODING_GZIP, body);
        close(fd);
    }
    free(body);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CONTENT_TEST(each_coding_round_trips),
        CONTENT_TEST(gzip_levels_alternate),
        CONTENT_TEST(accept_encoding_selects_the_coding),
        CONTENT_TEST(some_responses_are_left_alone),
        CONTENT_TEST(a_route_replaces_the_settings_of_its_listener),
        CONTENT_TEST(files_keep_their_conditions_and_ranges),
        CONTENT_TEST(a_slow_response_is_flushed_and_keeps_its_trailers),
        CONTENT_TEST(large_trailers_follow_a_compressed_body),
        CONTENT_TEST(a_truncated_response_is_not_completed),
        CONTENT_TEST(a_stalled_client_pauses_the_encoder),
        CONTENT_TEST(responses_beyond_the_memory_limit_are_sent_uncompressed),
        CONTENT_TEST(an_encoding_without_memory_gives_way_to_the_next),
        CONTENT_TEST(a_date_becomes_a_weak_tag_and_returns_as_the_date),
        CONTENT_TEST(a_cached_body_is_compressed_once_per_coding),
        CONTENT_TEST(a_copy_survives_revalidation_but_not_a_new_body),
        CONTENT_TEST(clients_share_the_copy_of_a_body_that_is_arriving),
        CONTENT_TEST(a_long_compression_yields_to_the_event_loop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
