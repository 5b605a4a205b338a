// Memory that lasts until the import ends. Allocations are separate, so sanitizers see their
// bounds.
#include "base/memory.h"

#include <stdalign.h>

#include "base/check.h"
#include "controlplane/import/import_priv.h"

struct import_allocation {
    struct import_allocation *next;
    alignas(max_align_t) char bytes[];
};

void *import_allocate(struct import *import, size_t size)
{
    struct import_allocation *allocation = memory_need(sizeof(*allocation) + size);
    allocation->next = import->allocations;
    import->allocations = allocation;
    import->memory_bytes += sizeof(*allocation) + size;
    import->failed |= import->memory_bytes > IMPORT_MEMORY_MAX;
    return memset(allocation->bytes, 0, size);
}

char *import_copy(struct import *import, const char *text, size_t length)
{
    return memcpy(import_allocate(import, length + 1), text, length);
}

char *import_format(struct import *import, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *text;
    int length = vasprintf(&text, format, arguments);
    va_end(arguments);
    CHECK(length >= 0);
    char *copy = import_copy(import, text, (size_t)length);
    free(text);
    return copy;
}

json_t *import_keep(struct import *import, json_t *value)
{
    if (!import->kept)
        import->kept = json_array();
    CHECK(json_array_append_new(import->kept, value) == 0);
    return value;
}

void import_free_memory(struct import *import)
{
    json_decref(import->kept);
    while (import->allocations) {
        struct import_allocation *allocation = import->allocations;
        import->allocations = allocation->next;
        free(allocation);
    }
}
