// Walks a text's tree beside the schema to find its secrets. An anchored value is secret if any of
// its aliases is the value of a secret key.
#include <stdlib.h>

#include "base/check.h"
#include "base/config/anchors_priv.h"
#include "base/config/edit/secrets_priv.h"
#include "base/config/network_files.h"
#include "base/config/problems_priv.h"
#include "base/config/read_priv.h"

enum use {
    USE_PUBLIC = 1,
    USE_SECRET = 2,
};

struct finder {
    struct secrets *secrets;
    struct arena *arena;
    struct secret **last;
    uint32_t at; // the text before this offset has been searched
};

const struct tree_node *secrets_definition(const struct tree_node *node)
{
    return node->is_alias ? node->anchor->node : node;
}

bool secrets_is_mask(const struct tree_node *node)
{
    if (node->kind != TREE_TEXT)
        return false;
    const char *text = node->text + strspn(node->text, " \n"); // a block scalar adds these
    if (strncmp(text, CONFIG_MASK, strlen(CONFIG_MASK)) != 0)
        return false;
    text += strlen(CONFIG_MASK);
    return text[strspn(text, " \n")] == '\0';
}

bool secrets_has_mask(const struct tree_node *node)
{
    return node->kind == TREE_TEXT && strstr(node->text, CONFIG_MASK);
}

// For text that the schema cannot classify: comments, and lines that are not valid.
static bool looks_secret(struct span text)
{
    static const char *const words[] = {
        "secret",        "password", "token",  "seed",    "verifier", "scram-",
        "authorization", "bearer",   "value:", "key:",    "send:",    "expect:",
        "-hex:",         "header:",  "body:",  "api-key", "api_key",  CONFIG_MASK,
    };
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        size_t length = strlen(words[i]);
        for (size_t at = 0; at + length <= text.size; at++) {
            if ((text.data[at] | 0x20) == (words[i][0] | 0x20) &&
                strncasecmp((const char *)text.data + at, words[i], length) == 0)
                return true;
        }
    }
    return false;
}

static bool has_query_or_user(const char *text)
{
    const char *mark = strchr(text, '?');
    const char *host = strstr(text, "://");
    return (mark && mark[1]) || (host && strchr(host, '@'));
}

static bool is_blank(const struct tree_node *node)
{
    return node->kind == TREE_TEXT && !node->text[strspn(node->text, " \n")];
}

// An empty block scalar has the position of the key after it, so it must leave no mark.
static void mark(const struct finder *finder, const struct tree_node *node, enum use use)
{
    uint32_t start = secrets_definition(node)->start;
    if (start < finder->secrets->text.size && !is_blank(node))
        finder->secrets->uses[start] |= (uint8_t)use;
}

// Without quotes, a secret in brackets is a list or a map.
static void mark_all_secret(const struct finder *finder, const struct tree_node *node)
{
    if (node->kind == TREE_TEXT && !node->is_null)
        mark(finder, node, USE_SECRET);
    for (const struct tree_node *it = node->first; it; it = it->next) {
        if (it->key && it->key->end > it->key->start)
            mark(finder, it->key, USE_SECRET);
        mark_all_secret(finder, it);
    }
}

// A typing error can turn a secret into an unknown key: `{value:SECRET}`, `{value: a,SECRET}` or
// `{SECRET: 1/s}`. A key that has a value and looks like a misspelled key is not taken for one.
static bool may_be_secret(const struct schema_record *record, const struct tree_node *entry)
{
    const char *key = entry->key->text;
    bool has_secret = false;
    for (uint32_t i = 0; i < record->field_count; i++)
        has_secret |= record->fields[i].secret != 0;
    if (!has_secret || entry->key->end <= entry->key->start)
        return false;
    const char *nearest = NULL;
    char known[SCHEMA_KEYS_SIZE];
    if (schema_find(record, key, &nearest, known))
        return false;
    if (entry->is_null || strchr(key, ':'))
        return true;
    return !nearest && !foreign_key_equivalent(record->path, key) &&
           key[strspn(key, "abcdefghijklmnopqrstuvwxyz-_")] != '\0';
}

