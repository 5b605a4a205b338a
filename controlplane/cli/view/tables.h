// Builds views out of one or more tables.
#pragma once

#include "controlplane/cli/view/view.h"

// Defines the view_function `name`, which prints one table: TABLE_VIEW(name) = {.rows = ...};
#define TABLE_VIEW(name)                                                           \
    static const struct view name##_table;                                         \
    static enum error name(const json_t *result, bool all, FILE *out, FILE *notes) \
    {                                                                              \
        return view_print(&name##_table, result, all, out, notes);                 \
    }                                                                              \
    static const struct view name##_table

// As view_print(), after an empty line.
static inline enum error view_print_below(const struct view *view, const json_t *result, bool all,
                                          FILE *out, FILE *notes)
{
    fputc('\n', out);
    return view_print(view, result, all, out, notes);
}

// The same, but prints nothing if the result has no such rows.
static inline enum error view_print_if_any(const struct view *view, const json_t *result, bool all,
                                           FILE *out, FILE *notes)
{
    if (json_array_size(json_object_get(result, view->rows)) == 0)
        return ERROR_NONE;
    return view_print_below(view, result, all, out, notes);
}
