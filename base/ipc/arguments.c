#include "base/ipc/arguments.h"

#include "base/ipc/json_get.h"
#include "base/wire/ip.h"

#define NAME_SHOWN_MAX 63U

static bool is_within(const struct ipc_argument *rule, json_int_t value)
{
    return value >= rule->min && (rule->max == 0 || value <= rule->max);
}

bool ipc_argument_fits(const struct ipc_argument *rule, const json_t *value)
{
    const char *text = json_string_value(value);
    size_t size = 0;
    switch (rule->type) {
    case IPC_NUMBER:
        return json_is_integer(value) && is_within(rule, json_integer_value(value));
    case IPC_FLAG:
        return json_is_boolean(value);
    case IPC_ADDRESS:
        return text && ip_parse(text, &(struct ip_address){0}) == ERROR_NONE;
    case IPC_TEXTS:
        while (json_string_value(json_array_get(value, size)))
            size++;
        return json_is_array(value) && size == json_array_size(value);
    default:
        while (text && text[size] &&
               (rule->type == IPC_TEXT || ((uint8_t)text[size] >= ' ' && text[size] != 0x7f)))
            size++;
        return text && size == json_string_length(value) && is_within(rule, (json_int_t)size);
    }
}

bool ipc_arguments_check(const struct ipc_argument *rules, const json_t *arguments,
                         const char *remedy, struct ipc_reply *reply)
{
    static const char *const types[] = {
        [IPC_TEXT] = "a string",         [IPC_NAME] = "a printable string",
        [IPC_ADDRESS] = "an IP address", [IPC_NUMBER] = "an integer",
        [IPC_FLAG] = "true or false",    [IPC_TEXTS] = "a list of strings"};
    for (const struct ipc_argument *rule = rules; rule && rule->name; rule++) {
        const json_t *value = json_object_get(arguments, rule->name);
        if (value ? ipc_argument_fits(rule, value) : !rule->required)
            continue;
        char range[64] = "";
        if (rule->max)
            (void)snprintf(range, sizeof(range), " between %lld and %lld", rule->min, rule->max);
        else if (rule->min || rule->type == IPC_NUMBER)
            (void)snprintf(range, sizeof(range), " of %lld or more", rule->min);
        ipc_reply_error(reply, "invalid-arguments", remedy, "`%s` %smust be %s%s%s", rule->name,
                        value ? "" : "is required and ", types[rule->type], range,
                        range[0] && rule->type != IPC_NUMBER ? " bytes" : "");
        return false;
    }
    return true;
}

bool ipc_arguments_check_strict(const struct ipc_argument *rules, const json_t *arguments,
                                const char *remedy, struct ipc_reply *reply)
{
    if (!ipc_arguments_check(rules, arguments, remedy, reply))
        return false;
    JSON_FOR_EACH_FIELD (name, unused, arguments) {
        const struct ipc_argument *rule = rules;
        while (rule && rule->name && strcmp(rule->name, name) != 0)
            rule++;
        if (rule && rule->name)
            continue;
        ipc_reply_error(reply, "invalid-arguments", remedy, "the method has no argument `%s`",
                        strlen(name) <= NAME_SHOWN_MAX ? name : "...");
        return false;
    }
    return true;
}
