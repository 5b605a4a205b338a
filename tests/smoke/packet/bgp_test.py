"""Addresses are announced through BIRD while they work. A router spreads them over two nodes by
ECMP, and no connection breaks when a node is drained, stopped, killed or hung."""

import contextlib
import ctypes
import json
import os
import re
import signal
import socket
import sys

import harness
from cluster import Repeater
from lab import PATIENCE, find_program, own_processor, wait_until
from members import start_decapsulator, take_vip
from networks import FRONT, vip
from plane import Control, Plane, best_driver, device, node
from servers import start_echo

SAMPLE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../configs/bird.conf")
ECHO = 7
HELD = 12  # connections to each VIP
VIPS = {"192.0.2.80": "direct", "2001:db8::80": "direct", "192.0.2.81": "ipip",
        "2001:db8::81": "ipip", "192.0.2.82": "gre", "2001:db8::82": "gre"}

# The sessions use the sample's BFD settings but for this one, which suits an overloaded machine.
MULTIPLIER = "multiplier 10"
ROUTER = f"""
router id 10.1.0.254;
log stderr all;
protocol device {{ }}
protocol bfd {{ interface "*" {{ interval 300 ms; {MULTIPLIER}; }}; }}
protocol kernel {{ merge paths on; ipv4 {{ export all; }}; }}
protocol kernel {{ merge paths on; ipv6 {{ export all; }}; }}
template bgp weir {{ local as 65000; bfd on; passive on; error wait time 1, 2; }}
""" + "".join(f"protocol bgp from weir {{ neighbor {neighbour} as 65001; "
              f"{'ipv6' if ':' in neighbour else 'ipv4'} {{ import all; export none; }}; }}\n"
              for neighbour in ("10.1.0.1", "fd00:1::1", "10.9.0.2", "fd00:9::2"))


def on_lan(host, like):
    return f"fd00:1::{host}" if ":" in like else f"10.1.0.{host}"


def start_bird(namespace, text):
    path = namespace.lab.path(f"{namespace.short}-bird")
    with open(f"{path}.conf", "w", encoding="ascii") as file:
        file.write(text)
    return namespace.start("bird", find_program("bird"), "-f", "-c", f"{path}.conf", "-s",
                           f"{path}.sock")


def sample_with(*changes):
    with open(SAMPLE, encoding="ascii") as file:
        text = file.read()
    for old, new in (("log syslog", "log stderr"), ("multiplier 3", MULTIPLIER), *changes):
        assert old in text, old
        text = text.replace(old, new)
    return text


def routes(namespace, *selector):
    """{destination: set of gateways}, of both IP versions."""
    found = {}
    for version in ("-4", "-6"):
        said = namespace.ip("-json", version, "route", "show", *selector, check=False)
        for route in json.loads(said.stdout) if said.returncode == 0 else []:
            found[route["dst"]] = {hop.get("gateway") for hop in route.get("nexthops", [route])}
    return found


@contextlib.contextmanager
def frozen(thread):
    """Stops one thread of a child process, which a signal cannot do."""
    ptrace = ctypes.CDLL(None, use_errno=True).ptrace
    seize, interrupt, detach, any_thread = 0x4206, 0x4207, 17, 0x40000000
    for request in (seize, interrupt):
        assert ptrace(request, thread, None, None) == 0, os.strerror(ctypes.get_errno())
    os.waitpid(thread, any_thread)
    try:
        yield
    finally:
        ptrace(detach, thread, None, None)


def thread_named(process, name):
    for thread in os.listdir(f"/proc/{process.pid}/task"):
        with open(f"/proc/{process.pid}/task/{thread}/comm", encoding="ascii") as file:
            if name in file.read():
                return int(thread)
    raise AssertionError(f"no thread is named {name}")


def states(plane):
    return {each["address"]: each["state"] for each in plane.ask("show", "bgp")["addresses"]}


