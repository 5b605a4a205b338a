// Sends several ranges as multipart/byteranges (RFC 9110 section 14.6). The handler sends one 206
// response from the first requested byte to the last, and this filter cuts the parts out of it.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash/random.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/filter/header_values.h"
#include "dataplane/stream/http/conditional.h"

#define TYPE_SIZE_MAX  255U // the parts leave out a longer Content-Type
#define DELIMITER_SIZE (TYPE_SIZE_MAX + 160U)

struct multipart {
    struct body_link link; // first
    struct piece input;
    uint64_t position; // in the whole body, of the first byte of `input`
    uint64_t size;     // of the whole body
    uint64_t boundary;
    uint32_t part; // the index of the range that is being sent
    bool in_part;  // its delimiter has been sent
    char type_line[sizeof("Content-Type: \r\n") + TYPE_SIZE_MAX];
    struct http_ranges ranges;
};

// Writes what precedes a part, or what follows the last one. Returns its size.
static uint32_t write_delimiter(const struct multipart *self, uint32_t part,
                                char out[static DELIMITER_SIZE])
{
    if (part == self->ranges.count)
        return (uint32_t)snprintf(out, DELIMITER_SIZE, "\r\n--%016" PRIx64 "--\r\n",
                                  self->boundary);
    const struct http_range *range = &self->ranges.items[part];
    return (uint32_t)snprintf(out, DELIMITER_SIZE,
                              "\r\n--%016" PRIx64 "\r\n%sContent-Range: bytes %" PRIu64 "-%" PRIu64
                              "/%" PRIu64 "\r\n\r\n",
                              self->boundary, self->type_line, range->first, range->end - 1,
                              self->size);
}

static void describe_parts(struct multipart *self, struct http_message *response,
                           struct header_edits *edits)
{
    struct span type = header_first_value(response, edits, HTTP_CONTENT_TYPE);
    if (type.size > 0 && type.size <= TYPE_SIZE_MAX)
        snprintf(self->type_line, sizeof(self->type_line), "Content-Type: %.*s\r\n", (int)type.size,
                 (const char *)type.data);
    char text[DELIMITER_SIZE];
    response->body_size = write_delimiter(self, self->ranges.count, text);
    for (uint32_t i = 0; i < self->ranges.count; i++)
        response->body_size += write_delimiter(self, i, text) + self->ranges.items[i].end -
                               self->ranges.items[i].first;
    uint32_t size = (uint32_t)snprintf(
        text, sizeof(text), "multipart/byteranges; boundary=%016" PRIx64, self->boundary);
    header_edits_remove(edits, response, "Content-Range");
    header_edits_drop(edits, edits->count, "Content-Type");
    header_edits_add(edits, HTTP_SET, "Content-Type",
                     span_of(memcpy(header_edits_reserve(edits, size), text, size), size));
}

static enum error start(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits)
{
    struct http_range sent;
    struct http_ranges ranges;
    uint64_t size;
    if (response->status != 206 || response->body != HTTP_BODY_LENGTH ||
        !http_content_range_parse(header_first_value(response, edits, HTTP_CONTENT_RANGE), &sent,
                                  &size) ||
        !http_ranges_parse(http_stream_header(&exchange->stream, HTTP_RANGE), size, &ranges) ||
        ranges.count < 2 || ranges.items[0].first != sent.first ||
        ranges.items[ranges.count - 1].end != sent.end ||
        response->body_size != sent.end - sent.first)
        return ERROR_NONE;
    struct multipart *self = buffers_allocate(exchange_memory(exchange), sizeof(*self));
    if (!self)
        return ERROR_NO_MEMORY;
    *self = (struct multipart){.position = sent.first,
                               .size = size,
                               .boundary = random_next(exchange->stream.env->random),
                               .ranges = ranges};
    describe_parts(self, response, edits);
    body_chain_append(exchange, &self->link, &body_filter_multipart);
    return ERROR_NONE;
}

// Returns how many bytes of the input lie before an offset of the whole body.
static uint32_t input_before(const struct multipart *self, uint64_t offset)
{
    uint64_t size = self->input.buffer && offset > self->position ? offset - self->position : 0;
    return size < self->input.size ? (uint32_t)size : self->input.size;
}

static void consume(struct multipart *self, uint32_t size)
{
    self->position += size;
    body_piece_consume(exchange_memory(self->link.exchange), &self->input, size);
}

// Takes the next bytes of the current part from the input. The result may be empty.
static struct piece take_data(struct multipart *self)
{
    const struct http_range *range = &self->ranges.items[self->part];
    consume(self, input_before(self, range->first));
    struct piece data = {self->input.buffer, self->input.at, input_before(self, range->end)};
    if (data.buffer)
        buffer_hold(data.buffer);
    consume(self, data.size);
    self->in_part = self->position < range->end;
    self->part += !self->in_part;
    return data;
}

static enum refusal flow(struct body_link *link)
{
    struct multipart *self = (struct multipart *)link;
    while (!link->ended && (self->input.buffer || !self->in_part) && body_can_pass(link)) {
        struct body_slice slice = {.end = self->part == self->ranges.count};
        if (self->in_part) {
            slice.data = take_data(self);
        } else {
            char text[DELIMITER_SIZE];
            uint32_t size = write_delimiter(self, self->part, text);
            uint8_t *bytes = piece_create(exchange_memory(link->exchange), size, &slice.data);
            if (!bytes)
                return REFUSAL_NO_MEMORY;
            memcpy(bytes, text, size);
            self->in_part = true;
        }
        if (slice.data.buffer && !body_pass(link, &slice))
            return REFUSAL_NO_MEMORY;
    }
    return REFUSAL_NONE;
}

static bool send_slice(struct body_link *link, const struct body_slice *slice)
{
    struct piece data = slice->data;
    return body_piece_move(exchange_memory(link->exchange), &((struct multipart *)link)->input,
                           &data) &&
           flow(link) == REFUSAL_NONE;
}

static bool can_send(const struct body_link *link)
{
    return !((const struct multipart *)link)->input.buffer && body_can_pass(link);
}

static uint64_t skip_input(struct body_link *link)
{
    struct multipart *self = (struct multipart *)link;
    if (self->input.buffer || self->part == self->ranges.count)
        return 0;
    uint64_t first = self->ranges.items[self->part].first;
    uint64_t gap = first > self->position ? first - self->position : 0;
    self->position += gap;
    return gap;
}

static void destroy(struct body_link *link)
{
    struct multipart *self = (struct multipart *)link;
    piece_drop(exchange_memory(link->exchange), &self->input);
    buffers_free(exchange_memory(link->exchange), self, sizeof(*self));
}

const struct body_filter body_filter_multipart = {
    .start = start,
    .send = send_slice,
    .can_send = can_send,
    .skip_input = skip_input,
    .flow = flow,
    .destroy = destroy,
    .may_migrate = true,
};
