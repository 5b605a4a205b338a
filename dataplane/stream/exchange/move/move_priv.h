// What a request takes along when it moves. Only a request that has moved allocates it.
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
    struct http_message original; // the client's request
    struct span original_head, original_path;
    struct piece original_target;
    struct piece head;     // the bytes of the changed request
    struct piece redirect; // the X-Accel-Redirect of the response that is being discarded
    uint16_t due_error;    // or its status, if that has an error page
    uint16_t error_status; // that led to the error page
    uint16_t status;       // replaces that of the final response; 0: none
    uint8_t refusal;       // enum refusal: what led to the error page
    uint8_t count;
    bool drops_conditions; // the request is repeated without them
    bool follows_response; // a response or an error has moved the request
    bool has_error_page;   // a request is rerouted to only one
    bool sends_page;       // the response is that page
    uint32_t kept_count;
    struct kept_header kept[KEPT_HEADERS_MAX]; // not zeroed
};

// What a request brings from its earlier configurations.
struct restart {
    struct receipts receipts;
    struct replay body; // as far as the codec has delivered it
    bool has_body;      // no handler has taken `body` yet
    bool body_ended;
    bool was_mirrored;
};

// Where a request goes next.
struct move {
    struct span target; // empty: unchanged
    uint32_t first;     // the route at which matching starts, or CONFIG_NONE
    bool as_get;
    bool follows_response;
    bool is_expanded, is_listener_page; // as in struct route_entry
    bool is_error_page;
    bool hands_over; // the error page is the real action of a deny route
};

// retarget.c

// Returns NULL if out of memory.
struct reroute *ensure_state(struct exchange *exchange);
// Makes a piece of `path` and the request's query. Returns false if out of memory.
bool join_query(struct exchange *exchange, struct span path, struct piece *target);
enum refusal change_request(struct exchange *exchange, const struct move *move);

// kept_headers.c

extern const char *const accel_kept_headers[];

bool copy(struct exchange *exchange, struct span text, struct piece *piece);
void log_failure(const struct exchange *exchange, const char *cause);
enum error keep_headers(struct exchange *exchange, const struct http_message *response,
                        const char *const *names);
void drop_kept(struct exchange *exchange, uint32_t count);
