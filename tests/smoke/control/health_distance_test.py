"""Health checks of a server that is 300 ms away."""

import json
import os
import socket
import sys
import time

import harness
from certificates import Authority
from http_server import Handler, Server
from lab import PROGRAMS, wait_until
from streams import HOST, PLAIN, StreamTest, configuration

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(PROGRAMS)), "soak"))
import link  # noqa: E402

FAR = "10.1.0.10"


class Origin(Handler):
    def do_GET(self):
        time.sleep(0.2)  # with three round trips, this exceeds 1 s
        self.respond(200, {}, b"ok")


class DistantServer(StreamTest):
    def test_only_the_default_timeout_grows_and_only_by_distance(self):
        far = self.lab.namespace("far")
        self.addCleanup(link.wire(self.lab, far, "eth0", self.here, "far", delay_ms=150,
                                  loss_percent=0).kill)
        far.address("eth0", f"{FAR}/24")
        self.here.address("far", "10.1.0.1/24")
        certificate = Authority(self.lab.path("distant")).issue("origin", "origin.test")
        self.enterContext(Server(far, (FAR, 9001), Origin, certificate))
        self.enterContext(Server(far, (FAR, 9002), Origin, certificate))
        with self.here.entered():
            self.enterContext(socket.create_server((HOST, 9003)))  # it never responds
        checks = {"default": (f"{FAR}:9001", {}), "explicit": (f"{FAR}:9002", {"timeout": "1s"}),
                  "near": (f"{HOST}:9003", {"fall": 1})}
        plane = self.stream_plane(configuration(
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "default"}],
            backends=[{"name": name, "servers": [{"address": address}],
                       "health": {"check": "https", **more}}
                      for name, (address, more) in checks.items()]))
        control = self.control_plane(self.here, plane)

        def verdicts():
            said = self.here.run(plane.weirctl, "show", "health", "--json", "--controlplane",
                                 control.socket).stdout
            rows = {row["pool"]: row for row in json.loads(said)["servers"]}
            return all(row["state"] != "unknown" for row in rows.values()) and rows
        rows = wait_until(verdicts, 30, "a verdict on each server")
        self.assertEqual("up", rows["default"]["state"], rows)
        for name in ("explicit", "near"):
            self.assertEqual("down", rows[name]["state"], rows)
            self.assertIn("timed out after 1000 ms", json.dumps(rows[name]))


if __name__ == "__main__":
    harness.main()
