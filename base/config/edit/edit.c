// Changes the text of a configuration at one place. libfyaml could emit a changed document, but
// drops comments and blank lines on the way.
#include "base/config/edit/edit_priv.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/span_text.h"
#include "base/bytes/text.h"
#include "base/check.h"
#include "base/config/network_files.h"
#include "base/config/origins.h"
#include "base/config/value_priv.h"

static const char unusual[] = "the key is duplicated, or the YAML there cannot be edited "
                              "automatically; use `weirctl config edit`";

// One edit: what is cut out of the text and what comes there.
struct editor {
    struct span text;
    struct arena arena;
    struct way way;
    struct cut {
        size_t from, to;
        const char *text;
    } cuts[3]; // in the order of the text
    uint32_t cut_count;
    bool hides_merged; // a deletion leaves a null, which overrides the value from a merge key
    bool deletes;
    bool lost; // places make no sense: YAML has forms that nobody writes
};

static void cut(struct editor *editor, size_t from, size_t to, const char *text)
{
    size_t before = editor->cut_count > 0 ? editor->cuts[editor->cut_count - 1].to : 0;
    if (before <= from && from <= to && to <= editor->text.size)
        editor->cuts[editor->cut_count++] = (struct cut){from, to, text};
    else
        editor->lost = true;
}

static bool is_nothing(const struct tree_node *node)
{
    return node->kind == TREE_TEXT && node->end == 0;
}

static bool is_in_brackets(const struct tree_node *node)
{
    return node->kind != TREE_TEXT && node->end > node->start;
}

static size_t line_begin(struct span text, size_t at)
{
    while (at > 0 && text.data[at - 1] != '\n')
        at--;
    return at;
}

// Where a line's last character, line ends aside, is behind.
static size_t line_end(struct span text, size_t at)
{
    while (at < text.size && text.data[at] != '\n' && text.data[at] != '\r')
        at++;
    return at;
}

static size_t next_line(struct span text, size_t at)
{
    while (at < text.size && text.data[at] != '\n')
        at++;
    return at < text.size ? at + 1 : at;
}

// Of a key without a colon, as in `{a}`, behind the key: no edit works there, which finish() sees.
static size_t behind_colon(struct span text, const struct tree_node *key)
{
    size_t at = key->end;
    while (at < text.size && isspace(text.data[at]))
        at++;
    return at < text.size && text.data[at] == ':' ? at + 1 : key->end;
}

size_t edit_end_of(struct span text, const struct tree_node *node)
{
    while (node->kind != TREE_TEXT && !is_in_brackets(node) && tree_as_written(node)->last)
        node = tree_as_written(node)->last;
    if (is_nothing(node))
        return node->key ? behind_colon(text, node->key) : node->outer_start;
    size_t end = node->end;
    while (end > node->start && (ascii_is_blank(text.data[end - 1]) || text.data[end - 1] == '\n' ||
                                 text.data[end - 1] == '\r'))
        end--; // of a text in lines of its own
    return end;
}

static size_t begin_of(const struct tree_node *node)
{
    return node->key ? node->key->outer_start : node->outer_start;
}

// ---- What is written: "name: value", and what of the way there is missing, in brackets.

static void write_entry(FILE *out, const struct way *way, uint32_t at, const char *value);

static void write_item(FILE *out, const struct way *way, uint32_t at, const char *value)
{
    const struct step *item = &way->steps[at];
    bool named = strcmp(way->steps[at + 1].name, item->identity->key) == 0;
    fputc('{', out);
    if (!named) {
        fprintf(out, "%s: ", item->identity->key);
        print_text(out, item->identity, item->name, true);
        fputs(", ", out);
    }
    write_entry(out, way, at + 1, value);
    fputc('}', out);
}

// What is at step `at` and below, as the value of the one before.
static void write_value(FILE *out, const struct way *way, uint32_t at, const char *value)
{
    if (at == way->count) {
        fputs(value, out);
        return;
    }
    bool item = way->steps[at].identity;
    fputc(item ? '[' : '{', out);
    if (item)
        write_item(out, way, at, value);
    else
        write_entry(out, way, at, value);
    fputc(item ? ']' : '}', out);
}

static void write_entry(FILE *out, const struct way *way, uint32_t at, const char *value)
{
    fprintf(out, "%s: ", way->steps[at].name);
    write_value(out, way, at + 1, value);
}

