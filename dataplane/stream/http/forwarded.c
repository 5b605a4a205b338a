#include "dataplane/stream/http/forwarded.h"

#include <string.h>

#include "dataplane/stream/http/scan_priv.h"
#include "dataplane/stream/http/text_priv.h"

struct writer {
    char *at, *end;
    bool full;
};

static void put(struct writer *writer, const void *data, size_t size)
{
    writer->full |= (size_t)(writer->end - writer->at) < size;
    if (writer->full)
        return;
    memcpy(writer->at, data, size);
    writer->at += size;
}

// RFC 7239 section 4: a token, or a quoted string.
static void put_value(struct writer *writer, struct span value)
{
    if (scan_span(&scan_token, value) == value.size) {
        put(writer, value.data, value.size);
        return;
    }
    put(writer, "\"", 1);
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == '"' || value.data[i] == '\\')
            put(writer, "\\", 1);
        put(writer, &value.data[i], 1);
    }
    put(writer, "\"", 1);
}

// RFC 7239 section 6: an address of IPv6 has brackets, which X-Forwarded-For leaves out.
static void put_client(struct writer *writer, struct span client)
{
    const uint8_t *end = client.data + client.size;
    const uint8_t *colon = memchr(client.data, ':', client.size);
    bool bare = client.data[0] != '[' && colon && memchr(colon + 1, ':', (size_t)(end - colon - 1));
    put(writer, "for=", 4);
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

static void put_asked(struct writer *writer, const struct http_asked *asked)
{
    if (asked && asked->host.size > 0) {
        put(writer, ";host=", 6);
        put_value(writer, asked->host);
    }
    if (asked && asked->proto.size > 0) {
        put(writer, ";proto=", 7);
        put_value(writer, asked->proto);
    }
}

size_t http_forwarded_write(struct span clients, const struct http_asked *first,
                            const struct http_asked *last, char *out, size_t room)
{
    struct writer writer = {.at = out, .end = out + room};
    clients = span_trim(clients);
    while (clients.size > 0) {
        // Quotes mean nothing here: one that a client made up must not hide who it is.
        const uint8_t *comma = memchr(clients.data, ',', clients.size);
        size_t size = comma ? (size_t)(comma - clients.data) : clients.size;
        struct span client = span_trim(span_of(clients.data, size));
        clients = span_trim(text_from(clients, size + 1));
        if (client.size == 0)
            continue;
        if (writer.at != out)
            put(&writer, ", ", 2);
        put_client(&writer, client);
        put_asked(&writer, clients.size == 0 && last ? last : first);
        first = NULL;
    }
    return writer.full ? 0 : (size_t)(writer.at - out);
}
