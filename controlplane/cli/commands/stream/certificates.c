// `weirctl show certificates`, `acme list` and `acme renew`.
#include <poll.h>
#include <string.h>

#include "base/ipc/json_get.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"

#define POLL_MS    200
#define ORDER_MS   600000
#define ROLLOUT_MS 5000

static void print_note(const json_t *row, const char *node, const char *text, FILE *notes)
{
    table_clean(get_text_or(row, "name", ""), notes);
    if (node)
        table_clean_between(" on ", node, "", notes);
    table_clean_between(": ", text[0] ? text : "the node has not confirmed the certificate", "\n",
                        notes);
}

static void print_trust(const char *file, FILE *notes)
{
    fputs("Clients must trust the local CA. Weir does not install it.\n", notes);
    table_clean_between("  one request:     curl --cacert '", file, "' URL\n", notes);
    table_clean_between("  Debian, Ubuntu:  sudo install -m 644 '", file,
                        "' /usr/local/share/ca-certificates/ && sudo update-ca-certificates\n",
                        notes);
    fputs("  a browser:       import that file as an authority in its certificate settings\n",
          notes);
}

static enum error view_loaded(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view view = {
        .rows = "certificates",
        .none = "no certificates",
        .columns =
            {
                {"NAME", "name", VIEW_TEXT, NULL},
                {"STATE", "state", VIEW_TEXT, NULL},
                {"EXPIRES", "not_after_ms", VIEW_TIME, "-"},
                {"SOURCE", "source", VIEW_TEXT, NULL},
                {"FILE", "file", VIEW_TEXT, NULL},
                {"NAMES", "names", VIEW_TEXTS, NULL},
            },
    };
    static const struct view files = {
        .rows = "files",
        .columns =
            {
                {"FILE", "file", VIEW_TEXT, NULL},
                {"STATE", "state", VIEW_TEXT, NULL},
                {"EXPIRES", "not_after_ms", VIEW_TIME, NULL},
                {"KEY", "key", VIEW_TEXT, NULL},
            },
    };
    enum error error = view_print(&view, result, all, out, notes);
    if (!error && json_array_size(json_object_get(result, "files")) > 0) {
        fputc('\n', out);
        error = view_print(&files, result, all, out, notes);
    }
    fflush(out);
    JSON_FOR_EACH (row, json_object_get(result, "certificates")) {
        if (json_is_false(json_object_get(row, "used")))
            print_note(row, NULL, "no listener or backend uses it", notes);
        else if (get_integer(row, "not_after_ms") == 0)
            print_note(row, NULL, "not issued or not stored yet; see weirctl acme list", notes);
        else if (get_text(row, "chain_problem"))
            print_note(row, NULL, get_text(row, "chain_problem"), notes);
    }
    const char *ca_file = get_text(json_object_get(result, "local_ca"), "file");
    if (ca_file)
        print_trust(ca_file, notes);
    return error;
}

static enum error view_certificates(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view view = {
        .rows = "certificates",
        .none = "no data plane has a certificate with `acme` or `local-ca`",
        .columns =
            {
                {"NAME", "name", VIEW_TEXT, NULL},
                {"STATE", "state", VIEW_TEXT, NULL},
                {"EXPIRES", "not_after_ms", VIEW_TIME, "-"},
                {"NEXT-ORDER", "next_order_ms", VIEW_TIME, "now"},
                {"DOMAINS", "domains", VIEW_TEXTS, NULL},
            },
    };
    enum error error = view_print(&view, result, all, out, notes);
    fflush(out);
    JSON_FOR_EACH (row, json_object_get(result, "certificates")) {
        const char *failure = get_text_or(row, "error", "");
        if (failure[0])
            print_note(row, NULL, failure, notes);
        const json_t *behind = json_object_get(row, "behind");
        JSON_FOR_EACH (node, behind)
            print_note(row, get_text(node, "node"), get_text_or(node, "error", ""), notes);
    }
    return error;
}

