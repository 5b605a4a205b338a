// The targets that a server derives from a forwarded request: a script, the path of a mounted
// application, a rewritten path. They come from the functions that also build the server's request.

#include "base/bytes/span_text.h"
#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/exchange/route/guards.h"
#include "dataplane/stream/filter/cgi_script.h"
#include "dataplane/stream/filter/variables.h"

// A template with one of these does not just replace the route's prefix.
#define VARIABLES_OF_WHOLE_PATH \
    (VARIABLE_BIT(VARIABLE_PATH) | VARIABLES_OF_TARGET | VARIABLE_BIT(VARIABLE_MAP))

static void add(struct exchange *exchange, enum target_kind kind, struct span head,
                struct span tail)
{
    exchange_add_target(exchange,
                        &(struct derived_target){.kind = kind, .head = head, .tail = tail});
}

// `template` has made the path, and may be NULL.
static void add_rewritten(struct exchange *exchange, const struct text_template *template,
                          struct span head, struct span tail)
{
    if (template && !template->variables &&
        !(template->kind == TEMPLATE_TARGET && exchange->stream.captures.by_prefix))
        return; // the client has no part in it
    bool starts_with_text = template && template->parts[0].variable == VARIABLE_NONE;
    exchange_add_target(exchange,
                        &(struct derived_target){
                            .kind = TARGET_REWRITTEN,
                            .head = head,
                            .tail = tail,
                            .fixed = starts_with_text ? template->parts[0].text : span_of("/", 1),
                        });
}

// With `path-prefixes: [/api]`, a rewrite may turn `/apiadmin` into what `/api/admin` becomes.
static void add_separated_prefix(struct exchange *exchange, struct span path)
{
    size_t size = exchange->prefix_size;
    if (exchange->stream.captures.is_plain && size < path.size && path.data[size] != '/' &&
        path.data[size - 1] != '/')
        exchange_add_target(exchange, &(struct derived_target){
                                          .kind = TARGET_SYNONYM,
                                          .head = span_of(path.data, size),
                                          .tail = span_of("/", 1),
                                          .rest = span_of(path.data + size, path.size - size),
                                      });
}

static void add_script(struct exchange *exchange, const struct cgi_path *parts, struct span path)
{
    const struct config_cgi *cgi = &exchange->stream.route->cgi;
    if (parts->index.size > 0 && span_ends_with(path, span_of("/", 1)))
        add(exchange, TARGET_CONFIGURED, path, parts->index);
    if (parts->info.size == 0 || parts->info.size >= path.size ||
        !span_ends_with(path, parts->info))
        return;
    struct span url = span_of(path.data, path.size - parts->info.size);
    add(exchange, TARGET_SCRIPT, url, span_of("", 0));
    // A front controller takes `/index.php/admin` for `/admin`.
    const uint8_t *slash = memrchr(url.data, '/', url.size);
    CHECK(slash);
    struct span directory = span_of(url.data, (size_t)(slash - url.data));
    if (span_ends_with(url, span_of_string(cgi->index)) || cgi->script)
        add(exchange, TARGET_SYNONYM, directory, parts->info);
}

// An application at `/shop` gets the same variables for `/shop/a` and for `/a`.
static void add_mount(struct exchange *exchange, const struct cgi_path *parts)
{
    if (parts->script.size == 0)
        return;
    add(exchange, TARGET_SYNONYM, parts->script, parts->info);
    if (parts->info.size > 0)
        add_rewritten(exchange, NULL, parts->info, span_of("", 0));
}

// Not inlined, so that its large frame is gone before the handler starts.
__attribute__((noinline)) void server_targets_add(struct exchange *exchange)
{
    struct http_stream *stream = &exchange->stream;
    const struct template_set *templates =
        templates_of_route(stream->env->templates, stream->route);
    struct header_edits edits;
    header_edits_init(&edits);
    struct http_changes changes = {.edits = NULL};
    struct cgi_target target;
    if (!http_stream_rewrite(stream, &edits, &changes) ||
        !cgi_script_find(stream, &edits, &changes, &target))
        return; // the server's request cannot be built either
    struct span path = http_path(&stream->request);
    const struct text_template *mapping =
        templates->cgi_script ? templates->cgi_script : templates->path;
    if (mapping && !(mapping->variables & VARIABLES_OF_WHOLE_PATH))
        add_separated_prefix(exchange, path);
    if (stream->route->cgi.root) {
        add_script(exchange, &target.parts, path);
        if (mapping)
            add_rewritten(exchange, mapping, target.parts.script, target.parts.index);
        return;
    }
    add_mount(exchange, &target.parts);
    if (templates->path)
        add_rewritten(exchange, templates->path, target.path, span_of("", 0));
}
