#include "dataplane/stream/http/grpc.h"

#include <stdio.h>

#include "base/bytes/byte_writer.h"
#include "base/bytes/span_text.h"
#include "base/os/clock.h"

#define TIMEOUT_NUMBER_MAX 99999999U
#define DIGITS_MAX         8U // unlike for http_number(), leading zeros are allowed
#define HOUR_NS            (3600ULL * NANOSECONDS_PER_SECOND)
#define TIMEOUT_NS_MAX     (HOUR_NS * 24 * 365 * 100)

static const struct {
    char letter;
    uint64_t ns;
} units[] = {
    {'n', 1},
    {'u', NANOSECONDS_PER_MICROSECOND},
    {'m', NANOSECONDS_PER_MILLISECOND},
    {'S', NANOSECONDS_PER_SECOND},
    {'M', 60ULL * NANOSECONDS_PER_SECOND},
    {'H', HOUR_NS},
};

bool grpc_has_content_type(const struct http_message *message)
{
    if (!http_has(message, HTTP_CONTENT_TYPE))
        return false;
    struct span prefix = span_of_string("application/grpc");
    struct span type = http_value(message, http_find(message, HTTP_CONTENT_TYPE, NULL));
    if (type.size < prefix.size || !http_same(span_of(type.data, prefix.size), prefix))
        return false;
    // gRPC-Web, `application/grpc-web`, is another protocol.
    return type.size == prefix.size || type.data[prefix.size] == '+' ||
           type.data[prefix.size] == ';';
}

bool grpc_timeout_parse(struct span text, uint64_t *timeout_ns)
{
    uint64_t number;
    if (text.size == 0 ||
        !span_parse_decimal(span_of(text.data, text.size - 1), DIGITS_MAX, &number))
        return false;
    for (size_t i = 0; i < COUNT_OF(units); i++) {
        if (text.data[text.size - 1] != (uint8_t)units[i].letter)
            continue;
        *timeout_ns = number > TIMEOUT_NS_MAX / units[i].ns ? TIMEOUT_NS_MAX : number * units[i].ns;
        return true;
    }
    return false;
}

size_t grpc_timeout_format(uint64_t timeout_ns, char out[static GRPC_TIMEOUT_SIZE])
{
    uint64_t before_ns = timeout_ns > 0 ? timeout_ns - 1 : 0;
    size_t unit = 0;
    while (before_ns / units[unit].ns >= TIMEOUT_NUMBER_MAX) // any uint64_t fits in hours
        unit++;
    uint32_t number = (uint32_t)(before_ns / units[unit].ns) + 1;
    return (size_t)snprintf(out, GRPC_TIMEOUT_SIZE, "%u%c", number % (TIMEOUT_NUMBER_MAX + 1),
                            units[unit].letter);
}

enum grpc_status grpc_status_find(const struct http_message *message)
{
    const struct http_field *field = http_find_name(message, span_of_string("grpc-status"), NULL);
    uint64_t code;
    if (!field)
        return GRPC_NO_STATUS;
    return span_parse_decimal(http_value(message, field), DIGITS_MAX, &code) && code < GRPC_STATUSES
               ? (enum grpc_status)code
               : GRPC_UNKNOWN;
}

// doc/http-grpc-status-mapping.md of the gRPC project
enum grpc_status grpc_status_of_http(uint16_t status)
{
    switch (status) {
    case 400:
        return GRPC_INTERNAL;
    case 401:
        return GRPC_UNAUTHENTICATED;
    case 403:
        return GRPC_PERMISSION_DENIED;
    case 404:
        return GRPC_UNIMPLEMENTED;
    case 429:
    case 502:
    case 503:
    case 504:
        return GRPC_UNAVAILABLE;
    default:
        return GRPC_UNKNOWN;
    }
}

// The codes are those of RFC 9113 section 7.
enum grpc_status grpc_status_of_reset(uint32_t error_code)
{
    switch (error_code) {
    case 0x7: // REFUSED_STREAM
        return GRPC_UNAVAILABLE;
    case 0x8: // CANCEL
        return GRPC_CANCELLED;
    case 0xb: // ENHANCE_YOUR_CALM
        return GRPC_RESOURCE_EXHAUSTED;
    case 0xc: // INADEQUATE_SECURITY
        return GRPC_PERMISSION_DENIED;
    default:
        return GRPC_INTERNAL;
    }
}

size_t grpc_message_encode(struct span text, char *out, size_t capacity)
{
    size_t size = 0;
    for (size_t i = 0; i < text.size && size + 3 <= capacity; i++) {
        uint8_t byte = text.data[i];
        // A field value cannot begin or end with a space.
        bool is_inner_space = byte == ' ' && i > 0 && i + 1 < text.size && size + 4 <= capacity;
        if (is_inner_space || (byte > ' ' && byte <= '~' && byte != '%')) {
            out[size++] = (char)byte;
            continue;
        }
        append_percent(out + size, byte);
        size += 3;
    }
    return size;
}
