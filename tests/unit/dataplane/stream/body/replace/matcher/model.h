// A naive model of the replacer, and a comparison of the two.
#pragma once

#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "base/hash/random.h"
#include "dataplane/stream/body/replace/matcher/replacer.h"

// Returns the first string that `text` starts with or that starts with `text`, or -1.
static inline int model_candidate(const struct config_replace *config, struct span text,
                                  uint64_t used, bool is_last)
{
    for (uint32_t i = 0; i < config->string_count; i++) {
        const char *find = config->strings[i].find;
        size_t size = strlen(find);
        if (!(used >> i & 1) && (size <= text.size || !is_last) &&
            (config->ignore_case == CONFIG_ON ? strncasecmp : strncmp)(
                find, (const char *)text.data, MIN(size, text.size)) == 0)
            return (int)i;
    }
    return -1;
}

// Writes all output that no further input can change.
static inline void model_replace(const struct config_replace *config, struct span text,
                                 bool is_last, struct byte_writer *out)
{
    for (uint64_t used = 0; text.size > 0;) {
        int i = model_candidate(config, text, used, is_last);
        size_t size = i < 0 ? 1 : strlen(config->strings[i].find);
        if (size > text.size)
            return;
        bytes_put(out, i < 0 ? span_of(text.data, 1) : span_of_string(config->strings[i].with));
        used |= i >= 0 && config->once == CONFIG_ON ? UINT64_C(1) << i : 0;
        text = span_of(text.data + size, text.size - size);
    }
}

// Cuts the input and the output at random. Returns true if the replacer has written exactly what
// the model has after each piece, so that it is neither wrong nor late.
static inline bool agrees_with_model(const struct config_replace *config, struct span text,
                                     struct random *random)
{
    struct span with[CONFIG_REPLACE_STRINGS_MAX];
    size_t longest = 1;
    for (uint32_t i = 0; i < config->string_count; i++) {
        with[i] = span_of_string(config->strings[i].with);
        longest = MAX(longest, with[i].size);
    }
    size_t capacity = (text.size * longest) + 16, written = 0;
    struct replace_table *table = replace_table_create(config);
    CHECK(table);
    uint8_t *memory = malloc(replacer_size(table)), *output = malloc(2 * capacity);
    CHECK(memory && output);
    struct replacer *replacer = replacer_init(memory, table, with);
    bool agrees = true, is_last = false;
    for (size_t read = 0; agrees && !is_last;) {
        size_t size = random_below(random, 4 + (text.size / 4));
        struct span input = span_of(text.data + read, MIN(size, text.size - read));
        read += input.size;
        is_last = read == text.size && random_below(random, 2);
        for (bool is_done = false; !is_done;) {
            CHECK(written + 16 <= capacity);
            struct byte_writer out = byte_writer_of(output + written, 1 + random_below(random, 16));
            is_done = replacer_run(replacer, &input, is_last, &out);
            agrees &= !out.failed && (is_done ? input.size == 0 : out.size == out.capacity);
            written += out.size;
        }
        struct byte_writer expected = byte_writer_of(output + capacity, capacity);
        model_replace(config, span_of(text.data, read), is_last, &expected);
        agrees &= span_equal(bytes_written(&expected), span_of(output, written));
    }
    free(output);
    free(memory);
    free(table);
    return agrees;
}
