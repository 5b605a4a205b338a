#include "base/config/tree_priv.h"

#include <ctype.h>
#include <libfyaml.h>
#include <string.h>

#include "base/bytes/text.h"
#include "base/bytes/utf8.h"
#include "base/check.h"
#include "base/config/anchors_priv.h"
#include "base/config/origins.h"
#include "base/config/problems_priv.h"
#include "base/os/headroom.h"

// A map or list that is not closed yet.
struct open_node {
    struct tree_node *node;
    const struct tree_node *key; // of a map: read, its value has not come yet
};

static const char depth_remedy[] = "no setting is nested this deep; look for extra brackets";

// A place in the text, going forward alone. libfyaml tells lines and columns; its count of bytes
// begins anew now and then in a large text.
struct cursor_in_text {
    struct span text;
    size_t at;
    int line, column; // from 0
};

struct builder {
    struct cursor_in_text cursor;
    struct arena *arena;
    struct config_problems *problems;
    struct tree_node *root;
    struct open_node open[TREE_DEPTH_MAX];
    uint32_t depth;
    struct anchors anchors;
    bool stopped; // what follows cannot be understood
};

const char *tree_kind_text(enum tree_kind kind)
{
    switch (kind) {
    case TREE_LIST:
        return "a list";
    case TREE_MAP:
        return "a map";
    case TREE_TEXT:
    case TREE_REFUSED:
        break;
    }
    return "a value";
}

const struct tree_node *tree_entry(const struct tree_node *map, const char *key)
{
    const struct tree_node *entry = map && map->kind == TREE_MAP ? map->first : NULL;
    while (entry && strcmp(entry->key->text, key) != 0)
        entry = entry->next;
    return entry;
}

const struct tree_node *tree_as_written(const struct tree_node *node)
{
    return node->written ? node->written : node;
}

bool tree_has_sharing(const struct tree_node *node)
{
    bool sharing = node->is_alias || node->written || (node->key && node->key->is_alias);
    for (const struct tree_node *it = node->first; it && !sharing; it = it->next)
        sharing = tree_has_sharing(it);
    return sharing;
}

bool tree_equal(const struct tree_node *a, const struct tree_node *b)
{
    if (!b || a->kind != b->kind || a->count != b->count)
        return false;
    if (a->kind == TREE_TEXT)
        return a->is_null == b->is_null && string_equal(a->tag, b->tag) &&
               strcmp(a->text, b->text) == 0;
    for (const struct tree_node *x = a->first, *y = b->first; x; x = x->next, y = y->next) {
        bool has_moved = x->key && strcmp(x->key->text, y->key->text) != 0;
        if (has_moved && (a->count > MERGE_KEYS_MAX || !tree_entry(a, y->key->text)))
            return false;
        if (!tree_equal(x, has_moved ? tree_entry(b, x->key->text) : y))
            return false;
    }
    return true;
}

struct tree_node *tree_empty_map(struct arena *arena, const struct tree_node *at)
{
    struct tree_node *map = arena_take(arena, sizeof(*map));
    *map = (struct tree_node){.kind = TREE_MAP, .line = at->line, .column = at->column};
    return map;
}

void tree_append(struct arena *arena, struct tree_node *map, const struct tree_node *entry)
{
    struct tree_node *copy = arena_take(arena, sizeof(*copy));
    *copy = *entry;
    copy->next = NULL;
    if (map->last)
        map->last->next = copy;
    else
        map->first = copy;
    map->last = copy;
    map->count++;
}

static void silence(struct fy_diag *diag, void *user, const char *buffer, size_t length)
{
}

// The length of the character at `at`, or 0 where there is none. Control characters count as none:
// YAML does not allow them (YAML 1.2.2 section 5.1) and libfyaml would take a NUL for the end.
static size_t character_length(const uint8_t *at, const uint8_t *end)
{
    size_t length = utf8_length(at, (size_t)(end - at));
    bool c0 = length == 1 && at[0] < 0x20 && !(at[0] == '\n' || at[0] == '\r' || at[0] == '\t');
    bool c1 = length == 2 && at[0] == 0xc2 && at[1] < 0xa0;
    return c0 || c1 || at[0] == 0x7f ? 0 : length;
}

