// `map`, `geo` and `valid_referers`. Only the maps that a route uses reach the output.
#include "controlplane/import/nginx/nginx_priv.h"

const char *nginx_subject(struct nginx *nginx, const char *text)
{
    return *text ? text
                 : FORMAT("{map:%s}",
                          nginx_share(nginx, "maps", "empty", PACK("{ss}", "from", "{method}")));
}

// Returns the map's variable.
const char *nginx_add_map(struct nginx *nginx, const char *name, json_t *map)
{
    const char *preset = get_text(map, "default");
    if (json_array_size(json_object_get(map, "entries")) == 0)
        return preset ? preset : "";
    if (is(preset, ""))
        json_object_del(map, "default");
    if (is(get_text(map, "from"), ""))
        import_set(map, "from", nginx_subject(nginx, ""));
    return FORMAT("{map:%s}", nginx_share(nginx, "maps", name, map));
}

static const char *host_pattern(struct nginx *nginx, const char *name)
{
    const char *quoted = import_regex_quote(nginx->import, name + (*name == '.'));
    return FORMAT("%s%s", *name == '.' ? "(?:[^/:]+\\.)?" : "",
                  nginx_replace(nginx, quoted, "\\*", "[^/:]+"));
}

static const char *regex_of(struct nginx *nginx, const char *key)
{
    return key[1] == '*' ? FORMAT("(?i)%s", key + 2) : key[1] ? key + 1 : "^";
}

// Leading wildcards come first, then trailing ones, and in each group the longest.
static void add_wildcard(struct nginx *nginx, json_t *ranks, const char *name, const char *value)
{
    size_t rank = ends(name, "*") ? 0 : 128;
    for (const char *at = name; *at && rank % 128 < 127; at++)
        rank += *at == '.';
    json_t *entry = import_add_map(ranks, FORMAT("%zu", rank));
    import_set(entry, "regex", FORMAT("(?i)^%s$", host_pattern(nginx, name)));
    import_set(entry, "value", value);
}

static bool read_entries(struct nginx *nginx, const struct state *state, struct directive *block,
                         json_t *map)
{
    bool is_geo = is(block->name, "geo"), has_hostnames = false;
    json_t *entries = PACK("[]"), *ranks = PACK("{}");
    for (const struct directive *entry = block->first; entry; entry = entry->next) {
        const char *key = entry->name;
        has_hostnames |= entry->count == 0 && is(key, "hostnames");
        if (entry->count == 0 && import_is_among(key, "hostnames|volatile"))
            continue;
        struct state inner = *state;
        inner.captures = NULL;
        if (*key == '~') {
            nginx_bind(nginx, &inner,
                       (struct binding){.text = block->args[0], .regex = regex_of(nginx, key)});
            inner.captures = inner.bindings;
        }
        const char *value = nginx_expand(nginx, &inner, entry, entry->args[0]);
        const char *network = is_geo ? nginx_network(nginx, key) : NULL;
        if (!value || entry->count != 1 || (is_geo && !network && !is(key, "default"))) {
            if (value || !nginx->import->last_cause)
                REPORT(entry, UNSUPPORTED, "this entry of `%s` has no equivalent", block->name);
            return false;
        }
        if (is(key, "default")) {
            import_set(map, "default", value);
        } else if (is_geo) {
            json_array_append(entries, PACK("{ss ss}", "network", network, "value", value));
        } else if (inner.captures) {
            json_array_append(entries,
                              PACK("{ss ss}", "regex", inner.captures->regex, "value", value));
        } else if (has_hostnames && (*key == '.' || strchr(key, '*'))) {
            add_wildcard(nginx, ranks, key, value);
        } else {
            json_array_append(entries,
                              PACK("{ss ss}", "equals", key + (*key == '\\'), "value", value));
            if (*key)
                json_object_set(map, "ignore-case", json_true());
        }
    }
    for (int rank = 255; has_hostnames && rank >= 0; rank--)
        json_array_extend(import_list(map, "entries"), json_object_get(ranks, FORMAT("%d", rank)));
    json_array_extend(import_list(map, "entries"), entries);
    return !block->denies;
}

