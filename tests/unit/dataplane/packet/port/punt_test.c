// The punt interface as the kernel sees it, in a network namespace of the test's own.
#include "dataplane/packet/port/port.h"

#include <arpa/inet.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <rte_ether.h>
#include <sys/socket.h>

#include "tests/unit/dataplane/packet/port/fixture.h"

#define ADDRESS_V4 "192.0.2.1"
#define PEER_V4    "192.0.2.9"

static uint32_t add_port(struct fixture *fixture)
{
    fixture->config.port_count = 0;
    uint32_t index = fixture_add_port(fixture, "outside", "net_null3");
    struct config_port *port = &fixture->ports[index];
    assert_int_equal(ip_prefix_parse(ADDRESS_V4 "/24", &fixture->addresses[0]), ERROR_NONE);
    assert_int_equal(ip_prefix_parse("2001:db8::1/64", &fixture->addresses[1]), ERROR_NONE);
    port->addresses = fixture->addresses;
    port->address_count = 2;
    port->mtu = 1400;
    snprintf(port->punt.interface, sizeof(port->punt.interface), "weir-outside0");
    return index;
}

static void the_kernel_has_the_addresses_and_the_mac_of_the_port(void **state)
{
    struct fixture *fixture = *state;
    struct port *port = fixture_open(fixture, add_port(fixture), 2);
    assert_true(port->punts);
    assert_int_equal(port->punt_queues, 2);
    char mac[RTE_ETHER_ADDR_FMT_SIZE], lower[RTE_ETHER_ADDR_FMT_SIZE];
    rte_ether_format_addr(mac, sizeof(mac), &port->mac);
    for (size_t i = 0; i < sizeof(mac); i++)
        lower[i] = mac[i] >= 'A' && mac[i] <= 'F' ? (char)(mac[i] + 32) : mac[i];
    assert_true(fixture_shell_prints("ip link show weir-outside0", lower));
    assert_true(fixture_shell_prints("ip link show weir-outside0", "LOWER_UP"));
    assert_true(fixture_shell_prints("ip link show weir-outside0", "mtu 1400"));
    assert_true(fixture_shell_prints("ip -4 addr show weir-outside0", "inet " ADDRESS_V4 "/24 "));
    if (access("/proc/net/if_inet6", F_OK) == 0) {
        assert_true(fixture_shell_prints("ip -6 addr show weir-outside0", "inet6 2001:db8::1/64 "));
        // Usable at once.
        assert_false(
            fixture_shell_prints("ip -6 addr show weir-outside0 to 2001:db8::1", "tentative"));
        int fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct sockaddr_in6 address = {.sin6_family = AF_INET6};
        inet_pton(AF_INET6, "2001:db8::1", &address.sin6_addr);
        assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
        close(fd);
    }
    fixture_close(port);
    assert_int_equal(if_nametoindex("weir-outside0"), 0);
}

// A routing daemon binds its sockets as soon as it hears that the interface is up.
static void the_interface_comes_up_with_its_addresses(void **state)
{
    struct fixture *fixture = *state;
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);
    const struct sockaddr_nl groups = {.nl_family = AF_NETLINK,
                                       .nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR};
    assert_int_equal(bind(fd, (const struct sockaddr *)&groups, sizeof(groups)), 0);
    struct port *port = fixture_open(fixture, add_port(fixture), 2);
    struct {
        struct nlmsghdr header;
        struct ifinfomsg link;
    } event;
    do {
        assert_int_equal(recv(fd, &event, sizeof(event), 0), sizeof(event));
        assert_false(event.header.nlmsg_type == RTM_NEWLINK && (event.link.ifi_flags & IFF_UP));
    } while (event.header.nlmsg_type != RTM_NEWADDR);
    close(fd);
    fixture_close(port);
}

static struct rte_mbuf *receive_punted(const struct port *port, uint16_t ethertype)
{
    for (int i = 0; i < 5000; i++) {
        for (uint16_t queue = 0; queue < port->punt_queues; queue++) {
            struct rte_mbuf *mbuf;
            if (rte_eth_rx_burst(port->punt_id, queue, &mbuf, 1) == 0)
                continue;
            if (rte_pktmbuf_mtod(mbuf, struct rte_ether_hdr *)->ether_type ==
                rte_cpu_to_be_16(ethertype))
                return mbuf;
            rte_pktmbuf_free(mbuf);
        }
        usleep(1000);
    }
    return NULL;
}

