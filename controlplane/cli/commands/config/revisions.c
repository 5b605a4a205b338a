#include "controlplane/cli/commands/config/revisions.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/config/config.h"
#include "base/file.h"
#include "base/ipc/json_get.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/config/candidate.h"
#include "controlplane/cli/commands/config/difference.h"
#include "controlplane/cli/view/table.h"
#include "controlplane/cli/view/terminal.h"

#define PAUSE_NS_MIN (2 * NANOSECONDS_PER_MILLISECOND)
#define PAUSE_NS_MAX (100 * NANOSECONDS_PER_MILLISECOND)
#define OUTCOME_NS   (15 * NANOSECONDS_PER_SECOND) // nodes have 10 s to answer
#define NODES_NS     (10 * NANOSECONDS_PER_SECOND) // for data planes that are slow, or away

const struct option_rule option_comment = {"--comment", "TEXT", OPTION_TEXT,
                                           .help = "comment for the history"};

static enum error view_revisions(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view revisions = {
        .rows = "revisions",
        .none = "no configuration has been committed yet",
        .columns =
            {
                {"REVISION", "revision", VIEW_COUNT, NULL},
                {"OUTCOME", "outcome", VIEW_TEXT, NULL},
                {"PROPOSED", "proposed_ms", VIEW_TIME, NULL},
                {"AUTHOR", "author", VIEW_TEXT, NULL},
                {"COMMENT", "comment", VIEW_TEXT, NULL},
            },
    };
    static const struct view nodes = {
        .rows = "nodes",
        .none = "no node applies commits: start weir-controlplane with --config",
        .columns =
            {
                {"NODE", "node", VIEW_TEXT, NULL},
                {"RUNS", "revision", VIEW_COUNT, NULL},
                {"UNREACHABLE", "away", VIEW_YES_NO, NULL},
                {"PROBLEM", "reason", VIEW_TEXT, NULL},
            },
    };
    size_t index;
    json_t *revision;
    json_array_foreach(json_object_get(result, "revisions"), index, revision)
    {
        if (get_integer(revision, "confirm_until_ms") > 0)
            json_object_set_new(revision, "outcome", json_string("unconfirmed"));
    }
    enum error error = view_print(&revisions, result, all, out, notes);
    fputc('\n', out);
    return error ? error : view_print(&nodes, result, all, out, notes);
}

// What became of one that was proposed.
enum error view_revision(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const char *outcome = get_text(result, "outcome");
    json_int_t number = get_integer(result, "revision");
    size_t index, refusals = 0;
    const json_t *answer;
    if (!outcome)
        return ERROR_INVALID;
    fprintf(out, "revision %" JSON_INTEGER_FORMAT " is %s\n", number, outcome);
    json_array_foreach(json_object_get(result, "answers"), index, answer)
    {
        const char *node = get_text(answer, "node");
        const char *reason = get_text(answer, "reason");
        if (node && reason && !get_flag(answer, "accepted")) {
            fputs("node ", notes);
            table_clean(node, notes);
            fputs(" rejected it:\n", notes);
            terminal_print_lines(reason, notes);
            fputc('\n', notes);
            refusals++;
        } else if (node && reason && reason[0]) {
            fputs("warning: node ", notes);
            table_clean(node, notes);
            fputs(": ", notes);
            table_clean(reason, notes);
            fputc('\n', notes);
        }
    }
    if (strcmp(outcome, "refused") == 0 && refusals == 0)
        fputs("no node validated it: a node needs weir-controlplane --config; see weirctl config "
              "history\n",
              notes);
    if (get_integer(result, "confirm_until_ms") > 0)
        fprintf(notes,
                "it rolls back automatically unless confirmed: weirctl config confirm "
                "%" JSON_INTEGER_FORMAT "\n",
                number);
    return ERROR_NONE;
}

