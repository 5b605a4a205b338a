#include "dataplane/stream/exchange/reply/error_reply.h"

#include "dataplane/stream/exchange/error_pages.h"

static const struct config_error_page *find_in(const struct config_error_page *pages,
                                               uint32_t count, uint16_t status)
{
    for (uint32_t i = 0; i < count; i++) {
        if (config_has_status(pages[i].statuses, pages[i].status_count, status))
            return &pages[i];
    }
    return NULL;
}

const struct config_error_page *error_reply_page(const struct exchange *exchange, uint16_t status,
                                                 const struct text_template **path)
{
    const struct templates *templates = exchange->stream.env->templates;
    const struct config_http_route *route = exchange->stream.route;
    const struct config_listener *listener = exchange->stream.listener;
    const struct config_error_page *page =
        route ? find_in(route->error_pages, route->error_page_count, status) : NULL;
    if (page) {
        *path = templates_of_route(templates, route)->error_pages.items[page - route->error_pages];
        return page;
    }
    const struct template_set *set = &templates->listeners[listener - templates->config->listeners];
    page = find_in(listener->error_pages, listener->error_page_count, status);
    *path = page ? set->error_pages.items[page - listener->error_pages] : NULL;
    return page;
}

bool error_reply_find(struct exchange *exchange, uint16_t status, bool intercepts,
                      struct error_reply *reply)
{
    const struct text_template *path;
    const struct config_error_page *page = error_reply_page(exchange, status, &path);
    if (!page || !page->file || exchange->env->observer ||
        (intercepts && page->intercept == CONFIG_OFF))
        return false;
    reply->status = status;
    return error_page_lend(exchange->env->error_pages, page, &reply->body, &reply->content_type);
}

void error_reply_describe(struct exchange *exchange, struct error_reply *reply,
                          struct http_message *response, struct header_edits *edits)
{
    http_message_init(response, NULL, 0);
    response->status = reply->status;
    response->body =
        exchange->stream.request.method == HTTP_HEAD ? HTTP_BODY_OMITTED : HTTP_BODY_LENGTH;
    response->body_size = reply->body.size;
    header_edits_add(edits, HTTP_SET, "Content-Type", span_of_string(reply->content_type));
    exchange->stream.local = true;
    if (!http_has_body(response))
        piece_drop(exchange_memory(exchange), &reply->body);
}

// RFC 9110 section 15.5: these headers tell a client how to go on after the status.
const char *const error_reply_kept_headers[] = {"WWW-Authenticate", "Proxy-Authenticate", "Allow",
                                                "Retry-After", NULL};
