#include "base/transport/socket/unframed.h"

#include "base/transport/socket/socket_priv.h"
#include "base/transport/tls/tls_connection_priv.h"

// Many TLS clients accept a FIN without close_notify, so they need the reset too.
void connection_mark_unframed(struct connection *connection)
{
    if (connection->ops == &tls_ops)
        connection = ((struct tls_connection *)connection)->below;
    if (connection->ops == &socket_ops)
        socket_set_reset(socket_of(connection), true);
}
