// The arguments of a control request, as a table of requests declares them.
#pragma once

#include "base/ipc/ipc.h"

enum ipc_type {
    IPC_TEXT,
    IPC_NAME, // a text without control characters, which would act on a terminal
    IPC_ADDRESS,
    IPC_NUMBER, // an integer
    IPC_FLAG,
    IPC_TEXTS, // a list
};

struct ipc_argument {
    const char *name;
    enum ipc_type type;
    bool required;
    bool hidden;         // long or secret, so not for an audit log
    json_int_t min, max; // of a number, or of a text's bytes; a `max` of 0 is no limit
};

#define IPC_OPTIONAL(name_, ...) {.name = (name_), .type = __VA_ARGS__}
#define IPC_REQUIRED(name_, ...) {.name = (name_), .required = true, .type = __VA_ARGS__}
#define IPC_ARGUMENTS(...)       ((const struct ipc_argument[]){__VA_ARGS__, {.name = NULL}})
#define IPC_ROW_LIMIT            IPC_OPTIONAL("limit", IPC_NUMBER, .min = 1, .max = IPC_FLOWS_MAX)
#define IPC_ROWS_DEFAULT         100
#define IPC_UPGRADE_MS_MAX       3600000
#define IPC_UPGRADE_TIMEOUT \
    IPC_OPTIONAL("timeout_ms", IPC_NUMBER, .min = 1, .max = IPC_UPGRADE_MS_MAX)

// Returns an optional number that has been checked.
static inline json_int_t ipc_number_or(const json_t *arguments, const char *name, json_int_t absent)
{
    const json_t *value = json_object_get(arguments, name);
    return value ? json_integer_value(value) : absent;
}

// `value` may be NULL, which never fits.
bool ipc_argument_fits(const struct ipc_argument *rule, const json_t *value);

// Returns false after making `reply` an error. `rules` ends with a NULL name, or is NULL. An
// argument without a rule passes, because another release may send it.
bool ipc_arguments_check(const struct ipc_argument *rules, const json_t *arguments,
                         const char *remedy, struct ipc_reply *reply);
// Also refuses an argument without a rule: a mistyped condition must not be ignored.
bool ipc_arguments_check_strict(const struct ipc_argument *rules, const json_t *arguments,
                                const char *remedy, struct ipc_reply *reply);
