// `weirctl show flows` and `weirctl flows end`.
#include "base/ipc/json_get.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/scope.h"
#include "controlplane/cli/client/show.h"

static enum error view_flows(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view view = {
        .rows = "flows",
        .none = "no matching flows",
        .columns =
            {
                {"PROTOCOL", "protocol", VIEW_TEXT, NULL},
                {"CLIENT", "client", VIEW_ENDPOINT, "client_port"},
                {"VIP", "vip_name", VIEW_TEXT, NULL},
                {"VIP-ADDRESS", "vip", VIEW_ENDPOINT, "vip_port"},
                {"POOL", "pool", VIEW_TEXT, NULL},
                {"SERVER", "member", VIEW_TEXT, NULL},
                {"SERVER-ADDRESS", "member_address", VIEW_TEXT, NULL},
                {"STATE", "state", VIEW_TEXT, NULL},
                {"DIRECTION", "direction", VIEW_TEXT, NULL},
                {"EXPIRES", "expires_ms", VIEW_EXPIRY, NULL},
                {"WORKER", "worker", VIEW_COUNT, NULL},
            },
    };
    enum error error = view_print(&view, result, all, out, notes);
    if (error)
        return error;
    fflush(out); // where both go to one place, the remarks come last
    const json_t *used = json_object_get(result, "used");
    const json_t *capacity = json_object_get(result, "capacity");
    if (json_is_integer(used) && json_is_integer(capacity))
        fprintf(notes, "%" JSON_INTEGER_FORMAT " of %" JSON_INTEGER_FORMAT " flow entries in use\n",
                json_integer_value(used), json_integer_value(capacity));
    if (get_flag(result, "more"))
        fputs("there are more flows: raise --limit, or filter with --vip, --pool, --member or "
              "--client\n",
              notes);
    return ERROR_NONE;
}

static enum cli_exit show_flows(const struct invocation *invocation)
{
    // Absent texts are left out of the object (the * of json_pack).
    const struct options *options = invocation->options;
    json_t *arguments = json_pack(
        "{sI, ss*, ss*, ss*, ss*}", "limit", (json_int_t)options_number(options, &option_limit),
        "vip", options_text(options, &option_vip), "pool", options_text(options, &option_pool),
        "member", options_text(options, &option_member), "client",
        options_text(options, &option_client));
    return show_packed(invocation, arguments);
}

static enum cli_exit flows_end(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    json_t *arguments = json_pack("{ss*, ss*, ss*, ss*}", "vip", options_text(options, &option_vip),
                                  "pool", options_text(options, &option_pool), "member",
                                  options_text(options, &option_member), "client",
                                  options_text(options, &option_client));
    if (!arguments)
        return request_not_utf8();
    if (json_object_size(arguments) == 0) {
        json_decref(arguments);
        return CLI_FAIL(CLI_USAGE,
                        "select the flows to end with --vip, --pool, --member or --client\n");
    }
    return scope_end(options, "flows.end", arguments, "flow");
}

const struct command flows_commands[] = {
    {
        .words = {"show", "flows"},
        .help = "current flows and the server of each",
        .example = "weirctl show flows --pool web --client 192.0.2.10 --limit 20",
        .options = {SHOW_OPTIONS, &option_limit, &option_vip, &option_pool, &option_member,
                    &option_client},
        .method = "show.flows",
        .view = view_flows,
        .run = show_flows,
    },
    {
        .words = {"flows", "end"},
        .help = "end flows by VIP, pool, server or client, on every node",
        .example = "weirctl flows end --pool web --member s1",
        .options = {&option_socket, &option_controlplane, &option_json, &option_vip, &option_pool,
                    &option_member, &option_client, &option_local},
        .run = flows_end,
    },
    {.words = {NULL}},
};