// Writes a section that was a single value as a map, with the new entry.
static void write_expanded(FILE *out, const struct way *way, uint32_t at, const char *value)
{
    const struct step *section = &way->steps[at - 1];
    fputc('{', out);
    if (strcmp(way->steps[at].name, section->scalar->key) != 0) {
        fprintf(out, "%s: ", section->scalar->key);
        print_text(out, section->scalar, section->node->text, true);
        fputs(", ", out);
    }
    write_entry(out, way, at, value);
    fputc('}', out);
}

typedef void write_function(FILE *out, const struct way *way, uint32_t at, const char *value);

static const char *written(struct editor *editor, write_function *write, const char *before,
                           uint32_t at, const char *value)
{
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    fputs(before, out);
    write(out, &editor->way, at, value);
    CHECK(fclose(out) == 0);
    const char *copy = arena_copy(&editor->arena, text, size);
    free(text);
    return copy;
}

// ---- Setting

// Puts a value behind its key, in the place of another one or of nothing.
static void replace(struct editor *editor, const struct tree_node *node, const char *value)
{
    struct span text = editor->text;
    size_t from = behind_colon(text, node->key), to = edit_end_of(text, node), at = from;
    while (at < to && ascii_is_blank(text.data[at]))
        at++;
    bool below =
        at < to && (text.data[at] == '#' || text.data[at] == '\n' || text.data[at] == '\r');
    if (!below) {
        cut(editor, from, to, value);
        return;
    }
    cut(editor, from, from, value); // a comment behind the key stays
    cut(editor, line_begin(text, node->outer_start), next_line(text, to), "");
}

// Adds an entry or an item behind the last one.
static void insert(struct editor *editor, const struct tree_node *into, write_function *write,
                   uint32_t at, const char *value)
{
    struct span text = editor->text;
    into = tree_as_written(into);
    if (into->is_pair) { // a second entry needs braces
        const size_t end = edit_end_of(text, into);
        cut(editor, into->start, into->start, "{");
        cut(editor, end, end, written(editor, write, ", ", at, value));
        cut(editor, end, end, "}");
        return;
    }
    if (is_in_brackets(into)) {
        size_t where = into->last ? edit_end_of(text, into->last) : into->start + 1;
        cut(editor, where, where, written(editor, write, into->last ? ", " : "", at, value));
        return;
    }
    size_t where = line_end(text, edit_end_of(text, into));
    bool returns = where < text.size && text.data[where] == '\r';
    char before[64];
    snprintf(before, sizeof(before), "%s\n%*s%s", returns ? "\r" : "",
             (int)(into->column < 32 ? into->column - 1 : 31), "",
             into->kind == TREE_LIST ? "- " : "");
    cut(editor, where, where, written(editor, write, before, at, value));
}

static enum error refuse(struct editor *editor, enum error error, const char *path,
                         const char *what)
{
    return error_explain(editor->way.why, editor->way.why_size, error, "`%s`: %s", path, what);
}

static enum error set(struct editor *editor, const char *path, const char *value)
{
    const struct way *way = &editor->way;
    const struct tree_node *node = way->root;
    uint32_t at = 0; // the first step that is missing
    while (at < way->count && way->steps[at].node)
        node = way->steps[at++].node;
    bool item = at < way->count && way->steps[at].identity;
    if (!node || (at == 0 && is_nothing(node))) {
        cut(editor, editor->text.size, editor->text.size,
            written(editor, write_entry, editor->text.size ? "\n" : "", 0, value));
    } else if (at == way->count || (node->is_null && node->key)) {
        replace(editor, node, written(editor, write_value, " ", at, value));
    } else if (at > 0 && way->steps[at - 1].scalar && node->kind == TREE_TEXT) {
        replace(editor, node, written(editor, write_expanded, " ", at, value));
    } else if (node->kind != (item ? TREE_LIST : TREE_MAP)) {
        return refuse(editor, ERROR_INVALID, path,
                      item ? "its parent must be a list; run `weirctl config check`"
                           : "its parent must be a map; run `weirctl config check`");
    } else {
        insert(editor, node, item ? write_item : write_entry, at, value);
    }
    return ERROR_NONE;
}

// ---- Deleting

static const struct tree_node *one_before(const struct tree_node *in, const struct tree_node *node)
{
    const struct tree_node *before = NULL;
    for (const struct tree_node *it = in->first; it && begin_of(it) != begin_of(node);
         it = it->next)
        before = it;
    return before;
}

