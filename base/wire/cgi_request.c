// Serializes FastCGI and uWSGI requests.
#include "base/bytes/byte_writer.h"
#include "base/check.h"
#include "base/wire/cgi_priv.h"

#define FCGI_RESPONDER    1
#define UWSGI_HEADER_SIZE 4U

static uint8_t *put_record_header(uint8_t *out, enum fastcgi_type type, size_t size)
{
    const uint8_t header[FASTCGI_HEADER_SIZE] = {
        FCGI_VERSION, (uint8_t)type, 0, FCGI_REQUEST_ID, (uint8_t)(size >> 8), (uint8_t)size};
    return mempcpy(out, header, sizeof(header));
}

static uint8_t *put_le16(uint8_t *out, size_t number)
{
    out[0] = (uint8_t)number;
    out[1] = (uint8_t)(number >> 8);
    return out + 2;
}

// FastCGI section 3.4
static uint8_t *put_length(uint8_t *out, size_t length)
{
    if (length < 128) {
        *out = (uint8_t)length;
        return out + 1;
    }
    return append_be32(out, (uint32_t)length | 1U << 31);
}

static size_t variables_offset(bool is_fastcgi)
{
    return is_fastcgi ? 3 * FASTCGI_HEADER_SIZE : UWSGI_HEADER_SIZE;
}

struct cgi_request cgi_begin_fastcgi(uint8_t *out, bool keep_conn)
{
    const uint8_t body[8] = {0, FCGI_RESPONDER, keep_conn};
    memcpy(put_record_header(out, FCGI_BEGIN_REQUEST, sizeof(body)), body, sizeof(body));
    return (struct cgi_request){.data = out, .size = variables_offset(true), .is_fastcgi = true};
}

struct cgi_request cgi_begin_uwsgi(uint8_t *out, uint8_t modifier1)
{
    out[0] = modifier1;
    out[3] = 0;
    return (struct cgi_request){.data = out, .size = variables_offset(false)};
}

uint8_t *cgi_reserve(struct cgi_request *request, struct span name, size_t value_size)
{
    const size_t lengths_max = 8;
    size_t used = request->size - variables_offset(request->is_fastcgi);
    request->too_large |= used + lengths_max + name.size + value_size > FASTCGI_CONTENT_MAX;
    if (request->too_large)
        return NULL;
    uint8_t *at = request->data + request->size;
    if (request->is_fastcgi)
        at = mempcpy(put_length(put_length(at, name.size), value_size), name.data, name.size);
    else
        at = put_le16(mempcpy(put_le16(at, name.size), name.data, name.size), value_size);
    request->size = (size_t)(at - request->data) + value_size;
    return at;
}

void cgi_add(struct cgi_request *request, struct span name, struct span value)
{
    uint8_t *out = cgi_reserve(request, name, value.size);
    if (out && value.size > 0)
        memcpy(out, value.data, value.size);
}

size_t cgi_finish(struct cgi_request *request)
{
    if (request->too_large)
        return 0;
    size_t offset = variables_offset(request->is_fastcgi);
    if (!request->is_fastcgi) {
        put_le16(request->data + 1, request->size - offset);
        return request->size;
    }
    put_record_header(request->data + offset - FASTCGI_HEADER_SIZE, FCGI_PARAMS,
                      request->size - offset);
    put_record_header(request->data + request->size, FCGI_PARAMS, 0);
    return request->size + FASTCGI_HEADER_SIZE;
}

struct span cgi_variable_of_header(struct span header, uint8_t out[static CGI_NAME_SIZE])
{
    static const uint8_t prefix[] = {'H', 'T', 'T', 'P', '_'};
    CHECK(sizeof(prefix) + header.size <= CGI_NAME_SIZE);
    uint8_t *name = mempcpy(out, prefix, sizeof(prefix));
    for (size_t i = 0; i < header.size; i++) {
        uint8_t byte = header.data[i];
        name[i] = byte == '-' ? '_' : byte >= 'a' && byte <= 'z' ? (uint8_t)(byte - 32) : byte;
    }
    bool is_proxy = span_equal(span_of(name, header.size), span_of_string("PROXY"));
    return span_of(out, is_proxy ? 0 : sizeof(prefix) + header.size);
}

size_t fastcgi_stdin_size(size_t data_size, bool end)
{
    size_t records = (data_size + FASTCGI_CONTENT_MAX - 1) / FASTCGI_CONTENT_MAX + end;
    return data_size + records * FASTCGI_HEADER_SIZE;
}

void fastcgi_write_stdin(uint8_t *out, struct span data, bool end)
{
    for (size_t at = 0; at < data.size; at += FASTCGI_CONTENT_MAX) {
        size_t size = MIN(data.size - at, FASTCGI_CONTENT_MAX);
        out = mempcpy(put_record_header(out, FCGI_STDIN, size), data.data + at, size);
    }
    if (end)
        put_record_header(out, FCGI_STDIN, 0);
}
