// `weirctl explain`. weir-dataplane has the router, so it does the work in a process of its own.
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "controlplane/cli/client/local_node.h"
#include "controlplane/cli/client/program.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/cluster/unit_name.h"
#include "controlplane/cli/view/terminal.h"
#include "controlplane/cli/view/view.h"

__attribute__((format(printf, 3, 4))) static void print_line(FILE *out, const char *label,
                                                             const char *format, ...)
{
    char text[4096];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    fprintf(out, "%-9s", label);
    terminal_print_lines(text, out);
    fputc('\n', out);
}

static void print_guards(const json_t *guards, FILE *out)
{
    JSON_FOR_EACH (guard, guards) {
        const json_t *names = json_object_get(guard, "names");
        char list[1024] = "";
        for (size_t j = 0; j < json_array_size(names); j++)
            snprintf(list + strlen(list), sizeof(list) - strlen(list), "%s%s", j ? ", " : ": ",
                     json_string_value(json_array_get(names, j)));
        print_line(out, "  guard", "%s%s%s%s", get_text_or(guard, "guard", "-"), list,
                   get_flag(guard, "require") ? ", with `require`" : "",
                   get_text(guard, "route") ? "" : " (from the listener)");
    }
}

static void print_mismatch(const json_t *mismatch, FILE *out)
{
    const char *route = get_text_or(mismatch, "route", "-");
    const char *key = get_text_or(mismatch, "key", "-");
    if (strcmp(key, "reroute") == 0)
        print_line(out, "  not", "%s: the reroute skips it", route);
    else if (strcmp(key, "internal") == 0)
        print_line(out, "  not", "%s: it is reached only by its name", route);
    else
        print_line(out, "  not", "%s: `%s` does not match", route, key);
}

static void print_step(const json_t *step, FILE *out)
{
    const char *kind = get_text_or(step, "step", "");
    const char *path = get_text_or(step, "path", "-");
    const char *route = get_text(step, "route");
    const json_t *not_matched = json_object_get(step, "not_matched");
    if (strcmp(kind, "file") == 0) {
        print_line(out, "  lookup", "%s", path);
        return;
    }
    const char *hop = get_text_or(step, "hop", "request");
    const char *label = strcmp(kind, "route") == 0 ? "path" : "also";
    if (strcmp(hop, "request") == 0)
        print_line(out, label, "%s", path);
    else
        print_line(out, label, "%s (%s)", path, hop);
    const json_t *reading = json_object_get(step, "reading");
    for (size_t i = 0; json_is_string(json_array_get(reading, i)); i++)
        print_line(out, "  read", "%s", json_string_value(json_array_get(reading, i)));
    for (size_t i = 0; i < json_array_size(not_matched); i++)
        print_mismatch(json_array_get(not_matched, i), out);
    char origin[PATH_MAX];
    print_line(out, "  route", "%s%s", route ? route : "none",
               view_origin(step, origin, sizeof(origin)));
    print_guards(json_object_get(step, "guards"), out);
}

static enum error view_explanation(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const char *const keys[] = {"handler", "backend", "target", "reason"};
    const json_t *steps = json_object_get(result, "steps");
    if (!json_is_array(steps))
        return ERROR_INVALID;
    print_line(out, "listener", "%s", get_text_or(result, "listener", "-"));
    if (get_text(result, "access_rule"))
        print_line(out, "access", "%s", get_text(result, "access_rule"));
    for (size_t i = 0; i < json_array_size(steps); i++)
        print_step(json_array_get(steps, i), out);
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        if (get_text(result, keys[i]))
            print_line(out, keys[i], "%s", get_text(result, keys[i]));
    }
    if (get_integer(result, "error_page") > 0)
        print_line(out, "page for", "%" JSON_INTEGER_FORMAT, get_integer(result, "error_page"));
    if (get_integer(result, "status") > 0)
        print_line(out, "status", "%" JSON_INTEGER_FORMAT, get_integer(result, "status"));
    if (get_flag(result, "unread_secrets"))
        fputs("Some secrets cannot be read here, so conditions on them do not match.\n", notes);
    if (json_array_size(json_object_get(result, "guards")) > 0)
        fputs("No credential or limit was checked: the result is that of a request that passes.\n",
              notes);
    return ERROR_NONE;
}

