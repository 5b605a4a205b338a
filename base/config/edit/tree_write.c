// Writes a tree as YAML text, with aliases and merge keys expanded.
#include <strings.h>

#include "base/config/tree_priv.h"

void tree_write_quoted(FILE *out, const char *text)
{
    fputc('"', out);
    for (const uint8_t *at = (const uint8_t *)text; *at; at++) {
        if (*at == '\n' || *at == '\r' || *at == '\t')
            fprintf(out, "\\%c", *at == '\n' ? 'n' : *at == '\r' ? 'r' : 't');
        else if (*at < ' ' || *at == 0x7f)
            fprintf(out, "\\x%02x", *at);
        else if (at[0] == 0xc2 && at[1] >= 0x80 && at[1] < 0xa0) // a C1 control character
            fprintf(out, "\\x%02x", *++at);
        else if (*at == '"' || *at == '\\')
            fprintf(out, "\\%c", *at);
        else
            fputc(*at, out);
    }
    fputc('"', out);
}

static void write_scalar(FILE *out, const struct tree_node *node)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
    const char *text = node->text ? node->text : "";
    if (node->tag)
        fprintf(out, "%s ", node->tag);
    if (node->is_null)
        fputs(text[0] ? text : "~", out);
    else if (text[0] && !strchr("-.", text[0]) && text[strspn(text, plain)] == '\0' &&
             strcasecmp(text, "null") != 0)
        fputs(text, out);
    else
        tree_write_quoted(out, text);
}

// Entries of the outer `levels` get a line each.
static void write_node(FILE *out, const struct tree_node *node, int depth, int levels)
{
    if (node->kind != TREE_MAP && node->kind != TREE_LIST) {
        write_scalar(out, node);
        return;
    }
    fputc(node->kind == TREE_MAP ? '{' : '[', out);
    for (const struct tree_node *it = node->first; it; it = it->next) {
        if (it != node->first)
            fputs(depth < levels ? "," : ", ", out);
        if (depth < levels)
            fprintf(out, "\n%*s", depth + 1, "");
        if (it->key) {
            write_scalar(out, it->key);
            fputs(": ", out);
        }
        write_node(out, it, depth + 1, levels);
    }
    fputc(node->kind == TREE_MAP ? '}' : ']', out);
}

void tree_write_value(FILE *out, const struct tree_node *node)
{
    write_node(out, node, 0, 0);
}

void tree_write_document(FILE *out, const struct tree_node *root)
{
    write_node(out, root, 0, 4); // down to one server a line
    fputc('\n', out);
}
