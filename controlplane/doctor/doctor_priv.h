// The facts that the checks work on, and how a check reports.
#pragma once

#include <net/if.h>
#include <netinet/in.h>

#include "base/config/device.h"
#include "base/config/model/packet_memory.h"
#include "base/config/model/stream_cores.h"
#include "base/os/host.h"
#include "base/transport/tls/tls.h"
#include "controlplane/doctor/doctor.h"

#define DATAPLANE_COMM "weir-dataplane"

#define FACT_NODES_MAX    64
#define FACT_NICS_MAX     (CONFIG_PORTS_MAX * CONFIG_BOND_MAX)
#define FACT_BLOCKERS_MAX 8
#define FACT_TEXT_SIZE    256

// A device of a port: a PCI device, or a kernel interface under AF_XDP or AF_PACKET.
struct fact_nic {
    const char *port; // borrowed
    bool is_pci, exists;
    struct host_pci pci; // of a kernel interface, only `interface` and `numa_node` are set
    char bind_command[HOST_COMMAND_SIZE];
    struct config_host_address own; // an address that depends on the PCI device, or empty
    error_buffer refusal;           // why the data plane would not take the interface, or empty
    bool has_verbs;                 // the RDMA device that the mlx drivers of DPDK open
    bool translates_dma;            // its IOMMU domain is not a passthrough domain
    pid_t holder;                   // another process that has its vfio group open, or 0
    struct host_pci blockers[FACT_BLOCKERS_MAX];
    size_t blocker_count;
};

struct fact_node {
    cpu_set_t cpus;
};

struct fact_cpu {
    cpu_set_t siblings; // the other hardware threads of its core
    char governor[32];  // empty: no cpufreq driver
};

struct fact_disk {
    char name[HOST_NAME_SIZE]; // empty: no block device was found
    int error;                 // errno of looking at the path, or 0
    bool in_memory, no_barriers;
    bool write_back, fua; // as the block layer treats it
    bool drive_caches;    // as the drive reports it
    char queue[FACT_TEXT_SIZE];
};

struct fact_certificate {
    const char *name; // in `certificates`, or NULL; borrowed
    char *path;       // owned
    bool of_controlplane;
    enum config_file_dates kind;
    bool is_acme;
    bool denied;       // this user may not read it
    const char *fault; // why it cannot be read, or NULL; static
    struct tls_validity validity;
};

// A TCP address of a listener or of the log, or the UDP address of a listener's HTTP/3.
struct fact_listener {
    const char *name;                      // NULL: the log; borrowed
    const struct config_endpoint *address; // borrowed
    bool is_udp;
    bool is_missing; // the machine does not have the address
    bool is_bound;   // some socket listens at an overlapping address
    pid_t holder;    // a process with such a socket that is not the data plane, or 0
    char holder_name[32];
};

enum fact_firmware {
    FIRMWARE_NO_IOMMU,
    FIRMWARE_INTEL_IOMMU,
    FIRMWARE_AMD_IOMMU
};

struct facts {
    const struct doctor_subject *subject;
    const struct config *config;
    bool is_virtual;
    enum fact_firmware firmware;
    char kernel[HOST_NAME_SIZE];

    cpu_set_t online, isolated;
    cpu_set_t packet_cpus, stream_cpus; // the workers' CPUs that are online
    uint32_t stream_workers;
    struct fact_cpu cpus[CPU_SETSIZE]; // only those of workers are set
    struct fact_node nodes[FACT_NODES_MAX];
    uint32_t node_count; // nodes that have CPUs

    struct packet_memory memory;
    uint64_t available_bytes; // of ordinary memory

    struct fact_nic nics[FACT_NICS_MAX];
    uint32_t nic_count, pci_count;
    char network_devices[FACT_TEXT_SIZE]; // the machine's PCI NICs, for a message

    pid_t pid;                     // of the data plane, if it is visible in /proc; else 0
    uint64_t held_bytes;           // huge pages that it has mapped
    uint64_t file_limit;           // its hard limit, else the unit's; 0: unknown
    uint64_t container_file_limit; // the hard limit of systemd in a container; else 0
    int64_t nr_open;               // fs.nr_open, or -1
    int64_t uring_sysctl;          // kernel.io_uring_disabled, or -1
    bool has_seccomp;              // this process runs under a seccomp filter

    struct fact_disk log_disk;
    struct fact_certificate *certificates; // owned
    size_t certificate_count;
    struct fact_listener *listeners; // owned
    size_t listener_count;
};

struct facts *facts_create(const struct doctor_subject *subject);
void facts_destroy(struct facts *facts);
void facts_gather_service(struct facts *facts);
void facts_gather_listeners(struct facts *facts);

// Adds a finding. The next two add to the latest finding: what to change, and a command for a root
// shell that makes the change.
__attribute__((format(printf, 4, 5))) void report_add(struct doctor_report *report,
                                                      const char *check,
                                                      enum doctor_severity severity,
                                                      const char *message, ...);
__attribute__((format(printf, 2, 3))) void report_remedy(struct doctor_report *report,
                                                         const char *remedy, ...);
__attribute__((format(printf, 2, 3))) void report_command(struct doctor_report *report,
                                                          const char *command, ...);

void check_arp(const struct facts *facts, struct doctor_report *report);
void check_bird(const struct facts *facts, struct doctor_report *report);
void check_keepalived(const struct facts *facts, struct doctor_report *report);
void check_privileges(const struct facts *facts, struct doctor_report *report);
void check_huge_pages(const struct facts *facts, struct doctor_report *report);
void check_iommu(const struct facts *facts, struct doctor_report *report);
void check_drivers(const struct facts *facts, struct doctor_report *report);
void check_cores(const struct facts *facts, struct doctor_report *report);
void check_limits(const struct facts *facts, struct doctor_report *report);
void check_numa(const struct facts *facts, struct doctor_report *report);
void check_isolation(const struct facts *facts, struct doctor_report *report);
void check_governor(const struct facts *facts, struct doctor_report *report);
void check_forwarding(const struct facts *facts, struct doctor_report *report);
void check_file_limit(const struct facts *facts, struct doctor_report *report);
void check_io_uring(const struct facts *facts, struct doctor_report *report);
void check_write_cache(const struct facts *facts, struct doctor_report *report);
void check_files(const struct facts *facts, struct doctor_report *report);
void check_certificates(const struct facts *facts, struct doctor_report *report);
void check_listeners(const struct facts *facts, struct doctor_report *report);
void check_health(const struct facts *facts, struct doctor_report *report);

// Sets `rest` to the CPUs of `all` that are not in `some`, and returns their number.
static inline int cpus_without(cpu_set_t *rest, const cpu_set_t *all, const cpu_set_t *some)
{
    cpu_set_t different;
    CPU_XOR(&different, all, some);
    CPU_AND(rest, &different, all);
    return CPU_COUNT(rest);
}

// Formats a set of CPUs into a buffer that lives as long as the enclosing block.
#define CPUS_TEXT(cpus) host_cpus_text(cpus, (char[HOST_CPUS_TEXT_SIZE]){0})
