#include "dataplane/stream/filter/header_values.h"

#include "base/bytes/byte_writer.h"

#define DIRECTIVES_SIZE_MAX 256U

struct header_values header_values_of(const struct http_message *message,
                                      const struct header_edits *edits, enum http_field_id id)
{
    struct header_values values = {.message = message, .edits = edits, .id = id};
    values.field = http_has(message, id) ? http_find(message, id, NULL) : NULL;
    for (uint32_t i = 0; values.field && edits && i < edits->count; i++) {
        if (edits->items[i].kind != HTTP_ADD && http_field_id(edits->items[i].name) == id)
            values.field = NULL;
    }
    return values;
}

// Returns an empty span after the last value.
static struct span next_value(struct header_values *values)
{
    while (values->field) {
        struct span value = http_value(values->message, values->field);
        values->field = http_find(values->message, values->id, values->field);
        if (value.size > 0)
            return value;
    }
    while (values->edits && values->edit < values->edits->count) {
        const struct http_edit *edit = &values->edits->items[values->edit++];
        if (edit->kind != HTTP_REMOVE && edit->value.size > 0 &&
            http_field_id(edit->name) == values->id)
            return edit->value;
    }
    return span_of("", 0);
}

struct span header_first_value(const struct http_message *message, const struct header_edits *edits,
                               enum http_field_id id)
{
    struct header_values values = header_values_of(message, edits, id);
    return next_value(&values);
}

bool header_values_list(struct header_values values, struct span member)
{
    struct span list, element;
    while ((list = next_value(&values)).size > 0) {
        while (http_list_next(&list, &element)) {
            if (http_same(element, member))
                return true;
        }
    }
    return false;
}

void header_edits_remove(struct header_edits *edits, const struct http_message *message,
                         const char *name)
{
    header_edits_drop(edits, edits->count, name);
    if (http_find_name(message, span_of_string(name), NULL))
        header_edits_add(edits, HTTP_REMOVE, name, span_of("", 0));
}

void header_edits_make_private(struct header_edits *edits, const struct http_message *response)
{
    // These take precedence over Cache-Control in some caches.
    static const char *const targeted[] = {"CDN-Cache-Control", "Cloudflare-CDN-Cache-Control",
                                           "Surrogate-Control", "X-Accel-Expires"};
    struct byte_writer out =
        byte_writer_of(header_edits_reserve(edits, DIRECTIVES_SIZE_MAX), DIRECTIVES_SIZE_MAX);
    struct header_values values = header_values_of(response, edits, HTTP_CACHE_CONTROL);
    bytes_put_string(&out, "private");
    for (struct span list, directive; (list = next_value(&values)).size > 0;) {
        while (http_list_next(&list, &directive)) {
            if (http_starts_with(directive, "public") || http_starts_with(directive, "private") ||
                http_starts_with(directive, "s-maxage"))
                continue;
            bytes_put_string(&out, ", ");
            bytes_put(&out, directive);
        }
    }
    header_edits_drop(edits, edits->count, "Cache-Control");
    header_edits_add(edits, HTTP_SET, "Cache-Control",
                     out.failed ? span_of_string("private, no-store") : bytes_written(&out));
    for (size_t i = 0; i < COUNT_OF(targeted); i++)
        header_edits_remove(edits, response, targeted[i]);
}
