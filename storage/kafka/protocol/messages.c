// The tables that messages.def and the lists of codec.h become.
#include <stddef.h>

#include "storage/kafka/protocol/layout.h"

// Macros that open a brace and others that close it: the formatter cannot know.
// clang-format off

// What each struct holds in versions without a field.
#define NULLABLE(first)
#define TAG(number)
#define DEFAULT(value)       + (value)
#define NUMBER(value)        value
#define NOTHING(value)       {0}
#define NO_BYTES(value)      {{0}}
#define INITIAL_int8         NUMBER
#define INITIAL_int16        NUMBER
#define INITIAL_int32        NUMBER
#define INITIAL_int64        NUMBER
#define INITIAL_boolean      NUMBER
#define INITIAL_uuid         NO_BYTES
#define INITIAL_string       NOTHING
#define INITIAL_bytes        NOTHING
#define INITIAL_records      NOTHING
#define INITIAL_lent         NOTHING
#define INITIAL_ARRAY(type)  NOTHING
#define INITIAL_VALUES(type) NOTHING
#define MESSAGE(message)     const struct kafka_##message kafka_##message##_default = {
#define FIELD(type, member, versions, ...) .member = INITIAL_##type(0 __VA_ARGS__),
#define END(message)         };
#include "storage/kafka/protocol/messages.def"
#undef NULLABLE
#undef TAG
#undef DEFAULT

// Layouts are functions, since only within one can a FIELD know which struct it is of.
#define MESSAGE(message) static const struct kafka_layout *message##_layout(void);
#define FIELD(type, member, versions, ...)
#define END(message)
#include "storage/kafka/protocol/messages.def"

#define BETWEEN(first, last) (uint16_t)((2u << (last)) - (1u << (first)))
#define SINCE(first)         BETWEEN(first, 15)
#define ALWAYS               SINCE(0)
#define NULLABLE(first)      .nullable = SINCE(first),
#define TAG(number)          .tag = number + 1,
#define DEFAULT(value)

// The elements of VALUES().
#define BARE(type)                                                                               \
    static const struct kafka_layout *type##_layout(void)                                        \
    {                                                                                            \
        static const KAFKA_TYPE_##type none;                                                     \
        static const struct kafka_field field = {                                                \
            .name = "value", .versions = ALWAYS, .kind = KAFKA_KIND_##type};                     \
        static const struct kafka_layout layout = {&field, &none, 1, sizeof(none), .bare = true}; \
        return &layout;                                                                          \
    }
BARE(int32)
BARE(int64)
BARE(string)

#define KAFKA_KIND_ARRAY(message)  KAFKA_KIND_array, .elements = message##_layout
#define KAFKA_KIND_VALUES(type)    KAFKA_KIND_array, .elements = type##_layout
#define MESSAGE(message)                                                                         \
    static const struct kafka_layout *message##_layout(void)                                     \
    {                                                                                            \
        const struct kafka_##message *self;                                                      \
        static const struct kafka_field fields[] = {
#define FIELD(type, member, in, ...)                                                             \
            {.name = #member, .offset = offsetof(__typeof__(*self), member),                     \
             .versions = in, .kind = KAFKA_KIND_##type, __VA_ARGS__},
#define END(message)                                                                             \
        };                                                                                       \
        static const struct kafka_layout layout = {                                              \
            .fields = fields, .defaults = &kafka_##message##_default,                            \
            .field_count = sizeof(fields) / sizeof(fields[0]), .size = sizeof(*self)};           \
        return &layout;                                                                          \
    }
#include "storage/kafka/protocol/messages.def"
// clang-format on

#define ENTRY(key, enumerator, prefix, text, first, last, first_flexible) \
    [key] = {.name = text,                                                \
             .request = prefix##_request_layout,                          \
             .response = prefix##_response_layout,                        \
             .from = first,                                               \
             .to = last,                                                  \
             .flexible = first_flexible},
static const struct kafka_api_entry apis[] = {KAFKA_API_LIST(ENTRY)};
#undef ENTRY

#define FIND(record)                                       \
    const struct kafka_layout *kafka_##record##_find(void) \
    {                                                      \
        return record##_layout();                          \
    }
KAFKA_RECORD_LIST(FIND)
#undef FIND

const struct kafka_api_entry *kafka_api_find(int16_t key)
{
    bool ours = key >= 0 && (size_t)key < sizeof(apis) / sizeof(apis[0]) && apis[key].name;
    return ours ? &apis[key] : NULL;
}

const char *kafka_api_name(enum kafka_api api)
{
    const struct kafka_api_entry *entry = kafka_api_find((int16_t)api);
    return entry ? entry->name : "unknown";
}

const char *kafka_error_name(enum kafka_error error)
{
    switch (error) {
#define NAME(name, number) \
    case number:           \
        return #name;
        KAFKA_ERROR_LIST(NAME)
#undef NAME
    }
    return "unknown";
}

const char *kafka_fault_text(enum kafka_fault fault)
{
    static const char *const texts[] = {
#define TEXT(name, text) [name] = text,
        KAFKA_FAULT_LIST(TEXT)
#undef TEXT
    };
    return texts[fault];
}
