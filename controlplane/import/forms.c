// Matches a directive against the forms in its row. The forms of one name and context are compiled
// into one regular expression, whose subject is the arguments, each with its terminator.
#include <fnmatch.h>

#include "base/check.h"
#include "base/regex/dialect.h"
#include "controlplane/import/import_priv.h"

struct form {
    char *contexts; // each follows a space
    char *arguments;
};

// Takes the next form of the directive `name` out of a copy of its row's forms.
static bool next_form(char **forms, const char *name, struct form *form)
{
    while ((form->arguments = strsep(forms, ";"))) {
        char *names = strsep(&form->arguments, "(");
        form->contexts = strsep(&form->arguments, ")");
        CHECK(form->arguments && form->contexts - names > 2);
        form->contexts[-2] = '\0';
        form->arguments += strspn(form->arguments, " ");
        *--form->contexts = ' ';
        for (const char *pattern; (pattern = strsep(&names, ","));) {
            if (fnmatch(pattern + strspn(pattern, " "), name, 0) == 0)
                return true;
        }
    }
    return false;
}

static char *forms_of(struct import *import, const char *name)
{
    const struct import_directive *row = import_directive_find(import, name);
    return row && row->forms ? import_format(import, "%s", row->forms) : NULL;
}

// Writes the expression for one argument, and returns the rest of the pattern.
static const char *write_word(const struct importer *importer, const char *at, FILE *out)
{
    fputs("(?:(?=", out);
    while (*at && !strchr(" |[]{}", *at) && strncmp(at, "...", 3) != 0) {
        size_t length = *at == '_' ? 0 : strspn(at, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_");
        const struct import_placeholder *known = importer->placeholders;
        while (known->name &&
               (strlen(known->name) != length || memcmp(known->name, at, length) != 0))
            known++;
        at += *at == '\\';
        if (known->name)
            fprintf(out, "(?:%s)", known->regex);
        else if (length > 0)
            fwrite(at, 1, length, out);
        else
            fprintf(out, "\\x%02x", *at);
        at += length > 0 ? length : 1;
    }
    fputs("\\0).*+\\0)", out);
    return at;
}

static void write_pattern(const struct importer *importer, const char *at, FILE *out)
{
    while (*at) {
        if (strncmp(at, "]...", 4) == 0 || strncmp(at, "...", 3) == 0) {
            fputs(*at == ']' ? ")*" : "+", out);
            at += *at == ']' ? 4 : 3;
        } else if (strchr(" |[]{}", *at)) {
            static const char marks[] = " |[]{}";
            static const char *const meanings[] = {"", "|", "(?:", ")?", "(?:", ")"};
            fputs(meanings[strchr(marks, *at++) - marks], out);
        } else {
            at = write_word(importer, at, out);
        }
    }
}

static void *allocate(size_t size, void *import)
{
    return import_allocate(import, size);
}

static void keep(void *memory, void *import)
{
}

struct matcher {
    pcre2_code *code;
    pcre2_match_data *data;
};

// Compiles each expression once. The result is in the import's memory.
static struct matcher compile(struct import *import, const char *regex)
{
    json_t *known = import_map(import->names, "expressions");
    struct matcher matcher;
    if (get_text(known, regex)) {
        memcpy(&matcher, get_text(known, regex), sizeof(matcher));
        return matcher;
    }
    int fault;
    size_t offset;
    pcre2_general_context *memory = pcre2_general_context_create(allocate, keep, import);
    matcher.code = pcre2_compile((PCRE2_SPTR)regex, strlen(regex), 0, &fault, &offset,
                                 pcre2_compile_context_create(memory));
    matcher.data = pcre2_match_data_create(2, memory);
    json_object_set_new_nocheck(known, regex,
                                json_stringn_nocheck((char *)&matcher, sizeof(matcher)));
    return matcher;
}

const char *import_match(struct import *import, const char *regex, const char *text)
{
    struct matcher matcher = compile(import, regex);
    CHECK(matcher.code);
    int count =
        text ? pcre2_match(matcher.code, (PCRE2_SPTR)text, strlen(text), 0, 0, matcher.data, NULL)
             : -1;
    const size_t *group = pcre2_get_ovector_pointer(matcher.data) + 2;
    if (count < 0)
        return NULL;
    return count == 1 || group[0] == PCRE2_UNSET
               ? ""
               : import_copy(import, text + group[0], group[1] - group[0]);
}

bool import_may_match(struct import *import, const char *regex, const char *text)
{
    struct matcher matcher = compile(import, regex);
    return !matcher.code || pcre2_match(matcher.code, (PCRE2_SPTR)text, strlen(text), 0, 0,
                                        matcher.data, NULL) != PCRE2_ERROR_NOMATCH;
}

static void add_expression(struct import *import, const char *name, const char *context,
                           json_t *known)
{
    char *text, *forms = forms_of(import, name);
    size_t size;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    fputs("(*NUL)(*FAIL)", out); // `.` matches all but the terminator
    for (struct form form; next_form(&forms, name, &form);) {
        if (!import_is_among(context, form.contexts))
            continue;
        fputs("|(?:", out);
        write_pattern(import->importer, form.arguments, out);
        fputs(")\\z", out);
    }
    CHECK(fclose(out) == 0);
    import_set(known, name, text);
    free(text);
}

bool import_has_form(struct import *import, const char *name, const char *context,
                     const char *const *words, size_t count)
{
    const struct import_directive *row = import_directive_find(import, name);
    if (!row || !row->forms)
        return row && row->kind <= IMPORT_HARMLESS;
    json_t *known = import_map(import_map(import->names, "forms"), context);
    if (!get_text(known, name))
        add_expression(import, name, context, known);
    struct matcher matcher = compile(import, get_text(known, name));
    CHECK(matcher.code);
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += strlen(words[i]) + 1;
    char *subject = import_allocate(import, size + 1), *end = subject;
    for (size_t i = 0; i < count; i++)
        end = stpcpy(end, words[i]) + 1;
    return pcre2_match(matcher.code, (PCRE2_SPTR)subject, size, 0, PCRE2_ANCHORED, matcher.data,
                       NULL) >= 0;
}

void import_report_form(struct import *import, struct import_place place, enum import_kind kind,
                        const char *name, const char *context)
{
    const struct import_directive *row = import_directive_find(import, name);
    if (!row || row->kind > IMPORT_HARMLESS) {
        import_report(import, place, kind, name, "%s",
                      row ? row->text : "the importer does not know this directive");
        return;
    }
    const char *known = NULL;
    char *forms = forms_of(import, name);
    for (struct form form; next_form(&forms, name, &form);) {
        if (import_is_among(context, form.contexts))
            known = import_format(import, "%s `%s%s%s`", known ? known : "it takes only", name,
                                  *form.arguments ? " " : "", form.arguments);
    }
    import_report(import, place, kind, name, "%s",
                  known ? known : import_format(import, "not in the context `%s`", context));
}

static json_t *describe(const struct import_directive *row, const char *name)
{
    static const char *const kinds[] = {"translated", "harmless", "unsupported", "denied"};
    json_t *directive = json_pack("{ss ss s[]}", "name", name, "result", kinds[row->kind], "forms");
    char *copy = row->forms ? strdup(row->forms) : NULL, *forms = copy;
    for (struct form form; next_form(&forms, name, &form);) {
        json_t *entry = import_add_map(directive, "forms");
        for (form.contexts++; form.contexts;)
            import_add(entry, "contexts", strsep(&form.contexts, " "));
        import_set(entry, "arguments", form.arguments);
    }
    free(copy);
    return directive;
}

void importer_print_forms(const struct importer *importer, FILE *out)
{
    json_t *root = json_pack("{s{} s[]}", "placeholders", "directives");
    for (const struct import_placeholder *at = importer->placeholders; at && at->name; at++)
        import_set(import_map(root, "placeholders"), at->name, at->regex);
    for (const struct import_directive *row = importer->directives; row->names; row++) {
        char *copy = strdup(row->names), *names = copy;
        for (const char *name; (name = strsep(&names, ","));)
            json_array_append_new(import_list(root, "directives"),
                                  describe(row, name + strspn(name, " ")));
        free(copy);
    }
    json_dumpf(root, out, JSON_INDENT(2));
    fputc('\n', out);
    json_decref(root);
}
