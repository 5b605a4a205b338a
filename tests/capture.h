// What a function prints, as a string.
#pragma once

#include "tests/files.h"

// Runs `statement` with a stream named `out`, and returns what it wrote. The caller frees that.
#define CAPTURE(out, statement)                                     \
    ({                                                              \
        char *captured_text = NULL;                                 \
        size_t captured_size = 0;                                   \
        FILE *out = open_memstream(&captured_text, &captured_size); \
        assert_non_null(out);                                       \
        statement;                                                  \
        assert_int_equal(fclose(out), 0);                           \
        captured_text;                                              \
    })

// Fails unless a generated file of the source tree is what `print` writes. The ninja target
// `target` generates it.
static inline void assert_up_to_date(const char *name, void (*print)(FILE *out), const char *target)
{
    char *generated = CAPTURE(out, print(out));
    char *committed = read_source_file(name);
    if (strcmp(generated, committed) != 0)
        fail_msg("%s is stale: run `ninja -C build %s` and commit it", name, target);
    free(committed);
    free(generated);
}
