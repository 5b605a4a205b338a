// Any bytes give trimmed entries of one line each, and the same ones from a text and a stream.
#include "base/bytes/list_reader.h"
#include "base/check.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    FILE *input = size > 0 ? fmemopen((void *)(uintptr_t)data, size, "r") : NULL;
    if (!input)
        return 0;
    char buffer[LIST_STREAM_LINE_MAX + 1];
    struct list_reader text = {.rest = span_of(data, size)};
    struct list_reader stream = {.stream = input, .buffer = buffer};
    for (struct span entry, same; list_reader_next(&text, &entry);) {
        CHECK(entry.size > 0 && list_trim(entry).size == entry.size);
        CHECK(!span_has_text(entry, "\r") && !span_has_text(entry, "\n"));
        if (list_reader_next(&stream, &same))
            CHECK(span_equal(entry, same) && text.line == stream.line &&
                  list_terminate(buffer, same));
        else
            CHECK(stream.fault && size > LIST_STREAM_LINE_MAX);
        const size_t written = entry.size;
        CHECK(list_clean_field(&entry) || entry.size <= written);
    }
    fclose(input);
    return 0;
}
