// `weirctl show rate-limits` and `weirctl rate-limit`.
#include "base/number.h"
#include "controlplane/cli/client/show.h"

static enum error print_store(const json_t *store, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"store", "address", VIEW_TEXT, NULL},
        {"state", "state", VIEW_TEXT, NULL},
        {"error", "error", VIEW_TEXT, NULL},
        {"exchanges", "exchanges", VIEW_COUNT, NULL},
        {"errors", "errors", VIEW_COUNT, NULL},
        {"pending keys", "pending_keys", VIEW_COUNT, NULL},
        {"dropped", "dropped", VIEW_COUNT, NULL},
    };
    if (!json_is_object(store))
        return ERROR_NONE;
    fputc('\n', out);
    enum error error = view_print_lines(lines, COUNT_OF(lines), store, out);
    if (json_is_string(json_object_get(store, "error")))
        fputs("the store is down: this node limits by itself\n", notes);
    return error;
}

static enum error view_rate_limits(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view limits = {
        .rows = "rate_limits",
        .none = "no rate limits",
        .columns =
            {
                {"LIMIT", "name", VIEW_TEXT, NULL},
                {"ALGORITHM", "algorithm", VIEW_TEXT, NULL},
                {"KEY", "key", VIEW_TEXTS, NULL},
                {"RATE", "rate", VIEW_TEXT, NULL},
                {"AT-ONCE", "quota", VIEW_COUNT, NULL},
                {"PASSED", "passed", VIEW_COUNT, NULL},
                {"DELAYED", "delayed", VIEW_COUNT, NULL},
                {"REFUSED", "refused", VIEW_COUNT, NULL},
                {"DRY-RUN", "dry_run", VIEW_YES_NO, NULL},
                {"WOULD-DELAY", "would_delay", VIEW_COUNT, NULL},
                {"WOULD-REFUSE", "would_refuse", VIEW_COUNT, NULL},
                {"SCOPE", "scope", VIEW_TEXT, NULL},
                {"UNIT", "unit", VIEW_TEXT, NULL},
            },
    };
    static const struct view keys = {
        .rows = "rate_limits",
        .nested = "top_keys",
        .none = "no key has been refused",
        .columns =
            {
                {"LIMIT", "^name", VIEW_TEXT, NULL},
                {"REFUSED", "refused", VIEW_COUNT, NULL},
                {"TOP-KEY", "key", VIEW_TEXT, NULL},
            },
    };
    enum error error = view_print(&limits, result, all, out, notes);
    if (error || json_array_size(json_object_get(result, "rate_limits")) == 0)
        return error;
    error = view_print_below(&keys, result, all, out, notes);
    return error ? error : print_store(json_object_get(result, "store"), out, notes);
}

static enum error view_rate_limit_key(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"limit", "name", VIEW_TEXT, NULL},
        {"key", "key", VIEW_TEXT, NULL},
        {"override", "override", VIEW_YES_NO, NULL},
        {"at once", "quota", VIEW_COUNT, NULL},
        {"remaining", "remaining", VIEW_COUNT, NULL},
        {"next in (ms)", "wait_ms", VIEW_COUNT, NULL},
        {"full in (ms)", "reset_ms", VIEW_COUNT, NULL},
    };
    return view_print_lines(lines, COUNT_OF(lines), result, out);
}

static enum cli_exit call_with_key(const struct invocation *invocation)
{
    json_t *arguments =
        json_pack("{ss, ss*}", "name", invocation->arguments[0], "key", invocation->arguments[1]);
    return show_packed(invocation, arguments);
}

const struct command rate_limits_commands[] = {
    {
        .words = {"show", "rate-limits"},
        .help = "rate limits: passed, delayed and refused requests, and top keys",
        .example = "weirctl show rate-limits --watch",
        .options = {SHOW_OPTIONS},
        .method = "show.rate-limits",
        .view = view_rate_limits,
    },
    {
        .words = {"rate-limit", "show"},
        .arguments = {ARGUMENT_NAME, ARGUMENT_NEW},
        .names = {"show.rate-limits", "rate_limits", NULL},
        .optional = 1,
        .usage = "LIMIT [KEY]",
        .help = "the remaining quota of one key on this node",
        .example = "weirctl rate-limit show per-client 192.0.2.10",
        .options = {SHOW_OPTIONS},
        .method = "rate-limit.show",
        .view = view_rate_limit_key,
        .run = call_with_key,
    },
    {
        .words = {"rate-limit", "reset"},
        .arguments = {ARGUMENT_NAME, ARGUMENT_NEW},
        .names = {"show.rate-limits", "rate_limits", NULL},
        .optional = 1,
        .usage = "LIMIT [KEY]",
        .help = "restore the full quota of one key",
        .example = "weirctl rate-limit reset per-client 192.0.2.10",
        .options = {&option_json},
        .target = TARGET_PLANE_CHANGE,
        .method = "rate-limit.reset",
        .view = view_rate_limit_key,
        .run = call_with_key,
    },
    {.words = {NULL}},
};
