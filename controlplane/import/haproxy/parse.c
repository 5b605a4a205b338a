// Splits the files into sections, lines and words, as section 2 of HAProxy's manual describes:
// quoting, environment variables and conditional blocks.
#include <ctype.h>

#include "controlplane/import/haproxy/syntax.h"

#define WORDS_MAX      64 // HAProxy's own limit
#define LINE_BYTES_MAX 65536

#define SECTIONS                                                                              \
    "global|defaults|frontend|backend|listen|userlist|resolvers|peers|mailers|cache|program|" \
    "http-errors|ring|log-forward|log-profile|fcgi-app|crt-store|traces|acme"
#define GROUPS                                                                           \
    "option|timeout|stats|http-request|http-response|http-after-response|tcp-request|"   \
    "tcp-response|http-check|tcp-check|compression|external-check|stick|monitor|filter|" \
    "tcp-request connection|tcp-request session|tcp-request content|"                    \
    "tcp-response content|stats http-request"

enum block {
    BLOCK_TAKEN,
    BLOCK_NOT_YET,
    BLOCK_DONE
};

struct parser {
    struct hap *hap;
    struct import_place place;
    json_t *environment; // from `setenv`
    struct hap_section *section, *last_section, *defaults;
    struct hap_line *last_line, *last_global;
    enum block blocks[IMPORT_DEPTH_MAX + 1]; // the first one is the file
    size_t depth;
    const char *words[WORDS_MAX + 1];
    size_t count, size;
    bool in_word;
    char bytes[LINE_BYTES_MAX + 1]; // the words, each with its terminator
};

static void fail(struct parser *parser, const char *message)
{
    import_report(parser->hap->import, parser->place, IMPORT_ERROR, "syntax", "%s", message);
}

static void begin_word(struct parser *parser)
{
    if (!parser->in_word && parser->count == WORDS_MAX)
        fail(parser, "the line has more than 64 words");
    else if (!parser->in_word)
        parser->words[parser->count++] = parser->bytes + parser->size;
    parser->in_word = true;
}

static void put(struct parser *parser, char character)
{
    begin_word(parser);
    if (parser->size == LINE_BYTES_MAX)
        fail(parser, "the line is longer than 64 KiB");
    else
        parser->bytes[parser->size++] = character;
}

static void end_word(struct parser *parser)
{
    if (parser->in_word)
        put(parser, '\0');
    parser->in_word = false;
}

static const char *lookup(const struct parser *parser, const char *name)
{
    return get_text_or(parser->environment, name, getenv(name));
}

// The lines of the other branch are left out, and may have access rules.
static void report_guess(struct parser *parser, const char *name, const char *guess)
{
    import_report(parser->hap->import, parser->place, IMPORT_UNSUPPORTED, name,
                  "taken as %s; replace the condition with 0 or 1", guess);
}

// `text` follows the dollar sign. Returns what follows the variable.
static const char *expand(struct parser *parser, const char *text)
{
    struct import *import = parser->hap->import;
    bool has_braces = *text == '{';
    const char *start = text + has_braces;
    for (text = start; isalnum((uint8_t)*text) || *text == '_';)
        text++;
    const char *name = import_copy(import, start, (size_t)(text - start));
    const char *value = lookup(parser, name);
    bool splits = has_braces && string_after(text, "[*]");
    text += splits ? 3 : 0;
    if (has_braces && *text == '-') {
        size_t length = strcspn(++text, "}");
        value = value ? value : import_copy(import, text, length);
        text += length;
    }
    if (!*name || (has_braces && *text != '}')) {
        fail(parser, "malformed environment variable");
        return text;
    }
    // A condition may test for an empty value.
    if (!value && parser->words[0][0] != '.')
        import_report(import, parser->place, IMPORT_ERROR, name,
                      "this environment variable is not set; export it, even if it is empty");
    else if (!value)
        report_guess(parser, name, "not set");
    for (; value && *value; value++) {
        if (splits && isspace((uint8_t)*value))
            end_word(parser);
        else
            put(parser, *value);
    }
    return text + has_braces;
}

// `text` follows the backslash. Returns what follows the escape.
static const char *unescape(struct parser *parser, const char *text, bool is_quoted)
{
    static const char letters[] = "rnt #\\'\"$";
    static const char values[] = "\r\n\t #\\'\"$";
    const char *letter = *text ? strchr(letters, *text) : NULL;
    if (letter && (*text != '$' || is_quoted)) {
        put(parser, values[letter - letters]);
        return text + 1;
    }
    if (*text == 'x' && isxdigit((uint8_t)text[1]) && isxdigit((uint8_t)text[2])) {
        put(parser, (char)strtoul((const char[]){text[1], text[2], '\0'}, NULL, 16));
        return text + 3;
    }
    put(parser, '\\');
    return text;
}

