"""An active/standby pair with two workers synchronizes its flows. Downloads, idle connections and
UDP flows survive a drain, a kill, a return and a split of the sync link."""

import collections
import contextlib
import os
import signal
import socket
import struct
import unittest

import harness
from lab import PATIENCE, adopt_orphans, wait_until
from networks import vip
from pair import SERVICES, Pair, drained, has_keepalived, kill, settle, vip_of, wait_for_role
from plane import TAP, Plane, device, node, tap_interface
from servers import Nginx
from survivors import ECHO, SAMPLE, WEB, SurvivalTest, wait_for_copies, wait_for_sync, write_secret

PEERS = ["10.9.0.1:7470", "10.9.0.2:7470"]


@unittest.skipUnless(has_keepalived(), "keepalived is not installed")
class FlowSync(SurvivalTest):
    @classmethod
    def build(cls):
        cls.pair, cls.secret = Pair(cls.lab), write_secret(cls.lab)
        cls.outside = cls.pair.client
        cls.vips = [vip_of(service, version) for service in SERVICES for version in (4, 6)]
        for name, server in cls.pair.servers.items():
            Nginx(server, name, {"sample": SAMPLE})
        cls.planes = cls.pair.planes(harness.BUILD, cls.configuration)
        for plane in cls.planes:
            plane.keeps_flows = True
            cls.addClassCleanup(harness.assert_clean_end, plane)
            plane.start()

    @classmethod
    def configuration(cls, host, driver):
        return {**Pair.configuration(host, driver, (ECHO, WEB), cores=[0, 1]),
                "flow-sync": {"peers": PEERS, "secret-file": cls.secret}}

    def setUp(self):
        self.addCleanup(self.tell)  # the data planes that a test restarts keep running
        for plane in self.planes:
            wait_for_sync(plane)
        self.active, self.standby = settle(self.planes)

    def test_both_nodes_give_a_flow_to_the_same_worker(self):
        def workers(plane):
            shown = plane.ask("show", "flows", "--vip", "nat4-7", "--limit", "10000")
            return {flow["client_port"]: flow["worker"] for flow in shown["flows"]}

        with self.outside.entered():
            ports = [self.enterContext(socket.create_connection((vip_of("nat"), ECHO)))
                     .getsockname()[1] for _ in range(24)]
        wait_until(lambda: set(ports) <= set(workers(self.standby)), 20, "the copies")
        self.assertLessEqual(workers(self.standby).items(), workers(self.active).items())

    def test_drain(self):
        with self.under_load():
            wait_for_copies(self.clients, self.standby)
            with self.opening_connections(), drained(self.active):
                wait_for_role(self.standby, "active")
                wait_for_role(self.active, "standby")

    def test_upgrade_of_the_active_node(self):
        adopt_orphans()
        with self.under_load():
            successor = self.active.ask("upgrade")["pid"]
            self.assertEqual(0, self.active.process.wait(30))
            wait_for_sync(self.active)
            self.assertEqual((self.active, self.standby), settle(self.planes))
            wait_for_copies(self.clients, self.standby)
            os.kill(successor, signal.SIGTERM)
            self.assertEqual(0, os.waitpid(successor, 0)[1])
        self.active.start()

    def test_kill_and_return(self):
        """The node that returns gets the idle connections from a peer that has only copies."""
        with self.under_load():
            wait_for_copies(self.clients, self.standby)
            kill(self.active)
            wait_for_role(self.standby, "active")
            self.load.goes_on(3, "traffic on the standby")
            self.active.start()
            wait_for_sync(self.active)
            with drained(self.standby):
                wait_for_role(self.active, "active")
                wait_for_role(self.standby, "standby")

    def test_flows_from_a_split_are_sent_after_it(self):
        split = self.enterContext(contextlib.ExitStack())
        split.enter_context(self.pair.sync_link_split())
        wait_for_sync(self.active, "unreachable")
        with self.under_load():
            split.close()
            wait_for_copies(self.clients, self.standby)
            kill(self.active)
            wait_for_role(self.standby, "active")
        self.active.start()

    def test_drain_waits_for_a_peer_that_lacks_flows(self):
        def peer():
            return next(each for each in self.active.ask("show", "flow-sync")["peers"]
                        if each["state"] != "self")

        config = self.configuration(self.planes.index(self.standby) + 1, self.standby.driver)
        self.addCleanup(self.standby.reload, config)
        self.standby.reload({**config, "access": [{"name": "all", "action": "deny"}]})
        with self.under_load():
            flows = len(self.clients.idle + self.clients.busy)
            wait_until(lambda: peer()["state"] == "repairing" and peer()["missing"] >= flows, 20,
                       "the missing flows to be counted")
            self.addCleanup(self.active.ctl, "node", "undrain")
            self.assertRegex(self.active.ctl("node", "drain").stderr, r"peer lacks up to \d+ of")
            self.assertEqual("", self.active.ask("show", "vrrp")["why"])
            self.standby.reload(config)
            wait_for_role(self.standby, "active")
        self.active.process.wait_for_words("so the drain waits")

    def test_flows_of_a_removed_server_reach_a_node_that_starts(self):
        configs = [self.configuration(host, self.active.driver) for host in (1, 2)]
        with self.under_load():
            udp = [flow for flow in self.clients.busy if flow.is_udp]  # these would move
            self.clients.busy = [flow for flow in self.clients.busy if flow not in udp]
            for flow in udp:
                self.addCleanup(flow.socket.close)
            self.load.goes_on(2, "traffic without UDP")
            for plane, config in zip(self.planes, configs):
                self.addCleanup(plane.reload, config)
                plane.reload({**config, "pools": [{**pool, "members": pool["members"][:1]}
                                                  for pool in config["pools"]]})
            kill(self.standby)
            self.standby.start()
            wait_for_sync(self.standby)
            with drained(self.active):
                wait_for_role(self.standby, "active")
                wait_for_role(self.active, "standby")

    def test_preferred_node_waits_for_the_flows(self):
        with self.under_load():
            with self.pair.sync_link_split():
                wait_for_sync(self.standby, "unreachable")
                for plane, priority in (self.active, 100), (self.standby, 110):
                    config = self.configuration(self.planes.index(plane) + 1, plane.driver)
                    self.addCleanup(plane.reload, config)
                    plane.write({**config, "vrrp": {**config["vrrp"], "priority": priority}})
                self.standby.reload()
                self.active.reload()
                shown = self.standby.ask("show", "vrrp")
                self.assertEqual(("standby", 16), (shown["role"], shown["priority"]))
                self.assertIn("may lack flows", shown["why"])
            wait_for_role(self.standby, "active")

    def test_replayed_forged_and_malformed_datagrams(self):
        """They come from the peer's own address and port, and describe a closed connection."""
        def states():
            shown = self.standby.ask("show", "flows", "--vip", "nat4-7", "--limit", "10000")
            return {flow["client_port"]: flow["state"] for flow in shown["flows"]}

        def rejected():
            return collections.Counter(self.standby.ask("show", "flow-sync")["rejected"])

        def raw_socket(plane):
            with plane.namespace.entered():
                return self.enterContext(socket.socket(type=socket.SOCK_RAW,
                                                       proto=socket.IPPROTO_UDP))

        tap, sender = raw_socket(self.standby), raw_socket(self.active)
        tap.settimeout(10 * PATIENCE)
        with self.outside.entered(), socket.create_connection((vip_of("nat"), ECHO)) as client:
            host, port = client.getsockname()
            endpoint = socket.inet_aton(host) + port.to_bytes(2, "big")
            packet = next(each for each in (tap.recv(2000) for _ in range(1000))
                          if endpoint in each)
            wait_until(lambda: states().get(port) == "established", 20, "the copy")
        wait_until(lambda: states().get(port) == "closing", 20, "the end of the copy")
        genuine, before = packet[28:], rejected()
        forged = genuine.replace(endpoint, endpoint[:4] + b"\0\1")  # client port 1
        for datagram in (genuine, forged, genuine[:-1], genuine[:55], genuine + bytes(1200)):
            sender.sendto(struct.pack("!4H", 7470, 7470, 8 + len(datagram), 0) + datagram,
                          (socket.inet_ntoa(packet[16:20]), 0))
        expected = collections.Counter({"replayed": 1, "bad-mac": 2, "malformed": 2})
        wait_until(lambda: rejected() - before >= expected, 20, f"the counts {expected}")
        self.assertEqual(("closing", None), (states().get(port), states().get(1)))
        wait_for_sync(self.standby)

    def test_foreign_datagrams_and_a_new_secret(self):
        def rejected(reason):
            return self.active.ask("show", "flow-sync")["rejected"][reason]

        with self.active.namespace.entered(), socket.socket(type=socket.SOCK_DGRAM) as stranger:
            stranger.sendto(bytes(100), ("127.0.0.1", 7470))
        wait_until(lambda: rejected("unknown-peer") == 1, 20, "the datagram to be counted")
        os.truncate(self.secret, 3)
        refusal = self.active.ctl("reload", check=False)
        self.assertIn("16 to 1024 characters", refusal.stderr)
        write_secret(self.lab)
        self.active.ctl("reload")
        wait_for_sync(self.active, "unreachable")
        self.assertGreater(rejected("bad-mac"), 0)
        self.assertIn("rejected as bad-mac", self.active.ctl("show", "flow-sync").stderr)
        self.standby.ctl("reload")
        wait_for_sync(self.active)


