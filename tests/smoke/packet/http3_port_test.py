"""HTTP/3 on an address of a DPDK port, with two packet workers and two stream workers. Its packets
bypass the kernel."""

import os
import pathlib
import signal
import socket
import tempfile

import harness
from certificates import Authority
from lab import PATIENCE, adopt_orphans, wait_for_orphan, wait_until
from networks import Routed, address
from plane import TAP, Plane

BODY = os.urandom(300_000)  # enough for the packets to grow
HOST, CLIENT, HELD = address(1, 1), address(1, 10), 9002


class Http3Port(harness.SharedLabTest):
    @classmethod
    def build(cls):
        adopt_orphans()
        cls.network = Routed(cls.lab, members=0)
        cls.certificate = Authority(cls.lab.path("ca")).issue("site")
        cls.site = pathlib.Path(cls.lab.path("site"))
        cls.site.mkdir()
        (cls.site / "file").write_bytes(BODY)

    def configure(self, **punt):
        cores = sorted(os.sched_getaffinity(0))[:2]
        config = self.network.configuration(TAP, cores=cores, **{"sleep-max": "1ms"}, port={
            "queues": len(cores), "punt": {"interface": "punt0", **punt}})
        return config | {
            "stream": {"cores": cores},
            "certificates": [{"name": "site", **self.certificate}],
            "listeners": [
                {"name": name, "address": at, "tls": {"certificates": ["site"]}, "http3": "on"}
                for name, at in (("any", ":443"), ("any4", "0.0.0.0:444"), ("own", f"{HOST}:445"))],
            "backends": [{"name": "held",
                          "servers": [{"name": "a", "address": f"127.0.0.1:{HELD}"}]}],
            "routes": [{"name": "held", "paths": ["/held"], "backend": "held"},
                       {"name": "all", "files": {"root": str(self.site)}}]}

    def launch(self, name, *options, host=HOST, port=443, namespace=None):
        """Returns the client, and the file that gets the response body."""
        folder = tempfile.mkdtemp(dir=self.lab.folder)
        client = (namespace or self.network.client).start(
            "gtlsclient", "gtlsclient", "--quiet", "--exit-on-all-streams-close", "--timeout=5m",
            "--handshake-timeout=5m", f"--download={folder}", *options, host, str(port),
            f"https://localhost/{name}")
        return client, pathlib.Path(folder, name)

    def assert_downloaded(self, client, file):
        self.assertEqual(0, client.wait(60))
        self.assertTrue(BODY == file.read_bytes())

    def hold_request(self, *options):
        """Starts a request whose server is the test. Returns a function that completes it."""
        with self.network.plane.entered(), socket.create_server(("127.0.0.1", HELD)) as listener:
            listener.settimeout(PATIENCE * 30)
            client, file = self.launch("held", *options)
            server = self.enterContext(listener.accept()[0])

        def complete():
            server.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s"
                           % (len(BODY), BODY))
            self.assert_downloaded(client, file)
        self.assertIn(b"GET /held", server.recv(4096))
        return complete

    def counter(self, plane, name):
        rows = plane.ask("top", "--count", "1", "--interval", "100ms")["metrics"]
        return sum(row["value"] for row in rows if row["name"] == name)

    def kernel_datagrams(self):
        """Returns how many the node's sockets have received and sent."""
        done = self.network.plane.run("nstat", "--ignore", "--noupdate", "--zeros", "Udp*Datagrams")
        return sum(int(line.split()[1]) for line in done.stdout.splitlines()[1:])

    def test_downloads_bypass_the_kernel(self):
        plane = self.plane(self.network, self.configure(), TAP, resolved=False)
        before = self.kernel_datagrams()
        trace = plane.namespace.start("trace", plane.weirctl, "--socket", plane.socket, "trace",
                                      "udp and dst port 443", "--count", "20")
        trace.wait_for_words("watching packets")
        with self.network.client.entered(), socket.socket(type=socket.SOCK_DGRAM) as empty:
            empty.sendto(b"", (HOST, 443))
        wait_until(lambda: self.counter(plane, "weir_http3_dropped_total"), 10, "a drop")
        for host, port in ((HOST, 443), (address(1, 1, 6), 443), (HOST, 444), (HOST, 445)):
            for download in [self.launch("file", host=host, port=port) for _ in range(3)]:
                self.assert_downloaded(*download)
        self.assertEqual(0, trace.wait(20))
        self.assertIn("delivered to stream worker", trace.said())
        complete = self.hold_request("--change-local-addr=100ms", "--delay-stream=300ms")
        wait_until(lambda: self.counter(plane, "weir_http3_migrations_total"), 30, "a migration")
        complete()
        self.assertEqual(before, self.kernel_datagrams())
        self.assertGreater(self.counter(plane, "weir_port_http3_packets_total"), 0)
        self.assertEqual(0, self.counter(plane, "weir_http3_forwarded_total"))
        self.assert_downloaded(*self.launch("file", namespace=self.network.plane))
        self.assertGreater(self.kernel_datagrams(), before)

    def test_bans_and_packet_limits_apply(self):
        config = self.configure(**{"rate-limits": ["few"]})
        config["rate-limits"] = [{"name": "few", "unit": "packets", "key": "address",
                                  "rate": "1/h", "burst": 1}]
        plane = self.plane(self.network, config, TAP, resolved=False)
        client, _ = self.launch("file")
        wait_until(lambda: plane.drops().get("limit-packets"), 30, "a limited packet")
        client.stop()
        plane.reload(self.configure())
        plane.ctl("ban", "--local", CLIENT)
        download = self.launch("file")
        wait_until(lambda: plane.drops().get("banned"), 30, "a banned packet")
        plane.ctl("unban", "--local", CLIENT)
        self.assert_downloaded(*download)

    def test_a_reload_that_removes_http3_lets_a_request_finish(self):
        config = self.configure()
        plane = self.plane(self.network, config, TAP, resolved=False)
        complete = self.hold_request()
        config["listeners"][0]["http3"] = "off"
        plane.reload(config)
        complete()

    def test_a_stop_keeps_the_ports_until_a_request_has_finished(self):
        config = self.configure()
        config["stream"]["stop-timeout"] = "5m"
        plane = self.plane(self.network, config, TAP, resolved=False)
        complete = self.hold_request()
        plane.process.signal(signal.SIGTERM)
        wait_until(lambda: not plane.namespace.run("ss", "-Hltn", "sport = 443").stdout, 30,
                   "the listeners to close")
        complete()
        self.assertEqual(0, plane.process.wait(60))

    def test_the_old_process_finishes_its_request_after_an_upgrade(self):
        self.network.client.ip("neighbour", "flush", "all")
        plane = Plane(self.network.plane, harness.BUILD, self.configure(), self.network.wires, TAP)
        plane.start(resolved=False)
        complete = self.hold_request()
        pid = plane.ask("upgrade", "--timeout", "3m")["pid"]
        try:
            complete()
            self.assertEqual(0, plane.process.wait(60))
            before = self.kernel_datagrams()
            self.assert_downloaded(*self.launch("file"))
            self.assertEqual(before, self.kernel_datagrams())
        finally:
            os.kill(pid, signal.SIGTERM)
            code = wait_for_orphan(pid, 60)
        self.assertEqual(0, code)


if __name__ == "__main__":
    harness.main()
