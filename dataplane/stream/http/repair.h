// Rewrites the sloppy response head of an old server in the strict form that the parser accepts.
// Only what has one possible meaning is repaired; the parser still refuses the rest. Requests get
// none of these repairs, because a proxy in front of Weir may have read them differently.
#pragma once

#include "base/bytes/span.h"

// Returns the size of the head that `received` starts with, or 0 if it is incomplete. Lines may end
// in a bare LF. The first `searched` bytes are known not to hold a whole head.
size_t http_repair_find_end(struct span received, size_t searched);

// Writes the repaired form of a complete head, and returns its size; 0 if it exceeds `room`.
//  - A bare LF becomes CRLF, and empty lines before the status line go (RFC 9112 section 2.2).
//  - Runs of white space around the status code become one space (section 4).
//  - White space before a colon goes (section 5.1), and folded lines are joined (section 5.2).
//  - Content-Length loses leading zeros and repetitions of one number (RFC 9110 section 8.6).
//  - Transfer-Encoding counts in HTTP/1.0 too, but the connection is then not reused (RFC 9112
//    section 6.1).
//  - Transfer-Encoding overrides Content-Length (section 6.3), unless it is empty or `identity`,
//    in which case it goes. The connection is not reused after either.
//  - Another version than HTTP/1.x is read as HTTP/1.0.
//  - Control characters other than NUL and CR become spaces, except in the framing fields.
size_t http_repair_response(struct span head, uint8_t *out, size_t room);
