// NTLM and Negotiate authenticate the connection, not the request (RFC 4559 section 6). A server
// connection that has carried such a handshake belongs to its client: that client's later requests
// use it, no other client's do, and it closes with the client's connection.

#include "base/containers/link.h"
#include "dataplane/stream/upstream/upstream_priv.h"

// Pinned connections per client: one for each backend that its requests are routed to.
#define PINS_MAX 4u

// The prefix "Nego" also covers Nego2, which IIS offers for the same handshake.
static bool is_bound_scheme(struct span text)
{
    return http_starts_with(text, "NTLM") || http_starts_with(text, "Nego") ||
           http_starts_with(text, "Kerberos");
}

static bool names_bound_scheme(const struct http_message *message, const char *name)
{
    struct http_elements list = {.message = message, .name = name};
    for (struct span element; http_elements_next(&list, &element);) {
        if (is_bound_scheme(element))
            return true;
    }
    return false;
}

bool pin_is_requested(const struct http_message *request)
{
    return (http_has(request, HTTP_AUTHORIZATION) &&
            names_bound_scheme(request, "authorization")) ||
           (http_has(request, HTTP_PROXY_AUTHORIZATION) &&
            names_bound_scheme(request, "proxy-authorization"));
}

bool pin_is_needed(const struct upstream *upstream)
{
    const struct http_message *response = &upstream->response;
    return pin_is_requested(upstream->request) ||
           (response->status == 401 && names_bound_scheme(response, "www-authenticate")) ||
           (response->status == 407 && names_bound_scheme(response, "proxy-authenticate"));
}

static void unlink_pinned(struct server_connection *self)
{
    LINK_FIND_AND_REMOVE(self, &self->owner->pinned);
    backend_set_release(self->set);
    self->set = NULL;
}

void pin_drop(struct server_connection *self)
{
    unlink_pinned(self);
    server_close(self);
}

void pin_drop_all(struct upstream_origin *origin)
{
    while (origin->pinned)
        pin_drop(origin->pinned);
}

// The connection has no idle timeout of its own: closing it would end the client's login.
void pin_keep(struct server_connection *self, struct backend_set *set)
{
    struct transport *transport = self->pool->transport;
    self->set = set;
    backend_set_acquire(set);
    self->next = self->owner->pinned;
    self->owner->pinned = self;
    connection_expire(transport, self->connection,
                      self->keep_alive_ns ? transport_now_ns(transport) + self->keep_alive_ns : 0);
    struct server_connection *excess = self;
    for (uint32_t i = 0; excess && i < PINS_MAX; i++)
        excess = excess->next;
    if (excess)
        pin_drop(excess);
}

struct server *pin_find_server(const struct upstream_origin *origin, struct backend *backend)
{
    for (const struct server_connection *it = origin->pinned; it; it = it->next) {
        if (it->server->backend == backend)
            return it->server;
        struct server *newest = it->server->cell->newest; // after a reload
        if (newest && newest->backend == backend)
            return newest;
    }
    return NULL;
}

struct server_connection *pin_take(struct upstream_origin *origin, struct server *server)
{
    struct server_connection *self = origin->pinned;
    while (self && self->server->shared != server->shared)
        self = self->next;
    if (!self)
        return NULL;
    unlink_pinned(self);
    self->server = server;
    return self;
}
