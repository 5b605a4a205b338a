// HTTP for operators, for Prometheus and for other programs: a table of routes, served at a TCP
// address and at a Unix socket, each with connections of its own, so that strangers at the one
// cannot lock out who is logged in at the other. It is its caller's loop's guest, never blocks, and
// has libmicrohttpd to itself. What is wrong with a request is told as RFC 9457 has it.
//
// Who may do what says controlplane/rights; who asks is known by a token (`Authorization: Bearer`),
// by a client's certificate, or at the Unix socket by its user: root and ours are admin, others who
// may open it are viewers. Denials and changes go to the audit log. On plain HTTP at a loopback
// address, a request for an unknown Host needs a token for the open routes too.
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "base/bytes/span.h"
#include "base/error.h"
#include "controlplane/rights/audit.h"
#include "controlplane/rights/rights.h"

#define API_CONNECTIONS_MAX         256         // at each of the two; more wait until one is closed
#define API_ADDRESS_CONNECTIONS_MAX 128         // of them from one address; more are closed
#define API_HEAD_BYTES_MAX          (16u << 10) // of a request line with all headers
#define API_BODY_BYTES_MAX          (2u << 20)  // unless the method has a limit of its own
#define API_LOOK_MS                 20
#define API_BEHIND_MS               1000
#define API_WAIT_S_MAX              60
#define API_IDLE_S                  90 // without a byte; scrapers come back each minute or sooner

// A request that is not answered yet.
struct api_exchange;

// What a handler may know. Borrowed, until it returns.
struct api_request {
    struct api_exchange *exchange; // for api_finish()
    const char *parameter;         // the value of the route's `{name}` segment, or NULL
    const char *accept;            // the header's value, or NULL
    const char *id; // of Idempotency-Key, or NULL: who asks twice by the same wants it once
    struct span body;
    uint64_t known; // of If-None-Match: the version that the client has; 0: none
    bool waits;     // by `?wait=30s`, until the answer is not `unchanged` any more
    bool stale;     // by `?stale`: what this member knows will do; only of a method that reads
    const struct rights_caller *caller;
    const struct rights_method *method; // of a route that has methods, with
    const json_t *arguments;            // what is right for it as far as the table knows
};

// Returns the decoded value of a query parameter, or NULL. It is valid until the request has been
// answered, also if that happens through api_finish().
const char *api_query(const struct api_request *request, const char *name);

// Calls `take` with each decoded value of a query parameter that may be repeated.
void api_query_each(const struct api_request *request, const char *name,
                    void (*take)(void *context, const char *value), void *context);

// What a handler fills: by one of the functions below, or itself. What is long, or takes long,
// comes in pieces, each when the client has taken the one before. Those are compressed if
// the client accepts gzip.
struct api_answer {
    unsigned status;  // of HTTP
    const char *type; // media type; static storage
    char *text;       // taken, and freed by free(); NULL: pieces, or out of memory
    size_t size;
    bool (*write)(void *pieces, FILE *out); // the next piece; false: it was the last
    void (*release)(void *pieces);          // called in any case
    void *pieces;
    char code[32];    // of a problem, for the audit
    uint64_t version; // what the header ETag says; 0: none
    // Nothing is new to the client. If it waits, the handler is called again every API_LOOK_MS, and
    // this is the answer only if the time is over.
    bool unchanged;
    // The state behind this answer is about to catch up with a change. The client waits as for
    // `unchanged`, and for API_BEHIND_MS if it has not asked to wait.
    bool is_behind;
    bool for_browser; // a file of the status page: it gets a Content-Security-Policy
    bool later; // nothing of this: api_finish() will have it, once, before api_destroy() or never
};

// A value as JSON, taken; status 200. NULL: out of memory.
void api_answer_json(struct api_answer *answer, json_t *value);

// A text, copied; status 200. Or, if the client has that version, 304 without it.
void api_answer_text(struct api_answer *answer, const struct api_request *request, const char *type,
                     struct span text, uint64_t version);

