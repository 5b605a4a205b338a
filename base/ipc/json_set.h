// Builds the JSON objects that the programs exchange.
#pragma once

#include <jansson.h>
#include <stdint.h>

static inline json_t *number(uint64_t value)
{
    return json_integer((json_int_t)value);
}

static inline void set_number(json_t *item, const char *key, uint64_t value)
{
    json_object_set_new(item, key, number(value));
}

// The result is borrowed from `object`.
static inline json_t *get_or_add(json_t *object, const char *key, json_t *(*create)(void))
{
    if (!json_object_get(object, key))
        json_object_set_new(object, key, create());
    return json_object_get(object, key);
}

// A field that is missing starts at 0.
static inline void add_to_number(json_t *item, const char *key, uint64_t amount)
{
    set_number(item, key, (uint64_t)json_integer_value(json_object_get(item, key)) + amount);
}