static const uint8_t byte_order_mark[] = {0xef, 0xbb, 0xbf};

// The `?` of a key that is marked as one (YAML 1.2.2 section 8.2.2), where a line begins with it,
// perhaps behind other marks; else NULL.
static const uint8_t *marked_key(const uint8_t *at, const uint8_t *end)
{
    if (end - at >= 3 && memcmp(at, byte_order_mark, 3) == 0)
        at += 3;
    while (at < end && (*at == ' ' || *at == '\t' ||
                        ((*at == '-' || *at == ':') && at + 1 < end && isspace(at[1]))))
        at++;
    return at < end && *at == '?' && (at + 1 == end || isspace(at[1])) ? at : NULL;
}

static bool is_text(struct span text, struct config_problems *problems)
{
    const uint8_t *end = text.data + text.size;
    uint32_t line = 1, column = 1;
    if (text.size >= 2 &&
        (memcmp(text.data, "\xff\xfe", 2) == 0 || memcmp(text.data, "\xfe\xff", 2) == 0)) {
        problems_add(problems, line, column, NULL,
                     "the file is encoded as UTF-16\nsave it as UTF-8");
        return false;
    }
    for (const uint8_t *at = text.data; at < end;) {
        size_t length = character_length(at, end);
        // libfyaml 0.7.12 crashes on tabs behind such keys, which nobody needs.
        bool begins = at == text.data || at[-1] == '\n' || at[-1] == '\r';
        const uint8_t *mark = begins ? marked_key(at, end) : NULL;
        if (mark) {
            problems_add(problems, line, column + (uint32_t)(mark - at), NULL,
                         "a line starts with `?`\nwrite `key: value`; if the line is part of a "
                         "text, quote the text and use \\n");
            return false;
        }
        if (length == 0) {
            problems_add(problems, line, column, NULL,
                         "byte 0x%02x is not valid UTF-8 text\nsave the file as UTF-8 without "
                         "control characters",
                         *at);
            return false;
        }
        column++;
        if (*at == '\n') {
            line++;
            column = 1;
        }
        const bool ends_line = *at == '\n' || *at == '\r';
        for (at += length; !ends_line && at < end && *at >= ' ' && *at <= '~'; at++)
            column++;
    }
    return true;
}

// The text as libfyaml reads it, piece by piece.
struct source {
    const uint8_t *start;
    struct span left;
    struct config_problems *problems;
    uint32_t marks; // in what was read since the last event
    uint8_t last;   // character
    bool refused;   // there were too many: a problem has been reported
};

// What a character may make libfyaml remember: some 200 bytes for each. Every token but a word
// begins with punctuation, and words are parted by it. A colon is a token in front of a blank, and
// brings one for the key that may be missing.
static uint32_t marks_of(uint8_t last, uint8_t c)
{
    static const uint8_t marks[UINT8_MAX + 1] = {
        ['!' ... '+'] = 1, [','] = 2,          ['-' ... '/'] = 1, [':' ... '@'] = 1,
        ['['] = 8,         ['\\' ... '`'] = 1, ['{'] = 8,         ['|' ... '~'] = 1};
    return marks[c] +
           (last == ':' && c <= ' ' ? 2U : 0U); // is_text() has let no other control pass
}

// libfyaml gives nothing of a line out before its outermost bracket is closed, since all of it may
// be a key. A file of nothing else must not get far.
static void refuse_source(struct source *source, const uint8_t *place)
{
    uint32_t line = 1, column = 1;
    for (const uint8_t *at = source->start; at < place; at++) {
        line += *at == '\n';
        column = *at == '\n' ? 1 : column + ((*at & 0xc0) != 0x80);
    }
    problems_add(source->problems, line, column, NULL,
                 "too much text inside unclosed brackets\nclose the brackets; if they are "
                 "balanced, split the line");
    source->refused = true;
    source->left = span_of(NULL, 0);
}

