// Any bytes as FastCGI records, and as a CGI header. Decoding byte by byte must change nothing.
#include <stdlib.h>

#include "base/check.h"
#include "base/wire/cgi.h"
#include "tests/fuzz/fuzz.h"

static void count_stderr(void *context, struct span text)
{
    *(size_t *)context += text.size;
}

static void check_head(struct span output)
{
    struct span head = span_of(output.data, cgi_head_size(output, 0));
    struct span reason;
    uint16_t status = head.size > 0 ? cgi_head_status(head, &reason) : 0;
    if (status == 0)
        return;
    CHECK(cgi_head_size(output, head.size - 1) == head.size);
    uint8_t *out = malloc(CGI_HTTP_HEAD_SIZE(head.size));
    CHECK(out);
    struct span http = span_of(out, cgi_head_to_http(head, status, reason, out));
    CHECK(http.size <= CGI_HTTP_HEAD_SIZE(head.size) && cgi_head_size(http, 0) == http.size);
    CHECK(cgi_head_status(http, &reason) == status);
    free(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    uint8_t *copy = malloc(size);
    CHECK(copy);
    struct fastcgi_decoder whole = {.ended = false};
    struct fastcgi_decoder split = whole;
    size_t logged[2] = {0};
    size_t at = 0;
    struct span output =
        fastcgi_decode(&whole, memcpy(copy, data, size), size, count_stderr, &logged[0]);
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = data[i];
        if (fastcgi_decode(&split, &byte, 1, count_stderr, &logged[1]).size == 0)
            continue;
        CHECK(at < output.size && output.data[at] == byte);
        at++;
    }
    CHECK(at == output.size && logged[0] == logged[1] && whole.fault == split.fault);
    CHECK(whole.ended == split.ended && whole.has_surplus == split.has_surplus);
    check_head(output);
    check_head(span_of(data, size));
    free(copy);
    return 0;
}