static void split(struct parser *parser, const char *text)
{
    char quote = '\0';
    parser->count = parser->size = 0;
    while (*text && (quote || *text != '#') && !parser->hap->import->failed) {
        char character = *text++;
        if (character == quote) {
            quote = '\0';
        } else if (!quote && (character == '"' || character == '\'')) {
            quote = character;
            begin_word(parser);
        } else if (character == '\\' && quote != '\'') {
            text = unescape(parser, text, quote != '\0');
        } else if (character == '$' && quote == '"') {
            text = expand(parser, text);
        } else if (!quote && isspace((uint8_t)character)) {
            end_word(parser);
        } else {
            put(parser, character);
        }
    }
    end_word(parser);
    parser->words[parser->count] = NULL;
    if (quote && !parser->hap->import->failed)
        fail(parser, "unmatched quote");
}

static bool holds(struct parser *parser, const char *word)
{
    size_t negations = strspn(word, "!");
    char *rest = hap_text(parser->hap, "%s", word + negations);
    const char *name = strsep(&rest, "(");
    const char *first = strsep(&rest, ",)");
    const char *second = strsep(&rest, ")");
    bool result = false;
    if (!first && !name[strspn(name, "0123456789")]) {
        result = name[strspn(name, "0")] != '\0';
    } else if (first && hap_is(name, "defined")) {
        result = lookup(parser, first) != NULL;
        if (!result)
            report_guess(parser, first, "not set");
    } else if (first && second && hap_is(name, "streq|strneq")) {
        result = (strcmp(first, second) == 0) == hap_is(name, "streq");
    } else if (hap_is(name, "feature") && hap_is(first, "QUIC")) { // Weir has it
        result = true;
    } else if (hap_is(name, "feature|version_atleast|version_before")) {
        result = !hap_is(name, "version_before");
        report_guess(parser, name, result ? "true" : "false");
    } else {
        fail(parser, "the importer cannot evaluate this condition; replace it with 0 or 1");
    }
    return result != (negations % 2 == 1);
}

static enum block evaluate(struct parser *parser)
{
    bool result = parser->count > 1;
    for (size_t i = 1; i < parser->count; i++) {
        const char *word = parser->words[i];
        if (hap_is(word, "!") && i + 1 < parser->count)
            word = hap_text(parser->hap, "!%s", parser->words[++i]);
        if (strcmp(word, "||") != 0)
            result &= hap_is(word, "&&") || holds(parser, word);
        else if (result)
            break;
        else
            result = true;
    }
    return result ? BLOCK_TAKEN : BLOCK_NOT_YET;
}

static void preprocess(struct parser *parser)
{
    const char *word = parser->words[0];
    enum block *block = &parser->blocks[parser->depth];
    if (hap_is(word, ".if") && parser->depth < IMPORT_DEPTH_MAX)
        parser->blocks[++parser->depth] = *block == BLOCK_TAKEN ? evaluate(parser) : BLOCK_DONE;
    else if (hap_is(word, ".if"))
        fail(parser, "conditional blocks are nested too deeply");
    else if (parser->depth == 0)
        fail(parser, "there is no open `.if`");
    else if (hap_is(word, ".endif"))
        parser->depth--;
    else if (*block != BLOCK_NOT_YET)
        *block = BLOCK_DONE;
    else
        *block = hap_is(word, ".else") ? BLOCK_TAKEN : evaluate(parser);
}

static struct hap_line *create_line(struct parser *parser)
{
    struct hap *hap = parser->hap;
    struct hap_line *line = import_allocate(hap->import, sizeof(*line));
    const char **words =
        (const char **)import_allocate(hap->import, (parser->count + 1) * sizeof(*words));
    for (size_t i = 0; i < parser->count; i++)
        words[i] = import_copy(hap->import, parser->words[i], strlen(parser->words[i]));
    line->place = parser->place;
    line->is_off = hap_is(words[0], "no");
    words += line->is_off;
    line->keyword = hap_next(&words);
    while (*words && hap_is(line->keyword, GROUPS))
        line->keyword = hap_text(hap, "%s %s", line->keyword, hap_next(&words));
    const char *variable = strchr(line->keyword, '('); // as in `set-var(txn.a)`
    if (variable) {
        *--words = variable;
        line->keyword = import_copy(hap->import, line->keyword, (size_t)(variable - line->keyword));
    }
    line->arguments = words;
    while (*words && (hap_is(line->keyword, "acl|user") || !hap_is(*words, "if|unless")))
        words++;
    if (*words) {
        line->is_unless = hap_is(*words, "unless");
        line->condition = words + 1;
        *words = NULL;
    }
    return line;
}

