// Turns a request into the variables that rules read.
#include <ctype.h>
#include <stdlib.h>

#include "dataplane/stream/filter/waf/engine/inspect_priv.h"

#define VALUES_MAX      250000U
#define VALUE_BYTES_MAX (32U << 20) // names and values, without the contents of files
// A worker leaves a larger request to a helper thread, before it spends time on the rules.
#define QUICK_VALUES_MAX 200U
#define QUICK_BYTES_MAX  (16U << 10)
#define QUICK_BODY_MAX   (64U << 10)
// What a helper thread may spend in addition, for each value and each of its bytes.
#define VALUE_WORK 50000
#define BYTE_WORK  1000

// The parsers must return in order, so their fields are collected first and added afterwards.
struct field {
    struct field *next;
    enum waf_field kind;
    struct span name, value;
};

struct fields {
    struct run *run;
    struct field *first, **end;
};

static uint8_t *allocate(void *context, size_t size)
{
    return region_allocate(&((struct fields *)context)->run->scratch->region, size);
}

static bool count_value(struct run *run, size_t size)
{
    bool is_quick = run->effort == WAF_QUICK;
    run->value_bytes += size;
    if (!is_quick)
        run->work += VALUE_WORK + (BYTE_WORK * (int64_t)size);
    return ++run->value_count <= (is_quick ? QUICK_VALUES_MAX : VALUES_MAX) &&
           run->value_bytes <= (is_quick ? QUICK_BYTES_MAX : VALUE_BYTES_MAX);
}

static bool collect(void *context, enum waf_field kind, struct span name, struct span value)
{
    struct fields *fields = context;
    struct field *field = region_allocate(&fields->run->scratch->region, sizeof(*field));
    if (!field)
        return false;
    *field = (struct field){NULL, kind, name, value};
    *fields->end = field;
    fields->end = &field->next;
    return count_value(fields->run, name.size + (kind == WAF_FIELD_FILE_CONTENT ? 0 : value.size));
}

static struct waf_sink sink_of(struct run *run, struct fields *fields)
{
    *fields = (struct fields){.run = run, .end = &fields->first};
    return (struct waf_sink){fields, allocate, collect, run->effort == WAF_FULL};
}

static struct text *add(struct run *run, enum variable variable, struct span key, struct span bytes)
{
    return run_add(run, variable, key, text_create(run, bytes))->text;
}

static void set_number(struct run *run, enum variable variable, uint64_t number)
{
    run_set(run, variable, run_format(run, (int64_t)number));
}

static void add_field(struct run *run, const struct field *field, bool of_body)
{
    struct span name = field->name, value = field->value;
    switch (field->kind) {
    case WAF_FIELD_ARGUMENT:
        run_add(run, of_body ? VAR_ARGS_POST : VAR_ARGS_GET, name, add(run, VAR_ARGS, name, value));
        run_add(run, of_body ? VAR_ARGS_POST_NAMES : VAR_ARGS_GET_NAMES, name,
                add(run, VAR_ARGS_NAMES, name, name));
        run->argument_bytes += name.size + value.size;
        return;
    case WAF_FIELD_COOKIE:
        add(run, VAR_REQUEST_COOKIES, name, value);
        add(run, VAR_REQUEST_COOKIES_NAMES, name, name);
        return;
    case WAF_FIELD_FILE:
        add(run, VAR_FILES, name, value);
        add(run, VAR_FILES_NAMES, name, name);
        return;
    case WAF_FIELD_FILE_CONTENT:
        add(run, VAR_FILES_SIZES, name, run_format(run, (int64_t)value.size));
        run->file_bytes += value.size;
        return;
    case WAF_FIELD_PART_HEADER:
        add(run, VAR_MULTIPART_PART_HEADERS, name, value);
        return;
    case WAF_FIELD_XML_TEXT:
    case WAF_FIELD_XML_ATTRIBUTE:
        add(run, VAR_XML, span_of_string(field->kind == WAF_FIELD_XML_TEXT ? "/*" : "//@*"), value);
        return;
    }
}

