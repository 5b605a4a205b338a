// Runs a command that calls its `method` on the data plane and prints the result with its view.
// With --watch it repeats the call.
#pragma once

#include "controlplane/cli/command.h"

// Whether what --watch shows takes the place of what it showed before: on a terminal.
bool show_clears(const struct options *options);

// Waits until it is to be shown again.
void show_wait(const struct options *options);

// Takes `arguments`, which may be NULL.
enum cli_exit show_request(const struct invocation *invocation, json_t *arguments);
// The same for the result of json_pack(), where NULL means that a name is not UTF-8.
enum cli_exit show_packed(const struct invocation *invocation, json_t *arguments);
// Passes the command's argument as `name`.
enum cli_exit show_named(const struct invocation *invocation);

// Returns what the view gets instead of the result `now`, or NULL if that is malformed. `before` is
// the previous result, or NULL.
typedef json_t *prepare_function(const struct options *options, const json_t *before,
                                 const json_t *now);

// Like show_request(), but passes each result through `prepare` unless --json is given.
enum cli_exit show_prepared(const struct invocation *invocation, json_t *arguments,
                            prepare_function *prepare);
