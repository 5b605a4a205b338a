// Requests to the data plane, with whatever goes wrong told on standard error as people need it.
#pragma once

#include <jansson.h>

#include "base/ipc/ipc.h"
#include "controlplane/cli/exit.h"
#include "controlplane/cli/options.h"

#define REQUEST_SOCKET_DEFAULT "/run/weir/dataplane.sock"
#define REQUEST_TIMEOUT_MS     10000
#define RELOAD_TIMEOUT_MS      60000 // thousands of members are compared, compiled and told

// --socket, else $WEIR_SOCKET, else the default. Borrowed.
const char *request_socket(const struct options *options);

// Connects. Only on CLI_OK `*client` is the caller's to close.
enum cli_exit request_open(const struct options *options, struct ipc_client **client);

// Calls a method. `arguments` is taken; NULL: none. Only on CLI_OK `*result` is the caller's to
// decref and, unless `fd` is NULL, `*fd` the caller's to close; -1: none came.
enum cli_exit request_call(struct ipc_client *client, const char *method, json_t *arguments,
                           json_t **result, int *fd);

// The same, and while an answer has `next`, arguments that ask for its rest, calls again with
// those: the answers' lists are joined, the rest of `*result` is the last one's.
enum cli_exit request_call_whole(struct ipc_client *client, const char *method, json_t *arguments,
                                 json_t **result);

// Connects, calls and hangs up.
enum cli_exit request_once(const struct options *options, const char *method, json_t *arguments,
                           json_t **result);

// Like request_once(), for a request that is safe to repeat. In an upgrade, the old process holds
// requests about the log, and drops them once the new one listens. The new one is then asked.
enum cli_exit request_query(const struct options *options, const char *method, json_t *arguments,
                            json_t **result, int *fd);

// The part of request_query() that prints nothing. It closes `client`, which is connected to
// `socket`, and is otherwise like ipc_client_call().
enum error request_call_or_repeat(const char *socket, struct ipc_client *client, const char *method,
                                  json_t *arguments, json_t **reply, int *fd);

// Tells that a method's answer has not the shape it should have. Returns CLI_UNREACHABLE.
enum cli_exit request_not_understood(const char *method);

// Tells that memory ran out. Returns CLI_LOCAL.
enum cli_exit request_no_memory(void);

// Tells that a name on the command line is no UTF-8. Returns CLI_USAGE.
enum cli_exit request_not_utf8(void);

// Reports that --ttl is out of range for a lease. Returns CLI_USAGE.
enum cli_exit request_bad_ttl(void);

// Prints a result as the data plane gave it, indented.
void request_print_json(const json_t *result, FILE *out);
void request_print_new(json_t *json); // to standard output; takes `json`
