// Explains why DPDK cannot use a PCI device, with a remedy that fits the machine.
#include <stdarg.h>
#include <stdio.h>

#include "base/os/host.h"
#include "dataplane/packet/port/port_priv.h"

#define LISTED_MAX 8

__attribute__((format(printf, 2, 3))) static void append(char *why, const char *format, ...)
{
    size_t used = strlen(why);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(why + used, ERRBUF_SIZE - used, format, arguments);
    va_end(arguments);
}

static void list_network_devices(const char *root, char *why)
{
    glob_t found;
    size_t listed = 0;
    host_glob(root, &found, "/sys/bus/pci/devices/*");
    for (size_t i = 0; i < found.gl_pathc && listed <= LISTED_MAX; i++) {
        struct host_pci pci;
        if (!host_pci_read(root, basename(found.gl_pathv[i]), &pci) || !pci.is_network)
            continue;
        const char *note = pci.interface[0] ? pci.interface : pci.driver;
        if (listed == LISTED_MAX)
            append(why, ", and more in /sys/bus/pci/devices");
        else
            append(why, "%s%s (%s)", listed ? ", " : "the network devices are ", pci.address,
                   note[0] ? note : "unbound");
        listed++;
    }
    globfree(&found);
    if (listed == 0)
        append(why, "this machine has no PCI network device; use a kernel interface, as in "
                    "net_af_xdp0,iface=eth1");
}

static void advise_binding(const char *root, const struct host_pci *pci, char *why)
{
    char command[HOST_COMMAND_SIZE];
    append(why, "is bound to %s, but needs %s", pci->driver[0] ? pci->driver : "no driver",
           host_pci_wanted_driver(root, pci));
    if (pci->interface[0])
        append(why, " (the kernel will lose interface %s)", pci->interface);
    append(why, ": %s", host_pci_bind_command(root, pci, command));
}

// Returns true if the process has the device open.
static bool name_holder(const char *root, const struct host_pci *pci, char *why)
{
    pid_t holder = host_pci_holder(root, pci);
    if (holder == 0)
        return false;
    char name[HOST_NAME_SIZE];
    host_read_line(root, name, sizeof(name), "/proc/%d/comm", (int)holder);
    append(why, "is in use by process %d (%s): stop that process, or choose another device",
           (int)holder, name);
    return true;
}

static void explain_driver_error(const struct host_pci *pci, const char *said, char *why)
{
    append(why, "(%s) cannot be opened: %s; ", pci->driver, said[0] ? said : "no error given");
    if (strstr(said, "busy"))
        append(why, "stop the process that uses /dev/vfio/%d", pci->iommu_group);
    else if (strstr(said, "ermission") || strstr(said, "not permitted"))
        append(why, "run as root");
    else if (strstr(said, "DMA") && strstr(said, "No space")) // VFIO allows 65,535 mappings
        append(why, "use huge pages, or run echo 16777216 "
                    ">/sys/module/vfio_iommu_type1/parameters/dma_entry_limit");
    else if (strstr(said, "DMA"))
        append(why, "raise the locked memory limit: ulimit -l unlimited");
    else if (pci->bifurcated)
        append(why,
               "keep it bound to %s, and run apt-get install ibverbs-providers && modprobe -a "
               "ib_uverbs %.4s_ib",
               pci->bifurcated, pci->bifurcated);
    else
        append(why, "set node.log-level to debug for the driver's other messages");
}

static enum error explain_bound(const char *root, const struct host_pci *pci,
                                const struct port_pci_failure *failure, char *why)
{
    struct host_pci blocker;
    char command[HOST_COMMAND_SIZE];
    bool vfio = strcmp(pci->driver, "vfio-pci") == 0;
    if (name_holder(root, pci, why))
        return ERROR_EXISTS;
    if (vfio && host_pci_group_blockers(root, pci, &blocker, 1) > 0)
        append(why,
               "shares IOMMU group %d with %s, which is bound to %s; move the NIC to another "
               "slot or, if the system does not need that device, bind it too: %s",
               pci->iommu_group, blocker.address, blocker.driver,
               host_pci_bind_command(root, &blocker, command));
    else if (!pci->bifurcated && !(vfio && pci->has_iommu) && !failure->huge_pages)
        append(why,
               "has no IOMMU mapping with %s, so it needs huge pages: set node.huge-pages to "
               "on, and Weir prints the command that reserves them",
               pci->driver);
    else if (failure->no_driver)
        append(why,
               "(%04x:%04x) matches no installed DPDK driver: apt-get install "
               "librte-meta-net, or leave the device to the kernel and use net_af_xdp",
               (unsigned)host_read_number(root, "/sys/bus/pci/devices/%s/vendor", pci->address),
               (unsigned)host_read_number(root, "/sys/bus/pci/devices/%s/device", pci->address));
    else
        explain_driver_error(pci, failure->said, why);
    return ERROR_DEVICE;
}

enum error port_pci_explain(const char *root, const char *address,
                            const struct port_pci_failure *failure, char *why)
{
    struct host_pci pci;
    snprintf(why, ERRBUF_SIZE, "PCI device %s ", address);
    bool exists = host_pci_read(root, address, &pci);
    if (!exists || !pci.is_network) {
        append(why, exists ? "is not a network device: " : "not found: ");
        list_network_devices(root, why);
        return ERROR_NOT_FOUND;
    }
    if (pci.bifurcated ? strcmp(pci.driver, pci.bifurcated) == 0 : host_pci_is_userspace(&pci))
        return explain_bound(root, &pci, failure, why);
    advise_binding(root, &pci, why);
    return ERROR_DEVICE;
}

enum error port_pci_check_unused(const char *root, const char *address, char *why)
{
    struct host_pci pci;
    if (!host_pci_read(root, address, &pci) || !strstr(pci.driver, "uio"))
        return ERROR_NONE;
    snprintf(why, ERRBUF_SIZE, "PCI device %s ", address);
    return name_holder(root, &pci, why) ? ERROR_EXISTS : ERROR_NONE;
}
