#include "dataplane/stream/route/reading.h"

#include <stdlib.h>

#include "base/check.h"
#include "dataplane/stream/http/path.h"

#define TEXT_STEPS  5U // those before READING_CASE
#define NEIGHBOUR   "x/"
#define SIZE_LIMIT  UINT16_MAX
#define SPLIT_STEPS (READING_FINAL_SLASH - 1) // after one of these, any later step may apply

// The result of one step. No step makes a text longer.
struct buffer {
    size_t size;
    uint8_t bytes[SIZE_LIMIT + sizeof(NEIGHBOUR)];
};

struct reading_buffers {
    struct buffer steps[TEXT_STEPS];
};

struct reading_buffers *reading_buffers_create(void)
{
    return malloc(sizeof(struct reading_buffers));
}

static void copy(struct buffer *out, const struct reading *in, size_t begin, size_t end)
{
    memcpy(out->bytes + out->size, in->text.data + begin, end - begin);
    out->size += end - begin;
}

static size_t next_slash(struct span text, size_t at)
{
    const uint8_t *slash = memchr(text.data + at, '/', text.size - at);
    return slash ? (size_t)(slash - text.data) : text.size;
}

// Returns 1 or 2 if the segment at `at` is "." or "..", and otherwise 0.
static uint32_t dots_at(struct span text, size_t at)
{
    uint32_t dots = 0;
    for (; at < text.size && text.data[at] != '/'; dots++) {
        if (dots == 2 || http_decode_next(text, &at) != '.')
            return 0;
    }
    return dots;
}

static void drop_parameters(const struct reading *in, struct buffer *out)
{
    for (size_t at = 0; at < in->text.size; at++) {
        if (in->text.data[at] == ';')
            at = next_slash(in->text, at) - 1;
        else
            copy(out, in, at, at + 1);
    }
}

static void split_at(const struct reading *in, uint8_t separator, struct buffer *out)
{
    for (size_t at = 0; at < in->text.size;) {
        size_t begin = at;
        if (http_decode_next(in->text, &at) == separator)
            out->bytes[out->size++] = '/';
        else
            copy(out, in, begin, at);
    }
}

static void split_at_backslashes(const struct reading *in, struct buffer *out)
{
    split_at(in, '\\', out);
}

static void decode_slashes(const struct reading *in, struct buffer *out)
{
    split_at(in, '/', out);
}

static void clean(const struct reading *in, struct buffer *out)
{
    for (size_t at = 0, end; at < in->text.size; at = end) {
        end = next_slash(in->text, at + 1);
        uint32_t dots = dots_at(in->text, at + 1);
        while (dots == 2 && out->size > 0 && out->bytes[--out->size] != '/')
            continue;
        if (dots == 0 && end > at + 1)
            copy(out, in, at, end);
        else if (end == in->text.size)
            out->bytes[out->size++] = '/';
    }
}

static void drop_final_slash(const struct reading *in, struct buffer *out)
{
    size_t end = in->text.size;
    while (end > 1 && in->text.data[end - 1] == '/')
        end--;
    copy(out, in, 0, end);
    memcpy(out->bytes + out->size, NEIGHBOUR, sizeof(NEIGHBOUR));
}

struct span reading_neighbour(const struct reading *reading)
{
    CHECK(reading->steps & READING_FINAL_SLASH);
    return span_of(reading->text.data, reading->text.size + strlen(NEIGHBOUR));
}

static struct reading take_step(struct reading_buffers *buffers, const struct reading *in,
                                uint32_t step)
{
    // In the order of enum reading_step.
    static void (*const steps[TEXT_STEPS])(const struct reading *, struct buffer *) = {
        drop_parameters, split_at_backslashes, decode_slashes, clean, drop_final_slash,
    };
    struct reading out = {in->text, (uint8_t)(in->steps | 1U << step)};
    if (step == TEXT_STEPS)
        return out;
    struct buffer *buffer = &buffers->steps[step];
    buffer->size = 0;
    steps[step](in, buffer);
    out.text = span_of(buffer->bytes, buffer->size);
    return out;
}

