#include "controlplane/cli/commands/config/proposal.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/commands/config/effects.h"
#include "controlplane/cli/view/terminal.h"
#include "controlplane/commit/commit.h"

#define PAUSE_NS_MIN (2 * NANOSECONDS_PER_MILLISECOND)
#define PAUSE_NS_MAX (100 * NANOSECONDS_PER_MILLISECOND)
#define OUTCOME_NS   ((COMMIT_EXTEND_MS_MAX + 2 * COMMIT_JUDGE_MS) * NANOSECONDS_PER_MILLISECOND)
#define NODES_NS     (10 * NANOSECONDS_PER_SECOND) // for data planes that are stuck, or away

const struct option_rule option_comment = {"--comment", "TEXT", OPTION_TEXT,
                                           .help = "comment for the history"};

// Each line is a warning, or a remedy if it is indented.
static void print_warnings(const char *node, const char *warnings, FILE *out)
{
    char *copy = strdup(warnings);
    for (char *rest = copy, *line; (line = strsep(&rest, "\n"));) {
        if (line[0] != ' ')
            table_clean_between("warning: node ", node, ": ", out);
        table_clean(line, out);
        fputc('\n', out);
    }
    free(copy);
}

// What became of one that was proposed.
enum error view_revision(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const char *outcome = get_text(result, "outcome");
    json_int_t number = get_integer(result, "revision");
    size_t refusals = 0;
    if (!outcome)
        return ERROR_INVALID;
    fprintf(out, "%srevision %" JSON_INTEGER_FORMAT " is %s\n",
            strcmp(outcome, "unknown") == 0 ? "the outcome of " : "", number, outcome);
    JSON_FOR_EACH (answer, json_object_get(result, "answers")) {
        const char *node = get_text(answer, "node");
        const char *reason = get_text(answer, "reason");
        if (node && reason && !get_flag(answer, "accepted")) {
            table_clean_between("node ", node, " rejected it:\n", notes);
            terminal_print_lines(reason, notes);
            fputc('\n', notes);
            refusals++;
        } else if (node && reason && reason[0]) {
            print_warnings(node, reason, notes);
        } else if (node && get_flag(answer, "away") && strcmp(outcome, "refused") == 0) {
            print_warnings(node, "it did not respond in time\n  see weirctl cluster", notes);
            refusals++;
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
    JSON_FOR_EACH (node, json_object_get(result, "behind")) {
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

// As commit_show() has it. Only on CLI_OK `*state` is the caller's.
static enum cli_exit look(struct client *client, json_t **state)
{
    return client_look(client, "config.show", json_object(), state);
}

static json_t *find(const json_t *state, json_int_t number)
{
    JSON_FOR_EACH (revision, json_object_get(state, "revisions")) {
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
    pause_ns = MIN(pause_ns, PAUSE_NS_MAX);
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
    return CLI_FAIL(CLI_UNREACHABLE, "the nodes have not finished validating the revision\n");
}

enum cli_exit proposal_await_turn(struct client *client, json_int_t *active)
{
    uint64_t began_ns = clock_monotonic_ns();
    bool is_busy = false;
    do {
        json_t *state = NULL;
        enum cli_exit outcome = look(client, &state);
        if (outcome != CLI_OK)
            return outcome;
        *active = get_integer(state, "active");
        is_busy = get_integer(state, "proposed") > 0;
        json_decref(state);
    } while (is_busy && back_off(began_ns, OUTCOME_NS));
    return CLI_OK;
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
    return field_is(revision, "outcome", outcome);
}

// A node without --config never reports, so the history does not list it.
static void warn_of_unmanaged(struct client *client, const json_t *state)
{
    json_t *cluster = client_peek(client, "cluster", NULL);
    JSON_FOR_EACH (member, json_object_get(cluster, "members")) {
        const json_t *name = json_object_get(member, "name");
        bool follows = json_string_length(name) == 0;
        JSON_FOR_EACH (node, json_object_get(state, "nodes"))
            follows |= json_equal(json_object_get(node, "node"), name) != 0;
        if (follows)
            continue;
        table_clean_between(
            "warning: node ", json_string_value(name),
            " does not apply commits: its weir-controlplane runs without --config\n", stderr);
    }
    json_decref(cluster);
}

static bool is_being_applied(struct client *client, json_int_t number)
{
    json_t *cluster = client_peek(client, "cluster", NULL), *member;
    bool found = false;
    for (size_t i = 0; (member = json_array_get(json_object_get(cluster, "members"), i)); i++)
        found |= get_flag(member, "updating") && !runs(member, number);
    json_decref(cluster);
    return found;
}

// Until every data plane runs the active revision, or has a reason not to. Adds those that do not
// to `revision`, as `behind`. That is null if the cluster stops responding.
static enum cli_exit await_nodes(struct client *client, json_t *revision)
{
    json_int_t number = get_integer(revision, "revision");
    uint64_t began_ns = clock_monotonic_ns();
    bool settled = false;
    do {
        json_t *state = NULL;
        if (look(client, &state) != CLI_OK) {
            fputs("the revision is committed; which nodes run it is not known\n", stderr);
            json_object_set_new(revision, "behind", json_null());
            return CLI_BEHIND;
        }
        if (has_outcome(find(state, number), "undone")) {
            fprintf(stderr,
                    "weirctl: revision %" JSON_INTEGER_FORMAT
                    " was not confirmed in time and has been rolled back\n",
                    number);
            json_object_set_new(revision, "outcome", json_string("undone"));
            json_decref(state);
            return CLI_REFUSED;
        }
        json_t *behind = json_array();
        settled = true;
        JSON_FOR_EACH (node, json_object_get(state, "nodes")) {
            settled = settled && is_settled(node, number);
            if (!runs(node, number))
                json_array_append(behind, node);
        }
        json_object_set_new(revision, "behind", behind);
        if (settled)
            warn_of_unmanaged(client, state);
        else if (clock_monotonic_ns() - began_ns > NODES_NS / 2 && is_being_applied(client, number))
            began_ns = clock_monotonic_ns();
        json_decref(state);
    } while (!settled && back_off(began_ns, NODES_NS));
    return json_array_size(json_object_get(revision, "behind")) > 0 ? CLI_BEHIND : CLI_OK;
}

// Prints the outcome in the cluster, and then on the nodes. Takes `revision`.
static enum cli_exit report(const struct options *options, struct client *client, json_t *revision,
                            bool is_rollback)
{
    bool json = options_given(options, &option_json);
    enum cli_exit outcome = has_outcome(revision, "refused")   ? CLI_REFUSED
                            : has_outcome(revision, "unknown") ? CLI_UNREACHABLE
                                                               : CLI_OK;
    if (outcome == CLI_OK && !has_outcome(revision, "unchanged"))
        effects_add(client, revision);
    if (!json)
        view_revision(revision, false, stdout, stderr);
    fflush(stdout);
    effects_print(revision, is_rollback, stderr);
    if (outcome == CLI_OK && get_integer(revision, "revision") > 0)
        outcome = await_nodes(client, revision);
    if (has_outcome(revision, "unchanged") && outcome == CLI_OK)
        json_object_del(revision, "behind");
    if (json)
        request_print_json(revision, stdout);
    else
        view_behind(revision, false, stdout, stderr);
    json_decref(revision);
    return outcome;
}

enum cli_exit proposal_report_unchanged(const struct options *options, struct client *client,
                                        json_int_t number)
{
    json_t *state = client_peek(client, "config.show", json_object());
    json_t *until = json_object_get(find(state, number), "confirm_until_ms");
    json_t *revision = json_pack("{s:I, s:s, s:O*}", "revision", number, "outcome", "unchanged",
                                 "confirm_until_ms", json_integer_value(until) > 0 ? until : NULL);
    json_decref(state);
    return report(options, client, revision, false);
}

// The proposal has been accepted, so no failure to read its outcome is a refusal.
static enum cli_exit follow(const struct options *options, struct client *client, json_int_t number,
                            bool is_rollback)
{
    json_t *revision = NULL;
    if (await_outcome(client, number, &revision) != CLI_OK) {
        fputs("  it may still become active: see weirctl config history\n", stderr);
        revision = json_pack("{s:I, s:s}", "revision", number, "outcome", "unknown");
    }
    return report(options, client, revision, is_rollback);
}

enum cli_exit proposal_submit(const struct options *options, struct client *client,
                              const char *method, json_t *arguments,
                              const struct client_preparation *preparation)
{
    const char *author = getenv("USER");
    const char *comment = options_text(options, &option_comment);
    json_object_set_new(arguments, "author", ipc_text(author ? author : "root"));
    if (comment)
        json_object_set_new(arguments, "comment", ipc_text(comment));
    bool has_edits =
        strcmp(method, "file.commit") != 0 &&
        effects_warn_of_edits(client, span_of_string(get_text_or(arguments, "text", "")),
                              get_integer(arguments, "revision"));
    if (has_edits && json_object_get(arguments, "confirm_within_ms"))
        fputs("warning: the automatic rollback returns to the last commit, without any edit that "
              "was only reloaded\n",
              stderr);
    json_t *result = NULL;
    client_retry_when_busy(client);
    enum cli_exit outcome = client_change_prepared(client, method, arguments, preparation, &result);
    if (outcome != CLI_OK)
        return outcome;
    json_int_t number = get_integer(result, "revision");
    if (has_outcome(result, "unchanged"))
        outcome = proposal_report_unchanged(options, client, number);
    else if (number > 0)
        outcome = follow(options, client, number, strcmp(method, "config.rollback") == 0);
    else
        outcome = client_print(options, method, result, view_staged);
    json_decref(result);
    return outcome;
}