// In the order of precedence, for a name that has several rows.
enum renewal {
    RENEWAL_SERVED,
    RENEWAL_ISSUED,
    RENEWAL_FAILED,
    RENEWAL_RUNNING,
};

static enum renewal renewal_of(const json_t *row)
{
    const char *state = get_text_or(row, "state", "");
    if (strcmp(state, "valid") == 0)
        return json_array_size(json_object_get(row, "behind")) ? RENEWAL_ISSUED : RENEWAL_SERVED;
    return strcmp(state, "failing") == 0 ? RENEWAL_FAILED : RENEWAL_RUNNING;
}

// Removes the rows of other certificates, and returns the progress of this one.
static enum renewal select_rows(json_t *rows, const char *name)
{
    enum renewal renewal = RENEWAL_SERVED;
    for (size_t i = json_array_size(rows); i-- > 0;) {
        const json_t *row = json_array_get(rows, i);
        if (strcmp(get_text_or(row, "name", ""), name) != 0)
            json_array_remove(rows, i);
        else if (renewal_of(row) > renewal)
            renewal = renewal_of(row);
    }
    return json_array_size(rows) > 0 ? renewal : RENEWAL_FAILED;
}

static enum cli_exit await_renewal(const struct invocation *invocation, struct client *client)
{
    static const enum cli_exit exits[] = {[RENEWAL_SERVED] = CLI_OK,
                                          [RENEWAL_ISSUED] = CLI_BEHIND,
                                          [RENEWAL_FAILED] = CLI_REFUSED,
                                          [RENEWAL_RUNNING] = CLI_UNREACHABLE};
    for (int left_ms = ORDER_MS;; left_ms -= POLL_MS) {
        json_t *list;
        enum cli_exit outcome = client_look(client, "acme.list", json_object(), &list);
        if (outcome != CLI_OK)
            return outcome;
        enum renewal renewal =
            select_rows(json_object_get(list, "certificates"), invocation->arguments[0]);
        if (renewal == RENEWAL_ISSUED && left_ms > ROLLOUT_MS)
            left_ms = ROLLOUT_MS;
        if (renewal == RENEWAL_SERVED || renewal == RENEWAL_FAILED || left_ms <= 0) {
            outcome = client_print(invocation->options, "acme.list", list, invocation->view);
            json_decref(list);
            if (renewal == RENEWAL_RUNNING)
                fputs("weirctl: the order continues; see weirctl acme list\n", stderr);
            return outcome == CLI_OK ? exits[renewal] : outcome;
        }
        json_decref(list);
        poll(NULL, 0, POLL_MS);
    }
}

static enum cli_exit renew(const struct invocation *invocation)
{
    struct client *client;
    enum cli_exit outcome = client_open(invocation->options, &client);
    if (outcome != CLI_OK)
        return outcome;
    json_t *result = NULL;
    json_t *arguments = json_pack("{s:s}", "name", invocation->arguments[0]);
    outcome =
        arguments ? client_change(client, "acme.renew", arguments, &result) : request_not_utf8();
    if (outcome == CLI_OK) {
        json_decref(result);
        outcome = await_renewal(invocation, client);
    }
    client_close(client);
    return outcome;
}

const struct command certificates_commands[] = {
    {
        .words = {"show", "certificates"},
        .help = "certificates with their names, source and expiry",
        .example = "weirctl show certificates",
        .options = {SHOW_OPTIONS},
        .method = "show.certificates",
        .view = view_loaded,
    },
    {
        .words = {"acme", "list"},
        .help = "automatic certificates with their expiry, next order and last error",
        .example = "weirctl acme list",
        .options = {READ_OPTIONS},
        .method = "acme.list",
        .view = view_certificates,
    },
    {
        .words = {"acme", "renew"},
        .arguments = {ARGUMENT_NAME},
        .names = {"acme.list", "certificates", "name"},
        .usage = "NAME",
        .help = "order a certificate now, and wait until all nodes serve it",
        .example = "weirctl acme renew site",
        .options = {CLUSTER_OPTIONS},
        .view = view_certificates,
        .run = renew,
    },
    {.words = {NULL}},
};
