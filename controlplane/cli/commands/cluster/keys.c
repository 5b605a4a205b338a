// Commands about what services behind the appliance agree on: keys, leases, and who holds locks.
// docs/topics/coordination.md says what these are.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/ipc/json_get.h"
#include "base/ipc/json_set.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/config/revisions.h"
#include "controlplane/cli/view/terminal.h"
#include "controlplane/coordination/coordination.h"

#define LOOK_NS 500000000

static const struct option_rule option_revision = {
    "--revision",     "N",
    OPTION_NUMBER,    .allows_zero = true,
    .max = INT64_MAX, .help = "only if the key has this revision; 0: only if it does not exist"};
static const struct option_rule option_lock = {"--lock", "NAME", OPTION_TEXT,
                                               .help = "only while $WEIR_TOKEN holds this lock"};
static const struct option_rule option_lease = {"--lease",
                                                "LEASE",
                                                OPTION_NUMBER,
                                                .max = INT64_MAX,
                                                .names = {"lease.list", "leases", "lease"},
                                                .help = "delete the key when this lease ends"};

// As it is, for programs: who wants to see it safely takes --json or the list.
static enum error view_key(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const json_t *value = json_object_get(result, "value");
    if (!json_is_string(value))
        return ERROR_INVALID;
    terminal_print_value(json_string_value(value), json_string_length(value), out);
    fputc('\n', out);
    return ERROR_NONE;
}

TABLE_VIEW(view_keys) = {
    .rows = "keys",
    .none = "no matching keys",
    .columns =
        {
            {"KEY", "key", VIEW_TEXT, NULL},
            {"REVISION", "revision", VIEW_COUNT, NULL},
            {"LEASE", "lease", VIEW_COUNT, NULL},
            {"VALUE", "value", VIEW_TEXT, NULL},
        },
};

static enum error view_key_changes(const json_t *result, bool all, FILE *out, FILE *notes)
{
    JSON_FOR_EACH (change, json_object_get(result, "changes")) {
        const char *key = get_text(change, "key");
        const char *value = get_text(change, "value");
        if (!key)
            return ERROR_INVALID;
        fprintf(out, "%lld ", get_integer(change, "revision"));
        table_clean(key, out);
        fputs(value ? " = " : " deleted", out);
        table_clean(value ? value : "", out);
        fputc('\n', out);
    }
    return ERROR_NONE;
}

static enum error view_lease(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const json_t *lease = json_object_get(result, "lease");
    if (!json_is_integer(lease))
        return ERROR_INVALID;
    fprintf(out, "%lld\n", json_integer_value(lease));
    return ERROR_NONE;
}

TABLE_VIEW(view_leases) = {
    .rows = "leases",
    .none = "no leases",
    .columns =
        {
            {"LEASE", "lease", VIEW_COUNT, NULL},
            {"TTL", "ttl_ms", VIEW_EXPIRY, NULL},
            {"LEFT", "left_ms", VIEW_EXPIRY, NULL},
        },
};

TABLE_VIEW(view_locks) = {
    .rows = "locks",
    .none = "no lock is held",
    .columns =
        {
            {"LOCK", "lock", VIEW_TEXT, NULL},
            {"TOKEN", "token", VIEW_COUNT, NULL},
            {"LEASE", "lease", VIEW_COUNT, NULL},
            {"HOLDER", "value", VIEW_TEXT, NULL},
        },
};

static enum error view_leaders(const json_t *result, bool all, FILE *out, FILE *notes)
{
    JSON_FOR_EACH (change, json_object_get(result, "changes")) {
        const char *value = get_text(change, "value");
        if (value) {
            table_clean(value, out);
            fprintf(out, " is leader with token %lld\n", get_integer(change, "token"));
        } else {
            fputs("no leader\n", out);
        }
    }
    return ERROR_NONE;
}

static enum cli_exit key_get(const struct invocation *invocation)
{
    json_t *arguments = json_pack("{s:s}", "key", invocation->arguments[0]);
    if (!arguments)
        return request_not_utf8();
    return client_show(invocation->options, "key.get", arguments, invocation->view);
}

