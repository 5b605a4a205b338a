// Announces ESI to the server, decides whether a response is a template, and makes its headers
// describe the assembled page. It runs before the configured header edits, which can override it.
#include "dataplane/stream/body/esi/headers.h"

#include "base/bytes/span_text.h"
#include "base/log.h"
#include "dataplane/stream/compress/negotiate.h"
#include "dataplane/stream/filter/header_values.h"
#include "dataplane/stream/filter/service.h"

#define DEVICE_TOKEN "weir"

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->esi.enabled == CONFIG_ON;
}

static void upstream_headers(struct http_stream *stream, void *state, struct header_edits *edits)
{
    header_edits_add(edits, HTTP_SET, "Surrogate-Capability",
                     span_of_string(DEVICE_TOKEN "=\"ESI/1.0\""));
    transform_ask_for_identity(stream, state, edits);
}

// A directive with ";token" is only for the surrogate that has announced this token.
static bool requests_esi(const struct http_message *response)
{
    struct http_elements list = {.message = response, .name = "surrogate-control"};
    for (struct span target; http_elements_next(&list, &target);) {
        struct span directive = span_cut(&target, ';');
        if (span_has_text(directive, "ESI/1.0") &&
            (target.size == 0 || span_has_text(target, DEVICE_TOKEN)))
            return true;
    }
    return false;
}

bool esi_is_template(const struct config_esi *config, const struct http_message *response,
                     const struct header_edits *edits)
{
    const struct config_compression types = {.types = config->types,
                                             .type_count = config->type_count};
    return (types.type_count > 0 &&
            compress_covers_type(&types, header_first_value(response, edits, HTTP_CONTENT_TYPE))) ||
           requests_esi(response);
}

// The headers leave before the fragments are known, and any fragment may be private or short-lived.
static void describe_page(const struct http_message *response, struct header_edits *edits)
{
    static const char *const obsolete[] = {"CDN-Cache-Control", "Expires", "Surrogate-Control"};
    static const char *const policies[2][2] = {
        {"private, no-cache", "private, no-cache, no-transform"},
        {"private, no-store", "private, no-store, no-transform"},
    };
    transform_edit_headers(response, false, edits);
    for (size_t i = 0; i < COUNT_OF(obsolete); i++)
        header_edits_remove(edits, response, obsolete[i]);
    struct header_values control = header_values_of(response, edits, HTTP_CACHE_CONTROL);
    const char *policy = policies[header_values_list(control, span_of_string("no-store"))]
                                 [header_values_list(control, span_of_string("no-transform"))];
    header_edits_drop(edits, edits->count, "Cache-Control");
    header_edits_add(edits, HTTP_SET, "Cache-Control", span_of_string(policy));
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    stream->esi.template = BODY_CODING_NONE;
    if (!transform_may_apply(stream, response) ||
        !esi_is_template(&stream->route->esi, response, edits))
        return;
    stream->esi.template = (uint8_t)transform_coding_of(response, edits);
    if (stream->is_fragment)
        return;
    if (stream->esi.template != BODY_CODING_NONE) {
        describe_page(response, edits);
        return;
    }
    stats_add(&esi_counts_of(stream)->errors, 1);
    log_limited(&limit, LOG_WARNING, "ESI template not processed: its Content-Encoding is not gzip",
                LOG_STRING("route", stream->route->name),
                LOG_STRING("remedy", "turn off compression at the server, and purge the page"));
}

// In the order of struct esi_counts.
static const struct stats_family families[] = {
    {"weir_esi_pages_total", "Responses that were processed as ESI templates, without fragments.",
     STATS_COUNTER, 1, false},
    {"weir_esi_includes_total", "ESI includes in pages and fragments.", STATS_COUNTER, 1, true},
    {"weir_esi_errors_total",
     "ESI fragments that failed or exceeded a limit, and invalid ESI tags.", STATS_COUNTER, 1,
     true},
};

const struct filter filter_esi = {
    .service = &(const struct filter_service){.metrics = {METRIC_FAMILIES(families)}},
    .wants_route = wants_route,
    .upstream_headers = upstream_headers,
    .response_headers = response_headers,
};
