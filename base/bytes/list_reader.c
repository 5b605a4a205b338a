#include "base/bytes/list_reader.h"

#include <errno.h>

#include "base/bytes/span_text.h"
#include "base/bytes/utf8.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define INVISIBLE       "the entry has a no-break space or an invisible character; type it again"

enum character {
    CHARACTER_VISIBLE,
    CHARACTER_SPACE,     // may be part of a name, but not at its ends
    CHARACTER_INVISIBLE, // looks like a plain space, or like nothing
    CHARACTER_QUOTE,
    CHARACTER_APOSTROPHE, // a quote only in pairs
};

static const struct {
    uint16_t first, last;
    enum character kind;
} characters[] = {
    {'\t', '\r', CHARACTER_SPACE},         {0x1a, 0x1a, CHARACTER_SPACE}, // end of a DOS file
    {' ', ' ', CHARACTER_SPACE},           {'"', '"', CHARACTER_QUOTE},
    {'\'', '\'', CHARACTER_APOSTROPHE},    {'`', '`', CHARACTER_APOSTROPHE},
    {0x80, 0xa0, CHARACTER_INVISIBLE},     {0xab, 0xab, CHARACTER_QUOTE},
    {0xad, 0xad, CHARACTER_INVISIBLE},     {0xbb, 0xbb, CHARACTER_QUOTE},
    {0x2000, 0x200b, CHARACTER_INVISIBLE}, {0x200c, 0x200d, CHARACTER_SPACE}, // joiners
    {0x200e, 0x200f, CHARACTER_INVISIBLE}, {0x2018, 0x201b, CHARACTER_APOSTROPHE},
    {0x201c, 0x201f, CHARACTER_QUOTE},     {0x2028, 0x202f, CHARACTER_INVISIBLE},
    {0x205f, 0x206f, CHARACTER_INVISIBLE}, {0x3000, 0x3000, CHARACTER_SPACE},
    {0xfeff, 0xfeff, CHARACTER_INVISIBLE},
};

// Classifies the first character of a text that is not empty. A byte that is not UTF-8 is visible,
// because a user name may be in Latin-1.
static enum character first_character(struct span text, size_t *size)
{
    const size_t length = utf8_length(text.data, text.size);
    *size = length > 0 ? length : 1;
    if (length == 0 || length == 4)
        return CHARACTER_VISIBLE;
    uint32_t code = text.data[0] & (length == 1 ? 0x7fU : 0x7fU >> length);
    for (size_t i = 1; i < length; i++)
        code = (code << 6) | (text.data[i] & 0x3fU);
    for (size_t i = 0; i < COUNT_OF(characters); i++) {
        if (code <= characters[i].last)
            return code >= characters[i].first ? characters[i].kind : CHARACTER_VISIBLE;
    }
    return CHARACTER_VISIBLE;
}

static enum character last_character(struct span text, size_t *size)
{
    for (size_t length = 2; length <= 3 && length <= text.size; length++) {
        if (utf8_length(text.data + text.size - length, length) == length)
            return first_character(span_after(text, text.size - length), size);
    }
    return first_character(span_after(text, text.size - 1), size);
}

static bool is_blank(enum character kind)
{
    return kind == CHARACTER_SPACE || kind == CHARACTER_INVISIBLE;
}

static struct span trim(struct span text, bool keeps_ascii)
{
    size_t size;
    while (text.size > 0 && is_blank(first_character(text, &size)) && (size > 1 || !keeps_ascii))
        text = span_after(text, size);
    while (text.size > 0 && is_blank(last_character(text, &size)) && (size > 1 || !keeps_ascii))
        text.size -= size;
    return text;
}

struct span list_trim(struct span text)
{
    return trim(text, false);
}

