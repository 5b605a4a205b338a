// Checks `maps`, and finds out what a template reads through them. The checks of cache keys and the
// cache itself use that result, so a map cannot hide a variable from them.
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/config/template/template.h"
#include "base/config/validate/validate_priv.h"

#define INPUTS_SIZE 4096U

struct map_summary {
    const struct config_map *map;
    const char *inputs; // NULL: not known yet
    uint32_t depth;     // 1 if it uses no other map
    bool is_open;       // it is being summarized
    bool is_used;
};

// The distinct variables of some templates, written as one template.
struct inputs {
    struct reader *reader;
    uint32_t level; // the number of open maps
    uint32_t depth; // of the deepest map so far
    bool overflows;
    size_t size;
    char text[INPUTS_SIZE];
};

static int by_name(const void *one, const void *other)
{
    const struct map_summary *a = one, *b = other;
    return strcmp(a->map->name, b->map->name);
}

static struct map_summary *find_map(struct reader *reader, struct span name)
{
    struct config_map wanted = {.name = ""};
    if (name.size >= sizeof(wanted.name))
        return NULL;
    memcpy(wanted.name, name.data, name.size);
    return bsearch(&(struct map_summary){.map = &wanted}, reader->maps, reader->config->map_count,
                   sizeof(*reader->maps), by_name);
}

static void summarize(struct reader *reader, struct map_summary *summary, uint32_t level);

static void add_variable(struct inputs *inputs, const struct template_part *part)
{
    char *end = inputs->text + inputs->size;
    size_t space = INPUTS_SIZE - inputs->size;
    size_t size = (size_t)snprintf(end, space, "{%s%.*s}", variable_name(part->variable),
                                   (int)part->text.size, (const char *)part->text.data);
    if (size >= space)
        inputs->overflows = true;
    else if (!memmem(inputs->text, inputs->size, end, size))
        inputs->size += size;
}

// Captures are left out: they are parts of the path, or of a map's `from`.
static void add_template(struct inputs *inputs, const char *source)
{
    struct template_part part;
    while (template_next_variable(&source, &part)) {
        if (part.variable != VARIABLE_MAP && part.variable != VARIABLE_CAPTURE)
            add_variable(inputs, &part);
        struct map_summary *summary =
            part.variable == VARIABLE_MAP ? find_map(inputs->reader, part.text) : NULL;
        if (!summary)
            continue;
        if (!summary->inputs && !summary->is_open && inputs->level < CONFIG_MAP_DEPTH_MAX)
            summarize(inputs->reader, summary, inputs->level + 1);
        uint32_t depth = summary->inputs ? summary->depth : CONFIG_MAP_DEPTH_MAX;
        inputs->depth = MAX(depth, inputs->depth);
        add_template(inputs, summary->inputs);
    }
}

static const char *keep_inputs(const struct inputs *inputs, const void *record)
{
    struct reader *reader = inputs->reader;
    if (inputs->overflows)
        complain(reader, validate_node_of(reader, record, record),
                 "this reads too many different variables\ntheir names may have %u bytes together",
                 INPUTS_SIZE - 1);
    return arena_copy(reader->model, inputs->text, inputs->size);
}

static void summarize(struct reader *reader, struct map_summary *summary, uint32_t level)
{
    const struct config_map *map = summary->map;
    struct inputs inputs = {.reader = reader, .level = level};
    summary->is_open = true;
    add_template(&inputs, map->from);
    add_template(&inputs, map->default_value);
    for (uint32_t i = 0; i < map->entry_count; i++)
        add_template(&inputs, map->entries[i].value);
    summary->is_open = false;
    summary->depth = inputs.depth + 1;
    summary->inputs = keep_inputs(&inputs, map);
    if (inputs.depth == CONFIG_MAP_DEPTH_MAX)
        complain(reader, validate_node_of(reader, map->name, map),
                 "this map depends on itself, or maps are nested more than %d deep\nremove a "
                 "`{map:NAME}` from it",
                 CONFIG_MAP_DEPTH_MAX);
}

