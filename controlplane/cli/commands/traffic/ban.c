// `weirctl ban`, `unban` and `show bans`.
#include <unistd.h>

#include "base/ipc/ban.h"
#include "base/ipc/ban_request.h"
#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/scope.h"
#include "controlplane/cli/command.h"

static const struct option_rule option_for = {"--for", "TIME", OPTION_AGE, BAN_DURATION_DEFAULT_MS,
                                              .help = "how long the ban lasts, or `forever` [10m]"};
static const struct option_rule option_reason = {"--reason", "TEXT", OPTION_TEXT,
                                                 .help = "why the client is banned"};

static void print_outcome(const struct options *options, const json_t *answer, const char *prefix,
                          bool is_ban)
{
    const char *cover = get_text(answer, "covered_by");
    const char *duration = options_text(options, &option_for);
    if (!is_ban)
        printf("%s %s", prefix, get_flag(answer, "changed") ? "is unbanned" : "has no ban");
    else if (options_number(options, &option_for) == OPTIONS_FOREVER)
        printf("%s is banned until it is unbanned", prefix);
    else
        printf("%s is banned for %s", prefix, duration ? duration : "10m");
    scope_print_applied(answer);
    fflush(stdout);
    if (is_ban || !cover)
        return;
    table_clean_between("it is still refused because of ", cover, "\n", stderr);
}

// Returns NULL after printing what is wrong.
static json_t *make_arguments(const struct invocation *invocation, bool is_ban,
                              struct ban_request *request)
{
    uint64_t ms = options_number(invocation->options, &option_for);
    struct ipc_reply refusal = {.fd = -1};
    if (ms == 0 || (ms > BAN_DURATION_MAX_MS && ms != OPTIONS_FOREVER)) {
        fputs("weirctl: --for takes a duration from 1ms to 3650d, or `forever`\n", stderr);
        return NULL;
    }
    const char *prefix = invocation->arguments[0];
    json_t *arguments = is_ban ? json_pack("{s:s, s:I, s:s*}", "prefix", prefix, "duration_ms",
                                           (json_int_t)(ms == OPTIONS_FOREVER ? 0 : ms), "reason",
                                           options_text(invocation->options, &option_reason))
                               : json_pack("{s:s}", "prefix", prefix);
    if (!arguments) {
        request_not_utf8();
        return NULL;
    }
    if (ban_request_read(arguments, request, &refusal))
        return arguments;
    fputs("weirctl: ", stderr);
    table_clean(refusal.message, stderr);
    fprintf(stderr, "\n%s\n", refusal.remedy);
    json_decref(arguments);
    return NULL;
}

static enum cli_exit change(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const char *method = invocation->method;
    bool is_ban = strcmp(method, "ban.add") == 0;
    struct ban_request request;
    json_t *arguments = make_arguments(invocation, is_ban, &request);
    bool is_local = false;
    enum cli_exit outcome = arguments ? scope_choose(options, &is_local) : CLI_USAGE;
    if (outcome != CLI_OK) {
        json_decref(arguments);
        return outcome;
    }
    json_t *answer;
    outcome = is_local ? request_once(options, method, arguments, &answer)
                       : client_change_once(options, method, arguments, &answer);
    if (outcome != CLI_OK)
        return outcome;
    if (options_given(options, &option_json))
        request_print_json(answer, stdout);
    else
        print_outcome(options, answer, request.text, is_ban);
    scope_warn_unless_durable(answer);
    if (scope_print_pending(answer) > 0)
        outcome = CLI_BEHIND;
    json_decref(answer);
    return outcome;
}

static enum error view_bans(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view bans = {
        .rows = "bans",
        .none = "no bans",
        .columns =
            {
                {"PREFIX", "prefix", VIEW_TEXT, NULL},
                {"LEFT", "left_s", VIEW_AGE, NULL},
                {"AUTOMATIC", "automatic", VIEW_YES_NO, NULL},
                {"REASON", "reason", VIEW_TEXT, NULL},
            },
    };
    static const struct view lists = {
        .rows = "block_lists",
        .columns = {{"BLOCK-LIST", "file", VIEW_TEXT, NULL},
                    {"ENTRIES", "entries", VIEW_COUNT, NULL}},
    };
    enum error error = view_print(&bans, result, all, out, notes);
    return error ? error : view_print_if_any(&lists, result, all, out, notes);
}

// The cluster stores when a ban ends.
static void add_time_left(const json_t *answer)
{
    json_int_t now_ms = (json_int_t)clock_realtime_ms();
    JSON_FOR_EACH (ban, json_object_get(answer, "bans")) {
        json_int_t expires_ms = get_integer(ban, "expires_ms");
        json_int_t left_s = expires_ms > now_ms ? ((expires_ms - now_ms - 1) / 1000) + 1 : 0;
        json_object_set_new(ban, "left_s", expires_ms ? json_integer(left_s) : json_null());
    }
}

// The local data plane is preferred, because it also has the local bans and the block lists.
static enum cli_exit ban_list(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    bool is_local = !options_given(options, &option_controlplane) &&
                    !options_given(options, &option_context) &&
                    access(request_socket(options), F_OK) == 0;
    enum cli_exit outcome = is_local ? CLI_OK : scope_choose(options, &is_local);
    json_t *answer = NULL;
    struct client *client = NULL;
    if (outcome == CLI_OK)
        outcome = is_local ? request_once(options, "show.bans", NULL, &answer)
                           : client_open(options, &client);
    if (outcome == CLI_OK && !is_local) {
        outcome = client_look(client, "ban.list", json_object(), &answer);
        client_close(client);
    }
    if (outcome != CLI_OK)
        return outcome;
    if (!is_local)
        add_time_left(answer);
    outcome = client_print(options, "show.bans", answer, invocation->view);
    json_decref(answer);
    return outcome;
}

const struct command ban_commands[] = {
    {
        .words = {"show", "bans"},
        .help = "bans with their reason and time left, and block lists",
        .example = "weirctl show bans --json",
        .options = {SCOPE_OPTIONS},
        .view = view_bans,
        .run = ban_list,
    },
    {
        .words = {"ban"},
        .arguments = {ARGUMENT_NEW},
        .usage = "PREFIX",
        .help = "refuse an address or a prefix in both planes, on every node",
        .example = "weirctl ban 192.0.2.0/24 --for 1h --reason scraper",
        .options = {SCOPE_OPTIONS, &option_for, &option_reason},
        .method = "ban.add",
        .run = change,
    },
    {
        .words = {"unban"},
        .arguments = {ARGUMENT_NEW},
        .usage = "PREFIX",
        .help = "lift a ban, on every node",
        .example = "weirctl unban 192.0.2.0/24",
        .options = {SCOPE_OPTIONS},
        .method = "ban.remove",
        .run = change,
    },
    {.words = {NULL}},
};
