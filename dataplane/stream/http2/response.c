// Checks the responses of servers (RFC 9113 section 8). nghttp2's own checks are off for them,
// because they refuse harmless mistakes that nginx and HAProxy both accept. What could end a
// message at two places is still refused.
#include "dataplane/stream/http2/http2_priv.h"

static bool malformed(struct response_facts *facts)
{
    facts->malformed = true;
    return false;
}

// RFC 9110 section 8.6: a number that is repeated stands for itself.
static bool check_length(struct response_facts *facts, struct span *value)
{
    struct span list = *value, element;
    bool is_first = !facts->has_length, is_empty = true;
    while (http_list_next(&list, &element)) {
        while (element.size > 1 && element.data[0] == '0')
            element = span_of(element.data + 1, element.size - 1);
        uint64_t length;
        if (!http_number(element, &length) || (facts->has_length && length != facts->length))
            return malformed(facts);
        facts->length = length;
        facts->has_length = true;
        *value = element;
        is_empty = false;
    }
    return is_empty ? malformed(facts) : is_first;
}

bool response_check_field(struct response_facts *facts, bool is_trailer, struct span name,
                          struct span *value)
{
    if (!nghttp2_check_header_name(name.data, name.size))
        return malformed(facts);
    if (name.data[0] == ':') { // section 8.3
        uint64_t status;
        if (is_trailer || facts->has_field || facts->status || !span_is_text(name, ":status") ||
            value->size != 3 || !http_number(*value, &status) || status < 100)
            return malformed(facts);
        facts->status = (uint16_t)status;
        return true;
    }
    facts->has_field = true;
    if (is_trailer) // the serializer leaves out what would frame a message
        return true;
    if (is_connection_field(name))
        return malformed(facts);
    return !span_is_text(name, "content-length") || check_length(facts, value);
}

bool response_check_block(struct http2_stream *stream, const struct response_facts *facts, bool end)
{
    uint16_t status = facts->status;
    if (facts->malformed)
        return false;
    if (stream->has_final) // section 8.1: trailers end the stream
        return end;
    if (status < 200)
        return status > 0 && !end;
    // RFC 9110 section 6.4.1
    bool is_tunnel = stream->connects && status / 100 == 2;
    stream->discards_data = !is_tunnel && (stream->is_head || status == 204 || status == 304);
    stream->has_length = facts->has_length && !is_tunnel && !stream->discards_data;
    stream->length = facts->length;
    return true;
}
