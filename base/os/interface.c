#include "base/os/interface.h"

#include <net/if.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

bool interface_address(const struct ifaddrs *entry, struct ip_address *address)
{
    int family = entry->ifa_addr ? entry->ifa_addr->sa_family : AF_UNSPEC;
    if (family != AF_INET && family != AF_INET6)
        return false;
    *address = ip_from_socket(entry->ifa_addr);
    return true;
}

bool interface_any_in(const struct ifaddrs *entries, const struct ip_prefix *prefix)
{
    for (const struct ifaddrs *entry = entries; entry; entry = entry->ifa_next) {
        struct ip_address address;
        if (interface_address(entry, &address) && ip_prefix_contains(prefix, &address))
            return true;
    }
    return false;
}

bool interface_has_link(const char *name)
{
    struct ifreq request = {.ifr_flags = 0};
    (void)snprintf(request.ifr_name, sizeof(request.ifr_name), "%s", name);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) // a shortage of descriptors says nothing about the link
        return true;
    bool has_link = ioctl(fd, SIOCGIFFLAGS, &request) == 0 && (request.ifr_flags & IFF_RUNNING);
    close(fd);
    return has_link;
}