// For libfyaml, which takes 0 for the end. After an error it would ask for ever.
static ssize_t read_piece(void *user, void *buffer, size_t size)
{
    struct source *source = user;
    struct span piece = source->left;
    piece.size = size < piece.size ? size : piece.size;
    uint32_t marks = source->marks;
    uint8_t last = source->last;
    for (size_t i = 0; i < piece.size; last = piece.data[i++]) {
        marks += marks_of(last, piece.data[i]);
        if (marks > TREE_MARKS_MAX) {
            refuse_source(source, piece.data + i);
            return 0;
        }
    }
    source->marks = marks;
    source->last = last;
    if (piece.size == 0)
        return 0;
    memcpy(buffer, piece.data, piece.size);
    source->left = span_of(piece.data + piece.size, source->left.size - piece.size);
    return (ssize_t)piece.size;
}

// NULL at the end, and where the source was refused.
static struct fy_event *next_event(struct fy_parser *parser, struct source *source)
{
    source->marks = 0;
    struct fy_event *event = fy_parser_parse(parser);
    if (!source->refused)
        return event;
    fy_parser_event_free(parser, event);
    return NULL;
}

// Copies what the file has from a place to the end of its line.
static const char *words_at(struct span text, uint32_t line, uint32_t column, struct arena *arena)
{
    const char *at = (const char *)text.data;
    const char *end = at + text.size;
    for (uint32_t i = 1; i < line && at < end; i++) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        at = newline ? newline + 1 : end;
    }
    const char *stop = at < end ? memchr(at, '\n', (size_t)(end - at)) : end;
    stop = stop ? stop : end;
    for (uint32_t i = 1; i < column && at < stop; i++)
        at++;
    return arena_copy(arena, at, (size_t)(stop - at));
}

static void report_diagnostics(struct fy_diag *diag, struct span text, struct builder *builder)
{
    void *position = NULL;
    for (struct fy_diag_error *error; (error = fy_diag_errors_iterate(diag, &position));) {
        uint32_t line = error->line > 0 ? (uint32_t)error->line : 1;
        uint32_t column = error->column > 0 ? (uint32_t)error->column : 1;
        char *message = arena_copy(builder->arena, error->msg, strcspn(error->msg, "\n"));
        const char *whole = words_at(text, line, 1, builder->arena);
        problems_add(
            builder->problems, line, column, words_at(text, line, column, builder->arena),
            "invalid YAML: %s\n%s", message,
            memchr(whole, '\t', strspn(whole, " \t"))
                ? "this line is indented with a tab; YAML allows only spaces"
                : "check the indentation, quotes and brackets on this line and the previous one");
    }
}

// Walks the text of a scalar and copies it to `to`, unless that is NULL. Returns its length.
static size_t walk_text(struct fy_token *token, char *to)
{
    size_t length = 0;
    struct fy_token_iter *iterator = fy_token_iter_create(token);
    CHECK(iterator);
    const struct fy_iter_chunk *chunk = NULL;
    while ((chunk = fy_token_iter_chunk_next(iterator, chunk, NULL))) {
        if (to)
            memcpy(to + length, chunk->str, chunk->len);
        length += chunk->len;
    }
    fy_token_iter_destroy(iterator);
    return length;
}

// What libfyaml says of an event. It is asked once, because its accessors are slow.
struct event_facts {
    const struct fy_mark *start, *end; // NULL: nothing is written
    struct fy_token *scalar;           // NULL: it is no scalar, or an empty one
    bool is_plain, is_quoted;
    struct fy_token *anchor, *tag;
};

