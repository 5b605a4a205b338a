// Reads the fields of the JSON objects that the programs exchange. A field that is missing or has
// another type reads as NULL, 0 or false, and so does any field of a NULL object.
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"

// The string is borrowed from `object`.
static inline const char *get_text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

static inline const char *get_text_or(const json_t *object, const char *key, const char *fallback)
{
    const char *text = get_text(object, key);
    return text ? text : fallback;
}

static inline json_int_t get_integer(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

// A negative integer reads as a value above INT64_MAX.
static inline uint64_t get_unsigned(const json_t *object, const char *key)
{
    return (uint64_t)get_integer(object, key);
}

static inline bool get_flag(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

static inline bool field_is(const json_t *object, const char *key, const char *text)
{
    const char *found = get_text(object, key);
    return found && strcmp(found, text) == 0;
}

// The span is borrowed from `string`.
static inline struct span span_of_json(const json_t *string)
{
    return span_of(json_string_value(string), json_string_length(string));
}

// As jansson's loops, but these declare their variables. The outer loops run once, so `break` and
// `continue` work as usual. The array or object is evaluated in each round.
#define JSON_FOR_EACH(item, array) JSON_FOR_EACH_AT (item##_index, item, array)
#define JSON_FOR_EACH_AT(index, item, array)      \
    for (size_t index = 0; index == 0; index = 1) \
        for (json_t * item; (item = json_array_get(array, index)); index++)
#define JSON_FOR_EACH_FIELD(key, value, object)                \
    for (const char *key = ""; key; key = NULL)                \
        for (json_t *value = json_null(); value; value = NULL) \
    json_object_foreach((json_t *)(uintptr_t)(object), key, value)
