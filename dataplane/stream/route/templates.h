// The compiled templates of a configuration. Immutable, and shared by all workers.
#pragma once

#include "base/config/template/template.h"
#include "dataplane/stream/http/write.h"

struct edit_template {
    enum http_edit_kind kind;
    const char *name;            // borrowed from the configuration
    struct text_template *value; // NULL for HTTP_REMOVE
    bool describes_content;      // it would be wrong on an error that Weir generates
};

struct edit_templates {
    struct edit_template *items;
    uint32_t count;
};

struct template_list {
    struct text_template **items; // parallel to a list of the configuration; some may be NULL
    uint32_t count;
};

// The templates of one listener, route or backend. Those that it does not have are NULL.
struct template_set {
    struct edit_templates request, response;
    struct text_template *reroute, *if_found, *last_index;
    struct template_list tries, error_pages;
    struct text_template *location, *path, *host;
    struct text_template *cgi_script, **cgi_params; // the latter parallels `cgi.params`
    uint32_t cgi_param_count;
    uint32_t variables; // VARIABLE_BIT() of each that any of them uses
};

// The arrays parallel those of the configuration, and own all that they point to.
struct templates {
    const struct config *config;
    struct template_set *listeners, *routes, *backends;
    bool need_original_path; // some request may need its path as it was before normalization
};

// `config` is valid, and is borrowed as long as the templates live. ERROR_NO_MEMORY: the caller
// still calls templates_fini().
enum error templates_init(struct templates *templates, const struct config *config);
void templates_fini(struct templates *templates);

static inline const struct template_set *templates_of_route(const struct templates *templates,
                                                            const struct config_http_route *route)
{
    return &templates->routes[route - templates->config->http_routes];
}
