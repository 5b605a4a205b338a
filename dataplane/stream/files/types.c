#include "dataplane/stream/files/types.h"

#include <errno.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/os/file.h"
#include "dataplane/stream/http/media_type.h"

#define SYSTEM_TYPES "/etc/mime.types"

// One file, in a list.
struct file_types {
    struct file_types *next;
    const char *path;         // NULL: SYSTEM_TYPES, which need not exist
    char *text;               // owned
    struct media_type *items; // owned
    size_t count;
};

static const struct file_types *table_of(const struct file_types *types, const char *path)
{
    while (types && (path && types->path ? strcmp(path, types->path) != 0 : path != types->path))
        types = types->next;
    return types;
}

static enum error add_table(struct file_types **types, const char *path, char *errbuf)
{
    struct file_types *table = malloc(sizeof(*table));
    if (!table)
        return ERROR_NO_MEMORY;
    size_t size;
    *table =
        (struct file_types){*types, path, .text = file_read(path ? path : SYSTEM_TYPES, &size)};
    *types = table;
    if (!table->text && !path)
        return ERROR_NONE;
    if (!table->text)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "cannot read the media types in %.400s: %s", path, strerror(errno));
    if (path && strlen(table->text) != size)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "%.400s has a NUL byte; save the media types as UTF-8", path);
    table->items = media_types_parse(table->text, &table->count);
    return table->items ? ERROR_NONE : ERROR_NO_MEMORY;
}

enum error file_types_create(const struct config *config, struct file_types **types, char *errbuf)
{
    enum error error = ERROR_NONE;
    *types = NULL;
    for (uint32_t i = 0; !error && i < config->http_route_count; i++) {
        const struct config_files *files = &config->http_routes[i].files;
        if (files->root && !table_of(*types, files->types_file))
            error = add_table(types, files->types_file, errbuf);
    }
    return error;
}

void file_types_destroy(struct file_types *types)
{
    for (struct file_types *next; types; types = next) {
        next = types->next;
        free(types->text);
        free(types->items);
        free(types);
    }
}

const char *file_types_find(const struct file_types *types, const struct config_files *files,
                            const char *path)
{
    const char *dot = strrchr(path, '.');
    for (uint32_t i = 0; dot && i < files->type_count; i++) {
        if (strcasecmp(dot + 1, files->types[i].extension) == 0)
            return files->types[i].type;
    }
    const struct file_types *table = table_of(types, files->types_file);
    CHECK(table);
    const char *type = table->path ? NULL : media_types_find(&http_builtin_types, path);
    if (!type)
        type = media_types_find(&(struct media_types){table->items, table->count}, path);
    if (!type)
        type = files->default_type;
    return type ? type : HTTP_UNKNOWN_TYPE;
}
