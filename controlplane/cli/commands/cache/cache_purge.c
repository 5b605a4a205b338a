// `weirctl cache purge` and `weirctl cache purges`.
#include "base/ipc/json_get.h"
#include "base/ipc/purge_request.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/scope.h"
#include "controlplane/cli/command.h"

static const struct option_rule option_soft = {
    "--soft", .help = "mark the objects stale instead of removing them"};

static void print_outcome(const struct purge_request *request, const char *text,
                          const json_t *answer)
{
    static const char *const subjects[PURGE_KINDS] = {"URL ", "prefix ",    "host ",
                                                      "tag ", "everything", "regex "};
    printf("%s %s", request->soft ? "soft-purged" : "purged", subjects[request->kind]);
    table_clean(text ? text : "", stdout);
    scope_print_applied(answer);
}

static void warn_if_not_durable(const json_t *answer)
{
    static const char warning[] = "the disk tier is out of service, so the purge is not durable";
    if (json_is_false(json_object_get(answer, "durable")))
        fprintf(stderr, "%s; repeat it if the data plane restarts\n", warning);
    JSON_FOR_EACH (node, json_object_get(answer, "nodes")) {
        const char *name = get_text(node, "node");
        const char *result = get_text(node, "result");
        if (!name || !result || strcmp(result, "not-durable") != 0)
            continue;
        fputs("node ", stderr);
        table_clean(name, stderr);
        fprintf(stderr, ": %s; it is repeated if the data plane restarts\n", warning);
    }
}

// Borrows `arguments`.
static enum cli_exit send_purge(const struct invocation *invocation, json_t *arguments)
{
    const struct options *options = invocation->options;
    struct purge_request request;
    struct ipc_reply refusal = {.fd = -1};
    if (!purge_request_read(arguments, &request, &refusal))
        return CLI_FAIL(CLI_USAGE, "%s\n  %s\n", refusal.message,
                        refusal.remedy[0] ? refusal.remedy : "see weirctl help cache purge");
    if (request.kind == PURGE_URL && request.text.data[request.text.size - 1] == '*')
        fputs("`*` is not a wildcard here; for that use weirctl cache purge prefix\n", stderr);
    bool is_local;
    enum cli_exit outcome = scope_choose(options, &is_local);
    if (outcome != CLI_OK)
        return outcome;
    json_t *answer;
    outcome = is_local
                  ? request_once(options, "cache.purge", json_incref(arguments), &answer)
                  : client_change_once(options, "cache.purge", json_incref(arguments), &answer);
    if (outcome != CLI_OK)
        return outcome;
    if (options_given(options, &option_json))
        request_print_json(answer, stdout);
    else
        print_outcome(&request, invocation->arguments[0], answer);
    fflush(stdout);
    warn_if_not_durable(answer);
    if (scope_print_pending(answer) > 0)
        outcome = CLI_BEHIND;
    json_decref(answer);
    return outcome;
}

static enum cli_exit purge(const struct invocation *invocation, enum purge_kind kind)
{
    json_t *arguments =
        json_pack("{s:o, s:b}", purge_kind_names[kind],
                  kind == PURGE_ALL ? json_true() : json_string(invocation->arguments[0]), "soft",
                  options_given(invocation->options, &option_soft));
    if (!arguments)
        return request_not_utf8();
    enum cli_exit outcome = send_purge(invocation, arguments);
    json_decref(arguments);
    return outcome;
}

static enum cli_exit cache_purge_url(const struct invocation *invocation)
{
    return purge(invocation, PURGE_URL);
}

static enum cli_exit cache_purge_prefix(const struct invocation *invocation)
{
    return purge(invocation, PURGE_PREFIX);
}

static enum cli_exit cache_purge_host(const struct invocation *invocation)
{
    return purge(invocation, PURGE_HOST);
}

static enum cli_exit cache_purge_tag(const struct invocation *invocation)
{
    return purge(invocation, PURGE_TAG);
}

static enum cli_exit cache_purge_regex(const struct invocation *invocation)
{
    return purge(invocation, PURGE_REGEX);
}

static enum cli_exit cache_purge_all(const struct invocation *invocation)
{
    return purge(invocation, PURGE_ALL);
}

static enum error view_purges(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view purges = {
        .rows = "purges",
        .none = "the cluster has no recent purges",
        .columns =
            {
                {"TIME", "time_ms", VIEW_TIME, NULL},
                {"KIND", "kind", VIEW_TEXT, NULL},
                {"SOFT", "soft", VIEW_YES_NO, NULL},
                {"PENDING-ON", "pending_on", VIEW_TEXTS, NULL},
                {"VALUE", "value", VIEW_TEXT, NULL},
            },
    };
    JSON_FOR_EACH (row, json_object_get(result, "purges")) {
        const json_t *arguments = json_object_get(row, "purge");
        struct purge_request request;
        struct ipc_reply refusal = {.fd = -1};
        if (!purge_request_read(arguments, &request, &refusal))
            continue;
        const char *kind = purge_kind_names[request.kind];
        json_object_update_new(row, json_pack("{s:s, s:b, s:O}", "kind", kind, "soft", request.soft,
                                              "value", json_object_get(arguments, kind)));
    }
    return view_print(&purges, result, all, out, notes);
}

static enum cli_exit cache_purge_list(const struct invocation *invocation)
{
    return client_show(invocation->options, "cache/purges", NULL, invocation->view);
}

const struct command cache_purge_commands[] = {
    {
        .words = {"cache", "purge"},
        .arguments = {ARGUMENT_NEW},
        .usage = "URL",
        .help = "purge a URL with all its variants, on every node",
        .example = "weirctl cache purge https://example.com/news",
        .options = {SCOPE_OPTIONS, &option_soft},
        .run = cache_purge_url,
    },
    {
        .words = {"cache", "purge", "prefix"},
        .arguments = {ARGUMENT_NEW},
        .usage = "URL",
        .help = "purge every URL that starts with this one",
        .example = "weirctl cache purge prefix https://example.com/images/",
        .options = {SCOPE_OPTIONS, &option_soft},
        .run = cache_purge_prefix,
    },
    {
        .words = {"cache", "purge", "host"},
        .arguments = {ARGUMENT_NEW},
        .usage = "HOST",
        .help = "purge every URL of a host",
        .example = "weirctl cache purge host example.com",
        .options = {SCOPE_OPTIONS, &option_soft},
        .run = cache_purge_host,
    },
    {
        .words = {"cache", "purge", "tag"},
        .arguments = {ARGUMENT_NEW},
        .usage = "TAG",
        .help = "purge the responses with this tag",
        .example = "weirctl cache purge tag product-42 --soft",
        .options = {SCOPE_OPTIONS, &option_soft},
        .run = cache_purge_tag,
    },
    {
        .words = {"cache", "purge", "regex"},
        .arguments = {ARGUMENT_NEW},
        .usage = "REGEX",
        .help = "purge every URL whose path and query match, on all hosts",
        .example = "weirctl cache purge regex '^/news/.*/print$'",
        .options = {SCOPE_OPTIONS, &option_soft},
        .run = cache_purge_regex,
    },
    {
        .words = {"cache", "purge", "all"},
        .help = "purge the whole cache",
        .example = "weirctl cache purge all --local",
        .options = {SCOPE_OPTIONS, &option_soft},
        .run = cache_purge_all,
    },
    {
        .words = {"cache", "purges"},
        .help = "the cluster's latest purges, and the nodes that have yet to apply them",
        .example = "weirctl cache purges",
        .options = {CLUSTER_OPTIONS},
        .view = view_purges,
        .run = cache_purge_list,
    },
    {.words = {NULL}},
};