// libfyaml 0.7.12 gives an empty scalar no token. 0.8 gives it an empty one, which it puts at the
// colon or dash in front.
static struct event_facts facts_of(struct fy_event *event)
{
    struct event_facts facts = {.is_plain = true};
    if (event->type != FYET_ALIAS) {
        facts.anchor = fy_event_get_anchor_token(event);
        facts.tag = fy_event_get_tag_token(event);
    }
    if (event->type == FYET_SCALAR) {
        struct fy_token *token = event->scalar.value;
        const enum fy_scalar_style style = token ? fy_token_scalar_style(token) : FYSS_PLAIN;
        if (!token || (style == FYSS_PLAIN && fy_token_get_text_length(token) == 0))
            return facts;
        facts.scalar = token;
        facts.is_plain = style == FYSS_PLAIN;
        facts.is_quoted = style == FYSS_SINGLE_QUOTED || style == FYSS_DOUBLE_QUOTED;
    }
    facts.start = fy_event_start_mark(event);
    facts.end = fy_event_end_mark(event);
    return facts;
}

// The byte that a mark stands at. Marks come in the order of the text, except in `[key: value]`.
// That map's mark is at its colon, and its key is on the same line.
static uint32_t find_byte(struct builder *builder, const struct fy_mark *mark)
{
    struct cursor_in_text cursor = builder->cursor;
    const uint8_t *data = cursor.text.data;
    while (cursor.at > 0 && cursor.line == mark->line && cursor.column > mark->column)
        cursor.column -= (data[--cursor.at] & 0xc0) != 0x80;
    while (
        cursor.at < cursor.text.size &&
        (cursor.line < mark->line || (cursor.line == mark->line && cursor.column < mark->column))) {
        uint8_t c = data[cursor.at++];
        bool more = cursor.at < cursor.text.size;
        if (c >= ' ' && c <= '~') {
            cursor.column++;
        } else if (c == '\n' || (c == '\r' && !(more && data[cursor.at] == '\n'))) {
            cursor.line++;
            cursor.column = 0;
        } else if (!more || (data[cursor.at] & 0xc0) != 0x80) {
            cursor.column++; // the last byte of a character
        }
    }
    builder->cursor = cursor;
    return (uint32_t)cursor.at;
}

// Where an event is. What is not written stands where its key does, or the list or map it is in.
static void place_node(struct builder *builder, struct tree_node *node,
                       const struct event_facts *facts, const struct tree_node *around)
{
    const struct fy_mark *mark = facts->start;
    if (mark && mark->line >= 0) {
        node->line = (uint32_t)mark->line + 1;
        node->column = (uint32_t)mark->column + 1;
        const struct fy_mark *end = facts->end;
        bool quoted = facts->is_quoted;
        node->is_quoted = quoted;
        node->start = find_byte(builder, mark) - quoted; // the marks are inside of quotes
        node->end = find_byte(builder, end ? end : mark) + quoted;
    } else if (around) {
        node->line = around->line;
        node->column = around->column;
    } else {
        node->line = node->column = 1;
    }
}

static void refuse(struct builder *builder, struct tree_node *node, const char *what,
                   const char *remedy)
{
    problems_add(builder->problems, node->line, node->column, node->text, "%s\n%s", what, remedy);
    node->kind = TREE_REFUSED;
}

// On one line and without escapes, as most scalars are: its text is one piece of the file.
static bool is_one_piece(const struct builder *builder, const struct tree_node *node,
                         const struct event_facts *facts)
{
    if (!facts->start || !facts->end || facts->start->line != facts->end->line)
        return false;
    for (uint32_t i = node->start + 1; facts->is_quoted && i + 1 < node->end; i++) {
        if (builder->cursor.text.data[i] == '\\' || builder->cursor.text.data[i] == '\'')
            return false;
    }
    return facts->is_plain || facts->is_quoted;
}