// Reads one line of the stream into `rest`. Its end, if it has one, becomes a single byte.
static void read_stream(struct list_reader *reader)
{
    size_t size = 0;
    int byte = 0;
    while (byte != '\n' && byte != '\r' && size <= LIST_STREAM_LINE_MAX &&
           (byte = getc_unlocked(reader->stream)) != EOF)
        reader->buffer[size++] = (char)byte;
    if (byte == '\r') {
        const int next = getc_unlocked(reader->stream);
        if (next != '\n')
            ungetc(next, reader->stream);
    } else if (byte != '\n' && byte != EOF) {
        reader->fault = "the line is longer than 4096 bytes";
    }
    if (ferror(reader->stream))
        reader->fault = strerror(errno);
    reader->rest = span_of(reader->buffer, size);
}

static struct span cut_entry(struct list_reader *reader)
{
    struct span *rest = &reader->rest, entry = span_of(rest->data, 0);
    reader->line += !reader->is_mid_line;
    reader->is_mid_line = false;
    for (; rest->size > 0; entry.size++, *rest = span_after(*rest, 1)) {
        const uint8_t byte = rest->data[0];
        if (byte > '\r' && byte != (uint8_t)BYTE_ORDER_MARK[0])
            continue;
        reader->is_mid_line = span_take_prefix(rest, BYTE_ORDER_MARK);
        if (reader->is_mid_line || span_take_prefix(rest, "\n") || span_take_prefix(rest, "\r\n") ||
            span_take_prefix(rest, "\r"))
            break;
    }
    return entry;
}

bool list_reader_next(struct list_reader *reader, struct span *entry)
{
    while (!reader->fault) {
        if (reader->stream && reader->rest.size == 0)
            read_stream(reader);
        if (reader->rest.size == 0 && !reader->fault)
            return false;
        struct span text = cut_entry(reader);
        if (span_take_prefix(&text, "\xff\xfe") || span_take_prefix(&text, "\xfe\xff"))
            reader->fault = "the text is in UTF-16; save the file as UTF-8";
        else if (memchr(text.data, '\0', text.size))
            reader->fault = "NUL byte, as in UTF-16 or compressed data; save the file as UTF-8";
        *entry = trim(text, reader->keeps_spaces);
        text = list_trim(text);
        if (!reader->fault && text.size > 0 && text.data[0] != '#')
            return true;
    }
    return false;
}

static bool is_quote(enum character kind)
{
    return kind == CHARACTER_QUOTE || kind == CHARACTER_APOSTROPHE;
}

// Returns the text between a pair of quotes, or else all of it.
static struct span unquote(struct span text)
{
    size_t first, last;
    if (text.size == 0 || !is_quote(first_character(text, &first)) || first == text.size ||
        last_character(text, &last) != first_character(text, &first) || (first > 1) != (last > 1))
        return text;
    return span_of(text.data + first, text.size - first - last);
}

static bool has_invisible(struct span text)
{
    for (size_t size; text.size > 0; text = span_after(text, size)) {
        if (text.data[0] > ' ' && text.data[0] < 0x80)
            size = 1;
        else if (first_character(text, &size) == CHARACTER_INVISIBLE)
            return true;
    }
    return false;
}

const char *list_clean_field(struct span *field)
{
    *field = list_trim(unquote(list_trim(*field)));
    size_t size;
    if (field->size > 0 && (first_character(*field, &size) == CHARACTER_QUOTE ||
                            last_character(*field, &size) == CHARACTER_QUOTE))
        return "the entry has a stray quote; remove it";
    for (size_t i = 0; i < field->size; i++) {
        if ((field->data[i] < ' ' && field->data[i] != '\t') || field->data[i] == 0x7f)
            return "the entry has a control character; type it again";
    }
    return has_invisible(*field) ? INVISIBLE : NULL;
}

const char *list_secret_fault(struct span secret)
{
    if (unquote(secret).size != secret.size)
        return "the secret is in quotes, which would be part of it; remove them";
    return has_invisible(secret) ? INVISIBLE : NULL;
}