// The kernel asks for a neighbour through the TAP interface, and takes the answer from it.
static void frames_go_to_the_kernel_and_come_from_it(void **state)
{
    struct fixture *fixture = *state;
    struct port *port = fixture_open(fixture, add_port(fixture), 2);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in peer = {.sin_family = AF_INET, .sin_port = htons(9)};
    inet_pton(AF_INET, PEER_V4, &peer.sin_addr);
    assert_int_equal(sendto(fd, "x", 1, 0, (struct sockaddr *)&peer, sizeof(peer)), 1);
    struct rte_mbuf *mbuf = receive_punted(port, 0x0806);
    assert_non_null(mbuf);

    // ARP (RFC 826): request becomes reply, sender and target change places.
    uint8_t *frame = rte_pktmbuf_mtod(mbuf, uint8_t *);
    static const uint8_t peer_mac[6] = {2, 0, 0, 0, 0, 9};
    uint8_t asker[10], asked_ip[4];
    memcpy(asker, frame + 22, 10);
    memcpy(asked_ip, frame + 38, 4);
    assert_memory_equal(asker, port->mac.addr_bytes, 6);
    memcpy(frame, asker, 6);
    memcpy(frame + 6, peer_mac, 6);
    frame[21] = 2;
    memcpy(frame + 22, peer_mac, 6);
    memcpy(frame + 28, asked_ip, 4);
    memcpy(frame + 32, asker, 10);
    assert_int_equal(rte_eth_tx_burst(port->punt_id, 0, &mbuf, 1), 1);

    mbuf = receive_punted(port, 0x0800);
    assert_non_null(mbuf);
    assert_memory_equal(rte_pktmbuf_mtod(mbuf, uint8_t *), peer_mac, 6);
    rte_pktmbuf_free(mbuf);
    close(fd);
    fixture_close(port);
}

static void an_interface_that_exists_is_not_taken(void **state)
{
    struct fixture *fixture = *state;
    uint32_t index = add_port(fixture);
    assert_true(fixture_shell("ip tuntap add weir-outside0 mode tap"));
    struct port *port = NULL;
    assert_int_equal(
        port_open(&fixture->config, index, 2, FIXTURE_EXTRA_BUFFERS, &port, fixture->why),
        ERROR_EXISTS);
    assert_string_equal(
        fixture->why,
        "port outside: punt interface: interface weir-outside0 already exists and may belong to "
        "another data plane: choose another name, or run ip link delete weir-outside0");
    assert_true(fixture_shell("ip link delete weir-outside0"));
    fixture_close(fixture_open(fixture, index, 2));
}

static void change(struct fixture *fixture, struct port *port, const struct config_port *from,
                   const struct config_port *to)
{
    assert_int_equal(port_prepare_punt(port, from, to, fixture->why), ERROR_NONE);
    port_commit_punt(port, from, to);
}

// All addresses of an IP version that the kernel has on the interface, in order.
static void assert_addresses(int version, const char *expected)
{
    char command[256];
    snprintf(command, sizeof(command),
             "test \"$(ip -%d -o addr show weir-outside0 scope global | awk '{print $4}' | sort | "
             "xargs)\" = '%s'",
             version, expected);
    if (!fixture_shell(command)) {
        fixture_shell("ip addr show weir-outside0");
        fail_msg("not just %s", expected);
    }
}

// Gives a port these IPv4 addresses instead of those of `config`, and finds the kernel to have all
// of them and no other.
static void assert_changes_to(struct fixture *fixture, struct port *port,
                              struct config_port *config, const char *const texts[2],
                              struct ip_prefix addresses[2])
{
    struct config_port to = *config;
    to.addresses = addresses;
    to.address_count = texts[1] ? 2 : 1;
    for (uint32_t i = 0; i < to.address_count; i++)
        assert_int_equal(ip_prefix_parse(texts[i], &addresses[i]), ERROR_NONE);
    change(fixture, port, config, &to);
    char expected[64];
    snprintf(expected, sizeof(expected), "%s%s%s", texts[0], texts[1] ? " " : "",
             texts[1] ? texts[1] : "");
    assert_addresses(4, expected);
    *config = to;
}