// Takes the text of a scalar. Escapes ("\0") may bring what is_text() has not seen.
// fy_token_get_text() would do for all, but in libfyaml 0.7.12 it leaks for a scalar of many pieces
// (quotes in quotes, folded lines).
static void take_text(struct builder *builder, struct tree_node *node,
                      const struct event_facts *facts)
{
    size_t length = 0;
    const char *piece = "";
    if (facts->scalar && is_one_piece(builder, node, facts)) {
        piece = fy_token_get_text(facts->scalar, &length);
    } else if (facts->scalar) {
        piece = NULL;
        length = walk_text(facts->scalar, NULL);
    }
    char *text =
        piece ? arena_copy(builder->arena, piece, length) : arena_take(builder->arena, length + 1);
    if (!piece && length)
        walk_text(facts->scalar, text);
    node->text = text;
    if (facts->is_plain && length <= strlen("null")) {
        node->is_null = length == 0 || strcmp(text, "~") == 0 || strcmp(text, "null") == 0 ||
                        strcmp(text, "Null") == 0 || strcmp(text, "NULL") == 0;
        node->is_merge_key = strcmp(text, "<<") == 0;
    }
    if (strlen(text) != length)
        refuse(builder, node, "NUL character in a value", "remove it");
}

static const char *token_text(struct builder *builder, struct fy_token *token)
{
    size_t length = 0;
    const char *text = fy_token_get_text(token, &length);
    return arena_copy(builder->arena, text ? text : "", text ? length : 0);
}

// The schema gives every value its type, so YAML's own tags add nothing, except that `!!str null`
// is a text.
static void take_tag(struct builder *builder, struct tree_node *node, struct fy_token *tag)
{
    static const char prefix[] = "tag:yaml.org,2002:";
    static const char *const known[] = {"str",  "int", "float", "bool",
                                        "null", "map", "seq",   "merge"};
    const char *text = token_text(builder, tag);
    const char *name = strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : "";
    size_t i = 0;
    while (i < sizeof(known) / sizeof(known[0]) && strcmp(known[i], name) != 0)
        i++;
    bool is_file = strcmp(text, CONFIG_TAG_FILE) == 0;
    if (node->kind == TREE_TEXT && !node->is_null && (is_file || strcmp(text, CONFIG_TAG_ENV) == 0))
        node->tag = is_file ? CONFIG_TAG_FILE : CONFIG_TAG_ENV;
    else if (i == sizeof(known) / sizeof(known[0]))
        refuse(builder, node, "unsupported YAML tag",
               "remove the tag, or quote a value that starts with `!`");
    else if (strcmp(name, "str") == 0)
        node->is_null = node->is_merge_key = false;
    else if (strcmp(name, "null") == 0)
        node->is_null = node->kind == TREE_TEXT;
}

// Returns the offset of the `&`, `*` or `!` that begins a token. Marks may stand after it.
static uint32_t find_sigil(struct builder *builder, const struct fy_mark *mark)
{
    uint32_t at = find_byte(builder, mark);
    return at > 0 && strchr("&*!", builder->cursor.text.data[at - 1]) ? at - 1 : at;
}

// Returns where the anchor or tag of an event begins, or UINT32_MAX if it has neither.
static uint32_t find_properties(struct builder *builder, const struct event_facts *facts)
{
    const struct fy_mark *a = facts->anchor ? fy_token_start_mark(facts->anchor) : NULL;
    const struct fy_mark *b = facts->tag ? fy_token_start_mark(facts->tag) : NULL;
    if (!a || (b && (b->line < a->line || (b->line == a->line && b->column < a->column))))
        a = b;
    return a ? find_sigil(builder, a) : UINT32_MAX;
}

static void take_alias(struct builder *builder, struct tree_node *node, struct fy_event *event)
{
    if (node->start > 0 && builder->cursor.text.data[node->start - 1] == '*') {
        node->outer_start = --node->start;
        node->column--;
    }
    const char *name = token_text(builder, event->alias.anchor);
    if (!anchors_resolve(&builder->anchors, name, builder->depth, node))
        node->kind = TREE_REFUSED;
    builder->stopped |= builder->anchors.expanded > builder->anchors.expanded_max;
}