static void take_out(struct editor *editor, const struct tree_node *in,
                     const struct tree_node *node)
{
    struct span text = editor->text;
    in = tree_as_written(in);
    const struct tree_node *before = one_before(in, node);
    const struct tree_node *next = (before ? before->next : in->first)->next;
    size_t begin = begin_of(node), end = edit_end_of(text, node), line = line_begin(text, begin);
    if (is_in_brackets(in)) {
        if (!next && before)
            begin = edit_end_of(text, before);
        cut(editor, begin, next ? begin_of(next) : end, "");
        return;
    }
    size_t first = line;
    while (first < begin && ascii_is_blank(text.data[first]))
        first++;
    // The first key of an item shares its line with the dash: the next one takes its place.
    if (in->kind == TREE_MAP && first < begin && next)
        cut(editor, begin, begin_of(next), "");
    else
        cut(editor, line, next_line(text, end), "");
}

// Deletes what the way leads to, or what would be empty without it. A node's own sections may be
// none: it stays.
static enum error delete_last(struct editor *editor, const char *path)
{
    const struct way *way = &editor->way;
    uint32_t last = way->count - 1;
    if (!way->steps[last].node)
        return way_refuse_missing(way, path);
    bool of_node = strcmp(way->steps[0].name, schema_nodes_key) == 0;
    while (last > 0 && way->steps[last - 1].node->count == 1) {
        if (of_node && last == 2) {
            replace(editor, way->steps[1].node, " {}");
            return ERROR_NONE;
        }
        last--;
    }
    const struct tree_node *in = last > 0 ? way->steps[last - 1].node : way->root;
    if (in->written && editor->hides_merged)
        replace(editor, way->steps[last].node, " ~");
    else
        take_out(editor, in, way->steps[last].node);
    return ERROR_NONE;
}

// ---- Both

static char *result(const struct editor *editor)
{
    char *text;
    size_t size, at = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    for (uint32_t i = 0; i < editor->cut_count; i++) {
        fwrite(editor->text.data + at, 1, editor->cuts[i].from - at, out);
        fputs(editor->cuts[i].text, out);
        at = editor->cuts[i].to;
    }
    fwrite(editor->text.data + at, 1, editor->text.size - at, out);
    CHECK(fclose(out) == 0);
    return text;
}

// An item of a list that is not written has no place to work from.
static const struct tree_node *empty_item(const struct tree_node *in)
{
    const struct tree_node *found = NULL;
    for (const struct tree_node *it = in->first; it && !found && !in->is_alias; it = it->next)
        found = in->kind == TREE_LIST && is_nothing(it) ? it : empty_item(it);
    return found;
}

static enum error begin(struct editor *editor, const char *path, char *why, size_t why_size)
{
    struct config_problems problems = {.items = NULL};
    enum error error = ERROR_NONE;
    editor->way = (struct way){.arena = &editor->arena, .why = why, .why_size = why_size};
    if (editor->text.size > CONFIG_BYTES_MAX)
        return error_explain(why, why_size, ERROR_TOO_LARGE, "the configuration is too large");
    editor->way.root = tree_read(editor->text, &editor->arena, &problems);
    if (problems.count > 0)
        error =
            error_explain(why, why_size, ERROR_INVALID, "line %u: %s: %s", problems.items[0].line,
                          problems.items[0].message, problems.items[0].remedy);
    config_problems_fini(&problems);
    const struct tree_node *empty = editor->way.root ? empty_item(editor->way.root) : NULL;
    if (!error && empty)
        error = error_explain(why, why_size, ERROR_INVALID,
                              "line %u: empty list item: remove it first", empty->line);
    return error ? error : way_find(&editor->way, path);
}

// Writes the entry at step `at`, with its whole value.
static void write_copy(FILE *out, const struct way *way, uint32_t at, const char *value)
{
    tree_write_value(out, way->steps[at].node->key);
    fputs(": ", out);
    tree_write_value(out, way->steps[at].node);
}

// Edits the text so that the first merged entry on the way is copied into its map.
static void copy_merged(struct editor *editor)
{
    const struct way *way = &editor->way;
    for (uint32_t at = 0; at < way->count && way->steps[at].node; at++) {
        if (!way->steps[at].node->is_merged)
            continue;
        insert(editor, at > 0 ? way->steps[at - 1].node : way->root, write_copy, at, NULL);
        return;
    }
}

// Writes the single value at step `at` as the list or the item that it stands for.
static void write_long_form(FILE *out, const struct way *way, uint32_t at, const char *value)
{
    const struct step *step = &way->steps[at];
    if (step->record)
        fprintf(out, "{%s: ", schema_scalar(step->record)->key);
    else
        fputc('[', out);
    tree_write_value(out, step->node);
    fputc(step->record ? '}' : ']', out);
}

static void write_name(FILE *out, const struct way *way, uint32_t at, const char *key)
{
    if (key)
        fprintf(out, "%s: ", key);
    print_text(out, way->steps[at].identity, way->steps[at].name, true);
}

