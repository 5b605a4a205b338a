// Reads and finds the peer addresses for the set-up commands.
#include "controlplane/cli/commands/cluster/setup_priv.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/file.h"
#include "base/os/interface.h"
#include "controlplane/cli/view/table.h"
#include "controlplane/cluster/peers.h"

#define PEER_PORT      9601
#define CANDIDATES_MAX 16

static bool parse(const char *text, struct peer_address *parsed)
{
    parsed->port = PEER_PORT;
    bool is_valid = ip_parse(text, &parsed->address) == ERROR_NONE ||
                    peer_address_parse(text, parsed) == ERROR_NONE;
    if (is_valid && ip_is_unicast(&parsed->address))
        return true;
    fputs("weirctl: `", stderr);
    table_clean(text, stderr);
    fprintf(stderr, "` is not %s\n  examples: 192.0.2.1, 192.0.2.1:9601, [2001:db8::1]:9601\n",
            is_valid ? "an address that other machines can reach" : "an IP address");
    return false;
}

bool setup_parse_address(const char *text, char address[static ROSTER_ADDRESS_SIZE])
{
    struct peer_address parsed;
    if (!parse(text, &parsed))
        return false;
    ip_port_format(&parsed.address, parsed.port, address);
    return true;
}

bool setup_parse_own_address(const char *text, char address[static ROSTER_ADDRESS_SIZE])
{
    struct peer_address parsed;
    if (!parse(text, &parsed))
        return false;
    ip_port_format(&parsed.address, parsed.port, address);
    struct transport_address own = transport_address_of(&parsed.address, 0);
    int fd = socket(own.socket.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_own = fd >= 0 && bind(fd, &own.socket.any, own.size) == 0;
    if (!is_own)
        fprintf(stderr, "weirctl: %s is not an address of this machine\n  see: ip address\n", text);
    fd_close(&fd);
    return is_own;
}

// Lists the addresses of one family at which other machines may reach this one.
static size_t list_candidates(const struct ifaddrs *all, int family,
                              struct ip_address found[static CANDIDATES_MAX])
{
    size_t count = 0;
    for (const struct ifaddrs *each = all; each && count < CANDIDATES_MAX; each = each->ifa_next) {
        if (!interface_address(each, &found[count]) || each->ifa_addr->sa_family != family ||
            (each->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP)
            continue;
        count += ip_is_unicast(&found[count]) && !ip_is_link_local(&found[count]);
    }
    return count;
}

bool setup_find_only_address(char address[static ROSTER_ADDRESS_SIZE])
{
    struct ifaddrs *all;
    struct ip_address found[CANDIDATES_MAX];
    size_t count = 0;
    if (getifaddrs(&all) == 0) {
        count = list_candidates(all, AF_INET, found);
        if (count == 0)
            count = list_candidates(all, AF_INET6, found);
        freeifaddrs(all);
    }
    if (count == 1) {
        ip_port_format(&found[0], PEER_PORT, address);
        return true;
    }
    fputs(count ? "weirctl: this machine has several addresses; name the one at which the other "
                  "nodes reach it:\n"
                : "weirctl: this machine has no address that other nodes can reach\n"
                  "  see: ip address\n",
          stderr);
    char text[IP_TEXT_SIZE];
    for (size_t i = 0; i < count; i++)
        fprintf(stderr, "  weirctl cluster init %s\n", ip_format(&found[i], text));
    return false;
}

bool setup_find_address_towards(const char *peer, char address[static ROSTER_ADDRESS_SIZE])
{
    struct peer_address parsed;
    CHECK(peer_address_parse(peer, &parsed) == ERROR_NONE);
    struct transport_address remote = transport_address_of(&parsed.address, parsed.port);
    struct transport_address own = remote;
    // Connecting a UDP socket looks up the route and sends nothing.
    int fd = socket(remote.socket.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool has_route = fd >= 0 && connect(fd, &remote.socket.any, remote.size) == 0 &&
                     getsockname(fd, &own.socket.any, &own.size) == 0;
    if (has_route) {
        struct ip_address ip = ip_from_socket(&own.socket.any);
        ip_port_format(&ip, PEER_PORT, address);
    } else {
        fprintf(stderr, "weirctl: cannot reach %s: %s\n  check the address, and see: ip route\n",
                peer, strerror(errno));
    }
    fd_close(&fd);
    return has_route;
}