def client_and_router(lab, lan):
    """Returns the namespaces of a client and of its ECMP router, which is plugged into `lan`."""
    outside, router = lab.namespace("client"), lab.namespace("router")
    lab.wire(outside, "eth0", router, "eth0")
    outside.address("eth0", "10.5.0.10/24", "fd00:5::10/64")
    router.address("eth0", "10.5.0.1/24", "fd00:5::1/64")
    outside.gateway("10.5.0.1", "fd00:5::1")
    # Over veth, the router uses the hash of the client's socket, which changes with each
    # retransmission. A repeated SYN would then open a second connection through the other node.
    outside.sysctl("net.core.txrehash=0")
    lab.plug(lan, router, "eth1")
    router.address("eth1", "10.1.0.254/24", "fd00:1::fe/64")
    router.sysctl("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
                  "net.ipv4.fib_multipath_hash_policy=1",
                  "net.ipv6.fib_multipath_hash_policy=1")
    # If an overloaded machine takes both nodes out for a moment, clients just retransmit.
    for prefix in ("192.0.2.0/24", "2001:db8::/64"):
        router.ip("route", "add", "blackhole", prefix)
    return outside, router


class EcmpTest(harness.SharedLabTest):
    """Two nodes behind `router`, which announce `vips`."""

    @classmethod
    def plug_server(cls, lan, host):
        server = cls.lab.namespace(f"s{host}")
        cls.lab.plug(lan, server, "eth0")
        server.address("eth0", f"10.1.0.{host}/24", f"fd00:1::{host}/64")
        server.gateway("10.1.0.254", "fd00:1::fe")
        return server

    @staticmethod
    def stop_at_once(plane):
        plane.process.signal(signal.SIGINT)
        harness.assert_clean_end(plane)

    def setUp(self):
        self.addCleanup(self.tell)  # the data planes that a test restarts keep running
        self.wait_for_nodes(1, 2)

    def wait_for_nodes(self, *hosts):
        expected = {address: {on_lan(host, address) for host in hosts} for address in self.vips}
        wait_until(lambda: routes(self.router, "protocol", "bird") == expected, 20,
                   f"routes through nodes {hosts}")


