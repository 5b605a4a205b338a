// The model of static files and of rerouting. Include model.h.
#pragma once

#include "base/config/features/compression/model.h"

struct config_reroute {
    char *path;     // a template; NULL: the target stays the same
    uint32_t route; // the index at which matching starts, or CONFIG_NONE
};

static inline bool config_reroute_is_set(const struct config_reroute *reroute)
{
    return reroute->path || reroute->route != CONFIG_NONE;
}

struct config_media_type {
    char *extension;
    char *type;
};

// All zeros if the route serves no files.
struct config_files {
    char *root;
    char **tries;   // templates; none: the request's path
    char **indexes; // none: index.html. The last may be a template that starts with a slash
    char *fallback; // NULL: none
    enum config_coding *precompressed; // in order of preference
    struct config_media_type *types;
    uint32_t try_count, index_count, precompressed_count, type_count;
    char *types_file;   // NULL: the built-in types, and those of the system
    char *default_type; // NULL: application/octet-stream
    struct config_reroute if_found;
    enum config_switch strip_prefix, follow_symlinks, dot_files, list_directories;
    enum config_switch abort_on_change;
};

extern const struct schema_record schema_reroute;
extern const struct schema_record schema_error_page;
extern const struct schema_record schema_files;
