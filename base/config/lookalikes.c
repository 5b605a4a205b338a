// Text that was pasted from a web page or a word processor has characters that look like YAML's
// punctuation but are not. The errors they cause are baffling, so the character is named.

#include "base/config/problems_priv.h"

static const struct {
    const char *bytes, *name, *remedy;
} lookalikes[] = {
    {"\u00a0", "a non-breaking space (U+00A0)", "replace it with a plain space"},
    {"\u202f", "a narrow non-breaking space (U+202F)", "replace it with a plain space"},
    {"\u3000", "an ideographic space (U+3000)", "replace it with a plain space"},
    {"\u200b", "a zero-width space (U+200B)", "remove it"},
    {"\u2018", "a typographic quote", "replace it with ' or \""},
    {"\u201c", "a typographic quote", "replace it with ' or \""},
    {"\u201e", "a typographic quote", "replace it with ' or \""},
    {"\u2013", "an en dash (U+2013)", "replace it with -"},
    {"\uff0c", "a full-width comma (U+FF0C)", "replace it with a plain comma"},
    {"\uff1a", "a full-width colon (U+FF1A)", "replace it with a plain colon"},
    {"```", "a Markdown code fence", "remove the lines with ```"},
};

static bool has_problem_near(const struct config_problems *problems, uint32_t line)
{
    for (uint32_t i = 0; i < problems->count; i++) {
        if (problems->items[i].line == line || problems->items[i].line == line + 1)
            return true;
    }
    return false;
}

// Reports the first lookalike before any comment. Returns false if the line has none.
static bool explain_line(struct span text, uint32_t line, struct config_problems *problems)
{
    uint32_t column = 1;
    for (size_t at = 0; at < text.size && text.data[at] != '#'; at++) {
        for (size_t i = 0; i < COUNT_OF(lookalikes); i++) {
            size_t length = strlen(lookalikes[i].bytes);
            if (length > text.size - at || memcmp(text.data + at, lookalikes[i].bytes, length) != 0)
                continue;
            problems_add(problems, line, column, NULL, "the line contains %s\n%s",
                         lookalikes[i].name, lookalikes[i].remedy);
            return true;
        }
        column += (text.data[at] & 0xc0) != 0x80;
    }
    return false;
}

void problems_explain_lookalikes(struct config_problems *problems, struct span text)
{
    uint32_t line = 1;
    for (size_t at = 0; at < text.size; line++) {
        const uint8_t *newline = memchr(text.data + at, '\n', text.size - at);
        size_t length = newline ? (size_t)(newline - text.data) - at : text.size - at;
        if (length > 0 && has_problem_near(problems, line) &&
            explain_line(span_of(text.data + at, length), line, problems))
            return;
        at += length + 1;
    }
}