// Edits the text so that the first short form of a list or an item on the way is written out.
static void expand_short_form(struct editor *editor)
{
    const struct way *way = &editor->way;
    for (uint32_t at = 0; at + 1 < way->count && way->steps[at].node; at++) {
        const struct step *step = &way->steps[at];
        const struct schema_record *record = step->record ? step->record : step[1].record;
        if (step->node->kind != TREE_TEXT || step->node->is_null || !schema_scalar(record))
            continue;
        if (step->record)
            cut(editor, step->node->outer_start, edit_end_of(editor->text, step->node),
                written(editor, write_long_form, "", at, NULL));
        else
            replace(editor, step->node, written(editor, write_long_form, " ", at, NULL));
        return;
    }
}

// Writes down an item's default name before a key changes that it is made of, so that the path,
// metrics and drains still lead to the item.
static void keep_name(struct editor *editor)
{
    const struct way *way = &editor->way;
    if (!way->field || !way->field->gives_name)
        return;
    const uint32_t at = way->count - 2;
    const struct step *item = &way->steps[at];
    if (!item->node || (editor->deletes && way->field->required))
        return;
    const struct tree_node *name = tree_entry(item->node, item->identity->key);
    if (!name || (name->is_null && name->is_merged))
        insert(editor, item->node, write_name, at, item->identity->key);
    else if (name->is_null)
        replace(editor, name, written(editor, write_name, " ", at, NULL));
}

// Returns the text after one more step towards a way that can be edited in place, or NULL.
static char *prepare(struct editor *editor)
{
    char *text = edit_expand_aliases(editor->text, &editor->way);
    if (text)
        return text;
    copy_merged(editor);
    if (editor->cut_count == 0)
        expand_short_form(editor);
    if (editor->cut_count == 0)
        keep_name(editor);
    text = editor->cut_count > 0 || editor->lost ? result(editor) : NULL;
    editor->cut_count = 0;
    return text;
}

// begin(), on a text in which nothing on the way is shared with another path (edit_unshare.c) or
// has a short form.
static enum error begin_unshared(struct editor *editor, const char *path, char *why,
                                 size_t why_size)
{
    for (uint32_t round = 0; round <= 2 * EDIT_STEPS_MAX && !editor->lost; round++) {
        enum error error = begin(editor, path, why, why_size);
        if (error)
            return error;
        char *text = prepare(editor);
        if (!text)
            return ERROR_NONE;
        size_t size = strlen(text);
        arena_fini(&editor->arena);
        editor->text = span_of(arena_copy(&editor->arena, text, size), size);
        free(text);
    }
    return refuse(editor, ERROR_INVALID, path, unusual);
}

// Returns what follows the tag in the value of a secret, or else the value.
static const char *skip_tag(const struct editor *editor, const char *value)
{
    bool has_tag = string_starts_with(value, CONFIG_TAG_ENV " ") ||
                   string_starts_with(value, CONFIG_TAG_FILE " ");
    bool is_networks = string_starts_with(value, CONFIG_TAG_FILE " ") &&
                       network_files_are_allowed(editor->way.field);
    return is_networks || (has_tag && editor->way.field->secret) ? strchr(value, ' ') + 1 : value;
}

// One value, or one of a list, as the file would have it.
static enum error write_one(struct editor *editor, const char *value, FILE *out)
{
    const struct schema_field *field = editor->way.field;
    uint64_t any[sizeof(struct config_endpoint)];
    uint32_t first, last;
    struct value_fault fault;
    bool good = field->type == SCHEMA_REFERENCE ? value[0] != '\0'
                : field->type == SCHEMA_CORES
                    ? value_parse_cores(field, value, &first, &last, &fault)
                    : value_parse(field, value, &editor->arena, any, &fault);
    if (good)
        print_text(out, field, value, true);
    else if (field->type == SCHEMA_REFERENCE)
        return error_explain(editor->way.why, editor->way.why_size, ERROR_INVALID,
                             "no value: write the name of an item in `%s`", field->of);
    else
        return error_explain(editor->way.why, editor->way.why_size, ERROR_INVALID, "`%s`: %s: %s",
                             value, fault.message, fault.remedy);
    return ERROR_NONE;
}

