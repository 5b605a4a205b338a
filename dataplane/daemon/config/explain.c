// Describes each step of a dry run as JSON.
#include "dataplane/daemon/config/explain.h"

#include <stdlib.h>
#include <string.h>

#include "base/config/config.h"
#include "base/config/edit/secrets.h"
#include "base/config/external_secrets.h"
#include "base/config/features/access/access.h"
#include "base/config/features/authentication/authentication.h"
#include "base/config/model/guards.h"
#include "base/config/origins.h"
#include "base/containers/container.h"
#include "base/ipc/json_get.h"
#include "base/ipc/purge_request.h"
#include "dataplane/daemon/config/dry_run.h"
#include "dataplane/daemon/config/secrets.h"
#include "dataplane/stream/files/file_path.h"
#include "dataplane/stream/filter/cgi_script.h"
#include "dataplane/stream/filter/variables.h"

#define DEFAULT_CLIENT  "192.0.2.1" // RFC 5737: no real client has it
#define DEFAULT_HOST    "any.invalid"
#define NOT_MATCHED_MAX 200U

struct explanation {
    struct dry_run run;
    json_t *result; // owned
    json_t *file;   // owned: the name that was looked up last on the current route, or NULL
};

static struct explanation *explanation_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct explanation, run.exchange);
}

static json_t *text_of(struct span text)
{
    char *terminated = NULL;
    if (asprintf(&terminated, "%.*s", (int)text.size, (const char *)text.data) < 0)
        return NULL;
    json_t *value = ipc_text(terminated);
    free(terminated);
    return value;
}

static json_t *name_of(const struct config_http_route *route)
{
    return route && route->index != CONFIG_NONE ? json_string(route->name) : json_null();
}

static void add_step(struct exchange *exchange, json_t *step)
{
    json_array_append_new(json_object_get(explanation_of(exchange)->result, "steps"), step);
}

static json_t *limit_names(const struct config *config, const uint32_t *limits, uint32_t count)
{
    json_t *names = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(names, json_string(config->rate_limits[limits[i]].name));
    return names;
}

static json_t *names_of(const struct config *config, const struct config_http_route *route,
                        enum config_guard guard)
{
    const struct config_feature *feature = config_feature_of_guard(guard);
    json_t *names = json_array();
    for (uint32_t i = 0; feature && feature->guard_value; i++) {
        const char *value = feature->guard_value((struct config_route_ref){config, route}, i);
        if (!value)
            break;
        json_array_append_new(names, json_string(value));
    }
    return names;
}

// `route` has set the guard; NULL: the listener. A guard that applies twice is listed once.
static void add_guard(struct exchange *exchange, json_t *list, enum config_guard guard,
                      json_t *names, const struct config_http_route *route)
{
    json_t *all = json_object_get(explanation_of(exchange)->result, "guards");
    json_t *item = json_pack("{s:s, s:o, s:o}", "guard", config_guard_name(guard), "names", names,
                             "route", name_of(route));
    const struct config_http_route *owner = route ? route : &exchange->stream.listener->defaults;
    if (guard == CONFIG_GUARD_AUTHENTICATION && config_route_has_require(owner))
        json_object_set_new(item, "require", json_true());
    bool is_new = true;
    for (size_t i = 0; i < json_array_size(all); i++)
        is_new &= !json_equal(json_array_get(all, i), item);
    if (is_new) {
        json_array_append(all, item);
        json_array_append(list, item);
    }
    json_decref(item);
}

static json_t *guards_of(struct exchange *exchange, const struct hop *hop)
{
    const struct config_http_route *route = hop->route;
    uint8_t guards = hop->guards;
    const struct http_stream *stream = &exchange->stream;
    const struct config_listener *listener = stream->listener;
    const struct config *config = stream->env->config;
    json_t *list = json_array();
    if (listener->rate_limit_count > 0 && !hop_skips_listener_limits(hop))
        add_guard(exchange, list, CONFIG_GUARD_RATE_LIMITS,
                  limit_names(config, listener->rate_limits, listener->rate_limit_count), NULL);
    for (uint32_t guard = 1; route && guard <= guards; guard <<= 1) {
        if (guard & guards & route->guards)
            add_guard(exchange, list, guard, names_of(config, route, guard),
                      guard & route->inherited ? NULL : route);
    }
    return list;
}

