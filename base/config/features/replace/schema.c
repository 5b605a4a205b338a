// `replace-text` of routes.
#include "base/config/schema/schema_table_priv.h"

static const struct schema_field string_fields[] = {
    {.key = "find",
     .type = SCHEMA_TEXT,
     AT(config_replace_string, find),
     .required = true,
     .raw = true,
     .most = CONFIG_REPLACE_FIND_MAX,
     .help = "The literal text to find."},
    {.key = "with",
     .type = SCHEMA_TEXT,
     AT(config_replace_string, with),
     .required = true,
     .raw = true,
     .empty = true,
     .most = 8 * KIBI,
     .help = "The text that takes its place, with [variables](../topics/rewriting.md#variables). "
             "`\"\"` deletes it."},
};

static const struct schema_record string_record = {
    .name = "replaced-string",
    .path = "routes[].replace-text.strings[]",
    RECORD(config_replace_string, string_fields),
    .unnamed = true,
    .help = "A text in response bodies, and its replacement."};

static const struct schema_field replace_fields[] = {
    {.key = "strings",
     RECORDS_AT(config_replace, strings, string_count, &string_record),
     .required = true,
     .items_max = CONFIG_REPLACE_STRINGS_MAX,
     .help = "What to replace. If several strings match at one place, the first in the list wins."},
    {.key = "types",
     .type = SCHEMA_TEXT,
     LIST_AT(config_replace, types, type_count),
     .not_empty = true,
     .items_max = 64,
     .most = 255,
     .absent = "text/html",
     .help = "The media types in which text is replaced. One `*` stands for any text."},
    {.key = "once",
     SWITCH_AT(config_replace, once),
     .absent = "off",
     .help = "Replaces only the first occurrence of each string."},
    {.key = "ignore-case",
     SWITCH_AT(config_replace, ignore_case),
     .absent = "off",
     .help = "Ignores the case of ASCII letters in `find`."},
    {.key = "keep-last-modified",
     SWITCH_AT(config_replace, keep_last_modified),
     .absent = "off",
     .help = "Keeps `Last-Modified`, so that clients can revalidate. They then keep their copy "
             "when `strings` changes."},
};

const struct schema_record schema_replace = {
    .name = "replace-text",
    .path = "routes[].replace-text",
    RECORD(config_replace, replace_fields),
    .help =
        "[Replaces text](../topics/rewriting.md#replace-text-in-responses) in response bodies."};
