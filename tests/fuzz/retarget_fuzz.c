// Whatever X-Accel-Redirect holds, the new target is a normalized path that fits a request line.
#include "dataplane/stream/http/retarget.h"

#include <stdlib.h>

#include "base/check.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http_message request = {.bytes = (const uint8_t *)"PUT /", .method = HTTP_PUT};
    size_t head_size = 5, used;
    uint8_t *out = malloc(http_retarget_capacity(head_size, size));
    CHECK(out);
    if (http_retarget(&request, head_size, span_of(data, size), true, out, &used) ==
        HTTP_FAULT_NONE) {
        struct span path = http_path(&request);
        CHECK(path.data[0] == '/' && !span_has_text(path, "/../") && !span_has_text(path, "/./"));
        CHECK(span_equal(http_part(&request, request.method_text), span_of_string("GET")));
        for (size_t i = request.path.at; i < used; i++)
            CHECK(out[i] > ' ' && out[i] != '#');
    }
    free(out);
    return 0;
}
