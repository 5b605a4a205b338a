// Finds the route of a request: the first in the configuration whose conditions it meets. Routes
// are indexed by host and path, so those of other hosts and paths cost nothing.
//
// A route table is built once for a configuration, is immutable, and is shared by all workers. A
// router is one worker's scratch space for matching against a table.
#pragma once

#include "base/config/model/guards.h"
#include "base/error.h"
#include "dataplane/stream/http/message.h"
#include "dataplane/stream/route/reading.h"
#include "dataplane/stream/route/templates.h"

struct http_routes;
struct router;
struct matcher;
struct template_input;

#define ROUTE_HOST_MAX   255u
#define ROUTE_RIVALS_MAX 8U

// These go with the steps of a reading.
#define ROUTE_WITHOUT_HOST 0x40U // a server that gets `//x/a` may read `/a` on the host `x`
#define ROUTE_OWN          0x80U // Weir's comparison: each run of slashes, encoded or not, is one

// What is known of a request besides its head.
struct route_request {
    const struct http_message *message;
    uint32_t listener; // index
    // The route at which matching starts, or NULL. Named routes match only if this is one, and no
    // others match then.
    const struct config_http_route *first;
    const struct ip_address *client;
    struct span original_path; // before normalization; empty: the message's path
    struct span sent_path;     // the client's, also after a reroute; empty: a derived target
    // For `when`. NULL: only the message, the client and the listener are known.
    const struct template_input *variables;
    const char *protocol; // of a connection without HTTP
};

// The parts of a path that a route's pattern captured.
struct route_captures {
    const uint8_t *path; // borrowed: the routed path, which the groups are offsets into
    struct http_part groups[TEMPLATE_CAPTURES_MAX]; // empty if a group took no part in the match
    bool by_prefix; // an entry of `paths` that ends in `*` matched; group 1 is the rest
    bool is_plain;  // with `by_prefix`: it was an entry of `path-prefixes`
};

// A route that a request matches if it is read as some server reads it.
struct route_rival {
    const struct config_http_route *route;
    struct span path; // borrowed from the request
    uint8_t steps;    // for router_read_path()
};

struct route_match {
    const struct config_http_route *route; // as it is on the listener; NULL: none matches
    uint32_t rival_count;
    uint32_t prefix_size;           // bytes of the path that matched before a `*`; 0: no such match
    struct route_captures captures; // those of `path-regex` only if the route uses them
    // The request must be refused: a regular expression is too costly, there are too many
    // readings or rivals, or the route preserves a target that leads to another route before
    // normalization.
    bool refused;
    bool has_unsafe_escape; // this is why it is refused
    // The request is a CORS preflight that this route must not approve: the request that it
    // announces would take a route without `cors`, or none.
    bool misplaced_preflight;
    // The request must pass the guards of these too. The listener's `defaults` count as the last
    // route. This field is last, and is not zeroed.
    struct route_rival rivals[ROUTE_RIVALS_MAX];
};

// `config` is borrowed as long as the table lives. ERROR_NO_MEMORY; ERROR_INVALID: `why` names an
// invalid regular expression.
enum error http_routes_create(const struct config *config, struct http_routes **table, char *why);
void http_routes_destroy(struct http_routes *table); // NULL is allowed

// Returns the templates of the table's configuration. They live as long as the table.
const struct templates *http_routes_templates(const struct http_routes *table);

struct span route_without_port(struct span authority);

// Writes the host of an authority in the form that is compared: without port and trailing dots,
// decoded, in lower case, an IPv6 address in its shortest form. Of a longer host the last
// ROUTE_HOST_MAX bytes are kept. Returns the size; `out` is not terminated.
uint32_t route_host_of_request(struct span authority, char out[static ROUTE_HOST_MAX + 1]);

// Takes the next segment of a path, still encoded, as the most lenient server reads it: an encoded
// slash and a backslash separate too, and ";parameters", empty segments and "." do not count. Paths
// that match the same `paths` entry have the same segments, apart from case and encoding. Returns
// false at the end.
bool route_path_next_segment(struct span path, size_t *at, struct span *segment);

// Writes a `hosts` entry, which may be an IDN, in the form that requests are compared with.
// "*.example.com" becomes ".example.com". Returns the size; `out` is not terminated.
uint32_t route_host_of_rule(const char *text, char out[static ROUTE_HOST_MAX + 1]);

// Returns false for a `hosts` entry that no request can name, such as an invalid IDN.
bool route_host_is_valid(const char *host);

// `table` is borrowed as long as the router lives. Returns NULL if there is no memory.
struct router *router_create(const struct http_routes *table);
void router_destroy(struct router *router); // NULL is allowed

// Returns the router's matcher, or NULL if the configuration needs none.
struct matcher *router_matcher(struct router *router);

// Returns true if a route or a listener has a guard.
bool router_has_guards(const struct router *router);

// Sets `match`, and returns false if no route matches. A CORS preflight takes the route of the
// request that it announces, if that route has `cors`.
bool router_find(struct router *router, const struct route_request *request,
                 struct route_match *match);

// Returns true if a listener with guards would refuse a request for this path for its escapes.
bool router_refuses_escapes(const struct router *router, uint32_t listener, struct span path);

// Returns the path as a rival has matched it. It is valid until the router's next use.
struct span router_read_path(struct router *router, const struct route_rival *rival);

// Sets the captures of a rival's route. `reading` has the result of router_read_path().
void router_capture(struct router *router, const struct config_http_route *route,
                    struct reading reading, struct route_captures *captures);

// Returns true if a route's conditions on the path hold for `path`.
bool router_path_matches(struct router *router, const struct config_http_route *route,
                         struct span path);

// Visits the routes before index `end`, each with the first of its keys that the request does not
// meet. `visit` must not use the router.
void router_explain(struct router *router, const struct route_request *request, uint32_t end,
                    void (*visit)(void *context, const struct config_http_route *route,
                                  const char *key),
                    void *context);

// Visits each route that some request for this URL could take, whatever its method, headers, client
// and listener. `visit` must not use the router.
void router_visit_url(struct router *router, struct span authority, struct span path,
                      void (*visit)(void *context, const struct config_http_route *route),
                      void *context);

// Returns the route for a connection without HTTP, or NULL. `host` is its SNI name, which may be
// empty, or NULL if it is not known to be TLS. The route has a backend or denies the connection.
const struct config_http_route *router_find_connection(struct router *router, const char *host,
                                                       uint32_t listener,
                                                       const struct ip_address *client);

// The same for a protocol that has conditions of its own, which `accepts` checks. The route may
// also have shards.
typedef bool route_matcher(const struct config_http_route *route, const void *context);
const struct config_http_route *router_find_session(struct router *router, const char *host,
                                                    uint32_t listener,
                                                    const struct ip_address *client,
                                                    route_matcher *accepts, const void *context);
