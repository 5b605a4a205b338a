"""NAT and FullNAT connections outlive an upgrade, a restart and a failover on emulated NICs."""

import copy
import os

import networks
from held import SHOW_FLOWS, HeldConnections, upgrade
from lab import wait_until
from networks import address, prefixes
from pair import kill, role
from plane import Plane, best_driver, device, node
from testbed import BACK, FRONT, IMAGE, HardwareTest, configuration

MODES = ("nat", "fullnat")
SECRET = "/etc/weir/sync-secret"


def with_punt(config):
    for port in config["ports"]:
        port["punt"] = {"interface": f"punt-{port['name']}"}
    return config


class HandoverTests:
    model = None
    steering = "handoff"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.config = with_punt(configuration(*cls.use_nics(cls.model), MODES))
        cls.start(cls.config)

    def setUp(self):
        self.held = HeldConnections(self)
        self.addCleanup(self.bed.configure, self.config)

    def assert_spreads(self):
        """New connections use both queues. With RSS, their packets need no hand-off."""
        self.assertEqual({(2, self.steering)}, {(port["rx_queues"], port["steering"])
                                                for port in self.bed.ports().values()})
        self.assert_carries_fullnat(self.steering)

    def assert_rolled_back(self, before):
        """A process without root cannot open the NICs again, so a new one runs its version."""
        wait_until(lambda: self.guest.run(f"test -e /proc/{before}", check=False).code, 60,
                   "the old process to exit")
        self.assertEqual(str(self.bed.ask("show status")["pid"]), self.bed.unit()["MainPID"])

    def test_a_restart(self):
        with self.held.surviving("restart"):
            self.guest.run("systemctl restart weir-dataplane")
        self.assert_spreads()

    def test_an_upgrade(self):
        with self.held.surviving("upgrade"):
            upgrade(self.bed)
        self.assert_spreads()

    def test_a_failed_upgrade(self):
        """The new process fails at the second NIC, after it has started the first."""
        before = self.bed.unit()["MainPID"]
        config = copy.deepcopy(self.config)
        config["ports"][1]["link"] = {"fec": "rs"}
        self.bed.configure(config)
        with self.held.surviving("failed upgrade"):
            result = self.guest.run("weirctl upgrade", check=False)
        self.assertRegex(result.output, "(?s)port back.*refuses link.fec.*keeps serving")
        self.assert_rolled_back(before)
        self.assert_spreads()

    def test_upgrades_to_one_worker_and_back(self):
        for cores in ([1], [1, 2]):
            self.bed.configure({**self.config, "node": {**self.config["node"], "cores": cores}})
            with self.held.surviving(f"upgrade to the cores {cores}"):
                upgrade(self.bed)
        self.assert_spreads()


class IgbHandover(HandoverTests, HardwareTest):
    model, steering = "igb", "rss"

    def test_a_new_process_that_is_killed(self):
        """It has a NIC by then. This driver takes long enough to open both."""
        before = self.bed.unit()["MainPID"]
        with self.held.surviving("killed upgrade"):
            output = self.guest.run(f"""
                weirctl upgrade &
                until new=$(pgrep --newest weir-dataplane) && [ $new != {before} ] &&
                    ls -l /proc/$new/fd | grep -q vfio-device; do
                    kill -0 $! || exit 1
                    sleep 0.1
                done
                kill -KILL $new
                wait""").output
        self.assertRegex(output, "(?s)upgrade failed.*keeps serving")
        self.assert_rolled_back(before)
        self.assert_spreads()


class VirtioHandover(HandoverTests, HardwareTest):
    model = "virtio"

    def test_too_few_huge_pages_refuse_an_upgrade(self):
        before = self.bed.unit()["MainPID"]
        self.guest.run("mkdir -p /run/taken; mount -t hugetlbfs none /run/taken")
        try:
            self.guest.run("""free=$(cat /sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages)
                              fallocate --length $((2 * free))MiB /run/taken/pages""")
            self.assertFalse(self.bed.ask("show status")["upgradable"])
            result = self.guest.run("weirctl upgrade", check=False)
        finally:
            self.guest.run("umount /run/taken")
        self.assertNotEqual(0, result.code)
        self.assertRegex(result.output, "(?s)the free huge pages do not hold.*restart")
        self.assertEqual(before, self.bed.unit()["MainPID"])
        self.assertTrue(self.bed.ask("show status")["upgradable"])


