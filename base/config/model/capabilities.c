#include "base/config/model/capabilities.h"

#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes/text.h"
#include "base/config/model/packet_memory.h"
#include "base/os/host.h"

#define BIT(name) (1ULL << CAP_##name)

#define AF_PACKET_RING_BYTES (2U << 20)

static const char *const known[CAP_SYS_ADMIN + 1] = {
    [CAP_NET_ADMIN] = "CAP_NET_ADMIN", [CAP_NET_RAW] = "CAP_NET_RAW",
    [CAP_IPC_LOCK] = "CAP_IPC_LOCK",   [CAP_SYS_RAWIO] = "CAP_SYS_RAWIO",
    [CAP_SYS_ADMIN] = "CAP_SYS_ADMIN",
};

struct capabilities capabilities_read(const char *root, const char *set)
{
    struct capabilities own = {.memlock_bytes = UINT64_MAX};
    char text[128];
    if (host_read_field(root, set, text, sizeof(text), "/proc/self/status"))
        own.lacking = ~strtoull(text, NULL, 16);
    if (host_read_field(root, "Max locked memory", text, sizeof(text), "/proc/self/limits") &&
        !string_starts_with(text, "unlimited"))
        own.memlock_bytes = strtoull(text, NULL, 10);
    // These count only in the initial user namespace, which maps all users.
    if (host_read_line(root, text, sizeof(text), "/proc/self/uid_map") &&
        !strstr(text, "4294967295"))
        own.lacking |= BIT(IPC_LOCK) | BIT(SYS_RAWIO) | BIT(SYS_ADMIN);
    return own;
}

uint64_t capabilities_not_named(const char *line)
{
    uint64_t lacking = 0;
    for (int i = 0; i <= CAP_SYS_ADMIN; i++) {
        const char *found = known[i] ? strcasestr(line, known[i]) : line;
        if (!found || found > strchrnul(line, '\n'))
            lacking |= 1ULL << i;
    }
    return lacking;
}

// `locks_pools` is CAP_IPC_LOCK's bit, or 0 if the limit of locked memory is high enough.
static uint64_t device_needs(const char *device, const char *root, struct capabilities own,
                             uint64_t locks_pools)
{
    const uint64_t network = BIT(NET_ADMIN) | BIT(NET_RAW);
    char address[HOST_PCI_ADDRESS_SIZE];
    struct host_pci pci;
    if (string_starts_with(device, "net_af_xdp")) // CAP_BPF is not enough for libxdp
        return network | locks_pools | BIT(SYS_ADMIN);
    if (string_starts_with(device, "net_af_packet"))
        return network | (own.memlock_bytes < AF_PACKET_RING_BYTES ? BIT(IPC_LOCK) : 0);
    if (string_starts_with(device, "net_tap"))
        return BIT(NET_ADMIN);
    if (string_starts_with(device, "net_pcap") && strstr(device, "iface"))
        return BIT(NET_RAW);
    if (!host_pci_address(device, address) || !host_pci_read(root, address, &pci))
        return 0;
    if (pci.bifurcated)
        return network | locks_pools;
    if (pci.has_iommu && !strstr(pci.driver, "uio"))
        return locks_pools;
    // Physical addresses, and vfio's no-IOMMU mode.
    return BIT(SYS_ADMIN) | (strstr(pci.driver, "vfio") ? BIT(SYS_RAWIO) : 0);
}

bool capabilities_missing(const struct config *config, const char *root, struct capabilities own,
                          char names[static CAPABILITIES_TEXT_SIZE])
{
    uint64_t locks_pools =
        own.memlock_bytes < packet_memory_plan(config, root, 0).huge_bytes ? BIT(IPC_LOCK) : 0;
    uint64_t needed = config->bgp.interface[0] || config->vrrp.interface[0] ? BIT(NET_ADMIN) : 0;
    for (uint32_t p = 0; p < config->port_count; p++) {
        const struct config_port *port = &config->ports[p];
        needed |= device_needs(port->device, root, own, locks_pools);
        needed |= port->punt.interface[0] ? BIT(NET_ADMIN) : 0;
        for (uint32_t i = 0; i < port->bond.member_count; i++)
            needed |= device_needs(port->bond.members[i], root, own, locks_pools);
    }
    size_t used = 0;
    for (int i = 0; i <= CAP_SYS_ADMIN; i++) {
        if ((needed & own.lacking) >> i & 1)
            used += (size_t)snprintf(names + used, CAPABILITIES_TEXT_SIZE - used, "%s%s%s",
                                     used ? ", " : "", known[i],
                                     i == CAP_IPC_LOCK ? " (or unlimited locked memory)" : "");
    }
    return used > 0;
}
