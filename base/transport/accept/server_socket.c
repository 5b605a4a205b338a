#include "base/transport/accept/server_socket.h"

#include <errno.h>
#include <unistd.h>

int server_socket_create(struct transport_address *address, int type)
{
    type |= SOCK_NONBLOCK | SOCK_CLOEXEC;
    int fd = socket(address->socket.any.sa_family, type, 0);
    if (address->socket.any.sa_family != AF_INET6 ||
        !IN6_IS_ADDR_UNSPECIFIED(&address->socket.v6.sin6_addr))
        return fd;
    // No other error may fall back, or a brief shortage would shut out IPv6 clients.
    if (fd < 0 && errno == EAFNOSUPPORT) {
        const struct ip_address any = ip_from_v4(&(uint32_t){INADDR_ANY});
        *address = transport_address_of(&any, ntohs(address->socket.v6.sin6_port));
        return socket(AF_INET, type, 0);
    }
    if (fd < 0 || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int)) == 0)
        return fd;
    close(fd);
    return -1;
}
