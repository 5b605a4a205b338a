// Connections of the stream plane's clients, as its workers tell of them when asked.
#include <string.h>

#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "dataplane/daemon/control/show_priv.h"
#include "dataplane/daemon/daemon.h"
#include "dataplane/daemon/upgrade/retired.h"

#define ROWS_OF_ANSWER 4096     // about 2 MiB until it is sent
#define BUDGET_NS      50000000 // of the main thread's time

// What is asked of show.connections; NULL: any.
struct connections_reply {
    const char *listener, *backend, *client;
    struct ip_address address; // of `client`
    json_int_t limit;
    json_t *connections;
    bool more;
};

static bool wanted(const struct connections_reply *to, const struct proxy_client_view *view)
{
    return (!to->listener || strcmp(to->listener, view->listener) == 0) &&
           (!to->backend || strcmp(to->backend, view->backend) == 0) &&
           (!to->client || (view->port && ip_equal(&to->address, &view->client)));
}

static json_t *name(const char *text)
{
    return *text ? ipc_text(text) : json_null();
}

static json_t *request_age(const struct proxy_client_view *view)
{
    return view->request_age_ns == UINT64_MAX
               ? json_null()
               : number(view->request_age_ns / NANOSECONDS_PER_MILLISECOND);
}

static bool add(void *context, uint32_t worker, const struct proxy_client_view *view)
{
    struct connections_reply *to = context;
    if (!wanted(to, view))
        return true;
    if ((json_int_t)json_array_size(to->connections) >= to->limit) {
        to->more = true;
        return false;
    }
    json_array_append_new(
        to->connections,
        json_pack(
            "{s:i, s:o, s:i, s:s, s:s?, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:s?, s:o, "
            "s:o, s:o}",
            "worker", (int)worker, "client", view->port ? address_text(&view->client) : json_null(),
            "client_port", (int)view->port, "listener", view->listener, "tls", view->tls, "state",
            view->state, "route", name(view->route), "backend", name(view->backend), "server",
            name(view->server), "age_s", number(view->age_ns / NANOSECONDS_PER_SECOND),
            "request_age_ms", request_age(view), "requests", number(view->requests),
            "received_bytes", number(view->received_bytes), "sent_bytes", number(view->sent_bytes),
            "http", view->http, "streams", number(view->streams), "path", name(view->path), "id",
            name(view->id)));
    return true;
}

// Walks on until all was seen, or the answer is large enough, or its time is over: the rest is
// another request's.
static enum error collect(const struct daemon *daemon, struct streams_place *place,
                          struct connections_reply *to)
{
    uint64_t end_ns = clock_monotonic_ns() + BUDGET_NS;
    enum error error;
    do {
        error = streams_walk_clients(daemon->streams, place, add, to);
    } while (!error && place->worker < streams_workers(daemon->streams) &&
             json_array_size(to->connections) < ROWS_OF_ANSWER && clock_monotonic_ns() < end_ns);
    return error == ERROR_EMPTY ? ERROR_NONE : error;
}

// Adds the first page of each old process, as far as the limit allows.
static void add_old(const struct daemon *daemon, struct connections_reply *to)
{
    json_t *query = json_pack("{s:I, s:s*, s:s*, s:s*}", "limit", to->limit, "listener",
                              to->listener, "backend", to->backend, "client", to->client);
    json_t *results = retired_call(daemon, "show.connections", query);
    for (size_t i = 0; i < json_array_size(results); i++) {
        const json_t *result = json_array_get(results, i);
        const json_t *rows = json_object_get(result, "connections");
        size_t taken = 0;
        while (taken < json_array_size(rows) &&
               (json_int_t)json_array_size(to->connections) < to->limit) {
            json_t *row = json_array_get(rows, taken++);
            json_object_set(row, "old_pid", json_object_get(result, "pid"));
            json_array_append(to->connections, row);
        }
        to->more |= !rows || taken < json_array_size(rows) || get_flag(result, "more") ||
                    json_object_get(result, "next");
    }
    json_decref(results);
    json_decref(query);
}

void show_connections(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct connections_reply to = {.listener = get_text(arguments, "listener"),
                                   .backend = get_text(arguments, "backend"),
                                   .client = get_text(arguments, "client"),
                                   .limit = ipc_number_or(arguments, "limit", IPC_ROWS_DEFAULT)};
    if (to.client)
        (void)ip_parse(to.client, &to.address);
    struct streams_place place;
    show_read_place(arguments, &place.worker, &place.position);
    to.connections = json_array();
    enum error error = collect(daemon, &place, &to);
    if (error) {
        json_decref(to.connections);
        show_failure(error, reply);
        return;
    }
    json_int_t left = to.limit - (json_int_t)json_array_size(to.connections);
    bool unseen = !to.more && place.worker < streams_workers(daemon->streams);
    if (!unseen && !to.more)
        add_old(daemon, &to);
    reply->result = json_pack("{s:o, s:b}", "connections", to.connections, "more",
                              to.more || (unseen && left == 0));
    if (unseen && left > 0)
        json_object_set_new(reply->result, "next", show_next(place.worker, place.position, left));
}