// Adds the conditions that were given to a change of a key.
static enum cli_exit set_conditions(const struct options *options, json_t *arguments)
{
    if (options_given(options, &option_revision))
        set_number(arguments, "revision", options_number(options, &option_revision));
    if (options_given(options, &option_lease))
        set_number(arguments, "lease", options_number(options, &option_lease));
    if (!options_given(options, &option_lock))
        return CLI_OK;
    const char *token = getenv("WEIR_TOKEN");
    if (!token)
        return CLI_FAIL(
            CLI_USAGE,
            "--lock needs $WEIR_TOKEN, which `weirctl lock` sets for its program\n  "
            "example: weirctl lock reports -- weirctl kv put --lock reports last-report 7\n");
    json_object_set_new(arguments, "token", json_integer(strtoll(token, NULL, 10)));
    json_object_set_new(arguments, "lock", json_string(options_text(options, &option_lock)));
    return CLI_OK;
}

static enum cli_exit change(const struct invocation *invocation, const char *method,
                            json_t *arguments, const char *done)
{
    enum cli_exit outcome =
        arguments ? set_conditions(invocation->options, arguments) : request_not_utf8();
    if (outcome == CLI_OK)
        return client_do(invocation->options, method, arguments, "key", invocation->arguments[0],
                         done);
    json_decref(arguments);
    return outcome;
}

static enum cli_exit key_put(const struct invocation *invocation)
{
    const char *const *given = invocation->arguments;
    if (strcmp(given[1], "-") != 0 || invocation->options->literal_count > 0)
        return change(invocation, "key.put",
                      json_pack("{s:s, s:s}", "key", given[0], "value", given[1]), "set");
    json_t *value;
    enum cli_exit outcome = revisions_read("-", COORDINATION_VALUE_BYTES_MAX, &value);
    if (outcome != CLI_OK)
        return outcome;
    return change(invocation, "key.put", json_pack("{s:s, s:o}", "key", given[0], "value", value),
                  "set");
}

static enum cli_exit key_delete(const struct invocation *invocation)
{
    return change(invocation, "key.delete", json_pack("{s:s}", "key", invocation->arguments[0]),
                  "deleted");
}

// A method that answers a part at a time: `rows` of which each has a name under `name`, and which
// go on behind the one that is given as `after`.
struct list {
    const char *method, *rows, *name, *after;
};

// The caller owns `*all`, also after a failure.
static enum cli_exit look_at_all(struct client *client, const struct list *list, json_t *arguments,
                                 json_t **all)
{
    *all = json_pack("{s:[]}", list->rows);
    for (bool more = true; more;) {
        json_t *answer;
        enum cli_exit outcome = client_look(client, list->method, json_incref(arguments), &answer);
        if (outcome != CLI_OK)
            return outcome;
        const json_t *rows = json_object_get(answer, list->rows);
        size_t count = json_array_size(rows);
        json_array_extend(json_object_get(*all, list->rows), (json_t *)(uintptr_t)rows);
        if (!json_object_get(*all, "applied")) // the first part is the oldest
            json_object_set(*all, "applied", json_object_get(answer, "applied"));
        more = count > 0 && get_flag(answer, "more");
        if (more)
            json_object_set(arguments, list->after,
                            json_object_get(json_array_get(rows, count - 1), list->name));
        json_decref(answer);
    }
    return CLI_OK;
}

static enum cli_exit show_all(const struct invocation *invocation, const struct list *list,
                              json_t *arguments)
{
    if (!arguments)
        return request_not_utf8();
    struct client *client;
    enum cli_exit outcome = client_open(invocation->options, &client);
    json_t *all = NULL;
    if (outcome == CLI_OK) {
        outcome = look_at_all(client, list, arguments, &all);
        client_close(client);
    }
    if (outcome == CLI_OK)
        outcome = client_print(invocation->options, list->method, all, invocation->view);
    json_decref(arguments);
    json_decref(all);
    return outcome;
}

static enum cli_exit key_list(const struct invocation *invocation)
{
    const struct list keys = {"key.list", "keys", "key", "after"};
    return show_all(invocation, &keys, json_pack("{s:s*}", "prefix", invocation->arguments[0]));
}

static enum cli_exit lease_list(const struct invocation *invocation)
{
    const struct list leases = {"lease.list", "leases", "lease", "since"};
    return show_all(invocation, &leases, json_object());
}

static enum cli_exit lock_list(const struct invocation *invocation)
{
    const struct list locks = {"lock.list", "locks", "lock", "after"};
    return show_all(invocation, &locks, json_object());
}

