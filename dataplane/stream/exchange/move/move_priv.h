// Shared by the files that move a request. Only a request that moves allocates these structs.
#pragma once

#include "dataplane/stream/exchange/exchange_priv.h"

#define KEPT_HEADERS_MAX 32U

struct kept_header {
    const char *name;
    struct piece value;
    bool describes_content; // it would be wrong on an error
};

// All pieces are owned, and may be empty.
struct reroute {
    struct stream_sent original; // the client's request
    struct piece original_target;
    struct piece head;     // the bytes of the changed request
    struct piece redirect; // the X-Accel-Redirect of the response that is being discarded
    uint16_t due_error;    // or its status, if that has an error page; with neither, it is repeated
    uint16_t error_status; // that led to the error page; a request is rerouted to only one
    uint16_t status;       // replaces that of the final response; 0: none
    uint8_t refusal;       // enum refusal: what led to the error page
    uint8_t count;
    bool follows_response; // a response or an error has moved the request
    bool sends_page;       // the response is the error page
    uint32_t kept_count;
    struct kept_header kept[KEPT_HEADERS_MAX]; // not zeroed
};

// What a request brings from its earlier configurations.
struct restart {
    struct receipts receipts;
    struct replay body; // as far as the codec has delivered it
    bool has_body;      // no handler has taken `body` yet
    bool body_ended;
};

// Returns `exchange->hops.reroute`, or NULL if it is out of memory for one.
struct reroute *reroute_ensure_state(struct exchange *exchange);
// Makes a piece of `path` and the request's query. Returns false if out of memory.
bool reroute_join_query(struct exchange *exchange, struct span path, struct piece *target);
// Gives the request this target, unless that is empty. With `as_get`, it loses its body.
enum refusal reroute_change_request(struct exchange *exchange, struct span target, bool as_get);
// Returns the request that the client has sent.
const struct stream_sent *hops_get_original(struct exchange *exchange);

// Keeps those headers of a response that outlast its error page, or with `is_redirect` its
// X-Accel-Redirect.
enum error reroute_keep_headers(struct exchange *exchange, const struct http_message *response,
                                bool is_redirect);
void reroute_drop_kept(struct exchange *exchange, uint32_t count); // all but the first `count`
void reroute_log_failure(const struct exchange *exchange, const char *cause);
