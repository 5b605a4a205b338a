#include "controlplane/cli/commands/node/act.h"

#include <stdio.h>

#include "base/ipc/json_get.h"
#include "base/version.h"
#include "controlplane/cli/client/node_status.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/view/view.h"

static enum cli_exit act_reload(const struct invocation *invocation)
{
    json_t *answer;
    enum cli_exit result = request_once(invocation->options, "reload", NULL, &answer);
    if (result != CLI_OK)
        return result;
    if (options_given(invocation->options, &option_json)) {
        request_print_json(answer, stdout);
    } else {
        enum error error = invocation->view(answer, true, stdout, stderr);
        if (error)
            result =
                error == ERROR_NO_MEMORY ? request_no_memory() : request_not_understood("reload");
    }
    fflush(stdout);
    view_problems(json_object_get(answer, "warnings"), "warning: ", stderr);
    if (get_flag(answer, "managed") && json_array_size(json_object_get(answer, "changes")) > 0)
        fputs("warning: the cluster manages this file. The change applies to this node only, and "
              "the next commit or discovery update replaces it.\n"
              "  to keep it, make it with: weirctl config edit; weirctl config commit\n",
              stderr);
    json_decref(answer);
    return result;
}

static enum cli_exit act_upgrade(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    json_int_t timeout_ms = (json_int_t)options_number(options, &option_timeout);
    json_t *answer;
    enum cli_exit result = node_status_warn_of_flows(
        options, NULL,
        "Their connections may break if the upgrade moves the traffic to that peer.");
    if (result == CLI_OK)
        result =
            request_once(options, "upgrade", json_pack("{s:I}", "timeout_ms", timeout_ms), &answer);
    if (result != CLI_OK)
        return result;
    int pid, old_pid;
    const char *version;
    if (options_given(options, &option_json))
        request_print_json(answer, stdout);
    else if (json_unpack(answer, "{s:i, s:s, s:i}", "pid", &pid, "version", &version, "old_pid",
                         &old_pid) == 0)
        printf("upgraded: process %d runs version %s; process %d is finishing its connections\n",
               pid, version, old_pid);
    else
        result = request_not_understood("upgrade");
    json_decref(answer);
    return result;
}

enum cli_exit act_version(const struct invocation *invocation)
{
    version_print("weirctl");
    return CLI_OK;
}

const struct command act_commands[] = {
    {
        .words = {"reload"},
        .help = "reload the configuration file and certificates",
        .example = "weirctl reload",
        .options = {&option_json},
        .target = TARGET_PLANE_CHANGE,
        .view = view_changes,
        .run = act_reload,
    },
    {
        .words = {"upgrade"},
        .help = "replace the data plane's process without dropping a connection",
        .example = "weirctl upgrade",
        .options = {&option_json, &option_timeout},
        .target = TARGET_PLANE_CHANGE,
        .run = act_upgrade,
    },
    {.words = {NULL}},
};
