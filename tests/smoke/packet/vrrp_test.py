"""An active/standby pair through keepalived: who answers for the addresses, and the failover when
a node is drained, stopped, killed, hung or cut off."""

import json
import os
import pathlib
import re
import signal
import socket
import unittest

import harness
from lab import PATIENCE, own_processor, pids_in, wait_until
from networks import address, vip
from pair import (ECHO, GATEWAY, LOCAL, SERVICES, VRRP, Pair, drained, has_keepalived, kill, role,
                  settle, stopped, vip_of, wait_for_role)
from plane import TAP, Plane

UNIT = os.path.join(os.path.dirname(os.path.abspath(__file__)),
                    "../../../configs/weir-dataplane.service.in")


def neighbours(namespace):
    """{address: MAC address}"""
    return {each["dst"]: each.get("lladdr")
            for each in json.loads(namespace.ip("-json", "neighbour", "show").stdout)}


def addresses(namespace):
    return {each["local"] for link in json.loads(namespace.ip("-json", "address").stdout)
            for each in link["addr_info"]}


def mac(namespace, interface):
    return json.loads(namespace.ip("-json", "link", "show", interface).stdout)[0]["address"]


def processes(plane, name):
    """The processes of that name in a node's namespace."""
    found = []
    for pid in pids_in(plane.namespace.name):
        try:
            if pathlib.Path(f"/proc/{pid}/comm").read_text(encoding="ascii").strip() == name:
                found.append(pid)
        except OSError:
            pass  # it has ended
    return found