// Which data planes do not run what is active, and why.
enum error view_behind(const json_t *result, bool all, FILE *out, FILE *notes)
{
    size_t index;
    const json_t *node;
    json_array_foreach(json_object_get(result, "behind"), index, node)
    {
        const char *name = get_text(node, "node");
        const char *reason = get_text(node, "reason");
        if (!name)
            continue;
        fputs("node ", notes);
        table_clean(name, notes);
        if (get_flag(node, "away")) {
            fputs(" is unreachable; it applies the revision when it returns", notes);
        } else if (reason && get_integer(node, "refused") > 0) {
            fputs(" keeps its previous configuration: ", notes);
            table_clean(reason, notes);
        } else {
            fputs(" has not applied it yet: its data plane is busy or not running; see weirctl "
                  "config history",
                  notes);
        }
        fputc('\n', notes);
    }
    return ERROR_NONE;
}

static enum error view_staged(const json_t *result, bool all, FILE *out, FILE *notes)
{
    fputs("the change is stored, and becomes part of the first commit\n", out);
    return ERROR_NONE;
}

static enum error view_confirmed(const json_t *result, bool all, FILE *out, FILE *notes)
{
    fprintf(out, "revision %" JSON_INTEGER_FORMAT " was confirmed\n",
            get_integer(result, "revision"));
    return ERROR_NONE;
}

static enum error view_config_text(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const json_t *text = json_object_get(result, "text");
    if (!json_is_string(text))
        return ERROR_INVALID;
    terminal_print_value(json_string_value(text), json_string_length(text), out);
    return ERROR_NONE;
}

// As commit_show() has it. Only on CLI_OK `*state` is the caller's.
static enum cli_exit look(struct client *client, json_t **state)
{
    return client_look(client, "config.show", json_object(), state);
}

enum cli_exit revisions_text(struct client *client, json_int_t revision, json_t **text)
{
    json_t *answer;
    enum cli_exit outcome =
        client_look(client, "config.text", json_pack("{s:I}", "revision", revision), &answer);
    if (outcome != CLI_OK)
        return outcome;
    *text = json_incref(json_object_get(answer, "text"));
    json_decref(answer);
    if (json_is_string(*text))
        return CLI_OK;
    json_decref(*text);
    return request_not_understood("config.text");
}

bool revisions_number(const char *word, json_int_t *revision)
{
    size_t digits = strspn(word, "0123456789");
    if (digits > 0 && digits < 18 && word[digits] == '\0' &&
        (*revision = strtoll(word, NULL, 10)) > 0)
        return true;
    fputs("weirctl: `", stderr);
    table_clean(word, stderr);
    fputs("` is not a revision number\n  see: weirctl config history\n", stderr);
    return false;
}

enum cli_exit revisions_read(const char *path, size_t max, json_t **string)
{
    size_t size;
    const char *name = strcmp(path, "-") == 0 ? "standard input" : path;
    char *text = file_read_input(path, max, &size);
    *string = NULL;
    if (!text && errno == EFBIG) {
        fprintf(stderr, "weirctl: %s is larger than the limit of %zu bytes\n", name, max);
        return CLI_REFUSED;
    }
    if (!text)
        fprintf(stderr, "weirctl: cannot read %s: %s\n", name, strerror(errno));
    *string = text && strlen(text) == size ? json_stringn(text, size) : NULL;
    if (text && !*string)
        fprintf(stderr, "weirctl: %s is not UTF-8 text\n", name);
    free(text);
    return *string ? CLI_OK : CLI_LOCAL;
}

struct span revisions_span(const json_t *text)
{
    return span_of(json_string_value(text), json_string_length(text));
}

static enum cli_exit config_show(const struct invocation *invocation)
{
    json_int_t revision = 0; // the active one
    const char *word = invocation->arguments[0];
    if (word && !revisions_number(word, &revision))
        return CLI_USAGE;
    return client_show(invocation->options, "config.text", json_pack("{s:I}", "revision", revision),
                       invocation->view);
}