static void add_fields(const struct fields *fields, struct waf_parse_result result, bool of_body)
{
    struct run *run = fields->run;
    if (result.status == WAF_PARSE_LIMIT)
        run_stop(run, result.message);
    for (const struct field *field = fields->first; field; field = field->next)
        add_field(run, field, of_body);
    set_number(run, VAR_ARGS_COMBINED_SIZE, run->argument_bytes);
    if (result.flags & WAF_URLENCODED_ERROR)
        set_number(run, VAR_URLENCODED_ERROR, 1);
}

// Unlike t:urlDecode, this leaves a plus sign as it is.
static struct span decode_percent(struct run *run, struct span text)
{
    uint8_t *out = run_allocate(run, text.size);
    size_t size = 0;
    for (size_t at = 0; at < text.size; at++) {
        const uint8_t *next = text.data + at;
        bool is_escape =
            next[0] == '%' && at + 2 < text.size && isxdigit(next[1]) && isxdigit(next[2]);
        out[size++] = is_escape
                          ? (uint8_t)strtoul((char[]){(char)next[1], (char)next[2], 0}, NULL, 16)
                          : next[0];
        at += is_escape ? 2 : 0;
    }
    return span_of(out, size);
}

static void read_target(struct run *run)
{
    const struct waf_request *request = run->request;
    const struct span line[] = {request->method, span_of(" ", 1), request->target, span_of(" ", 1),
                                request->protocol};
    struct span query = request->target, path = decode_percent(run, span_cut(&query, '?'));
    size_t base = path.size;
    while (base > 0 && path.data[base - 1] != '/' && path.data[base - 1] != '\\')
        base--;
    run_set(run, VAR_REQUEST_LINE, run_join(run, line, COUNT_OF(line)));
    run_set(run, VAR_REQUEST_METHOD, request->method);
    run_set(run, VAR_REQUEST_PROTOCOL, request->protocol);
    run_set(run, VAR_REQUEST_URI_RAW, request->target);
    run_set(run, VAR_REQUEST_URI, decode_percent(run, request->target));
    run_set(run, VAR_REQUEST_FILENAME, path);
    run_set(run, VAR_PATH_INFO, path);
    run_set(run, VAR_REQUEST_BASENAME, span_of(path.data + base, path.size - base));
    run_set(run, VAR_QUERY_STRING, query);
    set_number(run, VAR_URLENCODED_ERROR, 0);
    struct fields fields;
    const struct waf_sink sink = sink_of(run, &fields);
    add_fields(&fields, waf_parse_query(query, &sink), false);
}

static struct span find_header(const struct waf_request *request, const char *name)
{
    for (uint32_t i = 0; i < request->header_count; i++) {
        if (same_name(request->headers[i].name, span_of_string(name)))
            return request->headers[i].value;
    }
    return span_of("", 0);
}

void run_set_body_type(struct run *run, enum waf_body_type type)
{
    static const char *const names[] = {"", "URLENCODED", "MULTIPART", "JSON", "XML"};
    run->body_type = type;
    run_set(run, VAR_REQBODY_PROCESSOR, span_of_string(names[type]));
}

void run_read_head(struct run *run)
{
    const struct waf_request *request = run->request;
    if (run->effort == WAF_QUICK && request->body.size > QUICK_BODY_MAX)
        run_stop(run, NULL);
    read_target(run);
    for (uint32_t i = 0; i < request->header_count; i++) {
        const struct waf_header *header = &request->headers[i];
        add(run, VAR_REQUEST_HEADERS, header->name, header->value);
        add(run, VAR_REQUEST_HEADERS_NAMES, header->name, header->name);
        if (same_name(header->name, span_of_string("cookie"))) {
            struct fields fields;
            const struct waf_sink sink = sink_of(run, &fields);
            add_fields(&fields, waf_parse_cookies(header->value, &sink), false);
        }
    }
    struct span host = find_header(request, "host");
    run_set(run, VAR_SERVER_NAME, span_cut(&host, ':'));
    run_set(run, VAR_REMOTE_ADDR, request->client_address);
    run_set(run, VAR_SERVER_ADDR, request->server_address);
    set_number(run, VAR_REMOTE_PORT, request->client_port);
    set_number(run, VAR_SERVER_PORT, request->server_port);
    set_number(run, VAR_UNIQUE_ID, request->random >> 1);
    run_set_body_type(run, waf_body_type_of(find_header(request, "content-type")));
}

