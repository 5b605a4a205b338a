// Advertises HTTP/3 on a listener that has it (RFC 7838). The port is the one that the client has
// named, which is the public one behind NAT or a balancer.
#include <ctype.h>
#include <string.h>

#include "base/bytes/byte_writer.h"
#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/http3/service.h"

#define NAME      "Alt-Svc"
#define VALUE_MAX sizeof("h3=\":65535\"; ma=3600")

// Chromium presents no client certificate over QUIC, so it would lose its identity there.
static bool wants_listener(const struct config *config, const struct config_listener *listener)
{
    return listener->http3 == CONFIG_ON && listener->tls.client == CONFIG_CLIENT_CERTIFICATE_OFF;
}

static struct span authority_of(const struct http_stream *stream)
{
    const struct http_message *request = http_stream_original(stream);
    return stream->times.whole_ns ? http_part(request, request->authority) : span_of("", 0);
}

// GnuTLS fails the handshake for any other server name, such as one with an underscore. A client
// sends no server name for an IPv6 address.
static bool quic_accepts_host(struct span authority)
{
    for (size_t i = 0; i < authority.size && authority.data[0] != '['; i++) {
        uint8_t byte = authority.data[i];
        if (!isalnum(byte) && byte != '-' && byte != '.' && byte != ':')
            return false;
    }
    return true;
}

static char *put_value(char *out, struct span authority)
{
    size_t colon = route_without_port(authority).size;
    struct span port = colon < authority.size
                           ? span_of(authority.data + colon + 1, authority.size - colon - 1)
                           : span_of("", 0);
    uint64_t number;
    if (!http_number(port, &number) || number > UINT16_MAX)
        port = span_of_string("443");
    uint8_t *end = append_span((uint8_t *)out, span_of_string("h3=\":"));
    return (char *)append_span(append_span(end, port), span_of_string("\"; ma=3600"));
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    struct span authority = authority_of(stream);
    if (!quic_accepts_host(authority))
        return;
    char *value = header_edits_reserve(edits, VALUE_MAX);
    header_edits_add(edits, HTTP_ADD, NAME,
                     span_of(value, (size_t)(put_value(value, authority) - value)));
}

static char *response_line(const struct http_stream *stream, char *out)
{
    _Static_assert(sizeof(NAME ": \r\n") + VALUE_MAX <= FILTER_LINE_MAX, "the line fits");
    struct span authority = authority_of(stream);
    if (!quic_accepts_host(authority))
        return out;
    return mempcpy(put_value(stpcpy(out, NAME ": "), authority), "\r\n", 2);
}

const struct filter filter_http3 = {
    .service = &http3_service,
    .create_shared = http3_create_shared,
    .add_tls = http3_add_tls,
    .destroy_shared = http3_destroy_shared,
    .wants_listener = wants_listener,
    .response_headers = response_headers,
    .response_line = response_line,
};
