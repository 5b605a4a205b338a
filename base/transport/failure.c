// Collects from the layers of a connection why it has failed.
#include <string.h>

#include "base/transport/socket/socket_priv.h"
#include "base/transport/tls/tls_connection_priv.h"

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