static enum cli_exit lease_grant(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    if (!options_check_lease_ttl(options))
        return request_bad_ttl();
    json_int_t ttl_ms = (json_int_t)options_number(options, &option_ttl);
    return client_show_change(options, "lease.grant", json_pack("{s:I}", "ttl_ms", ttl_ms),
                              invocation->view);
}

static enum cli_exit change_lease(const struct invocation *invocation, const char *method,
                                  const char *done)
{
    const char *text = invocation->arguments[0];
    char *end;
    json_int_t lease = strtoll(text, &end, 10);
    if (lease <= 0 || *end != '\0')
        return CLI_FAIL(CLI_USAGE, "a lease ID is a number, not `%s`\n  see: weirctl lease list\n",
                        text);
    return client_do(invocation->options, method, json_pack("{s:I}", "lease", lease), "lease", text,
                     done);
}

static enum cli_exit lease_renew(const struct invocation *invocation)
{
    return change_lease(invocation, "lease.renew", "renewed");
}

static enum cli_exit lease_revoke(const struct invocation *invocation)
{
    return change_lease(invocation, "lease.revoke", "revoked");
}

// Changes that come after `arguments`' "since", until it is interrupted or refused. The cluster
// keeps the latest changes, so none is missed across a restart unless the watch is refused.
static enum cli_exit follow(const struct options *options, struct client *client,
                            const char *method, json_t *arguments, view_function *view)
{
    client_outlast_outages();
    for (;;) {
        json_t *answer;
        enum cli_exit outcome = client_look(client, method, json_incref(arguments), &answer);
        if (outcome == CLI_REFUSED)
            fprintf(stderr,
                    "  the watch has ended, and may have missed changes after revision %lld\n",
                    get_integer(arguments, "since"));
        if (outcome != CLI_OK)
            return outcome;
        bool came = json_array_size(json_object_get(answer, "changes")) > 0;
        if (came)
            outcome = client_print(options, method, answer, view);
        json_object_set(arguments, "since", json_object_get(answer, "at"));
        json_decref(answer);
        if (outcome != CLI_OK || fflush(stdout) != 0)
            return outcome; // main() tells what cannot be written
        if (!came)
            nanosleep(&(struct timespec){.tv_nsec = LOOK_NS}, NULL);
    }
}

static enum cli_exit key_watch(const struct invocation *invocation)
{
    json_t *arguments = json_pack("{s:s*}", "prefix", invocation->arguments[0]);
    if (!arguments)
        return request_not_utf8();
    struct client *client;
    enum cli_exit outcome = client_open(invocation->options, &client);
    json_t *now;
    if (outcome == CLI_OK) {
        outcome = client_look(client, "key.list", json_pack("{s:i}", "limit", 1), &now);
        if (outcome == CLI_OK) {
            json_object_set(arguments, "since", json_object_get(now, "at"));
            json_decref(now);
            outcome = follow(invocation->options, client, "key.watch", arguments, invocation->view);
        }
        client_close(client);
    }
    json_decref(arguments);
    return outcome;
}

// An election is a lock: who holds it leads.
static enum cli_exit elect_show(const struct invocation *invocation)
{
    json_t *arguments = json_pack("{s:s}", "lock", invocation->arguments[0]);
    if (!arguments)
        return request_not_utf8();
    return client_show(invocation->options, "lock.get", arguments, invocation->view);
}

// Tells who leads now as if that were a change, and sets `arguments`' "since". By the list, to
// which it is no error that nobody does.
static enum cli_exit tell_leader(const struct options *options, struct client *client,
                                 json_t *arguments)
{
    json_t *now, *name = json_object_get(arguments, "lock");
    enum cli_exit outcome =
        client_look(client, "lock.list", json_pack("{s:O, s:i}", "prefix", name, "limit", 1), &now);
    if (outcome != CLI_OK)
        return outcome;
    json_t *first = json_array_get(json_object_get(now, "locks"), 0),
           *at = json_object_get(now, "at");
    json_t *change = json_equal(json_object_get(first, "lock"), name)
                         ? json_incref(first)
                         : json_pack("{s:O, s:b}", "lock", name, "gone", 1);
    json_t *told = json_pack("{s:[o], s:O*}", "changes", change, "at", at);
    json_object_set(arguments, "since", at);
    outcome = client_print(options, "lock.list", told, view_leaders);
    json_decref(told);
    json_decref(now);
    return outcome;
}

