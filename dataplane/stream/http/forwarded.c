#include "dataplane/stream/http/forwarded.h"

#include <string.h>

#include "base/bytes/byte_writer.h"
#include "dataplane/stream/http/scan_priv.h"

// RFC 7239 section 4: a token, or a quoted string.
static void put_value(struct byte_writer *writer, struct span value)
{
    size_t at = scan_span(&scan_token, value);
    if (at == value.size) {
        bytes_put(writer, value);
        return;
    }
    bytes_put_u8(writer, '"');
    size_t copied = 0;
    for (; at < value.size; at++) {
        if (value.data[at] != '"' && value.data[at] != '\\')
            continue;
        bytes_put(writer, span_of(value.data + copied, at - copied));
        bytes_put_u8(writer, '\\');
        copied = at;
    }
    bytes_put(writer, span_of(value.data + copied, value.size - copied));
    bytes_put_u8(writer, '"');
}

// RFC 7239 section 6: an address of IPv6 has brackets, which X-Forwarded-For leaves out.
static void put_client(struct byte_writer *writer, struct span client)
{
    const uint8_t *end = client.data + client.size;
    const uint8_t *colon = memchr(client.data, ':', client.size);
    bool bare = client.data[0] != '[' && colon && memchr(colon + 1, ':', (size_t)(end - colon - 1));
    bytes_put_string(writer, "for=");
    if (!bare) {
        put_value(writer, client);
        return;
    }
    char text[64] = "[";
    if (client.size > sizeof(text) - 2)
        client.size = sizeof(text) - 2; // no address
    memcpy(text + 1, client.data, client.size);
    text[client.size + 1] = ']';
    put_value(writer, span_of(text, client.size + 2));
}

static void put_asked(struct byte_writer *writer, const struct http_asked *asked)
{
    if (asked && asked->host.size > 0) {
        bytes_put_string(writer, ";host=");
        put_value(writer, asked->host);
    }
    if (asked && asked->proto.size > 0) {
        bytes_put_string(writer, ";proto=");
        put_value(writer, asked->proto);
    }
}

// Every request needs this. With its calls inlined, the writer stays in registers.
__attribute__((flatten)) size_t http_forwarded_write_one(struct span client,
                                                         const struct http_asked *asked, char *out,
                                                         size_t capacity)
{
    struct byte_writer writer = byte_writer_of(out, capacity);
    if (client.size == 0)
        return 0;
    put_client(&writer, client);
    put_asked(&writer, asked);
    return writer.failed ? 0 : writer.size;
}

size_t http_forwarded_write(struct span clients, const struct http_asked *first,
                            const struct http_asked *last, char *out, size_t room)
{
    struct byte_writer writer = byte_writer_of(out, room);
    clients = span_trim(clients);
    while (clients.size > 0) {
        // Quotes mean nothing here: one that a client made up must not hide who it is.
        struct span client = span_trim(span_cut(&clients, ','));
        clients = span_trim(clients);
        if (client.size == 0)
            continue;
        if (writer.size > 0)
            bytes_put_string(&writer, ", ");
        put_client(&writer, client);
        put_asked(&writer, clients.size == 0 && last ? last : first);
        first = NULL;
    }
    return writer.failed ? 0 : writer.size;
}
