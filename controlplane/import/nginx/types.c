// Media types: `types`, `default_type` and `charset`.
#include <strings.h>

#include "controlplane/import/nginx/nginx_priv.h"

// For a fragment, whose nginx.conf is assumed to include mime.types.
static const struct {
    const char *extension, *type;
} usual_types[] = {{"html", "text/html"},
                   {"htm", "text/html"},
                   {"txt", "text/plain"},
                   {"xml", "text/xml"},
                   {"js", "application/javascript"},
                   {"css", "text/css"},
                   {"json", "application/json"}};

const char *nginx_with_charset(struct nginx *nginx, const struct state *state, const char *type)
{
    const char *charset = nginx_value(state->scope, "charset", "off");
    const struct directive *types = nginx_find(state->scope, "charset_types");
    bool applies =
        types ? nginx_option(types, type) || nginx_option(types, "*")
              : import_is_among(
                    type, "(?i)text/xml|text/plain|application/javascript|application/rss+xml");
    if (is(charset, "off") || (!applies && !is(type, "text/html")))
        return type;
    return FORMAT("%s; charset=%s", type, charset);
}

// A backend's own charset stays, and redirects get none.
void nginx_add_charset(struct nginx *nginx, const struct state *state, json_t *keys)
{
    const char *charset = nginx_value(state->scope, "charset", "off");
    const struct directive *types = nginx_find(state->scope, "charset_types");
    const char *listed = types ? "" : "|text/(xml|plain)|application/(javascript|rss\\+xml)";
    for (size_t i = 0; types && i < types->count; i++)
        listed = FORMAT(
            "%s|%s", listed,
            is(types->args[i], "*") ? "[^;]+" : import_regex_quote(nginx->import, types->args[i]));
    if (is(charset, "off"))
        return;
    const char *type = "{response_header:Content-Type}";
    json_array_append(import_list(keys, "response-headers"),
                      PACK("{ss ss s[ss] s[{ss ss}]}", "name", "Content-Type", "value",
                           FORMAT("%s; charset=%s", type, charset), "statuses", "200-300",
                           "303-599", "when", "variable", type, "regex",
                           FORMAT("^(text/html%s)$", listed)));
}

static const char *default_type(struct nginx *nginx, const struct state *state)
{
    return nginx_value(state->scope, "default_type",
                       nginx->is_fragment ? "application/octet-stream" : "text/plain");
}

static const char *type_of(struct nginx *nginx, const struct state *state, const char *extension)
{
    struct directive *blocks = nginx_find(state->scope, "types");
    const char *type = NULL;
    bool is_assumed = !blocks || (nginx->is_fragment && blocks->parent == nginx->top);
    for (size_t i = 0; is_assumed && i < COUNT_OF(usual_types); i++) {
        if (strcasecmp(extension, usual_types[i].extension) == 0)
            type = usual_types[i].type;
    }
    FOR_EACH (block, blocks) {
        for (const struct directive *entry = block->first; entry; entry = entry->next)
            type = nginx_option(entry, extension) ? entry->name : type;
    }
    return type ? type : default_type(nginx, state);
}

const char *nginx_return_type(struct nginx *nginx, const struct state *state)
{
    const char *dot = state->kind == PATH_REGEX ? NULL : strrchr(state->path, '.');
    const char *type = dot ? type_of(nginx, state, dot + 1) : default_type(nginx, state);
    return *type ? nginx_with_charset(nginx, state, type) : NULL;
}

void nginx_file_types(struct nginx *nginx, const struct state *state, json_t *keys)
{
    json_t *files = import_map(keys, "files"), *types = PACK("{}");
    struct directive *blocks = nginx_find(state->scope, "types");
    const char *preset = nginx_with_charset(nginx, state, default_type(nginx, state));
    if (blocks && !blocks->first && !blocks->next_same) {
        json_array_append(
            import_list(keys, "response-headers"),
            PACK("{ss ss s[i]}", "name", "Content-Type", "value", preset, "statuses", 200));
        return;
    }
    if (*preset && !is(preset, "application/octet-stream"))
        import_set(files, "default-type", preset);
    FOR_EACH (block, blocks) {
        if (block == blocks && ends(block->place.file, "/mime.types")) {
            import_set(files, "types-file", block->place.file);
            continue;
        }
        for (const struct directive *entry = block->first; entry; entry = entry->next) {
            for (size_t i = 0; i < entry->count; i++)
                import_set(types, entry->args[i], nginx_with_charset(nginx, state, entry->name));
        }
    }
    for (size_t i = 0; nginx_is_on(state->scope, "charset", false) && i < COUNT_OF(usual_types);
         i++) {
        const char *plain = type_of(nginx, state, usual_types[i].extension);
        const char *full = nginx_with_charset(nginx, state, plain);
        if (full != plain)
            import_set(types, usual_types[i].extension, full);
    }
    JSON_FOR_EACH_FIELD (extension, type, types)
        json_array_append(import_list(files, "types"),
                          PACK("{ss sO}", "extension", extension, "type", type));
}