static void add_mismatch(void *context, const struct config_http_route *route, const char *key)
{
    if (json_array_size(context) == NOT_MATCHED_MAX)
        json_array_remove(context, 0);
    json_array_append_new(context, json_pack("{s:s, s:s}", "route", route->name, "key", key));
}

static json_t *mismatches_of(struct exchange *exchange, const struct hop *hop,
                             const struct route_request *request)
{
    json_t *list = json_array();
    uint32_t end = hop->route ? hop->route->index : exchange->stream.env->config->http_route_count;
    if (end > 0)
        router_explain(exchange->env->router, request, end, add_mismatch, list);
    return list;
}

static json_t *describe_reading(uint8_t steps)
{
    static const struct {
        uint8_t step;
        const char *name;
    } names[] = {
        {ROUTE_WITHOUT_HOST, "without-host"},
        {READING_PARAMETERS, "without-parameters"},
        {READING_BACKSLASH, "backslash-as-slash"},
        {READING_DECODED, "decoded"},
        {READING_CLEANED, "cleaned"},
        {READING_FINAL_SLASH, "without-final-slash"},
        {READING_CASE, "any-case"},
    };
    json_t *list = json_array();
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (steps & names[i].step)
            json_array_append_new(list, json_string(names[i].name));
    }
    if (json_array_size(list) == 0)
        json_array_append_new(list, json_string("as-sent"));
    return list;
}

static void hop_added(struct exchange *exchange, const struct hop *hop,
                      const struct route_request *request)
{
    static const char *const kinds[] = {
        [HOP_REQUEST] = "request",       [HOP_REROUTE] = "reroute",
        [HOP_ERROR_PAGE] = "error-page", [HOP_REFUSAL_PAGE] = "error-page",
        [HOP_READING] = "reading",       [HOP_DERIVED] = "derived",
    };
    struct explanation *self = explanation_of(exchange);
    struct span path = request ? http_path(request->message) : hop_path(hop);
    json_t *step = json_pack("{s:s, s:s, s:o, s:o, s:o}", "step", request ? "route" : "guards",
                             "hop", kinds[hop->kind], "path", text_of(path), "route",
                             name_of(hop->route), "guards", guards_of(exchange, hop));
    const struct config *config = exchange->stream.env->config;
    if (hop->route && hop->route->index < config->http_route_count) // a copy has no origin
        config_describe_origin(config, &config->http_routes[hop->route->index], step);
    if (hop->kind == HOP_READING)
        json_object_set_new(step, "reading", describe_reading(hop->steps));
    if (request)
        json_object_set_new(step, "not_matched", mismatches_of(exchange, hop, request));
    add_step(exchange, step);
    if (!request)
        return;
    if (exchange_error_status(exchange) > 0)
        json_object_set_new(self->result, "error_page",
                            json_integer(exchange_error_status(exchange)));
    json_object_set_new(self->result, "route", name_of(hop->route));
    json_decref(self->file);
    self->file = NULL;
}

static void looks_up(struct exchange *exchange, const char *root, const char *path)
{
    struct explanation *self = explanation_of(exchange);
    char name[2 * FILE_PATH_SIZE];
    snprintf(name, sizeof(name), "%s/%s", root, path);
    json_decref(self->file);
    self->file = ipc_text(name);
    add_step(exchange, json_pack("{s:s, s:O}", "step", "file", "path", self->file));
}

