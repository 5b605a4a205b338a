// The firewall's request parsers. The input's first line is the Content-Type, and the rest is the
// body. Memory stays linear, and JSON that jansson accepts is not malformed.
#include <jansson.h>
#include <stdlib.h>

#include "base/bytes/span_text.h"
#include "base/check.h"
#include "base/memory.h"
#include "dataplane/stream/filter/waf/engine/decode/parse.h"
#include "dataplane/stream/filter/waf/engine/decode/transform.h"
#include "tests/fuzz/fuzz.h"

// Each allocation is separate, so that the sanitizer sees an overrun.
struct block {
    struct block *previous;
    size_t total_size;
    uint8_t bytes[];
};

static uint8_t *allocate(void *context, size_t size)
{
    struct block **last = context, *block = memory_need(sizeof(*block) + size);
    block->previous = *last;
    block->total_size = size + (*last ? (*last)->total_size : 0);
    *last = block;
    return block->bytes;
}

// Reads every byte.
static bool emit(void *context, enum waf_field field, struct span name, struct span value)
{
    CHECK(name.data && value.data);
    return waf_byte_classes(name) && waf_byte_classes(value);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct block *last = NULL;
    struct waf_sink sink = {&last, allocate, emit, true};
    struct waf_body body = {.bytes = span_of(data, size)};
    body.content_type = span_cut(&body.bytes, '\n');
    body.type = waf_body_type_of(body.content_type);
    struct waf_parse_result whole = waf_parse_body(&body, &sink);
    CHECK((whole.status == WAF_PARSE_OK) == !whole.message);
    // Conversion to UTF-8 can triple the size.
    CHECK(!last || last->total_size <= (256U << 10) + 54 * size);
    // jansson overlooks a NUL after a number or a literal, and does not see the charset.
    if (body.type == WAF_BODY_JSON && whole.status == WAF_PARSE_MALFORMED &&
        !memchr(data, 0, size) && !span_has_text(body.content_type, "="))
        CHECK(!json_loadb((const char *)body.bytes.data, body.bytes.size, JSON_DECODE_ANY, NULL));
    body.truncated = true;
    CHECK(waf_parse_body(&body, &sink).status == WAF_PARSE_OK || whole.status != WAF_PARSE_OK);
    CHECK(waf_parse_cookies(body.bytes, &sink).status == WAF_PARSE_OK);
    while (last) {
        struct block *previous = last->previous;
        free(last);
        last = previous;
    }
    return 0;
}
