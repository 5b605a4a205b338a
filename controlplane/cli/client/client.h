// Requests to the control plane: HTTP on its local socket, or at a URL. What goes wrong is told on
// standard error as people need it, unless the caller tries by itself.
#pragma once

#include <jansson.h>

#include "base/error.h"
#include "controlplane/cli/exit.h"
#include "controlplane/cli/options.h"
#include "controlplane/cli/view/view.h"

#define CLIENT_ID_SIZE 33

struct client;

struct client_request {
    const char *method;      // what is behind /v1/ in the path: `key.put`
    const json_t *arguments; // NULL: nothing is asked for but a look (GET)
    const char *id;          // who asks twice by the same wants it once; or NULL
    uint32_t timeout_ms;
    bool follows_progress; // the timeout restarts while bytes move, here or between the nodes
};

// Whom context_find() finds. Only on CLI_OK `*client` is the caller's to close. Connects when it is
// asked.
enum cli_exit client_open(const struct options *options, struct client **client);
void client_close(struct client *client);

// Asks once. `*answer` is the caller's to decref: the result, or with ERROR_REFUSED the problem
// (RFC 9457), else NULL. ERROR_NOT_FOUND: nothing listens; ERROR_CLOSED: the connection broke, and
// it may be done or not; ERROR_TIMEOUT; ERROR_INVALID: the answer is not understood; ERROR_SYSTEM:
// HTTP or TLS failed; ERROR_NO_MEMORY.
enum error client_try(struct client *client, const struct client_request *request, json_t **answer);

bool client_has_code(const json_t *problem, const char *code);

// Asks, and again for up to 10 s while the connection breaks or the cluster is undecided: for what
// does no more when it comes twice. Only on CLI_OK `*result` is the caller's to decref. `arguments`
// is taken; NULL: GET.
enum cli_exit client_look(struct client *client, const char *method, json_t *arguments,
                          json_t **result);

// The same for all else: it is done once, however often it is asked for. CLI_REFUSED means that
// nothing has changed. If that is not certain, the result is CLI_UNREACHABLE.
enum cli_exit client_change(struct client *client, const char *method, json_t *arguments,
                            json_t **result);

// Brings the arguments of a change up to date. Any result but CLI_OK ends the request.
struct client_preparation {
    enum cli_exit (*prepare)(struct client *client, json_t *arguments, void *context);
    void *context;
};

// client_change() with a preparation, which may be NULL. It runs before the request, and before
// each repetition after `busy` or `stale-base`.
enum cli_exit client_change_prepared(struct client *client, const char *method, json_t *arguments,
                                     const struct client_preparation *preparation, json_t **result);

// Reads once, and prints nothing. Takes `arguments`; NULL: GET. Returns the result, which the
// caller owns, or NULL after any failure.
json_t *client_peek(struct client *client, const char *method, json_t *arguments);

// From now on, repeats a request for up to 5 minutes while it fails with `busy` or `stale-base`.
void client_retry_when_busy(struct client *client);
// For a watch that has had its first response. From now on, every client of this process repeats
// a read for as long as the control plane is away or has no quorum, and says so on standard error.
void client_outlast_outages(void);
// From now on, waits this much longer for each response.
void client_extend_timeout(struct client *client, uint32_t extra_ms);

// Asks once, and waits up to `timeout_ms` for the answer. Otherwise like client_look().
enum cli_exit client_wait(struct client *client, const char *method, json_t *arguments,
                          uint32_t timeout_ms, json_t **result);

// Connects, looks, and prints what comes: by `view`, or as it is with --json. `arguments` is taken.
enum cli_exit client_show(const struct options *options, const char *method, json_t *arguments,
                          view_function *view);

// The same for what must be done only once.
enum cli_exit client_show_change(const struct options *options, const char *method,
                                 json_t *arguments, view_function *view);

// Calls a method of the cluster once. Takes `arguments`. On CLI_OK the caller owns `*answer`.
enum cli_exit client_change_once(const struct options *options, const char *method,
                                 json_t *arguments, json_t **answer);

// Connects, changes something, and says so: "key a was deleted". `arguments` is taken; NULL: they
// are no UTF-8.
enum cli_exit client_do(const struct options *options, const char *method, json_t *arguments,
                        const char *kind, const char *name, const char *done);

enum cli_exit client_print(const struct options *options, const char *method, const json_t *answer,
                           view_function *view);
