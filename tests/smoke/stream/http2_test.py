"""HTTP/2 with real clients: curl, nghttp, h2load, OpenSSL and Chromium."""

import hashlib
import json
import socket
import ssl

import harness
from browser import Browser
from servers import sample_file
from streams import (CHUNKED, HOST, PLAIN, SECURE, StreamTest, backend, configuration,
                     wait_for_records)

ORIGIN = 9001
H2C = f"http://{HOST}:{PLAIN}"
SITE = f"https://a.example.test:{SECURE}"
VERSION = ("--output", "/dev/null", "--write-out", "%{http_version} %{http_code}")
ECHO = """new Promise((resolve) => {
    const socket = new WebSocket(`wss://${location.host}/chat`);
    socket.onopen = () => socket.send(new Blob(["hello"]));
    socket.onmessage = (message) => resolve(message.data.text());
    socket.onclose = () => resolve("closed");
})"""


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags, 0, 0, 0, stream]) + payload


def request(stream, path, end=True):
    """A GET of a short path."""
    block = b"\x82\x87\x01\x01h\x04" + bytes([len(path)]) + path.encode()
    return frame(1, 4 + end, stream, block)


class Http2(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.origin("s1", ORIGIN)
        cls.certificates = [
            {"name": "site", **cls.authority.issue("site", "*.example.test", "example.test")},
            {"name": "other", **cls.authority.issue("other", "other.test")}]

    def start(self, tls=None, **listener):
        self.log = self.lab.path(f"{self._testMethodName}.log")
        config = self.config = configuration(
            certificates=self.certificates, cache={"memory": "64MiB"},
            backends=[backend("app", ORIGIN)],
            listeners=[{"name": "plain", "address": f"{HOST}:{PLAIN}", "backend": "app"},
                       {"name": "secure", "address": f"{HOST}:{SECURE}", "backend": "app",
                        "tls": {"certificates": ["site", "other"], **(tls or {})}, **listener}],
            routes=[{"name": "cached", "paths": ["/chunked/9000"], "backend": "app",
                     "cache": {"default-lifetime": "10m"}},
                    {"name": "page", "paths": ["/page"],
                     "respond": {"status": 200, "content-type": "text/html", "body": "<p>Hi"}}])
        config["stream"]["access-log"] = {"path": self.log}
        return self.stream_plane(config)

    def logged(self, path):
        return wait_for_records(self.log, path=path)[0]

    def test_curl_gets_http2_by_default(self):
        self.start()
        self.assertEqual("2 200", self.fetch(f"{SITE}/two", *VERSION))
        self.assertEqual("2 200", self.fetch(SITE, "--tls-max", "1.2", *VERSION))
        self.assertEqual("2 200", self.fetch(H2C, "--http2-prior-knowledge", *VERSION))
        self.assertEqual("1.1 200", self.fetch(f"{SITE}/one", "--http1.1", *VERSION))
        self.assertEqual("1.1 200", self.fetch(H2C, "--http2", *VERSION))  # no Upgrade: h2c
        # RFC 9113 section 9.2.2
        self.assertEqual("1.1 200", self.fetch(SITE, "--tls-max", "1.2", "--ciphers",
                                               "ECDHE-ECDSA-AES128-SHA", *VERSION))
        self.assertEqual("2.0", self.logged("/two")["http_version"])
        self.assertEqual("1.1", self.logged("/one")["http_version"])

        body, digest = sample_file(5_000_000, 7)
        path = self.file("body", body)
        seen = json.loads(self.fetch(SITE, "--data-binary", f"@{path}"))
        self.assertIn(digest, seen.values())
        self.fetch(f"{SITE}/chunked/5000000/7", "--output", path)
        with open(path, "rb") as file:
            self.assertEqual(digest, hashlib.sha256(file.read()).hexdigest())

        for host, status in (("b.example.test:1", 200), ("EXAMPLE.test", 200), ("other.test", 421),
                             ("x.b.example.test", 421)):
            self.assertEqual(f"2 {status}", self.fetch(SITE, "--header", f"Host: {host}", *VERSION))

    def test_curl_gets_a_response_that_precedes_the_end_of_its_upload(self):
        self.start(limits={"max-body-size": "1MiB"})
        path = self.file("large", bytes(30_000_000))
        self.assertEqual("2 413", self.fetch(f"{SITE}/up", "--upload-file", path, *VERSION))
        self.assertEqual("2 413", self.fetch(SITE, "--data-binary", f"@{path}", *VERSION))
        self.assertEqual("2 413", self.fetch(f"{SITE}/up", "--upload-file", path, *CHUNKED,
                                             *VERSION))

    def test_http2_can_be_turned_off(self):
        plane = self.start(http2="off", limits={"max-streams": 7})
        self.assertEqual("1.1 200", self.fetch(SITE, *VERSION))
        checked = plane.check()
        self.assertIn("`max-streams` has no effect", checked.stdout + checked.stderr)

    def connect(self):
        context = ssl.create_default_context(cafile=self.authority.file)
        context.check_hostname = False
        context.set_alpn_protocols(["h2"])
        with self.here.entered():
            plain = socket.create_connection((HOST, SECURE), 20, ("127.0.0.2", 0))
        connection = self.enterContext(context.wrap_socket(plain))
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0))
        return connection

    def test_new_rules_apply_to_open_connections(self):
        plane = self.start()
        first, second = self.connect(), self.connect()
        first.sendall(request(1, "/before"))
        second.sendall(request(1, "/open", end=False) + request(3, "/done"))
        self.assertEqual([200, 200], [self.logged(path)["status"] for path in ("/before", "/done")])
        self.config["listeners"][1]["tls"].update(
            {"client-certificate": "required", "client-ca-file": self.authority.file})
        plane.reload(self.config)
        first.sendall(request(3, "/after"))
        self.assertEqual("misdirected", self.logged("/after")["refusal"])
        plane.ctl("ban", "127.0.0.2", "--local")
        self.assertEqual("banned", self.logged("/open")["refusal"])

    def test_nghttp_and_h2load(self):
        self.start()
        body, digest = sample_file(600_000, 3)
        output = self.here.run("nghttp", "--data", self.file("body", body), "--padding", "200",
                               "--continuation", "--header-table-size", "0", "--multiply", "4",
                               "--window-bits", "6", f"{H2C}/echo").stdout
        self.assertEqual(4, output.count("Request Header Fields Too Large"))
        output = self.here.run("nghttp", "--data", self.lab.path("body"), "--padding", "200",
                               "--header-table-size", "0", "--multiply", "4", H2C).stdout
        self.assertEqual(4, output.count(digest))
        for url, count in ((f"https://{HOST}:{SECURE}/chunked/9000/1", 4000),
                           (f"{H2C}/chunked/200000/1", 40)):
            output = self.here.run("h2load", "--requests", str(count), "--clients", "2",
                                   "--max-concurrent-streams", str(count // 20), url).stdout
            self.assertIn(f"{count} succeeded, 0 failed", output)
            self.assertIn(f"{count} 2xx", output)

    def test_chromium_loads_a_page_and_opens_a_websocket(self):
        plane = self.start()
        self.enterContext(self.here.entered())
        browser = Browser(self.here)
        self.addCleanup(browser.close)
        browser.devtools("Security.setIgnoreCertificateErrors", ignore=True)
        browser.open(f"https://{HOST}:{SECURE}/page")
        self.assertEqual("h2", browser.evaluate(
            "performance.getEntriesByType('navigation')[0].nextHopProtocol"))
        browser.evaluate("(document.cookie = 'a=1', document.cookie = 'b=2')")
        seen = browser.evaluate("fetch('/echo').then((response) => response.json())")
        self.assertEqual("a=1; b=2", seen["fields"]["cookie"])
        self.assertEqual("hello", browser.evaluate(ECHO))
        self.assertEqual("2.0", self.logged("/chat")["http_version"])
        shown = plane.ask("show", "connections")["connections"]
        self.assertIn(("2", 1), [(each["http"], each["streams"]) for each in shown])


if __name__ == "__main__":
    harness.main()
