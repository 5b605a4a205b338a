#include "base/config/anchors_priv.h"

#include <search.h>

#include "base/check.h"
#include "base/config/problems_priv.h"

static int by_name(const void *left, const void *right)
{
    const struct tree_anchor *a = left, *b = right;
    return strcmp(a->name, b->name);
}

static void keep(void *anchor)
{
    // It belongs to the arena.
}

void anchors_fini(struct anchors *anchors)
{
    tdestroy(anchors->by_name, keep);
    anchors->by_name = NULL;
}

void anchors_define(struct anchors *anchors, const char *name, struct tree_node *node)
{
    struct tree_anchor *anchor = arena_take(anchors->arena, sizeof(*anchor));
    *anchor = (struct tree_anchor){.name = name, .node = node};
    struct tree_anchor **slot = (struct tree_anchor **)tsearch(anchor, &anchors->by_name, by_name);
    CHECK(slot);
    *slot = anchor;
    node->anchor = anchor;
}

// Adds the written-out size of a node to `*size`. Returns its height.
static uint32_t measure(const struct tree_node *node, uint64_t *size)
{
    *size += node->key && node->key->text ? strlen(node->key->text) + sizeof(": ") : 0;
    if (node->is_alias) {
        *size += node->anchor->size;
        return node->anchor->height;
    }
    *size += sizeof(", ") + (node->text ? strlen(node->text) : 0);
    uint32_t height = 0;
    for (const struct tree_node *it = tree_as_written(node)->first; it; it = it->next) {
        uint32_t below = measure(it, size);
        height = MAX(below, height);
    }
    return height + (node->kind != TREE_TEXT);
}

static bool refuse(struct anchors *anchors, const struct tree_node *at, const char *words,
                   const char *message, const char *remedy)
{
    problems_add(anchors->problems, at->line, at->column, words, "%s\n%s", message, remedy);
    return false;
}

// Adds the entries of `source` whose keys `map` lacks (https://yaml.org/type/merge.html).
static bool merge_from(struct anchors *anchors, struct tree_node *map,
                       const struct tree_node *source)
{
    if (source->kind != TREE_MAP)
        return source->kind != TREE_REFUSED &&
               refuse(anchors, source, source->text, "the merge key `<<` takes only maps",
                      "write `<<: *name` or `<<: [*first, *second]`, with anchors on maps");
    for (const struct tree_node *entry = source->first; entry; entry = entry->next) {
        if (map->count >= MERGE_KEYS_MAX)
            return refuse(anchors, map, NULL, "too many keys in a map with a merge key",
                          "no section has this many keys; check the indentation");
        struct tree_node *own = map->first;
        while (own && strcmp(own->key->text, entry->key->text) != 0)
            own = own->next;
        if (own)
            continue;
        tree_append(anchors->arena, map, entry);
        map->last->is_merged = true;
    }
    return true;
}

static void merge(struct anchors *anchors, struct tree_node *map)
{
    const struct tree_node *key = map->first;
    while (key && !key->key->is_merge_key)
        key = key->next;
    if (!key)
        return;
    struct tree_node *written = arena_take(anchors->arena, sizeof(*written));
    *written = *map;
    map->written = written;
    map->first = map->last = NULL;
    map->count = 0;
    for (const struct tree_node *entry = written->first; entry; entry = entry->next) {
        if (!entry->key->is_merge_key)
            tree_append(anchors->arena, map, entry);
    }
    bool good = true;
    for (; key && good; key = key->next) {
        if (key->key->is_merge_key && key->kind != TREE_LIST)
            good = merge_from(anchors, map, key);
        else if (key->key->is_merge_key)
            for (const struct tree_node *it = key->first; it && good; it = it->next)
                good = merge_from(anchors, map, it);
    }
    if (!good)
        map->kind = TREE_REFUSED;
}

void anchors_complete(struct anchors *anchors, struct tree_node *node)
{
    if (node->kind == TREE_MAP)
        merge(anchors, node);
    if (!node->anchor)
        return;
    struct tree_node value = *node;
    value.key = NULL;
    node->anchor->height = measure(&value, &node->anchor->size);
    node->anchor->complete = true;
}

bool anchors_resolve(struct anchors *anchors, const char *name, uint32_t depth,
                     struct tree_node *node)
{
    const struct tree_anchor wanted = {.name = name};
    struct tree_anchor **slot = (struct tree_anchor **)tfind(&wanted, &anchors->by_name, by_name);
    if (!slot && (name[0] == ':' || name[0] == '.')) {
        // `*:8080` or `*.example.com` without quotes.
        char *text = arena_take(anchors->arena, strlen(name) + sizeof("*"));
        text[0] = '*';
        memcpy(text + 1, name, strlen(name) + 1);
        node->text = text;
        return true;
    }
    if (!slot)
        return refuse(anchors, node, name, "alias of an undefined anchor",
                      "define the anchor (`&name`) earlier in the file, or quote a value that "
                      "starts with `*`");
    struct tree_anchor *anchor = *slot;
    if (!anchor->complete)
        return refuse(anchors, node, name, "alias inside its own anchor",
                      "a value cannot contain itself; move the alias out of the anchored value");
    if (depth + anchor->height > TREE_DEPTH_MAX)
        return refuse(anchors, node, name, "alias is nested too deeply",
                      "no setting is nested this deep; check what the anchor contains");
    anchors->expanded += anchor->size;
    if (anchors->expanded > anchors->expanded_max)
        return refuse(anchors, node, name,
                      "aliases expand to more than 4 MiB plus twice the file's size",
                      "use fewer aliases of large anchors");
    const struct tree_node *value = anchor->node;
    node->kind = value->kind;
    node->text = value->text;
    node->tag = value->tag;
    node->is_null = value->is_null;
    node->first = value->first;
    node->last = value->last;
    node->count = value->count;
    node->anchor = anchor;
    node->is_alias = true;
    return true;
}