static json_t *find(const json_t *state, json_int_t number)
{
    size_t index;
    json_t *revision;
    json_array_foreach(json_object_get(state, "revisions"), index, revision)
    {
        if (get_integer(revision, "revision") == number)
            return revision;
    }
    return NULL;
}

// Before the next look: an eighth of the time so far, so that what is quick is told quickly, and
// what is slow is not asked for all the time. False: `most_ns` are over.
static bool back_off(uint64_t began_ns, uint64_t most_ns)
{
    uint64_t waited_ns = clock_monotonic_ns() - began_ns, pause_ns = PAUSE_NS_MIN + waited_ns / 8;
    if (waited_ns >= most_ns)
        return false;
    pause_ns = pause_ns < PAUSE_NS_MAX ? pause_ns : PAUSE_NS_MAX;
    nanosleep(&(struct timespec){.tv_nsec = (long)pause_ns}, NULL);
    return true;
}

// Until all nodes have judged it. Only on CLI_OK `*revision` is the caller's.
static enum cli_exit await_outcome(struct client *client, json_int_t number, json_t **revision)
{
    uint64_t began_ns = clock_monotonic_ns();
    do {
        json_t *state;
        enum cli_exit outcome = look(client, &state);
        if (outcome != CLI_OK)
            return outcome;
        *revision = json_incref(find(state, number));
        json_decref(state);
        const char *said = get_text(*revision, "outcome");
        if (said && strcmp(said, "proposed") != 0)
            return CLI_OK;
        json_decref(*revision);
    } while (back_off(began_ns, OUTCOME_NS));
    fputs("weirctl: the nodes have not finished validating the revision; see weirctl config "
          "history\n",
          stderr);
    return CLI_REFUSED;
}

// What a node makes of a revision that is active: whether it runs it, or will not soon.
static bool runs(const json_t *node, json_int_t number)
{
    return get_integer(node, "revision") >= number;
}

static bool is_settled(const json_t *node, json_int_t number)
{
    return runs(node, number) || get_flag(node, "away") || get_integer(node, "refused") >= number;
}

static bool has_outcome(const json_t *revision, const char *outcome)
{
    const char *found = get_text(revision, "outcome");
    return found && strcmp(found, outcome) == 0;
}

// A node without --config never reports, so the history does not list it.
static void warn_of_unmanaged(struct client *client, const json_t *state)
{
    const struct client_request request = {.method = "cluster", .timeout_ms = REQUEST_TIMEOUT_MS};
    json_t *cluster;
    const json_t *member, *node;
    size_t i, j;
    client_try(client, &request, &cluster);
    json_array_foreach(json_object_get(cluster, "members"), i, member)
    {
        const json_t *name = json_object_get(member, "name");
        bool follows = json_string_length(name) == 0;
        json_array_foreach(json_object_get(state, "nodes"), j, node)
        {
            follows |= json_equal(json_object_get(node, "node"), name) != 0;
        }
        if (follows)
            continue;
        fputs("warning: node ", stderr);
        table_clean(json_string_value(name), stderr);
        fputs(" does not apply commits: its weir-controlplane runs without --config\n", stderr);
    }
    json_decref(cluster);
}

// Until every data plane runs it, or has a reason not to. Only on CLI_OK `*nodes`, those that do
// not run it, is the caller's.
static enum cli_exit await_nodes(struct client *client, json_int_t number, json_t **nodes)
{
    uint64_t began_ns = clock_monotonic_ns();
    for (;;) {
        json_t *state;
        enum cli_exit outcome = look(client, &state);
        if (outcome != CLI_OK)
            return outcome;
        if (has_outcome(find(state, number), "undone")) {
            fprintf(stderr,
                    "weirctl: revision %" JSON_INTEGER_FORMAT
                    " was not confirmed in time and has been rolled back\n",
                    number);
            json_decref(state);
            return CLI_REFUSED;
        }
        bool settled = true;
        size_t index;
        json_t *node;
        *nodes = json_array();
        json_array_foreach(json_object_get(state, "nodes"), index, node)
        {
            settled = settled && is_settled(node, number);
            if (!runs(node, number))
                json_array_append(*nodes, node);
        }
        if (settled)
            warn_of_unmanaged(client, state);
        json_decref(state);
        if (settled || !back_off(began_ns, NODES_NS))
            return CLI_OK;
        json_decref(*nodes);
    }
}

