#include "dataplane/stream/route/example.h"

#define DEPTH_MAX 16U

// Returns what follows the class that starts at `at`.
static const char *skip_class(const char *at)
{
    at += at[1] == '^' ? 2 : 1;
    for (at += *at == ']'; *at && *at != ']'; at++)
        at += *at == '\\' && at[1];
    return at + (*at == ']');
}

// Returns the `)` that ends the group in which `at` is, or the end of the pattern.
static const char *skip_alternatives(const char *at)
{
    for (uint32_t depth = 0; *at && (*at != ')' || depth > 0);) {
        depth = depth + (*at == '(') - (*at == ')');
        at = *at == '[' ? skip_class(at) : at + (*at == '\\' && at[1] ? 2 : 1);
    }
    return at;
}

static void put_escape(char letter, struct byte_writer *out)
{
    if (strchr("dwS", letter))
        bytes_put_u8(out, letter == 'd' ? '1' : 'a');
    else if (!strchr("AzZbB", letter))
        bytes_put_u8(out, (uint8_t)letter);
}

static const char *put_sequence(const char *at, uint32_t depth, struct byte_writer *out);

// `at` follows the opening parenthesis. Options and lookarounds add nothing.
static const char *put_group(const char *at, uint32_t depth, struct byte_writer *out)
{
    bool is_named =
        strncmp(at, "?P<", 3) == 0 || (strncmp(at, "?<", 2) == 0 && !strchr("=!", at[2]));
    if (is_named || strncmp(at, "?:", 2) == 0)
        at += strcspn(at, is_named ? ">" : ":");
    if (*at != '?' && depth < DEPTH_MAX)
        at = put_sequence(at + (*at == '>' || *at == ':'), depth + 1, out);
    at = skip_alternatives(at);
    return at + (*at == ')');
}

static const char *put_atom(const char *at, uint32_t depth, struct byte_writer *out)
{
    if (*at == '(')
        return put_group(at + 1, depth, out);
    if (*at == '[') {
        if (at[1] == '\\' && at[2])
            put_escape(at[2], out);
        else
            bytes_put_u8(out, at[1] == '^' ? 'a' : (uint8_t)at[1]);
        return skip_class(at);
    }
    if (*at == '\\' && at[1])
        put_escape(*++at, out);
    else if (*at == '.' && (at[1] == '*' || at[1] == '+'))
        bytes_put_string(out, EXAMPLE_NAME);
    else if (*at != '^' && *at != '$')
        bytes_put_u8(out, (uint8_t)*at);
    return at + 1;
}

static const char *put_sequence(const char *at, uint32_t depth, struct byte_writer *out)
{
    while (*at && *at != '|' && *at != ')') {
        size_t size = out->size;
        bool is_wildcard = *at == '.';
        at = put_atom(at, depth, out);
        if (*at == '?' || (*at == '*' && !is_wildcard))
            out->size = size;
        if (*at == '{')
            at += strcspn(at, "}");
        at += strspn(at, "?*+}");
    }
    return at;
}

void regex_example(const char *pattern, struct byte_writer *out)
{
    put_sequence(pattern, 0, out);
}
