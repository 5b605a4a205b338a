// Orders servers as nginx selects them: by an exact name, the longest leading wildcard, the longest
// trailing wildcard, the first expression, and then the default server. A server's routes are
// written once for each of these ranks that it needs.
#include <ctype.h>

#include "controlplane/import/nginx/nginx_priv.h"

#define LABELS_MAX 128
#define HOSTS_MAX  1024 // of one route

enum {
    RANK_EXACT,
    RANK_LEADING = LABELS_MAX + 1,
    RANK_TRAILING = 2 * RANK_LEADING,
    RANK_REGEX,
    RANK_DEFAULT,
    RANKS
};

struct claim {
    struct server *server;
    json_t *selection;
    const char *regex; // whose captures the server sees, or NULL
    struct claim *next;
};

struct ranks {
    struct claim *first[RANKS], *last[RANKS];
};

static int rank_of(const char *name)
{
    if (*name == '~')
        return RANK_REGEX;
    int labels = 0;
    for (const char *at = name; *at && labels < LABELS_MAX; at++)
        labels += *at == '.';
    return *name == '*'      ? RANK_LEADING - labels
           : ends(name, "*") ? RANK_TRAILING - labels
                             : RANK_EXACT;
}

static void add_name(struct server *server, const char *name)
{
    for (size_t i = 0; i < server->listener_count; i++) {
        struct listener *listener = server->listeners[i];
        bool is_taken = json_object_get(listener->hosts, name);
        if (listener->default_server != server && (is_taken || rank_of(name) != RANK_EXACT))
            import_set(listener->rivals, *name == '~' ? "~" : name, "");
        if (!is_taken) {
            import_set(listener->hosts, name, "");
            import_set(server->hosts, name, "");
        }
    }
}

static void read_names(struct nginx *nginx, struct server *server)
{
    server->hosts = PACK("{}");
    FOR_EACH (line, nginx_own(server->block, "server_name")) {
        for (size_t i = 0; i < line->count; i++) {
            char *name = FORMAT("%s", line->args[i]);
            for (char *at = name; *name != '~' && *at; at++)
                *at = (char)tolower((uint8_t)*at);
            if (*name == '$')
                REPORT(line, UNSUPPORTED, "write the name in place of %s", name);
            // No request has such a host.
            if (!*name || is(name, "_") || (!strchr("~[", *name) && strpbrk(name, "$:/,")))
                continue;
            server->name = server->name ? server->name : name;
            add_name(server, name + (*name == '.'));
            if (*name == '.')
                add_name(server, FORMAT("*%s", name));
        }
    }
    server->name = server->name ? server->name : "default";
}

static struct claim *claim(struct nginx *nginx, struct ranks *ranks, struct server *server,
                           int rank)
{
    struct claim *last = ranks->last[rank];
    if (last && last->server == server && rank != RANK_REGEX &&
        json_array_size(json_object_get(last->selection, "hosts")) < HOSTS_MAX)
        return last;
    struct claim *added = import_allocate(nginx->import, sizeof(*added));
    *added = (struct claim){server, .selection = PACK("{sO}", "listeners", server->names)};
    *(last ? &last->next : &ranks->first[rank]) = added;
    return ranks->last[rank] = added;
}

static bool has_rival(struct nginx *nginx, const json_t *rivals, const char *name)
{
    if (rank_of(name) != RANK_EXACT)
        return json_object_size(rivals) > 0;
    bool found = json_object_get(rivals, name) || json_object_get(rivals, "~");
    for (const char *dot = name; !found && (dot = strchr(dot, '.')); dot++)
        found = json_object_get(rivals, FORMAT("*%s", dot)) ||
                json_object_get(rivals, FORMAT("%.*s.*", (int)(dot - name), name));
    return found;
}

// Returns false if the server gets the requests for this name anyway, as the default server.
static bool needs_claim(struct nginx *nginx, const struct server *server, const char *name)
{
    for (size_t i = 0; i < server->listener_count; i++) {
        const struct listener *listener = server->listeners[i];
        if (listener->default_server != server || has_rival(nginx, listener->rivals, name))
            return true;
    }
    return rank_of(name) == RANK_REGEX;
}

static void claim_names(struct nginx *nginx, struct ranks *ranks, struct server *server)
{
    json_t *defaults = PACK("[]");
    for (size_t i = 0; i < server->listener_count; i++) {
        const struct listener *listener = server->listeners[i];
        if (listener->default_server == server)
            json_array_append_new(defaults, json_string(listener->name));
    }
    if (json_array_size(defaults) > 0)
        json_object_set(claim(nginx, ranks, server, RANK_DEFAULT)->selection, "listeners",
                        defaults);
    JSON_FOR_EACH_FIELD (name, unused, server->hosts) {
        int rank = rank_of(name);
        if (!needs_claim(nginx, server, name))
            continue;
        // Only shorter wildcards match example.com, so it can share the routes of *.example.com.
        if (rank == RANK_EXACT && json_object_get(server->hosts, FORMAT("*.%s", name)))
            rank = rank_of(FORMAT("*.%s", name));
        struct claim *entry = claim(nginx, ranks, server, rank);
        if (rank == RANK_REGEX)
            import_add(entry->selection, "host-regex", entry->regex = name + 1);
        else if (rank > RANK_LEADING)
            import_add(entry->selection, "host-regex",
                       FORMAT("^%s", nginx_replace(nginx, import_regex_quote(nginx->import, name),
                                                   "\\*", "")));
        else
            import_add(entry->selection, "hosts", name);
    }
}