@unittest.skipUnless(has_keepalived(), "keepalived is not installed")
class Ports(harness.SharedLabTest):
    @classmethod
    def build(cls):
        cls.pair = Pair(cls.lab)
        cls.planes = cls.pair.planes(harness.BUILD, Pair.configuration)
        for plane in cls.planes:
            cls.addClassCleanup(harness.assert_clean_end, plane)
            plane.start()

    def setUp(self):
        self.addCleanup(self.tell)  # the data planes that a test restarts keep running
        self.active, self.standby = settle(self.planes)
        self.expect_service(self.active)

    def shared_addresses(self):
        """(a host, the punt interface on its network, the addresses that it has looked up)"""
        vips = [vip_of(service, version) for service in SERVICES for version in (4, 6)]
        return ((self.pair.client, "punt0", vips),
                (self.pair.servers["s1"], "punt1", [*GATEWAY.values(), *LOCAL.values()]))

    def expect_service(self, plane):
        """Every VIP works, and the hosts have the node's MAC addresses in their caches."""
        for host, interface, shared in self.shared_addresses():
            own = mac(plane.namespace, interface)
            # A cache that is not corrected by an announcement stays wrong for an hour.
            host.sysctl(*(f"net.ipv{version}.neigh.eth0.{key}" for version in (4, 6) for key in
                          ("base_reachable_time=3600", "delay_first_probe_time=3600")))
            wait_until(lambda: all(neighbours(host).get(each) in (own, None) for each in shared),
                       10, f"announcements from {plane.namespace.short}")
        for service in SERVICES:
            for version in (4, 6):
                for _ in range(2):  # one for each server
                    with self.pair.client.entered(), socket.create_connection(
                            (vip_of(service, version), ECHO), 10 * PATIENCE) as connection:
                        connection.sendall(b"x")
                        self.assertRegex(connection.recv(16), rb"^[sd][12] x$")
        for host, interface, shared in self.shared_addresses():
            known = neighbours(host)
            self.assertEqual({mac(plane.namespace, interface)}, {known[each] for each in shared})

    def test_only_the_active_node_answers(self):
        """The active node hears no question, so any answer would come from the standby."""
        def forget():
            for host, _, _ in self.shared_addresses():
                host.ip("neighbour", "flush", "all")

        for namespace, wanted in ((self.active.namespace, True), (self.standby.namespace, False)):
            self.assertEqual(wanted, set(GATEWAY.values()) <= addresses(namespace))
        port = f"to-{self.active.namespace.short}"
        floods = [(segment, "link", "set", port, "type", "bridge_slave")
                  for segment in (self.pair.front, self.pair.back)]
        for segment, *command in floods:
            segment.ip(*command, "bcast_flood", "off", "mcast_flood", "off")
            self.addCleanup(segment.ip, *command, "bcast_flood", "on", "mcast_flood", "on")
        forget()
        for (host, interface, shared), network in zip(self.shared_addresses(), (1, 2)):
            own = [address(network, self.planes.index(self.standby) + 1, each) for each in (4, 6)]
            for target in (*shared, *own):
                with host.entered(), socket.socket(
                        socket.AF_INET6 if ":" in target else socket.AF_INET,
                        socket.SOCK_DGRAM) as probe:
                    probe.sendto(b"", (target, 9))
            standby = mac(self.standby.namespace, interface)
            wait_until(lambda: all(neighbours(host).get(each) == standby for each in own), 10,
                       "the standby's answers for its own addresses")
            self.assertNotIn(standby, [neighbours(host).get(each) for each in shared])

    def test_standby_forwards(self):
        client, target = self.pair.client, vip_of("direct")
        client.ip("neighbour", "replace", target, "dev", "eth0", "lladdr",
                  mac(self.standby.namespace, "punt0"))
        self.addCleanup(client.ip, "neighbour", "delete", target, "dev", "eth0")
        with client.entered(), socket.create_connection((target, ECHO), 10 * PATIENCE) as made:
            made.sendall(b"x")
            self.assertRegex(made.recv(16), rb"^d[12] x$")

    def test_drain(self):
        with drained(self.active):
            self.assertEqual((self.standby, self.active), wait_for_swap(self))
            self.assertIn("drained", self.active.ctl("show", "vrrp").stdout)
            self.assertRegex(self.active.ctl("doctor", check=False).stdout,
                             r"warning +keepalived +this node's role is standby")
            self.expect_service(self.standby)
            # With nobody else left, a drained node serves.
            kill(self.standby)
            wait_for_role(self.active, "active")
            self.expect_service(self.active)
            self.standby.start()
            wait_for_swap(self)

    def test_only_a_third_host_is_a_duplicate_address(self):
        logged = [len(plane.process.said()) for plane in self.planes]
        host, taken = self.pair.client, vip_of("nat")
        priority = pathlib.Path(f"{self.active.socket}.vrrp/priority")

        def claimants():
            return {each for plane, start in zip(self.planes, logged) for each in re.findall(
                r"duplicate address.* mac=(\S+)", plane.process.said()[start:].lower())}

        def claim():
            host.ip("neighbour", "flush", "all")
            with host.entered(), socket.socket(type=socket.SOCK_DGRAM) as probe:
                probe.bind((taken, 0))
                probe.sendto(b"", (address(1, 250), 9))  # causes an ARP request
            return own in claimants()

        with drained(self.active):
            wait_until(lambda: int(priority.read_text(encoding="ascii")) < 0, 10,
                       "a lower priority")
            with stopped(processes(self.active, "weir-vrrp")[0]):  # it learns its role late
                wait_for_role(self.standby, "active")
            new, old = (plane.ask("show", "vrrp")["since_ms"] for plane in wait_for_swap(self))
        own = mac(host, "eth0")
        host.address("eth0", f"{taken}/32")
        self.addCleanup(host.ip, "address", "delete", f"{taken}/32", "dev", "eth0")
        wait_until(claim, 20, "a warning")
        if old - new > 900:
            self.skipTest("both nodes were active for so long that a warning is right")
        self.assertEqual({own}, claimants())

    def test_stop_hands_over_first(self):
        self.active.process.signal(signal.SIGTERM)
        self.assertEqual(0, self.active.process.wait(20))
        self.assertRegex(self.active.process.said(), r"(?s) stopping .*role=standby")
        self.expect_service(self.standby)
        self.active.start()
        # The node that has returned does not preempt.
        self.assertEqual((self.standby, self.active), settle(self.planes))
        self.assertEqual(0, self.active.ask("show", "vrrp")["takeovers"])

    def test_hang(self):
        with stopped(self.active.process.pid):
            wait_for_role(self.standby, "active")
            self.expect_service(self.standby)
            wait_until(lambda: GATEWAY[4] not in addresses(self.active.namespace), 10,
                       "the hung node to give up")
        self.expect_service(settle(self.planes)[0])

    def test_a_node_without_its_link_does_not_take_the_gateway(self):
        if self.standby.driver == TAP:
            self.skipTest("a TAP device does not report the link of its wire")
        cable = f"to-{self.standby.namespace.short}"
        self.pair.front.ip("link", "set", cable, "down")
        self.addCleanup(self.pair.front.ip, "link", "set", cable, "up")
        wait_for_role(self.standby, "fault")
        self.assertIn("has no link", self.standby.ask("show", "vrrp")["why"])
        self.assertNotIn(GATEWAY[4], addresses(self.standby.namespace))

    def test_both_nodes_name_the_same_router(self):
        """WeirVrrpSplitBrain groups the nodes by this series."""
        def router(plane):
            url = f"http://{self.control_plane(plane.namespace, plane).address}/metrics"
            return wait_until(lambda: re.findall(r'weir_vrrp_router{router_id="\d+",address=.* 1',
                                                 self.curl(plane.namespace, url)), 30, "the router")
        self.assertEqual(*map(router, self.planes))

    def test_split_brain_heals(self):
        """lb1 announces last, but lb2 has the higher address and stays active."""
        lb1, lb2 = self.planes
        if self.active is lb1:
            with drained(lb1):
                wait_for_swap(self)
        with self.pair.isolated():
            wait_for_role(lb1, "active")
            own = mac(lb1.namespace, "punt0")
            wait_until(lambda: neighbours(self.pair.client)[vip_of("nat")] == own, 10,
                       "an announcement from lb1")
        self.assertEqual((lb2, lb1), settle(self.planes))
        self.expect_service(lb2)

    def test_reload_announces_new_addresses(self):
        client, floating = self.pair.client, address(1, 99)
        more = [f"fd00:1::1:{index:x}" for index in range(900)]
        client.sysctl("net.ipv4.conf.eth0.arp_accept=1")
        self.addCleanup(client.sysctl, "net.ipv4.conf.eth0.arp_accept=0")
        for target in (more[0], more[-1]):
            client.ip("neighbour", "add", target, "dev", "eth0", "lladdr", "02:00:00:00:00:99",
                      "nud", "stale")
        for plane in (self.active, self.standby):
            config = json.loads(pathlib.Path(plane.file).read_text(encoding="ascii"))
            self.addCleanup(plane.reload, config)
            plane.reload({**config, "vrrp": {**config["vrrp"], "addresses": [floating]},
                          "vips": config["vips"] + [
                              vip(f"more{index}", each, ECHO, "tcp", "direct6")
                              for index, each in enumerate(more)]})
        own = mac(self.active.namespace, "punt0")
        wait_until(lambda: all(neighbours(client).get(each) == own
                               for each in (more[0], more[-1], floating)), 10, "announcements")
        self.assertNotIn(GATEWAY[4], addresses(self.active.namespace))
        self.assertEqual((self.active, self.standby), settle(self.planes))


