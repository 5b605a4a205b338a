#include "dataplane/stream/http/message.h"

#include <string.h>

#include "dataplane/stream/http/field_priv.h"
#include "dataplane/stream/http/scan_priv.h"
#include "dataplane/stream/http/text_priv.h"

#define DIGITS_MAX 18u // fit into 63 bits

void http_message_init(struct http_message *message, struct http_field *fields, uint16_t room)
{
    *message =
        (struct http_message){.bytes = (const uint8_t *)"", .fields = fields, .field_room = room};
}

static const struct http_field *first_after(const struct http_message *message,
                                            const struct http_field *before)
{
    return before ? before + 1 : message->fields;
}

const struct http_field *http_find(const struct http_message *message, enum http_field_id id,
                                   const struct http_field *before)
{
    if (!http_has(message, id))
        return NULL;
    const struct http_field *end = message->fields + message->field_count;
    for (const struct http_field *field = first_after(message, before); field < end; field++) {
        if (field->id == id)
            return field;
    }
    return NULL;
}

const struct http_field *http_find_name(const struct http_message *message, struct span name,
                                        const struct http_field *before)
{
    if (message->field_count == 0) // a local response has no array of fields
        return NULL;
    const struct http_field *end = message->fields + message->field_count;
    for (const struct http_field *field = first_after(message, before); field < end; field++) {
        if (http_same(http_name(message, field), name))
            return field;
    }
    return NULL;
}

struct span http_path(const struct http_message *message)
{
    if (message->path.size > 0)
        return http_part(message, message->path);
    // RFC 9112 section 3.2.4: of a URI without path and query, too.
    bool whole = message->method == HTTP_OPTIONS && message->query.at == 0;
    return span_of(whole ? "*" : "/", 1);
}

bool http_same(struct span a, struct span b)
{
    if (a.size != b.size)
        return false;
    for (size_t i = 0; i < a.size; i++) {
        if (a.data[i] != b.data[i] && ascii_lower(a.data[i]) != ascii_lower(b.data[i]))
            return false;
    }
    return true;
}

bool http_same_variable(struct span a, struct span b)
{
    if (a.size != b.size)
        return false;
    for (size_t i = 0; i < a.size; i++) {
        if (field_fold(a.data[i]) != field_fold(b.data[i]))
            return false;
    }
    return true;
}

bool http_name_matches(const char *pattern, struct span name)
{
    bool open_start = pattern[0] == '*';
    struct span text = span_of_string(pattern + open_start);
    bool open_end = text.size > 0 && text.data[text.size - 1] == '*';
    text.size -= open_end;
    for (size_t at = 0; at + text.size <= name.size && (open_start || at == 0); at++) {
        if ((open_end || at + text.size == name.size) &&
            http_same_variable(span_of(name.data + at, text.size), text))
            return true;
    }
    return false;
}

bool http_starts_with(struct span text, const char *prefix)
{
    size_t size = strlen(prefix);
    return text.size >= size && http_same(span_of(text.data, size), span_of(prefix, size));
}

// RFC 9110 section 7.8: protocol-name [ "/" protocol-version ]. "h2c" had drafts such as "h2c-14".
bool http_may_upgrade_to(struct span protocol)
{
    for (size_t i = 0; i < protocol.size; i++) {
        if (!scan_in_set(&scan_token, protocol.data[i]) && protocol.data[i] != '/')
            return false;
    }
    return !http_starts_with(protocol, "h2c") && !http_same(protocol, span_of("h2", 2)) &&
           !http_starts_with(protocol, "HTTP/");
}

bool http_names_upgrade(const struct http_message *message)
{
    struct http_elements list = {.message = message, .id = HTTP_UPGRADE};
    for (struct span protocol; http_elements_next(&list, &protocol);) {
        if (http_may_upgrade_to(protocol))
            return true;
    }
    return false;
}

bool http_number(struct span text, uint64_t *number)
{
    return (text.size < 2 || text.data[0] != '0') && span_parse_decimal(text, DIGITS_MAX, number);
}

// Where the element ends that `list` begins with: at a comma outside of quotes.
static size_t element_size(struct span list)
{
    bool quoted = false;
    for (size_t i = 0; i < list.size; i++) {
        if (list.data[i] == '"')
            quoted = !quoted;
        else if (quoted && list.data[i] == '\\')
            i++;
        else if (!quoted && list.data[i] == ',')
            return i;
    }
    return list.size;
}

bool http_list_next(struct span *list, struct span *element)
{
    while (list->size > 0) {
        size_t size = element_size(*list);
        *element = span_trim(span_of(list->data, size));
        *list = text_from(*list, size + 1);
        if (element->size > 0)
            return true;
    }
    return false;
}

bool http_pair_next(struct span *pairs, uint8_t separator, struct span *name, struct span *value)
{
    if (pairs->size == 0)
        return false;
    struct span pair = span_trim(span_cut(pairs, separator));
    const uint8_t *equals = pair.size > 0 ? memchr(pair.data, '=', pair.size) : NULL;
    size_t name_size = equals ? (size_t)(equals - pair.data) : pair.size;
    *name = span_trim(span_of(pair.data, name_size));
    *value = span_trim(text_from(pair, name_size + 1));
    return true;
}

bool http_cookie(const struct http_message *message, struct span name, struct span *value)
{
    const struct http_field *field = NULL;
    while ((field = http_find(message, HTTP_COOKIE, field))) {
        struct span pairs = http_value(message, field), other;
        while (http_pair_next(&pairs, ';', &other, value)) {
            if (span_equal(other, name))
                return true;
        }
    }
    return false;
}

bool http_elements_next(struct http_elements *list, struct span *element)
{
    while (!list->field || !http_list_next(&list->rest, element)) {
        list->field = list->name
                          ? http_find_name(list->message, span_of_string(list->name), list->field)
                          : http_find(list->message, list->id, list->field);
        if (!list->field)
            return false;
        list->rest = http_value(list->message, list->field);
    }
    return true;
}

bool http_field_lists(const struct http_message *message, enum http_field_id id, struct span member)
{
    struct http_elements list = {.message = message, .id = id};
    for (struct span element; http_elements_next(&list, &element);) {
        if (http_same(element, member))
            return true;
    }
    return false;
}

void http_remove_fields(struct http_message *message, uint64_t ids)
{
    uint16_t kept = 0;
    for (uint32_t i = 0; i < message->field_count; i++) {
        if (!(ids & HTTP_FIELD_BIT(message->fields[i].id)))
            message->fields[kept++] = message->fields[i];
    }
    message->field_count = kept;
    message->known &= ~ids;
    message->repeated &= ~ids;
}