static bool has_internal(const struct directive *block)
{
    bool found = nginx_own(block, "internal");
    FOR_EACH (location, nginx_own(block, "location"))
        found |= has_internal(location);
    return found;
}

// Returns true if a location, or an `if` in it, may send a request to another path.
static bool may_redirect(const struct directive *block)
{
    bool may = false;
    for (const struct directive *item = block->first; item; item = item->next) {
        may |= is(item->name, "rewrite") && (!*item->args[2] || is(item->args[2], "last"));
        may |= import_is_among(item->name, "try_files|error_page") &&
               strchr("/$", *item->args[item->count - 1]);
        may |= is(item->name, "if") && may_redirect(item);
    }
    return may;
}

// `location` is the innermost around `block`, or NULL if that does not redirect.
static void note_carried(struct nginx *nginx, const struct directive *block,
                         const struct directive *location)
{
    for (const struct directive *item = block->first; item; item = item->next) {
        const char *name = item->args[0];
        if (location && import_is_among(item->name, "set|set_escape_uri") && *name == '$')
            import_set(import_map(nginx->carried, nginx_variable_name(nginx, &name)),
                       FORMAT("%p", (const void *)location), "");
        else if (is(item->name, "if"))
            note_carried(nginx, item, location);
        else if (is(item->name, "location"))
            note_carried(nginx, item, may_redirect(item) ? item : NULL);
    }
}

static void write_routes(struct nginx *nginx, const struct claim *claim)
{
    struct directive *block = claim->server->block;
    nginx->server = claim->server;
    nginx->selection = claim->selection;
    json_object_clear(nginx->assigned);
    json_object_clear(nginx->carried);
    note_carried(nginx, block, NULL);
    if (json_array_size(json_object_get(claim->selection, "listeners")) ==
        json_array_size(json_object_get(nginx->import->output, "listeners")))
        json_object_del(claim->selection, "listeners");
    struct state state = {block, block, .path = ""};
    const char *first = nginx_value(block, "server_name", "");
    if (claim->regex || *first == '~')
        nginx_bind(
            nginx, &state,
            (struct binding){.text = "$host", .regex = claim->regex ? claim->regex : first + 1});
    if (*first == '~' && nginx_is_on(block, "server_name_in_redirect", false))
        REPORT(nginx_find(block, "server_name"), UNSUPPORTED,
               "nginx redirects to the first name, which is an expression");
    bool rejects = nginx_is_on(block, "ssl_reject_handshake", false);
    if (rejects || is(nginx_value(block, "ssl_verify_client", ""), "on")) {
        struct state refused =
            nginx_assume(nginx, &state, PACK("{ss}", "variable", "{tls_version}"));
        if (!rejects)
            refused = nginx_assume(nginx, &refused,
                                   PACK("{ss ss}", "variable", "{client_subject}", "value", ""));
        import_set_number(import_map(nginx_route(nginx, &refused), "respond"), "status",
                          rejects ? 421 : 400);
    }
    nginx_run_server(nginx, state);
}

void nginx_translate_http(struct nginx *nginx)
{
    // A fragment without a server is the inside of one.
    struct directive *blocks = nginx_own(nginx->top, "server");
    if (!blocks && nginx->is_fragment &&
        (nginx_own(nginx->top, "location") || nginx_own(nginx->top, "root")))
        blocks = nginx->top;
    size_t count = 0;
    FOR_EACH (block, blocks)
        count++;
    struct server *servers = import_allocate(nginx->import, count * sizeof(*servers)),
                  *server = servers;
    nginx->listeners = NULL;
    FOR_EACH (block, blocks) {
        *server = (struct server){block, .has_internal = has_internal(block)};
        nginx_listen(nginx, server++);
    }
    nginx_configure_listeners(nginx, servers, count);
    struct ranks ranks = {0};
    for (size_t i = 0; i < count; i++)
        read_names(nginx, &servers[i]);
    for (size_t i = 0; i < count; i++)
        claim_names(nginx, &ranks, &servers[i]);
    for (int rank = 0; rank < RANKS; rank++) {
        for (const struct claim *entry = ranks.first[rank]; entry && !nginx->import->failed;
             entry = entry->next)
            write_routes(nginx, entry);
    }
    if (count > 0 && json_object_get(nginx->import->output, "backends"))
        json_array_insert(import_list(nginx->import->output, "routes"), 0,
                          PACK("{ss ss s[s] s{si}}", "#", "nginx refuses this method.", "name",
                               import_name(nginx->import, "routes", "trace"), "methods", "TRACE",
                               "respond", "status", 405));
}
