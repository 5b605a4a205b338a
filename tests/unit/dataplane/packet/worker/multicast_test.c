// The multicast groups of untrusted virtual functions. The linker lets net_null pose as iavf, whose
// host refuses a list of more than 16 groups.
#include "tests/unit/dataplane/packet/worker/running.h"

#include <errno.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/mman.h>

#include "tests/unit/dataplane/packet/port/fixture.h"

enum {
    FRONT,
    TAGGED,
    BOND
};

#define HOST_LIMIT 16

static const char base[] =
    "node: {name: test, cores: [0], memory: 256MiB, huge-pages: off,\n"
    "       flows: {per-worker: 4096, affinities: 1024}}\n"
    "ports:\n"
    "  - {name: front, device: 'net_null0,no-rx=1', addresses: [10.1.0.1/24, 'fd00:1::a1/64'],\n"
    "     punt: {interface: punt0}}\n"
    "  - {name: tagged, device: 'net_null0,no-rx=1', vlan: 5, addresses: ['fd00:2::a2/64']}\n"
    "  - {name: bond, device: net_bonding0, addresses: ['fd00:3::a3/64'],\n"
    "     local-addresses: ['fd00:3::c3'],\n"
    "     bond: {mode: 802.3ad, members: ['net_null1,no-rx=1', 'net_null2,no-rx=1']}}\n"
    "vrrp: {interface: punt0, router-id: 1, addresses: ['fd00:1::f1']}\n"
    "pools: [{name: p, forward: fullnat, members: [{address: 'fd00:3::10'}]}]\n"
    "vips:\n";

static const char *driver = "net_iavf";
static struct port_multicast filters[RTE_MAX_ETHPORTS];
static uint32_t calls[RTE_MAX_ETHPORTS];
static rte_eth_dev_cb_fn request_reset;
static int log_fd;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
__typeof__(rte_eth_dev_info_get) __real_rte_eth_dev_info_get, __wrap_rte_eth_dev_info_get;
__typeof__(rte_eth_dev_callback_register) __real_rte_eth_dev_callback_register,
    __wrap_rte_eth_dev_callback_register;
__typeof__(rte_eth_dev_set_mc_addr_list) __wrap_rte_eth_dev_set_mc_addr_list;
__typeof__(rte_eth_dev_reset) __wrap_rte_eth_dev_reset;

int __wrap_rte_eth_dev_info_get(uint16_t id, struct rte_eth_dev_info *info)
{
    int result = __real_rte_eth_dev_info_get(id, info);
    if (result == 0 && strcmp(info->driver_name, "net_null") == 0)
        info->driver_name = driver;
    return result;
}

int __wrap_rte_eth_dev_set_mc_addr_list(uint16_t id, struct rte_ether_addr *groups, uint32_t count)
{
    calls[id]++;
    if (strcmp(driver, "net_iavf") == 0 && count > HOST_LIMIT)
        return -EINVAL;
    filters[id].count = count;
    memcpy(filters[id].groups, groups, count * sizeof(*groups));
    return 0;
}

int __wrap_rte_eth_dev_callback_register(uint16_t id, enum rte_eth_event_type event,
                                         rte_eth_dev_cb_fn callback, void *context)
{
    if (id == RTE_ETH_ALL && event == RTE_ETH_EVENT_INTR_RESET)
        request_reset = callback;
    return __real_rte_eth_dev_callback_register(id, event, callback, context);
}

