// HTTP heads that the parser must accept, for tests of what is done with a message.
#pragma once

#include "dataplane/stream/http/parse.h"
#include "tests/test.h"

// The message borrows `text` and `fields`, which has room for `room` fields.
static inline struct http_message parse_head(enum http_part_kind kind, const char *text,
                                             struct http_field *fields, uint16_t room)
{
    const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                       .head_bytes = HTTP_HEAD_SIZE_MAX};
    struct http_parser parser;
    struct http_message message;
    http_parser_init(&parser, kind, &limits);
    http_message_init(&message, fields, room);
    assert_int_equal(http_parse(&parser, span_of_string(text), &message), HTTP_DONE);
    return message;
}
