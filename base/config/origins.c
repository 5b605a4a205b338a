// Writes and reads the comments that name the origins of an assembled text.
#include "base/config/origins_priv.h"

#include <stdlib.h>

#include "base/bytes/escape.h"
#include "base/bytes/span_text.h"
#include "base/check.h"
#include "base/config/assemble.h"
#include "base/config/problems_priv.h"

#define MARK " #@ "
#define SKIP "#skipped "

struct span config_without_origins(struct span text)
{
    span_take_prefix(&text, ORIGINS_HEADING);
    return text;
}

bool config_is_assembled(struct span text)
{
    return span_take_prefix(&text, ORIGINS_HEADING);
}

void origins_write_mark(FILE *out, const char *file, uint32_t line, uint32_t column)
{
    fputs(MARK, out);
    if (file)
        escape_print(file, strlen(file), "", out);
    fprintf(out, "%s%u:%u\n", file ? ":" : "", line, column);
}

// Takes a number from the end, with the colon before it. Returns 0 if there is none.
static uint32_t take_number(struct span *mark)
{
    const uint8_t *colon = memrchr(mark->data, ':', mark->size);
    size_t rest = colon ? (size_t)(colon - mark->data) : 0;
    uint64_t number = 0;
    bool is_valid = span_parse_decimal(span_after(*mark, rest + (colon != NULL)), 9, &number);
    mark->size = rest;
    return is_valid ? (uint32_t)number : 0;
}

static struct span find_mark(struct span line)
{
    for (const uint8_t *at; (at = memmem(line.data, line.size, MARK, strlen(MARK)));)
        line = span_after(line, (size_t)(at - line.data) + strlen(MARK));
    return line;
}

struct span origins_file_of(struct span line)
{
    struct span mark = find_mark(line);
    take_number(&mark);
    return mark.data != line.data && take_number(&mark) ? mark : span_of("", 0);
}

static struct origin parse_line(struct arena *arena, struct span line, const char **file)
{
    struct origin origin = {.file = NULL};
    struct span mark = find_mark(line);
    origin.column = take_number(&mark);
    origin.line = take_number(&mark);
    if (mark.data == line.data || !origin.column || !origin.line)
        return origin;
    if (mark.size > 0)
        *file = arena_copy(arena, (const char *)mark.data, mark.size);
    origin.file = *file;
    while (line.data[origin.indent] == ' ' || line.data[origin.indent] == '-')
        origin.indent++;
    return origin;
}

char *origins_format_skip(enum origins_skip reason, const char *path, const char *file,
                          const struct tree_node *at)
{
    char *line = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&line, &size);
    CHECK(out);
    fprintf(out, SKIP "%c", (int)reason);
    escape_print(path, strlen(path), "", out);
    origins_write_mark(out, file, at->line, at->column);
    CHECK(fclose(out) == 0);
    return line;
}

static void warn_of_skip(struct span line, struct config_problems *warnings)
{
    const uint8_t *end = memmem(line.data, line.size, MARK, strlen(MARK));
    if (!end || end == line.data)
        return;
    struct arena arena = {.newest = NULL};
    const char *file = "";
    const struct origin origin = parse_line(&arena, line, &file);
    const uint32_t index = warnings->count;
    problems_add(warnings, origin.line, origin.column, NULL,
                 line.data[0] == ORIGINS_NO_MATCH
                     ? "no file matches %.*s\ncorrect the pattern, or remove it"
                     : "`include` skips %.*s\nend its name with .yaml, or read every file with "
                       "`include: {all: PATH}`",
                 (int)(end - line.data - 1), (const char *)line.data + 1);
    if (index < warnings->count)
        warnings->items[index].file = strdup(file);
    arena_fini(&arena);
}

struct span config_take_skipped(struct span text, struct config_problems *warnings)
{
    while (config_is_assembled(text)) {
        const uint8_t *end = memrchr(text.data, '\n', text.size - 1);
        size_t start = end ? (size_t)(end + 1 - text.data) : 0;
        struct span line = span_of(text.data + start, text.size - 1 - start);
        if (!span_take_prefix(&line, SKIP))
            break;
        if (warnings)
            warn_of_skip(line, warnings);
        text.size = start;
    }
    return text;
}

static const struct origin *of_line(const struct config_origins *origins, unsigned long line)
{
    return line < origins->line_count && origins->lines[line].file ? &origins->lines[line] : NULL;
}

// Replaces "line N" with "FILE:LINE".
static void translate(const struct config_origins *origins, char **message)
{
    char *rest = *message, *start = NULL;
    const struct origin *origin = NULL;
    while (!origin && (start = strstr(rest, "line ")))
        origin = of_line(origins, strtoul(start + strlen("line "), &rest, 10));
    if (!origin)
        return;
    char *old = *message;
    CHECK(asprintf(message, "%.*s%s:%u%s", (int)(start - old), old, origin->file, origin->line,
                   rest) >= 0);
    free(old);
}

void origins_read(struct reader *reader, struct span text)
{
    struct config_origins *origins = reader->config->origins;
    if (!config_is_assembled(text))
        return;
    size_t line_count = 2;
    for (size_t i = 0; i < text.size; i++)
        line_count += text.data[i] == '\n';
    origins->lines = arena_take(reader->scratch, line_count * sizeof(struct origin));
    const char *file = NULL;
    for (origins->line_count = 1; text.size > 0; origins->line_count++)
        origins->lines[origins->line_count] =
            parse_line(reader->model, span_cut(&text, '\n'), &file);
    uint32_t count = 0;
    const struct place *places = places_within(&reader->places, NULL, SIZE_MAX, &count);
    origins->places = arena_take(reader->model, count * sizeof(struct origin));
    for (uint32_t i = 0; i < count; i++) {
        const struct origin *line = of_line(origins, places[i].node->line);
        if (line)
            origins->places[origins->place_count++] = (struct origin){
                places[i].at, places[i].record, line->line, line->column, 0, line->file};
    }
    if (reader->config->revision > 0) // a problem comes from an edit of the node's own file
        origins->line_count = 0;
    for (uint32_t i = 0; i < reader->problems->count; i++) {
        translate(origins, &reader->problems->items[i].message);
        translate(origins, &reader->problems->items[i].remedy);
    }
}

void origins_locate(const struct config_origins *origins, struct config_problems *problems)
{
    for (uint32_t i = 0; i < problems->count; i++) {
        struct config_problem *problem = &problems->items[i];
        const struct origin *origin = of_line(origins, problem->line);
        if (!origin)
            continue;
        problem->file = strdup(origin->file);
        problem->line = origin->line;
        problem->column =
            origin->column +
            (problem->column > origin->indent ? problem->column - origin->indent - 1 : 0);
    }
}

// The order of places.c.
static int compare_origins(const void *left, const void *right)
{
    const struct origin *a = left, *b = right;
    if (a->at != b->at)
        return (uintptr_t)a->at < (uintptr_t)b->at ? -1 : 1;
    return (int)a->is_record - (int)b->is_record;
}

const struct origin *origins_find(const struct config *config, const void *at, bool is_record)
{
    if (!config->origins || config->origins->place_count == 0)
        return NULL;
    return bsearch(&(struct origin){.at = at, .is_record = is_record}, config->origins->places,
                   config->origins->place_count, sizeof(struct origin), compare_origins);
}

void origins_describe(const struct origin *origin, json_t *object)
{
    if (origin)
        json_object_update_new(
            object, json_pack("{s:s, s:i}", "file", origin->file, "line", (int)origin->line));
}

void config_describe_origin(const struct config *config, const void *record, json_t *object)
{
    origins_describe(origins_find(config, record, true), object);
}
