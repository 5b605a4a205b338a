"""Connections in every forwarding mode outlive a restart, an upgrade and a failed upgrade."""

import http.client
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import time
import unittest

import harness
from checksums import crc32c
from harness import Downloads
from lab import PATIENCE, adopt_orphans, wait_for_orphan
from networks import BACK, FRONT, address, prefixes
from pair import ECHO, SERVICES, Pair, has_keepalived, role, vip_of, wait_for_role
from pauses import measured
from plane import AF_XDP, TAP, Plane, best_driver
from privileges import assert_unprivileged
from servers import Nginx, sample_file

CORES = sorted(os.sched_getaffinity(0))[:2]
WEB = 8080
HELD = 3  # per VIP, so that a new round-robin choice differs for some
# Saved by version 0.2.0, with the connections of Clients and the configuration of this file.
FORMAT_1 = pathlib.Path(__file__).resolve().parents[2] / "fuzz/corpus/plane_state/format-1"
PROBED = vip_of("fullnat"), ECHO
EMPTY = "starting with an empty flow table"
HANGS_WITH_THE_PORTS = """#!/usr/bin/python3
import json, os, signal
state = json.loads(os.pread(int(os.environ["WEIR_UPGRADE"]), 1 << 20, 0))
os.write(2, b"bad mtu")
os.write(state["channel"], b"ports")
signal.pause()"""


def saved_now(state):
    """The same state, with the present as the time of its save."""
    checked = state[16:24] + int(time.time() * 1000).to_bytes(8, "big") + state[32:]
    return state[:12] + crc32c(checked).to_bytes(4, "big") + checked


def server_of(client):
    """Returns the name of the echo server that replies. Only TCP repeats a lost packet itself."""
    for _ in range(20):
        client.send(b"x\n")
        try:
            return client.recv(100).split()[0]
        except TimeoutError:
            if client.type == socket.SOCK_STREAM:
                raise
    raise TimeoutError(f"no reply to {client}")


class Clients:
    """Idle TCP connections and UDP flows to every service."""

    def __init__(self, test, namespace, protocols=(socket.SOCK_STREAM, socket.SOCK_DGRAM)):
        self.test, self.sockets = test, []
        targets = [(service, version, socket.SOCK_STREAM) for service in SERVICES
                   for version in (4, 6)]
        targets += [(service, 4, socket.SOCK_DGRAM) for service in ("nat", "fullnat", "direct")]
        with namespace.entered():
            for service, version, kind in [each for each in targets if each[2] in protocols] * HELD:
                client = socket.socket(socket.AF_INET if version == 4 else socket.AF_INET6, kind)
                test.addCleanup(client.close)
                client.settimeout(PATIENCE * (10 if kind == socket.SOCK_STREAM else 0.5))
                client.connect((vip_of(service, version), ECHO))
                self.sockets.append(client)
        self.servers = [server_of(client) for client in self.sockets]

    def check(self):
        """In another order, in which round-robin would choose other servers."""
        pairs = list(zip(self.sockets, self.servers))
        for client, server in random.Random(1).sample(pairs, len(pairs)):
            self.test.assertEqual(server, server_of(client), client)


