// nginx's syntax: words, quotes, blocks and `include`.
#include <ctype.h>
#include <errno.h>
#include <unistd.h>

#include "controlplane/import/nginx/nginx_priv.h"

struct parser {
    struct nginx *nginx;
    const char *at;
    struct import_place place;
    json_t *words; // of the current directive
};

// What the standard files mean, for a machine without nginx. Weir sends the usual CGI variables and
// knows the usual media types by itself.
static const struct {
    const char *name, *text;
} standard_files[] = {
    {"mime.types", ""},
    {"fastcgi_params", ""},
    {"uwsgi_params", ""},
    {"options-ssl-nginx.conf", ""},
    {"fastcgi.conf", "fastcgi_param SCRIPT_FILENAME $document_root$fastcgi_script_name;"},
    {"fastcgi-php.conf", "try_files $fastcgi_script_name =404; include fastcgi.conf;"},
    {"proxy_params", "proxy_set_header Host $http_host; proxy_set_header X-Real-IP $remote_addr;"
                     "proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;"
                     "proxy_set_header X-Forwarded-Proto $scheme;"},
};

static void fail(struct parser *parser, const char *message)
{
    if (!parser->nginx->import->failed)
        import_report(parser->nginx->import, parser->place, IMPORT_ERROR, "syntax", "%s", message);
}

static void skip_space(struct parser *parser)
{
    while (isspace((uint8_t)*parser->at) || *parser->at == '#') {
        parser->place.line += *parser->at == '\n';
        parser->at += *parser->at == '#' ? strcspn(parser->at, "\n") : 1;
    }
}

static void read_word(struct parser *parser)
{
    static const char escapes[] = "\"'\\trn", meanings[] = "\"'\\\t\r\n";
    int quote = strchr("\"'", *parser->at) ? *parser->at++ : 0;
    const char *end = parser->at;
    while (*end && (quote ? *end != quote : !isspace((uint8_t)*end) && !strchr(";{", *end)))
        end += (*end == '\\' && end[1]) || starts(end, "${") ? 2 : 1;
    if (quote && !*end)
        fail(parser, "this quote is not closed");
    char *word = import_allocate(parser->nginx->import, (size_t)(end - parser->at) + 1);
    for (char *out = word; parser->at < end; parser->at++) {
        const char *escape =
            *parser->at == '\\' && parser->at + 1 < end ? strchr(escapes, parser->at[1]) : NULL;
        parser->place.line += *parser->at == '\n';
        *out++ = *(escape ? &meanings[escape - escapes] : parser->at);
        parser->at += escape != NULL;
    }
    parser->at += quote && *end;
    json_array_append_new(parser->words, json_string_nocheck(word));
}

static struct directive *read_directive(struct parser *parser)
{
    struct import *import = parser->nginx->import;
    struct directive *directive = import_allocate(import, sizeof(*directive));
    directive->place = parser->place;
    json_array_clear(parser->words);
    for (; *parser->at && !strchr(";{}", *parser->at) && !import->failed; skip_space(parser))
        read_word(parser);
    size_t count = json_array_size(parser->words);
    if (count == 0 || !*parser->at || *parser->at == '}') {
        parser->place = directive->place;
        fail(parser, count ? "this directive does not end in `;`"
                           : "`;` or `{` without a directive; a template must be filled in first");
        return NULL;
    }
    const char **words = (const char **)import_allocate(import, (count + 4) * sizeof(*words));
    for (size_t i = 0; i < count + 4; i++) {
        const char *word = json_string_value(json_array_get(parser->words, i));
        words[i] = word ? import_copy(import, word, strlen(word)) : "";
    }
    directive->name = words[0];
    directive->args = words + 1;
    directive->count = count - 1;
    directive->is_block = *parser->at++ == '{';
    parser->nginx->directive_count++;
    return directive;
}

static void strip_parentheses(struct nginx *nginx, struct directive *test)
{
    if (test->args[0][0] != '(' || !ends(test->args[test->count - 1], ")")) {
        REPORT(test, ERROR, "the condition needs parentheses");
        return;
    }
    const char **last = &test->args[test->count - 1];
    *last = import_copy(nginx->import, *last, strlen(*last) - 1);
    test->count -= !**last;
    if (!*++test->args[0]) {
        test->args++;
        test->count--;
    }
}

static void append(struct nginx *nginx, struct directive *block, struct directive *directive)
{
    directive->parent = block;
    *(block->last ? &block->last->next : &block->first) = directive;
    block->last = directive;
    directive->is_used = block->is_used || import_is_among(block->name, "map|geo|types");
    if (is(directive->name, "if") && !directive->is_used)
        strip_parentheses(nginx, directive);
}