const char *nginx_map(struct nginx *nginx, const struct state *state, struct directive *block)
{
    const char *name = block->args[block->count > 1] + 1;
    const char *from =
        nginx_expand_early(nginx, state, block, block->count > 1 ? block->args[0] : "$remote_addr");
    if (!from)
        return NULL;
    const char *key = FORMAT("%p %s", (void *)block, from);
    const char *variable = get_text(nginx->shared, key);
    if (variable)
        return variable;
    int64_t steps = nginx->steps;
    json_t *map = PACK("{ss}", "from", from);
    import_set_place(map, block->place);
    if (!read_entries(nginx, state, block, map))
        return NULL;
    variable = nginx_add_map(nginx, name, map);
    // A map whose values have no variables is the same for every server.
    if (steps == nginx->steps)
        import_set(nginx->shared, key, variable);
    return variable;
}

static const char *referer_pattern(struct nginx *nginx, const char *name)
{
    if (is(name, "none"))
        return "^$";
    if (is(name, "blocked"))
        return "(?i)^(?!https?://).";
    if (*name == '~')
        return FORMAT("(?i)^https?://%s(?:%s)", name[1] == '^' ? "" : ".*",
                      name + 1 + (name[1] == '^'));
    const char *path = strchrnul(name, '/');
    return FORMAT("(?i)^https?://%s(?::[0-9]*)?%s",
                  host_pattern(nginx, import_copy(nginx->import, name, (size_t)(path - name))),
                  *path ? import_regex_quote(nginx->import, path) : "(?:/|$)");
}

static void add_referers(struct nginx *nginx, json_t *map, struct directive *lists)
{
    FOR_EACH (list, lists) {
        for (size_t i = 0; i < list->count; i++) {
            if (is(list->args[i], "server_names") && is(list->name, "valid_referers"))
                add_referers(nginx, map, nginx_own(nginx->server->block, "server_name"));
            else
                json_array_append(
                    import_list(map, "entries"),
                    PACK("{ss ss}", "regex", referer_pattern(nginx, list->args[i]), "value", ""));
        }
    }
}

const char *nginx_referer_map(struct nginx *nginx, const struct state *state)
{
    struct directive *lists = nginx_find(state->scope, "valid_referers");
    json_t *map = PACK("{ss ss}", "from", "{header:Referer}", "default", lists ? "1" : "");
    add_referers(nginx, map, lists);
    return nginx_add_map(nginx, "invalid_referer", map);
}

static json_t *map_at(struct nginx *nginx, const char *text)
{
    return starts(text, "{map:") ? json_object_getn(nginx->maps, text + 5, strcspn(text + 5, "}"))
                                 : NULL;
}

// Adds each value that a variable can have as a key of `values`, with the default last. Returns
// false if the values are not a fixed set.
bool nginx_map_values(struct nginx *nginx, const char *variable, json_t *values)
{
    if (!strchr(variable, '{')) {
        json_object_del(values, variable);
        import_set(values, variable, "");
        return true;
    }
    const json_t *map = map_at(nginx, variable), *entries = json_object_get(map, "entries");
    bool is_fixed = map && is(strchr(variable, '}'), "}") && nginx_step(nginx, nginx->top);
    for (size_t i = 0; is_fixed && i < json_array_size(entries); i++)
        is_fixed = nginx_map_values(nginx, get_text(json_array_get(entries, i), "value"), values);
    return is_fixed && nginx_map_values(nginx, get_text_or(map, "default", ""), values);
}

static void write_used_maps(struct nginx *nginx, const json_t *user)
{
    for (const char *at = import_fingerprint(nginx->import, user); (at = strstr(at, "{map:"));
         at++) {
        json_t *map = map_at(nginx, at);
        if (!map)
            continue;
        json_array_append(import_list(nginx->import->output, "maps"), map);
        json_object_del(nginx->maps, get_text(map, "name"));
        write_used_maps(nginx, map);
    }
}

void nginx_write_maps(struct nginx *nginx)
{
    if (json_object_size(nginx->maps) > 0)
        write_used_maps(nginx, nginx->import->output);
}
