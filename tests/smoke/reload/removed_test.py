"""Each kind of named object is added, used and removed while a connection still holds it. The
metrics must then have the series of a fresh start."""

import glob
import json
import pathlib
import re
import socket

import broker
import harness
from certificates import Authority
from incidents import BAD, GOOD, NOBODY, Scene
from lab import PATIENCE, wait_until
from networks import Routed, vip
from plane import best_driver
from reload import cases
from servers import start_echo
from streams import HOST, SECURE, backend

NOT_REMOVABLE = r"^(node|ports)$|\.discovered$"  # a restart, or no reload, changes them
NO_OBJECTS = r"headers$|cookies$|params$|\.(claims|fields)$|basic\.users$"
KINDS = {kind for kind in (path.removesuffix(".name") for path in cases.NODES
                           if path.endswith(".name"))
         if not re.search(f"{NOT_REMOVABLE}|{NO_OBJECTS}", kind)}
PACKET_KINDS = {"vips", "pools", "pools.members", "access"}
VERIFIER = ("SCRAM-SHA-256$4096:YWxwaGFhbHBoYWFscGhh$1baabzKS348/SiIRzy024ejCPw0XcXj0wtD9+J+kfhY=:"
            "s8uzuLEbGR/kdpHAX4zXDlnnoj0JdTGUm8T/ldlSrj0=")


def added_kinds(value, path=""):
    """Returns the paths at which a configuration has an object named "extra"."""
    if isinstance(value, list):
        return set().union(*(added_kinds(item, path) for item in value))
    if not isinstance(value, dict):
        return set()
    own = {path[1:]} if value.get("name", "").startswith("extra") else set()
    return own.union(*(added_kinds(item, f"{path}.{key}") for key, item in value.items()))


def series(scene):
    """States and counts of errors have labels that come and go."""
    return {re.sub(r',state="[\w-]+"', "", line.rsplit(" ", 1)[0])
            for line in scene.metrics().splitlines() if line[0] != "#"}


class Removed(harness.LabTest):
    def check(self, scene, fresh, added, use):
        wait_until(lambda: re.search(r"weir_(member|server)_state\{", scene.metrics()), 30,
                   "the states")
        expected = series(scene)
        scene.plane.reload(added)
        is_alive = use()
        wait_until(lambda: re.search('weir_health_server_up.*"extra"', scene.metrics()), 30,
                   "a verdict")
        scene.plane.reload(fresh)
        self.assertEqual([], [each for each in series(scene) if "extra" in each and
                              not each.startswith("weir_log_")])
        # The log's thread follows on its own.
        wait_until(lambda: "extra" not in scene.metrics(), 30, "the last series to go")
        self.assertEqual(set(), series(scene) ^ expected)
        self.assertNotIn("extra", scene.ctl("show", "failures"))
        is_alive()
        scene.plane.reload(added)
        self.assertIn("extra", scene.metrics())
        self.assertIn("extra", scene.ctl("show", "health"))
        scene.plane.reload(fresh)
        self.assertNotIn("extra", scene.ctl("show", "health"))

    def test_stream_plane(self):
        scene = Scene(self)
        scene.start(cache={"memory": "16MiB"},
                    log=broker.configuration(self.lab.path("log"), size="32MiB")["log"])
        added = json.loads(json.dumps(scene.config))
        added["backends"][0]["servers"].append({"name": "extra", "address": f"{HOST}:{GOOD + 9}"})
        added["backends"] += [backend("extra", BAD, health={"check": "tcp"}),
                              backend("extra-h2", NOBODY, connections={
                                  "protocol": "http2", "tls": "on",
                                  "ca-file": Authority(self.lab.path("extra")).file})]
        added["listeners"].append({"name": "extra", "address": f"{HOST}:{SECURE}",
                                   "tls": {"certificates": ["extra"]}})
        added["routes"][:0] = [
            {"name": "extra", "paths": ["/socket", "/status/500"], "backend": "extra",
             "cache": "on", "rate-limits": ["extra"],
             "response-headers": [{"name": "a", "value": "{map:extra}"}]},
            {"name": "extra-guarded", "paths": ["/guarded"], "backend": "extra-h2",
             "authentication": ["extra"], "waiting-room": "extra"}]
        added["log"] |= {
            "forward": [{"name": "extra", "brokers": [f"{HOST}:{NOBODY}"], "topics": ["t"]}],
            "users": [{"name": "extra", "verifiers": [VERIFIER], "topics": {"admin": ["t"]}}]}
        scene.serve(GOOD + 9).body = b'{"keys": []}'
        added |= {
            "certificates": [{"name": "extra", **scene.authority.issue("site")}],
            "rate-limits": [{"name": "extra", "rate": "1000/s"}],
            "waiting-rooms": [{"name": "extra", "rate": "1000/s"}],
            "maps": [{"name": "extra", "from": "{header:a}",
                      "entries": [{"equals": "a", "value": "b"}]}],
            "authentication": [{"name": "extra", "jwt": {
                "jwks-url": f"http://{HOST}:{GOOD + 9}/", "audience": "a"}}]}
        self.assertEqual(KINDS - PACKET_KINDS, added_kinds(added))
        keys = scene.plane.socket + ".jwks-*"

        def use():
            tunnel = self.enterContext(scene.connect())
            tunnel.sendall(b"GET /socket HTTP/1.1\r\nHost: site\r\nConnection: upgrade\r\n"
                           b"Upgrade: x\r\n\r\n")
            self.assertIn(b" 101 ", tunnel.recv(999))
            scene.get("/status/500", 1)
            scene.get("/guarded", 1)
            wait_until(lambda: glob.glob(keys), 30, "the stored keys")
            self.assertIn("extra", scene.ctl("show", "failures"))

            def is_alive():
                wait_until(lambda: not glob.glob(keys), 30, "the stored keys to go")
                self.assertTrue(pathlib.Path(added["certificates"][0]["chain"]).exists())
                self.assertIn("tunnel", scene.ctl("show", "connections"))
            return is_alive
        self.check(scene, scene.config, added, use)

    def test_packet_plane(self):
        network, driver, scene = Routed(self.lab, members=2), best_driver(), Scene(self)
        fresh = network.serve(network.configuration(driver), "web", 80, names=["s1"])
        scene.watch(self.plane(network, fresh, driver))
        added = json.loads(json.dumps(fresh))
        added["pools"].append({"name": "extra", "health": {"check": "tcp", "fall": 1}, "members": [
            {"name": "extra", "address": network.member_address("s2", 4)}]})
        added["vips"].append(vip("extra", network.vip[4], 7, "tcp", "extra"))
        added["access"] = [{"name": "extra", "action": "allow"}]
        self.assertEqual(PACKET_KINDS, added_kinds(added))
        start_echo(network.members["s2"], "s2", "tcp", 7)

        def use():
            with network.client.entered():
                client = socket.create_connection((network.vip[4], 7), 30 * PATIENCE)
            self.addCleanup(client.close)

            def is_alive():
                client.sendall(b"hello\n")
                self.assertTrue(client.recv(99))
            is_alive()
            return is_alive
        self.check(scene, fresh, added, use)


if __name__ == "__main__":
    harness.main()
