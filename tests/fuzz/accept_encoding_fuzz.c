// Any bytes as the value of Accept-Encoding, and of Content-Type.
#include <string.h>

#include "base/check.h"
#include "dataplane/stream/compress/negotiate.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > UINT16_MAX)
        return 0;
    struct http_field field = {.value_size = (uint16_t)size, .id = HTTP_ACCEPT_ENCODING};
    const struct http_message request = {.bytes = data,
                                         .fields = &field,
                                         .field_count = 1,
                                         .known = HTTP_FIELD_BIT(HTTP_ACCEPT_ENCODING)};
    enum config_coding gzip = CONFIG_CODING_GZIP;
    const struct config_compression all = {0}, one = {.codings = &gzip, .coding_count = 1};
    enum config_coding of_all = compress_choose_coding(&all, &request, 0);
    enum config_coding of_one = compress_choose_coding(&one, &request, 0);
    CHECK(compress_choose_coding(&all, &request, ~(1U << gzip)) == of_one);
    CHECK(of_one == gzip || of_one == CONFIG_CODINGS);
    CHECK(of_one != gzip || of_all != CONFIG_CODINGS);
    CHECK(of_all != gzip || of_one == gzip);
    CHECK(!compress_covers_type(&all, span_of(data, size)) || memchr(data, '/', size));
    return 0;
}