class Handover(harness.SharedLabTest):
    @classmethod
    def build(cls):
        adopt_orphans()
        cls.pair = Pair(cls.lab)
        cls.content, _ = sample_file(1_000_000, seed=33)
        for name, server in cls.pair.servers.items():
            Nginx(server, name, {"sample": cls.content})

    user = None

    def configuration(self, driver, cores=CORES, vrrp=False):
        config = Pair.configuration(1, driver, (ECHO, 80), cores=cores)
        if self.user:
            config["node"]["user"] = self.user
        del config["node"]["hash-seed"]  # the secret of the SYN cookies is then a random one
        for port in config["ports"]:
            port["queues"] = len(cores) if driver == TAP else 1
        config["stream"] = {"cores": cores[:1]}
        config["listeners"] = [{"name": "web", "address": f"0.0.0.0:{WEB}"}]
        config["routes"] = [{"name": "all", "respond": {"status": 200, "body": "here"}}]
        if not vrrp:
            del config["vrrp"]
            config["ports"][1]["addresses"] = list(prefixes(2, 254))
        return config

    def create(self, driver, host=1, **more):
        self.running = Plane(self.pair.nodes[host], harness.BUILD,
                             self.configuration(driver, **more), [FRONT, BACK], driver)
        self.running.keeps_flows = True
        self.state = pathlib.Path(self.running.socket + (".state/node" if self.user else "")
                                  + ".flows")
        self.pid = None
        self.addCleanup(self.stop)
        self.forget_neighbours()
        return self.running

    def forget_neighbours(self):
        for namespace in (self.pair.client, *self.pair.servers.values()):
            namespace.ip("neighbour", "flush", "all")

    def start(self):
        self.pid = self.running.start().process.pid
        if self.running.driver == TAP:  # it was announced before its interface was bridged
            self.forget_neighbours()

    def reap(self, pid):
        if pid == self.running.process.pid:
            self.assertEqual(0, self.running.process.wait(30))
        else:
            self.assertEqual(0, wait_for_orphan(pid, 30))
        self.assertNotRegex(self.running.process.said(), "Sanitizer|runtime error:")

    def stop(self):
        pid, self.pid = self.pid, None
        if pid:
            os.kill(pid, signal.SIGTERM)
            self.reap(pid)

    def upgrade(self):
        """The old process answers its last request through the new one's punt interface."""
        web = http.client.HTTPConnection(address(1, 1), WEB, timeout=10 * PATIENCE)
        self.addCleanup(web.close)

        def post():
            web.request("POST", "/")
            self.assertEqual(b"here", web.getresponse().read())

        with self.pair.client.entered():
            post()
        with measured(self.pair.client, PROBED, f"upgrade on {self.running.driver}"):
            old, self.pid = self.pid, self.running.ask("upgrade")["pid"]
        post()
        web.close()
        self.reap(old)
        if self.user:
            assert_unprivileged(self, self.pid, self.user)

    def fail_to_upgrade(self, config, words):
        self.running.write(config)
        done = self.running.ctl("upgrade", check=False)
        self.assertEqual(1, done.returncode, done.stderr)
        self.assertRegex(done.stderr, f"(?s){words}.*keeps serving")
        serving = self.running.ask("show", "status")["pid"]
        if "in a new process" in done.stderr:  # only root can open the ports again
            old, self.pid = self.pid, serving
            self.reap(old)
        self.assertEqual(self.pid, serving)

    def kernel_state(self):
        """What the kernel would lose if a punt interface went down or was created again."""
        def ask(*words):
            return json.loads(self.running.namespace.ip("-json", *words).stdout)
        return ([(link["ifindex"], link["address"], "UP" in link["flags"],
                  sorted(each["local"] for each in link["addr_info"] if each["scope"] == "global"))
                 for link in ask("address") if link["ifname"].startswith("punt")], ask("rule"))

    def outlive_everything(self, driver, host):
        plane = self.create(driver, host)
        self.start()
        self.assertTrue(plane.ask("show", "status")["upgradable"])
        clients = Clients(self, self.pair.client)
        downloads = [Downloads(self, self.pair.client, 2, vip_of(service), self.content)
                     for service in SERVICES]
        kernel = self.kernel_state()
        self.upgrade()
        clients.check()

        config = self.configuration(driver)
        config["ports"][1]["mtu"] = 9000  # the new process fails after it has opened one port
        with measured(self.pair.client, PROBED, f"failed upgrade on {driver}"):
            self.fail_to_upgrade(config, "port back")
        clients.check()
        config = self.configuration(driver)
        config["ports"][0]["punt"]["interface"] = "other"
        self.fail_to_upgrade(config, "needs a restart")

        plane.write(self.configuration(driver, CORES[:1]))
        self.upgrade()
        clients.check()
        self.assertEqual(kernel, self.kernel_state())

        plane.write(self.configuration(driver))
        with measured(self.pair.client, PROBED, f"restart on {driver}"):
            self.stop()
            self.assertNotIn("punt0", plane.namespace.interfaces())
            self.assertEqual(0o600, self.state.stat().st_mode & 0o777)
            self.start()
        self.assertFalse(self.state.exists())
        clients.check()
        Clients(self, self.pair.client)
        for each in downloads:
            each.finish()

    @unittest.skipUnless(best_driver() == AF_XDP, "AF_XDP is not available")
    def test_af_xdp(self):
        self.outlive_everything(AF_XDP, 1)

    def test_without_root(self):
        """The failed upgrade starts the old version again, and the stop cleans the kernel."""
        self.user = "nobody"
        namespace = self.pair.nodes[1 if best_driver() == AF_XDP else 2]
        rules = namespace.ip("rule").stdout
        self.outlive_everything(best_driver(), 1 if best_driver() == AF_XDP else 2)
        assert_unprivileged(self, self.pid, self.user)
        self.stop()
        self.assertEqual(rules, namespace.ip("rule").stdout)
        self.assertNotIn("xdp", namespace.ip("link").stdout)
        self.assertNotIn("warning dpdk", self.running.process.said())
        shutil.rmtree(self.state.parent)

    def test_tap(self):
        self.outlive_everything(TAP, 2)

    @unittest.skipUnless(has_keepalived() and best_driver() == AF_XDP, "needs keepalived, AF_XDP")
    def test_the_active_node_keeps_its_role(self):
        self.user = "nobody"
        plane = self.create(AF_XDP, vrrp=True)
        self.start()
        wait_for_role(plane, "active")
        clients, kernel = Clients(self, self.pair.client), self.kernel_state()
        monitor = plane.namespace.start("monitor", "ip", "monitor", "address")
        self.upgrade()
        clients.check()
        self.assertEqual(("active", kernel), (role(plane), self.kernel_state()))
        self.assertNotIn("Deleted", monitor.said())
        self.stop()
        shutil.rmtree(self.state.parent)

    def test_connections_outlive_their_server_vip_and_local_address(self):
        driver = best_driver()
        plane = self.create(driver, 1 if driver == AF_XDP else 2)
        self.start()
        clients = Clients(self, self.pair.client, protocols=[socket.SOCK_STREAM])
        config = self.configuration(driver)
        config["ports"][1]["local-addresses"] = [address(2, 201, version) for version in (4, 6)]
        config["vips"] = [each for each in config["vips"] if ":" not in each["address"]
                          or each["pool"] == "fullnat6"]
        for pool in config["pools"]:
            del pool["members"][1:]
        plane.reload(config)
        self.upgrade()
        self.assertEqual("removed", plane.members("nat4")[address(2, 12)]["state"])
        self.assertRegex(plane.process.said(), r"flows restored flows=\d+ skipped=0")
        self.forget_neighbours()
        clients.check()
        self.stop()
        self.state.unlink()

    def test_state_files(self):
        plane = self.create(best_driver(), 1 if best_driver() == AF_XDP else 2)
        good = saved_now(FORMAT_1.read_bytes())
        for state, words, flows in ((good, "flows restored flows=33 skipped=0", True),
                                    (good[:-1] + bytes([good[-1] ^ 1]), f"{EMPTY}.*corrupt", False),
                                    (good[:11] + b"\2" + good[12:], f"{EMPTY}.*version", False)):
            self.state.write_bytes(state)
            self.state.chmod(0o600)
            self.start()
            self.assertRegex(plane.process.said(), words)
            self.assertEqual(flows, bool(plane.ask("show", "flows", "--vip", "nat6-7")["flows"]))
            self.stop()

    def test_a_new_process_hangs_with_the_ports(self):
        plane = self.create(TAP)
        binary = pathlib.Path(plane.socket + ".binary")
        binary.symlink_to(os.path.abspath(plane.binary))
        self.addCleanup(binary.unlink)
        plane.binary = str(binary)
        self.start()
        binary.unlink()
        binary.write_text(HANGS_WITH_THE_PORTS, encoding="utf-8")
        binary.chmod(0o755)
        self.fail_to_upgrade(self.configuration(TAP),
                             r"ms \(the longest pause of the ports\).*reported: bad mtu")

    def test_other_devices_need_a_restart(self):
        plane = self.create(AF_XDP)
        port = {"name": "p", "device": "net_null0", "addresses": ["192.0.2.1/24"]}
        plane.write({"node": self.configuration(TAP)["node"], "ports": [port]})
        self.start()
        self.assertFalse(plane.ask("show", "status")["upgradable"])
        self.assertRegex(plane.ctl("upgrade", check=False).stderr,
                         "(?s)only PCI, AF_XDP and TAP.*restart weir-dataplane")


if __name__ == "__main__":
    harness.main()