// Returns the argument of --explain, for free(), or NULL if a value is not UTF-8.
static char *write_request(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    json_t *headers = json_array();
    bool is_valid = true;
    for (size_t i = 0; i < options->repeated_count; i++)
        is_valid &= json_array_append_new(headers, json_string(options->repeated[i])) == 0;
    json_t *request = json_pack("{s:s, s:o, s:s*, s:s*, s:s*}", "url", invocation->arguments[0],
                                "headers", headers, "method", options_text(options, &option_method),
                                "client", options_text(options, &option_client), "listener",
                                options_text(options, &option_listener));
    char *text = is_valid && request ? json_dumps(request, JSON_COMPACT) : NULL;
    json_decref(request);
    return text;
}

static enum cli_exit explain_file(const struct invocation *invocation, const char *request,
                                  const char *path, const char *node)
{
    char program[PATH_MAX];
    int status = 0;
    program_find_dataplane(program);
    local_node_adopt_secrets(local_node_find());
    char *output = program_capture((const char *const[]){program, "--explain", request, "--config",
                                                         path, node ? "--name" : NULL, node, NULL},
                                   STDOUT_FILENO, &status);
    json_t *result = output ? json_loads(output, 0, NULL) : NULL;
    enum cli_exit outcome = CLI_OK;
    if (!result) {
        fputs("weirctl: cannot run weir-dataplane --explain\n  install the weir-dataplane of this "
              "version next to weirctl\n",
              stderr);
        outcome = CLI_LOCAL;
    } else if (get_text(result, "error")) {
        print_line(stderr, "weirctl:", "%s\n  %s", get_text(result, "error"),
                   get_text_or(result, "remedy", ""));
        outcome = CLI_REFUSED;
    } else if (options_given(invocation->options, &option_json)) {
        request_print_json(result, stdout);
    } else if (view_explanation(result, false, stdout, stderr) != ERROR_NONE) {
        outcome = request_not_understood("--explain");
    }
    json_decref(result);
    free(output);
    return outcome;
}

static enum cli_exit explain_running(const struct invocation *invocation, const char *request)
{
    json_t *result = NULL;
    enum cli_exit outcome = request_once(invocation->options, invocation->method, NULL, &result);
    if (outcome != CLI_OK)
        return outcome;
    char path[PROGRAM_FD_PATH_SIZE];
    int fd = program_lend(span_of_string(get_text_or(result, "config", "")), path);
    json_decref(result);
    if (fd < 0)
        return request_no_memory();
    outcome = explain_file(invocation, request, path, NULL);
    close(fd);
    return outcome;
}

static enum cli_exit explain(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    for (size_t i = 0; i < options->repeated_count; i++) {
        if (!strchr(options->repeated[i], ':') || strpbrk(options->repeated[i], "\r\n"))
            return CLI_FAIL(CLI_USAGE, "--header needs one line, such as 'Accept-Language: de'\n");
    }
    char *request = write_request(invocation);
    if (!request)
        return request_not_utf8();
    char of_unit[CONFIG_NAME_SIZE];
    const char *path = invocation->arguments[1];
    const char *node = options_text(options, &option_name);
    enum cli_exit outcome = path ? explain_file(invocation, request, path,
                                                node ? node : unit_name("weir-dataplane", of_unit))
                                 : explain_running(invocation, request);
    free(request);
    return outcome;
}

const struct command explain_commands[] = {
    {
        .words = {"explain"},
        .arguments = {ARGUMENT_NEW, ARGUMENT_PATH},
        .optional = 1,
        .usage = "URL [FILE]",
        .help = "the route, guards and target that a request would get; sends nothing",
        .example = "weirctl explain https://example.com/admin/ --client 198.51.100.7",
        .options = {&option_json, &option_method, &option_header, &option_client, &option_listener,
                    &option_name},
        .method = "show.config",
        .view = view_explanation,
        .run = explain,
    },
    {.words = {NULL}},
};
