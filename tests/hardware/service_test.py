"""What systemctl and dpkg do to a node with a VRRP address, and a kernel without IPv6."""

import copy
import os
import select
import socket

from lab import PATIENCE, wait_until
from networks import address
from pair import role
from plane import Plane
from testbed import BACK, FRONT, IMAGE, SERVICES, HardwareTest, Machine, configuration, nic_pairs

GUEST, SERVER, FLOATING = (address(BACK, host) for host in (20, 11, 100))
SERVER_PORT = 9001
IPPROTO_VRRP, VRRP_GROUP = 112, "224.0.0.18"
# See dataplane/vrrp/priority.c. keepalived sends 0 when it gives up its addresses.
HEALTHY, STOPPING, RESIGNED = 17, 7, 0
NEW_MESSAGES = "journalctl --sync; journalctl --output=cat --cursor-file=/run/cursor"
DROP_IN = "/run/systemd/system/weir-dataplane.service.d"


def site(name, interface):
    return {
        "node": {"name": name},
        "stream": {"cores": [0], "connections": 100, "stop-timeout": "10m"},
        # An emulated node can be silent for seconds.
        "vrrp": {"interface": interface, "router-id": 52, "interval": "2s", "hang-timeout": "60s",
                 "addresses": [FLOATING]},
        "listeners": [{"name": "web", "address": ":80"}],
        "routes": [{"name": "held", "paths": ["/held"], "backend": "app"},
                   {"name": "name", "respond": {"status": 200, "body": name}}],
        "backends": [{"name": "app", "timeout": "10m",
                      "servers": [{"address": f"{SERVER}:{SERVER_PORT}"}]}]}


