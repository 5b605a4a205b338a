#include "controlplane/cli/client/request.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "controlplane/cli/client/local_node.h"
#include "controlplane/cli/view/terminal.h"
#include "controlplane/cli/view/view.h"

const char *request_socket(const struct options *options)
{
    if (options_given(options, &option_socket))
        return options_text(options, &option_socket);
    const char *from_environment = getenv("WEIR_SOCKET");
    return from_environment && *from_environment ? from_environment : local_node_find()->dataplane;
}

enum cli_exit request_not_understood(const char *method)
{
    fprintf(stderr,
            "weirctl: unexpected response to `%s`\n  check that weirctl and the daemon have the "
            "same version\n",
            method);
    return CLI_UNREACHABLE;
}

enum cli_exit request_no_memory(void)
{
    fputs("weirctl: out of memory\n", stderr);
    return CLI_LOCAL;
}

enum cli_exit request_not_utf8(void)
{
    fputs("weirctl: a name on the command line is not UTF-8\n", stderr);
    return CLI_USAGE;
}

enum cli_exit request_bad_ttl(void)
{
    fputs("weirctl: --ttl of a lease must be between 3s and 1d\n", stderr);
    return CLI_USAGE;
}

enum cli_exit request_open(const struct options *options, struct ipc_client **client)
{
    const char *path = request_socket(options);
    char why[512];
    switch (ipc_client_open(path, client, why, sizeof(why))) {
    case ERROR_NONE:
        return CLI_OK;
    case ERROR_NO_MEMORY:
        return request_no_memory();
    case ERROR_NOT_FOUND:
        // A socket that is there was left behind by one that was killed.
        fprintf(stderr,
                "weirctl: no data plane listens at %s (%s)\n  start weir-dataplane --config FILE, "
                "or give its socket with --socket\n",
                path, strerror(access(path, F_OK) == 0 ? ECONNREFUSED : errno));
        local_node_print_choices();
        return CLI_UNREACHABLE;
    default:
        fprintf(stderr, "weirctl: %s\n", why);
        return CLI_UNREACHABLE;
    }
}

// Tells the error object of a reply.
static enum cli_exit refused(const char *method, const json_t *error)
{
    const char *message = get_text(error, "message");
    const char *remedy = get_text(error, "remedy");
    if (!message)
        return request_not_understood(method);
    view_problems(json_object_get(json_object_get(error, "details"), "problems"), "", stderr);
    const json_t *causes = json_object_get(json_object_get(error, "details"), "causes");
    if (get_text(json_array_get(causes, 0), "file"))
        view_problems(causes, "", stderr);
    fputs("weirctl: ", stderr);
    terminal_print_lines(message, stderr);
    fputc('\n', stderr);
    view_fault(json_object_get(error, "details"), stderr);
    if (remedy && *remedy) {
        fputs("  ", stderr);
        terminal_print_lines(remedy, stderr);
        fputc('\n', stderr);
    }
    return CLI_REFUSED;
}

static int patience_ms(const char *method, const json_t *arguments)
{
    // After its own timeout, the data plane may have to open the log again.
    if (strcmp(method, "upgrade") == 0)
        return (int)get_integer(arguments, "timeout_ms") + RELOAD_TIMEOUT_MS;
    return strcmp(method, "reload") == 0 ? RELOAD_TIMEOUT_MS : REQUEST_TIMEOUT_MS;
}

static enum cli_exit lost(const char *method, int timeout_ms, enum error error)
{
    switch (error) {
    case ERROR_NO_MEMORY:
        return request_no_memory();
    case ERROR_TIMEOUT:
        fprintf(stderr,
                "weirctl: no response to `%s` within %d s\n  the data plane is busy or suspended: "
                "see its log\n",
                method, timeout_ms / 1000);
        return CLI_UNREACHABLE;
    case ERROR_CLOSED:
        fprintf(stderr,
                "weirctl: the data plane closed the connection before responding to `%s`\n  it has "
                "stopped, was upgraded, or has too many clients: try again\n",
                method);
        return CLI_UNREACHABLE;
    case ERROR_INVALID:
        return request_not_understood(method);
    default:
        fprintf(stderr, "weirctl: the connection was lost during `%s`: %s\n", method,
                error_text(error));
        return CLI_UNREACHABLE;
    }
}

