// Small parsers and searches that several rules use.
#include "dataplane/stream/cache/rules/rules_priv.h"
#include "dataplane/stream/http/path.h"

#define SECONDS_MAX (1U << 31)

struct span cache_text_cut(struct span *text, uint8_t separator)
{
    const uint8_t *end = text->size > 0 ? memchr(text->data, separator, text->size) : NULL;
    struct span first = span_of(text->data, end ? (size_t)(end - text->data) : text->size);
    *text = after(*text, first.size + 1);
    return first;
}

size_t cache_text_token_size(struct span text)
{
    size_t size = 0;
    for (; size < text.size; size++) {
        uint8_t byte = ascii_lower(text.data[size]);
        if ((byte < 'a' || byte > 'z') && (byte < '0' || byte > '9') && byte != '-' &&
            (byte == 0 || !strchr("!#$%&'*+.^_`|~", byte)))
            break;
    }
    return size;
}

bool cache_text_is_any(struct span text, const char *const *words)
{
    while (*words && !http_same(text, span_of_string(*words)))
        words++;
    return *words != NULL;
}

uint32_t cache_text_seconds(struct span text)
{
    uint64_t seconds = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return CACHE_UNSET;
        seconds = seconds * 10 + (uint64_t)(text.data[i] - '0');
        seconds = MIN(seconds, SECONDS_MAX);
    }
    return text.size > 0 ? (uint32_t)seconds : CACHE_UNSET;
}

bool cache_text_decodes_to(struct span sent, const char *pattern, bool wildcard)
{
    size_t at = 0;
    for (; *pattern; pattern++) {
        if (wildcard && *pattern == '*')
            return true;
        if (at == sent.size)
            return false;
        bool is_space = sent.data[at] == '+' && *pattern == ' ';
        if (http_decode_next(sent, &at) != (uint8_t)*pattern && !is_space)
            return false;
    }
    return at == sent.size;
}

bool cache_text_lists_header(char *const *patterns, uint32_t count, struct span name)
{
    for (uint32_t i = 0; i < count; i++) {
        if (cache_text_names_header(patterns[i], name))
            return true;
    }
    return false;
}

struct span cache_field_value(const struct http_message *message, enum http_field_id id)
{
    const struct http_field *field = http_find(message, id, NULL);
    return field ? http_value(message, field) : TEXT("");
}

struct span cache_field_named(const struct http_message *message, struct span name)
{
    const struct http_field *field = http_find_name(message, name, NULL);
    return field ? http_value(message, field) : TEXT("");
}

bool cache_text_names_header(const char *pattern, struct span name)
{
    struct span wanted = span_of(pattern, strcspn(pattern, "*"));
    if (pattern[wanted.size] == '*' && name.size > wanted.size)
        name.size = wanted.size;
    return http_same_variable(name, wanted);
}
