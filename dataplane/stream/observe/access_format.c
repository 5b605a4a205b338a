#include "dataplane/stream/observe/access_format.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define FIELD_NAME(field, name)                [field] = (name),
#define OPTIONAL_NAME(id, name, size, is_json) [ACCESS_FIELD_##id] = (name),
const char *const access_field_names[ACCESS_FIELDS] = {
    [ACCESS_FIELD_CLAIM] = ACCESS_CLAIM_PREFIX "NAME",
    ACCESS_FIELD_LIST(FIELD_NAME) ACCESS_OPTIONAL_LIST(OPTIONAL_NAME)};

__attribute__((format(printf, 3, 4))) static bool
refuse(struct access_format_fault *fault, const char *remedy, const char *message, ...)
{
    va_list arguments;
    va_start(arguments, message);
    vsnprintf(fault->message, sizeof(fault->message), message, arguments);
    va_end(arguments);
    snprintf(fault->remedy, sizeof(fault->remedy), "%s", remedy);
    return false;
}

static bool refuse_name(struct access_format_fault *fault, const char *name, size_t size)
{
    char remedy[sizeof(fault->remedy)] = "the fields are ";
    for (uint32_t i = 0; i < ACCESS_FIELDS; i++) {
        size_t used = strlen(remedy);
        snprintf(remedy + used, sizeof(remedy) - used, "%s%s", i ? ", " : "",
                 access_field_names[i]);
    }
    return refuse(fault, remedy, "unknown field `%.*s`", (int)size, name);
}

// The field before a text ends by its first byte that is no letter or digit. Quotes, which are
// escaped everywhere, are not all that separates it from the next. False: nothing ends it.
static bool end_field(struct access_format *format, const struct access_part *part)
{
    bool ends = false;
    for (uint32_t i = 0; i < part->size; i++) {
        char byte = format->text[part->at + i];
        if (isalnum((uint8_t)byte))
            continue;
        ends = true;
        if (byte == '"')
            continue;
        format->ends[(uint8_t)byte] = true;
        break;
    }
    return ends;
}

static uint32_t find_field(const char *name, size_t size)
{
    uint32_t field = 0;
    while (field < ACCESS_FIELDS && (strlen(access_field_names[field]) != size ||
                                     memcmp(access_field_names[field], name, size) != 0))
        field++;
    return field;
}

static bool has_field(const struct access_format *format, uint32_t field)
{
    uint32_t i = 0;
    while (i < format->part_count && format->parts[i].field != field)
        i++;
    return i < format->part_count;
}

static bool add_claim(const char *name, size_t size, struct access_format *format,
                      struct access_format_fault *fault)
{
    if (size == 0 || size > ACCESS_CLAIM_NAME_MAX || memchr(name, '{', size))
        return refuse(fault, "write `{claim:NAME}`", "the name of a claim must have 1 to %u bytes",
                      ACCESS_CLAIM_NAME_MAX);
    if (format->claim_count == ACCESS_CLAIMS_MAX)
        return refuse(fault, "remove some", "the format has more than %u claims",
                      ACCESS_CLAIMS_MAX);
    format->parts[format->part_count].claim = (uint8_t)format->claim_count;
    memcpy(format->claims[format->claim_count++], name, size);
    return true;
}

// A field's name begins at `text`, behind the brace.
static bool add_field(const char *text, size_t size, struct access_format *format,
                      struct access_format_fault *fault)
{
    struct access_part *part = &format->parts[format->part_count];
    uint32_t field = find_field(text, size);
    if (text[size] == '\0')
        return refuse(fault, "write `{{` for a literal brace", "unclosed `{`");
    if (strncmp(text, ACCESS_CLAIM_PREFIX, strlen(ACCESS_CLAIM_PREFIX)) == 0) {
        field = ACCESS_FIELD_CLAIM;
        if (!add_claim(text + strlen(ACCESS_CLAIM_PREFIX), size - strlen(ACCESS_CLAIM_PREFIX),
                       format, fault))
            return false;
    } else if (field == ACCESS_FIELDS) {
        return refuse_name(fault, text, size);
    } else if (has_field(format, field)) {
        return refuse(fault, "use each field once", "duplicate field `%s`",
                      access_field_names[field]);
    }
    if (format->part_count > 0 && !end_field(format, part))
        return refuse(fault, "put a space or punctuation before it",
                      "no separator before field `%s`", access_field_names[field]);
    part->field = (uint8_t)field;
    format->part_count++;
    return true;
}

static bool is_quoted(const struct access_format *format, uint32_t index)
{
    const struct access_part *before = &format->parts[index], *behind = before + 1;
    return before->size > 0 && behind->size > 0 &&
           format->text[before->at + before->size - 1] == '"' && format->text[behind->at] == '"';
}

static bool read_parts(const char *text, struct access_format *format,
                       struct access_format_fault *fault)
{
    uint16_t used = 0;
    for (const char *at = text; *at; at++) {
        bool twice = at[0] == at[1]; // stands for itself
        if (*at == '{' && !twice) {
            size_t size = strcspn(++at, "}");
            if (!add_field(at, size, format, fault))
                return false;
            at += size;
            format->parts[format->part_count].at = used;
            continue;
        }
        if (*at == '}' && !twice)
            return refuse(fault, "write `}}` for a literal brace", "unmatched `}`");
        at += *at == '{' || *at == '}';
        format->text[used++] = *at;
        format->parts[format->part_count].size++;
    }
    return true;
}

bool access_format_compile(const char *text, struct access_format *format,
                           struct access_format_fault *fault)
{
    *format = (struct access_format){.style = ACCESS_STYLE_JSON};
    if (strcmp(text, "json") == 0)
        return true;
    format->style = strcmp(text, "common") == 0 ? ACCESS_STYLE_COMMON : ACCESS_STYLE_OWN;
    if (format->style == ACCESS_STYLE_COMMON)
        return true;
    if (strlen(text) > ACCESS_FORMAT_MAX || strchr(text, '\n'))
        return refuse(fault, "write it on one line", "the format contains a line break");
    if (!read_parts(text, format, fault))
        return false;
    if (format->part_count == 0)
        return refuse(fault, "write `json`, `common`, or fields as in \"{client} {status}\"",
                      "the format has no field");
    struct access_part *last = &format->parts[format->part_count];
    last->field = ACCESS_FIELDS;
    end_field(format, last);
    for (uint32_t i = 0; i < format->part_count; i++)
        format->parts[i].quoted = is_quoted(format, i);
    format->part_count++;
    return true;
}
