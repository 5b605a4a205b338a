// Bonding devices and the devices that they are made of.
#include <string.h>

#include "base/bytes/text.h"
#include "base/config/validate/validate_priv.h"

// DPDK's 802.3ad has to be polled every 100 ms.
#define LACP_SLEEP_NS_MAX 50000000

static const char bonding[] = "net_bonding";

static bool is_bonding(const char *device)
{
    if (!string_starts_with(device, bonding))
        return false;
    const char *number = device + strlen(bonding);
    size_t digits = strspn(number, "0123456789");
    return digits > 0 && digits <= 3 && number[digits] == '\0';
}

// `first`: no earlier port has its device.
static void check_bond(struct reader *reader, const struct config_port *port, bool first)
{
    const struct tree_node *device = validate_node_of(reader, &port->device, port);
    bool bonds = string_starts_with(port->device, bonding), made = port->bond.member_count > 0;
    const struct tree_node *node =
        validate_node_of(reader, made ? &port->bond.members[0] : NULL, port);
    if (bonds && !is_bonding(port->device))
        complain(reader, device,
                 "invalid bonding device\nwrite net_bonding0, net_bonding1, ... and list its "
                 "members in `bond`");
    else if (bonds && first && !made && !validate_is_bad(reader, &port->bond.members))
        complain(reader, device,
                 "the bonding device has no members\nadd `bond: {members: [...]}` to the port");
    else if (made && !bonds)
        complain(reader, node,
                 "`bond` needs a bonding device\nwrite `device: net_bonding0` (1, 2, ...) and list "
                 "the devices in `members`");
    else if (made && !first)
        complain(reader, node,
                 "the bond is already defined\nonly the first port of a bonding device has `bond`; "
                 "remove this one");
    else if (port->bond.member_count == 1)
        complain(reader, node,
                 "the bond has only one member\nadd another to `members`, or use it as the port's "
                 "`device` and remove `bond`");
}

static void check_lacp(struct reader *reader, const struct config_port *port)
{
    const struct config_node *node = &reader->config->node;
    if (port->bond.member_count == 0 || port->bond.mode != CONFIG_BOND_LACP ||
        node->poll != CONFIG_POLL_ADAPTIVE || node->sleep_max_ns <= LACP_SLEEP_NS_MAX ||
        validate_is_bad(reader, &node->sleep_max_ns))
        return;
    complain(reader, validate_node_of(reader, &node->sleep_max_ns, node),
             "too long for the LACP bond of port %s, which must be polled every 100 ms\nlower it "
             "to 50ms or less, or use `poll: busy`",
             port->name);
}

// The vector receive functions of NIC drivers round a burst down to a multiple of 4 or 8.
static void check_burst_size(struct reader *reader, const struct config_port *port)
{
    const struct config_node *node = &reader->config->node;
    if (node->burst_size % 8 == 0 || validate_is_bad(reader, &node->burst_size) ||
        (string_starts_with(port->device, "net_") && port->bond.member_count == 0))
        return;
    complain(reader, validate_node_of(reader, &node->burst_size, node),
             "the driver of port %s may receive nothing with this size\nuse 8, 16, 24 or 32",
             port->name);
}

// A bond has to know when a member's link goes.
static void check_member(struct reader *reader, const char *device, const struct tree_node *node)
{
    if (string_starts_with(device, bonding))
        complain(reader, node, "a bond cannot be a member of a bond\nlist the physical devices");
    else if (string_starts_with(device, "net_af_xdp") ||
             string_starts_with(device, "net_af_packet") ||
             string_starts_with(device, "eth_af_packet"))
        complain(reader, node,
                 "this driver does not report link failures to a bond\ncreate the bond in the "
                 "kernel and name it in `iface=`, or use DPDK's native drivers (a PCI address)");
}

static struct named named_device(struct reader *reader, const char *device,
                                 const struct tree_node *node)
{
    char *name = arena_take(reader->scratch, VALIDATE_DEVICE_SIZE);
    validate_device_name(device, name);
    return (struct named){name, VALIDATE_DEVICE_SIZE, node};
}

static bool is_first(struct reader *reader, uint32_t index)
{
    const struct config_port *ports = reader->config->ports;
    for (uint32_t i = 0; i < index; i++) {
        if (!validate_is_bad(reader, &ports[i].device) &&
            validate_same_device(ports[i].device, ports[index].device))
            return false;
    }
    return true;
}

void validate_bonds(struct reader *reader)
{
    const struct config *config = reader->config;
    struct named *devices = arena_take(reader->scratch, CONFIG_PORTS_MAX * (1 + CONFIG_BOND_MAX) *
                                                            sizeof(struct named));
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->port_count; i++) {
        const struct config_port *port = &config->ports[i];
        if (validate_is_bad(reader, &port->device))
            continue;
        bool first = is_first(reader, i);
        check_bond(reader, port, first);
        check_lacp(reader, port);
        check_burst_size(reader, port);
        if (first)
            devices[count++] =
                named_device(reader, port->device, validate_node_of(reader, &port->device, port));
    }
    for (uint32_t i = 0; i < config->port_count; i++) {
        const struct config_bond *bond = &config->ports[i].bond;
        for (uint32_t j = 0; j < bond->member_count; j++) {
            const struct tree_node *node = validate_node_of(reader, &bond->members[j], bond);
            if (validate_is_bad(reader, &bond->members[j]))
                continue;
            check_member(reader, bond->members[j], node);
            devices[count++] = named_device(reader, bond->members[j], node);
        }
    }
    validate_refuse_twice(reader, devices, count, "duplicate device",
                          "a device can belong to only one port or bond");
}