static void take_properties(struct builder *builder, struct tree_node *node,
                            const struct event_facts *facts, bool is_scalar)
{
    if (facts->tag && node->kind != TREE_REFUSED)
        take_tag(builder, node, facts->tag);
    if (facts->anchor)
        anchors_define(&builder->anchors, token_text(builder, facts->anchor), node);
    if (facts->anchor && is_scalar)
        anchors_complete(&builder->anchors, node);
}

// Empty documents before and after the configuration are ignored.
static void set_root(struct builder *builder, struct tree_node *node)
{
    if (!builder->root || builder->root->is_null) {
        builder->root = node;
    } else if (!node->is_null) {
        refuse(builder, node, "more than one YAML document",
               "a configuration is a single document; remove the `---` before this line");
        builder->stopped = true;
    }
}

static bool begins_with(const struct builder *builder, const struct tree_node *node, char c)
{
    return node->start < builder->cursor.text.size && builder->cursor.text.data[node->start] == c;
}

// libfyaml puts the map of `[key: value]` at its colon, so only the key shows where it begins.
static void take_first_key(const struct builder *builder, const struct tree_node *key)
{
    struct tree_node *map = builder->open[builder->depth - 1].node;
    const struct tree_node *around = builder->open[builder->depth - 2].node;
    map->is_pair = begins_with(builder, around, '[') && !begins_with(builder, map, '{');
    if (map->is_pair && key->end > 0 && key->outer_start < map->start) {
        map->column = key->column;
        map->start = map->outer_start = key->outer_start;
    }
}

// Hangs a node under what is open. A map takes key and value by turns.
static void attach(struct builder *builder, struct tree_node *node)
{
    if (builder->depth == 0) {
        set_root(builder, node);
        return;
    }
    struct open_node *open = &builder->open[builder->depth - 1];
    if (open->node->kind == TREE_MAP && !open->key) {
        if (node->kind != TREE_TEXT || node->tag) {
            if (node->kind != TREE_REFUSED)
                refuse(builder, node, "a key must be a single value", "write `key: value`");
            builder->stopped = true;
        }
        if (open->node->count == 0 && builder->depth > 1)
            take_first_key(builder, node);
        open->key = node;
        return;
    }
    node->key = open->key;
    open->key = NULL;
    if (open->node->last)
        open->node->last->next = node;
    else
        open->node->first = node;
    open->node->last = node;
    open->node->count++;
}

static void open_node(struct builder *builder, struct tree_node *node)
{
    if (builder->depth == TREE_DEPTH_MAX) {
        refuse(builder, node, "nested too deeply", depth_remedy);
        builder->stopped = true;
        return;
    }
    builder->open[builder->depth++] = (struct open_node){.node = node};
}

// One in brackets ends behind the closing one. Else there is nothing to see where it ends.
static void close_node(struct builder *builder, struct tree_node *node, struct fy_event *event)
{
    const struct fy_mark *start = fy_event_start_mark(event), *end = fy_event_end_mark(event);
    bool in_brackets = start && end && end->column > start->column;
    node->end = in_brackets ? find_byte(builder, end) : node->start;
    anchors_complete(&builder->anchors, node);
}

