// How the schema's tables are written: fields bound to the model, and the units of their ranges.
#pragma once

#include "base/config/model/model.h"
#include "base/config/schema/schema_priv.h"

#define KIBI        1024ull
#define MEBI        (1024 * KIBI)
#define TEBI        (1024 * 1024 * MEBI)
#define MICROSECOND 1000ull
#define MILLISECOND (1000 * MICROSECOND)
#define SECOND      (1000 * MILLISECOND)
#define DAY         (86400 * SECOND)

// The key `table-size` of pools and backends.
#define TABLE_SIZE_MIN 251
#define TABLE_SIZE_MAX (1u << 20)
#define TABLE_SIZE_HELP                                                                        \
    "The entries of the Maglev table, of two bytes each. Allow 100 for each server. A change " \
    "moves most clients once."

// Binds a field of the table to a field of the model.
#define AT(type, member) \
    .offset = offsetof(struct type, member), .size = sizeof(((struct type *)0)->member)
#define LIST_AT(type, member, count)                       \
    .list = true, .offset = offsetof(struct type, member), \
    .size = sizeof(*((struct type *)0)->member), .count_offset = offsetof(struct type, count)
#define RECORD(type, table)                                                         \
    .size = sizeof(struct type), .field_count = sizeof(table) / sizeof((table)[0]), \
    .fields = (table)

// As AT() and LIST_AT(), with the field's type and what that type requires.
#define WORD_AT(model, member, choices)  .type = SCHEMA_WORD, AT(model, member), .words = (choices)
#define SWITCH_AT(model, member)         WORD_AT(model, member, schema_words_switch)
#define PATH_AT(model, member)           .type = SCHEMA_PATH, AT(model, member), .most = 1023
#define REFERENCE_AT(model, member, key) .type = SCHEMA_REFERENCE, AT(model, member), .of = (key)
#define RECORD_AT(model, member, table)  .type = SCHEMA_RECORD, AT(model, member), .record = (table)
#define RECORDS_AT(model, member, count, table) \
    .type = SCHEMA_RECORD, LIST_AT(model, member, count), .record = (table)
#define COUNT_AT(model, member, min, max) \
    .type = SCHEMA_COUNT, AT(model, member), .least = (min), .most = (max)
#define DURATION_AT(model, member, min, max) \
    .type = SCHEMA_DURATION, AT(model, member), .least = (min), .most = (max)
#define SIZE_AT(model, member, min, max) \
    .type = SCHEMA_SIZE, AT(model, member), .least = (min), .most = (max)

// The records of the file's sections. A feature with a model declares its own there.
extern const struct schema_record schema_node;
extern const struct schema_record schema_port;
extern const struct schema_record schema_pool;
extern const struct schema_record schema_discover;

extern const struct schema_record schema_vip;
extern const struct schema_record schema_access;
extern const struct schema_record schema_log;
extern const struct schema_record schema_stream;
extern const struct schema_record schema_certificate;
extern const struct schema_record schema_tls;
extern const struct schema_record schema_backend;
extern const struct schema_record schema_listener;
extern const struct schema_record schema_answer;
extern const struct schema_record schema_edit;
extern const struct schema_record schema_replacement;
extern const struct schema_record schema_route;
extern const struct schema_record schema_mirror;
extern const struct schema_record schema_cors;