static void addresses_change_within_a_network(void **state)
{
    struct fixture *fixture = *state;
    struct port *port = fixture_open(fixture, add_port(fixture), 1);
    struct config_port config = fixture->ports[0];
    struct ip_prefix one[2], two[2], three[2];
    assert_changes_to(fixture, port, &config, (const char *[]){"192.0.2.5/24", NULL}, one);
    assert_changes_to(fixture, port, &config, (const char *[]){"192.0.2.5/24", "192.0.2.6/24"},
                      two);
    assert_changes_to(fixture, port, &config, (const char *[]){"192.0.2.6/24", NULL}, three);
    fixture_close(port);
}

// A port of `from` with other addresses.
static struct config_port with(const struct config_port *from, struct ip_prefix *addresses,
                               const char *const *texts, uint32_t count)
{
    struct config_port port = *from;
    port.addresses = addresses;
    port.address_count = count;
    for (uint32_t i = 0; i < count; i++)
        assert_int_equal(ip_prefix_parse(texts[i], &addresses[i]), ERROR_NONE);
    return port;
}

static void addresses_change_with_the_configuration(void **state)
{
    struct fixture *fixture = *state;
    struct port *port = fixture_open(fixture, add_port(fixture), 1);
    const struct config_port *from = &fixture->ports[0];
    struct ip_prefix addresses[2];
    struct config_port to =
        with(from, addresses, (const char *[]){ADDRESS_V4 "/24", "192.0.2.77/25"}, 2);
    change(fixture, port, from, &to);
    assert_addresses(4, ADDRESS_V4 "/24 192.0.2.77/25");
    assert_addresses(6, "");
    fixture_close(port);
}

static void an_address_may_get_another_length(void **state)
{
    struct fixture *fixture = *state;
    struct port *port = fixture_open(fixture, add_port(fixture), 1);
    const struct config_port *from = &fixture->ports[0];
    struct ip_prefix addresses[2];
    struct config_port to =
        with(from, addresses, (const char *[]){ADDRESS_V4 "/25", "2001:db8::1/56"}, 2);
    change(fixture, port, from, &to);
    assert_addresses(4, ADDRESS_V4 "/25");
    assert_addresses(6, "2001:db8::1/56");
    fixture_close(port);
}

static void a_change_that_is_refused_changes_nothing(void **state)
{
    struct fixture *fixture = *state;
    struct port *port = fixture_open(fixture, add_port(fixture), 1);
    const struct config_port *from = &fixture->ports[0];
    struct ip_prefix addresses[4];
    struct config_port to = with(
        from, addresses, (const char *[]){"192.0.2.78/24", "2001:db8::1/56", "2001:db8::2/64"}, 3);
    addresses[3] = (struct ip_prefix){.length = 128}; // ::/128, which no kernel takes
    to.address_count = 4;
    assert_int_equal(port_prepare_punt(port, from, &to, fixture->why), ERROR_SYSTEM);
    assert_non_null(strstr(fixture->why, "cannot add the port's address ::/128"));
    assert_addresses(4, ADDRESS_V4 "/24");
    assert_addresses(6, "2001:db8::1/64");

    // By another port, or by the tables, after this one was prepared.
    to.address_count = 3;
    assert_int_equal(port_prepare_punt(port, from, &to, fixture->why), ERROR_NONE);
    assert_addresses(4, ADDRESS_V4 "/24 192.0.2.78/24");
    port_commit_punt(port, &to, from);
    assert_addresses(4, ADDRESS_V4 "/24");
    assert_addresses(6, "2001:db8::1/64");
    fixture_close(port);
}

// One that somebody took away by hand, say, and that the kernel does not take again.
static void an_address_that_does_not_come_back_costs_no_other(void **state)
{
    struct fixture *fixture = *state;
    struct port *port = fixture_open(fixture, add_port(fixture), 1);
    const struct config_port *outside = &fixture->ports[0];
    struct ip_prefix before[3], after[3];
    struct config_port from = with(
        outside, before, (const char *[]){ADDRESS_V4 "/24", "192.0.2.2/24", "192.0.2.3/24"}, 3);
    change(fixture, port, outside, &from);
    struct config_port to =
        with(outside, after, (const char *[]){"192.0.2.2/24", "192.0.2.3/24", "192.0.2.4/24"}, 3);
    before[1].length = after[0].length = 96 + 33;
    change(fixture, port, &from, &to);
    assert_addresses(4, "192.0.2.3/24 192.0.2.4/24");
    fixture_close(port);
}