static void add_node(struct builder *builder, struct fy_event *event)
{
    struct tree_node *node = arena_take(builder->arena, sizeof(*node));
    const struct open_node *open = builder->depth > 0 ? &builder->open[builder->depth - 1] : NULL;
    const struct event_facts facts = facts_of(event);
    uint32_t properties = find_properties(builder, &facts);
    if (open)
        place_node(builder, node, &facts, open->key ? open->key : open->node);
    else
        place_node(builder, node, &facts, NULL);
    node->outer_start = properties != UINT32_MAX ? properties : node->start;
    enum tree_kind kind = TREE_TEXT;
    if (event->type == FYET_SEQUENCE_START)
        kind = TREE_LIST;
    else if (event->type == FYET_MAPPING_START)
        kind = TREE_MAP;
    node->kind = kind;
    if (event->type == FYET_SCALAR)
        take_text(builder, node, &facts);
    if (event->type == FYET_ALIAS)
        take_alias(builder, node, event);
    else
        take_properties(builder, node, &facts, event->type == FYET_SCALAR);
    attach(builder, node);
    if (kind != TREE_TEXT && !builder->stopped)
        open_node(builder, node);
}

static void take_event(struct builder *builder, struct fy_event *event)
{
    switch (event->type) {
    case FYET_SCALAR:
    case FYET_ALIAS:
    case FYET_SEQUENCE_START:
    case FYET_MAPPING_START:
        add_node(builder, event);
        break;
    case FYET_SEQUENCE_END:
    case FYET_MAPPING_END:
        CHECK(builder->depth > 0);
        close_node(builder, builder->open[--builder->depth].node, event);
        break;
    case FYET_NONE:
    case FYET_STREAM_START:
    case FYET_STREAM_END:
    case FYET_DOCUMENT_START:
    case FYET_DOCUMENT_END:
        break;
    }
}

static const struct tree_node *read_events(struct span text, bool whole, struct arena *arena,
                                           struct config_problems *problems)
{
    if (headroom_is_short() || !is_text(text, problems))
        return NULL;

    struct fy_diag_cfg diag_config = {
        .output_fn = silence, .level = FYET_WARNING, .module_mask = ~0u};
    struct fy_diag *diag = fy_diag_create(&diag_config);
    CHECK(diag);
    fy_diag_set_collect_errors(diag, true);
    struct fy_parse_cfg config = {.flags = FYPCF_QUIET | FYPCF_COLLECT_DIAG |
                                           FYPCF_DEFAULT_VERSION_1_2 | FYPCF_JSON_NONE,
                                  .diag = diag};
    struct fy_parser *parser = fy_parser_create(&config);
    CHECK(parser);

    struct builder builder = {.cursor = {.text = text},
                              .arena = arena,
                              .problems = problems,
                              .anchors = {.arena = arena,
                                          .problems = problems,
                                          .expanded_max = CONFIG_BYTES_MAX + (2 * text.size)}};
    if (text.size >= 3 && memcmp(text.data, byte_order_mark, 3) == 0)
        builder.cursor.at = 3; // a byte order mark has no column
    struct source source = {
        .start = text.data, .left = text.size ? text : span_of("\n", 1), .problems = problems};
    CHECK(fy_parser_set_input_callback(parser, &source, read_piece) == 0);
    for (struct fy_event *event; !builder.stopped && (event = next_event(parser, &source));) {
        take_event(&builder, event);
        builder.stopped |= headroom_is_short();
        fy_parser_event_free(parser, event);
        if (!whole && builder.root && builder.root->first)
            break;
    }
    builder.stopped |= source.refused;
    uint32_t reported = problems->count;
    if (!builder.stopped)
        report_diagnostics(diag, text, &builder);
    if (!builder.stopped && fy_parser_get_stream_error(parser) && problems->count == reported)
        problems_add(problems, 0, 0, NULL,
                     "invalid YAML\ncheck the indentation, quotes and brackets");
    bool broken = builder.stopped || problems->count > reported || problems->left_out > 0;
    anchors_fini(&builder.anchors);
    fy_parser_destroy(parser);
    fy_diag_destroy(diag);
    return broken ? NULL : builder.root;
}

const struct tree_node *tree_read(struct span text, struct arena *arena,
                                  struct config_problems *problems)
{
    return read_events(text, true, arena, problems);
}

const struct tree_node *tree_read_head(struct span text, struct arena *arena,
                                       struct config_problems *problems)
{
    return read_events(text, false, arena, problems);
}
