"""With igb's RSS, four workers need no hand-off for FullNAT, even for a peer's copies."""

import copy
import os

from held import SHOW_FLOWS, HeldConnections
from lab import wait_until
from networks import address
from plane import Plane, node
from testbed import BACK, IMAGE, SERVICES, TWO_SOCKETS, HardwareTest, configuration

SECRET = "/etc/weir/sync-secret"
ROUNDS = 20


class Steering(HardwareTest):
    machine = TWO_SOCKETS
    model = "igb with four workers"

    def add_peer(self, config):
        """Returns a node without traffic on the NAT server's host, which keeps copies of flows."""
        secret, path = os.urandom(32).hex(), self.bed.lab.path("secret")
        with open(path, "w", encoding="ascii") as file:
            file.write(secret)
        self.guest.write(SECRET, secret)
        self.guest.run(f"chmod 600 {SECRET}")
        config["flow-sync"] = {"peers": [f"{address(BACK, each)}:7470" for each in (1, 11)],
                               "secret-file": SECRET}
        other = copy.deepcopy(config) | {"node": node(name="peer")}
        other["flow-sync"]["secret-file"] = path
        for index, port in enumerate(other["ports"]):
            port["device"] = f"net_null{index},no-rx=1"
            port.pop("punt", None)
        peer = Plane(self.bed.back_host, os.path.join(IMAGE, "../objects"), other, [], None)
        peer.start(resolved=False)
        self.addCleanup(peer.stop)
        return peer

    def assert_steered(self, held):
        """One flow on the wrong worker would need a hand-off in every round."""
        def handoffs():
            return sum(each["handoffs"] for each in self.bed.ask("show workers")["workers"])

        held.exchange()
        before = handoffs()
        for _ in range(ROUNDS):
            held.exchange()
        self.assertLess(handoffs() - before, ROUNDS)

    def test_copied_flows_need_no_hand_off(self):
        config = configuration(*self.use_nics("igb"), ("nat", "fullnat"))
        config["node"]["cores"] = [1, 2, 3, 4]
        config["ports"][1]["punt"] = {"interface": "punt-back"}
        self.start(config)
        self.assertEqual({(4, "rss")}, {(port["rx_queues"], port["steering"])
                                        for port in self.bed.ports().values()})
        older = HeldConnections(self)
        peer = self.add_peer(config)
        self.bed.configure(config)
        with older.surviving("restart with other keys"):
            self.guest.run("systemctl restart weir-dataplane")

        held = HeldConnections(self)
        vips = [SERVICES["fullnat"].vip(version) for version in (4, 6)]
        held.sockets = [each for each in held.sockets if each.getpeername()[0] in vips]
        self.assert_steered(held)
        wait_until(lambda: not held.missing_from(peer.ask(*SHOW_FLOWS.split())), 60,
                   "the peer's copies")
        self.kill_and_wait_for_restart()  # it saves no keys, so the next process is like a new node
        wait_until(lambda: not held.missing_from_guest(), 60, "the guest's copies")
        self.assert_steered(held)