// Takes `reply`, and the descriptor `got` that came with it.
static enum cli_exit take_reply(const char *method, json_t *reply, int got, json_t **result,
                                int *fd)
{
    enum cli_exit outcome = CLI_OK;
    json_t *value = json_object_get(reply, "result");
    if (json_object_get(reply, "error"))
        outcome = refused(method, json_object_get(reply, "error"));
    else if (!value)
        outcome = request_not_understood(method);
    if (outcome == CLI_OK)
        *result = json_incref(value);
    if (outcome == CLI_OK && fd)
        *fd = got;
    else if (got >= 0)
        close(got);
    json_decref(reply);
    return outcome;
}

enum cli_exit request_call(struct ipc_client *client, const char *method, json_t *arguments,
                           json_t **result, int *fd)
{
    json_t *reply;
    int got = -1, timeout_ms = patience_ms(method, arguments);
    enum error error = ipc_client_call(client, method, arguments, timeout_ms, &reply, &got);
    json_decref(arguments);
    return error ? lost(method, timeout_ms, error) : take_reply(method, reply, got, result, fd);
}

enum error request_call_or_repeat(const char *socket, struct ipc_client *client, const char *method,
                                  json_t *arguments, json_t **reply, int *fd)
{
    char why[256];
    enum error error = ipc_client_call(client, method, arguments, REQUEST_TIMEOUT_MS, reply, fd);
    ipc_client_close(client);
    if (error != ERROR_CLOSED || ipc_client_open(socket, &client, why, sizeof(why)))
        return error;
    error = ipc_client_call(client, method, arguments, REQUEST_TIMEOUT_MS, reply, fd);
    ipc_client_close(client);
    return error;
}

enum cli_exit request_query(const struct options *options, const char *method, json_t *arguments,
                            json_t **result, int *fd)
{
    struct ipc_client *client;
    json_t *reply;
    int got = -1;
    enum cli_exit outcome = request_open(options, &client);
    if (outcome == CLI_OK) {
        const enum error error = request_call_or_repeat(request_socket(options), client, method,
                                                        arguments, &reply, &got);
        outcome = error ? lost(method, REQUEST_TIMEOUT_MS, error)
                        : take_reply(method, reply, got, result, fd);
    }
    json_decref(arguments);
    return outcome;
}

// Puts what `before` lists in front of what `after` lists under the same name.
static void join_lists(const json_t *before, json_t *after)
{
    const char *key;
    json_t *list;
    json_object_foreach(after, key, list)
    {
        json_t *first = json_object_get(before, key);
        if (!json_is_array(first) || !json_is_array(list))
            continue;
        json_array_extend(first, list);
        json_object_set(after, key, first);
    }
}

enum cli_exit request_call_whole(struct ipc_client *client, const char *method, json_t *arguments,
                                 json_t **result)
{
    json_t *asked = arguments ? json_copy(arguments) : json_object();
    json_decref(arguments);
    json_t *before = NULL;
    enum cli_exit outcome;
    for (;;) {
        json_t *answer;
        outcome = request_call(client, method, json_incref(asked), &answer, NULL);
        if (outcome != CLI_OK)
            break;
        if (before)
            join_lists(before, answer);
        json_decref(before);
        before = answer;
        const json_t *next = json_object_get(answer, "next");
        if (!json_is_object(next))
            break;
        json_object_update(asked, (json_t *)(uintptr_t)next);
    }
    json_decref(asked);
    if (outcome == CLI_OK)
        *result = before;
    else
        json_decref(before);
    return outcome;
}

enum cli_exit request_once(const struct options *options, const char *method, json_t *arguments,
                           json_t **result)
{
    struct ipc_client *client;
    enum cli_exit outcome = request_open(options, &client);
    if (outcome != CLI_OK) {
        json_decref(arguments);
        return outcome;
    }
    outcome = request_call(client, method, arguments, result, NULL);
    ipc_client_close(client);
    return outcome;
}

void request_print_json(const json_t *result, FILE *out)
{
    // 15 digits: what the data plane wrote as 12.5 is not printed as its nearest binary fraction.
    terminal_print_json(result, out, JSON_INDENT(2) | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    fputc('\n', out);
}

void request_print_new(json_t *json)
{
    request_print_json(json, stdout);
    json_decref(json);
}