class ThreeNodes(harness.LabTest):
    def test_a_node_that_starts_learns_the_addresses_of_an_absent_one(self):
        """It could not keep that node's FullNAT flows without them."""
        def start(host):
            return Plane(namespace, harness.BUILD, {
                "node": node(name=f"lb{host}"),
                "flow-sync": {"listen": peers[host], "peers": peers, "secret-file": secret},
                "ports": [{"name": "lan", "device": "net_null0,no-rx=1",
                           "addresses": [f"10.1.0.{host + 1}/24"],
                           "local-addresses": [locals_[host]]}],
                "pools": [{"name": "p", "forward": "fullnat",
                           "members": [{"address": "10.1.0.9"}]}],
                "vips": [vip("v", "10.1.0.100", 80, "tcp", "p")]}, [], None).start(resolved=False)

        def wait_for_locals(plane, expected):
            wait_until(lambda: expected == sorted(
                each["address"] for each in plane.ask("show", "locals")["locals"]), 20, expected)

        namespace, secret = self.lab.namespace("lb"), write_secret(self.lab)
        peers = [f"10.9.0.{1 + host}:7470" for host in range(3)]
        locals_ = [f"10.1.0.{200 + host}" for host in range(3)]
        namespace.address("lo", "10.9.0.1/24")
        planes = []
        for host in range(3):
            namespace.short = f"lb{host}"  # names the node's files
            planes.append(start(host))
            if host == 1:
                wait_for_locals(planes[0], locals_[:2])
                kill(planes.pop())
                wait_for_sync(planes[0], "unreachable")
        wait_for_locals(planes[1], locals_)
        for plane in planes:
            harness.assert_clean_end(plane)