typedef uint8_t bytes16 __attribute__((vector_size(16)));

// Tests 16 bytes at a time, each with the byte before it. The last two tests may overlap.
bool reading_is_plain(struct span path)
{
    uint8_t padded[sizeof(bytes16) + 1] = {0};
    if (path.size < sizeof(padded))
        path = span_of(memcpy(padded, path.data, path.size), sizeof(padded));
    const size_t last = path.size - sizeof(padded);
    bytes16 odd = {0};
    for (size_t at = 0; at < last + sizeof(bytes16); at += sizeof(bytes16)) {
        const uint8_t *start = path.data + MIN(at, last);
        bytes16 before, byte;
        memcpy(&before, start, sizeof(before));
        memcpy(&byte, start + 1, sizeof(byte));
        odd |= (bytes16)((byte == '%') | (byte == ';') | (byte == '\\') | (byte >= 0x80) |
                         ((byte >= 'A') & (byte <= 'Z')) |
                         ((before == '/') & ((byte == '/') | (byte == '.'))));
    }
    uint64_t halves[2];
    memcpy(halves, &odd, sizeof(halves));
    return (halves[0] | halves[1]) == 0;
}

uint8_t reading_steps_of(struct span path)
{
    if (path.size < 2 || path.data[0] != '/')
        return 0;
    uint32_t steps = path.data[path.size - 1] == '/' ? READING_FINAL_SLASH : 0;
    if (reading_is_plain(path))
        return (uint8_t)steps;
    for (size_t at = 0; at < path.size;) {
        uint8_t byte = path.data[at];
        if (byte > '\\') {
            at++;
        } else if (byte == '/') {
            at++;
            if ((at < path.size && path.data[at] == '/') || dots_at(path, at) > 0)
                steps |= READING_CLEANED;
        } else {
            steps |= byte == ';' ? READING_PARAMETERS : 0;
            byte = http_decode_next(path, &at);
            steps |= byte == '/' ? READING_DECODED : 0;
            steps |= byte == '\\' ? READING_BACKSLASH : 0;
            steps |= byte >= 'A' && byte <= 'Z' ? READING_CASE : 0;
        }
    }
    return (uint8_t)steps;
}

struct walk {
    struct reading_buffers *buffers;
    const uint8_t *forced;
    void (*visit)(void *context, const struct reading *reading);
    void *context;
    uint8_t possible; // the steps that may change a reading
    uint32_t count;
};

// Visits the readings without this step, and then those with it.
static void walk_from(struct walk *walk, const struct reading *reading, uint32_t step)
{
    if (step > TEXT_STEPS) {
        if (++walk->count <= READINGS_MAX)
            walk->visit(walk->context, reading);
        return;
    }
    walk_from(walk, reading, step + 1);
    if (walk->count > READINGS_MAX || !((walk->possible | *walk->forced) >> step & 1))
        return;
    const struct reading next = take_step(walk->buffers, reading, step);
    if (step == TEXT_STEPS || *walk->forced >> step & 1 || !span_equal(next.text, reading->text))
        walk_from(walk, &next, step + 1);
}

bool readings_visit(struct reading_buffers *buffers, struct span path, uint8_t steps,
                    const uint8_t *forced,
                    void (*visit)(void *context, const struct reading *reading), void *context)
{
    CHECK(path.size > 0 && path.size <= SIZE_LIMIT && path.data[0] == '/');
    struct walk walk = {buffers, forced, visit, context, steps, 0};
    if (walk.possible & SPLIT_STEPS)
        walk.possible |= SPLIT_STEPS | READING_FINAL_SLASH;
    walk_from(&walk, &(struct reading){.text = path}, 0);
    return walk.count <= READINGS_MAX;
}

struct span reading_text(struct reading_buffers *buffers, struct span path, uint8_t steps)
{
    struct reading reading = {.text = path};
    for (uint32_t step = 0; step < TEXT_STEPS; step++) {
        if (steps >> step & 1)
            reading = take_step(buffers, &reading, step);
    }
    return reading.text;
}
