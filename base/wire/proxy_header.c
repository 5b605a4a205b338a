#include "base/wire/proxy_header.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/bytes/cursor.h"
#include "base/bytes/span_text.h"
#include "base/check.h"

#define LINE_MAX_BYTES 107u // of version 1, with its line end

static const uint8_t signature[12] = {0x0d, 0x0a, 0x0d, 0x0a, 0x00, 0x0d,
                                      0x0a, 0x51, 0x55, 0x49, 0x54, 0x0a};

// The next word of a line, at most as long as an address.
static bool take_word(struct span *line, char *out)
{
    struct span word = span_cut(line, ' ');
    if (word.size == 0 || word.size >= IP_TEXT_SIZE || memchr(word.data, 0, word.size))
        return false;
    memcpy(out, word.data, word.size);
    out[word.size] = '\0';
    return true;
}

// A dual-stack balancer writes an IPv4 address as mapped IPv6. nginx takes the line's family from
// the client alone, so the addresses of a mixed pair do not both match it.
static bool take_address(struct span *line, struct ip_address *address)
{
    char word[IP_TEXT_SIZE];
    return take_word(line, word) && (inet_pton(AF_INET6, word, address->bytes) == 1 ||
                                     ip_parse(word, address) == ERROR_NONE);
}

static bool take_port(struct span *line, uint16_t *port)
{
    char word[IP_TEXT_SIZE];
    if (!take_word(line, word) || strlen(word) > 5 || (word[0] == '0' && word[1]))
        return false;
    uint32_t number = 0;
    for (const char *at = word; *at; at++) {
        if (*at < '0' || *at > '9')
            return false;
        number = number * 10 + (uint32_t)(*at - '0');
    }
    *port = (uint16_t)number;
    return number <= UINT16_MAX;
}

// "PROXY TCP4 192.0.2.1 192.0.2.2 56324 443\r\n"
static enum proxy_header_verdict read_line(struct span received, struct proxy_header *header,
                                           uint32_t *size)
{
    size_t most = received.size < LINE_MAX_BYTES ? received.size : LINE_MAX_BYTES;
    const uint8_t *end = memchr(received.data, '\n', most);
    if (!end)
        return most < LINE_MAX_BYTES ? PROXY_HEADER_MORE : PROXY_HEADER_BAD;
    size_t length = (size_t)(end - received.data);
    if (length < 2 || end[-1] != '\r')
        return PROXY_HEADER_BAD;
    struct span line = span_of(received.data, length - 1);
    char word[IP_TEXT_SIZE];
    *size = (uint32_t)length + 1;
    if (!take_word(&line, word) || !take_word(&line, word))
        return PROXY_HEADER_BAD;
    header->local = strcmp(word, "UNKNOWN") == 0;
    bool v4 = strcmp(word, "TCP4") == 0;
    if (header->local)
        return PROXY_HEADER_DONE;
    if (!v4 && strcmp(word, "TCP6") != 0)
        return PROXY_HEADER_BAD;
    bool good = take_address(&line, &header->client) && (!v4 || ip_is_v4(&header->client)) &&
                take_address(&line, &header->service) && take_port(&line, &header->client_port) &&
                take_port(&line, &header->service_port) && line.size == 0;
    return good ? PROXY_HEADER_DONE : PROXY_HEADER_BAD;
}

