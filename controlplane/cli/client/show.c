#include "controlplane/cli/client/show.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "controlplane/cli/client/request.h"
#include "controlplane/cli/view/screen.h"

static enum cli_exit print_result(const struct options *options, const char *method,
                                  view_function *view, const json_t *result)
{
    if (options_given(options, &option_json)) {
        request_print_json(result, stdout);
        return CLI_OK;
    }
    switch (view(result, options_given(options, &option_all), stdout, stderr)) {
    case ERROR_NONE:
        return CLI_OK;
    case ERROR_NO_MEMORY:
        return request_no_memory();
    default:
        return request_not_understood(method);
    }
}

bool show_clears(const struct options *options)
{
    return options_given(options, &option_watch) && isatty(STDOUT_FILENO) &&
           !options_given(options, &option_json);
}

void show_wait(const struct options *options)
{
    uint64_t ms = options_number(options, &option_watch);
    struct timespec left = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
    nanosleep(&left, NULL);
}

enum cli_exit show_prepared(const struct invocation *invocation, json_t *arguments,
                            prepare_function *prepare)
{
    const char *method = invocation->method;
    const struct options *options = invocation->options;
    bool watch = options_given(options, &option_watch);
    struct ipc_client *client;
    enum cli_exit result = request_open(options, &client);
    if (result != CLI_OK) {
        json_decref(arguments);
        return result;
    }
    json_t *before = NULL;
    for (bool first = true;; first = false) {
        json_t *answer;
        result = request_call_whole(client, method, json_incref(arguments), &answer);
        if (result != CLI_OK)
            break;
        if (show_clears(options))
            fputs(SCREEN_CLEAR, stdout);
        else if (!first)
            fputc('\n', stdout);
        bool is_raw = !prepare || options_given(options, &option_json);
        json_t *ready = is_raw ? json_incref(answer) : prepare(options, before, answer);
        result = ready ? print_result(options, method, invocation->view, ready)
                       : request_not_understood(method);
        json_decref(ready);
        json_decref(before);
        before = answer;
        if (fflush(stdout) != 0 || result != CLI_OK || !watch)
            break; // main() tells what cannot be written
        show_wait(options);
    }
    json_decref(before);
    ipc_client_close(client);
    json_decref(arguments);
    return result;
}

enum cli_exit show_request(const struct invocation *invocation, json_t *arguments)
{
    return show_prepared(invocation, arguments, NULL);
}

enum cli_exit show_packed(const struct invocation *invocation, json_t *arguments)
{
    return arguments ? show_request(invocation, arguments) : request_not_utf8();
}

enum cli_exit show_named(const struct invocation *invocation)
{
    return show_packed(invocation, json_pack("{s:s}", "name", invocation->arguments[0]));
}
