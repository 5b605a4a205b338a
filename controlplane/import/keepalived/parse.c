// Parses keepalived's lines and blocks, with includes, parameters and conditional lines.
#include <errno.h>
#include <libgen.h>
#include <unistd.h>

#include "controlplane/import/keepalived/keepalived_priv.h"

#define SPACE             " \t\r"
#define NAME_CHARACTERS   "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
#define LINE_LENGTH_MAX   4096
#define SUBSTITUTIONS_MAX 100 // in one line

struct parser {
    struct import *import;
    struct keepalived_statement *block; // the innermost open one
    struct import_place place;
    json_t *parameters;
    uint32_t block_depth, include_depth;
};

static void fail(struct parser *parser, const char *subject, const char *text)
{
    import_report(parser->import, parser->place, IMPORT_ERROR, subject, "%s", text);
}

json_t *keepalived_split(struct import *import, const char *line)
{
    json_t *words = import_keep(import, json_array());
    for (line += strspn(line, SPACE); !strchr("#!", *line); line += strspn(line, SPACE)) {
        bool is_quoted = *line == '"' || *line == '\'';
        const char *start = line + is_quoted;
        const char *end = is_quoted ? strchrnul(start, *line) : start + strcspn(start, SPACE "#!");
        if (!is_quoted && end - start > 1 && end[-1] == '{')
            end--;
        json_array_append_new(words, json_stringn_nocheck(start, (size_t)(end - start)));
        line = end + (is_quoted && *end);
    }
    return words;
}

// Replaces `$NAME` and `${NAME}`, also in the results. An undefined name stays as it is.
static const char *substitute(struct parser *parser, const char *line)
{
    uint32_t count = 0;
    for (const char *at = line; (at = strchr(at, '$'));) {
        bool has_braces = at[1] == '{';
        const char *name = at + 1 + has_braces, *end = name + strspn(name, NAME_CHARACTERS);
        const json_t *value = json_object_getn(parser->parameters, name, (size_t)(end - name));
        if (!value || (has_braces ? *end != '}' : !strchr(SPACE, *end))) {
            at = end;
            continue;
        }
        if (++count > SUBSTITUTIONS_MAX || strlen(line) > LINE_LENGTH_MAX) {
            fail(parser, "parameter", "it refers to itself, or makes the line too long");
            return "";
        }
        at = line = import_format(parser->import, "%.*s%s%s", (int)(at - line), line,
                                  json_string_value(value), end + has_braces);
    }
    return line;
}

// `@ID` keeps a line only on the host of that name, and `@^ID` only on the others.
static const char *apply_condition(struct parser *parser, const char *line)
{
    char host[256] = "";
    (void)gethostname(host, sizeof(host) - 1);
    host[strcspn(host, ".")] = '\0';
    const char *condition = import_copy(parser->import, line, strcspn(line, SPACE));
    bool is_negated = condition[1] == '^';
    bool applies = (strcmp(condition + 1 + is_negated, host) == 0) != is_negated;
    import_report(parser->import, parser->place, IMPORT_TRANSLATED, condition,
                  "the line is %s on this host, %s", applies ? "used" : "skipped", host);
    line += strlen(condition);
    return applies ? line + strspn(line, SPACE) : "";
}

static void parse_files(struct parser *parser, struct import_file *files);

// A relative path starts at the file that has the `include`.
static void include(struct parser *parser, const char *pattern)
{
    struct import *import = parser->import;
    if (pattern[0] != '/' && parser->include_depth > 0)
        pattern = import_format(import, "%s/%s",
                                dirname(import_format(import, "%s", parser->place.file)), pattern);
    struct import_file *files = NULL;
    if (++parser->include_depth > IMPORT_DEPTH_MAX)
        fail(parser, "include", "files are nested too deeply, or include each other");
    else if (!import_read_glob(import, pattern, &files))
        import_report(import, parser->place, IMPORT_UNSUPPORTED, "include", "cannot read %s: %s",
                      pattern, strerror(errno));
    parse_files(parser, files);
    parser->include_depth--;
}

