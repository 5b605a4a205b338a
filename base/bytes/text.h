// Compares and copies strings.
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

// Returns what follows `prefix`, or NULL if the text does not start with it.
static inline const char *string_after(const char *text, const char *prefix)
{
    return string_starts_with(text, prefix) ? text + strlen(prefix) : NULL;
}

// `list` is an array of `count` pointers to strings. `compare` is strcmp or strcasecmp.
static inline bool string_is_listed(const char *text, const void *list, size_t count,
                                    int (*compare)(const char *, const char *))
{
    for (size_t i = 0; i < count; i++) {
        if (compare(text, ((const char *const *)list)[i]) == 0)
            return true;
    }
    return false;
}

// For qsort() and tsearch(), on items that start with a string.
static inline int string_order(const void *a, const void *b)
{
    return strcmp(a, b);
}

// The same for items that start with a pointer to a string.
static inline int string_pointer_order(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

// As strdup(), but NULL is copied too. Returns false if there is no memory.
static inline bool string_copy_optional(const char *text, char **copy)
{
    *copy = text ? strdup(text) : NULL;
    return *copy || !text;
}