class LostLink(harness.LabTest):
    """Two nodes without VRRP. The sync link stays up."""

    def start(self, host, namespace, segments, secret):
        for name, segment in segments.items():
            self.lab.plug(segment, namespace, name)
        namespace.address("sync", f"10.9.0.{host}/24")
        return Plane(namespace, harness.BUILD, {
            "node": node(name=f"lb{host}"),
            "flow-sync": {"peers": PEERS, "secret-file": secret},
            "ports": [{"name": "front", "device": device(TAP, 0, "front"),
                       "addresses": [f"10.1.0.{host}/24"]},
                      {"name": "back", "device": device(TAP, 1, "back"),
                       "addresses": [f"10.2.0.{host}/24"],
                       "local-addresses": [f"10.2.0.20{host}"]}],
            "pools": [{"name": "p", "forward": "fullnat", "members": [{"address": "10.2.0.11"}]}],
            "vips": [vip("v", "10.1.0.100", 80, "tcp", "p")]}, list(segments), TAP).start()

    def test_the_local_address_moves_to_the_peer_and_returns(self):
        def wait_for_owner(plane):
            def answers():
                server.ip("neigh", "flush", "dev", "eth0")
                server.run("ping", "-c1", "-W0.2", "10.2.0.201", check=False)
                states = {each["address"]: each["state"]
                          for each in second.ask("show", "locals")["locals"]}
                return (states.get("10.2.0.201") == ("adopted" if plane is second else "peer") and
                        mac in server.run("ip", "neigh", "show", "10.2.0.201").stdout)
            mac = plane.ask("show", "ports")["ports"][1]["mac"]
            wait_until(answers, 20, f"{plane.namespace.short} to answer for the address")

        segments = {name: self.lab.segment(name) for name in ("front", "back")}
        server, secret = self.lab.namespace("s11"), write_secret(self.lab)
        self.lab.plug(segments["back"], server, "eth0")
        server.address("eth0", "10.2.0.11/24")
        nodes = {host: self.lab.namespace(f"lb{host}") for host in (1, 2)}
        self.lab.wire(nodes[1], "sync", nodes[2], "sync")
        first, second = (self.start(host, nodes[host], segments, secret) for host in nodes)
        wait_for_sync(second)
        for lost in segments:
            with self.subTest(lost=lost):
                nodes[1].ip("link", "set", tap_interface(lost), "down")
                wait_for_owner(second)
                nodes[1].ip("link", "set", tap_interface(lost), "up")
                wait_for_owner(first)
        for plane in (first, second):
            harness.assert_clean_end(plane)


if __name__ == "__main__":
    harness.main()