static void parse_files(struct nginx *nginx, struct directive *block, struct import_file *files,
                        unsigned depth);

// An empty directory is no reason for doubt. A missing one may exist where nginx runs.
static bool lacks_directory(struct nginx *nginx, const char *pattern)
{
    const char *slash = memrchr(pattern, '/', strcspn(pattern, "*?["));
    const char *directory = FORMAT("%.*s.", slash ? (int)(slash + 1 - pattern) : 0, pattern);
    const char *copy = string_after(directory, "/etc/nginx/");
    return nginx->import->opens_files && access(import_path(nginx->import, directory), F_OK) < 0 &&
           (!copy || access(import_path(nginx->import, copy), F_OK) < 0);
}

static void include(struct nginx *nginx, struct directive *block, struct directive *directive,
                    unsigned depth)
{
    const char *path = directive->args[0];
    struct import_file *files;
    bool is_read = import_read_glob(nginx->import, path, &files);
    int error = errno;
    if (!files && starts(path, "/etc/nginx/") && (is_read || error == ENOENT)) { // a copy
        is_read = import_read_glob(nginx->import, path + strlen("/etc/nginx/"), &files);
        if (files)
            REPORT(directive, TRANSLATED, "%s is read from %s", path, nginx->import->directory);
    } else if (!is_read && !files && error == ENOENT && path[0] != '/') {
        files = import_read(nginx->import, FORMAT("/etc/nginx/%s", path));
        is_read = files != NULL;
        if (is_read)
            REPORT(directive, TRANSLATED, "%s is read from /etc/nginx", path);
    }
    for (size_t i = 0; !is_read && error == ENOENT && i < COUNT_OF(standard_files); i++) {
        is_read = is(basename(path), standard_files[i].name);
        if (!is_read)
            continue;
        REPORT(directive, TRANSLATED, "%s is missing, so its usual content is assumed", path);
        files = import_file_of(nginx->import, path, span_of_string(standard_files[i].text));
    }
    if (is_read && !files && import_is_among(block->name, "server|location") &&
        lacks_directory(nginx, path)) {
        is_read = false;
        error = ENOENT;
    }
    if (!is_read) {
        REPORT(directive, DENIED, "%s may have access rules: %s", path, strerror(error));
        block->denies = true;
    }
    parse_files(nginx, block, files, depth + 1);
}

// Lua has another syntax, in which only braces, quotes and comments matter here.
static void skip_lua(struct parser *parser)
{
    int quote = 0;
    for (size_t depth = 0; *parser->at && (quote || depth || *parser->at != '}'); parser->at++) {
        int byte = (uint8_t)*parser->at;
        parser->place.line += byte == '\n';
        if (quote && byte == '\\' && parser->at[1])
            parser->at++;
        else if (quote)
            quote = byte == quote || byte == '\n' ? 0 : quote;
        else if (starts(parser->at, "--"))
            quote = '\n';
        else if (byte == '"' || byte == '\'')
            quote = byte;
        else
            depth = depth + (byte == '{') - (byte == '}');
    }
}

// Stops at a `}` or at the end of the file.
static void parse_block(struct parser *parser, struct directive *block, unsigned depth)
{
    struct nginx *nginx = parser->nginx;
    if (depth > IMPORT_DEPTH_MAX)
        fail(parser, "blocks and includes are nested too deeply; does a file include itself?");
    for (skip_space(parser); *parser->at && *parser->at != '}'; skip_space(parser)) {
        struct directive *directive = read_directive(parser);
        if (!directive || nginx->import->failed)
            return;
        if (is(directive->name, "include") && directive->count == 1)
            include(nginx, block, directive, depth);
        else
            append(nginx, block, directive);
        if (!directive->is_block)
            continue;
        if (ends(directive->name, "_by_lua_block"))
            skip_lua(parser);
        else
            parse_block(parser, directive, depth + 1);
        if (*parser->at != '}') {
            parser->place = directive->place;
            fail(parser, "this block is not closed");
            return;
        }
        parser->at++;
    }
}

static void parse_files(struct nginx *nginx, struct directive *block, struct import_file *files,
                        unsigned depth)
{
    for (; files && !nginx->import->failed; files = files->next) {
        struct parser parser = {nginx, files->text, {files->path, 1}, json_array()};
        parse_block(&parser, block, depth);
        if (*parser.at)
            fail(&parser, "this `}` closes no block");
        json_decref(parser.words);
    }
}

struct directive *nginx_parse(struct nginx *nginx, struct import_file *files)
{
    static const char *no_args[] = {"", "", "", ""};
    struct directive *root = import_allocate(nginx->import, sizeof(*root));
    *root = (struct directive){.name = "file", .args = no_args, .place = {files->path, 0}};
    parse_files(nginx, root, files, 0);
    return root;
}
