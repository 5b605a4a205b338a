// Turns a request's header into the variables of a FastCGI or uWSGI request. The header is first
// serialized as HTTP/1, so that edits and hop-by-hop fields are treated as in any other protocol.
#include <ctype.h>

#include "dataplane/stream/upstream/upstream_priv.h"

#define FIELDS_MAX 512U // the client's and those of all edits

struct pair {
    struct span name, value;
};

struct head_writer {
    struct cgi_request *out;
    const struct http_changes *changes;
    uint32_t param_count, field_count;
    struct span params[CONFIG_CGI_PARAMS_MAX]; // names
    struct pair fields[FIELDS_MAX];            // the name is emptied once a field is written
};

static struct pair split_pair(struct span text, char separator, size_t separator_size)
{
    const uint8_t *at = memchr(text.data, separator, text.size);
    CHECK(at);
    size_t size = (size_t)(at - text.data);
    return (struct pair){span_of(text.data, size),
                         span_of(at + separator_size, text.size - size - separator_size)};
}

static struct pair next_variable(struct span *block)
{
    struct pair entry = split_pair(*block, '\0', 1);
    *block = entry.value;
    return split_pair(entry.name, '=', 1);
}

static bool is_replaced(const struct head_writer *writer, struct span name)
{
    for (uint32_t i = 0; i < writer->param_count; i++) {
        if (span_equal(writer->params[i], name))
            return true;
    }
    return false;
}

static void put_variable(struct head_writer *writer, struct span name, struct span value)
{
    if (!is_replaced(writer, name))
        cgi_add(writer->out, name, value);
}

// `X_User` and `X.User` would reach an application as the variable of `X-User`, which the routes
// have not seen. Only an edit may set such a name.
static bool is_ambiguous(const struct head_writer *writer, struct span name)
{
    size_t plain = 0;
    while (plain < name.size && (isalnum(name.data[plain]) || name.data[plain] == '-'))
        plain++;
    for (size_t i = 0; plain < name.size && i < writer->changes->edit_count; i++) {
        if (span_equal(writer->changes->edits[i].name, name))
            return false;
    }
    return plain < name.size;
}

static bool has_name(const struct pair *field, struct span name)
{
    return field->name.size == name.size && http_same(field->name, name);
}

// RFC 3875 section 4.1.18: all fields of one name become a single variable.
static void put_field(struct head_writer *writer, struct pair *first)
{
    const struct pair *end = writer->fields + writer->field_count;
    uint8_t space[CGI_NAME_SIZE];
    struct span variable = cgi_variable_of_header(first->name, space);
    if (variable.size == 0 || is_replaced(writer, variable))
        return;
    size_t size = first->value.size;
    for (const struct pair *field = first + 1; field < end; field++)
        size += has_name(field, first->name) ? 2 + field->value.size : 0;
    uint8_t *out = cgi_reserve(writer->out, variable, size);
    if (!out)
        return;
    out = mempcpy(out, first->value.data, first->value.size);
    for (struct pair *field = first + 1; size > first->value.size && field < end; field++) {
        if (!has_name(field, first->name))
            continue;
        out = mempcpy(out, has_name(first, span_of_string("cookie")) ? "; " : ", ", 2);
        out = mempcpy(out, field->value.data, field->value.size);
        field->name.size = 0;
    }
}

static struct span find_value(const struct head_writer *writer, const char *name)
{
    for (uint32_t i = 0; i < writer->field_count; i++) {
        if (has_name(&writer->fields[i], span_of_string(name)))
            return writer->fields[i].value;
    }
    return span_of("", 0);
}

static void put_head(struct head_writer *writer, struct span head)
{
    struct span line = span_take_line(&head);
    put_variable(writer, span_of_string("REQUEST_METHOD"), split_pair(line, ' ', 1).name);
    while ((line = span_take_line(&head)).size > 0 && writer->field_count < FIELDS_MAX) {
        struct pair field = split_pair(line, ':', 2);
        if (!is_ambiguous(writer, field.name) && !has_name(&field, span_of_string("expect")))
            writer->fields[writer->field_count++] = field;
    }
    writer->out->too_large |= line.size > 0;
    put_variable(writer, span_of_string("CONTENT_LENGTH"), find_value(writer, "content-length"));
    put_variable(writer, span_of_string("CONTENT_TYPE"), find_value(writer, "content-type"));
    for (uint32_t i = 0; i < writer->field_count; i++) {
        if (writer->fields[i].name.size > 0)
            put_field(writer, &writer->fields[i]);
    }
}

enum error cgi_write_variables(const struct upstream *upstream, const struct http_changes *changes,
                               struct cgi_request *out)
{
    struct piece head;
    enum error error =
        http1_write_head(upstream->pool->scratch, upstream->request, changes, true, &head);
    if (error)
        return error;
    struct head_writer writer; // too large to zero for each request
    writer.out = out;
    writer.changes = changes;
    writer.param_count = writer.field_count = 0;
    for (struct span block = changes->cgi_params; block.size > 0;) {
        struct pair param = next_variable(&block);
        CHECK(writer.param_count < CONFIG_CGI_PARAMS_MAX);
        writer.params[writer.param_count++] = param.name;
        if (param.value.size > 0)
            cgi_add(out, param.name, param.value);
    }
    for (struct span block = changes->cgi_variables; block.size > 0;) {
        struct pair variable = next_variable(&block);
        put_variable(&writer, variable.name, variable.value);
    }
    put_head(&writer, piece_span(&head));
    piece_drop(upstream_buffers(upstream), &head);
    return out->too_large ? ERROR_FULL : ERROR_NONE;
}
