"""Memory, link settings and a bond on a machine with two NUMA nodes and four workers."""

from failures_test import DROP_IN, FailureTest
from lab import wait_until
from networks import address
from testbed import FRONT, SERVICES, TWO_SOCKETS, configuration

POOL = "/sys/devices/system/node/node{}/hugepages/hugepages-2048kB"


class TwoSockets(FailureTest):
    machine = TWO_SOCKETS

    def setUp(self):
        self.nics = self.use_nics("igb")
        self.config = configuration(*self.nics)
        self.config["node"]["cores"] = [1, 2, 3, 4]

    def reserve(self, *counts):
        self.guest.run("\n".join(f"echo {count} >{POOL.format(node)}/nr_hugepages"
                                 for node, count in enumerate(counts)))

    def test_the_advised_pages_are_enough(self):
        """The main thread is on node 0, and the NICs are on node 1."""
        self.addCleanup(self.reserve, 320, 320)
        self.reserve(0, 0)
        self.config["ports"][0] |= {"link": {"speed": "1G", "pause": "rx"},
                                    "punt": {"interface": "weir-front"}}
        message = self.refusal(self.config)
        first, second = self.doctor("huge-pages")
        self.assertEqual(f"echo 16 > {POOL.format(0)}/nr_hugepages", first["command"])
        self.assertIn(second["command"], message)
        self.guest.run(f"{first['command']}; {second['command']}")
        self.addCleanup(self.stop)
        self.start()
        self.assertEqual("nat\n", self.wait_for_service(SERVICES["nat"].vip(4)))
        self.assertEqual(["ok"], [each["severity"] for each in self.doctor("huge-pages")])

        port = self.bed.ask("show ports --links --xstats")["ports"][0]
        self.assertEqual((1, 4, "rss"), (port["numa_node"], port["rx_queues"], port["steering"]))
        self.assertEqual([(1000, None, "rx")], [(link["speed_mbps"], link["fec"], link["pause"])
                                                for link in port["links"]])
        self.assertTrue({row["name"]: row["value"] for row in port["xstats"]}["rx_total_packets"])

    def test_a_unit_without_a_capability(self):
        self.addCleanup(self.guest.run, f"rm {DROP_IN}/caps.conf; systemctl daemon-reload")
        self.guest.run("printf '[Service]\\nCapabilityBoundingSet=~CAP_NET_ADMIN\\n' "
                       f">{DROP_IN}/caps.conf; systemctl daemon-reload")
        self.config["ports"][0]["punt"] = {"interface": "weir-front"}
        self.bed.configure(self.config)
        self.assertIn("lacks CAP_NET_ADMIN'", str(self.doctor("privileges")))

    def test_a_bond_waits_before_it_fails_back(self):
        def assert_carries(*states):
            wait_until(lambda: states == tuple(
                each["state"] for each in self.bed.ports()["front"]["members"]), 30, str(states))
            wait_until(lambda: self.bed.client.run("ping", "-c1", "-W1", address(FRONT, 1),
                                                   check=False).returncode == 0, 30, "a ping")

        self.bed.connect(self.nics[1], FRONT)
        bond = {"members": [nic.pci for nic in self.nics], "up-delay": "10s"}
        port = self.config["ports"][0] | {"device": "net_bonding0", "bond": bond}
        self.addCleanup(self.stop)
        self.start({"node": self.config["node"], "ports": [port]})
        assert_carries("active", "standby")
        self.addCleanup(self.guest.set_link, self.nics[0].name, True)
        self.guest.set_link(self.nics[0].name, False)
        assert_carries("down", "active")
        self.guest.set_link(self.nics[0].name, True)
        assert_carries("standby", "active")
        assert_carries("active", "standby")