static enum proxy_header_verdict read_binary(struct span received, struct proxy_header *header,
                                             uint32_t *size)
{
    struct cursor cursor = cursor_of(received);
    cursor_take(&cursor, sizeof(signature));
    uint8_t command = cursor_u8(&cursor), family = cursor_u8(&cursor);
    uint32_t length = cursor_be16(&cursor);
    if (!cursor_ok(&cursor))
        return PROXY_HEADER_MORE;
    *size = (uint32_t)sizeof(signature) + 4 + length;
    if (command >> 4 != 2 || (command & 0xf) > 1 || *size > PROXY_HEADER_READ_MAX)
        return PROXY_HEADER_BAD;
    const uint8_t *body = cursor_take(&cursor, length);
    if (!body)
        return PROXY_HEADER_MORE;
    // What is neither IPv4 nor IPv6 has addresses that mean nothing here.
    header->local = (command & 0xf) == 0 || (family >> 4 != 1 && family >> 4 != 2);
    if (header->local)
        return PROXY_HEADER_DONE;
    struct cursor addresses = cursor_of(span_of(body, length));
    bool v4 = family >> 4 == 1;
    const uint8_t *client = cursor_take(&addresses, v4 ? 4 : 16);
    const uint8_t *service = cursor_take(&addresses, v4 ? 4 : 16);
    header->client_port = cursor_be16(&addresses);
    header->service_port = cursor_be16(&addresses);
    if (!cursor_ok(&addresses))
        return PROXY_HEADER_BAD;
    header->client = v4 ? ip_from_v4(client) : ip_from_v6(client);
    header->service = v4 ? ip_from_v4(service) : ip_from_v6(service);
    return PROXY_HEADER_DONE;
}

enum proxy_header_verdict proxy_header_read(struct span received, struct proxy_header *header,
                                            uint32_t *size)
{
    static const char word[] = "PROXY ";
    size_t seen = received.size < sizeof(signature) ? received.size : sizeof(signature);
    *header = (struct proxy_header){.local = false};
    if (memcmp(received.data, signature, seen) == 0)
        return seen == sizeof(signature) ? read_binary(received, header, size) : PROXY_HEADER_MORE;
    seen = received.size < sizeof(word) - 1 ? received.size : sizeof(word) - 1;
    if (memcmp(received.data, word, seen) != 0)
        return PROXY_HEADER_BAD;
    return seen == sizeof(word) - 1 ? read_line(received, header, size) : PROXY_HEADER_MORE;
}

enum {
    PROXY_COMMAND = 12, // bytes from the header's start
    PROXY_FAMILY = 13,
    PROXY_LENGTH = 14,
    PROXY_ADDRESSES = 16,
};

#define PROXY_VERSION_2_PROXY 0x21
#define PROXY_OVER_IPV4       0x10
#define PROXY_OVER_IPV6       0x20
#define PROXY_STREAM          0x01
#define PROXY_DATAGRAM        0x02

// Section 2.2.7: PP2_TYPE_NOOP, the length of its value, and the value.
static const uint8_t padding[PROXY_HEADER_PADDING] = {0x04, 0, 1, 0};

uint32_t proxy_header_write(uint8_t *out, const struct proxy_header_told *told)
{
    bool v4 = ip_is_v4(told->client) && ip_is_v4(told->service);
    uint32_t size = proxy_header_size(v4) + (told->padded ? PROXY_HEADER_PADDING : 0);
    uint32_t address_size = v4 ? 4 : 16, address_at = 16 - address_size;
    memcpy(out, signature, sizeof(signature));
    out[PROXY_COMMAND] = PROXY_VERSION_2_PROXY;
    out[PROXY_FAMILY] = (uint8_t)((v4 ? PROXY_OVER_IPV4 : PROXY_OVER_IPV6) |
                                  (told->datagram ? PROXY_DATAGRAM : PROXY_STREAM));
    store_be16(out + PROXY_LENGTH, (uint16_t)(size - PROXY_ADDRESSES));
    uint8_t *at = out + PROXY_ADDRESSES;
    memcpy(at, told->client->bytes + address_at, address_size);
    memcpy(at + address_size, told->service->bytes + address_at, address_size);
    at += (size_t)2 * address_size;
    memcpy(at, &told->client_port, sizeof(told->client_port));
    memcpy(at + 2, &told->service_port, sizeof(told->service_port));
    if (told->padded)
        memcpy(at + 4, padding, sizeof(padding));
    return size;
}
