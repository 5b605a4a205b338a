// What a tunnel does for PostgreSQL before it only relays: it negotiates TLS with the server, sends
// the client's first message, and learns the session's cancel key.
#pragma once

#include "dataplane/stream/proxy/postgres/messages/cancel_keys.h"
#include "dataplane/stream/proxy/postgres/messages/login.h"
#include "dataplane/stream/proxy/protocol.h"

// Names a server for any worker and any generation.
struct postgres_server_id {
    char backend[CONFIG_NAME_SIZE];
    struct transport_address address;
};

struct postgres_session {
    struct tunnel_session tunnel; // first
    struct postgres_names names;
    bool is_cancel;     // set by the creator
    struct piece first; // owned: the client's first message, until it is sent
    struct postgres_login login;
    struct cancel_key key;
    struct postgres_server_id server_id; // constant while `key` is in the table
    struct {
        struct backend_set *set;
        struct server *server;
        struct connection **connection;
        const struct connection_user *user;
        void *context;
    } negotiation; // all borrowed
};

// Takes `first`. Returns NULL, and takes nothing, if out of memory.
struct postgres_session *postgres_session_create(const struct postgres_names *names,
                                                 struct piece first, struct buffers *buffers);

static inline struct login_names postgres_login_names(const struct postgres_names *names)
{
    return (struct login_names){{{ACCESS_USER, names->user},
                                 {ACCESS_DATABASE, names->database},
                                 {ACCESS_APPLICATION, names->application}}};
}

// Returns the server of the session with this cancel key, or NULL.
struct server *postgres_find_server(const struct backend_set *set, struct span key);

// Sends an ErrorResponse, and closes the connection. With a NULL `error`, the refusal gives it.
void postgres_refuse(struct scratch *scratch, struct connection *client, enum refusal refusal,
                     const struct postgres_error *error);

// show_shard.c
void postgres_show_shard(const struct service_context *context, const json_t *arguments,
                         struct ipc_reply *reply);