static void classify_value(const struct finder *finder, const struct schema_field *field,
                           const struct tree_node *value)
{
    bool is_secret =
        field->secret == SCHEMA_SECRET || secrets_is_mask(value) ||
        (value->tag && !network_file_is_named(field, value)) ||
        ((field->secret == SCHEMA_SECRET_QUERY || field->url) && has_query_or_user(value->text));
    if (!value->is_null)
        mark(finder, value, is_secret ? USE_SECRET : USE_PUBLIC);
}

static void classify_record(const struct finder *finder, const struct schema_record *record,
                            const struct tree_node *map);

static void classify(const struct finder *finder, const struct schema_field *field,
                     const struct tree_node *node)
{
    if (node->kind == TREE_LIST && field->list) {
        for (const struct tree_node *item = node->first; item; item = item->next)
            classify(finder, field, item);
    } else if (node->kind == TREE_MAP && field->record) {
        classify_record(finder, field->record, node);
    } else if (node->kind == TREE_TEXT && !field->record) {
        classify_value(finder, field, node);
    } else if (node->kind == TREE_TEXT && field->record->scalar) {
        classify_value(finder, schema_scalar(field->record), node);
    } else if (node->kind == TREE_REFUSED) {
        const struct schema_field *scalar = schema_scalar(field->record);
        bool is_secret = (scalar ? scalar : field)->secret != 0;
        mark(finder, node, is_secret ? USE_SECRET : USE_PUBLIC);
    } else if (field->secret) {
        mark_all_secret(finder, node);
    }
}

static void classify_record(const struct finder *finder, const struct schema_record *record,
                            const struct tree_node *map)
{
    if (map->kind != TREE_MAP)
        return;
    for (const struct tree_node *entry = map->first; entry; entry = entry->next) {
        const char *key = entry->key->text;
        const struct schema_field *field = schema_field_named(record, key, strlen(key));
        if (field) {
            classify(finder, field, entry);
        } else if (record == &schema_root && strcmp(key, schema_nodes_key) == 0) {
            for (const struct tree_node *node = entry->first; node; node = node->next)
                classify_record(finder, &schema_root, node);
        } else if (may_be_secret(record, entry)) {
            mark(finder, entry->key, USE_SECRET);
        }
    }
}

static struct finder classify_text(struct span text, const struct tree_node *root,
                                   struct arena *arena, struct secrets *secrets)
{
    *secrets =
        (struct secrets){.text = text, .root = root, .uses = arena_take(arena, text.size + 1)};
    struct finder finder = {.secrets = secrets, .arena = arena, .last = &secrets->first};
    classify_record(&finder, &schema_root, root);
    return finder;
}

static uint8_t uses_of(const struct secrets *secrets, const struct tree_node *value)
{
    uint32_t start = secrets_definition(value)->start;
    return start < secrets->text.size ? secrets->uses[start] : 0;
}

bool secrets_hides(const struct secrets *secrets, const struct tree_node *value)
{
    return value->kind == TREE_TEXT && !value->is_null && !is_blank(value) &&
           uses_of(secrets, value) != USE_PUBLIC;
}

bool secrets_hides_key(const struct secrets *secrets, const struct tree_node *entry)
{
    return entry->key && (uses_of(secrets, entry->key) & USE_SECRET);
}

static struct secret trim(struct span text, struct secret secret)
{
    while (secret.start < secret.end && strchr(" \t\r\n", text.data[secret.start]))
        secret.start++;
    while (secret.start < secret.end && strchr(" \t\r\n", text.data[secret.end - 1]))
        secret.end--;
    return secret;
}

struct secret secrets_extent(struct span text, const struct tree_node *value)
{
    uint32_t end = value->end < text.size ? value->end : (uint32_t)text.size;
    uint32_t start = MIN(value->start, end);
    return trim(text, (struct secret){.start = start, .end = end, .node = value});
}

static void add(struct finder *finder, struct secret found)
{
    struct secret *secret = arena_take(finder->arena, sizeof(*secret));
    *secret = found;
    *finder->last = secret;
    finder->last = &secret->next;
}

static uint32_t column_of(const uint8_t *data, uint32_t at)
{
    uint32_t start = at;
    while (start > 0 && data[start - 1] != '\n' && data[start - 1] != '\r')
        start--;
    return at - start;
}

