// The message for each way in which a PCI device cannot be used, on machines made of files.
#include "dataplane/packet/port/port_priv.h"

#include "dataplane/packet/port/system_priv.h"
#include "tests/files.h"
#include "tests/unit/dataplane/packet/port/fixture.h"

#define NIC "0000:01:00.0"

// Shell functions that build a machine. `nic ADDRESS DRIVER [GROUP [VENDOR]]` adds a device.
static const char builder[] =
    "P=sys/bus/pci/devices; N=$P/" NIC "; mkdir -p $P; "
    "nic() { mkdir $P/$1; echo 0x020000 >$P/$1/class; echo ${4:-0x8086} >$P/$1/vendor; "
    "  echo 0x1572 >$P/$1/device; [ $2 = - ] || ln -s ../$2 $P/$1/driver; "
    "  [ -z \"$3\" ] || { G=sys/kernel/iommu_groups/$3; mkdir -p $G/devices/$1; "
    "    ln -s $PWD/$G $P/$1/iommu_group; }; }; "
    "opens() { mkdir -p proc/77/fd; echo testpmd >proc/77/comm; ln -s $1 proc/77/fd/3; }; ";

static char root[32];

static void build_machine(const char *commands)
{
    char command[2048];
    snprintf(command, sizeof(command), "set -e; cd %s; rm -rf proc sys; %s %s", root, builder,
             commands);
    assert_true(fixture_shell(command));
}

static void assert_has(const char *why, const char *part)
{
    if (!strstr(why, part))
        fail_msg("`%s` is not in: %s", part, why);
}

static void each_failure_has_its_cause_and_remedy(void **state)
{
    static const struct {
        const char *machine;
        struct port_pci_failure failure;
        const char *cause, *remedy;
    } table[] = {
        {"", {.said = ""}, "not found", "no PCI network device"},
        {"nic 0000:02:00.0 i40e; mkdir -p $P/0000:02:00.0/net/eth1; nic 0000:03:00.0 vfio-pci",
         {.said = ""},
         "not found",
         "are 0000:02:00.0 (eth1), 0000:03:00.0 (vfio-pci)"},
        {"nic " NIC " nvme; echo 0x010802 >$N/class; nic 0000:02:00.0 -",
         {.said = ""},
         "is not a network device",
         "are 0000:02:00.0 (unbound)"},
        {"nic " NIC " i40e 7; mkdir -p $N/net/eth0",
         {.said = ""},
         "bound to i40e, but needs vfio-pci (the kernel will lose interface eth0)",
         "echo vfio-pci > driver_override"},
        {"nic " NIC " -", {.said = ""}, "bound to no driver", "modprobe uio_pci_generic"},
        {"nic " NIC " vfio-pci 7 0x15b3", {.said = ""}, "needs mlx5_core", "echo mlx5_core >"},
        {"nic " NIC " mlx5_core 7 0x15b3",
         {.said = "Verbs device not found"},
         "Verbs device not found",
         "keep it bound to mlx5_core"},
        {"nic " NIC " vfio-pci 7; opens /dev/vfio/7",
         {.said = ""},
         "in use by process 77 (testpmd)",
         "stop that process"},
        {"nic " NIC " vfio-pci 7",
         {.said = "Cannot open /dev/vfio/7: Device or resource busy"},
         "busy",
         "stop the process that uses /dev/vfio/7"},
        {"nic " NIC " vfio-pci 7; nic 0000:01:00.1 i40e 7",
         {.said = "group is not viable"},
         "shares IOMMU group 7 with 0000:01:00.1",
         "echo 0000:01:00.1 > driver/unbind"},
        {"nic " NIC " uio_pci_generic", {.said = ""}, "needs huge pages", "node.huge-pages"},
        {"nic " NIC " vfio-pci 7",
         {.said = "", .no_driver = true},
         "(8086:1572) matches no installed DPDK driver",
         "apt-get install"},
    };
    for (size_t i = 0; i < RTE_DIM(table); i++) {
        char why[ERRBUF_SIZE];
        build_machine(table[i].machine);
        assert_int_not_equal(port_pci_explain(root, NIC, &table[i].failure, why), ERROR_NONE);
        assert_has(why, "PCI device " NIC " ");
        assert_has(why, table[i].cause);
        assert_has(why, table[i].remedy);
    }
}

static void a_uio_device_of_another_process_is_refused(void **state)
{
    char why[ERRBUF_SIZE];
    build_machine("nic " NIC " uio_pci_generic; mkdir -p $N/uio/uio2; opens /dev/uio1");
    assert_int_equal(port_pci_check_unused(root, NIC, why), ERROR_NONE);
    build_machine("nic " NIC " uio_pci_generic; mkdir -p $N/uio/uio2; opens /dev/uio2");
    assert_int_equal(port_pci_check_unused(root, NIC, why), ERROR_EXISTS);
    assert_has(why, "in use by process 77");
}

static void the_tightest_cgroup_limits_memory(void **state)
{
    build_machine("");
    assert_true(system_cgroup_available_read(root) == UINT64_MAX);
    build_machine("C=sys/fs/cgroup; mkdir -p proc/self $C/a/b/c; echo 0::/a/b/c >proc/self/cgroup; "
                  "echo max >$C/a/b/c/memory.max; echo 900 >$C/a/b/memory.max; "
                  "echo 1000 >$C/a/memory.max; echo anon 300 >$C/a/memory.stat");
    assert_int_equal(system_cgroup_available_read(root), 700);
}

int main(void)
{
    snprintf(root, sizeof(root), "/tmp/weir-pci-test-XXXXXX");
    if (!mkdtemp(root))
        return 1;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_failure_has_its_cause_and_remedy),
        cmocka_unit_test(a_uio_device_of_another_process_is_refused),
        cmocka_unit_test(the_tightest_cgroup_limits_memory),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    remove_tree(root);
    return failed;
}
