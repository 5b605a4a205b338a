"""Large files and cached bodies: their copies, and sources that change while they are sent."""

import http.client
import os
import pathlib
import socket
import sys

import harness
from http_server import Handler, Server
from lab import PROGRAMS, wait_until
from streams import HOST, PLAIN, SECURE, StreamTest, backend, configuration, request_once

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(PROGRAMS)), "soak"))
import link  # noqa: E402

ORIGIN_PORT = 9001
MIB = 1 << 20
BODY = os.urandom(MIB)
GET_FILE = f"GET /file HTTP/1.1\r\nHost: {HOST}:{PLAIN}\r\n\r\n".encode()
# Copies per byte in user space: docs/design/proxy.md#copies
PROTOCOLS = ((f"http://{HOST}:{PLAIN}", "--http1.1", 0),
             (f"https://{HOST}:{SECURE}", "--http1.1", 2),
             (f"https://{HOST}:{SECURE}", "--http2", 3))


def write(path, mode, data):
    with open(path, mode) as file:
        file.write(data)


def rename_over(path, size):
    write(f"{path}.new", "wb", b"n" * size)
    os.rename(f"{path}.new", path)


# name: (the change, whether a running download completes by default and with `abort-on-change`)
CHANGES = {
    "renamed over": (rename_over, True, True),
    "removed": (lambda path, size: os.unlink(path), True, True),
    "chmod": (lambda path, size: os.chmod(path, 0o600), True, True),
    "appended": (lambda path, size: write(path, "ab", b"more"), True, False),
    "touched": (lambda path, size: os.utime(path), True, False),
    "truncated": (lambda path, size: os.truncate(path, size // 2 + 7), False, False),
    "copied over": (lambda path, size: write(path, "wb", b"n" * size), False, False),
    "copied over by more": (lambda path, size: write(path, "wb", b"n" * 2 * size), False, False),
}


class LargeResponses(StreamTest):
    def setUp(self):
        super().setUp()
        self.enterContext(self.here.entered())
        self.here.sysctl("net.ipv4.tcp_wmem=4096 4194304 4194304")
        self.ranges = ranges = []

        class Origin(Handler):
            def do_GET(self):
                ranges.append(self.headers["Range"])
                tag = {} if self.path == "/untagged" else {"ETag": '"1"'}
                self.respond(200, {"Cache-Control": "max-age=3600", **tag}, BODY)

        self.enterContext(Server(self.here, (HOST, ORIGIN_PORT), Origin))
        self.disk = pathlib.Path(self.lab.path(self.id()))

    def plane(self, host=HOST, files=(), **limits):
        return self.new_plane(configuration(
            cache={"memory": "64MiB", "disk": {"path": str(self.disk), "size": "16MiB"}},
            certificates=[{"name": "site", **self.authority.issue("site", HOST)}],
            listeners=[{"name": "web", "address": f"{host}:{PLAIN}", "limits": limits},
                       {"name": "secure", "address": f"{HOST}:{SECURE}",
                        "tls": {"certificates": ["site"]}}],
            backends=[backend("app", ORIGIN_PORT)],
            routes=[{"name": "file", "paths": ["/file"],
                     "files": {"root": str(self.disk.parent), **dict(files)}},
                    {"name": "all", "backend": "app", "cache": "on"}]))

    def start(self, plane):
        self.addCleanup(harness.assert_clean_end, plane)
        return plane.start(resolved=False)

    def queued_bytes(self):
        sockets = self.here.run("ss", "-Htn", "state", "established", f"sport = {PLAIN}").stdout
        return sum(map(int, sockets.split()[1::4]))

    def begin_download(self, size, byte=b"o", headers=()):
        """Returns the file's path, and a response of which the socket has all that it takes."""
        path = self.file("file", byte * size)
        os.utime(path, (0, 0))
        connection = http.client.HTTPConnection(HOST, PLAIN)
        self.addCleanup(connection.close)
        connection.sock = socket.socket()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        connection.sock.settimeout(60)
        connection.sock.connect((HOST, PLAIN))
        connection.request("GET", "/file", headers=dict(headers))
        wait_until(lambda: self.queued_bytes() > 1.8 * MIB, 30, "a full send buffer")
        return path, connection.getresponse()

    def check_changes(self, is_strict):
        self.start(self.plane(files={"abort-on-change": is_strict}))
        for size in (2 * MIB, 9 * MIB + 1):  # within the send buffer, and beyond it
            for name, (change, *completes) in CHANGES.items():
                with self.subTest(name, size=size):
                    path, response = self.begin_download(size)
                    change(path, size)
                    if completes[is_strict]:
                        self.assertTrue(response.read() == b"o" * size)
                    else:
                        self.assertRaises((ConnectionError, http.client.IncompleteRead),
                                          response.read)

    def test_a_file_that_changes_is_sent_as_it_was_or_not_completed(self):
        self.check_changes(False)

    def test_abort_on_change_allows_no_write(self):
        self.check_changes(True)

    def test_a_range_is_judged_by_the_old_end_of_its_file(self):
        self.start(self.plane())
        first_half = {"Range": f"bytes=0-{2 * MIB - 1}"}
        path, response = self.begin_download(4 * MIB, b"\0", first_half)
        write(path, "ab", b"more")
        self.assertTrue(response.read() == bytes(2 * MIB))
        path, response = self.begin_download(4 * MIB, b"\0", first_half)
        write(path, "r+b", b"n" * MIB + bytes(2 * MIB) + b"n" * MIB)
        os.utime(path, (0, 0))  # a restored time hides nothing
        self.assertRaises((ConnectionError, http.client.IncompleteRead), response.read)

    def test_the_kernel_sends_the_pages_of_the_file_itself(self):
        self.start(self.plane())
        path, response = self.begin_download(2 * MIB)
        write(path, "r+b", b"n" * 2 * MIB)
        self.assertGreater(response.read(MIB).count(b"n"), 0.9 * MIB)

    def test_a_distant_client_gets_a_whole_file_or_an_error(self):
        far = self.lab.namespace("far")
        self.addCleanup(link.wire(self.lab, far, "eth0", self.here, "far", mbits=1000, delay_ms=2,
                                  loss_percent=0, offload=True).kill)
        far.address("eth0", "10.1.0.10/24")
        self.here.address("far", "10.1.0.1/24")
        self.start(self.plane("10.1.0.1"))
        path = self.file("file", BODY * 24)
        os.utime(path, (0, 0))
        with far.entered():
            connection = http.client.HTTPConnection("10.1.0.1", PLAIN, 60)
            self.addCleanup(connection.close)
            connection.request("GET", "/file")
            self.assertTrue(connection.getresponse().read() == BODY * 24)
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            connection.request("GET", "/file")
            response = connection.getresponse()
        write(path, "r+b", bytes(24 * MIB))
        self.assertRaises((ConnectionError, http.client.IncompleteRead), response.read)

    def test_a_client_that_never_acknowledges_the_pages_times_out(self):
        self.start(self.plane(**{"body-timeout": "2s"}))
        self.begin_download(2 * MIB)
        wait_until(lambda: self.queued_bytes() == 0, 60, "the timeout")

    def slow_client(self, requests):
        client = self.enterContext(socket.socket())
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.settimeout(60)
        client.connect((HOST, PLAIN))
        client.sendall(requests)
        return client

    def requests_in_progress(self, plane):
        connections = plane.ask("show", "connections")["connections"]
        return sum(each.get("streams", 0) for each in connections)

    def test_a_file_below_256_kib_does_not_wait_for_its_client(self):
        plane = self.start(self.plane())
        self.file("file", bytes(256 * 1024 - 1))
        self.slow_client(GET_FILE).recv(1)
        wait_until(lambda: self.requests_in_progress(plane) == 0, 15, "the end of the response")

    def test_a_reset_ends_the_wait_for_acknowledgements_behind_a_pipelined_request(self):
        plane = self.start(self.plane(**{"body-timeout": "1h"}))
        self.file("file", bytes(MIB))
        client = self.slow_client(2 * GET_FILE)
        wait_until(lambda: self.queued_bytes() > 0.95 * MIB, 30, "all but the last part")
        self.assertEqual(1, self.requests_in_progress(plane))
        client.close()
        wait_until(lambda: self.requests_in_progress(plane) == 0, 15, "the end of the request")

    def test_a_slow_client_that_half_closes_gets_the_whole_response(self):
        self.here.sysctl("net.ipv4.tcp_wmem=4096 4096 8192")
        self.start(self.plane())
        self.file("file", BODY)
        request_once("/hit")
        for request in GET_FILE, GET_FILE.replace(b"file", b"hit"):
            client = self.slow_client(request)
            client.shutdown(socket.SHUT_WR)
            wait_until(self.half_closed_bytes, 30, "a full send buffer")
            response = http.client.HTTPResponse(client)
            response.begin()
            self.assertTrue(response.read() == BODY)

    def half_closed_bytes(self):
        sockets = self.here.run("ss", "-Htn", "state", "close-wait", f"sport = {PLAIN}").stdout
        return sum(map(int, sockets.split()[1::4]))

    def stop_with(self, plane, urls):
        def is_on_disk(url):
            self.fetch(url, "--output", os.devnull)
            return plane.ask("cache", "explain", url)["on_disk"]
        wait_until(lambda: all(map(is_on_disk, urls)), 60, "the records")
        self.assertEqual(0, plane.stop())
        self.ranges.clear()

    def test_the_server_replaces_a_piece_that_the_disk_has_lost(self):
        plane = self.start(self.plane())
        self.stop_with(plane, [f"http://{HOST}:{PLAIN}/{name}" for name in ("tagged", "untagged")])
        write(self.disk, "r+b", self.disk.read_bytes().replace(BODY[-64:], bytes(64)))
        plane.start(resolved=False)
        for path, has_begun in (("/tagged", True), ("/untagged", False)):
            response = request_once(path)
            self.assertTrue(response.body == BODY)
            self.assertEqual(has_begun, "; hit" in response.getheader("Cache-Status"))
            self.assertEqual(has_begun, self.ranges.pop() is not None)

    def test_copies(self):
        plane = self.plane()
        if harness.is_sanitized(plane.binary):
            self.skipTest("a sanitizer has its own memcpy()")
        counter = pathlib.Path(self.file("copies", bytes(8)))
        library = os.path.join(harness.BUILD, "tests/smoke/libcount_copies.so")
        plane.under = ["env", f"LD_PRELOAD={library}", f"WEIR_COPIES={counter}"]
        self.stop_with(self.start(plane), [f"{base}/{copies}" for base, _, copies in PROTOCOLS])
        plane.start(resolved=False)
        self.file("file", BODY * 8)
        received = pathlib.Path(self.lab.path("received"))
        for base, option, copies in PROTOCOLS:
            self.fetch(f"{base}/file", option, "--head")  # OpenSSL loads its algorithms
            for source, path, mebibytes in (("disk", copies, 1), ("memory", copies, 1),
                                            ("file", "file", 8)):
                before = int.from_bytes(counter.read_bytes(), sys.byteorder)
                self.fetch(f"{base}/{path}", option, "--output", str(received))
                copied = int.from_bytes(counter.read_bytes(), sys.byteorder) - before
                print(f"{source}, {base} {option}: {copied / mebibytes / MIB:.2f} copies")
                with self.subTest(source, url=base, option=option):
                    self.assertTrue(received.read_bytes() == BODY * mebibytes)
                    self.assertAlmostEqual(copies, copied / mebibytes / MIB, delta=0.4)
        self.assertEqual([], self.ranges)


if __name__ == "__main__":
    harness.main()
