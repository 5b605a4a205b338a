// Field sections in both directions. The sections of several streams can arrive interleaved, so a
// stream holds references to its fields until the last one. nghttp3 checks the rules that
// field_block_add() relies on.
#include "base/bytes/span_text.h"
#include "dataplane/stream/http3/http3_priv.h"

#define FIELDS_FIRST 24U
// With cookies in crumbs, a request has more fields than it has lines in HTTP/1.1.
#define FIELDS_IN_MAX 1024U

struct received_field {
    nghttp3_rcbuf *name, *value;
    bool never_indexed;
};

static struct span span_of_rcbuf(const nghttp3_rcbuf *rcbuf)
{
    nghttp3_vec vector = nghttp3_rcbuf_get_buf(rcbuf);
    return span_of(vector.base, vector.len);
}

static uint32_t field_count(const struct http3_stream *stream)
{
    return stream->fields.buffer ? stream->fields.size / (uint32_t)sizeof(struct received_field)
                                 : 0;
}

static const struct received_field *field_at(const struct http3_stream *stream, uint32_t index)
{
    return (const struct received_field *)(const void *)stream->fields.buffer->data + index;
}

static bool keep_field(struct http3_stream *stream, const struct received_field *field)
{
    struct buffers *buffers = stream->session->worker->buffers;
    if (!stream->fields.buffer)
        stream->fields =
            (struct piece){.buffer = buffer_create(buffers, FIELDS_FIRST * sizeof(*field))};
    if (!stream->fields.buffer ||
        !piece_append(buffers, &stream->fields, span_of(field, sizeof(*field))))
        return false;
    nghttp3_rcbuf_incref(field->name);
    nghttp3_rcbuf_incref(field->value);
    return true;
}

static bool is_too_large(const struct http3_stream *stream)
{
    return field_count(stream) == FIELDS_IN_MAX ||
           stream->field_bytes > stream->session->endpoint->options.max_header_bytes;
}

bool headers_add(struct http3_stream *stream, nghttp3_rcbuf *name, nghttp3_rcbuf *value,
                 uint8_t flags)
{
    const struct received_field field = {name, value, flags & NGHTTP3_NV_FLAG_NEVER_INDEX};
    stream->lost_fields |= is_too_large(stream);
    if (!stream->lost_fields && !stream->released && !keep_field(stream, &field))
        quic_stream_fail(stream, REFUSAL_NO_MEMORY, NGHTTP3_H3_INTERNAL_ERROR);
    bool is_crumb = span_equal(span_of_rcbuf(name), span_of_string("cookie"));
    stream->field_bytes += field_text_size(span_of_rcbuf(name), span_of_rcbuf(value), is_crumb);
    return stream->field_bytes <= FIELD_BLOCK_ABANDON_BYTES;
}

void headers_drop(struct http3_stream *stream)
{
    for (uint32_t i = 0; i < field_count(stream); i++) {
        nghttp3_rcbuf_decref(field_at(stream, i)->name);
        nghttp3_rcbuf_decref(field_at(stream, i)->value);
    }
    piece_drop(stream->session->worker->buffers, &stream->fields);
    stream->field_bytes = 0;
    stream->lost_fields = false;
}

static bool write_section(struct http3_stream *stream, enum field_section section,
                          struct field_head *head)
{
    struct http3_worker *worker = stream->session->worker;
    struct field_block *block = &worker->block;
    field_block_init(block, stream->session->endpoint->options.max_header_bytes, true);
    for (uint32_t i = 0; i < field_count(stream); i++) {
        const struct received_field *field = field_at(stream, i);
        field_block_add(block, span_of_rcbuf(field->name), span_of_rcbuf(field->value),
                        field->never_indexed);
    }
    if (!block->fault &&
        field_count(stream) != stream->counter.lines[section == FIELD_SECTION_TRAILERS])
        block->fault = stream->lost_fields ? HTTP_FAULT_HEAD_LARGE : HTTP_FAULT_CHARACTER;
    return field_block_write(block, section, worker->buffers, head);
}

