#include <ctype.h>
#include <string.h>

#include "base/bytes/cursor.h"
#include "dataplane/stream/http/parse_priv.h"

#define VERSION_SIZE 8u // "HTTP/1.1"

// RFC 9112 section 2.3, and RFC 9110 section 2.5: a higher minor version is as the highest known.
static enum http_fault parse_version(const uint8_t *text, uint8_t *version)
{
    if (memcmp(text, "HTTP/1.1", VERSION_SIZE) == 0) {
        *version = HTTP_1_1;
        return HTTP_FAULT_NONE;
    }
    if (memcmp(text, "HTTP/", 5) != 0 || !isdigit(text[5]) || text[6] != '.' || !isdigit(text[7]))
        return HTTP_FAULT_START_LINE;
    if (text[5] != '1')
        return HTTP_FAULT_VERSION;
    *version = text[7] == '0' ? HTTP_1_0 : HTTP_1_1;
    return HTTP_FAULT_NONE;
}

static enum http_method find_method(struct span text)
{
    // Section 9.1: the size of letters counts.
#define METHOD_IS(method, name)                                                          \
    if (text.size == sizeof(name) - 1 && memcmp(text.data, name, sizeof(name) - 1) == 0) \
        return method;
    HTTP_METHOD_LIST(METHOD_IS)
#undef METHOD_IS
    return HTTP_METHOD_OTHER;
}

// RFC 9112 section 3: method SP request-target SP HTTP-version. Runs of spaces are
// taken for one; other white space is refused.
enum http_fault parse_request_line(struct http_message *message, uint32_t at, uint32_t stop,
                                   uint32_t end)
{
    const uint8_t *bytes = message->bytes;
    if (stop == at || bytes[stop] != ' ' || end - stop < sizeof("  ") + VERSION_SIZE ||
        bytes[end - VERSION_SIZE - 1] != ' ')
        return HTTP_FAULT_START_LINE;
    enum http_fault fault = parse_version(bytes + end - VERSION_SIZE, &message->version);
    if (fault)
        return fault;
    message->method_text = (struct http_part){.at = (uint16_t)at, .size = (uint16_t)(stop - at)};
    message->method = (uint8_t)find_method(http_part(message, message->method_text));
    struct http_part target = {.at = (uint16_t)(stop + 1),
                               .size = (uint16_t)(end - VERSION_SIZE - 1 - (stop + 1))};
    for (; target.size > 1 && bytes[target.at] == ' '; target.size--)
        target.at++;
    while (target.size > 1 && bytes[target.at + target.size - 1] == ' ')
        target.size--;
    return parse_target(message, target);
}

// Section 4: HTTP-version SP status-code SP [ reason-phrase ]. Without a reason many servers leave
// out the second space, too: that is understood, and written anew.
enum http_fault parse_status_line(struct http_message *message, uint32_t at, uint32_t end)
{
    struct cursor line = cursor_of(span_of(message->bytes + at, end - at));
    const uint8_t *version = cursor_take(&line, VERSION_SIZE);
    bool spaced = cursor_u8(&line) == ' ';
    const uint8_t *digits = cursor_take(&line, 3);
    if (!cursor_ok(&line) || !spaced)
        return HTTP_FAULT_START_LINE;
    enum http_fault fault = parse_version(version, &message->version);
    if (fault)
        return fault;
    if (digits[0] == '0' || !isdigit(digits[0]) || !isdigit(digits[1]) || !isdigit(digits[2]))
        return HTTP_FAULT_START_LINE;
    message->status =
        (uint16_t)((digits[0] - '0') * 100 + (digits[1] - '0') * 10 + (digits[2] - '0'));
    if (cursor_left(&line) == 0)
        return HTTP_FAULT_NONE;
    if (cursor_u8(&line) != ' ')
        return HTTP_FAULT_START_LINE;
    message->reason = (struct http_part){.at = (uint16_t)(line.at - message->bytes),
                                         .size = (uint16_t)cursor_left(&line)};
    return HTTP_FAULT_NONE;
}
