// Splits an ESI template into text and includes as it arrives. It removes <esi:remove> with its
// content, <esi:comment>, and the delimiters of <!--esi -->. Other comments and CDATA sections are
// text. The result does not depend on how the input is split, and the time is linear. Pure.
#pragma once

#include "base/bytes/span.h"

#define ESI_TAG_SIZE_MAX 16384U

// Starts zeroed. All fields are private.
struct esi_parser {
    const char *section_end; // ends the current comment or CDATA section, or NULL
    uint32_t tag_scanned;    // bytes of an incomplete tag that do not end it
    uint8_t quote;           // open after those bytes, or 0
    bool in_remove;
    bool in_esi_comment;
};

enum esi_token_kind {
    ESI_TOKEN_MORE,    // the input starts with incomplete markup, and nothing is consumed
    ESI_TOKEN_TEXT,    // the consumed bytes are output
    ESI_TOKEN_REMOVED, // the consumed bytes are left out
    ESI_TOKEN_INVALID, // an unsupported or malformed tag, which is left out
    ESI_TOKEN_INCLUDE,
};

struct esi_token {
    enum esi_token_kind kind;
    size_t size;          // bytes consumed
    struct span src, alt; // of an include, in the input and not decoded; `alt` may be empty
    bool continues;       // the include has onerror="continue"
};

// Reads the first token of `input`, which is not empty. `last`: no input follows. A run of text is
// cut after about `text_max` bytes. After ESI_TOKEN_MORE, call it with the same bytes and more.
struct esi_token esi_parse(struct esi_parser *parser, struct span input, bool last,
                           size_t text_max);
