// As a template, the input has the same output however it is split. As a `src`, it cannot add a
// header to the request of its fragment.
#include "dataplane/stream/body/esi/parser/request.h"
#include "dataplane/stream/http/parse.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/dataplane/stream/body/esi/parser/render.h"

static void check_template(struct span body)
{
    char *whole = render(body, SIZE_MAX, SIZE_MAX);
    char *split = render(body, 1 + (body.size % 7), 1 + (body.size % 5));
    CHECK(memcmp(whole, split, body.size) == 0);
    CHECK(span_has_text(body, "esi") || memcmp(whole, body.data, body.size) == 0);
    free(whole);
    free(split);
}

static void check_request(struct esi_url url)
{
    static const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                              .head_bytes = HTTP_HEAD_SIZE_MAX};
    struct http_field fields[8];
    struct http_message request;
    struct http_parser parser;
    http_message_init(&request, fields, 8);
    http_parser_init(&parser, HTTP_REQUEST, &limits);
    struct span traceparent = span_of_string("00");
    uint8_t *head = malloc(esi_request_capacity(&request, url, traceparent));
    CHECK(head && url.target.data[0] == '/');
    size_t size = esi_request_write(&request, url, traceparent, head);
    CHECK(http_parse(&parser, span_of(head, size), &request) == HTTP_BAD ||
          (parser.size == size && request.field_count == 3));
    free(head);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct span input = span_of(data, size);
    check_template(input);
    const struct esi_url base = {span_of_string("h"), span_of_string("/a/b?c")};
    uint8_t *out = malloc(esi_url_capacity(base, input));
    CHECK(out);
    struct esi_url url = esi_url_resolve(base, input, out);
    if (url.target.size > 0)
        check_request(url);
    free(out);
    return 0;
}
