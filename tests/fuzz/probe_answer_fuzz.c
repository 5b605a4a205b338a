// What a server answers to a health check. The input: a byte for the size of pieces; the header and
// the text that are wanted, and a line of the head, each behind a byte of length; the body. However
// the body is cut, the text is found just if it is there.
#include "tests/fuzz/fuzz.h"

#include <string.h>

#include "base/bytes/cursor.h"
#include "base/check.h"
#include "controlplane/health/probe_priv.h"

static struct span next_text(struct cursor *cursor)
{
    uint8_t size = cursor_u8(cursor);
    return span_of(cursor_take(cursor, size), size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor cursor = cursor_of(span_of(data, size));
    size_t piece = 1u + cursor_u8(&cursor);
    struct span header = next_text(&cursor), text = next_text(&cursor), line = next_text(&cursor);
    if (!cursor_ok(&cursor))
        return 0;
    struct probe_answer answer = {.wanted_size = text.size};
    memcpy(answer.header, header.data, header.size);
    memcpy(answer.body, text.data, text.size);
    probe_answer_take_header(&answer, (const char *)line.data, line.size);
    bool has_text = memmem(cursor.at, cursor_left(&cursor), answer.body, text.size);
    for (size_t left; (left = cursor_left(&cursor)) > 0;) {
        piece = piece < left ? piece : left;
        probe_answer_take(&answer, (const char *)cursor_take(&cursor, piece), piece);
    }
    char why[PROBE_WHY_SIZE];
    bool is_good = !probe_answer_judge(&answer, 200, why);
    CHECK(is_good == (has_text && (answer.has_header || !answer.header[0])));
    return 0;
}