// What the kernel sends from the port's address takes the port's routes, and nothing else does.
static void routes_change_with_the_configuration(void **state)
{
    struct fixture *fixture = *state;
    uint32_t index = add_port(fixture);
    struct config_route one[1] = {0}, other[2] = {0};
    assert_int_equal(ip_prefix_parse("0.0.0.0/0", &one[0].to), ERROR_NONE);
    assert_int_equal(ip_parse("192.0.2.254", &one[0].via), ERROR_NONE);
    assert_int_equal(ip_prefix_parse("198.51.100.0/24", &other[0].to), ERROR_NONE);
    assert_int_equal(ip_parse("192.0.2.253", &other[0].via), ERROR_NONE);
    assert_int_equal(ip_prefix_parse("::/0", &other[1].to), ERROR_NONE);
    assert_int_equal(ip_parse("2001:db8::fe", &other[1].via), ERROR_NONE);
    struct config_port *from = &fixture->ports[index];
    from->routes = one;
    from->route_count = 1;
    // What a killed process left.
    assert_true(
        fixture_shell("ip rule add from " ADDRESS_V4 " priority 30000 protocol 87 table 9"));
    struct port *port = fixture_open(fixture, index, 1);
    const char *far_v4 = "ip route get 198.51.100.9 from " ADDRESS_V4;
    assert_true(fixture_shell_prints(far_v4, "via 192.0.2.254 dev weir-outside0"));
    assert_true(fixture_shell_prints("ip route get " PEER_V4 " from " ADDRESS_V4,
                                     PEER_V4 " from " ADDRESS_V4 " dev weir-outside0"));
    assert_false(fixture_shell("ip route get 198.51.100.9"));
    assert_false(fixture_shell_prints("ip rule", "lookup 9"));

    struct config_port to = *from;
    to.routes = other;
    to.route_count = 2;
    to.punt.transit = CONFIG_TRANSIT_KERNEL;
    change(fixture, port, from, &to);
    assert_true(fixture_shell_prints(far_v4, "via 192.0.2.253 dev weir-outside0"));
    assert_false(fixture_shell("ip route get 203.0.113.9 from " ADDRESS_V4));
    assert_true(fixture_shell_prints("ip route get 2001:db8:9::9 from 2001:db8::1",
                                     "via 2001:db8::fe dev weir-outside0"));
    assert_true(fixture_shell_prints("ip route get fe80::9 from 2001:db8::1 oif weir-outside0",
                                     "2001:db8::1 dev weir-outside0"));
    // A route without the interface would outlive a killed process.
    assert_false(fixture_shell("ip route show table all protocol 87 | grep -v weir-outside0"));
    assert_true(fixture_shell_prints("ip rule", "from all iif weir-outside0 lookup 57"));
    change(fixture, port, &to, from);
    assert_false(fixture_shell_prints("ip rule", "iif"));
    assert_true(fixture_shell_prints(far_v4, "via 192.0.2.254 dev weir-outside0"));
    fixture_close(port);
    assert_false(fixture_shell_prints("ip rule; ip -6 rule", "30000:"));
    assert_false(fixture_shell("ip -6 route show table all protocol 87 | grep ."));
}

static void a_kernel_without_ipv6_still_gets_the_other_addresses(void **state)
{
    const char *path = "/proc/sys/net/ipv6/conf/default/disable_ipv6";
    FILE *file = fopen(path, "we");
    if (file) {
        fputs("1\n", file);
        fclose(file);
    }
    struct fixture *fixture = *state;
    struct port *port = fixture_open(fixture, add_port(fixture), 1);
    assert_true(fixture_shell_prints("ip -4 addr show weir-outside0", "inet " ADDRESS_V4 "/24 "));
    assert_false(fixture_shell_prints("ip -6 addr show weir-outside0", "2001:db8::1"));
    fixture_close(port);
}

static void a_tap_device_serves_as_a_port_too(void **state)
{
    struct fixture *fixture = *state;
    fixture->config.port_count = 0;
    fixture_add_port(fixture, "lab", "net_tap0,iface=lab0");
    fixture->ports[0].queues = 1;
    struct port *port = fixture_open(fixture, 0, 2);
    assert_string_equal(port->driver, "net_tap");
    assert_int_equal(port->rx_queues, 1); // net_tap wants as many of the one as of the other
    assert_int_equal(port->tx_queues, 1);
    assert_true(port->rx_checks_ipv4 && port->rx_checks_l4);
    assert_int_equal(port_start(port, fixture->why), ERROR_NONE);
    uint32_t speed;
    assert_true(port_link_up(port, &speed));
    assert_true(fixture_shell("ip link set lab0 down"));
    assert_false(port_link_up(port, &speed));
    fixture_close(port);
    assert_int_equal(if_nametoindex("lab0"), 0);
}

