// Texts from strangers between quotes, for a terminal, a JSON parser or a person with grep: control
// bytes, C1 controls, line and paragraph separators and bytes that are not UTF-8 (RFC 3629) never
// reach them as they are.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define ESCAPE_SIZE 16 // the longest spelling of a character: \x00 for each of its bytes

// Spells the character at `at`, where `left` bytes are, above 0, into `out` (ESCAPE_SIZE bytes, not
// terminated). Returns the spelling's length; `*taken`: the character's. In JSON, which has no way
// to spell a byte, one that is no character becomes U+FFFD.
size_t escape_character(const uint8_t *at, size_t left, bool json, char *out, size_t *taken);

// Returns true if a terminal shows the character at `at` as text, where `left` bytes are, above 0.
// Controls, marks that reorder a line, and bytes that are not UTF-8 are not text. `*taken` gets the
// character's length.
bool escape_is_printable(const uint8_t *at, size_t left, size_t *taken);

// Writes text with '?' in place of each character that is not printable and not one of `kept`.
void escape_print(const void *text, size_t size, const char *kept, FILE *out);

// Two hexadecimal digits for each byte, and a terminator.
void escape_hex(const uint8_t *bytes, size_t size, char *text);

// Whether a byte is a character that stands for itself.
static inline bool escape_is_plain(uint8_t byte)
{
    return byte >= 0x20 && byte < 0x7f && byte != '"' && byte != '\\';
}