// Tells what became of a revision once that is known: first by the cluster, then by data planes.
static enum cli_exit follow(const struct options *options, struct client *client, json_int_t number)
{
    bool json = options_given(options, &option_json);
    json_t *revision, *nodes;
    enum cli_exit outcome = await_outcome(client, number, &revision);
    if (outcome != CLI_OK)
        return outcome;
    const char *said = get_text(revision, "outcome");
    bool refused = strcmp(said, "refused") == 0;
    if (!json || refused)
        outcome = client_print(options, "config.show", revision, view_revision);
    fflush(stdout);
    if (outcome == CLI_OK && refused)
        outcome = CLI_REFUSED;
    if (outcome == CLI_OK)
        outcome = await_nodes(client, number, &nodes);
    if (outcome == CLI_OK) {
        outcome = json_array_size(nodes) > 0 ? CLI_BEHIND : CLI_OK;
        json_object_set_new(revision, "behind", nodes);
        if (json)
            request_print_json(revision, stdout);
        else
            view_behind(revision, false, stdout, stderr);
    }
    json_decref(revision);
    return outcome;
}

enum cli_exit revisions_propose(const struct options *options, struct client *client,
                                const char *method, json_t *arguments)
{
    const char *author = getenv("USER"), *comment = options_text(options, &option_comment);
    json_object_set_new(arguments, "author", ipc_text(author ? author : "root"));
    if (comment)
        json_object_set_new(arguments, "comment", ipc_text(comment));
    json_t *result;
    enum cli_exit outcome = client_change(client, method, arguments, &result);
    if (outcome != CLI_OK)
        return outcome;
    json_int_t number = get_integer(result, "revision");
    outcome = number > 0 ? follow(options, client, number)
                         : client_print(options, method, result, view_staged);
    json_decref(result);
    return outcome;
}

// Errors are left to the nodes, which may run a newer release.
static void print_warnings(const json_t *text, const char *name)
{
    struct config_problems problems;
    if (config_check_text(revisions_span(text), NULL, NULL, &problems) == ERROR_NONE)
        config_problems_print(&problems, name, stderr);
    config_problems_fini(&problems);
}

// `text` is taken.
static enum cli_exit propose_text(const struct options *options, struct client *client,
                                  json_t *text, json_int_t base, uint64_t trial_ms)
{
    json_t *arguments = json_pack("{s:o, s:I, s:b}", "text", text, "base", base, "force",
                                  options_given(options, &option_force));
    if (trial_ms > 0)
        json_object_set_new(arguments, "confirm_within_ms", json_integer((json_int_t)trial_ms));
    return revisions_propose(options, client, "config.propose", arguments);
}

enum cli_exit revisions_active(struct client *client, json_int_t *active)
{
    json_t *state;
    enum cli_exit outcome = look(client, &state);
    if (outcome != CLI_OK)
        return outcome;
    *active = get_integer(state, "active");
    json_decref(state);
    return CLI_OK;
}

// Somebody else was faster: says what has changed since the candidate was begun.
static enum cli_exit refuse_stale(struct client *client, json_int_t base, json_int_t active)
{
    json_t *before = NULL, *after = NULL, *difference = NULL;
    fprintf(stderr,
            "weirctl: the candidate is based on revision %" JSON_INTEGER_FORMAT
            ", but %" JSON_INTEGER_FORMAT " is active\n",
            base, active);
    if (base > 0 && revisions_text(client, base, &before) == CLI_OK &&
        revisions_text(client, active, &after) == CLI_OK)
        difference = difference_of(revisions_span(before), revisions_span(after));
    if (difference)
        view_difference(difference, false, stderr, stderr);
    fputs("  merge these changes into the candidate: weirctl config rebase\n", stderr);
    json_decref(before);
    json_decref(after);
    json_decref(difference);
    return CLI_REFUSED;
}

