"""Client certificates towards servers, `verify: off`, and revocation lists on both sides."""

import pathlib
import socket
import ssl

import harness
from control.health_test import health_of
from lab import find_program, own_processor, run, wait_until
from servers import wait_for_listener
from streams import HOST, PLAIN, SECURE, StreamTest, backend, configuration

SERVER = 9001
HAPROXY = """\
frontend server
    mode http
    timeout client 60s
    bind {address} ssl crt {pem} ca-file {ca} verify required
    http-request return status 200 content-type text/plain lf-string %[ssl_c_s_dn(cn)]
"""


class Trust(StreamTest):
    def test_requests_and_health_checks_use_the_same_trust(self):
        server = self.authority.issue("server", HOST)
        pem = self.file("both.pem", b"".join(pathlib.Path(each).read_bytes()
                                             for each in server.values()))
        settings = HAPROXY.format(address=f"{HOST}:{SERVER}", pem=pem, ca=self.authority.file)
        haproxy = self.here.start("haproxy", find_program("haproxy"), "-n", "100", "-f",
                                  self.file("haproxy.cfg", settings.encode()))
        wait_for_listener(self.here, haproxy, SERVER)
        own, trust = {"certificate": "proxy"}, {"ca-file": self.authority.file}
        good = {"mutual": {**own, **trust},
                "unverified": {**own, "verify": "off", "sni": "other.test"},
                "current": {**own, **trust, "crl-file": self.crl("empty.crl")}}
        bad = {"anonymous": trust, "untrusted": own,
               "revoked": {**own, **trust, "crl-file": self.crl("server.crl", server)}}
        plane = self.stream_plane(configuration(
            stream={"cores": [own_processor()] * 2},
            certificates=[{"name": "proxy", **self.authority.issue("proxy")}],
            listeners=[{"name": "plain", "address": f"{HOST}:{PLAIN}"}],
            routes=[{"name": name, "hosts": [name], "backend": name} for name in good | bad],
            backends=[backend(name, SERVER, connections={"tls": "on", **connections},
                              health={"check": "https", "interval": "1s", "fall": 1})
                      for name, connections in (good | bad).items()]))
        for name in good | bad:
            self.assertEqual("proxy" if name in good else "Bad Gateway",
                             self.fetch(f"http://{name}:{PLAIN}/").splitlines()[0], name)
        for name in "untrusted", "revoked":
            plane.process.wait_for_words(f"TLS handshake with a server failed backend={name}")
        control = self.control_plane(self.here, plane)
        expected = {(name, "s1"): "up" if name in good else "down" for name in good | bad}
        wait_until(lambda: expected == {name: each["state"] for name, each in
                                        health_of(self.here, plane, control).items()},
                   20, f"the states {expected}")

    def listener(self, crl, **tls):
        return configuration(
            stream={"cores": [own_processor()] * 2},
            certificates=[{"name": "site", **self.authority.issue("site", HOST)}],
            routes=[{"name": "all", "respond": {"status": 200}}],
            listeners=[{"name": "secure", "address": f"{HOST}:{SECURE}", "tls": {
                "certificates": ["site"], "client-certificate": "required",
                "client-ca-file": self.authority.file,
                **({"client-crl-file": crl} if crl else tls)}}])

    def visit(self, context, session=None):
        with self.here.entered():
            plain = socket.create_connection((HOST, SECURE), 30)
        with context.wrap_socket(plain, server_hostname=HOST, session=session) as secure:
            secure.sendall(b"GET / HTTP/1.1\r\nHost: h\r\n\r\n")
            if not secure.recv(4096).startswith(b"HTTP/1.1 200"):
                raise ConnectionError("no response")
            self.assertEqual(bool(session), secure.session_reused)
            return secure.session

    def test_a_revoked_client_can_neither_connect_nor_resume(self):
        files = [self.authority.issue(name) for name in ("ann", "bob")]
        ann, bob = [ssl.create_default_context(cafile=self.authority.file) for _ in files]
        for context, pair in zip((ann, bob), files):
            context.load_cert_chain(pair["chain"], pair["key"])
        plane = self.stream_plane(self.listener(self.crl("clients.crl")))
        session = self.visit(ann, self.visit(ann))
        self.crl("clients.crl", files[0])
        plane.ctl("reload")
        self.assertRaises(OSError, self.visit, ann, session)
        self.assertRaises(OSError, self.visit, ann)
        self.visit(bob)

    def test_a_reload_warns_of_a_list_that_locks_out_a_ca(self):
        config = self.listener(self.crl("reloaded.crl"))
        own = pathlib.Path(self.authority.file).read_bytes()
        cas = pathlib.Path(self.file("cas.pem", own))
        config["listeners"][0]["tls"]["client-ca-file"] = str(cas)
        plane = self.stream_plane(config)
        self.assertEqual([], plane.ask("reload").get("warnings", []))
        self.crl("reloaded.crl", dates=("-crl_lastupdate", "20200101000000Z",
                                        "-crl_nextupdate", "20200102000000Z"))
        self.assertIn("a revocation list has expired", str(plane.ask("reload")["warnings"]))
        cas.write_bytes(own + run([
            "openssl", "req", "-x509", "-newkey", "ed25519", "-noenc", "-subj", "/CN=second",
            "-keyout", self.lab.path("second.key")]).stdout.encode())
        self.assertIn("CN=second has no revocation list", str(plane.ask("reload")["warnings"]))

    def test_a_lower_depth_also_ends_resumption(self):
        context = ssl.create_default_context(cafile=self.authority.file)
        context.load_cert_chain(*self.authority.issue_chain("ann", 2).values())
        plane = self.stream_plane(self.listener(None, **{"client-verify-depth": 2}))
        session = self.visit(context, self.visit(context))
        plane.reload(self.listener(None, **{"client-verify-depth": 1}))
        self.assertRaises(OSError, self.visit, context, session)

    def test_an_unusable_list_is_reported(self):
        past = ("-crl_lastupdate", "20200101000000Z", "-crl_nextupdate", "20200102000000Z")
        indented = pathlib.Path(self.crl("indented.crl"))
        indented.write_bytes(b" ".join([indented.read_bytes()] * 2))
        for crl, words in ((self.authority.file, "contains no PEM revocation list"),
                           (str(indented), "BEGIN line of a revocation list is indented"),
                           (self.crl("old.crl", dates=past), "a revocation list has expired")):
            self.assertIn(words, self.new_plane(self.listener(crl)).check().stderr)


if __name__ == "__main__":
    harness.main()
