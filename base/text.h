// Compares strings.
#pragma once

#include <stdbool.h>
#include <string.h>

// Either may be NULL, which equals only NULL.
static inline bool string_equal(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static inline bool string_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}