// Searches text that has no scalars. There, a `#` starts a comment unless it is part of an anchor's
// name (YAML 1.2.2 section 6.6). A value that is commented out continues in the comments that are
// indented more than its key.
static void find_comments(struct finder *finder, uint32_t end)
{
    const uint8_t *data = finder->secrets->text.data;
    bool in_name = false;
    uint32_t key_column = UINT32_MAX;
    for (uint32_t at = finder->at; at < end; at++) {
        in_name = (in_name || strchr("&*!", data[at])) && !strchr(" \t\r\n", data[at]);
        if (data[at] != '#' || in_name)
            continue;
        uint32_t start = at + 1;
        while (at < end && data[at] != '\n' && data[at] != '\r')
            at++;
        struct secret comment =
            trim(finder->secrets->text, (struct secret){.start = start, .end = at});
        if (comment.start == comment.end)
            continue;
        uint32_t column = column_of(data, comment.start);
        if (column <= key_column)
            key_column = looks_secret(span_of(data + start, at - start)) ? column : UINT32_MAX;
        if (key_column != UINT32_MAX)
            add(finder, comment);
    }
}

static void find_scalar(struct finder *finder, const struct tree_node *node, bool is_hidden)
{
    if (node->end <= node->start || node->start < finder->at ||
        node->end > finder->secrets->text.size)
        return;
    find_comments(finder, node->start);
    if (is_hidden && !node->is_alias)
        add(finder, secrets_extent(finder->secrets->text, node));
    finder->at = node->end;
}

static void find_below(struct finder *finder, const struct tree_node *node)
{
    if (node->key) // a key can have an anchor too
        find_scalar(finder, node->key, secrets_hides_key(finder->secrets, node));
    if (node->kind == TREE_TEXT || node->is_alias) {
        find_scalar(finder, node, secrets_hides(finder->secrets, node));
        return;
    }
    for (const struct tree_node *it = tree_as_written(node)->first; it; it = it->next)
        find_below(finder, it);
}

bool secrets_find(struct span text, struct arena *arena, struct secrets *secrets)
{
    struct config_problems problems = {.items = NULL};
    const struct tree_node *root = tree_read(text, arena, &problems);
    bool is_map = root && root->kind == TREE_MAP && problems.count == 0;
    config_problems_fini(&problems);
    if (!is_map)
        return false;
    struct finder finder = classify_text(text, root, arena, secrets);
    find_below(&finder, root);
    find_comments(&finder, (uint32_t)text.size);
    return true;
}

static void mask_words_at(struct config_problems *problems, const struct tree_node *node)
{
    for (uint32_t i = 0; i < problems->count; i++) {
        if (problems->items[i].line == node->line && problems->items[i].column == node->column)
            problem_mask(&problems->items[i]);
    }
}

static void mask_words_below(struct config_problems *problems, const struct secrets *secrets,
                             const struct tree_node *node)
{
    // A value in the wrong place is quoted unless it looks like a secret.
    if (secrets_hides(secrets, node) && ((uses_of(secrets, node) & USE_SECRET) ||
                                         looks_secret(span_of(node->text, strlen(node->text)))))
        mask_words_at(problems, node);
    if (node->kind == TREE_REFUSED && uses_of(secrets, node) != USE_PUBLIC)
        mask_words_at(problems, node);
    if (secrets_hides_key(secrets, node))
        mask_words_at(problems, node->key);
    for (const struct tree_node *it = node->first; it; it = it->next)
        mask_words_below(problems, secrets, it);
}

static struct span line_of(struct span text, uint32_t line)
{
    const uint8_t *at = text.data;
    const uint8_t *end = at + text.size;
    const uint8_t *newline = memchr(at, '\n', text.size);
    for (; line > 1 && newline; line--) {
        at = newline + 1;
        newline = memchr(at, '\n', (size_t)(end - at));
    }
    return span_of(at, (size_t)((newline ? newline : end) - at));
}

void secrets_mask_words(struct config_problems *problems, struct span text,
                        const struct tree_node *root, struct arena *arena)
{
    if (problems->count == 0 || text.size == 0)
        return;
    if (root) {
        struct secrets secrets;
        classify_text(text, root, arena, &secrets);
        mask_words_below(problems, &secrets, root);
        return;
    }
    for (uint32_t i = 0; i < problems->count; i++) {
        // The line may continue a value of the line before it.
        uint32_t line = problems->items[i].line;
        if (looks_secret(line_of(text, line)) ||
            (line > 1 && looks_secret(line_of(text, line - 1))))
            problem_mask(&problems->items[i]);
    }
}
