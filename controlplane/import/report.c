// The directive tables, and the report of what was not translated exactly.
#include <string.h>

#include "base/escape.h"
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
    char text[512], line[16] = "", finding[2048];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (place.line)
        snprintf(line, sizeof(line), ":%u", place.line);
    snprintf(finding, sizeof(finding), "%.1024s%s: %s: %.*s: %s", place.file, line,
             kind_texts[kind], DIRECTIVE_LENGTH_MAX, directive, text);
    import_set_number(import->findings, finding, kind);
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

size_t import_print_report(struct import *import, FILE *out)
{
    const char **lines =
        (const char **)import_allocate(import, json_object_size(import->findings) * sizeof(*lines));
    size_t count = 0, unsupported = 0;
    const char *finding;
    const json_t *kind;
    json_object_foreach(import->findings, finding, kind)
    {
        // After an error, the other findings are incomplete and would hide it.
        if (!import->failed || json_integer_value(kind) == IMPORT_ERROR)
            lines[count++] = finding;
        unsupported += json_integer_value(kind) >= IMPORT_UNSUPPORTED;
    }
    qsort((void *)lines, count, sizeof(*lines), compare_findings);
    for (size_t i = 0; i < count; i++) {
        escape_print(lines[i], strlen(lines[i]), "", out);
        fputc('\n', out);
    }
    return unsupported;
}
