// Checks `response-cookies` and `sticky-cookie-attributes`.
#include "base/config/validate/validate_priv.h"

static void review_flags(struct reader *reader, const struct config_cookie_flags *flags)
{
    if (flags->same_site == CONFIG_SAME_SITE_NONE && flags->secure == CONFIG_COOKIE_FLAG_OFF)
        warn(reader, validate_node_of(reader, &flags->same_site, NULL),
             "browsers reject `SameSite=None` without `Secure`\nwrite `secure: on`");
}

static void check_sticky(struct reader *reader, const struct config_backend *backend)
{
    const struct config_sticky_attributes *attributes = &backend->sticky_attributes;
    const struct tree_node *node = validate_section_given(reader, attributes);
    if (node && !backend->sticky_cookie)
        warn(reader, node,
             "these attributes have no effect without `sticky-cookie`\nadd it, or remove them");
    review_flags(reader, &attributes->flags);
    if (attributes->path && (attributes->path[0] != '/' || strpbrk(attributes->path, "; \n")))
        complain(reader, validate_node_of(reader, &attributes->path, backend),
                 "invalid cookie path\nstart it with `/`, and use no `;` or space");
    if (attributes->domain &&
        (!validate_is_token(attributes->domain) || strchr(attributes->domain, '*')))
        complain(reader, validate_node_of(reader, &attributes->domain, backend),
                 "invalid cookie domain\nwrite `example.com`, which includes its subdomains");
}

static void check_edit(struct reader *reader, const struct config_http_route *route,
                       const struct config_cookie_edit *edit)
{
    const struct tree_node *node = validate_node_of(reader, &edit->name, edit);
    const char *star = edit->name ? strchr(edit->name, '*') : NULL;
    if ((star && star[1]) || (edit->name && strpbrk(edit->name, "=; \n")))
        complain(reader, node,
                 "invalid cookie name\nwrite one name, or a prefix such as `session_*`");
    else if (!edit->flags.secure && !edit->flags.http_only && !edit->flags.same_site &&
             !edit->path.from && !edit->domain.from)
        warn(reader, node, "this entry changes nothing\nadd an attribute, such as `secure: on`");
    review_flags(reader, &edit->flags);
    char *const *const templates[] = {&edit->path.from, &edit->path.to, &edit->domain.from,
                                      &edit->domain.to};
    for (size_t i = 0; i < COUNT_OF(templates); i++)
        validate_template(reader, templates[i], edit, TEMPLATE_SET_COOKIE, route);
}

static void validate_cookies(struct reader *reader)
{
    const struct config *config = reader->config;
    for (uint32_t i = 0; i < config->backend_count; i++)
        check_sticky(reader, &config->backends[i]);
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        for (uint32_t j = 0; j < route->cookie_edit_count; j++)
            check_edit(reader, route, &route->cookie_edits[j]);
    }
}

const struct config_feature config_feature_cookies = {
    .validate = validate_cookies,
};