class Ecmp(EcmpTest):
    """client -- router -- lan with lb1, lb2, s1 and s2. The BGP sessions of lb1 pass through its
    port. Those of lb2 use a management link, so they outlive its data plane."""
    vips = list(VIPS)

    @classmethod
    def build(cls):
        lab, lan = cls.lab, cls.lab.segment("lan")
        cls.outside, cls.router = client_and_router(lab, lan)
        for host in (11, 12):
            cls.add_server(lan, host)
        cls.planes = {host: cls.add_node(lan, host) for host in (1, 2)}
        lb1, lb2 = (plane.namespace for plane in cls.planes.values())
        lab.wire(lb2, "mgmt", cls.router, "mgmt")
        lb2.address("mgmt", "10.9.0.2/24", "fd00:9::2/64")
        cls.router.address("mgmt", "10.9.0.254/24", "fd00:9::fe/64")
        start_bird(cls.router, ROUTER)
        start_bird(lb1, sample_with())
        cls.managed = sample_with(
            ("10.1.0.1;", "10.9.0.2;"), ("fd00:1::1;", "fd00:9::2;"), ("10.1.0.254", "10.9.0.254"),
            ("fd00:1::fe", "fd00:9::fe"), ('4"; next hop self', '4"; next hop address 10.1.0.2'),
            ('6"; next hop self', '6"; next hop address fd00:1::2'))
        cls.bird = start_bird(lb2, cls.managed)

    @classmethod
    def add_server(cls, lan, host):
        server = cls.plug_server(lan, host)
        take_vip(server, *VIPS)
        # Without the kernel's devices, one program takes both kinds of tunnel apart.
        if "kernel" in start_decapsulator(server, f"10.1.0.{host}", f"fd00:1::{host}"):
            for kind, name, local in (("gre", "gre4", "10.1.0."), ("ip6gre", "gre6", "fd00:1::")):
                server.ip("link", "add", name, "up", "type", kind, "local", f"{local}{host}")
        start_echo(server, f"s{host}", "tcp", ECHO)

    @classmethod
    def add_node(cls, lan, host):
        namespace, driver = cls.lab.namespace(f"lb{host}"), best_driver()
        cls.lab.plug(lan, namespace, FRONT)
        namespace.silence(FRONT)
        config = {
            "node": node(**{"hash-seed": 65}, **({"user": "nobody"} if host == 1 else {})),
            "bgp": {"hold-down": "100ms", "stop-delay": "60s", "hang-timeout": "2s"},
            "ports": [{"name": "lan", "device": device(driver, 0, FRONT),
                       "addresses": [f"10.1.0.{host}/24", f"fd00:1::{host}/64"],
                       "gateway": ["10.1.0.254", "fd00:1::fe"], "punt": {"interface": "punt0"}}],
            "pools": [{"name": f"p{index}", "forward": forward,
                       "members": [{"address": on_lan(each, address)} for each in (11, 12)]}
                      for index, (address, forward) in enumerate(VIPS.items())],
            "vips": [vip(f"v{index}", address, ECHO, "tcp", f"p{index}")
                     for index, address in enumerate(VIPS)]}
        plane = Plane(namespace, harness.BUILD, config, [FRONT], driver)
        cls.addClassCleanup(cls.stop_at_once, plane)
        return plane.start()

    def connect(self, address):
        with self.outside.entered():
            return socket.create_connection((address, ECHO), 20 * PATIENCE)

    def exchange(self, connection):
        connection.sendall(b"x")
        self.assertRegex(connection.recv(16), rb"^s1[12] x$")

    @contextlib.contextmanager
    def under_load(self):
        """Long-lived and new connections to every VIP. None of them may fail."""
        held = [self.enterContext(self.connect(address)) for address in VIPS for _ in range(HELD)]

        def step():
            for connection in held:
                self.exchange(connection)
            for address in VIPS:
                with self.connect(address) as connection:
                    self.exchange(connection)
        load = Repeater(step, 0.02)
        try:
            load.goes_on(2, "traffic before the change")
            yield load
            load.goes_on(2, "traffic after the change")
        finally:
            load.end()

    def packets(self, host):
        return sum(each["packets"] for each in self.planes[host].ask("show", "vips")["vips"])

    def test_drain(self):
        before = self.packets(1)
        with self.under_load() as load:
            self.assertGreater(self.packets(1), before)
            self.planes[1].ctl("node", "drain")
            self.wait_for_nodes(2)
            load.goes_on(2, "traffic through lb2")
            drained = self.packets(1)
            load.goes_on(2, "more traffic through lb2")
            self.assertEqual(drained, self.packets(1))
            self.planes[1].ctl("node", "undrain")
            self.wait_for_nodes(1, 2)
        self.assertGreater(self.packets(1), drained)

    def test_kill(self):
        """BFD finds out about lb1. The kernel and BIRD withdraw the routes of lb2."""
        with self.under_load() as load:
            for dead, alive in ((1, 2), (2, 1)):
                self.planes[dead].process.kill()
                self.wait_for_nodes(alive)
                load.goes_on(2, "traffic through the other node")
                self.planes[dead].start()
                self.wait_for_nodes(1, 2)

    def test_hang(self):
        process = self.planes[2].process
        with self.under_load() as load:
            process.signal(signal.SIGSTOP)
            try:
                self.wait_for_nodes(1)
                load.goes_on(2, "traffic through lb1")
            finally:
                process.signal(signal.SIGCONT)
            self.wait_for_nodes(1, 2)
        process.wait_for_words("the data plane has stalled")

    def test_stuck_worker(self):
        plane = self.planes[2]
        with frozen(thread_named(plane.process, "worker")):
            self.wait_for_nodes(1)
            self.assertEqual(dict.fromkeys(VIPS, "stalled"), states(plane))

    def doctor(self, plane):
        """The findings about BIRD. A script leads birdc to this node's socket."""
        with open(self.lab.path("birdc"), "w", encoding="ascii") as file:
            control = self.lab.path(f"{plane.namespace.short}-bird.sock")
            file.write(f'#!/bin/sh\nexec {find_program("birdc")} -s {control} "$@"\n')
        os.chmod(file.name, 0o755)
        said = plane.namespace.run("env", f"PATH={self.lab.folder}", plane.weirctl, "--socket",
                                   plane.socket, "doctor", "--json", check=False).stdout
        return [f"{each['severity']}: {each['message']}" for each in json.loads(said)["findings"]
                if each["check"] == "bird"]

    def test_restart_of_bird(self):
        self.assertEqual(["ok: 2 of 2 BGP sessions are established"], self.doctor(self.planes[2]))
        with self.under_load():
            self.bird.stop()
            self.wait_for_nodes(1)
            self.assertEqual(["error: BIRD is not running, so no address is announced"],
                             self.doctor(self.planes[2]))
            Ecmp.bird = start_bird(self.planes[2].namespace, self.managed)
            self.wait_for_nodes(1, 2)

    def test_stop_withdraws_first(self):
        plane = self.planes[1]
        with self.under_load():
            plane.process.signal(signal.SIGTERM)
            self.wait_for_nodes(2)
            self.assertEqual(dict.fromkeys(VIPS, "stopping"), states(plane))
            self.router.ip("route", "add", "192.0.2.80", "via", "10.1.0.1", "metric", "1")
            with self.connect("192.0.2.80") as connection:  # as from a router that is late
                self.exchange(connection)
            self.router.ip("route", "delete", "192.0.2.80", "metric", "1")
            self.assertEqual(0, plane.stop())  # the second signal
            plane.start()

    def test_thousand_vips(self):
        plane = self.planes[1]
        with open(plane.file, encoding="ascii") as file:
            config = json.load(file)
        self.addCleanup(plane.reload, config)
        more = [vip(f"more{index}", f"2001:db8:1::{index + 1:x}" if index % 2 else
                    f"198.18.{index // 250}.{index % 250 + 1}", ECHO, "tcp", f"p{index % 2}")
                for index in range(1000)]
        plane.reload({**config, "vips": config["vips"] + more})
        wait_until(lambda: len(routes(self.router, "protocol", "bird")) == 1000 + len(VIPS), 20,
                   "a route for each VIP")
        self.assertEqual(1000 + len(VIPS), len(states(plane)))
        self.addCleanup(plane.ctl, "node", "undrain")
        plane.ctl("node", "drain")
        self.wait_for_nodes(2)


