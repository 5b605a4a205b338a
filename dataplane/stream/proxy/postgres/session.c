#include "dataplane/stream/proxy/postgres/session.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/stream/observe/recent.h"

static void destroy(struct tunnel_session *tunnel, struct buffers *buffers)
{
    struct postgres_session *session = (struct postgres_session *)tunnel;
    cancel_keys_remove(&session->key);
    if (session->first.buffer && buffers)
        buffer_release(buffers, session->first.buffer);
    free(session);
}

// Returns a connection to the user that it had before the negotiation.
static const struct connection_user *hand_back(const struct postgres_session *session,
                                               struct connection *connection)
{
    connection_use(connection, session->negotiation.user, session->negotiation.context);
    return connection->user;
}

static void failed(struct connection *connection, enum connection_fault fault)
{
    hand_back(connection->context, connection)->failed(connection, fault);
}

static void finished(struct connection *connection)
{
    failed(connection, CONNECTION_RESET);
}

static void expired(struct connection *connection)
{
    hand_back(connection->context, connection)->expired(connection);
}

static void send_ssl_request(struct connection *connection)
{
    const struct postgres_session *session = connection->context;
    struct piece request;
    if (!scratch_copy(session->negotiation.set->pool->scratch,
                      span_of(POSTGRES_SSL_REQUEST_BYTES, 8), &request)) {
        failed(connection, CONNECTION_NO_RESOURCES);
        return;
    }
    connection_send(connection, &request, 1);
    connection_receive(connection, true);
}

static void sent(struct connection *connection)
{
}

static void read_reply(struct connection *connection, struct piece piece)
{
    static struct log_limit limit = LOG_LIMIT(1, 10ULL * NANOSECONDS_PER_SECOND);
    const struct postgres_session *session = connection->context;
    struct server *server = session->negotiation.server;
    struct transport *transport = session->negotiation.set->pool->transport;
    // Further bytes would be unencrypted, and could come from anybody (CVE-2021-23222).
    bool accepts = span_equal(piece_span(&piece), span_of("S", 1));
    buffer_release(transport_buffers(transport), piece.buffer);
    if (!accepts) {
        log_limited(&limit, LOG_WARNING, "TLS handshake with a server failed",
                    LOG_STRING("backend", server->backend->config->name),
                    LOG_STRING("server", server->config->name),
                    LOG_STRING("why", "the server declined the SSLRequest"));
        failed(connection, CONNECTION_BROKEN);
        return;
    }
    struct connection *plain = server_encrypt(session->negotiation.set, server, connection);
    if (!plain) {
        failed(connection, CONNECTION_NO_RESOURCES);
        return;
    }
    *session->negotiation.connection = plain;
    hand_back(session, plain);
    connection_expire(transport, plain, connection->deadline_ns);
    connection_expire(transport, connection, 0);
    connection_receive(plain, true); // starts the handshake
}

static const struct connection_user negotiation_user = {
    .connected = send_ssl_request,
    .received = read_reply,
    .finished = finished,
    .sent = sent,
    .failed = failed,
    .expired = expired,
};

static void request_tls(struct tunnel_session *tunnel, struct backend_set *set,
                        struct server *server, struct connection **connection)
{
    struct postgres_session *session = (struct postgres_session *)tunnel;
    session->negotiation.set = set;
    session->negotiation.server = server;
    session->negotiation.connection = connection;
    session->negotiation.user = (*connection)->user;
    session->negotiation.context = (*connection)->context;
    connection_use(*connection, &negotiation_user, session);
}

static uint32_t send_first(struct tunnel_session *tunnel, struct connection *server)
{
    struct postgres_session *session = (struct postgres_session *)tunnel;
    const struct piece first = session->first;
    CHECK(first.buffer);
    session->first.buffer = NULL;
    connection_send(server, &first, 1);
    return first.size;
}

// `bytes` has the start of the ErrorResponse. If its SQLSTATE comes later, the record lacks a
// detail.
static void record_refusal(const struct server *server, struct span bytes)
{
    static const struct {
        const char *field, *detail;
        bool is_clients;
    } codes[] = {
        {"C28P01", "wrong password", true},
        {"C3D000", "no such database", true},
        {"C28000", "the role or pg_hba.conf does not allow the login", false},
        {"C53300", "too many connections", false},
        {"C55000", "the database does not allow connections", false},
        {"C57P03", "the server is starting or stopping", false},
    };
    struct failure failure = {.ending = {.cause = CAUSE_LOGIN, .phase = PHASE_HANDSHAKE},
                              .backend = server->backend->config->name,
                              .server = server->config->name};
    for (size_t i = 0; !failure.ending.detail && i < COUNT_OF(codes); i++) {
        if (!memmem(bytes.data, bytes.size, codes[i].field, strlen(codes[i].field) + 1))
            continue;
        failure.ending.detail = codes[i].detail;
        failure.ending.cause = codes[i].is_clients ? CAUSE_NONE : CAUSE_LOGIN;
        failure.refusal = codes[i].is_clients ? REFUSAL_UNAUTHENTICATED : REFUSAL_NONE;
    }
    const struct stream_counters *counters = server->backend->counters;
    stats_add(&counters->server_logins[server->slot].refused, 1);
    stats_add(&counters->causes[CAUSE_LOGIN], failure.ending.cause == CAUSE_LOGIN);
    recent_add_failure(counters->recent, &failure, clock_monotonic_ns());
}

