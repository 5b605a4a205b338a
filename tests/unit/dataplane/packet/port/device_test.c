#include <linux/ethtool.h>

#include "base/os/host.h"
#include "dataplane/packet/port/port_priv.h"

#include "tests/unit/dataplane/packet/port/fixture.h"

static void pci_addresses_are_told_from_other_devices(void **state)
{
    static const struct {
        const char *device;
        const char *address; // NULL: not one
    } table[] = {
        {"0000:01:00.0", "0000:01:00.0"},
        {"01:00.1", "0000:01:00.1"},
        {"81:1f.7,dv_flow_en=1", "0000:81:1f.7"},
        {"0001:AB:00.0", "0001:ab:00.0"},
        {"net_null0", NULL},
        {"net_af_xdp0,iface=01:00.0", NULL},
        {"", NULL},
        {" 01:00.0", NULL},
        {"01:00", NULL},
        {"01:00.0x", NULL},
        {"0000:01:00.0.1", NULL},
        {"0000:01:00.", NULL},
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        char address[HOST_PCI_ADDRESS_SIZE];
        bool is = host_pci_address(table[i].device, address);
        assert_int_equal(is, table[i].address != NULL);
        if (is)
            assert_string_equal(address, table[i].address);
    }
}

static void a_device_that_is_not_there_gives_a_sentence(void **state)
{
    static const struct {
        char *device;
        enum error error;
        const char *why;
    } table[] = {
        {"net_af_xdp0,iface=nothing7", ERROR_NOT_FOUND,
         "device net_af_xdp0,iface=nothing7: kernel interface nothing7 not found: ip link lists "
         "the interfaces"},
        {"bogus0", ERROR_NOT_FOUND,
         "device bogus0: DPDK has no driver for it: specify a PCI address (0000:01:00.0) or a "
         "virtual device "
         "such as net_af_xdp0,iface=eth0; the drivers are in the package librte-meta-net"},
        {"net_af_xdp0", ERROR_DEVICE, NULL},
        {"net_tap5,ifaze=weir5", ERROR_INVALID,
         "device net_tap5,ifaze=weir5: net_tap has no argument `ifaze`, did you mean `iface`?"},
        {"net_tap5,mac=fixed,colour=red", ERROR_INVALID,
         "device net_tap5,mac=fixed,colour=red: net_tap has no argument `colour`: the arguments "
         "are iface, remote, mac and persist"},
        {"fffe:ff:1f.7", ERROR_NOT_FOUND, NULL},
    };
    struct fixture *fixture = *state;
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        uint16_t id;
        char why[ERRBUF_SIZE] = "";
        assert_int_equal(port_device_attach(table[i].device, 2, &id, why), table[i].error);
        if (table[i].why)
            assert_string_equal(why, table[i].why);
        assert_true(strlen(why) > strlen(table[i].device) + 10);

        struct port *port = NULL;
        fixture->config.port_count = 0;
        fixture_add_port(fixture, "outside", table[i].device);
        assert_int_equal(
            port_open(&fixture->config, 0, 2, FIXTURE_EXTRA_BUFFERS, &port, fixture->why),
            table[i].error);
        assert_null(port);
        assert_memory_equal(fixture->why, "port outside: ", 14);
        assert_string_equal(fixture->why + 14, why);
    }
}

static void a_device_serves_one_port_and_can_be_had_again(void **state)
{
    uint16_t first, second;
    char why[ERRBUF_SIZE] = "";
    assert_int_equal(port_device_attach("net_null5", 1, &first, why), ERROR_NONE);
    assert_int_equal(port_device_attach("net_null5", 1, &second, why), ERROR_EXISTS);
    assert_string_equal(
        why, "device net_null5: already in use by another port: give each port its own device");
    port_device_detach(first);
    assert_int_equal(port_device_attach("net_null5", 1, &second, why), ERROR_NONE);
    port_device_detach(second);
    assert_false(rte_eth_dev_is_valid_port(second));
}

// net_af_xdp is told of all queues of an interface, or the interface is refused with the remedy.
static void no_queue_of_an_interface_is_left_to_the_kernel(void **state)
{
    static const struct {
        struct ethtool_channels channels;
        uint32_t queues;       // that can be served
        const char *completed; // NULL: refused
        const char *remedy;
    } table[] = {
        {{.combined_count = 1}, 4, "net_af_xdp0,iface=eth7", NULL},
        {{.combined_count = 4}, 4, "net_af_xdp0,iface=eth7,queue_count=4", NULL},
        {{.combined_count = 2}, 4, "net_af_xdp0,iface=eth7,queue_count=2", NULL},
        {{.combined_count = 8}, 4, NULL, "ethtool -L eth7 combined 4, or add cores to node.cores"},
        {{.rx_count = 1, .tx_count = 1}, 4, "net_af_xdp0,iface=eth7", NULL},
        {{.rx_count = 2, .tx_count = 2},
         4,
         NULL,
         "ethtool -L eth7 rx 1 tx 1 (for a veth pair, on both ends)"},
        {{.combined_count = 0}, 4, "net_af_xdp0,iface=eth7", NULL},
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        char *completed = NULL, why[ERRBUF_SIZE] = "";
        enum error error = port_xdp_queues_choose("net_af_xdp0,iface=eth7", &table[i].channels,
                                                  table[i].queues, &completed, why);
        assert_int_equal(error, table[i].completed ? ERROR_NONE : ERROR_INVALID);
        if (error)
            assert_non_null(strstr(why, table[i].remedy));
        else
            assert_string_equal(completed, table[i].completed);
        free(completed);
    }
}

int main(void)
{
    static struct fixture fixture;
    fixture_init(&fixture);
    // A PCI device that is not there must not keep the others from starting.
    fixture_add_port(&fixture, "outside", "fffe:ff:1f.7");
    fixture_start(&fixture);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pci_addresses_are_told_from_other_devices),
        cmocka_unit_test_prestate(a_device_that_is_not_there_gives_a_sentence, &fixture),
        cmocka_unit_test(no_queue_of_an_interface_is_left_to_the_kernel),
        cmocka_unit_test(a_device_serves_one_port_and_can_be_had_again),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    port_system_stop();
    return failed;
}
