// The page docs/reference/keys.md: every key in alphabetical order, with links to its sections.
#include <stdlib.h>

#include "base/check.h"
#include "base/config/generate/sections_priv.h"

#define ENTRIES_MAX 2048

struct entry {
    const char *key;
    const struct section *section;
};

static int by_key_and_section(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    int order = strcmp(a->key, b->key);
    return order ? order : (a->section > b->section) - (a->section < b->section);
}

static uint32_t list_entries(const struct sections *sections, struct entry *entries)
{
    uint32_t count = 0;
    for (const struct section *it = sections->items; it < sections->items + sections->count; it++) {
        for (uint16_t i = 0; i < it->record->field_count; i++) {
            const struct schema_field *field = &it->record->fields[i];
            CHECK(count + 2 <= ENTRIES_MAX);
            entries[count++] = (struct entry){field->key, it};
            if (field->alias)
                entries[count++] = (struct entry){field->alias, it};
        }
    }
    qsort(entries, count, sizeof(*entries), by_key_and_section);
    return count;
}

void config_print_key_index(FILE *out)
{
    struct sections *sections = sections_create();
    struct entry entries[ENTRIES_MAX];
    uint32_t count = list_entries(sections, entries);
    fputs("# Index of keys\n\n"
          "<!-- Generated from base/config/schema/ by `ninja -C build config-docs`. -->\n\n"
          "Each key, also under its old name, with the sections of the\n"
          "[configuration reference](configuration.md) that have it.\n",
          out);
    for (uint32_t i = 0; i < count; i++) {
        const struct section *section = entries[i].section;
        if (i > 0 && strcmp(entries[i - 1].key, entries[i].key) == 0)
            fputs(", ", out);
        else
            fprintf(out, "\n- `%s`: ", entries[i].key);
        if (section->record == &schema_root)
            fputs("[top level](configuration.md#top-level-keys)", out);
        else
            fprintf(out, "[`%s`](configuration.md#%s)", section->path, section->record->name);
    }
    fputc('\n', out);
    free(sections);
}