static enum cli_exit commit_candidate(const struct options *options, struct client *client,
                                      uint64_t trial_ms)
{
    struct candidate candidate;
    json_int_t active;
    enum cli_exit outcome = candidate_need(options, &candidate);
    if (outcome != CLI_OK)
        return outcome;
    json_int_t base = (json_int_t)candidate.base;
    json_t *text;
    outcome = revisions_read(candidate.path, CONFIG_BYTES_MAX, &text);
    if (outcome == CLI_OK)
        outcome = revisions_active(client, &active);
    if (outcome == CLI_OK && base != active)
        outcome = refuse_stale(client, base, active);
    if (outcome == CLI_OK)
        print_warnings(text, candidate.path);
    if (outcome == CLI_OK)
        outcome = propose_text(options, client, json_incref(text), base, trial_ms);
    json_decref(text);
    if (outcome == CLI_OK || outcome == CLI_BEHIND)
        candidate_remove(&candidate); // it is everybody's now
    candidate_fini(&candidate);
    return outcome;
}

static enum cli_exit commit_file(const struct options *options, struct client *client,
                                 const char *path, uint64_t trial_ms)
{
    json_int_t active;
    json_t *text;
    enum cli_exit outcome = revisions_read(path, CONFIG_BYTES_MAX, &text);
    if (outcome != CLI_OK)
        return outcome;
    if (json_string_length(text) == 0) {
        fputs("weirctl: the configuration is empty\n", stderr);
        json_decref(text);
        return CLI_REFUSED;
    }
    print_warnings(text, path);
    outcome = revisions_active(client, &active);
    if (outcome == CLI_OK)
        return propose_text(options, client, text, active, trial_ms);
    json_decref(text);
    return outcome;
}

// A file, or without `path` the candidate. `trial_ms` 0: for good.
static enum cli_exit commit(const struct options *options, const char *path, uint64_t trial_ms)
{
    struct client *client;
    enum cli_exit outcome = client_open(options, &client);
    if (outcome != CLI_OK)
        return outcome;
    outcome = path ? commit_file(options, client, path, trial_ms)
                   : commit_candidate(options, client, trial_ms);
    client_close(client);
    return outcome;
}

static enum cli_exit config_commit(const struct invocation *invocation)
{
    return commit(invocation->options, invocation->arguments[0], 0);
}

static enum cli_exit config_commit_confirmed(const struct invocation *invocation)
{
    uint64_t trial_ms;
    char why[OPTIONS_WHY_SIZE];
    if (options_read_time("`confirmed`", invocation->arguments[0], &trial_ms, why) == ERROR_NONE)
        return commit(invocation->options, invocation->arguments[1], trial_ms);
    fprintf(stderr, "weirctl: %s\n", why);
    return CLI_USAGE;
}

static enum cli_exit config_confirm(const struct invocation *invocation)
{
    const char *word = invocation->arguments[0];
    json_int_t revision = 0;
    struct client *client;
    json_t *answer;
    if (word && !revisions_number(word, &revision))
        return CLI_USAGE;
    enum cli_exit outcome = client_open(invocation->options, &client);
    if (outcome != CLI_OK)
        return outcome;
    if (!word)
        outcome = revisions_active(client, &revision);
    if (outcome == CLI_OK)
        outcome = client_change(client, "config.confirm", json_pack("{s:I}", "revision", revision),
                                &answer);
    if (outcome == CLI_OK) {
        outcome = client_print(invocation->options, "config.confirm", answer, invocation->view);
        json_decref(answer);
    }
    client_close(client);
    return outcome;
}

