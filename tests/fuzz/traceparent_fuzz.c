// Any bytes as a `traceparent` header. The IDs of a valid one are passed on as they came.
#include "base/check.h"
#include "dataplane/stream/filter/tracing/export/traceparent.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct traceparent parent, again;
    if (!traceparent_parse(span_of(data, size), &parent))
        return 0;
    char text[TRACEPARENT_TEXT_SIZE];
    traceparent_format(&parent, text);
    CHECK(size >= sizeof(text) && memcmp(text + 2, data + 2, sizeof(text) - 4) == 0);
    CHECK(traceparent_parse(span_of(text, sizeof(text)), &again) && again.flags == parent.flags);
    return 0;
}