int __wrap_rte_eth_dev_reset(uint16_t id)
{
    filters[id].count = 0;
    return rte_eth_dev_stop(id);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static bool receives(uint16_t id, const char *text)
{
    struct rte_ether_addr group;
    assert_int_equal(rte_ether_unformat_addr(text, &group), 0);
    for (uint32_t i = 0; i < filters[id].count; i++) {
        if (rte_is_same_ether_addr(&filters[id].groups[i], &group))
            return true;
    }
    return false;
}

static uint16_t front(void)
{
    return plane->shared.ports[FRONT]->id;
}

static uint16_t member(uint32_t index)
{
    return plane->shared.ports[BOND]->members[index];
}

// The VIPs are fd00:1::b00, fd00:1::b01 and so on.
static const char *text_with_vips(uint32_t count)
{
    static char text[16384];
    size_t size = (size_t)snprintf(text, sizeof(text), "%s", base);
    for (uint32_t i = 0; i < count; i++)
        size += (size_t)snprintf(text + size, sizeof(text) - size,
                                 "  - {name: v%u, address: 'fd00:1::b%02x', port: 80, pool: p, "
                                 "protocol: tcp}\n",
                                 i, i);
    return text;
}

// Returns what the reload has logged.
static const char *reload(uint32_t vips)
{
    static char logged[4096];
    struct config *next = read_config(text_with_vips(vips));
    char why[ERRBUF_SIZE];
    off_t start = lseek(log_fd, 0, SEEK_END);
    log_configure(LOG_WARNING, false, log_fd);
    if (plane_change(plane, next, why))
        fail_msg("%s", why);
    log_configure(LOG_ERROR, false, STDERR_FILENO);
    config_destroy(config);
    config = next;
    memset(logged, 0, sizeof(logged));
    assert_true(pread(log_fd, logged, sizeof(logged) - 1, start) >= 0);
    return logged;
}

static void each_device_has_the_groups_of_its_ports_from_the_start(void **state)
{
    static const struct {
        const char *group;
        bool front, bond;
    } table[] = {
        {"33:33:00:00:00:01", true, true},  // all nodes
        {"01:00:5e:00:00:12", true, false}, // VRRP
        {"33:33:00:00:00:12", true, false}, // VRRP
        {"33:33:ff:00:00:a1", true, false}, // the port's address
        {"33:33:ff:00:00:a2", true, false}, // the address of the VLAN
        {"33:33:ff:00:00:f1", true, false}, // floating
        {"33:33:ff:00:0b:00", true, false}, // VIP
        {"33:33:ff:00:00:a3", false, true}, // the bond's address
        {"33:33:ff:00:00:c3", false, true}, // local
        {"01:80:c2:00:00:02", false, true}, // LACP
    };
    for (size_t i = 0; i < RTE_DIM(table); i++) {
        assert_int_equal(receives(front(), table[i].group), table[i].front);
        assert_int_equal(receives(member(0), table[i].group), table[i].bond);
        assert_int_equal(receives(member(1), table[i].group), table[i].bond);
    }
}

static void the_groups_of_the_kernel_are_followed(void **state)
{
    const struct ip_mreqn ospf = {.imr_multiaddr.s_addr = htonl(0xe0000005),
                                  .imr_ifindex = (int)if_nametoindex("punt0")};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    assert_int_equal(setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &ospf, sizeof(ospf)), 0);
    skipped_ns += NANOSECONDS_PER_SECOND;
    AWAIT(receives(front(), "01:00:5e:00:00:05"));
    assert_false(receives(member(0), "01:00:5e:00:00:05"));
    close(fd);
    skipped_ns += NANOSECONDS_PER_SECOND;
    AWAIT(!receives(front(), "01:00:5e:00:00:05"));
}

static void an_unchanged_list_is_not_set_again(void **state)
{
    uint32_t before = calls[member(0)];
    reload(1);
    assert_int_equal(calls[member(0)], before);
}

static void the_groups_return_after_a_reset(void **state)
{
    const uint16_t ids[] = {front(), member(1)};
    for (size_t i = 0; i < RTE_DIM(ids); i++) {
        filters[ids[i]].count = 0;
        request_reset(ids[i], RTE_ETH_EVENT_INTR_RESET, NULL, NULL);
        AWAIT(receives(ids[i], "33:33:00:00:00:01"));
    }
}

static void a_full_filter_keeps_the_most_important_groups_and_is_logged(void **state)
{
    assert_null(strstr(reload(2), "multicast filter full"));
    assert_true(receives(front(), "33:33:ff:00:0b:01"));

    const char *logged = reload(100);
    assert_non_null(strstr(logged, "registered=16"));
    assert_non_null(strstr(logged, "trust on"));
    assert_int_equal(filters[front()].count, HOST_LIMIT);
    assert_true(receives(front(), "01:00:5e:00:00:12"));
    assert_true(receives(front(), "33:33:ff:00:00:a2"));
}

static void other_drivers_get_only_what_they_can_take(void **state)
{
    driver = "net_ixgbe_vf";
    plane->shared.ports[FRONT]->multicast.count = 0;
    assert_non_null(strstr(reload(100), "registered=30"));

    driver = "net_bnxt";
    plane->shared.ports[FRONT]->multicast.count = 0;
    uint32_t before = calls[front()];
    assert_null(strstr(reload(100), "multicast filter full"));
    assert_int_equal(calls[front()], before);
}

int main(void)
{
    const char *why = fixture_enter_namespace();
    if (why) {
        print_message("skipped: %s\n", why);
        return 77;
    }
    log_fd = memfd_create("log", 0);
    running_start(text_with_vips(1));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_device_has_the_groups_of_its_ports_from_the_start),
        cmocka_unit_test(the_groups_of_the_kernel_are_followed),
        cmocka_unit_test(an_unchanged_list_is_not_set_again),
        cmocka_unit_test(the_groups_return_after_a_reset),
        cmocka_unit_test(a_full_filter_keeps_the_most_important_groups_and_is_logged),
        cmocka_unit_test(other_drivers_get_only_what_they_can_take),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    running_stop();
    return failed;
}