static struct keepalived_statement *add_statement(struct parser *parser, size_t words_max)
{
    struct keepalived_statement *block = parser->block;
    struct keepalived_statement *statement = import_allocate(parser->import, sizeof(*statement));
    statement->place = parser->place;
    statement->words =
        (const char **)import_allocate(parser->import, (words_max + 1) * sizeof(char *));
    statement->parent = block;
    *(block->last_child ? &block->last_child->next : &block->children) = statement;
    block->last_child = statement;
    return statement;
}

// `{` opens the block of the last statement, which may be on an earlier line.
static void take_brace(struct parser *parser, const char *brace)
{
    bool opens = *brace == '{';
    struct keepalived_statement *block = opens ? parser->block->last_child : parser->block->parent;
    parser->block_depth = opens ? parser->block_depth + 1 : parser->block_depth - 1;
    if (!block)
        fail(parser, brace, opens ? "a keyword must precede it" : "no block is open");
    else if (parser->block_depth > IMPORT_DEPTH_MAX)
        fail(parser, brace, "blocks are nested too deeply");
    else
        parser->block = block;
}

// Two keywords of `virtual_server`, and one of its checks, have an older spelling.
static const char *current_spelling(const char *keyword)
{
    static const char *const pairs[][2] = {
        {"lb_algo", "lvs_sched"}, {"lb_kind", "lvs_method"}, {"nb_get_retry", "retry"}};
    for (size_t i = 0; i < COUNT_OF(pairs); i++) {
        if (strcmp(keyword, pairs[i][0]) == 0)
            return pairs[i][1];
    }
    return keyword;
}

static void parse_words(struct parser *parser, const json_t *words)
{
    struct keepalived_statement *statement = NULL;
    size_t count = json_array_size(words);
    for (size_t i = 0; i < count && !parser->import->failed; i++) {
        const char *word = json_string_value(json_array_get(words, i));
        // `includer` and the like differ only in their treatment of errors.
        if (i == 0 && count == 2 && strncmp(word, "include", 7) == 0 && strlen(word) <= 8) {
            include(parser, json_string_value(json_array_get(words, 1)));
            return;
        }
        if (strcmp(word, "{") == 0 || strcmp(word, "}") == 0) {
            take_brace(parser, word);
            statement = NULL;
        } else if (statement) {
            statement->words[statement->word_count++] = word;
        } else {
            statement = add_statement(parser, count - i);
            statement->words[statement->word_count++] = current_spelling(word);
        }
    }
}

static void parse_line(struct parser *parser, const char *line)
{
    line += strspn(line, SPACE);
    if (*line == '@')
        line = apply_condition(parser, line);
    if (strchr("#!", *line))
        return;
    size_t name_length = *line == '$' ? strspn(line + 1, NAME_CHARACTERS) : 0;
    if (strlen(line) > LINE_LENGTH_MAX)
        fail(parser, "line", "it has more than 4096 bytes");
    else if (name_length == 0 || line[1 + name_length] != '=')
        parse_words(parser, keepalived_split(parser->import, substitute(parser, line)));
    else if (line[strlen(line) - 1] == '\\')
        fail(parser, "parameter", "definitions of several lines are not supported; expand it");
    else
        import_set(parser->parameters, import_copy(parser->import, line + 1, name_length),
                   line + name_length + 2);
}

static void parse_files(struct parser *parser, struct import_file *files)
{
    for (struct import_file *file = files; file; file = file->next) {
        char *rest = file->text;
        for (uint32_t number = 1; rest && !parser->import->failed; number++) {
            parser->place = (struct import_place){file->path, number};
            parse_line(parser, strsep(&rest, "\n"));
        }
    }
}

struct keepalived_statement *keepalived_parse(struct import *import, struct import_file *files)
{
    struct keepalived_statement *root = import_allocate(import, sizeof(*root));
    struct parser parser = {
        .import = import, .block = root, .parameters = import_keep(import, json_object())};
    parse_files(&parser, files);
    if (parser.block != root && !import->failed)
        keepalived_report(import, parser.block, IMPORT_ERROR, "the block has no closing `}`");
    return root;
}
