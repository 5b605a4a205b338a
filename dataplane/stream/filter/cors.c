// Applies a route's `cors` (Fetch standard, section 3.2). It responds to every preflight, and is
// the only source of the CORS headers in the route's responses. It runs before authentication,
// because a preflight has no credentials.
#include <ctype.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "dataplane/stream/filter/variables.h"
#include "dataplane/stream/route/cross_origin.h"

#define ANNOUNCED_SIZE_MAX 4096U // of the header names in a preflight, which the response repeats
#define SECONDS_SIZE       24U

static const struct filter_reply approval = {
    .message = {.bytes = (const uint8_t *)"", .status = 204}};

static char *const usual_methods[] = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"};

struct names {
    char *const *items;
    uint32_t count;
};

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->cors.origin_count > 0;
}

// Returns the value of Access-Control-Allow-Origin, or an empty span. `*` is the same for all
// requests, with or without Origin.
static struct span allowed_origin(const struct http_stream *stream)
{
    const struct config_cors *cors = &stream->route->cors;
    if (cors->origins[0][0] == '*')
        return span_of_string("*");
    struct span origin = cors_origin(&stream->request);
    return cors_names_origin(cors, origin) ? origin : span_of(NULL, 0);
}

static struct names allowed_methods(const struct config_http_route *route)
{
    if (route->cors.method_count > 0)
        return (struct names){route->cors.methods, route->cors.method_count};
    if (route->method_count > 0)
        return (struct names){route->methods, route->method_count};
    return (struct names){usual_methods, COUNT_OF(usual_methods)};
}

static bool contains(struct names names, struct span name)
{
    return span_is_listed(name, names.items, names.count, http_same);
}

static bool allows_method(const struct config_http_route *route, struct span method)
{
    return contains(allowed_methods(route), method) ||
           (http_same(method, span_of_string("HEAD")) &&
            contains(allowed_methods(route), span_of_string("GET")));
}

static bool allows_headers(const struct config_cors *cors, const struct http_message *preflight)
{
    const struct names allowed = {cors->headers, cors->header_count};
    struct http_elements headers = {.message = preflight, .name = CORS_ANNOUNCED_HEADERS};
    size_t size = 0;
    for (struct span name; http_elements_next(&headers, &name);) {
        size += name.size + 2;
        if (size > ANNOUNCED_SIZE_MAX || (allowed.count > 0 && !contains(allowed, name)))
            return false;
    }
    return true;
}

static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    struct span method = cors_announced_method(&stream->request);
    if (method.size == 0)
        return FILTER_CONTINUE;
    if (allowed_origin(stream).size == 0 || !allows_method(stream->route, method) ||
        !allows_headers(&stream->route->cors, &stream->request))
        return filter_respond(stream, REFUSAL_CROSS_ORIGIN);
    return filter_reply(stream, REFUSAL_NONE, &approval);
}

static void put_item(struct byte_writer *list, struct span item)
{
    if (list->size > 0)
        bytes_put_string(list, ", ");
    bytes_put(list, item);
}

static void add_list(struct header_edits *edits, const char *name, const struct byte_writer *list)
{
    if (list->size > 0)
        header_edits_add(edits, HTTP_ADD, name, expansion_end(edits, list));
}

static struct byte_writer join(const struct http_stream *stream, const struct header_edits *edits,
                               struct names names)
{
    struct byte_writer list = expansion_begin(stream, edits);
    for (uint32_t i = 0; i < names.count; i++)
        put_item(&list, span_of_string(names.items[i]));
    return list;
}

// All methods are listed, so that one preflight serves them all. Headers are named one by one,
// because `*` covers neither Authorization nor a request with credentials.
static void add_approval(const struct http_stream *stream, struct header_edits *edits)
{
    struct byte_writer list = join(stream, edits, allowed_methods(stream->route));
    for (size_t i = 0; i < list.size; i++) // a route's `methods` may be in lower case
        list.data[i] = (uint8_t)toupper(list.data[i]);
    add_list(edits, "Access-Control-Allow-Methods", &list);

    list = expansion_begin(stream, edits);
    struct http_elements headers = {.message = &stream->request, .name = CORS_ANNOUNCED_HEADERS};
    for (struct span name; http_elements_next(&headers, &name);)
        put_item(&list, name);
    add_list(edits, "Access-Control-Allow-Headers", &list);

    char *seconds = header_edits_reserve(edits, SECONDS_SIZE);
    snprintf(seconds, SECONDS_SIZE, "%u",
             (unsigned)(stream->route->cors.max_age_ns / NANOSECONDS_PER_SECOND));
    header_edits_add(edits, HTTP_ADD, "Access-Control-Max-Age", span_of_string(seconds));
}

static void remove_servers_headers(const struct http_message *response, struct header_edits *edits)
{
    static const char *const names[] = {
        "Access-Control-Allow-Origin",   "Access-Control-Allow-Credentials",
        "Access-Control-Allow-Methods",  "Access-Control-Allow-Headers",
        "Access-Control-Expose-Headers", "Access-Control-Max-Age"};
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (http_find_name(response, span_of_string(names[i]), NULL))
            header_edits_add(edits, HTTP_REMOVE, names[i], span_of("", 0));
    }
}

// A response without CORS headers needs Vary too, or a cache would give it to an allowed origin.
static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    const struct config_cors *cors = &stream->route->cors;
    bool is_preflight = cors_announced_method(&stream->request).size > 0;
    remove_servers_headers(response, edits);
    if (is_preflight)
        header_edits_add(
            edits, HTTP_ADD, "Vary",
            span_of_string(
                "Origin, Access-Control-Request-Method, Access-Control-Request-Headers"));
    else if (!http_field_lists(response, HTTP_VARY, span_of_string("origin")))
        header_edits_add(edits, HTTP_ADD, "Vary", span_of_string("Origin"));
    struct span origin = allowed_origin(stream);
    if (origin.size == 0 || (is_preflight && stream->reply != &approval))
        return;
    header_edits_add(edits, HTTP_ADD, "Access-Control-Allow-Origin", origin);
    if (cors->credentials == CONFIG_ON)
        header_edits_add(edits, HTTP_ADD, "Access-Control-Allow-Credentials",
                         span_of_string("true"));
    if (is_preflight) {
        add_approval(stream, edits);
        return;
    }
    struct byte_writer list =
        join(stream, edits, (struct names){cors->exposed_headers, cors->exposed_header_count});
    add_list(edits, "Access-Control-Expose-Headers", &list);
}

const struct filter filter_cors = {
    .wants_route = wants_route,
    .request_headers = request_headers,
    .response_headers = response_headers,
};
