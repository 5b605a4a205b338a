#include "base/transport/fault.h"

#include <errno.h>
#include <unistd.h>

#include "base/transport/transport.h"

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
