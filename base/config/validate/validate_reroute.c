// Checks all that routes a request again, and the paths that `files` tries.

#include "base/config/model/listeners.h"
#include "base/config/validate/warn_priv.h"

static void check_path(struct reader *reader, char *const *path, const void *record,
                       const struct config_http_route *route)
{
    if (!*path || validate_is_bad(reader, path))
        return;
    const struct tree_node *node = validate_node_of(reader, path, record);
    if (**path == '@' || **path == '=')
        complain(reader, node,
                 "this is not a path\nfor `@name` write `reroute: {route: name}`, and for `=404` "
                 "write `respond: {status: 404}`");
    else if ((**path != '/' && **path != '{') || strpbrk(*path, "\r\n#") || strstr(*path, "/../"))
        complain(reader, node, "invalid path\nstart it with `/` or `{path}`, and leave out `..`");
    else
        validate_template(reader, path, record, TEMPLATE_TARGET, route);
}

static void check_pages(struct reader *reader, const struct config_error_page *pages,
                        uint32_t count, const struct config_http_route *route)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct config_error_page *page = &pages[i];
        bool reroutes = config_reroute_is_set(&page->reroute);
        if (reroutes == (page->file != NULL) && !validate_is_bad(reader, &page->file))
            complain(reader, validate_node_of(reader, &page->file, page),
                     "an error page needs one source\nwrite either `file:` or `reroute:`");
        check_path(reader, &page->reroute.path, page, route);
        if (page->new_status == 204 || page->new_status == 304)
            complain(reader, validate_node_of(reader, &page->new_status, page),
                     "a response with this status has no page\nwrite `keep-status: off`, and "
                     "reroute to a route with `respond`");
        if (reroutes) {
            WARN_NO_EFFECT(reader, page->content_type, "with `reroute`", "remove it");
        } else {
            WARN_NO_EFFECT(reader, page->new_status, "without `reroute`", "remove it");
            WARN_NO_EFFECT(reader, page->keep_status, "without `reroute`", "remove it");
        }
    }
}

static void check_files(struct reader *reader, const struct config_http_route *route)
{
    const struct config_files *files = &route->files;
    for (uint32_t i = 0; i < files->try_count; i++) {
        if (strchr(files->tries[i], '?'))
            complain(reader, validate_node_of(reader, &files->tries[i], route),
                     "a file has no query\nmove the last entry of `try_files` to `reroute:`");
        else
            check_path(reader, &files->tries[i], route, route);
    }
    for (uint32_t i = 0; i < files->index_count; i++) {
        const char *index = files->indexes[i];
        if (index[0] == '/' && i + 1 == files->index_count)
            check_path(reader, &files->indexes[i], route, route);
        else if (strchr(index, '/') || index[0] == '.')
            complain(reader, validate_node_of(reader, &files->indexes[i], route),
                     "invalid index file\nwrite a name such as `index.html`, without a directory "
                     "or a leading dot");
    }
    check_path(reader, &files->if_found.path, route, route);
}

static void mark(bool *is_target, const struct config_reroute *reroute)
{
    if (reroute->route != CONFIG_NONE)
        is_target[reroute->route] = true;
}

const bool *validate_reroute_targets(struct reader *reader)
{
    const struct config *config = reader->config;
    bool *is_target = arena_take(reader->scratch, config->http_route_count + 1U);
    for (uint32_t i = 0; i < config->listener_count; i++) {
        for (uint32_t j = 0; j < config->listeners[i].error_page_count; j++)
            mark(is_target, &config->listeners[i].error_pages[j].reroute);
    }
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        mark(is_target, &route->reroute);
        if (route->files.root)
            mark(is_target, &route->files.if_found);
        for (uint32_t j = 0; j < route->error_page_count; j++)
            mark(is_target, &route->error_pages[j].reroute);
    }
    return is_target;
}

// A named route is also reached from an earlier one whose conditions fail, and by a server's
// X-Accel-Redirect.
static void review_named_routes(struct reader *reader)
{
    const struct config *config = reader->config;
    const bool *is_target = validate_reroute_targets(reader);
    bool is_reached = false;
    for (uint32_t i = 0; i < config->http_route_count; i++)
        is_reached |= config->http_routes[i].accel_redirect == CONFIG_ON;
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        if (!config_route_is_named(route))
            continue;
        is_reached |= is_target[i];
        if (!is_reached)
            warn(reader, validate_node_of(reader, &route->internal, route),
                 "this route is never reached\nname it in a `reroute`, or give it `paths`");
    }
}

void validate_reroutes(struct reader *reader)
{
    const struct config *config = reader->config;
    for (uint32_t i = 0; i < config->listener_count; i++)
        check_pages(reader, config->listeners[i].error_pages, config->listeners[i].error_page_count,
                    NULL);
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        check_pages(reader, route->error_pages, route->error_page_count, route);
        check_files(reader, route);
        check_path(reader, &route->reroute.path, route, route);
        if (route->reroute.route == i && !route->reroute.path)
            complain(reader, validate_node_of(reader, &route->reroute.route, route),
                     "the route leads to itself\nname another route");
    }
    review_named_routes(reader);
}