const char *validate_inputs(struct reader *reader, const void *record, const char *one,
                            const char *other, const struct config_when *when, uint32_t when_count)
{
    if (when_count == 0 && !other && !(template_variables(one) & VARIABLE_BIT(VARIABLE_MAP)))
        return one;
    struct inputs inputs = {.reader = reader};
    add_template(&inputs, one);
    add_template(&inputs, other);
    for (uint32_t i = 0; i < when_count; i++)
        add_template(&inputs, when[i].variable);
    return keep_inputs(&inputs, record);
}

void validate_map_names(struct reader *reader, char *const *field, const void *record)
{
    struct template_part part;
    for (const char *source = *field; template_next_variable(&source, &part);) {
        if (part.variable != VARIABLE_MAP)
            continue;
        struct map_summary *summary = find_map(reader, part.text);
        if (summary)
            summary->is_used = true;
        else
            complain(reader, validate_node_of(reader, field, record),
                     "no map has the name `" CONFIG_QUOTE(
                         "%.*s") "`\nwrite the name of an item in `maps`, or add one",
                     (int)part.text.size, (const char *)part.text.data);
    }
}

static void check_value(struct reader *reader, const struct config_map *map, uint32_t index)
{
    char *const *value =
        index < map->entry_count ? &map->entries[index].value : &map->default_value;
    if (!*value ||
        (index < map->entry_count && validate_is_bad(reader, &map->entries[index].regex)))
        return;
    char errbuf[TEMPLATE_ERRBUF_SIZE];
    struct text_template *template = NULL;
    enum error error = template_compile_map_value(map, index, &template, errbuf);
    CHECK(error != ERROR_NO_MEMORY);
    free(template);
    if (error)
        complain(reader, validate_node_of(reader, value, map), "%s", errbuf);
    else if (strchr(*value, '\n'))
        complain(reader, validate_node_of(reader, value, map),
                 "the value of a map cannot contain a line break\nwrite it on one line");
    else
        validate_map_names(reader, value, map);
}

static void check_map(struct reader *reader, const struct config_map *map)
{
    validate_subject(reader, &map->from, map, NULL);
    for (uint32_t i = 0; i < map->entry_count; i++) {
        const struct config_map_entry *entry = &map->entries[i];
        // `explain` runs the stand-in of an unread pattern, which has no captures for the value.
        if (!reader->accepts_masks && entry->regex && validate_is_bad(reader, &entry->regex))
            map->entries[i].value = entry->regex;
        if ((entry->equals != NULL) + (entry->regex != NULL) + (entry->network_count > 0) != 1 &&
            !validate_is_bad(reader, &entry->networks))
            complain(
                reader, validate_node_of(reader, &entry->value, entry),
                "an entry needs exactly one key\nwrite one of `equals:`, `regex:` and `network:`");
    }
    for (uint32_t i = 0; i <= map->entry_count; i++)
        check_value(reader, map, i);
}

void validate_maps(struct reader *reader)
{
    const struct config *config = reader->config;
    reader->maps = arena_take(reader->scratch, (config->map_count + 1) * sizeof(*reader->maps));
    for (uint32_t i = 0; i < config->map_count; i++)
        reader->maps[i].map = &config->maps[i];
    qsort(reader->maps, config->map_count, sizeof(*reader->maps), by_name);
    for (uint32_t i = 0; i < config->map_count; i++) {
        if (!reader->maps[i].inputs)
            summarize(reader, &reader->maps[i], 1);
    }
    for (uint32_t i = 0; i < config->map_count; i++)
        check_map(reader, &config->maps[i]);
}

void validate_map_uses(struct reader *reader)
{
    // A masked value may use any map.
    for (uint32_t i = 0; !reader->places.has_bad && i < reader->config->map_count; i++) {
        const struct config_map *map = reader->maps[i].map;
        if (!reader->maps[i].is_used)
            warn(reader, validate_node_of(reader, map->name, map),
                 "nothing uses this map\nwrite `{map:%s}` in a value, or remove it", map->name);
    }
}
