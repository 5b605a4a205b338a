// Any bytes as a collector's response.
#include "base/check.h"
#include "dataplane/stream/filter/tracing/export/otlp.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span message = otlp_parse_response(span_of(data, size)).message;
    CHECK(message.size == 0 || (message.data > data && message.data + message.size <= data + size));
    return 0;
}
