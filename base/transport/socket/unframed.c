#include "base/transport/socket/unframed.h"

#include "base/transport/socket/socket_priv.h"

// Many TLS clients accept a FIN without close_notify, so they need the reset too.
void connection_mark_unframed(struct connection *connection)
{
    struct socket_connection *self = socket_find(connection);
    if (self)
        socket_set_reset(self, true);
}