static void inherit(struct parser *parser, struct hap_section *section)
{
    const char *from = hap_parameter(section->head, "from");
    if (from)
        section->defaults = hap_section(parser->hap, "defaults", from);
    else if (hap_is(section->head->keyword, "frontend|backend|listen"))
        section->defaults = parser->defaults;
    size_t depth = 0;
    for (const struct hap_section *at = section->defaults; at; at = at->defaults)
        depth++;
    if (from && depth == 0)
        fail(parser, "no earlier `defaults` section has this name");
    if (depth > IMPORT_DEPTH_MAX)
        fail(parser, "`defaults` sections inherit too deeply");
}

static void begin_section(struct parser *parser, struct hap_line *head)
{
    struct hap *hap = parser->hap;
    const char *type = head->keyword;
    if (parser->section == hap->global)
        parser->last_global = parser->last_line;
    if (hap->global && hap_is(type, "global")) {
        parser->section = hap->global;
        parser->last_line = parser->last_global;
        return;
    }
    struct hap_section *section = import_allocate(hap->import, sizeof(*section));
    *section =
        (struct hap_section){.head = head, .name = hap_argument(head, 0), .index = hap_object(hap)};
    inherit(parser, section);
    if (hap_is(type, "defaults"))
        parser->defaults = section;
    if (hap_is(type, "listen")) {
        hap_index_put(hap->sections, hap_text(hap, "frontend %s", section->name), section);
        type = "backend";
    }
    if (hap_is(type, "backend") && hap_section(hap, type, section->name))
        fail(parser, "another backend has this name");
    hap_index_put(hap->sections, hap_text(hap, "%s %s", type, section->name), section);
    *(parser->last_section ? &parser->last_section->next : &hap->global) = section;
    parser->section = parser->last_section = section;
    parser->last_line = head;
}

// Returns false for a setting that has none of its forms. A rule may have to deny, so it stays.
static bool check_form(struct hap *hap, const char *type, struct hap_line *line)
{
    const struct import_directive *row = import_directive_find(hap->import, line->keyword);
    if (!row || row->kind > IMPORT_HARMLESS ||
        (line->is_off &&
         (string_after(line->keyword, "option ") || hap_is(line->keyword, "log"))) ||
        !hap_is(type, "global|defaults|frontend|backend|listen"))
        return true;
    const char *context = hap_is(type, "global") ? type : "listen";
    if (import_has_form(hap->import, line->keyword, context, line->arguments,
                        hap_count(line->arguments)))
        return true;
    hap_check_duration(hap, line, line->keyword, context, hap_argument(line, 0));
    import_report_form(hap->import, line->place, IMPORT_UNSUPPORTED, line->keyword, context);
    line->is_unknown = line->is_used = true;
    return hap_phase_of(line->keyword) != HAP_PHASES;
}

static void add_line(struct parser *parser, struct hap_line *line)
{
    const char *key = line->keyword;
    const char *name = hap_argument(line, 0);
    if (hap_is(key, SECTIONS)) {
        begin_section(parser, line);
        return;
    }
    if (!parser->section) {
        fail(parser, "the line is outside of a section, such as `global` or `frontend`");
        return;
    }
    if (!check_form(parser->hap, parser->section->head->keyword, line))
        return;
    line->is_used |= hap_is(key, "setenv|presetenv");
    if (hap_is(key, "setenv") || (hap_is(key, "presetenv") && !lookup(parser, name)))
        import_set(parser->environment, name, hap_argument(line, 1));
    if (hap_is(key, "acl"))
        key = hap_text(parser->hap, "acl %s", name);
    line->previous = hap_index_get(parser->section->index, key);
    hap_index_put(parser->section->index, key, line);
    parser->last_line->next = line;
    parser->last_line = line;
}

static void parse_file(struct parser *parser, const struct import_file *file)
{
    const struct import *import = parser->hap->import;
    parser->place = (struct import_place){file->path, 0};
    for (char *rest = file->text; rest && !import->failed;) {
        const char *text = strsep(&rest, "\n");
        bool is_taken = parser->blocks[parser->depth] == BLOCK_TAKEN;
        parser->place.line++;
        if (!is_taken && text[strspn(text, " \t")] != '.')
            continue;
        split(parser, text);
        if (parser->count == 0 || import->failed)
            continue;
        if (hap_is(parser->words[0], ".if|.elif|.else|.endif"))
            preprocess(parser);
        else if (is_taken)
            add_line(parser, create_line(parser));
    }
    if (parser->depth > 0 && !import->failed)
        fail(parser, "`.endif` is missing");
}

void hap_parse(struct hap *hap, const struct import_file *files)
{
    struct parser *parser = import_allocate(hap->import, sizeof(*parser));
    parser->hap = hap;
    parser->environment = hap_object(hap);
    split(parser, "global");
    begin_section(parser, create_line(parser));
    parser->last_global = parser->last_line;
    parser->section = NULL;
    for (; files; files = files->next)
        parse_file(parser, files);
}