// A list in brackets is read as YAML, and written anew: nothing else gets into the text by it.
static enum error write_given(struct editor *editor, const char *value, FILE *out)
{
    const char *name = skip_tag(editor, value);
    if (name != value) {
        fwrite(value, 1, (size_t)(name - value), out);
        tree_write_quoted(out, name);
        return ERROR_NONE;
    }
    if (!editor->way.field->list || value[0] != '[')
        return write_one(editor, value, out);
    struct config_problems problems = {.items = NULL};
    const struct tree_node *list =
        tree_read(span_of(value, strlen(value)), &editor->arena, &problems);
    config_problems_fini(&problems);
    const struct tree_node *item = list && list->kind == TREE_LIST ? list->first : NULL;
    enum error error = ERROR_NONE;
    if (!list || list->kind != TREE_LIST)
        error = refuse(editor, ERROR_INVALID, value, "not a list: write it as in [a, b]");
    fputc('[', out);
    for (bool more = false; item && !error; item = item->next, more = true) {
        fputs(more ? ", " : "", out);
        if (item->tag)
            fprintf(out, "%s ", item->tag);
        if (network_file_is_named(editor->way.field, item))
            tree_write_quoted(out, item->text);
        else
            error = item->kind == TREE_TEXT ? write_one(editor, item->text, out)
                                            : refuse(editor, ERROR_INVALID, value,
                                                     "the list cannot contain lists or maps");
    }
    fputc(']', out);
    return error;
}

// Whether the edit did what it should: YAML has more forms than are known here, and no text may be
// spoilt. `value` is what must be there now, but for lists; NULL: nothing.
static enum error finish(struct editor *editor, const char *path, const char *value, char **edited)
{
    char *text = result(editor);
    struct editor after = {.text = span_of(text, strlen(text))};
    char why[256];
    bool good = !editor->lost && begin(&after, path, why, sizeof(why)) == ERROR_NONE;
    if (good) {
        const struct tree_node *node = after.way.steps[after.way.count - 1].node;
        good = !value ? !node || (editor->hides_merged && node->is_null)
                      : node && (node->kind == TREE_LIST ||
                                 (node->kind == TREE_TEXT &&
                                  strcmp(node->text, skip_tag(editor, value)) == 0));
    }
    arena_fini(&after.arena);
    if (good) {
        *edited = text;
        return ERROR_NONE;
    }
    free(text);
    return refuse(editor, ERROR_INVALID, path, unusual);
}

// Returns the path at which the value is afterwards: a new name changes it.
static const char *path_after(struct editor *editor, const char *path, const char *value)
{
    const struct way *way = &editor->way;
    const struct step *item = way->count > 1 ? &way->steps[way->count - 2] : NULL;
    if (!item || !item->node || item->identity != way->field || way->field->type != SCHEMA_NAME)
        return path;
    const size_t size = strlen(path) + strlen(value) + 1;
    char *renamed = arena_take(&editor->arena, size);
    snprintf(renamed, size, "%.*s%s.%s", (int)item->at, path, value, way->field->key);
    return renamed;
}

enum error config_set(struct span text, const char *path, const char *value, char **edited,
                      char *why, size_t why_size)
{
    struct editor editor = {.text = text};
    enum error error = begin_unshared(&editor, path, why, why_size);
    const struct step *last = error ? NULL : &editor.way.steps[editor.way.count - 1];
    struct schema_field scalar;
    if (last && last->scalar &&
        (!last->node || last->node->kind == TREE_TEXT || editor.way.field->list)) {
        scalar = *last->scalar;
        scalar.list = editor.way.field->list;
        editor.way.field = &scalar;
    }
    const struct schema_field *field = editor.way.field;
    char *given = NULL;
    size_t size;
    if (!error && (!field || field->type == SCHEMA_RECORD))
        error = refuse(&editor, ERROR_INVALID, path, "this is a section: set one of its keys");
    if (!error) {
        FILE *out = open_memstream(&given, &size);
        CHECK(out);
        error = write_given(&editor, value, out);
        CHECK(fclose(out) == 0);
    }
    if (!error)
        error = set(&editor, path, given);
    if (!error)
        error = finish(&editor, path_after(&editor, path, value), value, edited);
    free(given);
    arena_fini(&editor.arena);
    return error;
}

enum error config_delete(struct span text, const char *path, char **edited, char *why,
                         size_t why_size)
{
    struct editor editor = {.text = text, .deletes = true};
    enum error error = begin_unshared(&editor, path, why, why_size);
    if (!error)
        error = delete_last(&editor, path);
    if (!error && finish(&editor, path, NULL, edited) != ERROR_NONE) {
        // A merge key may still provide the value.
        editor.cut_count = 0;
        editor.hides_merged = true;
        error = delete_last(&editor, path);
        if (!error)
            error = finish(&editor, path, NULL, edited);
    }
    arena_fini(&editor.arena);
    return error;
}