class OneNode(harness.LabTest):
    """What is in the kernel table that BIRD imports."""

    def setUp(self):
        super().setUp()
        self.here = self.lab.namespace("here")

    def start(self, config, wires=(), driver=None):
        config["bgp"] = {"hold-down": "0s", "stop-delay": "0s", "hang-timeout": "1h",
                         **config.get("bgp", {})}
        self.node = Plane(self.here, harness.BUILD, config, wires, driver)
        self.node.under = ["env", f"STATE_DIRECTORY={self.lab.folder}"]
        self.addCleanup(harness.assert_clean_end, self.node)
        return self.node.start(resolved=False)

    def expect(self, expected):
        """Waits for {address: state}. Exactly the ready addresses must then have a route."""
        wait_until(lambda: states(self.node) == expected, 20, f"states {expected}")
        self.assertEqual({address for address, state in expected.items() if state == "ready"},
                         set(routes(self.here, "table", "87")))

    def test_vips_follow_health_link_and_reloads(self):
        server, driver = self.lab.namespace("server"), best_driver()
        self.lab.wire(server, "eth0", self.here, FRONT)
        server.address("eth0", "10.1.0.11/24")
        one, two = "192.0.2.1", "192.0.2.2"
        config = {
            "node": node(),
            "ports": [{"name": "lan", "device": device(driver, 0, FRONT),
                       "addresses": ["10.1.0.1/24"]}],
            "pools": [{"name": name, "forward": "direct", "health": {"check": "tcp", "port": 80},
                       "members": [{"name": "s", "address": "10.1.0.11"}]} for name in "ab"],
            "vips": [vip("a", one, 80, "tcp", "a"), vip("b", one, 81, "tcp", "b"),
                     vip("c", two, 80, "tcp", "b")]}
        plane = self.start(config, [FRONT], driver)
        a, b = ({"pool": name, "member": "s", "why": "refused"} for name in "ab")
        self.expect({one: "unchecked", two: "unchecked"})
        plane.hear_health(up=[b])
        self.expect({one: "unchecked", two: "ready"})
        plane.hear_health(up=[a], down=[b])
        self.expect({one: "ready", two: "no-servers"})
        self.assertRegex(plane.ctl("show", "bgp").stdout,
                         r"\nc +no-servers +192\.0\.2\.2 +no .* no server is healthy")
        plane.hear_health(up=[b])
        self.expect({one: "ready", two: "ready"})
        plane.ctl("drain", "b", "s")
        self.expect({one: "ready", two: "no-servers"})

        config["vips"][2] = vip("c", "192.0.2.3", 80, "tcp", "a")
        config["bgp"]["hold-down"] = "1h"
        plane.reload(config)
        self.expect({one: "ready", "192.0.2.3": "ready"})
        self.assertEqual(0, plane.ask("show", "bgp")["addresses"][0]["withdrawals"])
        plane.hear_health(down=[a])
        self.expect({one: "no-servers", "192.0.2.3": "no-servers"})
        plane.hear_health(up=[a])
        self.expect({one: "hold-down", "192.0.2.3": "hold-down"})

        config["vips"][2]["address"] = "10.1.0.80"
        self.assertIn("outside the ports' networks", plane.reload(config)["warnings"][0]["remedy"])
        del config["bgp"]
        plane.write(config)
        self.assertIn("only a restart can change bgp", plane.ctl("reload", check=False).stderr)

    def test_port_without_link(self):
        """net_tap reports the state of its interface as that of the link."""
        self.start({"node": node(),
                    "ports": [{"name": "lan", "device": "net_tap0,iface=tap0",
                               "addresses": ["10.1.0.1/24"]}],
                    "pools": [{"name": "a", "forward": "direct",
                               "members": [{"address": "10.1.0.11"}]}],
                    "vips": [vip("a", "192.0.2.1", 80, "tcp", "a")]})
        self.assertIn(states(self.node)["192.0.2.1"], ("resolving", "no-servers"))
        self.here.address("tap0", "10.1.0.11/24")
        self.expect({"192.0.2.1": "ready"})
        self.here.ip("link", "set", "tap0", "down")
        self.expect({"192.0.2.1": "no-link"})

    def listener_config(self, **backend):
        return {"node": {"name": "lb"}, "stream": {"cores": [own_processor()]},
                "listeners": [{"name": "web", "address": "192.0.2.80:80", "protocol": "tcp",
                               "backend": "app"}],
                "backends": [{"name": "app", **backend,
                              "servers": [{"name": "s", "address": f"127.0.0.1:{ECHO}"}]}],
                "bgp": {"listeners": ["web"]}}

    def test_listener_and_control_plane(self):
        address = "192.0.2.80"
        echo = start_echo(self.here, "s", "tcp", ECHO)
        self.here.address("lo", f"{address}/32")
        plane = self.start(self.listener_config(
            health={"check": "tcp", "interval": "200ms", "rise": 1, "fall": 3}))
        self.here.ip("address", "delete", f"{address}/32", "dev", "lo")
        self.expect({address: "no-address"})
        self.here.address("lo", f"{address}/32")
        self.expect({address: "unchecked"})
        control = Control(plane.socket, harness.BUILD)
        control.command += ["--name", "lb1"]
        control.start(self.here)
        self.expect({address: "ready"})

        def cluster(*words):
            return self.here.run(plane.weirctl, "--controlplane", control.socket, *words,
                                 check=False)
        self.assertIn("the cluster has no node lb9", cluster("node", "drain", "lb9").stderr)
        self.expect({address: "ready"})
        self.assertEqual(0, cluster("cluster", "backup", self.lab.path("backup")).returncode)
        self.assertEqual("node lb1 is drained\n", cluster("node", "drain", "lb1").stdout)
        self.expect({address: "drained"})
        self.assertRegex(plane.ctl("show", "status").stdout, r"\ndrained +yes\n")
        plane.ctl("top", "--count", "1", "--interval", "100ms")
        self.assertRegex(cluster("show", "drains").stdout, r"\n@node +lb1 +lb1\n$")
        metrics = self.curl(self.here, f"http://{control.address}/metrics")
        self.assertEqual([f'weir_bgp_announced{{address="{address}"}} 0',
                          f'weir_bgp_withdrawals_total{{address="{address}"}} 1',
                          'weir_node_drained{plane="bgp"} 1'],
                         re.findall(r"^weir_(?:bgp_|node_drained).*", metrics, re.MULTILINE))
        with self.here.entered(), socket.create_connection((address, 80), 30) as connection:
            connection.sendall(b"x")
            self.assertEqual(b"s x", connection.recv(16))

        control.process.stop()
        self.assertEqual(0, plane.stop())
        plane.start(resolved=False)
        self.expect({address: "drained"})
        control.start(self.here)
        self.assertEqual(0, cluster("node", "undrain", "lb1").returncode)
        self.expect({address: "ready"})
        control.process.stop()
        self.expect({address: "ready"})

        plane.ctl("node", "drain")  # is later than the cluster's undrain, which is sent again
        self.assertTrue(os.path.exists(self.lab.path("node-drain")))
        control.start(self.here)
        self.assertEqual(0, cluster("undrain", "app", "s").returncode)
        self.expect({address: "drained"})
        plane.ctl("node", "undrain")
        self.expect({address: "ready"})

        self.assertEqual(0, cluster("node", "drain", "lb1").returncode)
        self.expect({address: "drained"})
        control.process.stop()
        os.rename(f"{control.socket}-state", self.lab.path("state-before-restore"))
        self.here.run(*control.command, "--restore", self.lab.path("backup"))
        control.start(self.here)
        self.expect({address: "ready"})  # the backup has no drain
        echo.stop()
        self.expect({address: "no-servers"})

    def test_stuck_stream_worker(self):
        """The worker is idle throughout, which must not count as stuck."""
        self.here.address("lo", "192.0.2.80/32")
        config = self.listener_config()
        config["bgp"]["hang-timeout"] = "1s"
        plane = self.start(config)
        self.expect({"192.0.2.80": "ready"})
        with frozen(thread_named(plane.process, "weir-stream")):
            self.expect({"192.0.2.80": "stalled"})
        self.expect({"192.0.2.80": "ready"})

    def test_deleted_routes_return_and_a_stop_ends_after_the_delay(self):
        self.here.address("lo", "192.0.2.80/32")
        config = self.listener_config()
        config["bgp"]["stop-delay"] = "300ms"
        plane = self.start(config)
        self.expect({"192.0.2.80": "ready"})
        for damage in ("link delete weir-bgp", "route flush table 87"):
            self.here.ip(*damage.split())
            wait_until(lambda: routes(self.here, "table", "87"), 20, f"the route after {damage}")
        second = self.here.run(plane.binary, "--config", plane.file, "--socket",
                               self.lab.path("second.sock"), check=False)
        self.assertIn("change `bgp.interface`", second.stderr)
        self.assertEqual(0, plane.stop())
        self.assertIn("forwarding until the routers have converged", plane.process.said())
        self.assertEqual(["lo"], [name for name in self.here.interfaces()
                                  if name in ("lo", "weir-bgp")])

    def test_settings_that_cannot_work_are_refused(self):
        for change, message in (({"bgp": {"table": 254}}, "choose an unused table"),
                                ({"listeners": [{"name": "web", "address": ":80",
                                                 "backend": "app"}]}, "no address that can be")):
            plane = Plane(self.here, harness.BUILD, {**self.listener_config(), **change}, (), None)
            self.assertIn(message, plane.check().stderr)


if __name__ == "__main__":
    if not find_program("bird"):
        print("skipped: bird is not installed (tools/install-packages does that)")
        sys.exit(harness.SKIPPED)
    harness.main()
