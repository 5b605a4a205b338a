#include "dataplane/stream/http/write.h"

#include <stdlib.h>
#include <string.h>

#include "dataplane/stream/http/parse.h"
#include "tests/test.h"
#include "tests/unit/dataplane/stream/http/head.h"

#define FIELDS 16u
#define EDITS  4u
#define ROOM   512u

static enum error write_head(enum http_part_kind kind, const struct http_message *message,
                             const struct http_changes *changes, uint8_t *out, size_t room,
                             size_t *size)
{
    if (kind == HTTP_REQUEST)
        return http_write_request(message, changes, out, room, size);
    return kind == HTTP_RESPONSE ? http_write_response(message, changes, out, room, size)
                                 : http_write_trailers(message, out, room, size);
}

// Written into memory of exactly its size, and refused by all that is smaller.
static void check(enum http_part_kind kind, const char *head, const struct http_changes *changes,
                  const char *expected)
{
    struct http_message message;
    struct http_field fields[FIELDS];
    message = parse_head(kind, head, fields, FIELDS);
    size_t size = strlen(expected), written = 0;
    for (size_t room = 0; room <= size; room++) {
        uint8_t *out = malloc(room ? room : 1);
        enum error error = write_head(kind, &message, changes, out, room, &written);
        if (room == size && (error || written != size || memcmp(out, expected, size) != 0))
            fail_msg("%s\nis written as (%s)\n%.*s\nnot as\n%s", head, error_text(error),
                     (int)written, (const char *)out, expected);
        assert_int_equal(error, room < size ? ERROR_FULL : ERROR_NONE);
        free(out);
    }
}

#define GET  "GET / HTTP/1.1\r\nHost: a\r\n"
#define OK   "HTTP/1.1 200 OK\r\n"
#define NONE (struct http_changes){.edit_count = 0}

