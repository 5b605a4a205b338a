#include "dataplane/stream/route/escape.h"

#include <stdio.h>

#include "dataplane/stream/http/path.h"

static void put_escape(struct byte_writer *out, uint8_t byte)
{
    uint8_t escape[3];
    append_percent(escape, byte);
    bytes_put(out, span_of(escape, sizeof(escape)));
}

// RFC 9110 sections 5.5 and 5.6.4, RFC 6265 section 4.1.1.
static void put_in_header(struct byte_writer *out, struct span value, enum template_context context)
{
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (context == CONTEXT_QUOTED && ascii_is_one_of(byte, "\"\\"))
            bytes_put_u8(out, '\\');
        if ((byte < ' ' && (byte != '\t' || context != CONTEXT_HEADER)) || byte == 0x7f ||
            (context == CONTEXT_SET_COOKIE && ascii_is_one_of(byte, ";,\" \\")))
            put_escape(out, byte);
        else
            bytes_put_u8(out, byte);
    }
}

// The result is safe in text and between quotes of any kind.
static void put_in_document(struct byte_writer *out, struct span value,
                            enum template_context context)
{
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        char escape[8];
        if (byte >= ' ' && !ascii_is_one_of(byte, "\"&'<>\\`{")) {
            bytes_put_u8(out, byte);
            continue;
        }
        snprintf(escape, sizeof(escape), context == CONTEXT_JSON ? "\\u%04x" : "&#%u;", byte);
        bytes_put_string(out, escape);
    }
}

static void put_in_host(struct byte_writer *out, struct span value, enum template_context context)
{
    out->failed |= value.size == 0;
    for (size_t i = 0; i < value.size; i++)
        out->failed |= !http_is_unreserved(value.data[i]) &&
                       !(context == CONTEXT_HOST && ascii_is_one_of(value.data[i], ":[]%"));
    bytes_put(out, value);
}

// Returns true if a byte other than `%` needs no escape.
static bool is_plain_in_url(uint8_t byte, enum value_form form, enum template_context context)
{
    if (http_is_unreserved(byte))
        return true;
    if (byte <= ' ' || byte >= 0x7f || byte == '#')
        return false;
    if (context == CONTEXT_PARAMETER && form == FORM_QUERY)
        return true;
    if (context == CONTEXT_PARAMETER || context == CONTEXT_QUERY)
        return ascii_is_one_of(byte, "/:@,") || (byte == '+' && form == FORM_QUERY);
    if (byte == ':')
        return context != CONTEXT_URL_START;
    // Browsers read a backslash as a slash.
    return form == FORM_PATH && !ascii_is_one_of(byte, "?\\");
}

static void put_in_url(struct byte_writer *out, struct span value, enum value_form form,
                       enum template_context context)
{
    bool in_query = context == CONTEXT_PARAMETER || context == CONTEXT_QUERY;
    for (size_t at = 0; at < value.size;) {
        size_t begin = at;
        uint8_t byte = form == FORM_TEXT ? value.data[at++] : http_decode_next(value, &at);
        if (at > begin + 1)
            bytes_put(out, span_of(value.data + begin, at - begin));
        else if (byte == '+' && form == FORM_QUERY && !in_query)
            put_escape(out, ' ');
        else if (byte == '%' || !is_plain_in_url(byte, form, context))
            put_escape(out, byte);
        else
            bytes_put_u8(out, byte);
        if (byte == '/' && form == FORM_PATH && at == begin + 1 && context == CONTEXT_URL_START)
            context = CONTEXT_PATH;
    }
}

void escape_value(struct byte_writer *out, struct span value, enum value_form form,
                  enum template_context context)
{
    switch (context) {
    case CONTEXT_HEADER:
    case CONTEXT_QUOTED:
    case CONTEXT_SET_COOKIE:
        put_in_header(out, value, context);
        break;
    case CONTEXT_TEXT:
        bytes_put(out, value);
        break;
    case CONTEXT_MARKUP:
    case CONTEXT_JSON:
        put_in_document(out, value, context);
        break;
    case CONTEXT_HOST:
    case CONTEXT_LABEL:
        put_in_host(out, value, context);
        break;
    case CONTEXT_PATH_START:
        if (value.size == 0 || value.data[0] != '/' || form != FORM_PATH)
            bytes_put_u8(out, '/');
        put_in_url(out, value, form, CONTEXT_PATH);
        break;
    case CONTEXT_URL_START:
    case CONTEXT_PATH:
    case CONTEXT_PARAMETER:
    case CONTEXT_QUERY:
        put_in_url(out, value, form, context);
        break;
    }
}
