#include "base/transport/fault.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/transport/socket/socket_priv.h"
#include "base/transport/tls/tls_connection_priv.h"

enum connection_fault connection_fault_of(int error)
{
    switch (error) {
    case ECONNREFUSED:
    case EAGAIN: // the listen queue of a Unix socket is full
    case ENOENT: // its path does not exist
        return CONNECTION_REFUSED;
    case ECONNRESET:
    case ECONNABORTED:
    case ENOTCONN:
    case EPIPE:
        return CONNECTION_RESET;
    case EADDRNOTAVAIL:
    case EADDRINUSE:
        return CONNECTION_NO_PORTS;
    case EMFILE:
    case ENFILE:
        return CONNECTION_NO_DESCRIPTORS;
    case ENOBUFS:
    case ENOMEM:
        return CONNECTION_NO_RESOURCES;
    default:
        return CONNECTION_UNREACHABLE;
    }
}

struct connection_failure connection_failure_of(const struct connection *connection,
                                                enum connection_fault fault)
{
    struct connection_failure failure = {.fault = fault};
    const struct tls_connection *tls =
        connection->ops == &tls_ops ? (const void *)connection : NULL;
    const struct connection *plain = tls ? tls->below : connection;
    if (!plain || plain->ops != &socket_ops)
        return failure;
    const struct socket_connection *socket = (const void *)plain;
    if (socket->error)
        failure.detail = strerrorname_np(socket->error);
    if (!tls)
        return failure;
    failure.in_handshake =
        !tls->stands && (fault == CONNECTION_RESET || fault == CONNECTION_BROKEN);
    failure.refused_certificate = SSL_get_verify_result(tls->ssl) != X509_V_OK && !tls->stands;
    if (tls->reason)
        failure.detail = tls->reason;
    else if (failure.in_handshake && fault == CONNECTION_RESET)
        failure.detail = "connection closed";
    return failure;
}

// A UDP socket gets that error only if there is no address. Connecting it sends nothing.
bool transport_lacks_source(const struct transport_address *peer)
{
    int fd = socket(peer->socket.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool lacks = connect(fd, &peer->socket.any, peer->size) != 0 && errno == EADDRNOTAVAIL;
    close(fd);
    return lacks;
}

bool connection_is_connecting(struct connection *connection)
{
    return socket_below(connection)->stage == STAGE_CONNECTING;
}