class BondHandover(HardwareTest):
    model = "a bond of igb and e1000e"

    def test_an_upgrade(self):
        first, second = self.use_nics("igb"), self.use_nics("e1000e")
        config = configuration(*first, MODES)
        config["ports"][0] |= {"device": "net_bonding0", "bond": {
            "up-delay": "1s", "members": [first[0].pci, second[0].pci]}}
        self.start(config)
        with HeldConnections(self).surviving("upgrade"):
            upgrade(self.bed)
        wait_until(lambda: [each["state"] for each in self.bed.ports()["front"]["members"]] ==
                   ["active", "standby"], 30, "both members")


class FailoverTests:
    """The guest's peer runs the package's program on the host. The pair shares the servers'
    gateway .1, and synchronizes over its addresses in the back network, .3 and .2."""

    model = None

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        nics = cls.use_nics(cls.model)
        secret = os.urandom(32).hex()
        cls.guest.write(SECRET, secret)
        cls.guest.run(f"chmod 600 {SECRET}")
        cls.start(cls.pair_configuration(nics, 3, SECRET))

        lab, switch, driver = cls.bed.lab, cls.bed.switch, best_driver()
        host, wires = lab.namespace(f"peer_{cls.model}"), [networks.FRONT, networks.BACK]
        with open(lab.path("secret"), "w", encoding="ascii") as file:
            file.write(secret)
        config = cls.pair_configuration(nics, 2, file.name) | {"node": node(name="peer")}
        for index, (wire, network) in enumerate(zip(wires, (FRONT, BACK))):
            lab.wire(host, wire, switch, f"peer{network}")
            cls.addClassCleanup(switch.ip, "link", "delete", f"peer{network}")
            switch.ip("link", "set", f"peer{network}", "master", f"bridge{network}")
            host.silence(wire)
            config["ports"][index]["device"] = device(driver, index, wire)
        cls.peer = Plane(host, os.path.join(IMAGE, "../objects"), config, wires, driver)

    @staticmethod
    def pair_configuration(nics, number, secret_file):
        config = with_punt(configuration(*nics, MODES))
        for port, network in zip(config["ports"], (FRONT, BACK)):
            port["addresses"] = prefixes(network, number)
        return config | {
            # An emulated node can be silent for seconds.
            "vrrp": {"interface": "punt-front", "router-id": 51, "interval": "2s",
                     "hang-timeout": "30s", "addresses": [address(BACK, 1), address(BACK, 1, 6)]},
            "flow-sync": {"peers": [f"{address(BACK, each)}:7470" for each in (2, 3)],
                          "secret-file": secret_file}}

    def wait_for_roles(self, guest, peer=None):
        wait_until(lambda: (not peer or role(self.peer) == peer) and
                   self.bed.ask("show vrrp")["role"] == guest, 90, f"the guest to be {guest}")

    def test_connections_follow_the_role(self):
        self.wait_for_roles("active")
        self.addCleanup(lambda: self.peer.process.running() and self.peer.stop())
        self.peer.start()
        self.wait_for_roles("active", "standby")
        first = HeldConnections(self)
        wait_until(lambda: not first.missing_from(self.peer.ask(*SHOW_FLOWS.split())), 60,
                   "the peer's copies")
        with first.surviving("drain of the guest"):
            self.guest.run("weirctl node drain")
            self.wait_for_roles("standby", "active")
        self.guest.run("weirctl node undrain")

        second = HeldConnections(self)
        with first.surviving("upgrade of the standby guest"):
            upgrade(self.bed)
            self.wait_for_roles("standby", "active")
        wait_until(lambda: not second.missing_from_guest(), 60, "the guest's copies")
        with second.surviving("kill of the peer"):
            kill(self.peer)
            self.wait_for_roles("active")
        first.exchange()

        with second.surviving("upgrade of the active guest"):
            upgrade(self.bed)
            self.wait_for_roles("active")


class IgbFailover(FailoverTests, HardwareTest):
    model = "igb"


class VirtioFailover(FailoverTests, HardwareTest):
    model = "virtio"
