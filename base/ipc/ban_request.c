#include "base/ipc/ban_request.h"

#include "base/ipc/arguments.h"
#include "base/ipc/json_get.h"

static const struct ipc_argument *const rules =
    IPC_ARGUMENTS(IPC_OPTIONAL("duration_ms", IPC_NUMBER, .max = BAN_DURATION_MAX_MS),
                  IPC_OPTIONAL("reason", IPC_TEXT, .max = BAN_REASON_SIZE - 1));

static bool read_prefix(const json_t *arguments, struct ban_request *request,
                        struct ipc_reply *refusal)
{
    const char *text = get_text(arguments, "prefix");
    struct ip_prefix *prefix = &request->prefix;
    if (!text || ip_network_parse(text, prefix) != ERROR_NONE) {
        ipc_reply_error(refusal, "invalid-arguments",
                        "write 192.0.2.7, 192.0.2.0/24 or 2001:db8::/48",
                        "`%.100s` is not an IP address or prefix", text ? text : "");
        return false;
    }
    if (prefix->length == (ip_is_v4(&prefix->address) ? 96 : 0)) {
        ipc_reply_error(refusal, "invalid-arguments", "to deny all clients, add a rule to `access`",
                        "%s would ban every client", text);
        return false;
    }
    prefix->address = ip_prefix_edge(prefix, false);
    ip_prefix_format(prefix, request->text);
    return true;
}

bool ban_request_read(const json_t *arguments, struct ban_request *request,
                      struct ipc_reply *refusal)
{
    if (!read_prefix(arguments, request, refusal) ||
        !ipc_arguments_check(rules, arguments, "shorten it; a `duration_ms` of 0 means forever",
                             refusal))
        return false;
    request->duration_ms =
        (uint64_t)ipc_number_or(arguments, "duration_ms", BAN_DURATION_DEFAULT_MS);
    request->reason = get_text_or(arguments, "reason", "");
    return true;
}

json_t *ban_request_write(const struct ip_prefix *prefix, uint64_t duration_ms, const char *reason)
{
    char text[IP_TEXT_SIZE];
    return json_pack("{s:s, s:I, s:o}", "prefix", ip_prefix_format(prefix, text), "duration_ms",
                     (json_int_t)duration_ms, "reason", ipc_text(reason));
}
