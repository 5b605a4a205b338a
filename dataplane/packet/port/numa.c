// Which NUMA node a device is on. DPDK knows it of its own drivers' devices only.
#include <net/if.h>

#include "base/os/host.h"
#include "dataplane/packet/port/port_priv.h"

int port_numa_node(const struct port *port)
{
    // A bond is where its first member is: DPDK gives one without a node the first.
    uint16_t id = port->member_count > 0 ? port->members[0] : port->id;
    if (port->carrier)
        return port_numa_node(port->carrier);
    int node = rte_eth_dev_socket_id(id);
    char name[IF_NAMESIZE];
    if (node >= 0)
        return node;
    if (port->kernel_interface == 0 || !if_indextoname(port->kernel_interface, name))
        return -1;
    return (int)host_read_number("", "/sys/class/net/%s/device/numa_node", name);
}
