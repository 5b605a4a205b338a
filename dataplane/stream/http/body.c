#include "dataplane/stream/http/body.h"

#include <string.h>

#include "base/number.h"
#include "dataplane/stream/http/path.h"
#include "dataplane/stream/http/text_priv.h"

#define SIZE_BITS        60u
#define DIGITS_MAX       64u // of a size, with leading zeros and trailing blanks
#define PLAIN_DIGITS_MAX 4u

// What comes next.
enum state {
    SIZE,        // a digit of the size, or what ends it
    PADDING,     // blanks after the size
    EXTENSION,   // from a semicolon up to the line's CR
    QUOTED,      // within it, a text in quotes
    QUOTED_PAIR, // and a byte behind a backslash
    SIZE_LF,
    CONTENT,
    CONTENT_CR,
    CONTENT_LF,
};

void http_chunks_init(struct http_chunks *chunks, uint32_t extensions_max)
{
    *chunks = (struct http_chunks){.state = SIZE, .extensions_max = extensions_max};
}

static enum http_fault go(struct http_chunks *chunks, enum state next)
{
    chunks->state = (uint8_t)next;
    return HTTP_FAULT_NONE;
}

// chunk-size = 1*HEXDIG, then ";" with extensions, or the line's end. Senders that reserve space
// for the size fill it with zeros in front, or with blanks behind.
static enum http_fault take_size(struct http_chunks *chunks, uint8_t byte)
{
    int digit = hex_value(byte);
    if (digit >= 0 && chunks->state == SIZE) {
        chunks->left = chunks->left << 4 | (uint64_t)digit;
        return ++chunks->digits > DIGITS_MAX || chunks->left >> SIZE_BITS ? HTTP_FAULT_CHUNK_SIZE
                                                                          : HTTP_FAULT_NONE;
    }
    if (chunks->digits == 0)
        return HTTP_FAULT_CHUNK_SIZE;
    if (byte == '\r' || byte == ';')
        return go(chunks, byte == ';' ? EXTENSION : SIZE_LF);
    return ascii_is_blank(byte) && ++chunks->digits <= DIGITS_MAX ? go(chunks, PADDING)
                                                                  : HTTP_FAULT_CHUNK_SIZE;
}

// Section 7.1.1: extensions are skipped, so only their end matters. In a request that is CRLF
// outside of quotes: what else some servers take for the end of a line, others read over.
static enum http_fault take_extension(struct http_chunks *chunks, uint8_t byte)
{
    bool control = (byte < 0x20 && byte != '\t') || byte == 0x7f;
    if (byte != '\r' && ++chunks->extensions > chunks->extensions_max)
        return HTTP_FAULT_CHUNK_EXTENSION;
    if (chunks->lenient)
        return go(chunks, byte == '\r' ? SIZE_LF : EXTENSION);
    switch (chunks->state) {
    case EXTENSION:
        if (!control || byte == '\r')
            return go(chunks, byte == '\r' ? SIZE_LF : byte == '"' ? QUOTED : EXTENSION);
        break;
    case QUOTED:
        if (!control)
            return go(chunks, byte == '"' ? EXTENSION : byte == '\\' ? QUOTED_PAIR : QUOTED);
        break;
    default:
        if (!control)
            return go(chunks, QUOTED);
    }
    return HTTP_FAULT_CHUNK_EXTENSION;
}

static enum http_fault expect(struct http_chunks *chunks, uint8_t byte, uint8_t expected,
                              enum state next, enum http_fault fault)
{
    chunks->state = (uint8_t)next;
    return byte == expected ? HTTP_FAULT_NONE : fault;
}

// A byte of what frames the content.
static enum http_fault take_byte(struct http_chunks *chunks, uint8_t byte)
{
    bool before_cr = chunks->state == SIZE || chunks->state == PADDING ||
                     chunks->state == EXTENSION || chunks->state == CONTENT_CR;
    if (byte == '\n' && chunks->lenient && before_cr) {
        enum http_fault fault = take_byte(chunks, '\r');
        if (fault)
            return fault;
    }
    switch (chunks->state) {
    case SIZE:
    case PADDING:
        return take_size(chunks, byte);
    case SIZE_LF:
        chunks->extensions -=
            chunks->left < chunks->extensions ? (uint32_t)chunks->left : chunks->extensions;
        return expect(chunks, byte, '\n', CONTENT, HTTP_FAULT_CHUNK_SIZE);
    case CONTENT_CR:
        return expect(chunks, byte, '\r', CONTENT_LF, HTTP_FAULT_CHUNK_END);
    case CONTENT_LF:
        chunks->digits = 0;
        return expect(chunks, byte, '\n', SIZE, HTTP_FAULT_CHUNK_END);
    default:
        return take_extension(chunks, byte);
    }
}

// The fast path from one chunk's content to the next: CRLF, a short size and CRLF. It takes all of
// that or nothing, so take_byte() judges every other form.
static void take_plain_framing(struct http_chunks *chunks, struct span *received)
{
    const uint8_t *data = received->data;
    if (received->size < PLAIN_DIGITS_MAX + 4 || memcmp(data, "\r\n", 2) != 0)
        return;
    uint32_t size = 0, at = 2;
    for (int digit; at < 2 + PLAIN_DIGITS_MAX && (digit = hex_value(data[at])) >= 0; at++)
        size = size << 4 | (uint32_t)digit;
    if (at == 2 || memcmp(data + at, "\r\n", 2) != 0)
        return;
    chunks->left = size;
    chunks->extensions -= MIN(size, chunks->extensions);
    chunks->state = CONTENT;
    *received = text_from(*received, at + 2);
}

enum http_chunks_verdict http_chunks_next(struct http_chunks *chunks, struct span *received,
                                          struct span *run)
{
    if (chunks->state == CONTENT_CR)
        take_plain_framing(chunks, received);
    while (chunks->state != CONTENT) {
        if (received->size == 0)
            return HTTP_CHUNKS_MORE;
        chunks->fault = (uint8_t)take_byte(chunks, received->data[0]);
        if (chunks->fault)
            return HTTP_CHUNKS_BAD;
        *received = text_from(*received, 1);
    }
    if (chunks->left == 0)
        return HTTP_CHUNKS_END;
    if (received->size == 0)
        return HTTP_CHUNKS_MORE;
    size_t size = chunks->left < received->size ? (size_t)chunks->left : received->size;
    *run = span_of(received->data, size);
    *received = text_from(*received, size);
    chunks->left -= size;
    if (chunks->left == 0)
        chunks->state = CONTENT_CR;
    return HTTP_CHUNKS_RUN;
}

size_t http_chunk_head(uint8_t out[HTTP_CHUNK_HEAD_MAX], uint64_t size)
{
    size_t digits = (67 - (size_t)__builtin_clzll(size | 1)) / 4;
    hex_write(size, digits, out);
    out[digits] = '\r';
    out[digits + 1] = '\n';
    return digits + 2;
}
