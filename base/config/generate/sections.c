#include "base/config/generate/sections_priv.h"

#include <stdlib.h>

#include "base/check.h"

static void add_use(struct sections *sections, const struct schema_record *record, const char *path)
{
    for (uint32_t i = 0; i < sections->count; i++) {
        char *paths = sections->items[i].other_paths;
        if (sections->items[i].record != record)
            continue;
        CHECK(strlen(paths) + strlen(path) + sizeof(", ``") <= CONFIG_PATH_SIZE);
        stpcpy(stpcpy(stpcpy(paths + strlen(paths), ", `"), path), "`");
        return;
    }
    CHECK(sections->count < SECTIONS_MAX);
    struct section *section = &sections->items[sections->count++];
    section->record = record;
    snprintf(section->path, sizeof(section->path), "%s", path);
}

static void add_tree(struct sections *sections, const struct schema_record *record,
                     const char *path)
{
    add_use(sections, record, path);
    for (uint16_t i = 0; i < record->field_count; i++) {
        const struct schema_field *field = &record->fields[i];
        char below[CONFIG_PATH_SIZE];
        if (field->type != SCHEMA_RECORD)
            continue;
        snprintf(below, sizeof(below), "%.400s%s%s%s", path, path[0] ? "." : "", field->key,
                 field->list ? "[]" : "");
        add_tree(sections, field->record, below);
    }
}

struct sections *sections_create(void)
{
    struct sections *sections = calloc(1, sizeof(*sections));
    CHECK(sections);
    add_tree(sections, &schema_root, "");
    return sections;
}
