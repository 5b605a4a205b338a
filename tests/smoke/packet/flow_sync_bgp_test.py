"""Two nodes behind a router with BIRD and ECMP synchronize their flows. Downloads, idle
connections and UDP flows survive a drain, a stop, a kill, a return and a split of the sync link."""

import signal
import sys

import harness
from bgp_test import ROUTER, EcmpTest, client_and_router, on_lan, sample_with, start_bird
from lab import find_program, wait_until
from members import take_vip
from networks import FRONT, vip
from plane import TAP, Plane, device, node
from servers import Nginx, start_echo
from survivors import ECHO, SAMPLE, WEB, SurvivalTest, wait_for_copies, wait_for_sync, write_secret

# Address: the pool's forwarding mode, and further keys of its TCP VIPs.
VIPS = {"192.0.2.80": ("fullnat", {}), "2001:db8::80": ("fullnat", {}),
        "192.0.2.81": ("fullnat", {"syn-proxy": "always"}),
        "192.0.2.82": ("direct", {}), "2001:db8::82": ("direct", {})}


def locals_of(host):
    return [f"10.1.0.{200 + host}", f"fd00:1::{200 + host}"]


class FlowSync(EcmpTest, SurvivalTest):
    """client -- router -- lan with lb1, lb2, s11 and s12. The sync link joins lb1 and lb2."""

    @classmethod
    def build(cls):
        lab, lan = cls.lab, cls.lab.segment("lan")
        cls.outside, cls.router = client_and_router(lab, lan)
        start_bird(cls.router, ROUTER.replace("10.9.0.2", "10.1.0.2").replace("fd00:9", "fd00:1"))
        cls.servers = [cls.add_server(lan, host) for host in (11, 12)]
        cls.secret, cls.vips = write_secret(lab), list(VIPS)
        nodes = {host: lab.namespace(f"lb{host}") for host in (1, 2)}
        lab.wire(nodes[1], "sync", nodes[2], "sync")
        cls.planes = {host: cls.add_node(lan, host, nodes[host]) for host in nodes}

    @classmethod
    def add_server(cls, lan, host):
        server = cls.plug_server(lan, host)
        direct = [address for address, (forward, _) in VIPS.items() if forward == "direct"]
        take_vip(server, *direct)
        Nginx(server, f"s{host}", {"sample": SAMPLE})
        start_echo(server, f"s{host}", "tcp", ECHO)
        for address in (*direct, f"10.1.0.{host}", f"fd00:1::{host}"):
            start_echo(server, f"s{host}", "udp", ECHO, address)
        return server

    @classmethod
    def add_node(cls, lan, host, namespace):
        cls.lab.plug(lan, namespace, FRONT)
        namespace.silence(FRONT)
        namespace.address("sync", f"10.9.0.{host}/24")
        config = {
            "node": node(name=f"lb{host}", cores=[0, 1], **{"hash-seed": 65}),
            "bgp": {"hold-down": "100ms", "stop-delay": "60s", "hang-timeout": "1m"},
            "flow-sync": {"listen": f"10.9.0.{host}:7470", "peers": [f"10.9.0.{3 - host}:7470"],
                          "secret-file": cls.secret},
            "ports": [{"name": "lan", "device": device(TAP, 0, FRONT), "queues": 2,
                       "addresses": [f"10.1.0.{host}/24", f"fd00:1::{host}/64"],
                       "local-addresses": locals_of(host),
                       "gateway": ["10.1.0.254", "fd00:1::fe"], "punt": {"interface": "punt0"}}],
            "pools": [], "vips": []}
        for index, (address, (forward, more)) in enumerate(VIPS.items()):
            pool = f"p{index}"
            config["pools"].append({
                "name": pool, "forward": forward, "balancer": "round-robin",
                "members": [{"address": on_lan(each, address)} for each in (11, 12)]})
            config["vips"] += [{**vip(f"echo{index}", address, ECHO, "tcp", pool), **more},
                               {**vip(f"web{index}", address, WEB, "tcp", pool), **more},
                               vip(f"udp{index}", address, ECHO, "udp", pool)]
        plane = Plane(namespace, harness.BUILD, config, [FRONT], TAP)
        plane.keeps_flows = True
        cls.addClassCleanup(cls.stop_at_once, plane)
        start_bird(namespace, sample_with(("10.1.0.1;", f"10.1.0.{host};"),
                                          ("fd00:1::1;", f"fd00:1::{host};")))
        return plane.start()

    def setUp(self):
        super().setUp()
        for plane in self.planes.values():
            wait_for_sync(plane)

    def wait_for_locals(self, host, state):
        """Waits until a node shows the local addresses of its peer in that state."""
        def states():
            return {each["address"]: each["state"]
                    for each in self.planes[host].ask("show", "locals")["locals"]}
        expected = {**dict.fromkeys(locals_of(host), "active"),
                    **dict.fromkeys(locals_of(3 - host), state)}
        wait_until(lambda: states() == expected, 20, f"local addresses {expected}")

    def test_drain_stop_and_return(self):
        plane = self.planes[1]
        with self.under_load():
            wait_for_copies(self.clients, *self.planes.values())
            with self.opening_connections():
                plane.ctl("node", "drain")
                self.wait_for_nodes(2)
            with self.opening_connections():
                plane.ctl("node", "undrain")
                self.wait_for_nodes(1, 2)
            with self.opening_connections():
                plane.process.signal(signal.SIGTERM)
                self.wait_for_nodes(2)
                self.load.goes_on(3, "traffic during the stop delay")
                self.assertEqual(0, plane.stop())  # the second signal
                self.wait_for_locals(2, "adopted")
            with self.opening_connections():
                plane.start()
                self.wait_for_nodes(1, 2)
                self.wait_for_locals(2, "peer")

    def test_kill_and_return(self):
        plane = self.planes[2]
        with self.under_load():
            wait_for_copies(self.clients, *self.planes.values())
            plane.process.kill()
            self.wait_for_nodes(1)
            self.wait_for_locals(1, "adopted")
            self.expect_traffic()
            plane.start()
            self.wait_for_nodes(1, 2)
            self.wait_for_locals(1, "peer")

    def test_split_of_the_sync_link(self):
        """Both nodes keep their addresses. Flows from the time of the split are sent after it."""
        link = self.planes[1].namespace
        link.ip("link", "set", "sync", "down")
        wait_for_sync(self.planes[1], "unreachable")
        self.addCleanup(link.ip, "link", "set", "sync", "up")
        with self.under_load():
            for host in self.planes:
                self.wait_for_locals(host, "peer")
            link.ip("link", "set", "sync", "up")
            wait_for_copies(self.clients, *self.planes.values())
            self.addCleanup(self.planes[1].ctl, "node", "undrain")
            self.planes[1].ctl("node", "drain")
            self.wait_for_nodes(2)


if __name__ == "__main__":
    if not find_program("bird"):
        print("skipped: bird is not installed (tools/install-packages does that)")
        sys.exit(harness.SKIPPED)
    harness.main()
