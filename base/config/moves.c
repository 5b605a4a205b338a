// Keys that moved to another level (struct schema_move). Before a record is read, values written
// at an old path are placed at the new one, in a copy of the tree that keeps their positions.

#include "base/check.h"
#include "base/config/validate/validate_priv.h"

struct schema_path schema_follow(const struct schema_record *record, const char *path)
{
    const char *dot = strchr(path, '.');
    struct schema_path route = {.key = dot ? dot + 1 : path};
    if (dot) {
        route.section = schema_field_named(record, path, (size_t)(dot - path));
        if (!route.section || route.section->type != SCHEMA_RECORD)
            return (struct schema_path){.key = path};
        record = route.section->record;
    }
    route.field = schema_field_named(record, route.key, strlen(route.key));
    return route;
}

const struct tree_node *tree_field(const struct tree_node *map, const struct schema_field *field)
{
    const struct tree_node *entry = tree_entry(map, field->key);
    const struct tree_node *old = field->alias ? tree_entry(map, field->alias) : NULL;
    // The earlier entry counts; a map's own entries precede the merged ones.
    for (const struct tree_node *it = old; it && entry; it = it->next) {
        if (it == entry)
            return old;
    }
    return entry ? entry : old;
}

const struct tree_node *tree_follow(const struct tree_node *map, struct schema_path route)
{
    return tree_entry(route.section ? tree_field(map, route.section) : map, route.key);
}

// Returns a copy of `map` without the entry `removed` and with `added`. Either may be NULL.
static struct tree_node *exchange(struct arena *arena, const struct tree_node *map,
                                  const struct tree_node *removed, const struct tree_node *added)
{
    struct tree_node *copy = tree_empty_map(arena, map);
    copy->key = map->key;
    for (const struct tree_node *entry = map->first; entry; entry = entry->next) {
        if (entry != removed)
            tree_append(arena, copy, entry);
    }
    if (added)
        tree_append(arena, copy, added);
    return copy;
}

static struct tree_node renamed(struct arena *arena, const struct tree_node *entry, const char *key)
{
    struct tree_node copy = *entry, *name = arena_take(arena, sizeof(*name));
    *name = *entry->key;
    name->text = key;
    copy.key = name;
    return copy;
}

static const struct tree_node *remove_at(struct arena *arena, const struct tree_node *map,
                                         struct schema_path route, const struct tree_node *value)
{
    if (!route.section)
        return exchange(arena, map, value, NULL);
    const struct tree_node *section = tree_field(map, route.section);
    return exchange(arena, map, section, exchange(arena, section, value, NULL));
}

static const struct tree_node *add_at(struct arena *arena, const struct tree_node *map,
                                      struct schema_path route, const struct tree_node *value)
{
    const struct tree_node entry = renamed(arena, value, route.key);
    if (!route.section)
        return exchange(arena, map, NULL, &entry);
    const struct tree_node *section = tree_field(map, route.section);
    if (section && section->kind == TREE_MAP)
        return exchange(arena, map, section, exchange(arena, section, NULL, &entry));
    if (section && !section->is_null)
        return map; // the reader reports that the section is not a map
    struct tree_node *created = tree_empty_map(arena, value->key);
    created->key = renamed(arena, value, route.section->key).key;
    tree_append(arena, created, &entry);
    return exchange(arena, map, section, created);
}

const struct tree_node *apply_moves(struct reader *reader, const struct schema_record *record,
                                    const struct tree_node *map)
{
    for (const struct schema_move *move = record->moves; move && move->from; move++) {
        struct schema_path from = schema_follow(record, move->from);
        struct schema_path to = schema_follow(record, move->to);
        CHECK(to.field && !from.field);
        const struct tree_node *value = tree_follow(map, from);
        if (!value)
            continue;
        if (move->caveat)
            warn_of_old_name(reader, value->key, move->to, move->caveat);
        map = remove_at(reader->scratch, map, from, value);
        const struct tree_node *other = tree_follow(map, to);
        if (other)
            complain(reader, value->key,
                     "`%s` is the old name of `%s` (line %u)\nremove one of them", move->from,
                     move->to, other->key->line);
        else
            map = add_at(reader->scratch, map, to, value);
    }
    return map;
}
