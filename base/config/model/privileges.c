#include "base/config/model/privileges.h"

#include "base/bytes/text.h"
#include "base/os/host.h"

bool config_same_user(const struct config *a, const struct config *b)
{
    return string_equal(a->node.user, b->node.user) && string_equal(a->node.group, b->node.group);
}

bool config_bond_needs_raw_sockets(const struct config *config, const char *root)
{
    for (uint32_t p = 0; p < config->port_count; p++) {
        for (uint32_t i = 0; i < config->ports[p].bond.member_count; i++) {
            char address[HOST_PCI_ADDRESS_SIZE];
            struct host_pci pci;
            if (host_pci_address(config->ports[p].bond.members[i], address) &&
                host_pci_read(root, address, &pci) && strncmp(pci.driver, "mlx", 3) == 0)
                return true;
        }
    }
    return false;
}
