// The normal form of a URL (RFC 3986 sections 6.2.2 and 6.2.3). A key keeps the client's spelling,
// because the server gets that. A purge and a key are both normalized when they are compared.
// Both lose their port, because applications rarely know the one that their clients use.
#include <ctype.h>

#include "base/bytes/hex.h"
#include "dataplane/cache/purge_priv.h"

// These mean something else when they are escaped. Servers decode the other reserved characters,
// and programs differ in which of them they escape.
#define DELIMITERS "%/?#&=+;"

static void put(struct purge_url *url, uint8_t byte)
{
    if (url->size < sizeof(url->bytes))
        url->bytes[url->size++] = byte;
}

// `digits` has the sixteen that escapes are written with.
static void put_text(struct purge_url *url, struct span text, const char *digits)
{
    for (size_t at = 0; at < text.size; at++) {
        uint8_t byte = text.data[at];
        bool is_escape = byte == '%' && at + 2 < text.size && isxdigit(text.data[at + 1]) &&
                         isxdigit(text.data[at + 2]);
        if (is_escape) {
            byte = (uint8_t)((hex_value(text.data[at + 1]) * 16) + hex_value(text.data[at + 2]));
            at += 2;
        }
        if (byte < 0x80 && !(is_escape && (byte < ' ' || strchr(DELIMITERS, byte)))) {
            put(url, byte);
            continue;
        }
        put(url, '%');
        put(url, (uint8_t)digits[byte >> 4]);
        put(url, (uint8_t)digits[byte & 15]);
    }
}

struct span purge_host_of(const struct cache_key *key)
{
    return span_of(key->text.data + key->host_at, (size_t)key->target_at - key->host_at);
}

struct span purge_host_without_port(struct span host)
{
    size_t size = host.size;
    while (size > 0 && host.data[size - 1] >= '0' && host.data[size - 1] <= '9')
        size--;
    return size > 0 && host.data[size - 1] == ':' ? span_of(host.data, size - 1) : host;
}

struct span purge_port_of(struct span host)
{
    size_t at = min_u64(purge_host_without_port(host).size + 1, host.size);
    while (at + 1 < host.size && host.data[at] == '0')
        at++;
    struct span port = span_of(host.data + at, host.size - at);
    bool is_default =
        span_equal(port, span_of_string("80")) || span_equal(port, span_of_string("443"));
    return span_of(port.data, is_default ? 0 : port.size);
}

void purge_url_normalize(struct purge_url *url, struct span host, struct span target,
                         bool lower_hex)
{
    const char *digits = lower_hex ? "0123456789abcdef" : "0123456789ABCDEF";
    url->size = 0;
    put_text(url, purge_host_without_port(host), digits);
    for (size_t i = 0; i < url->size; i++)
        url->bytes[i] = (uint8_t)tolower(url->bytes[i]);
    url->target_at = url->size;
    put_text(url, target, digits);
}

void purge_url_insert_port(struct purge_url *url, struct span port)
{
    size_t target_at = MIN(url->target_at + 1 + port.size, sizeof(url->bytes));
    size_t target_size = MIN(url->size - url->target_at, sizeof(url->bytes) - target_at);
    memmove(url->bytes + target_at, url->bytes + url->target_at, target_size);
    url->size = url->target_at;
    put(url, ':');
    for (size_t i = 0; i < port.size; i++)
        put(url, port.data[i]);
    url->target_at = target_at;
    url->size += target_size;
}

struct span purge_normalize_text(const struct cache_purge *purge, struct purge_url *url)
{
    struct span text = purge->text;
    if (purge->kind == CACHE_PURGE_TAG || purge->kind == CACHE_PURGE_ALL || text.size == 0)
        return text;
    // A prefix may end inside an escape, which can stand for a character in the normal form.
    for (size_t back = 1; purge->kind == CACHE_PURGE_PREFIX && back <= 2; back++) {
        if (purge->text.size >= back && purge->text.data[purge->text.size - back] == '%')
            text.size = purge->text.size - back;
    }
    const uint8_t *slash = memchr(text.data, '/', text.size);
    struct span host = span_of(text.data, slash ? (size_t)(slash - text.data) : text.size);
    purge_url_normalize(url, host, span_of(text.data + host.size, text.size - host.size), false);
    return span_of(url->bytes, url->size);
}