class FloatingAddress(HardwareTest):
    """The guest starts each test as the active node. Its advertisements show what a peer sees."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.config = site("guest", cls.use_kernel_nic())
        cls.config["node"]["user"] = "weir"
        cls.addClassCleanup(cls.stop, "weir-controlplane")

    def setUp(self):
        self.host = self.bed.back_host
        self.bed.configure(self.config)
        self.addCleanup(self.stop)
        with self.host.entered():
            self.server = self.enterContext(socket.create_server((SERVER, SERVER_PORT)))
            self.vrrp = self.enterContext(
                socket.socket(socket.AF_INET, socket.SOCK_RAW, IPPROTO_VRRP))
        self.vrrp.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP,
                             socket.inet_aton(VRRP_GROUP) + socket.inet_aton(SERVER))
        self.server.settimeout(60 * PATIENCE)
        self.guest.run("systemctl start weir-dataplane")
        self.wait_for_node("guest")
        wait_until(lambda: max(self.priorities(), default=0) >= HEALTHY, 60, "an advertisement")

    def wait_for_node(self, name):
        wait_until(lambda: self.wait_for_service(FLOATING, namespace=self.host) == name, 60,
                   f"a response from {name}")

    def priorities(self):
        """Yields the priority in each of the guest's advertisements that is still unread."""
        while select.select([self.vrrp], [], [], 0)[0]:
            packet, (source, _) = self.vrrp.recvfrom(1500)
            if source == GUEST:
                yield packet[22]

    def lowered_priorities(self):
        return [each for each in self.priorities() if each < HEALTHY]

    def assert_lowers_priority_to(self, priority):
        self.assertEqual(priority, wait_until(self.lowered_priorities, 60, "a lower priority")[0])

    def hold_request(self, host):
        """Returns a function that sends the response, and checks that the client gets it."""
        with self.host.entered():
            client = self.enterContext(socket.create_connection((host, 80), 60 * PATIENCE))
        client.sendall(b"GET /held HTTP/1.0\r\nHost: a\r\n\r\n")
        upstream = self.enterContext(self.server.accept()[0])
        upstream.recv(4096)

        def finish():
            upstream.sendall(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
            self.assertIn(b" 204 ", client.recv(4096))
            client.close()
        return finish

    def set_in_unit(self, setting):
        self.addCleanup(self.guest.run, f"rm -r {DROP_IN}; systemctl daemon-reload; "
                                        "systemctl reset-failed")
        self.guest.run(f"""mkdir {DROP_IN}; printf '[Service]\\n{setting}\\n' >{DROP_IN}/test.conf
                           systemctl daemon-reload""")

    def assert_nothing_is_left(self):
        self.assertNotIn(FLOATING, self.guest.run("ip address").output)
        self.guest.run("test ! -e /sys/fs/cgroup/system.slice/weir-dataplane.service")

    def test_a_stop_keeps_the_address_while_it_waits_for_a_peer(self):
        finish = self.hold_request(FLOATING)
        self.guest.run("systemctl stop --no-block weir-dataplane")
        self.assert_lowers_priority_to(STOPPING)
        finish()
        self.stop()
        self.assert_nothing_is_left()

    def test_a_restart_hands_the_address_to_the_peer(self):
        peer = Plane(self.bed.host("standby", BACK, 21), os.path.join(IMAGE, "../objects"),
                     site("peer", "eth0")).start(resolved=False)
        self.addCleanup(peer.stop)
        wait_until(lambda: role(peer) == "standby", 60, "the peer to be the standby")
        self.guest.run("systemctl restart weir-dataplane")
        self.assert_lowers_priority_to(STOPPING)
        self.wait_for_node("peer")
        wait_until(lambda: self.bed.ask("show vrrp")["role"] == "standby", 60, "the guest's return")
        self.assertNotIn(FLOATING, self.guest.run("ip address").output)

    def test_a_reload_and_a_package_upgrade_keep_the_address(self):
        self.guest.run(f"{NEW_MESSAGES} >/dev/null; systemctl start weir-controlplane")
        finish, finish_in_stop = self.hold_request(FLOATING), self.hold_request(GUEST)
        config = copy.deepcopy(self.config)
        config["routes"][1]["respond"]["body"] = "reloaded"
        self.bed.configure(config)
        self.guest.run("systemctl reload weir-dataplane weir-controlplane")
        self.wait_for_node("reloaded")
        self.assertIn("upgraded: process", self.guest.run("dpkg --install /srv/weir.deb").output)
        self.wait_for_node("reloaded")
        finish()
        self.assertEqual([], self.lowered_priorities())
        self.assertNotRegex(self.guest.run(NEW_MESSAGES).output, "not our child|SIGKILL")

        # The old process finishes its last request after the new one has exited.
        self.guest.run("systemctl stop --no-block weir-dataplane")
        self.assert_lowers_priority_to(STOPPING)
        wait_until(lambda: self.bed.unit()["MainPID"] == "0", 60, "the exit of the new process")
        finish_in_stop()
        self.stop()
        self.assert_nothing_is_left()

    def test_a_crash_releases_the_address(self):
        self.set_in_unit("Restart=no")  # the next keepalived would remove a leftover address
        self.guest.run(f"{NEW_MESSAGES} >/dev/null; kill -KILL {self.bed.unit()['MainPID']}")
        wait_until(lambda: self.bed.unit()["ActiveState"] == "failed", 60, "the end of the unit")
        self.assert_nothing_is_left()
        self.assert_lowers_priority_to(RESIGNED)
        self.assertNotIn("SIGKILL", self.guest.run(NEW_MESSAGES).output)

    def test_a_stop_that_takes_too_long_ends_with_sigkill(self):
        self.set_in_unit("TimeoutStopSec=8")
        self.hold_request(GUEST)
        self.guest.run("systemctl stop weir-dataplane")
        self.assertEqual("9\n", self.guest.run(
            "systemctl show --value --property=ExecMainStatus weir-dataplane").output)
        self.assert_nothing_is_left()


class WithoutIpv6(HardwareTest):
    machine = Machine(nic_pairs("virtio-net-pci"),
                      kernel_arguments="isolcpus=1-2 hugepages=256 ipv6.disable=1")

    def test_both_planes_serve_ipv4(self):
        config = site("guest", "punt-back") | configuration(*self.use_nics("virtio"))
        for port in config["ports"]:
            port |= {"addresses": port["addresses"][:1],
                     "punt": {"interface": f"punt-{port['name']}"}}
        for section in ("pools", "vips"):
            config[section] = [each for each in config[section] if each["name"].startswith("nat4")]
        self.guest.run("umask 077; cat /etc/machine-id /etc/machine-id >/etc/weir/secret")
        self.start(config | {
            "bgp": {"table": 87, "hang-timeout": "60s"},
            "flow-sync": {"peers": [f"{address(BACK, 1)}:7470"],
                          "secret-file": "/etc/weir/secret"}})
        self.guest.write("/etc/default/weir-controlplane", 'OPTIONS="--listen :9600"\n')
        self.addCleanup(self.stop, "weir-controlplane")
        for command in ("systemctl start weir-controlplane", "weirctl upgrade --timeout 5m"):
            self.guest.run(command)
            self.assertEqual("guest", self.wait_for_service(address(FRONT, 1)))
            self.assertEqual("nat\n", self.wait_for_service(SERVICES["nat"].vip(4)))
            wait_until(lambda: self.guest.run("ip route show table 87", check=False).output
                       .count(SERVICES["nat"].vip(4)), 60, "the route of the VIP")
        self.guest.run("curl --fail --silent 127.0.0.1:9600/metrics")
        self.assertEqual(["ok"], [each["severity"] for each in self.doctor("listeners")])