// An upload can have gigabytes, and its files are not inspected unless a rule asks for its bytes.
static void read_raw_body(struct run *run, const struct waf_body *body)
{
    struct span bytes = body->bytes, length = find_header(run->request, "content-length");
    bool is_cut = body->truncated && bytes.size > 0;
    run->is_length_cut = is_cut && length.size == 0;
    set_number(run, VAR_REQUEST_BODY_LENGTH,
               is_cut && length.size > 0 ? (uint64_t)run_parse_number(length) : bytes.size);
    if (body->type == WAF_BODY_MULTIPART && !run->rules->reads_raw_body)
        return;
    if (body->type == WAF_BODY_MULTIPART && bytes.size > run->request->raw_bytes_max)
        bytes.size = run->request->raw_bytes_max;
    run->is_raw_body_cut = is_cut || bytes.size < body->bytes.size;
    if (bytes.size == 0)
        return;
    if (!count_value(run, bytes.size))
        run_stop(run, "the body is too large");
    run_set(run, VAR_REQUEST_BODY, bytes);
}

// The Core Rule Set takes a line break in a raw body for request smuggling. Valid JSON and XML have
// them for indentation, and those in their values reach the rules through ARGS and XML.
static void set_core_body(struct run *run)
{
    const struct value *raw = run->collections[VAR_REQUEST_BODY].first;
    if (!raw || run->body_type == WAF_BODY_MULTIPART)
        return;
    run->core_body = run->collections[VAR_REQUEST_BODY];
    struct span bytes = raw->text->bytes;
    if (run->body_error || (run->body_type != WAF_BODY_JSON && run->body_type != WAF_BODY_XML) ||
        !memchr(bytes.data, '\n', bytes.size))
        return;
    uint8_t *line = run_allocate(run, bytes.size);
    for (size_t i = 0; i < bytes.size; i++)
        line[i] = bytes.data[i] == '\n' || bytes.data[i] == '\r' ? ' ' : bytes.data[i];
    struct value *value = run_allocate(run, sizeof(*value));
    *value = (struct value){.key = raw->key, .text = text_create(run, span_of(line, bytes.size))};
    run->core_body = (struct collection){value, value, 1};
}

void run_read_body(struct run *run)
{
    const struct waf_request *request = run->request;
    const struct waf_body body = {run->body_type, find_header(request, "content-type"),
                                  run->reads_body ? request->body : span_of("", 0),
                                  request->body_state == WAF_BODY_PARTIAL};
    struct fields fields;
    read_raw_body(run, &body);
    // The caller knows only the parser that Content-Type selects.
    if (body.truncated && body.bytes.size > 0 && run->mode == ENGINE_ON &&
        body.type != waf_body_type_of(body.content_type))
        run->result->lacked_body = true;
    const struct waf_sink sink = sink_of(run, &fields);
    struct waf_parse_result result = waf_parse_body(&body, &sink);
    add_fields(&fields, result, true);
    run->body_error = result.message;
    set_core_body(run);
    set_number(run, VAR_REQBODY_ERROR, result.status != WAF_PARSE_OK);
    run_set(run, VAR_REQBODY_ERROR_MSG, span_of_string(result.message));
    if (body.type != WAF_BODY_MULTIPART)
        return;
    set_number(run, VAR_FILES_COMBINED_SIZE, run->file_bytes);
    set_number(run, VAR_MULTIPART_STRICT_ERROR, (result.flags & WAF_MULTIPART_STRICT_ERROR) != 0);
    // These variables have the order of enum waf_parse_flag.
    for (enum variable flag = VAR_MULTIPART_BOUNDARY_QUOTED; flag <= VAR_MULTIPART_INVALID_QUOTING;
         flag++)
        set_number(run, flag, result.flags >> (flag - VAR_URLENCODED_ERROR) & 1);
}
