// Collects the fields of a received header block. request.c or response.c checks the rules that
// field_block_add() relies on.
#include <stdlib.h>

#include "dataplane/stream/http2/http2_priv.h"

struct http2_assembly {
    struct http2_stream *stream;
    struct response_facts facts;
    uint64_t began_ns;
    struct field_block block; // last
};

bool assembly_begin(struct http2_stream *stream)
{
    struct http2_session *session = stream->session;
    struct http2_worker *worker = session->worker;
    assembly_end(session, 0);
    struct http2_assembly *self =
        worker->spare_assembly ? worker->spare_assembly : malloc(sizeof(*self));
    if (!self)
        return false;
    worker->spare_assembly = NULL;
    memset(self, 0, offsetof(struct http2_assembly, block));
    field_block_init(&self->block, session->options.max_header_bytes, session->options.server);
    self->stream = stream;
    self->began_ns = transport_now_ns(worker->transport);
    session->assembly = self;
    return true;
}

void assembly_end(struct http2_session *session, int32_t stream_id)
{
    struct http2_assembly *self = session->assembly;
    if (!self || (stream_id != 0 && stream_id != self->stream->id))
        return;
    if (session->worker->spare_assembly)
        free(self);
    else
        session->worker->spare_assembly = self;
    session->assembly = NULL;
}

bool assembly_is_late(const struct http2_session *session, uint64_t now_ns)
{
    uint64_t timeout_ns = session->options.header_timeout_ns;
    return session->assembly && timeout_ns && now_ns - session->assembly->began_ns >= timeout_ns;
}

// gRPC libraries leave a space at either end of `grpc-message`, which section 8.2.1 forbids.
// Clients decode the value, so they get the same text from "%20". The value ends the last line.
static void escape_outer_spaces(struct field_block *self, size_t value_size)
{
    uint8_t *end = self->lines + self->lines_size - 2, *value = end - value_size;
    if (value_size == 0 || sizeof(self->lines) - self->size < 4)
        return;
    static const uint8_t escape[] = {'%', '2', '0'};
    if (end[-1] == ' ')
        end = mempcpy(end - 1, escape, sizeof(escape));
    if (value[0] == ' ') {
        memmove(value + 2, value, (size_t)(end - value));
        memcpy(value, escape, sizeof(escape));
        end += 2;
    }
    uint32_t size = (uint32_t)((uint8_t *)mempcpy(end, "\r\n", 2) - self->lines);
    self->size += size - self->lines_size;
    self->lines_size = size;
}

// Control characters become spaces, as in the response of an HTTP/1.1 server.
static void blank_controls(struct http2_assembly *self, struct span value)
{
    if (!field_value_has_control(value))
        return;
    self->facts.malformed |= !field_value_is_one_line(value);
    uint8_t *end = self->block.lines + self->block.lines_size - 2;
    for (uint8_t *at = end - value.size; at < end; at++) {
        if ((*at < ' ' && *at != '\t') || *at == 0x7f)
            *at = ' ';
    }
}

static void add_response_field(struct http2_assembly *self, struct span name, struct span value,
                               bool never_indexed)
{
    if (!response_check_field(&self->facts, self->stream->has_final, name, &value)) {
        self->block.size += (uint32_t)(name.size + value.size + FIELD_LINE_OVERHEAD);
        return;
    }
    if (!field_block_add(&self->block, name, value, never_indexed))
        return;
    blank_controls(self, value);
    if (span_equal(name, span_of_string("grpc-message")))
        escape_outer_spaces(&self->block, value.size);
}

bool assembly_add(struct http2_session *session, struct span name, struct span value,
                  bool never_indexed)
{
    struct http2_assembly *self = session->assembly;
    if (session->options.server)
        field_block_add(&self->block, name, value, never_indexed);
    else
        add_response_field(self, name, value, never_indexed);
    return self->block.size <= FIELD_BLOCK_ABANDON_BYTES;
}

struct http2_stream *assembly_stream(const struct http2_session *session)
{
    return session->assembly->stream;
}

const struct response_facts *assembly_facts(const struct http2_session *session)
{
    return &session->assembly->facts;
}

bool assembly_write(struct http2_session *session, bool trailers, struct field_head *head)
{
    enum field_section section = trailers                  ? FIELD_SECTION_TRAILERS
                                 : session->options.server ? FIELD_SECTION_REQUEST
                                                           : FIELD_SECTION_RESPONSE;
    return field_block_write(&session->assembly->block, section, session_buffers(session), head);
}
