// The input is what an HTTP/2 server sends after its SETTINGS, with a GET on stream 1, a HEAD on
// stream 3 and an unfinished POST on stream 5. Each HTTP/1.1 client must get at most one final
// response, and nothing after it.
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "dataplane/stream/http/parse.h"
#include "tests/fuzz/fuzz.h"
#include "tests/stream/frames.h"
#include "tests/stream/stream_rig.h"

#define CLIENTS   3
#define INPUT_MAX 32768

static struct stream_rig rig;

static void close_rig(void)
{
    rig_close(&rig);
}

// Reads until Weir closes. A request that is resent meanwhile loses its new connection.
static struct span read_to_end(int client)
{
    static uint8_t bytes[1 << 20];
    size_t size = 0;
    for (;;) {
        struct pollfd ready[] = {{client, POLLIN, 0}, {rig.servers[0], POLLIN, 0}};
        CHECK(poll(ready, 2, 20000) > 0);
        if (ready[1].revents)
            close(accept(rig.servers[0], NULL, NULL));
        if (!ready[0].revents)
            continue;
        ssize_t more = read(client, bytes + size, sizeof(bytes) - size);
        if (more <= 0)
            return span_of(bytes, size);
        size += (size_t)more;
    }
}

static void check_response(struct span text, enum http_method asked)
{
    static const struct http_limits limits = {8192, HTTP_HEAD_SIZE_MAX, false};
    static struct http_field fields[4096];
    struct http_message response;
    do {
        struct http_parser parser;
        http_parser_init_response(&parser, asked, &limits);
        http_message_init(&response, fields, COUNT_OF(fields));
        enum http_verdict verdict = http_parse(&parser, text, &response);
        CHECK(verdict != HTTP_BAD);
        if (verdict == HTTP_MORE)
            return;
        text = span_of(text.data + parser.size, text.size - parser.size);
    } while (response.status < 200);
    CHECK(response.body != HTTP_BODY_UNTIL_CLOSE);
    if (response.body != HTTP_BODY_CHUNKED)
        CHECK(text.size <= (response.body == HTTP_BODY_LENGTH ? response.body_size : 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const requests[CLIENTS] = {
        "GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
        "HEAD / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
        "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\n\r\n",
    };
    if (!rig.streams) {
        // A breaker would carry failures to later inputs, and give its trials new connections.
        rig_open_as(&rig, RIG_HEAD "backends: [{name: app, connections: {protocol: http2},\n"
                                   "  breaker: {consecutive-errors: 0, error-percent: 0},\n"
                                   "  servers: [{name: a, address: %/a}]}]\n"
                                   "listeners: [{name: web, address: %/web, backend: app}]\n");
        atexit(close_rig);
    }
    int clients[CLIENTS];
    struct peer server;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = rig_connect(&rig);
        rig_say(clients[i], requests[i]);
        if (i == 0) {
            peer_open_server(&server, rig_accept(&rig, NULL));
            peer_send_setting(&server, 0, 0);
        }
        peer_expect_headers(&server, 2 * i + 1, i < 2, "");
    }
    CHECK(send(server.fd, data, size < INPUT_MAX ? size : INPUT_MAX, MSG_NOSIGNAL) >= 0);
    shutdown(server.fd, SHUT_WR);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        check_response(read_to_end(clients[i]), i == 1 ? HTTP_HEAD : HTTP_GET);
        close(clients[i]);
    }
    peer_expect_end(&server);
    return 0;
}
