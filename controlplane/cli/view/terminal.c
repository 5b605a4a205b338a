#include "controlplane/cli/view/terminal.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes/escape.h"
#include "base/check.h"

void terminal_print_value(const void *value, size_t size, FILE *out)
{
    // Each record of a topic comes here, and isatty() is a system call.
    static int known_fd = -1;
    static bool is_terminal;
    if (fileno(out) != known_fd) {
        known_fd = fileno(out);
        is_terminal = isatty(known_fd);
    }
    if (size == 0)
        return;
    if (!is_terminal) {
        fwrite(value, 1, size, out);
        return;
    }
    // A carriage return is safe only before a line feed: alone, it overwrites the line.
    const char *at = value;
    for (const char *end; (end = memmem(at, size, "\r\n", 2)); at = end + 1) {
        escape_print(at, (size_t)(end - at), "\n\t", out);
        size -= (size_t)(end + 1 - at);
    }
    escape_print(at, size, "\n\t", out);
}

void terminal_print_lines(const char *text, FILE *out)
{
    escape_print(text, strlen(text), "\n", out);
}

static unsigned code_point(const uint8_t *at, size_t length)
{
    CHECK(length <= 3); // no longer character is a control
    unsigned code = length == 1 ? at[0] : at[0] & (0xffU >> (length + 1));
    for (size_t i = 1; i < length; i++)
        code = code << 6 | (at[i] & 0x3fU);
    return code;
}

int terminal_print_json(const json_t *value, FILE *out, size_t flags)
{
    char *text = json_dumps(value, flags);
    if (!text)
        return -1;
    const uint8_t *bytes = (const uint8_t *)text;
    size_t size = strlen(text);
    size_t written = 0;
    // jansson has escaped the C0 controls of strings, so those that are left are indentation.
    for (size_t at = 0, taken = 1; at < size; at += taken) {
        taken = 1;
        if (bytes[at] < 0x7f || escape_is_printable(bytes + at, size - at, &taken))
            continue;
        fwrite(bytes + written, 1, at - written, out);
        fprintf(out, "\\u%04X", code_point(bytes + at, taken));
        written = at + taken;
    }
    fwrite(bytes + written, 1, size - written, out);
    free(text);
    return ferror(out) ? -1 : 0;
}
