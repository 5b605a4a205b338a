// Compiles the route table.
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/stream/route/table_priv.h"

static enum error compile_conditions(struct rule *rule, const struct config_http_route *route,
                                     char *errbuf)
{
    const struct config_condition *const lists[] = {route->headers, route->cookies, route->queries};
    const uint32_t counts[] = {route->header_count, route->cookie_count, route->query_count};
    enum error error = predicates_add_host_regex(&rule->predicates, route, errbuf);
    for (uint32_t list = 0, used = 0; list < 3; list++) {
        for (uint32_t i = 0; !error && i < counts[list]; i++) {
            const struct config_condition *condition = &lists[list][i];
            if (!condition->regex)
                continue;
            if (used == 0)
                rule->field_regexes =
                    calloc(counts[0] + counts[1] + counts[2] + 1U, sizeof(struct regex *));
            if (!rule->field_regexes)
                return ERROR_NO_MEMORY;
            error = (condition->ignore_case == CONFIG_ON ? regex_acquire_caseless : regex_acquire)(
                condition->regex, &rule->field_regexes[used++], errbuf);
        }
    }
    return error ? error
                 : predicates_add_when(&rule->predicates, route->when, route->when_count, NULL,
                                       errbuf);
}

// Prepares a rule for the readings that would otherwise not be told from an ordinary path.
static enum error compile_readings(struct rule *rule, const struct config_http_route *route)
{
    for (char **path = rule->paths; *path; path++)
        rule->steps |= reading_steps_of(span_of_string(*path)) & (READING_CASE | READING_DECODED);
    rule->caseless = (struct regex **)calloc(route->pattern_count + 1U, sizeof(struct regex *));
    enum error error = rule->caseless ? ERROR_NONE : ERROR_NO_MEMORY;
    for (uint32_t i = 0; !error && i < route->pattern_count; i++) {
        error_buffer errbuf;
        rule->steps |= lookup_has_upper_case(route->patterns[i]) ? READING_CASE : 0;
        error = regex_acquire_caseless(route->patterns[i], &rule->caseless[i], errbuf);
    }
    return error;
}

static enum error compile_rule(struct http_routes *table, uint32_t index, char *why)
{
    const struct config_http_route *route = &table->config->http_routes[index];
    struct rule *rule = &table->rules[index];
    rule->paths = calloc(route->path_count + route->prefix_count + 1u, sizeof(*rule->paths));
    rule->regexes = calloc(route->pattern_count + 1u, sizeof(struct regex *));
    if (!rule->paths || !rule->regexes)
        return ERROR_NO_MEMORY;
    table->has_cors |= route->cors.origin_count > 0;
    for (uint32_t i = 0; i < route->path_count + route->prefix_count; i++) {
        rule->paths[i] = i < route->path_count
                             ? route_path_compile(route->paths[i])
                             : route_prefix_compile(route->prefixes[i - route->path_count]);
        if (!rule->paths[i])
            return ERROR_NO_MEMORY;
    }
    for (uint32_t i = 0; i < route->pattern_count; i++) {
        error_buffer errbuf;
        enum error error = regex_acquire(route->patterns[i], &rule->regexes[i], errbuf);
        if (error == ERROR_INVALID)
            error_explain(why, ERRBUF_SIZE, error,
                          "route %s: invalid regular expression `%.100s`: %s", route->name,
                          route->patterns[i], errbuf);
        if (error)
            return error;
        table->has_regexes = true;
    }
    error_buffer errbuf;
    rule->predicates.has_readings = table->has_guards;
    enum error error = compile_conditions(rule, route, errbuf);
    if (error == ERROR_INVALID)
        error_explain(why, ERRBUF_SIZE, error, "route %s: invalid regular expression: %s",
                      route->name, errbuf);
    table->needs_matcher |= rule->field_regexes || rule->predicates.count > 0;
    if (error || !table->has_guards)
        return error;
    table->has_readings |= config_route_has_paths(route) || rule->predicates.count > 0;
    error = compile_readings(rule, route);
    if (error == ERROR_INVALID)
        snprintf(why, ERRBUF_SIZE, "route %s: a regular expression is too large", route->name);
    return error;
}

static bool is_guarded(const struct config *config, uint32_t index)
{
    const struct config_listener *listener = &config->listeners[index];
    bool has_guards = listener->defaults.guards || listener->rate_limit_count > 0;
    for (uint32_t i = 0; !has_guards && i < config->http_route_count; i++)
        has_guards = config->http_routes[i].guards &&
                     config_route_applies(config, &config->http_routes[i], index);
    return has_guards;
}

const struct templates *http_routes_templates(const struct http_routes *table)
{
    return &table->templates;
}

enum error http_routes_create(const struct config *config, struct http_routes **table, char *why)
{
    struct http_routes *made = calloc(1, sizeof(*made));
    if (made) {
        made->config = config;
        made->has_guards = config_has_guards(config);
        made->is_guarded = calloc(config->listener_count + 1U, sizeof(bool));
        made->rules = calloc(config->http_route_count + 1u, sizeof(*made->rules));
    }
    enum error error = made && made->rules && made->is_guarded ? ERROR_NONE : ERROR_NO_MEMORY;
    for (uint32_t i = 0; !error && i < config->listener_count; i++)
        made->is_guarded[i] = is_guarded(config, i);
    for (uint32_t i = 0; !error && i < config->http_route_count; i++)
        error = compile_rule(made, i, why);
    if (!error)
        error = route_index_create(config, &made->index);
    if (!error) {
        error_buffer errbuf;
        error = templates_init(&made->templates, config, errbuf);
        if (error == ERROR_INVALID)
            error_explain(why, ERRBUF_SIZE, error,
                          "invalid regular expression in a map or a header's `when`: %s", errbuf);
        made->needs_matcher |= made->templates.need_matcher;
    }
    if (error == ERROR_NO_MEMORY)
        snprintf(why, ERRBUF_SIZE, "out of memory for the routes");
    if (error)
        http_routes_destroy(made);
    else
        *table = made;
    return error;
}

void http_routes_destroy(struct http_routes *table)
{
    if (!table)
        return;
    for (uint32_t i = 0; table->rules && i < table->config->http_route_count; i++) {
        for (char **path = table->rules[i].paths; path && *path; path++)
            free(*path);
        for (struct regex **regex = table->rules[i].regexes; regex && *regex; regex++)
            regex_release(*regex);
        for (struct regex **regex = table->rules[i].caseless; regex && *regex; regex++)
            regex_release(*regex);
        for (struct regex **regex = table->rules[i].field_regexes; regex && *regex; regex++)
            regex_release(*regex);
        predicates_fini(&table->rules[i].predicates);
        free(table->rules[i].field_regexes);
        free(table->rules[i].caseless);
        free(table->rules[i].paths);
        free(table->rules[i].regexes);
    }
    templates_fini(&table->templates);
    route_index_destroy(table->index);
    free(table->is_guarded);
    free(table->rules);
    free(table);
}