// A datagram of the kernel comes back to it with its addresses swapped.
static void jumbo_frames_pass_in_both_directions(void **state)
{
    static uint8_t payload[9000 - 28];
    struct fixture *fixture = *state;
    uint32_t index = add_port(fixture);
    fixture->ports[index].mtu = 9000;
    struct port *port = fixture_open(fixture, index, 2);
    assert_true(fixture_shell("ip neighbour add " PEER_V4 " lladdr 2:0:0:0:0:9 dev weir-outside0"));
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(9)}, peer = own;
    inet_pton(AF_INET, PEER_V4, &peer.sin_addr);
    assert_int_equal(bind(fd, (struct sockaddr *)&own, sizeof(own)), 0);
    assert_int_equal(
        sendto(fd, payload, sizeof(payload), 0, (struct sockaddr *)&peer, sizeof(peer)),
        sizeof(payload));
    struct rte_mbuf *mbuf = receive_punted(port, 0x0800);
    assert_non_null(mbuf);
    assert_int_equal(rte_pktmbuf_data_len(mbuf), 9014);

    uint8_t *frame = rte_pktmbuf_mtod(mbuf, uint8_t *), before[34];
    memcpy(before, frame, sizeof(before));
    memcpy(frame, before + 6, 6);
    memcpy(frame + 6, before, 6);
    memcpy(frame + 26, before + 30, 4);
    memcpy(frame + 30, before + 26, 4);
    assert_int_equal(port_punt_send(port, 1, &mbuf, 1), 1);
    assert_int_equal(recv(fd, payload, sizeof(payload), 0), sizeof(payload));
    close(fd);
    fixture_close(port);
    assert_int_equal(if_nametoindex("weir-outside0"), 0);
}

static void tap_devices_start_with_more_workers_than_they_can_have_queues(void **state)
{
    struct fixture *fixture = *state;
    uint32_t index = add_port(fixture);
    fixture->ports[index].device = "net_tap0,iface=lab0";
    struct port *port = fixture_open(fixture, index, 8);
    assert_int_equal(port_start(port, fixture->why), ERROR_NONE);
    assert_in_range(port->rx_queues, 4, 8);
    assert_in_range(port->punt_queues, 4, 8);
    fixture_close(port);
}

int main(void)
{
    const char *why = fixture_enter_namespace();
    if (why) {
        print_message("skipped: %s\n", why);
        return 77;
    }
    static struct fixture fixture;
    fixture_init(&fixture);
    fixture_start(&fixture);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(the_kernel_has_the_addresses_and_the_mac_of_the_port, &fixture),
        cmocka_unit_test_prestate(the_interface_comes_up_with_its_addresses, &fixture),
        cmocka_unit_test_prestate(frames_go_to_the_kernel_and_come_from_it, &fixture),
        cmocka_unit_test_prestate(jumbo_frames_pass_in_both_directions, &fixture),
        cmocka_unit_test_prestate(tap_devices_start_with_more_workers_than_they_can_have_queues,
                                  &fixture),
        cmocka_unit_test_prestate(an_interface_that_exists_is_not_taken, &fixture),
        cmocka_unit_test_prestate(addresses_change_within_a_network, &fixture),
        cmocka_unit_test_prestate(addresses_change_with_the_configuration, &fixture),
        cmocka_unit_test_prestate(an_address_may_get_another_length, &fixture),
        cmocka_unit_test_prestate(a_change_that_is_refused_changes_nothing, &fixture),
        cmocka_unit_test_prestate(an_address_that_does_not_come_back_costs_no_other, &fixture),
        cmocka_unit_test_prestate(routes_change_with_the_configuration, &fixture),
        cmocka_unit_test_prestate(a_kernel_without_ipv6_still_gets_the_other_addresses, &fixture),
        cmocka_unit_test_prestate(a_tap_device_serves_as_a_port_too, &fixture),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    port_system_stop();
    return failed;
}
