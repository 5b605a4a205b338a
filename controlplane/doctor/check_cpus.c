// Checks the workers' CPUs: existence, NUMA node, isolation, frequency governor and hand-offs.

#include "controlplane/doctor/doctor_priv.h"

// Returns true if all cores are online; else reports those that are not.
static bool check_online(const struct facts *facts, const char *key, const uint32_t *cores,
                         uint32_t count, struct doctor_report *report)
{
    cpu_set_t wanted, missing;
    CPU_ZERO(&wanted);
    for (uint32_t i = 0; i < count; i++)
        CPU_SET(cores[i], &wanted);
    if (cpus_without(&missing, &wanted, &facts->online) == 0)
        return true;
    report_add(report, "cores", DOCTOR_ERROR,
               "%s: CPU %s is offline, outside the cpuset or does not exist", key,
               CPUS_TEXT(&missing));
    report_remedy(report, "choose %s from CPUs %s", key, CPUS_TEXT(&facts->online));
    return false;
}

void check_cores(const struct facts *facts, struct doctor_report *report)
{
    const struct config_node *node = &facts->config->node;
    const struct config_stream *stream = &facts->config->stream;
    if (CPU_COUNT(&facts->online) == 0) {
        report_add(report, "cores", DOCTOR_UNCHECKED, "cannot read /sys/devices/system/cpu/online");
        report_remedy(report, "mount sysfs on /sys");
        return;
    }
    bool packet = check_online(facts, "node.cores", node->cores, node->core_count, report);
    if (check_online(facts, "stream.cores", stream->cores, stream->core_count, report) && packet)
        report_add(report, "cores", DOCTOR_OK, "the CPUs of all workers are online");
}

// The check `configuration` reports settings that exceed the memory.
void check_limits(const struct facts *facts, struct doctor_report *report)
{
    uint32_t quota = host_cpu_quota(facts->subject->root);
    uint32_t workers = facts->stream_workers + facts->config->node.core_count;
    uint32_t cpus = (uint32_t)CPU_COUNT(&facts->online);
    bool is_throttled = quota < workers && quota < cpus;
    report_add(report, "limits", is_throttled ? DOCTOR_WARNING : DOCTOR_OK,
               "memory: %u MiB, CPUs: %u, workers: %u",
               (uint32_t)(host_memory_bytes(facts->subject->root) >> 20), MIN(quota, cpus),
               workers);
    if (is_throttled)
        report_remedy(report, "raise the cgroup's CPU quota, which pauses all workers when it is "
                              "used up, or name fewer cores");
}

// Returns true if NICs are on different nodes. Every worker polls every NIC, so no choice of cores
// is local to all of them.
static bool nics_span_nodes(const struct facts *facts, int node)
{
    for (uint32_t i = 0; i < facts->nic_count; i++) {
        if (facts->nics[i].pci.numa_node >= 0 && facts->nics[i].pci.numa_node != node)
            return true;
    }
    return false;
}

void check_numa(const struct facts *facts, struct doctor_report *report)
{
    bool applies = false;
    for (uint32_t i = 0; facts->node_count > 1 && i < facts->nic_count; i++) {
        const struct fact_nic *nic = &facts->nics[i];
        const char *device = nic->is_pci ? nic->pci.address : nic->pci.interface;
        int node = nic->pci.numa_node;
        if (node < 0)
            continue;
        applies = true;
        const cpu_set_t *local = &facts->nodes[node].cpus;
        cpu_set_t remote;
        if (cpus_without(&remote, &facts->packet_cpus, local) == 0) {
            report_add(report, "numa", DOCTOR_OK, "port %s: %s and all workers are on NUMA node %d",
                       nic->port, device, node);
            continue;
        }
        report_add(report, "numa", DOCTOR_WARNING,
                   "port %s: %s is on NUMA node %d, but the worker on CPU %s is not", nic->port,
                   device, node, CPUS_TEXT(&remote));
        if (nics_span_nodes(facts, node) || CPU_COUNT(local) == 0)
            report_remedy(report, "put all NICs in slots of the workers' NUMA node");
        else
            report_remedy(report, "choose node.cores from CPUs %s", CPUS_TEXT(local));
    }
    if (!applies)
        report_add(report, "numa", DOCTOR_SKIPPED, "%s",
                   facts->node_count > 1 ? "no port's NIC belongs to a NUMA node"
                                         : "the machine has one NUMA node");
}

// Returns true if packet workers are meant to have their CPUs to themselves.
static bool wants_dedicated_cpus(const struct facts *facts)
{
    return CPU_COUNT(&facts->packet_cpus) > 0 &&
           (facts->pci_count > 0 || facts->config->node.poll == CONFIG_POLL_BUSY);
}

