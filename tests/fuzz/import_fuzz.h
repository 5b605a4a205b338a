// Any text is translated or refused, and a refusal names its cause.
#pragma once

#include <stdlib.h>

#include "base/check.h"
#include "controlplane/import/import.h"
#include "tests/fuzz/fuzz.h"

static inline int import_fuzz(const char *program, const uint8_t *data, size_t size)
{
    char *text;
    size_t length;
    FILE *out = open_memstream(&text, &length);
    CHECK(out);
    import_text(importer_find(program), span_of(data, size), out, out);
    CHECK(fclose(out) == 0 && length > 0);
    free(text);
    return 0;
}
