// Multicast reception. Every device is asked for all multicast. The host of an untrusted virtual
// function confirms that request and ignores it, so a virtual function also gets a list of groups.
#include <rte_errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "dataplane/packet/port/port_priv.h"

// RFC 4861 section 7.2.1: solicitations come to a multicast group. Virtual devices have no filter
// to open and say so. A bond opens that of the member which carries, and not always of the next.
void port_multicast_start(struct port *port)
{
    port->multicast.count = 0; // so the next list counts as a change
    int result = rte_eth_allmulticast_enable(port->id);
    for (uint32_t i = 0; i < port->member_count && (result == 0 || result == -ENOTSUP); i++)
        result = rte_eth_allmulticast_enable(port->members[i]);
    if (result < 0 && result != -ENOTSUP)
        log_warning("cannot enable multicast reception: IPv6 neighbour discovery may fail",
                    LOG_STRING("port", port->name), LOG_STRING("why", rte_strerror(-result)));
}

void port_multicast_add(struct port_multicast *list, struct rte_ether_addr group)
{
    if (list->count == COUNT_OF(list->groups))
        return;
    for (uint32_t i = 0; i < list->count; i++) {
        if (rte_is_same_ether_addr(&list->groups[i], &group))
            return;
    }
    list->groups[list->count++] = group;
}

// A line has the interface's index and name, two counts, and the address as 12 hexadecimal digits.
void port_multicast_add_punt(struct port_multicast *list, const struct port *port)
{
    static struct log_limit limit = LOG_LIMIT(1, 3600ull * NANOSECONDS_PER_SECOND);
    if (!port->punts)
        return;
    FILE *file = fopen("/proc/self/net/dev_mcast", "re");
    if (!file) {
        log_limited(&limit, LOG_WARNING,
                    "cannot read the kernel's multicast groups from /proc/self/net/dev_mcast",
                    LOG_STRING("port", port->name), LOG_STRING("why", strerror(errno)));
        return;
    }
    char index[16], address[72];
    while (fscanf(file, "%15s %*s %*s %*s %71s", index, address) == 2) {
        if (strtoul(index, NULL, 10) != port->punt_interface)
            continue;
        rte_be64_t bytes = rte_cpu_to_be_64(strtoull(address, NULL, 16) << 16);
        struct rte_ether_addr group;
        memcpy(&group, &bytes, sizeof(group));
        if (rte_is_multicast_ether_addr(&group) && !rte_is_broadcast_ether_addr(&group))
            port_multicast_add(list, group);
    }
    fclose(file);
}

// Sets as many of the first `count` groups as the device accepts, and returns their number. The
// host does not reveal its limit. It refuses a longer list as a whole, and the previous list stays.
static uint32_t set_longest_prefix(uint16_t id, struct rte_ether_addr *groups, uint32_t count)
{
    uint32_t accepted = 0, refused = count + 1;
    for (uint32_t tried = count; tried > accepted; tried = (accepted + refused) / 2) {
        if (rte_eth_dev_set_mc_addr_list(id, groups, tried) == 0)
            accepted = tried;
        else
            refused = tried;
    }
    return accepted;
}

static void set_on_device(struct port *port, uint16_t id)
{
    struct port_multicast *list = &port->multicast;
    uint32_t max = port_driver_multicast_max(id);
    if (max == 0)
        return;
    uint32_t accepted = set_longest_prefix(id, list->groups, RTE_MIN(list->count, max));
    if (accepted == list->count)
        return;
    char missing[RTE_ETHER_ADDR_FMT_SIZE];
    rte_ether_format_addr(missing, sizeof(missing), &list->groups[accepted]);
    log_warning("multicast filter full: an untrusted virtual function misses some groups, such as "
                "those for IPv6 neighbour discovery",
                LOG_STRING("port", port->name), LOG_UINT("registered", accepted),
                LOG_STRING("first_missing", missing), LOG_STRING("remedy", PORT_TRUST_REMEDY));
}

void port_multicast_set(struct port *port, const struct port_multicast *list)
{
    // iavf empties its filter for a moment at each call, and refuses every call before a reset.
    bool same = list->count == port->multicast.count &&
                memcmp(list->groups, port->multicast.groups, list->count * RTE_ETHER_ADDR_LEN) == 0;
    if (same || port_reset_requested(port))
        return;
    port->multicast = *list;
    for (uint32_t i = 0; i < port_device_count(port); i++) {
        if (!(port->reset_devices >> i & 1))
            set_on_device(port, port_device_id(port, i));
    }
}
