// The directive tables, and the report of what was not translated exactly.

#include "base/bytes/escape.h"
#include "controlplane/import/import_priv.h"

#define DIRECTIVE_LENGTH_MAX 80

static const char *const kind_texts[] = {
    [IMPORT_TRANSLATED] = "note",
    [IMPORT_HARMLESS] = "harmless",
    [IMPORT_UNSUPPORTED] = "not supported",
    [IMPORT_DENIED] = "not supported, so access is denied",
    [IMPORT_ERROR] = "error",
};

static const char *next_name(const char *names)
{
    names += strcspn(names, ",");
    return names + strspn(names, ", ");
}

const struct import_directive *import_directive_find(struct import *import, const char *name)
{
    const struct import_directive *rows = import->importer->directives;
    if (!import->directives) {
        import->directives = import_keep(import, json_object());
        for (json_int_t i = 0; rows[i].names; i++) {
            for (const char *at = rows[i].names; *at; at = next_name(at))
                json_object_setn_new(import->directives, at, strcspn(at, ","), json_integer(i));
        }
    }
    const json_t *index = json_object_get(import->directives, name);
    for (int length = (int)strnlen(name, DIRECTIVE_LENGTH_MAX); !index && length > 0; length--) {
        char pattern[DIRECTIVE_LENGTH_MAX + 2];
        memcpy(mempcpy(pattern, name, (size_t)length), "*", 2);
        index = json_object_get(import->directives, pattern);
    }
    return index ? &rows[json_integer_value(index)] : NULL;
}

void importer_print_directives(const struct importer *importer, FILE *out)
{
    fputs("| Directive | Result | In Weir |\n|---|---|---|\n", out);
    for (const struct import_directive *row = importer->directives; row->names; row++) {
        for (const char *at = row->names; *at; at = next_name(at))
            fprintf(out, "%s `%.*s`", at == row->names ? "|" : ",", (int)strcspn(at, ","), at);
        fprintf(out, " | %s | %s |\n",
                row->kind == IMPORT_TRANSLATED ? "translated" : kind_texts[row->kind], row->text);
    }
}

void import_report(struct import *import, struct import_place place, enum import_kind kind,
                   const char *directive, const char *format, ...)
{
    char text[512], at[1040], finding[DIRECTIVE_LENGTH_MAX + 2 + sizeof(text)];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    snprintf(at, sizeof(at), "%.1024s%s%.0u", place.file, place.line ? ":" : "", place.line);
    snprintf(finding, sizeof(finding), "%.*s: %s", DIRECTIVE_LENGTH_MAX, directive, text);
    json_t *kinds = import_map(import->findings, at), *known = json_object_get(kinds, finding);
    if (!known)
        import_set_number(kinds, finding, kind);
    else if (json_integer_value(known) < kind)
        json_integer_set(known, kind);
    if (kind == IMPORT_UNSUPPORTED || kind == IMPORT_DENIED)
        import->last_cause = json_object_get(kinds, finding);
    import->failed |= kind == IMPORT_ERROR;
}

enum import_kind import_report_unused(struct import *import, struct import_place place,
                                      const char *directive)
{
    const struct import_directive *row = import_directive_find(import, directive);
    if (row && row->kind != IMPORT_TRANSLATED) {
        import_report(import, place, row->kind, directive, "%s", row->text);
        return row->kind;
    }
    import_report(import, place, IMPORT_UNSUPPORTED, directive, "%s",
                  row ? "not in this place or form" : "the importer does not know this directive");
    return IMPORT_UNSUPPORTED;
}

static int compare_findings(const void *a, const void *b)
{
    return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

// Prints the findings of one kind in the order of `places`, and returns the number of lines.
static size_t print_kind(struct import *import, const char **places, enum import_kind kind,
                         FILE *out)
{
    json_t *lines = import_keep(import, json_object());
    for (; *places; places++) {
        JSON_FOR_EACH_FIELD (text, value, json_object_get(import->findings, *places)) {
            if (json_integer_value(value) == kind)
                import_add(lines, text, *places);
        }
    }
    JSON_FOR_EACH_FIELD (text, value, lines) {
        const char *last = NULL;
        for (size_t i = 0; i < json_array_size(value); i++) {
            const char *place = json_string_value(json_array_get(value, i)),
                       *colon = strrchr(place, ':');
            bool is_near = last && colon && strncmp(last, place, (size_t)(colon - place) + 1) == 0;
            const char *part =
                last ? import_format(import, "%s %s", i == 1 ? "; also at" : ",",
                                     is_near ? colon : place)
                     : import_format(import, "%s: %s: %s", place, kind_texts[kind], text);
            escape_print(part, strlen(part), "", out);
            last = place;
        }
        fputc('\n', out);
    }
    return json_object_size(lines);
}

// The importer's own routes have no place, and do not count.
static void print_denials(const json_t *routes, FILE *out)
{
    size_t denials = 0, total = 0;
    for (size_t i = 0; i < json_array_size(routes); i++) {
        denials += json_object_get(json_array_get(routes, i), "#denies") != NULL;
        total += json_object_get(json_array_get(routes, i), "#file") != NULL;
    }
    if (total > 0)
        fprintf(out, "as a result, %zu of %zu routes deny access\n", denials, total);
}

size_t import_print_report(struct import *import, FILE *out)
{
    const char **places = (const char **)import_allocate(
        import, (json_object_size(import->findings) + 1) * sizeof(*places));
    size_t count = 0;
    JSON_FOR_EACH_FIELD (place, unused, import->findings)
        places[count++] = place;
    qsort((void *)places, count, sizeof(*places), compare_findings);
    if (import->failed) // the other findings are incomplete, and would hide the error
        return print_kind(import, places, IMPORT_ERROR, out);
    size_t causes = print_kind(import, places, IMPORT_DENIED, out);
    causes += print_kind(import, places, IMPORT_UNSUPPORTED, out);
    if (causes > 0)
        print_denials(json_object_get(import->output, "routes"), out);
    print_kind(import, places, IMPORT_TRANSLATED, out);
    print_kind(import, places, IMPORT_HARMLESS, out);
    return causes;
}