// What went wrong (RFC 9457): for programs `code`, which never varies; for people a sentence, and
// what to do, which may be NULL.
__attribute__((format(printf, 5, 6))) void api_answer_problem(struct api_answer *answer,
                                                              unsigned status, const char *code,
                                                              const char *remedy,
                                                              const char *message, ...);

// The same of an error as machines and local requests answer it: {"code", "message"}, with or
// without "remedy" and "details". Borrowed.
void api_answer_error(struct api_answer *answer, unsigned status, const json_t *error);

struct api_route {
    const char *method; // GET answers HEAD, too; what others do is noted in the audit log
    // A path that ends in `/`, other than `/` itself, is for all methods of rights_methods[]. A
    // `{name}` at the end matches the rest of the request's path.
    const char *path;
    void (*handle)(void *context, const struct api_request *request, struct api_answer *answer);
    const char *help;      // what it is for
    const char *answer;    // what comes with status 200
    const char *type;      // its media type
    enum rights_role role; // the least that may; each method has its own
};

// The routes as an OpenAPI document (https://spec.openapis.org/oas/v3.1.0). NULL: out of memory.
json_t *api_describe(const struct api_route *routes, const char *version);

struct api;

// All borrowed.
struct ipc_listener;

struct api_options {
    const char *address; // "127.0.0.1:9600", "[::1]:9600", or ":9600" for all of this machine's
    const char *socket;  // path
    const struct ipc_listener *opened; // that socket if it is open already, or NULL; taken
    // Files in PEM for TLS at the address, which are read again when they change; `clients` (who
    // signs clients' certificates) may be NULL. All NULL: HTTP as it is.
    const char *certificate, *private_key, *clients;
    const char *key; // a token of this member's own, which makes its bearer admin
    const struct rights *rights;
    // Whether `rights` can be trusted to lack what was revoked; gets `context`. For a look at what
    // this member knows, `stale` ones do.
    bool (*knows_rights)(void *context, bool stale);
    uint64_t (*time_ms)(void *context); // the time of day by which tokens expire
    struct audit *audit;
    struct audit *strangers; // what they are denied: apart, so that it pushes out nothing else
    const struct api_route *routes; // ends with a NULL method
    // The paths of the routes that are open under any Host; ends with NULL. May be NULL.
    const char *const *any_host_paths;
    void *context; // of the routes
};

// Listens at both places. `why` (ERRBUF_SIZE bytes) gets a sentence that names the place and the
// remedy. SIGPIPE is ignored by the caller.
enum error api_create(const struct api_options *options, struct api **api, char *why);
void api_destroy(struct api *api);

// Checks the form of the address and loads the TLS files, as api_create() does. Opens no socket.
enum error api_check(const struct api_options *options, char *why);

// Answers a request whose handler put it off, and has returned: what a cluster agrees to takes a
// while. Its client may have gone meanwhile, which does no harm.
void api_finish(struct api_exchange *exchange, const struct api_answer *answer);

// Work that would hold up the loop. `context` must share nothing that the loop changes.
struct api_job {
    void (*run)(void *context, struct api_answer *answer); // on another thread
    void (*release)(void *context);                        // called in any case, on any thread
    void *context;
};

// As api_finish(), with the answer that a job computes. A handler may call it, and answers `later`.
void api_offload(struct api_exchange *exchange, const struct api_job *job);

// Readable when api_turn() has work, but for what came by api_finish().
int api_fd(const struct api *api);
bool api_has_answers(const struct api *api);

// Does what is ready. `now_ns` is monotonic. Returns when it wants to be called again though
// nothing is: UINT64_MAX: never.
uint64_t api_turn(struct api *api, uint64_t now_ns);

#define API_CLASSES 6
struct api_counts {
    uint64_t answers[API_CLASSES]; // by the first digit of their status
    uint64_t wrong_tokens;
};
const struct api_counts *api_counts(const struct api *api);
// Returns [{"file", "is_ca", "not_before", "not_after"}] for the API's certificate and its CA file
// for clients, with Unix times. The caller owns the list.
json_t *api_list_files(const struct api *api);