// Returns true if two workers share a physical core, which is reported.
static bool check_smt(const struct facts *facts, const cpu_set_t *siblings,
                      enum doctor_severity severity, struct doctor_report *report)
{
    cpu_set_t shared;
    CPU_OR(&shared, &facts->packet_cpus, &facts->stream_cpus);
    CPU_AND(&shared, &shared, siblings);
    if (CPU_COUNT(&shared) == 0)
        return false;
    report_add(report, "isolation", severity,
               "the worker on CPU %s shares a physical core with a packet worker (SMT)",
               CPUS_TEXT(&shared));
    report_remedy(report, "use one CPU of each core; `lscpu -e` shows the cores");
    return true;
}

void check_isolation(const struct facts *facts, struct doctor_report *report)
{
    if (!wants_dedicated_cpus(facts)) {
        report_add(report, "isolation", DOCTOR_SKIPPED, "no worker polls a PCI NIC or busy-polls");
        return;
    }
    // An adaptive worker sleeps when idle, and is designed to share its CPU.
    enum doctor_severity severity =
        facts->config->node.poll == CONFIG_POLL_BUSY ? DOCTOR_WARNING : DOCTOR_NOTE;
    cpu_set_t siblings, wanted, open, rest;
    CPU_ZERO(&siblings);
    for (size_t cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET(cpu, &facts->packet_cpus))
            CPU_OR(&siblings, &siblings, &facts->cpus[cpu].siblings);
    }
    bool shares_cores = check_smt(facts, &siblings, severity, report);
    CPU_OR(&wanted, &facts->packet_cpus, &siblings);
    if (cpus_without(&open, &wanted, &facts->isolated) == 0) {
        if (!shares_cores)
            report_add(report, "isolation", DOCTOR_OK, "CPU %s is isolated", CPUS_TEXT(&wanted));
        return;
    }
    bool only_siblings = cpus_without(&rest, &facts->packet_cpus, &facts->isolated) == 0;
    report_add(report, "isolation", severity, "other tasks can run on CPU %s, %s", CPUS_TEXT(&open),
               only_siblings          ? "an SMT sibling of a packet worker"
               : CPU_COUNT(&siblings) ? "used by packet workers or their SMT siblings"
                                      : "used by packet workers");
    CPU_OR(&wanted, &wanted, &facts->isolated);
    if (CPU_ISSET(0, &wanted)) {
        report_remedy(report, "leave CPU 0 and its SMT sibling to the kernel: choose other "
                              "node.cores, and isolate those");
        return;
    }
    const char *list = CPUS_TEXT(&wanted);
    report_remedy(
        report, "put isolcpus=%s nohz_full=%s rcu_nocbs=%s on the kernel command line, and reboot",
        list, list, list);
}

void check_governor(const struct facts *facts, struct doctor_report *report)
{
    cpu_set_t slow, slow_packet;
    CPU_ZERO(&slow);
    const char *governor = NULL;
    bool scales = false;
    for (size_t cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        const char *name = facts->cpus[cpu].governor;
        scales |= name[0] != '\0';
        if (name[0] && strcmp(name, "performance") != 0) {
            CPU_SET(cpu, &slow);
            governor = name;
        }
    }
    if (!governor) {
        report_add(report, "governor", scales ? DOCTOR_OK : DOCTOR_SKIPPED, "%s",
                   scales ? "all workers run under the performance governor"
                          : "the kernel does not control the CPU frequency");
        return;
    }
    CPU_AND(&slow_packet, &slow, &facts->packet_cpus);
    bool matters = wants_dedicated_cpus(facts) && CPU_COUNT(&slow_packet) > 0;
    report_add(report, "governor", matters ? DOCTOR_WARNING : DOCTOR_NOTE,
               "CPU %s runs under the %s governor, which adds latency after idle periods",
               CPUS_TEXT(&slow), governor);
    char list[CPU_SETSIZE * 5 + 1] = "";
    for (size_t cpu = 0, used = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET(cpu, &slow))
            used += (size_t)snprintf(list + used, sizeof(list) - used, " %zu", cpu);
    }
    report_remedy(report, "select the performance governor now, and at boot with "
                          "cpufreq.default_governor=performance on the kernel command line");
    report_command(report,
                   "for n in%s; do echo performance > "
                   "/sys/devices/system/cpu/cpu$n/cpufreq/scaling_governor; done",
                   list);
}

void check_forwarding(const struct facts *facts, struct doctor_report *report)
{
    const struct config *config = facts->config;
    const uint32_t workers = config->node.core_count;
    for (uint32_t i = 0; workers > 1 && i < config->vip_count; i++) {
        const struct config_pool *pool = &config->pools[config->vips[i].pool];
        if (pool->forward != CONFIG_FORWARD_NAT)
            continue;
        report_add(report, "forwarding", DOCTOR_NOTE,
                   "pool %s: `forward: nat` hands %u of %u packets off to another worker",
                   pool->name, workers - 1, workers);
        report_remedy(report, "for higher packet rates use `static-nat`, `direct` or a tunnel, or "
                              "`fullnat` on a NIC with RSS steering");
        return;
    }
    report_add(report, "forwarding", DOCTOR_SKIPPED, "no `forward: nat` with several workers");
}
