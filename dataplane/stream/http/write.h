// A message is written for its next hop from its parsed form, never passed on as it came: with a
// start line and framing of our own, one space behind each colon, and without what was for this hop
// alone. Fields that nobody changes are copied in runs.
#pragma once

#include "base/error.h"
#include "dataplane/stream/http/message.h"

enum http_edit_kind {
    HTTP_SET,    // in place of all fields of the name
    HTTP_ADD,    // beside them
    HTTP_REMOVE, // all of them
};

struct http_edit {
    enum http_edit_kind kind;
    struct span name, value; // borrowed
};

// What is said of the connection that the message is sent on.
enum http_connection {
    HTTP_CONNECTION_PERSISTS, // nothing: HTTP/1.1 lives on
    HTTP_CONNECTION_CLOSES,
    HTTP_CONNECTION_KEEPS_ALIVE, // to a client of HTTP/1.0 that asked for it
    HTTP_CONNECTION_UPGRADES,    // to the allowed protocols that Upgrade names
};

struct http_changes {
    const struct http_edit *edits; // borrowed
    size_t edit_count;
    struct span target;    // of a request, in place of path and query, if not empty
    struct span authority; // in place of the message's own, if not empty
    enum http_connection connection;
    const struct http_message *upgrade; // whose Upgrade is written, if not the message's own
    // Only for FastCGI and uWSGI: variables as "NAME=value", each followed by NUL. Those in
    // `cgi_params` replace all others of their name, and are left out if their value is empty.
    struct span cgi_variables, cgi_params;
};

// Write the head of a message, as `message->body` and `message->body_size` say that its content is
// sent. ERROR_FULL: it does not fit into `room` bytes. ERROR_INVALID: an edit, the target or the
// authority has bytes that may not stand there, or an edit names a field that is written here
// (Host, framing, Connection and its kin); nothing of `out` may then be sent.
enum error http_write_request(const struct http_message *message,
                              const struct http_changes *changes, uint8_t *out, size_t room,
                              size_t *size);
enum error http_write_response(const struct http_message *message,
                               const struct http_changes *changes, uint8_t *out, size_t room,
                               size_t *size);

// The trailers of a chunked body and its end, behind the last chunk. Framing and hop-by-hop fields
// are left out (RFC 9110 section 6.5.1). The parser has removed more from those of a request.
enum error http_write_trailers(const struct http_message *message, uint8_t *out, size_t room,
                               size_t *size);

// Returns false for the fields that the writer sets itself, which an edit must not name.
bool http_is_editable(struct span name);

// What a status means, for a response without a reason of its own; "" for one that nobody defined.
const char *http_reason(uint16_t status);
