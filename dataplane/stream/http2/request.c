// Finds malformed requests (RFC 9113 section 8), whose streams are reset. These are the rules that
// only HTTP/2 has. nghttp2 would give the same verdicts, but reads each value byte by byte.
#include <ctype.h>

#include "dataplane/stream/http2/http2_priv.h"

// The bits of `seen` in struct http2_stream.
enum {
    METHOD = 1 << 0,
    SCHEME = 1 << 1,
    PATH = 1 << 2,
    AUTHORITY = 1 << 3,
    PROTOCOL = 1 << 4,
    HOST = 1 << 5,
    END_OF_PSEUDOS = 1 << 6,
    METHOD_OPTIONS = 1 << 7,
    SCHEME_HTTP = 1 << 8,
    PATH_ABSOLUTE = 1 << 9,
    PATH_ASTERISK = 1 << 10,
};

// Returns false if the field is repeated or empty.
static bool note_once(struct http2_stream *stream, uint16_t field, struct span value)
{
    bool is_first = !(stream->seen & field);
    stream->seen |= field;
    return is_first && value.size > 0;
}

static bool is_authority(struct span value)
{
    return nghttp2_check_authority(value.data, value.size) && !memchr(value.data, '@', value.size);
}

// RFC 3986 section 3.1
static bool check_scheme(struct http2_stream *stream, struct span value)
{
    if (http_same(value, span_of_string("https")) || http_same(value, span_of_string("http")))
        stream->seen |= SCHEME_HTTP;
    for (size_t i = 0; !(stream->seen & SCHEME_HTTP) && i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (!isalpha(byte) && (i == 0 || byte == 0 || !strchr("0123456789+-.", byte)))
            return false;
    }
    return note_once(stream, SCHEME, value);
}

// Section 8.3.1, and RFC 8441 section 4
static bool check_pseudo(struct http2_stream *stream, struct span name, struct span value)
{
    if (span_is_text(name, ":method")) {
        stream->connects = span_is_text(value, "CONNECT");
        stream->seen |= span_is_text(value, "OPTIONS") ? METHOD_OPTIONS : 0;
        return note_once(stream, METHOD, value) && nghttp2_check_method(value.data, value.size);
    }
    if (span_is_text(name, ":path") && note_once(stream, PATH, value)) {
        stream->seen |= value.data[0] == '/' ? PATH_ABSOLUTE : 0;
        stream->seen |= span_is_text(value, "*") ? PATH_ASTERISK : 0;
        return nghttp2_check_path(value.data, value.size);
    }
    if (span_is_text(name, ":authority"))
        return note_once(stream, AUTHORITY, value) && is_authority(value);
    if (span_is_text(name, ":protocol"))
        return note_once(stream, PROTOCOL, span_trim(value)) && !field_value_has_control(value);
    return span_is_text(name, ":scheme") && check_scheme(stream, value);
}

static bool check_length(struct http2_stream *stream, struct span value)
{
    if (stream->has_length)
        return false;
    stream->has_length = true;
    while (value.size > 1 && value.data[0] == '0')
        value = span_after(value, 1);
    return span_parse_decimal(value, 19, &stream->length) && stream->length <= INT64_MAX;
}

// RFC 9218 section 4: unknown members and invalid values are ignored.
static void read_priority(struct http2_stream *stream, struct span list)
{
    for (struct span member; http_list_next(&list, &member);) {
        member = span_cut(&member, ';');
        if (member.size == 3 && memcmp(member.data, "u=", 2) == 0 && (member.data[2] ^ '0') < 8)
            stream->urgency = member.data[2] ^ '0';
        else if (span_is_text(member, "i") || span_is_text(member, "i=?1"))
            stream->incremental = true;
    }
    const nghttp2_extpri priority = {.urgency = stream->urgency, .inc = stream->incremental};
    nghttp2_session_change_extpri_stream_priority(stream->session->library, stream->id, &priority,
                                                  0);
}

bool request_check_field(struct http2_stream *stream, struct span name, struct span value)
{
    if (name.size > 0 && name.data[0] == ':')
        return !(stream->seen & END_OF_PSEUDOS) && check_pseudo(stream, name, value);
    stream->seen |= END_OF_PSEUDOS;
    if (!field_name_is_valid(name))
        return false;
    if (span_is_text(name, "host") && (!stream->has_final || is_authority(value)))
        return note_once(stream, HOST, value) && is_authority(value);
    // The parser decides about control characters. It allows none in the fields below.
    if (field_value_has_control(value))
        return field_value_is_one_line(value);
    if (span_is_text(name, "content-length"))
        return check_length(stream, value);
    if (span_is_text(name, "te")) // section 8.2.2
        return http_same(value, span_of_string("trailers"));
    if (span_is_text(name, "priority") && !stream->has_final)
        read_priority(stream, value);
    return !is_connection_field(name);
}

bool request_check_block(struct http2_stream *stream, bool end)
{
    uint32_t seen = stream->seen |= END_OF_PSEUDOS;
    if (stream->has_final) // section 8.1: trailers end the stream
        return end;
    if (stream->connects && !(seen & PROTOCOL)) { // section 8.5
        stream->has_length = false;
        return (seen & (SCHEME | PATH | AUTHORITY)) == AUTHORITY;
    }
    bool has_host =
        seen & PROTOCOL ? stream->connects && seen & AUTHORITY : seen & (AUTHORITY | HOST);
    bool has_valid_path = !(seen & SCHEME_HTTP) || seen & PATH_ABSOLUTE ||
                          (seen & PATH_ASTERISK && seen & METHOD_OPTIONS);
    return seen & METHOD && seen & SCHEME && seen & PATH && has_host && has_valid_path;
}