static void end_section(struct http3_stream *stream, enum field_section section)
{
    struct field_head head;
    struct field_trailers trailers;
    if (!write_section(stream, section, &head)) {
        quic_stream_fail(stream, REFUSAL_NO_MEMORY, NGHTTP3_H3_INTERNAL_ERROR);
    } else if (section == FIELD_SECTION_REQUEST) {
        stream->head = head;
        stream->has_head = true;
        quic_stream_make_ready(stream);
    } else {
        stream->trailers = head.text;
        if (head.fault || !field_parse_trailers(piece_span(&head.text), true, &trailers))
            quic_stream_fail(stream, REFUSAL_HTTP3_PROTOCOL, NGHTTP3_H3_MESSAGE_ERROR);
    }
}

void headers_end(struct http3_stream *stream, enum field_section section)
{
    if (!stream->released && !stream->resetting)
        end_section(stream, section);
    headers_drop(stream);
}

// Appends the fields of some lines to the worker's. Returns their new number, or SIZE_MAX if there
// are too many. nghttp3 puts the names in lower case.
static size_t add_lines(struct http3_worker *worker, size_t count, struct span lines,
                        uint64_t never_indexed)
{
    while (lines.size > 2) { // an empty line may end them
        if (count >= FIELDS_OUT_MAX)
            return SIZE_MAX;
        struct span name = lines_take_until(&lines, ':');
        struct span value = lines_take_value(&lines);
        bool is_secret = never_indexed && (never_indexed & field_name_bit(name));
        worker->fields[count++] = (nghttp3_nv){name.data, value.data, name.size, value.size,
                                               is_secret ? NGHTTP3_NV_FLAG_NEVER_INDEX : 0};
    }
    return count;
}

enum error http3_send_response(struct http3_stream *stream, const struct field_response *response)
{
    static const nghttp3_data_reader body = {quic_stream_offer_body};
    struct http3_session *session = stream->session;
    struct http3_worker *worker = session->worker;
    bool is_final = response->status >= 200;
    // Interim responses must not pile up for a client that does not read.
    if (stream->closed || stream->resetting ||
        (!is_final && ngtcp2_conn_get_max_stream_data_left(session->quic, stream->id) == 0))
        return ERROR_NONE;
    uint8_t digits[5];
    struct span status = span_format_decimal(digits + sizeof(digits), response->status);
    worker->fields[0] = (nghttp3_nv){(const uint8_t *)":status", status.data, 7, status.size, 0};
    size_t count = 1;
    for (uint32_t i = 0; i < response->part_count; i++)
        count = add_lines(worker, count, response->parts[i], response->never_indexed);
    if (count == SIZE_MAX)
        return ERROR_FULL;
    if (is_final ? nghttp3_conn_submit_response(session->http, stream->id, worker->fields, count,
                                                response->has_body ? &body : NULL)
                 : nghttp3_conn_submit_info(session->http, stream->id, worker->fields, count))
        return ERROR_NO_MEMORY;
    stream->local_end = is_final && !response->has_body;
    session->reset_tokens += is_final && session->reset_tokens < RESET_TOKENS_MAX;
    session_schedule(session);
    return ERROR_NONE;
}

bool headers_submit_trailers(struct http3_stream *stream, const struct http_message *trailers)
{
    struct http3_worker *worker = stream->session->worker;
    size_t size;
    if (http_write_trailers(trailers, worker->text, sizeof(worker->text), &size))
        return false;
    size_t count = add_lines(worker, 0, span_of(worker->text, size), 0);
    stream->has_trailers = count > 0;
    return count == 0 ||
           (count != SIZE_MAX && nghttp3_conn_submit_trailers(stream->session->http, stream->id,
                                                              worker->fields, count) == 0);
}
