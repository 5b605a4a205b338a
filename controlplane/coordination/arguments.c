// Arguments are what strangers wrote: each is checked by one table before anything else is done.
#include <string.h>

#include "base/ipc/arguments.h"
#include "controlplane/coordination/coordination_priv.h"

// In the order of enum argument.
static const struct form {
    const char *name;
    enum ipc_type kind;
    size_t offset;          // in struct arguments
    json_int_t least, most; // as in struct ipc_argument
} forms[] = {
    {"key", IPC_NAME, offsetof(struct arguments, key), 1, NAME_BYTES_MAX},
    {"lock", IPC_NAME, offsetof(struct arguments, lock), 1, NAME_BYTES_MAX},
    {"prefix", IPC_NAME, offsetof(struct arguments, prefix), 0, NAME_BYTES_MAX},
    {"after", IPC_NAME, offsetof(struct arguments, after), 1, NAME_BYTES_MAX},
    {"value", IPC_TEXT, offsetof(struct arguments, value), 0, VALUE_BYTES_MAX},
    {"value", IPC_TEXT, offsetof(struct arguments, value), 0, LOCK_VALUE_BYTES_MAX},
    {"lease", IPC_NUMBER, offsetof(struct arguments, lease), 1, 0},
    {"revision", IPC_NUMBER, offsetof(struct arguments, revision), 0, 0},
    {"token", IPC_NUMBER, offsetof(struct arguments, token), 1, 0},
    {"since", IPC_NUMBER, offsetof(struct arguments, since), 0, 0},
    {"ttl_ms", IPC_NUMBER, offsetof(struct arguments, ttl_ms), LEASE_TTL_MS_MIN, LEASE_TTL_MS_MAX},
    {"limit", IPC_NUMBER, offsetof(struct arguments, limit), 1, PAGE_MAX},
    {"wait", IPC_FLAG, offsetof(struct arguments, wait), 0, 0},
};
#define FORMS (sizeof(forms) / sizeof(forms[0]))

static const char remedy[] = "docs/reference/api.md lists the arguments of every method";

static void take(const struct form *form, json_t *json, struct arguments *arguments)
{
    void *field = (uint8_t *)arguments + form->offset;
    if (form->kind == IPC_NAME || form->kind == IPC_TEXT)
        *(json_t **)field = json;
    else
        *(json_int_t *)field =
            form->kind == IPC_FLAG ? json_is_true(json) : json_integer_value(json);
}

bool arguments_read(const json_t *json, uint32_t needed, uint32_t optional,
                    struct arguments *arguments, struct ipc_reply *reply)
{
    *arguments = (struct arguments){0};
    struct ipc_argument rules[FORMS + 1], *rule = rules;
    for (uint32_t i = 0; i < FORMS; i++) {
        uint32_t bit = 1u << i;
        if (!((needed | optional) & bit))
            continue;
        *rule++ = (struct ipc_argument){forms[i].name, forms[i].kind, .required = needed & bit,
                                        .min = forms[i].least, .max = forms[i].most};
        json_t *value = json_object_get(json, forms[i].name);
        take(&forms[i], value, arguments);
        arguments->given |= value ? bit : 0;
    }
    rule->name = NULL;
    return ipc_arguments_check_strict(rules, json, remedy, reply);
}

bool name_is_valid(const json_t *name)
{
    static const struct ipc_argument rule = {.type = IPC_NAME, .min = 1, .max = NAME_BYTES_MAX};
    return ipc_argument_fits(&rule, name);
}

int name_order(const json_t *name, const json_t *other)
{
    if (!name || !other)
        return (name != NULL) - (other != NULL);
    return strcmp(json_string_value(name), json_string_value(other));
}

bool name_begins(const json_t *name, const json_t *prefix)
{
    return !prefix || strncmp(json_string_value(name), json_string_value(prefix),
                              json_string_length(prefix)) == 0;
}
