// Each reading of a path is a path, is no longer, and consists of the path's own bytes.
#include <stdlib.h>

#include "base/check.h"
#include "dataplane/stream/route/reading.h"
#include "tests/fuzz/fuzz.h"

struct run {
    struct span path;
    struct reading_buffers *other;
    uint32_t count;
};

static void check_reading(void *context, const struct reading *reading)
{
    struct run *run = context;
    struct span text = reading->text;
    run->count++;
    CHECK(text.size > 0 && text.size <= run->path.size && text.data[0] == '/');
    CHECK(span_equal(text, reading_text(run->other, run->path, reading->steps)));
    for (size_t i = 0, at = 0; i < text.size; i++) {
        if (text.data[i] == '/')
            continue;
        while (at < run->path.size && run->path.data[at] != text.data[i])
            at++;
        CHECK(at++ < run->path.size);
    }
}

static bool is_plain(struct span path)
{
    for (size_t i = 1; i < path.size; i++) {
        uint8_t byte = path.data[i];
        if (byte == '%' || byte == ';' || byte == '\\' || byte >= 0x80 ||
            (byte >= 'A' && byte <= 'Z') ||
            (path.data[i - 1] == '/' && (byte == '/' || byte == '.')))
            return false;
    }
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct reading_buffers *buffers[2];
    if (size == 0 || size > UINT16_MAX || data[0] != '/')
        return 0;
    for (size_t i = 0; i < 2; i++)
        buffers[i] = buffers[i] ? buffers[i] : reading_buffers_create();
    CHECK(buffers[0] && buffers[1]);
    struct run run = {span_of(data, size), buffers[1], 0};
    CHECK(reading_is_plain(run.path) == is_plain(run.path));
    const uint8_t forced = 0;
    bool is_complete = readings_visit(buffers[0], run.path, reading_steps_of(run.path), &forced,
                                      check_reading, &run);
    CHECK(is_complete ? run.count <= READINGS_MAX : run.count == READINGS_MAX);
    CHECK(reading_steps_of(run.path) != 0 || run.count == 1);
    return 0;
}