// Returns the rows of `file.list` by name. There are none if the cluster cannot store files.
static json_t *active_files(struct client *client)
{
    json_t *files = json_object(), *arguments = json_object(), *listing = NULL, *row;
    size_t index;
    client_try(
        client,
        &(struct client_request){.method = "file.list", .arguments = arguments, .timeout_ms = 5000},
        &listing);
    json_array_foreach(json_object_get(listing, "files"), index, row)
        json_object_set(files, get_text_or(row, "name", ""), row);
    json_decref(listing);
    json_decref(arguments);
    return files;
}

// An operator who undoes a change of the text may not expect an older certificate to return.
static void print_restored_files(struct client *client, const json_t *before)
{
    json_t *after = active_files(client), *row;
    const char *name;
    json_object_foreach(after, name, row)
    {
        if (!json_equal(row, json_object_get(before, name)))
            fprintf(stderr, "warning: the rollback has also restored the file %s\n", name);
    }
    json_decref(after);
}

static enum cli_exit config_rollback(const struct invocation *invocation)
{
    json_int_t revision;
    struct client *client;
    if (!revisions_number(invocation->arguments[0], &revision))
        return CLI_USAGE;
    enum cli_exit outcome = client_open(invocation->options, &client);
    if (outcome != CLI_OK)
        return outcome;
    json_t *files = active_files(client);
    json_t *again = json_sprintf("rollback to revision %" JSON_INTEGER_FORMAT, revision);
    outcome = revisions_propose(invocation->options, client, "config.rollback",
                                json_pack("{s:I, s:o}", "revision", revision, "comment", again));
    if (outcome == CLI_OK || outcome == CLI_BEHIND)
        print_restored_files(client, files);
    json_decref(files);
    client_close(client);
    return outcome;
}

const struct command revisions_commands[] = {
    {
        .words = {"config", "history"},
        .help = "list configuration revisions and what each node runs",
        .example = "weirctl config history",
        .options = {CLUSTER_OPTIONS, &option_watch, &option_stale},
        .method = "config.show",
        .view = view_revisions,
    },
    {
        .words = {"config", "show"},
        .arguments = {ARGUMENT_NAME},
        .names = {"config.show", "revisions", "revision"},
        .optional = 1,
        .usage = "[REVISION]",
        .help = "print the active revision or an earlier one",
        .example = "weirctl config show 6",
        .options = {READ_OPTIONS},
        .view = view_config_text,
        .run = config_show,
    },
    {
        .words = {"config", "commit"},
        .arguments = {ARGUMENT_PATH},
        .optional = 1,
        .usage = "[FILE]",
        .help = "validate the candidate or a file on all nodes, then activate it",
        .example = "weirctl config commit --comment heavier",
        .options = {CLUSTER_OPTIONS, &option_comment, &option_force},
        .run = config_commit,
    },
    {
        .words = {"config", "commit", "confirmed"},
        .arguments = {ARGUMENT_NEW, ARGUMENT_PATH},
        .optional = 1,
        .usage = "TIME [FILE]",
        .help = "commit, and roll back unless confirmed within TIME",
        .example = "weirctl config commit confirmed 5m",
        .options = {CLUSTER_OPTIONS, &option_comment, &option_force},
        .run = config_commit_confirmed,
    },
    {
        .words = {"config", "confirm"},
        .arguments = {ARGUMENT_NAME},
        .names = {"config.show", "revisions", "revision"},
        .optional = 1,
        .usage = "[REVISION]",
        .help = "confirm a revision before its automatic rollback",
        .example = "weirctl config confirm",
        .options = {CLUSTER_OPTIONS},
        .view = view_confirmed,
        .run = config_confirm,
    },
    {
        .words = {"config", "rollback"},
        .arguments = {ARGUMENT_NAME},
        .names = {"config.show", "revisions", "revision"},
        .usage = "REVISION",
        .help = "commit an earlier revision again",
        .example = "weirctl config rollback 6",
        .options = {CLUSTER_OPTIONS, &option_comment},
        .run = config_rollback,
    },
    {.words = {NULL}},
};