static bool inspect(struct tunnel_session *tunnel, const struct server *server, struct piece *piece)
{
    struct postgres_session *session = (struct postgres_session *)tunnel;
    struct postgres_login *login = &session->login;
    // Only a server with TLS offers channel binding. Its offer is one record, so it arrives whole.
    if (!tunnel->client_has_tls && login->header_size == 0)
        piece->size = postgres_remove_channel_binding(piece->buffer->data + piece->at, piece->size);
    postgres_login_read(login, piece_span(piece));
    if (login->is_refused)
        record_refusal(server, piece_span(piece));
    else if (login->is_over)
        stats_add(&server->backend->counters->server_logins[server->slot].accepted, 1);
    if (login->is_over && login->key_size > 0) {
        memcpy(session->server_id.backend, server->backend->config->name, CONFIG_NAME_SIZE);
        session->server_id.address = server->address;
        cancel_keys_add(&session->key, span_of(login->key, login->key_size), &session->server_id);
    }
    return !login->is_over;
}

struct server *postgres_find_server(const struct backend_set *set, struct span key)
{
    struct postgres_server_id id;
    if (!cancel_keys_find(key, &id, sizeof(id)))
        return NULL;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct backend *backend = set->backends[i].current;
        if (strcmp(backend->config->name, id.backend) != 0)
            continue;
        for (uint32_t j = 0; j < backend->server_count; j++) {
            const struct transport_address *address = &backend->servers[j].address;
            if (span_equal(span_of(&address->socket, address->size),
                           span_of(&id.address.socket, id.address.size)))
                return &backend->servers[j];
        }
    }
    return NULL;
}

static struct postgres_error error_of(enum refusal refusal)
{
    switch (refusal) {
    case REFUSAL_NO_ROUTE:
        return (struct postgres_error){"08004", "no route matches this session"};
    case REFUSAL_DENIED:
        return (struct postgres_error){"28000", "a route denies this session"};
    case REFUSAL_POSTGRES_PLAIN:
        return (struct postgres_error){"28000", "this listener requires TLS"};
    case REFUSAL_HEAD_LATE:
        return (struct postgres_error){"08P01", "start-up message not received in time"};
    case REFUSAL_RATE_LIMITED:
    case REFUSAL_SERVERS_FULL:
    case REFUSAL_WAITED_LONG:
    case REFUSAL_NO_MEMORY:
        return (struct postgres_error){"53300", refusal_help(refusal)}; // too_many_connections
    default:
        return (struct postgres_error){"57P03", refusal_help(refusal)}; // cannot_connect_now
    }
}

void postgres_refuse(struct scratch *scratch, struct connection *client, enum refusal refusal,
                     const struct postgres_error *error)
{
    const struct postgres_error own = error_of(refusal);
    uint8_t bytes[POSTGRES_ERROR_SIZE];
    struct piece piece;
    bool written = scratch_copy(
        scratch, span_of(bytes, postgres_error_write(error ? error : &own, bytes)), &piece);
    if (written)
        connection_send(client, &piece, 1);
    connection_close(client, !written);
}

static void refuse(const struct tunnel_session *tunnel, struct scratch *scratch,
                   struct connection *client, enum refusal refusal)
{
    if (((const struct postgres_session *)tunnel)->is_cancel)
        connection_close(client, true);
    else
        postgres_refuse(scratch, client, refusal, NULL);
}

static const struct tunnel_session_ops ops = {
    .request_tls = request_tls,
    .send_first = send_first,
    .inspect = inspect,
    .refuse = refuse,
    .destroy = destroy,
};

struct postgres_session *postgres_session_create(const struct postgres_names *names,
                                                 struct piece first, struct buffers *buffers)
{
    struct postgres_session *session = calloc(1, sizeof(*session));
    if (!session)
        return NULL;
    session->names = *names;
    session->tunnel =
        (struct tunnel_session){.ops = &ops, .names = postgres_login_names(&session->names)};
    session->first = first;
    piece_keep(buffers, &session->first);
    return session;
}
