#include "dataplane/stream/route/cross_origin.h"

#include <ctype.h>

struct span cors_announced_method(const struct http_message *request)
{
    const struct http_field *field =
        request->method == HTTP_OPTIONS && http_has(request, HTTP_ORIGIN)
            ? http_find_name(request, span_of_string("access-control-request-method"), NULL)
            : NULL;
    return field ? http_value(request, field) : span_of(NULL, 0);
}

struct span cors_origin(const struct http_message *request)
{
    if (!http_has(request, HTTP_ORIGIN) || request->repeated & HTTP_FIELD_BIT(HTTP_ORIGIN))
        return span_of(NULL, 0);
    return http_value(request, http_find(request, HTTP_ORIGIN, NULL));
}

// In "https://*.example.com", the star stands for one or more labels.
static bool origin_matches(const char *entry, struct span origin)
{
    const char *star = strchr(entry, '*');
    if (!star)
        return http_same(span_of_string(entry), origin);
    struct span scheme = span_of(entry, (size_t)(star - entry));
    struct span domain = span_of_string(star + 1);
    if (scheme.size == 0 || origin.size <= scheme.size + domain.size)
        return false;
    size_t end = origin.size - domain.size;
    for (size_t i = scheme.size; i < end; i++) {
        uint8_t byte = origin.data[i];
        if (!isalnum(byte) && byte != '-' && byte != '_' && byte != '.')
            return false;
    }
    return http_same(scheme, span_of(origin.data, scheme.size)) &&
           http_same(domain, span_of(origin.data + end, domain.size));
}

bool cors_names_origin(const struct config_cors *cors, struct span origin)
{
    for (uint32_t i = 0; origin.size > 0 && i < cors->origin_count; i++) {
        if (origin_matches(cors->origins[i], origin))
            return true;
    }
    return false;
}
