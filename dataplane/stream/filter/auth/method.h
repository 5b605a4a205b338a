// Authentication methods. A method is one file with one const table, which authentication.c calls
// for each entry that a route names. Except for `create` and `destroy`, it runs on the worker.
#pragma once

#include "dataplane/stream/filter/auth/identity_headers.h"
#include "dataplane/stream/filter/auth/login_cache.h"
#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/filter/service.h"

// If no entry accepts the client, the highest of their results decides the response.
enum auth_result {
    AUTH_ABSENT,      // the request has no credentials for this entry
    AUTH_INVALID,     // they are wrong
    AUTH_UNAVAILABLE, // they cannot be checked at present
    AUTH_FORBIDDEN,   // they are right, but not enough
    AUTH_ACCEPTED,    // `identity` is set
    AUTH_WAIT,        // `verify` runs again after filter_wake(), or at `until_ns`
};

#define AUTHENTICATION_RESULTS (AUTH_ACCEPTED + 1U) // those that are counted

// Whose fault a result is. It decides whether AUTH_INVALID counts for `failure-limit`.
enum auth_fault {
    AUTH_FAULT_CLIENT, // it counts, unless the credential may be meant for an entry with an outage
    AUTH_FAULT_PASSWORD, // a known user's password is wrong, which always counts
    AUTH_FAULT_NONE,     // every honest client's credentials expire at some time
    AUTH_FAULT_KEYS,     // the token's key may be one that the issuer has added or withdrawn
    AUTH_FAULT_SERVER,   // the authentication server has not judged the request
};

struct used_signatures;

// One entry's check of one request.
struct auth_check {
    struct http_stream *stream;
    const struct config_authentication *config;
    void *shared;                       // from `create`
    struct login_cache *logins;         // the worker's
    struct used_signatures *signatures; // the node's; NULL unless an entry has `single-use`

    // The method writes these. They start as zeros.
    void *pending;                    // the method's own, for `release`
    struct identity *identity;        // one reference
    const char *reason;               // static: why the result is no success, as in "expired"
    const struct filter_reply *reply; // the response in place of Weir's own 401 or 403
    enum auth_fault fault;
    bool lacks_keys; // the token's key is unknown, and the issuer's keys cannot be fetched
    uint64_t until_ns;
    struct delay_mark mark; // of `until_ns`, if a server must meet it
};

struct auth_method {
    const char *scheme; // of WWW-Authenticate; NULL: a failure is a 403

    // Reads the entry's files. All workers use `*shared` at once. Errors are those of a filter's
    // `create_shared`; the caller adds the entry's name to the message. `destroy` gets no NULL.
    enum error (*create)(const struct config_authentication *config, void **shared, char *errbuf);
    void (*destroy)(void *shared);

    // The method may call filter_wake() only while its last result is AUTH_WAIT.
    enum auth_result (*verify)(struct auth_check *check);
    // Runs once if `pending` is set: when the request ends, also during a wait, or the next entry
    // is tried.
    void (*release)(struct auth_check *check);

    // Optional, and as in struct filter. They run for the entry that was tried last.
    enum filter_verdict (*request_body)(struct auth_check *check, struct span slice);
    void (*upstream_headers)(struct auth_check *check, struct header_edits *edits);
    void (*response_headers)(struct auth_check *check, struct header_edits *edits);
};

extern const struct auth_method auth_basic;
extern const struct auth_method auth_forward;
extern const struct auth_method auth_jwt;
extern const struct auth_method auth_api_key, auth_signed_url, auth_signed_request;

// authentication.c

// Reads an entry's files as a start would, and keeps nothing. Errors are those of `create`.
enum error auth_entry_validate(const struct config_authentication *entry, char *errbuf);

// Gives the filter's shared state its table of signatures, before any worker sees that state.
void auth_use_signatures(void *shared, struct used_signatures *used);

// service.c

extern const char *const authentication_result_names[AUTHENTICATION_RESULTS];
enum auth_metric {
    AUTH_METRIC_ENTRIES,
    AUTH_METRIC_METHODS,
    AUTH_METRIC_KEYS,
};

extern const struct filter_service auth_service;

// credential.c

// Returns what follows a scheme such as "Basic" in Authorization. Empty: the header is missing or
// has another scheme.
struct span auth_authorization(const struct http_stream *stream, const char *scheme);
// Returns the token in the first of these places that has one, or an empty span. A place is as in
// the configuration's `from`.
struct span auth_find_token(const struct http_stream *stream, char *const *places, uint32_t count);

// require.c

bool auth_meets(const struct identity *identity, const struct config_require *require);

// signed.c: the signatures that `single-use` has accepted, in a file beside the control socket.

// Opens the table if the configuration needs it and `*used` is NULL. ERROR_NO_MEMORY.
enum error auth_signatures_prepare(struct used_signatures **used, const struct config *config,
                                   const char *socket_path);
void auth_signatures_close(struct used_signatures *used); // NULL is allowed

// forward.c

// Returns the headers that an entry copies from the authentication server's response.
uint32_t auth_forward_headers(const struct config_auth_forward *forward, const char *const **names);