static enum cli_exit elect_watch(const struct invocation *invocation)
{
    json_t *arguments = json_pack("{s:s}", "lock", invocation->arguments[0]);
    if (!arguments)
        return request_not_utf8();
    struct client *client;
    enum cli_exit outcome = client_open(invocation->options, &client);
    if (outcome == CLI_OK) {
        outcome = tell_leader(invocation->options, client, arguments);
        if (outcome == CLI_OK)
            outcome =
                follow(invocation->options, client, "lock.watch", arguments, invocation->view);
        client_close(client);
    }
    json_decref(arguments);
    return outcome;
}

const struct command keys_commands[] = {
    {
        .words = {"kv", "get"},
        .arguments = {ARGUMENT_KEY},
        .usage = "KEY",
        .help = "print a key's value",
        .example = "weirctl kv get services/db",
        .options = {READ_OPTIONS},
        .view = view_key,
        .run = key_get,
    },
    {
        .words = {"kv", "put"},
        .arguments = {ARGUMENT_KEY, ARGUMENT_NEW},
        .usage = "KEY VALUE",
        .help = "set a key; a VALUE of - reads standard input",
        .example = "weirctl kv put services/db 10.2.0.11:5432",
        .options = {CLUSTER_OPTIONS, &option_revision, &option_lock, &option_lease},
        .run = key_put,
    },
    {
        .words = {"kv", "delete"},
        .arguments = {ARGUMENT_KEY},
        .usage = "KEY",
        .help = "delete a key",
        .example = "weirctl kv delete services/db --revision 42",
        .options = {CLUSTER_OPTIONS, &option_revision, &option_lock},
        .run = key_delete,
    },
    {
        .words = {"kv", "list"},
        .arguments = {ARGUMENT_PREFIX},
        .optional = 1,
        .usage = "[PREFIX]",
        .help = "list keys, optionally by prefix",
        .example = "weirctl kv list services/",
        .options = {CLUSTER_OPTIONS, &option_watch, &option_stale},
        .view = view_keys,
        .run = key_list,
    },
    {
        .words = {"kv", "watch"},
        .arguments = {ARGUMENT_PREFIX},
        .optional = 1,
        .usage = "[PREFIX]",
        .help = "print key changes until interrupted",
        .example = "weirctl kv watch services/",
        .options = {READ_OPTIONS},
        .view = view_key_changes,
        .run = key_watch,
    },
    {
        .words = {"lease", "grant"},
        .help = "create a lease and print its ID",
        .example = "weirctl lease grant --ttl 30s",
        .options = {CLUSTER_OPTIONS, &option_ttl},
        .view = view_lease,
        .run = lease_grant,
    },
    {
        .words = {"lease", "renew"},
        .arguments = {ARGUMENT_NAME},
        .names = {"lease.list", "leases", "lease"},
        .usage = "LEASE",
        .help = "reset a lease to its full TTL",
        .example = "weirctl lease renew 7",
        .options = {CLUSTER_OPTIONS},
        .run = lease_renew,
    },
    {
        .words = {"lease", "list"},
        .help = "list leases and their remaining time",
        .example = "weirctl lease list",
        .options = {CLUSTER_OPTIONS, &option_watch, &option_stale},
        .view = view_leases,
        .run = lease_list,
    },
    {
        .words = {"lease", "revoke"},
        .arguments = {ARGUMENT_NAME},
        .names = {"lease.list", "leases", "lease"},
        .usage = "LEASE",
        .help = "end a lease, deleting its keys and releasing its locks",
        .example = "weirctl lease revoke 7",
        .options = {CLUSTER_OPTIONS},
        .run = lease_revoke,
    },
    {
        .words = {"lock", "list"},
        .help = "list held locks with holder and fencing token",
        .example = "weirctl lock list",
        .options = {CLUSTER_OPTIONS, &option_watch, &option_stale},
        .view = view_locks,
        .run = lock_list,
    },
    {
        .words = {"elect", "show"},
        .arguments = {ARGUMENT_LOCK},
        .usage = "NAME",
        .help = "print the value of an election's leader",
        .example = "weirctl elect show primary",
        .options = {READ_OPTIONS},
        .view = view_key,
        .run = elect_show,
    },
    {
        .words = {"elect", "watch"},
        .arguments = {ARGUMENT_LOCK},
        .usage = "NAME",
        .help = "print each new leader of an election until interrupted",
        .example = "weirctl elect watch primary",
        .options = {READ_OPTIONS},
        .view = view_leaders,
        .run = elect_watch,
    },
    {.words = {NULL}},
};