static void forwards(struct exchange *exchange)
{
    struct http_stream *stream = &exchange->stream;
    const struct config_http_route *route = stream->route;
    json_t *result = explanation_of(exchange)->result;
    struct header_edits edits;
    header_edits_init(&edits);
    struct http_changes changes = {.edits = NULL};
    struct cgi_target target;
    bool is_cached =
        route && route->cache.enabled == CONFIG_ON && !config_route_bypasses_cache(route);
    json_object_set_new(result, "handler", json_string(is_cached ? "cache" : "backend"));
    json_object_set_new(result, "backend",
                        json_string(stream->env->config->backends[exchange->backend].name));
    if ((route && !http_stream_rewrite(stream, &edits, &changes)) ||
        !cgi_script_find(stream, &edits, &changes, &target))
        return;
    struct byte_writer out = expansion_begin(stream, &edits);
    if (route && route->cgi.root) {
        cgi_path_put_file(&out, &route->cgi, &target.parts);
    } else {
        bytes_put(&out, target.path);
        bytes_put(&out, span_of("?", target.query.size > 0));
        bytes_put(&out, target.query);
    }
    json_object_set_new(result, "target", text_of(span_of(out.data, out.size)));
}

static void describe_response(struct explanation *self)
{
    const struct http_stream *stream = &self->run.exchange.stream;
    if (stream->status == 0)
        return;
    bool sends_file = self->file && stream->route && stream->route->files.root &&
                      self->run.exchange.handler && stream->refusal == REFUSAL_NONE;
    json_object_set_new(self->result, "handler", json_string(sends_file ? "files" : "respond"));
    json_object_set_new(self->result, "status", json_integer(stream->status));
    if (sends_file)
        json_object_set(self->result, "target", self->file);
    if (stream->refusal != REFUSAL_NONE)
        json_object_set_new(self->result, "reason", json_string(refusal_name(stream->refusal)));
}

static json_t *failure(const char *message, const char *remedy)
{
    return json_pack("{s:o, s:s}", "error", ipc_text(message), "remedy", remedy);
}

static uint16_t port_of(const struct url_parts *url)
{
    const uint8_t *end = url->authority.data + url->authority.size;
    const uint8_t *port = url->authority.data + route_without_port(url->authority).size;
    if (port < end)
        return (uint16_t)strtoul((const char *)port + 1, NULL, 10);
    return url->https ? 443 : 80;
}

// Prefers the listener with the URL's port, and then the one with its address. Ports are often
// forwarded, so a listener with another port is taken if there is no other.
static const struct config_listener *find_listener(const struct config *config,
                                                   const struct url_parts *url, const char *name)
{
    const struct config_listener *best = NULL;
    uint32_t best_score = 0;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        char address[IP_TEXT_SIZE];
        bool has_scheme = !url->has_scheme || url->https == (listener->tls.certificate_count > 0);
        if (listener->protocol != CONFIG_STREAM_HTTP ||
            (name ? strcmp(name, listener->name) != 0 : !has_scheme))
            continue;
        uint32_t score =
            1 + (2U * (listener->address.port == port_of(url))) +
            span_has_text(url->authority, ip_format(&listener->address.address, address));
        best = score > best_score ? listener : best;
        best_score = MAX(score, best_score);
    }
    return best;
}

// Returns the header block, for free(), or NULL.
static char *write_head(const json_t *request, const struct url_parts *url)
{
    const json_t *headers = json_object_get(request, "headers");
    char *head = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&head, &size);
    if (!out)
        return NULL;
    fprintf(out, "%s %s", get_text_or(request, "method", "GET"),
            url->target.size > 0 && url->target.data[0] == '/' ? "" : "/");
    for (size_t i = 0; i < url->target.size; i++) {
        uint8_t byte = url->target.data[i];
        fprintf(out, byte <= ' ' || byte >= 0x7f ? "%%%02X" : "%c", byte);
    }
    fputs(" HTTP/1.1\r\n", out);
    bool has_host = false;
    for (size_t i = 0; i < json_array_size(headers); i++) {
        const char *line = json_string_value(json_array_get(headers, i));
        has_host |= line && strncasecmp(line, "host:", 5) == 0;
        fprintf(out, "%s\r\n", line ? line : "");
    }
    struct span host = url->authority.size > 0 ? url->authority : span_of_string(DEFAULT_HOST);
    if (!has_host)
        fprintf(out, "Host: %.*s\r\n", (int)host.size, host.data);
    fputs("\r\n", out);
    return fclose(out) == 0 ? head : NULL;
}