def wait_for_swap(test):
    wait_for_role(test.standby, "active")
    wait_for_role(test.active, "standby")
    return settle(test.planes)


def unit_capabilities():
    with open(UNIT, encoding="ascii") as file:
        line = next(each for each in file if each.startswith("CapabilityBoundingSet="))
    return ",".join(f"+{name[4:].lower()}" for name in line.split("=")[1].split())


@unittest.skipUnless(has_keepalived(), "keepalived is not installed")
class Listeners(harness.LabTest):
    """No ports. The nodes have the capabilities of the systemd unit."""

    def start(self, *versions):
        lan, self.outside = self.lab.segment("lan"), self.lab.namespace("client")
        self.floating = [address(1, 100, version) for version in versions]
        hosts = {10: self.outside, 1: self.lab.namespace("lb1"), 2: self.lab.namespace("lb2")}
        for host, namespace in hosts.items():
            self.lab.plug(lan, namespace, "eth0")
            namespace.address("eth0", *(f"{address(1, host, each)}/{24 if each == 4 else 64}"
                                        for each in versions))
        self.planes = [Plane(hosts[host], harness.BUILD, {
            "stream": {"cores": [own_processor()]},
            "vrrp": {**VRRP, "interface": "eth0", "addresses": self.floating},
            "listeners": [{"name": f"web{index}", "address": harness.url(each, "")[7:] + ":80"}
                          for index, each in enumerate(self.floating)],
            "routes": [{"name": "all", "respond": {"status": 200, "body": f"lb{host}"}}]}, [], None)
            for host in (1, 2)]
        for plane in self.planes:
            plane.under = ["setpriv", "--no-new-privs",
                           f"--bounding-set=-all,{unit_capabilities()}"]
            plane.start(resolved=False)
        self.active, self.standby = settle(self.planes)
        self.expect_service(self.active)

    def expect_service(self, plane):
        for each in self.floating:
            wait_until(lambda: self.curl(self.outside, harness.url(each), "--connect-timeout", "1",
                                         check=False) == plane.namespace.short, 20,
                       f"a response from {plane.namespace.short}")

    def test_upgrade_hang_and_kill(self):
        self.start(4, 6)
        monitor = self.active.namespace.start("monitor", "ip", "monitor", "address")
        pid = self.active.ask("upgrade")["pid"]
        self.assertEqual(0, self.active.process.wait(20))
        wait_for_role(self.active, "active")
        self.expect_service(self.active)
        self.assertEqual(0, self.standby.ask("show", "vrrp")["takeovers"])
        self.assertNotIn("Deleted", monitor.said())
        with stopped(pid):
            wait_for_role(self.standby, "active")
            self.expect_service(self.standby)
        self.assertEqual((self.standby, self.active), settle(self.planes))
        kill(self.standby)
        self.expect_service(self.active)
        os.kill(pid, signal.SIGTERM)
        for plane in self.planes:
            wait_until(lambda: not processes(plane, "keepalived") + processes(plane, "weir-vrrp"),
                       10, "keepalived to end with the data plane")
            self.assertFalse(set(self.floating) & addresses(plane.namespace))

    def test_a_drain_needs_no_new_file(self):
        self.start(4)
        os.mkdir(self.active.socket + ".vrrp/new")
        self.active.ctl("node", "drain")
        self.expect_service(self.standby)

    def test_ipv6_and_crash_of_keepalived(self):
        self.start(6)
        for pid in processes(self.active, "keepalived"):
            os.kill(pid, signal.SIGKILL)
        self.active.process.wait_for_words("role=stopped")
        active, standby = settle(self.planes)
        self.expect_service(active)
        self.assertNotIn(self.floating[0], addresses(standby.namespace))
        os.kill(processes(active, "weir-vrrp")[0], signal.SIGKILL)
        self.expect_service(standby)
        self.assertIn("weir-vrrp has exited", active.ask("show", "vrrp")["why"])
        self.assertEqual("stopped", role(active))
        for plane in self.planes:
            harness.assert_clean_end(plane)


if __name__ == "__main__":
    harness.main()
