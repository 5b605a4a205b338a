// Any bytes as the head of a request, of responses to several methods, and as trailers. In whatever
// pieces they arrive, they are the same message or have the same fault; a message that is written
// reads back as what it was, and is then written as the same bytes.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "dataplane/stream/http/parse.h"
#include "dataplane/stream/http/write.h"
#include "tests/fuzz/fuzz.h"

#define FIELDS  32u
#define WRITTEN 8192u // bytes: more than any head below becomes

static const struct http_limits received = {.start_line_bytes = 512, .head_bytes = 2048},
                                sent = {.start_line_bytes = WRITTEN, .head_bytes = WRITTEN};
static const struct http_changes none = {.edit_count = 0};

struct subject {
    enum http_part_kind kind;
    enum http_method asked;
    bool lenient; // the trailers of a response
};

struct reading {
    enum http_verdict verdict;
    struct http_parser parser;
    struct http_message message;
    struct http_field fields[FIELDS + 2]; // Host and framing may be added
};

static void begin(struct reading *reading, const struct subject *subject,
                  const struct http_limits *limits, uint16_t fields)
{
    memset(reading, 0, sizeof(*reading));
    if (subject->kind == HTTP_RESPONSE)
        http_parser_init_response(&reading->parser, subject->asked, limits);
    else
        http_parser_init(&reading->parser, subject->kind, limits);
    reading->parser.limits.lenient_end = subject->lenient;
    http_message_init(&reading->message, reading->fields, fields);
    reading->verdict = HTTP_MORE;
}

static void go_on(struct reading *reading, const uint8_t *bytes, size_t size)
{
    if (reading->verdict == HTTP_MORE)
        reading->verdict = http_parse(&reading->parser, span_of(bytes, size), &reading->message);
}

static void check_same(const struct reading *one, struct reading *other)
{
    CHECK(one->verdict == other->verdict && one->parser.fault == other->parser.fault);
    if (one->verdict != HTTP_DONE)
        return;
    other->message.fields = one->message.fields;
    other->message.bytes = one->message.bytes;
    CHECK(one->parser.size == other->parser.size);
    CHECK(memcmp(&one->message, &other->message, sizeof(one->message)) == 0);
    CHECK(memcmp(one->fields, other->fields, sizeof(one->fields)) == 0);
}

static void check_parts(const struct reading *whole, const struct subject *subject,
                        const uint8_t *data, size_t size)
{
    static struct reading parts;
    for (size_t step = 1; step < size; step = step * 3 + 1) {
        begin(&parts, subject, &received, FIELDS);
        for (size_t end = step; end < size; end += step)
            go_on(&parts, data, end);
        go_on(&parts, data, size);
        check_same(whole, &parts);
    }
}

static enum error write_head(const struct reading *reading, const struct subject *subject,
                             uint8_t *out, size_t room, size_t *size)
{
    if (subject->kind == HTTP_REQUEST)
        return http_write_request(&reading->message, &none, out, room, size);
    return subject->kind == HTTP_RESPONSE
               ? http_write_response(&reading->message, &none, out, room, size)
               : http_write_trailers(&reading->message, out, room, size);
}

static void check_written(const struct reading *first, const struct subject *subject)
{
    static struct reading again;
    static uint8_t out[WRITTEN];
    size_t size, same;
    CHECK(!write_head(first, subject, out, sizeof(out), &size));
    begin(&again, subject, &sent, FIELDS + 2);
    go_on(&again, out, size);
    CHECK(again.verdict == HTTP_DONE && again.parser.size == size);
    CHECK(!subject->lenient || !again.parser.invalid);
    const struct http_message *one = &first->message, *other = &again.message;
    CHECK(one->method == other->method && one->status == other->status);
    CHECK(one->body == other->body && one->expects_continue == other->expects_continue);
    CHECK(one->body_size == other->body_size || one->body == HTTP_BODY_NONE ||
          one->body == HTTP_BODY_TUNNEL);
    CHECK(!other->unsafe_target);
    CHECK(one->unsafe_target || http_same(http_path(one), http_path(other)));
    CHECK(one->unsafe_target ||
          http_same(http_part(one, one->query), http_part(other, other->query)));
    CHECK(http_same(http_part(one, one->authority), http_part(other, other->authority)));
    uint8_t *exact = malloc(size);
    CHECK(exact);
    CHECK(write_head(&again, subject, exact, size - 1, &same) == ERROR_FULL);
    CHECK(!write_head(&again, subject, exact, size, &same));
    CHECK(same == size && memcmp(out, exact, size) == 0);
    free(exact);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct subject subjects[] = {
        {HTTP_REQUEST, HTTP_METHOD_OTHER, false}, {HTTP_RESPONSE, HTTP_GET, false},
        {HTTP_RESPONSE, HTTP_HEAD, false},        {HTTP_RESPONSE, HTTP_CONNECT, false},
        {HTTP_TRAILERS, HTTP_GET, false},         {HTTP_TRAILERS, HTTP_GET, true},
    };
    static struct reading whole;
    for (size_t i = 0; i < sizeof(subjects) / sizeof(subjects[0]) && size > 0; i++) {
        begin(&whole, &subjects[i], &received, FIELDS);
        go_on(&whole, data, size);
        check_parts(&whole, &subjects[i], data, size);
        if (whole.verdict == HTTP_DONE)
            check_written(&whole, &subjects[i]);
    }
    return 0;
}