// Returns true if an access rule refuses the connection.
static bool describe_access(const struct config *config, const struct config_listener *listener,
                            const struct ip_address *client, json_t *result)
{
    const struct config_peer source = {*client, UINT16_MAX};
    const struct config_peer destination = {listener->address.address, listener->address.port};
    const struct config_access_rule *rule =
        listener->address.path
            ? NULL
            : config_access_match(config, CONFIG_ACCESS_TCP, &source, &destination);
    if (rule)
        json_object_set_new(result, "access_rule", json_string(rule->name));
    bool denies = rule && rule->action != CONFIG_ACCESS_ALLOW;
    if (denies)
        json_object_set_new(result, "handler", json_string("close"));
    return denies;
}

static json_t *run_request(const struct config *config, const struct config_listener *listener,
                           const struct ip_address *client, char *head)
{
    static const struct exchange_observer observer = {hop_added, looks_up};
    char errbuf[ERRBUF_SIZE], address[IP_TEXT_SIZE];
    struct explanation self = {
        .run = {.observer = &observer, .forwards = forwards, .port = listener->address.port},
        .result =
            json_pack("{s:s, s:s, s:n, s:[], s:n, s:[], s:n, s:n, s:n, s:n, s:n}", "listener",
                      listener->name, "client", ip_format(client, address), "access_rule", "steps",
                      "route", "guards", "handler", "backend", "target", "status", "reason"),
    };
    if (describe_access(config, listener, client, self.result))
        return self.result;
    if (dry_run_request(&self.run, config, listener, client, head, errbuf) == ERROR_NONE) {
        describe_response(&self);
    } else {
        json_decref(self.result);
        self.result = failure(errbuf, "see weir-dataplane --check");
    }
    json_decref(self.file);
    return self.result;
}

static void mask_secret(const struct config *config, const char *head, json_t *object,
                        const char *key)
{
    if (config_reveals_secret(config, get_text_or(object, key, ""), head))
        json_object_set_new(object, key, json_string(CONFIG_MASK));
}

static json_t *explain(const struct config *config, const json_t *request)
{
    struct ipc_reply reply = {.fd = -1};
    struct url_parts url;
    struct ip_address client;
    if (!purge_request_read_url(request, &url, &reply))
        return failure(reply.message, reply.remedy);
    if (ip_parse(get_text_or(request, "client", DEFAULT_CLIENT), &client) != ERROR_NONE)
        return failure("the client's address is not valid", "write an IPv4 or IPv6 address");
    const char *name = get_text(request, "listener");
    const struct config_listener *listener = find_listener(config, &url, name);
    if (!listener)
        return failure(name ? "no HTTP listener has this name"
                            : "no listener speaks the URL's scheme",
                       "name an HTTP listener with --listener");
    char *head = write_head(request, &url);
    if (!head)
        return NULL;
    json_t *result = run_request(config, listener, &client, head);
    mask_secret(config, head, result, "target");
    JSON_FOR_EACH (step, json_object_get(result, "steps"))
        mask_secret(config, head, step, "path");
    free(head);
    return result;
}

static json_t *describe_problem(const struct config_problems *problems)
{
    char message[1024] = "out of memory";
    const struct config_problem *first = problems->items;
    if (problems->count > 0)
        snprintf(message, sizeof(message), "the configuration is not valid: %s%s%u: %s: %s",
                 config_problem_file(first, "line"), first->file ? ":" : " ", first->line,
                 first->message, first->words);
    return failure(message, problems->count > 0 ? first->remedy : "");
}

int explain_request(const char *config_path, const char *node, const char *request)
{
    struct config *config = NULL;
    struct config_problems problems;
    secrets_init(config_path, SECRETS_TO_EXPLAIN);
    json_t *parsed = json_loads(request, 0, NULL);
    json_t *result = config_read_file(config_path, node, &config, &problems) == ERROR_NONE
                         ? explain(config, parsed)
                         : describe_problem(&problems);
    if (secrets_are_incomplete())
        json_object_set_new(result, "unread_secrets", json_true());
    bool has_failed = !result || json_object_get(result, "error");
    json_dumpf(result, stdout, JSON_INDENT(2));
    putchar('\n');
    json_decref(result);
    json_decref(parsed);
    config_problems_fini(&problems);
    config_destroy(config);
    return has_failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