static void a_request_is_written_anew(void **state)
{
    static const struct {
        const char *head, *written;
    } rows[] = {
        {GET "\r\n", GET "\r\n"},
        // Host first, and once; a target that names a host overrules it (RFC 9112 section 3.2.2).
        {"GET / HTTP/1.1\r\nX: y\r\nHost: a\r\n\r\n", GET "X: y\r\n\r\n"},
        {"GET http://b/c?d HTTP/1.1\r\nHost: a\r\n\r\n", "GET /c?d HTTP/1.1\r\nHost: b\r\n\r\n"},
        {"GET http://a HTTP/1.1\r\nHost: a\r\n\r\n", GET "\r\n"},
        {"GET http://a? HTTP/1.1\r\nHost: a\r\n\r\n", "GET /? HTTP/1.1\r\nHost: a\r\n\r\n"},
        {"OPTIONS http://a HTTP/1.1\r\nHost: a\r\n\r\n", "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n"},
        {"OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n", "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n"},
        {"CONNECT a:1 HTTP/1.1\r\nHost: b\r\n\r\n", "CONNECT a:1 HTTP/1.1\r\nHost: a:1\r\n\r\n"},
        {"GET / HTTP/1.0\r\n\r\n", "GET / HTTP/1.0\r\n\r\n"},
        {"GET / HTTP/1.0\r\nExpect: 100-continue\r\n\r\n", "GET / HTTP/1.0\r\n\r\n"},
        // One space behind the colon, and none behind the value.
        {GET "A:b\r\nC:  d\r\nE:\tf\r\nG: h \r\nI:\r\nJ: k\r\n\r\n",
         GET "A: b\r\nC: d\r\nE: f\r\nG: h\r\nI: \r\nJ: k\r\n\r\n"},
        // RFC 9110 section 7.6.1: what is for this hop alone.
        {GET "A: b\r\nConnection: close, X-Hop, cookie\r\nCookie: c\r\nx-hop: d\r\nTE: trailers\r\n"
             "Keep-Alive: 5\r\nProxy-Connection: x\r\nUpgrade: h2c\r\nHTTP2-Settings: x\r\nE: "
             "f\r\n\r\n",
         GET "A: b\r\nE: f\r\n\r\n"},
        // Framing is ours.
        {"PUT / HTTP/1.1\r\nContent-Length:7\r\nHost: a\r\n\r\n",
         "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 7\r\n\r\n"},
        {"PUT / HTTP/1.1\r\nTRANSFER-ENCODING: CHUNKED\r\nHost: a\r\n\r\n",
         "PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"},
        // What CGI would take for another field.
        {GET "Content_Length: 5\r\nX_Forwarded_For: b\r\nX_Y: c\r\n\r\n", GET "X_Y: c\r\n\r\n"},
        {GET "If.Match: *\r\nX~Real+IP: b\r\nIf.Unmodified.Since: b\r\nX0Real-IP: c\r\n\r\n",
         GET "X0Real-IP: c\r\n\r\n"},
        {GET "Xost: b\r\n\r\n", GET "Xost: b\r\n\r\n"}, // in the slot of Host,
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        check(HTTP_REQUEST, rows[i].head, &NONE, rows[i].written);
}

static void a_response_is_written_anew(void **state)
{
    static const struct {
        const char *head, *written;
    } rows[] = {
        {OK "Content-Length: 0\r\nServer: b\r\n\r\n", OK "Server: b\r\nContent-Length: 0\r\n\r\n"},
        {"HTTP/1.0 404 Nope\r\n\r\n", "HTTP/1.1 404 Nope\r\n\r\n"},
        {"HTTP/1.1 404\r\n\r\n", "HTTP/1.1 404 Not Found\r\n\r\n"},
        {"HTTP/1.1 299 \r\n\r\n", "HTTP/1.1 299 \r\n\r\n"},
        {"HTTP/1.1 304 \r\nContent-Length: 9\r\n\r\n",
         "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n"},
        {"HTTP/1.1 204 \r\nContent-Length: 9\r\n\r\n", "HTTP/1.1 204 No Content\r\n\r\n"},
        {OK "Set-Cookie: a\r\nSet-Cookie: b\r\nConnection: keep-alive\r\n\r\n",
         OK "Set-Cookie: a\r\nSet-Cookie: b\r\n\r\n"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        check(HTTP_RESPONSE, rows[i].head, &NONE, rows[i].written);
}

static void trailers_pass_if_nobody_acts_on_them(void **state)
{
    check(HTTP_TRAILERS, "\r\n", &NONE, "\r\n");
    check(HTTP_TRAILERS, "Grpc-Status: 0\r\nHost: a\r\nContent-Length: 5\r\nX:y\r\n\r\n", &NONE,
          "Grpc-Status: 0\r\nX: y\r\n\r\n");
}

struct edit_row {
    struct {
        enum http_edit_kind kind;
        const char *name, *value;
    } edits[EDITS];
    const char *written; // NULL: refused
};

static size_t take_edits(const struct edit_row *row, struct http_edit *edits)
{
    size_t count = 0;
    for (; count < EDITS && row->edits[count].name; count++)
        edits[count] = (struct http_edit){.kind = row->edits[count].kind,
                                          .name = span_of_string(row->edits[count].name),
                                          .value = span_of_string(row->edits[count].value)};
    return count;
}

static void edits_are_made(void **state)
{
#define FORWARDED "X-Forwarded-For: b\r\nX-Own: c\r\nX-Forwarded-For: d\r\n"
    static const struct edit_row rows[] = {
        {{{HTTP_SET, "x-forwarded-for", "e"}}, GET "X-Own: c\r\nx-forwarded-for: e\r\n\r\n"},
        {{{HTTP_ADD, "X-Forwarded-For", "e"}}, GET FORWARDED "X-Forwarded-For: e\r\n\r\n"},
        {{{HTTP_REMOVE, "X-Forwarded-For", NULL}}, GET "X-Own: c\r\n\r\n"},
        {{{HTTP_SET, "x-own", "e"}, {HTTP_REMOVE, "X-Forwarded-For", NULL}},
         GET "x-own: e\r\n\r\n"},
        {{{HTTP_REMOVE, "X-OWN", NULL}}, GET "X-Forwarded-For: b\r\nX-Forwarded-For: d\r\n\r\n"},
        {{{HTTP_REMOVE, "X-Other", NULL}}, GET FORWARDED "\r\n"},
        {{{HTTP_SET, "X-Own", "\x80\xff\t:"}, {HTTP_REMOVE, "x-forwarded-for", NULL}},
         GET "X-Own: \x80\xff\t:\r\n\r\n"},
        // Nothing that is written ends its line, or says how the message is framed.
        {{{HTTP_SET, "X", "a\r\nTransfer-Encoding: chunked"}}, NULL},
        {{{HTTP_SET, "X", "a\nb"}}, NULL},
        {{{HTTP_SET, "X", "a\rb"}}, NULL},
        {{{HTTP_SET, "X", "\xc3\xa4\x7f"}}, NULL},
        {{{HTTP_SET, "X: a\r\nY", "b"}}, NULL},
        {{{HTTP_SET, "X ", "b"}}, NULL},
        {{{HTTP_SET, "", "b"}}, NULL},
        {{{HTTP_ADD, "Content-Length", "5"}}, NULL},
        {{{HTTP_SET, "transfer-encoding", "chunked"}}, NULL},
        {{{HTTP_SET, "Host", "b"}}, NULL},
        {{{HTTP_SET, "Connection", "b"}}, NULL},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct http_edit edits[EDITS];
        struct http_changes changes = {.edits = edits, .edit_count = take_edits(&rows[i], edits)};
        if (rows[i].written) {
            check(HTTP_REQUEST, GET FORWARDED "\r\n", &changes, rows[i].written);
            continue;
        }
        struct http_message message;
        struct http_field fields[FIELDS];
        uint8_t out[ROOM];
        size_t size;
        message = parse_head(HTTP_REQUEST, GET "\r\n", fields, FIELDS);
        assert_int_equal(http_write_request(&message, &changes, out, sizeof(out), &size),
                         ERROR_INVALID);
    }
}

static void targets_hosts_and_connections_are_changed(void **state)
{
    static const struct {
        const char *target, *authority;
        enum http_connection connection;
        const char *written;
    } rows[] = {
        {"/b?c", NULL, HTTP_CONNECTION_PERSISTS, "GET /b?c HTTP/1.1\r\nHost: a\r\n\r\n"},
        {NULL, "b:1", HTTP_CONNECTION_CLOSES,
         "GET / HTTP/1.1\r\nHost: b:1\r\nConnection: close\r\n\r\n"},
        {NULL, NULL, HTTP_CONNECTION_KEEPS_ALIVE, GET "Connection: keep-alive\r\n\r\n"},
        {"/caf\xc3\xa9\\?\\", NULL, HTTP_CONNECTION_PERSISTS,
         "GET /caf%C3%A9%5C?\\ HTTP/1.1\r\nHost: a\r\n\r\n"},
        {"/b HTTP/1.1\r\nX: y", NULL, HTTP_CONNECTION_PERSISTS, NULL},
        {"b", NULL, HTTP_CONNECTION_PERSISTS, NULL},
        {NULL, "b\r\nX: y", HTTP_CONNECTION_PERSISTS, NULL},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct http_changes changes = {.target = span_of_string(rows[i].target),
                                       .authority = span_of_string(rows[i].authority),
                                       .connection = rows[i].connection};
        if (rows[i].written) {
            check(HTTP_REQUEST, GET "\r\n", &changes, rows[i].written);
            continue;
        }
        struct http_message message;
        struct http_field fields[FIELDS];
        uint8_t out[ROOM];
        size_t size;
        message = parse_head(HTTP_REQUEST, GET "\r\n", fields, FIELDS);
        assert_int_equal(http_write_request(&message, &changes, out, sizeof(out), &size),
                         ERROR_INVALID);
    }
}

// A response that nobody received: a redirect, a refusal.
static void a_message_may_be_made_here(void **state)
{
    static const struct http_edit location = {
        HTTP_SET, {(const uint8_t *)"Location", 8}, {(const uint8_t *)"/b", 2}};
    struct http_message message;
    uint8_t out[ROOM];
    size_t size;
    http_message_init(&message, NULL, 0);
    message.status = 308;
    message.body = HTTP_BODY_LENGTH;
    struct http_changes changes = {.edits = &location, .edit_count = 1};
    assert_int_equal(http_write_response(&message, &changes, out, sizeof(out), &size), ERROR_NONE);
    const char *expected =
        "HTTP/1.1 308 Permanent Redirect\r\nLocation: /b\r\nContent-Length: 0\r\n\r\n";
    assert_int_equal(size, strlen(expected));
    assert_memory_equal(out, expected, size);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_is_written_anew),
        cmocka_unit_test(a_response_is_written_anew),
        cmocka_unit_test(trailers_pass_if_nobody_acts_on_them),
        cmocka_unit_test(edits_are_made),
        cmocka_unit_test(targets_hosts_and_connections_are_changed),
        cmocka_unit_test(a_message_may_be_made_here),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
