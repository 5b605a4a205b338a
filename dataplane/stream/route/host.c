// Brings the hosts of requests and of routes into one form.
#include <idn2.h>
#include <stdio.h>

#include "dataplane/stream/http/path.h"
#include "dataplane/stream/route/route_priv.h"

struct span route_without_port(struct span authority)
{
    bool literal = authority.size > 0 && authority.data[0] == '[';
    for (size_t i = 0; i < authority.size; i++) {
        if (authority.data[i] == (literal ? ']' : ':'))
            return span_of(authority.data, i + literal);
    }
    return authority;
}

// `host` is in brackets.
static uint32_t shorten_ipv6(char *host, uint32_t size)
{
    char text[IP_TEXT_SIZE];
    struct ip_address address;
    snprintf(text, sizeof(text), "%.*s", (int)size - 2, host + 1);
    if (ip_parse(text, &address) != ERROR_NONE)
        return size;
    return (uint32_t)snprintf(host, ROUTE_HOST_MAX, "[%s]", ip_format(&address, text));
}

uint32_t route_host_of_request(struct span authority, char out[static ROUTE_HOST_MAX + 1])
{
    const struct span host = route_without_port(authority);
    // The zone of an IPv6 address names an interface of the client, and is no part of the host.
    const uint8_t *zone =
        host.size > 0 && host.data[0] == '[' ? memchr(host.data, '%', host.size) : NULL;
    if (zone && zone - host.data < (ptrdiff_t)IP_TEXT_SIZE) {
        uint32_t size = 0;
        for (; host.data + size < zone; size++)
            out[size] = (char)ascii_lower(host.data[size]);
        out[size] = ']';
        return shorten_ipv6(out, size + 1);
    }
    size_t skip = 0;
    size_t end = 0; // decoded bytes before the trailing dots
    if (host.size > ROUTE_HOST_MAX) {
        for (size_t at = 0, count = 1; at < host.size; count++)
            end = http_decode_next(host, &at) == '.' ? end : count;
        skip = end > ROUTE_HOST_MAX ? end - ROUTE_HOST_MAX : 0;
    }
    size_t at = 0;
    for (; skip > 0; skip--)
        http_decode_next(host, &at);
    uint32_t size = 0;
    while (at < host.size && size < ROUTE_HOST_MAX)
        out[size++] = (char)ascii_lower(http_decode_next(host, &at));
    while (size > 0 && out[size - 1] == '.')
        size--;
    return size > 2 && out[0] == '[' && out[size - 1] == ']' ? shorten_ipv6(out, size) : size;
}

static bool is_ascii(const char *text)
{
    while (*text && (uint8_t)*text < 0x80)
        text++;
    return *text == '\0';
}

// Clients send an internationalized name in its ASCII form (RFC 5890, UTS 46).
uint32_t route_host_of_rule(const char *text, char out[static ROUTE_HOST_MAX + 1])
{
    bool wildcard = strncmp(text, "*.", 2) == 0;
    const char *name = wildcard ? text + 2 : text;
    char *ascii = NULL;
    if (!is_ascii(name) &&
        idn2_to_ascii_8z(name, &ascii, IDN2_NFC_INPUT | IDN2_NONTRANSITIONAL) == IDN2_OK)
        name = ascii;
    char whole[2 * ROUTE_HOST_MAX];
    snprintf(whole, sizeof(whole), "%s%s", wildcard ? "." : "", name);
    idn2_free(ascii);
    return route_host_of_request(span_of(whole, strlen(whole)), out);
}

bool route_host_is_valid(const char *host)
{
    char name[ROUTE_HOST_MAX + 1];
    name[route_host_of_rule(host, name)] = '\0';
    return is_ascii(name);
}
