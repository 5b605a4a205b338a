// A table of media types is sorted, and each type fits into a header.
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "dataplane/stream/http/media_type.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(size + 1, 1);
    CHECK(text);
    if (size > 0)
        memcpy(text, data, size);
    size_t count;
    struct media_type *items = media_types_parse(text, &count);
    CHECK(items);
    for (size_t i = 0; i < count; i++) {
        CHECK(strlen(items[i].type) < HTTP_MEDIA_TYPE_SIZE && !strpbrk(items[i].type, "\r\n"));
        CHECK(i == 0 || strcasecmp(items[i - 1].extension, items[i].extension) < 0);
    }
    free(items);
    free(text);
    return 0;
}
