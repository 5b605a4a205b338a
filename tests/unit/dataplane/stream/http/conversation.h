// A connection as a server reads it, told in a line: each request with its content, then what is
// wrong, or that more must come. Fed in whatever pieces, it must say the same.
#pragma once

#include <stdint.h>

#include "base/bytes/span.h"

#define CONVERSATION_TEXT_MAX 4096u

// Reads `bytes` with everything up to each position that is a multiple of `step` received at once,
// each time in other memory, of exactly that size. Returns `text`:
//   "POST /a [hello] GET /b []"   two requests, the first with content
//   "GET / [] !400 host"          one, and one that is refused, with its status and its counter
//   "POST / [he.."                one whose content goes on
const char *conversation(struct span bytes, size_t step, char text[CONVERSATION_TEXT_MAX]);
