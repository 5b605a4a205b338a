// Media types of files.
#pragma once

#include <stdbool.h>
#include <stddef.h>

#define HTTP_MEDIA_TYPE_SIZE 256U // with its terminator
#define HTTP_UNKNOWN_TYPE    "application/octet-stream"

struct media_type {
    const char *extension;
    const char *type;
};

struct media_types {
    const struct media_type *items; // sorted, and each extension once
    size_t count;
};

extern const struct media_types http_builtin_types;

// Returns the Content-Type for the extension of a file's name, or NULL.
const char *media_types_find(const struct media_types *types, const char *path);

// Parses a table in the format of /etc/mime.types or of nginx. The last entry of an extension
// counts. The items point into `text`, which is changed. The caller frees them. NULL: no memory.
struct media_type *media_types_parse(char *text, size_t *count);
