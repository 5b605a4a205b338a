"""TLS and the edge of the proxy as they are operated: certificates that are renewed or expire,
tickets, ciphers, proxies in front, and reloads."""

import http.client
import json
import os
import re
import shutil
import socket
import ssl
import time

import harness
from certificates import backdate
from lab import own_processor, run, wait_until
from plane import Control
from privileges import own_user
from servers import wait_for_listener
from streams import HOST, PLAIN, SECURE, StreamTest, backend, configuration, wait_for_records

ORIGIN, OLD_ORIGIN, LOG = 9001, 9002, 9092
CDN, BALANCER = "127.0.0.5", "127.0.0.6"
GET = b"GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"
HELLO = [{"name": "hello", "respond": {"status": 200}}]
KINDS = {"ec": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "rsa": ["rsa:2048"]}


def client_context(ciphers=None):
    """A client that verifies nothing. With `ciphers` it speaks TLS 1.2."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if ciphers:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(ciphers)
    return context


class Edge(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.origin("first", ORIGIN)
        cls.pairs = {}
        for name, kind, host, days in (("ec", "ec", "a.test", 90), ("rsa", "rsa", "a.test", 90),
                                       ("b-rsa", "rsa", "b.c.test", 90),
                                       ("wild", "ec", "*.c.test", 90), ("soon", "ec", "d.test", 3)):
            pair = {"name": name, "chain": cls.lab.path(f"{name}.pem"),
                    "key": cls.lab.path(f"{name}.key")}
            run(["openssl", "req", "-x509", "-newkey", *KINDS[kind], "-noenc", "-days", str(days),
                 "-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{host}",
                 "-keyout", pair["key"], "-out", pair["chain"]])
            cls.pairs[name] = pair
        backdate(cls.pairs["soon"], 87)

    def secure(self, *names, **tls):
        listener = {"name": "web", "address": f"{HOST}:{SECURE}",
                    "tls": {"certificates": list(names), **tls}}
        return configuration(certificates=[self.pairs[name] for name in names],
                             listeners=[listener], routes=HELLO,
                             stream={"cores": [own_processor()] * 64})

    def dial(self, port, source=HOST):
        with self.here.entered():
            return socket.create_connection((HOST, port), 20, (source, 0))

    def served(self, host=None, ciphers=None, port=SECURE):
        """The name of the certificate that a client gets, or the reason why it gets none."""
        try:
            with client_context(ciphers).wrap_socket(self.dial(port), server_hostname=host) as tls:
                shown = tls.getpeercert(True)
        except ssl.SSLError as error:
            return error.reason
        for name, pair in self.pairs.items():
            with open(pair["chain"], encoding="ascii") as file:
                if ssl.PEM_cert_to_DER_cert(file.read()) == shown:
                    return name
        return None

    def ask(self, connection, request):
        """(status, body)"""
        connection.sendall(request)
        response = http.client.HTTPResponse(connection)
        response.begin()
        return response.status, response.read()

    def days_left(self, plane, metric):
        """{labels: days from now} of a metric with timestamps, as Prometheus gets it."""
        control = Control(plane.socket, harness.BUILD).start(self.here)
        self.addCleanup(control.process.stop)

        def samples():
            self.metrics = self.curl(self.here, f"http://{control.address}/metrics")
            return re.findall(rf"^{metric}{{(.*)}} (\d+)$", self.metrics, re.MULTILINE)
        return {labels: round((int(value) - time.time()) / 86400)
                for labels, value in wait_until(samples, 10, metric)}

    def test_a_name_may_have_a_certificate_of_each_kind(self):
        self.stream_plane(self.secure("rsa", "wild", "b-rsa", "ec"))
        for host, ciphers, expected in (
                ("a.test", None, "ec"), ("a.test", "aRSA", "rsa"), ("A.Test.", "aECDSA", "ec"),
                (None, "aRSA", "rsa"), (None, "aECDSA", "ec"), ("x.c.test", None, "wild"),
                ("b.c.test", None, "b-rsa"), ("b.c.test", "aECDSA", "wild")):
            self.assertEqual(self.served(host, ciphers), expected, (host, ciphers))

    def test_a_half_renewed_pair_is_refused_and_the_old_one_stays(self):
        used = {"name": "ec", "chain": self.lab.path("used.pem"), "key": self.lab.path("used.key")}
        for file in ("chain", "key"):
            shutil.copy(self.pairs["ec"][file], used[file])
        plane = self.stream_plane({**self.secure("ec"), "certificates": [used]})
        shutil.copy(self.pairs["rsa"]["chain"], used["chain"])
        for said in (plane.check(), plane.ctl("reload", check=False)):
            self.assertEqual(said.returncode, 1)
            self.assertIn("the key does not match the certificate", said.stderr)
        self.assertEqual(self.served(), "ec")
        shutil.copy(self.pairs["rsa"]["key"], used["key"])
        plane.reload()
        self.assertEqual(self.served(), "rsa")

    def test_every_resumption_brings_a_new_ticket(self):
        plane = self.stream_plane(self.secure("ec"))
        context, session, tickets = client_context(), None, set()
        for turn in range(4):
            with context.wrap_socket(self.dial(SECURE), session=session) as tls:
                self.assertEqual(self.ask(tls, GET)[0], 200)
                self.assertEqual(tls.session_reused, turn > 0)
                session = tls.session
            tickets.add(session.id)
            plane.reload()
        self.assertEqual(len(tickets), 4)
        self.assertEqual(session.ticket_lifetime_hint, 12 * 3600)

    def test_ciphers_are_forward_secret_unless_chosen(self):
        plane = self.stream_plane(self.secure("rsa"))
        self.assertEqual(self.served(ciphers="kRSA"), "SSLV3_ALERT_HANDSHAKE_FAILURE")
        self.assertEqual(self.served(ciphers="ECDHE"), "rsa")
        suite = "TLS_CHACHA20_POLY1305_SHA256"
        plane.reload(self.secure("rsa", ciphers="AES128-SHA", ciphersuites=suite))
        self.assertEqual(self.served(ciphers="kRSA"), "rsa")
        with client_context().wrap_socket(self.dial(SECURE)) as tls:
            self.assertEqual(tls.cipher()[0], suite)
        plane.write(self.secure("rsa", ciphers="ECDHE:AES129-SHA"))
        self.assertIn("`AES129-SHA` is not a TLS 1.2 cipher", plane.check().stderr)

    def test_openssl_cnf_applies_although_only_root_can_read_it(self):
        suite = "TLS_CHACHA20_POLY1305_SHA256"
        # OpenSSL refuses to define an OID twice, so the workers then share its default context.
        for oids in "", "a::oid_section=d\nd::own=1.2.3.4\n":
            policy = self.file("openssl.cnf", f"openssl_conf=a\n{oids}a::ssl_conf=b\n"
                               f"b::system_default=c\nc::Ciphersuites={suite}\n".encode())
            os.chmod(policy, 0o600)
            plane = self.new_plane({**self.secure("ec"), "node": {"user": own_user()}}, "user")
            plane.under = ["env", f"OPENSSL_CONF={policy}"]
            self.addCleanup(plane.start(resolved=False).process.stop)
            with client_context().wrap_socket(self.dial(SECURE)) as tls:
                self.assertEqual(tls.cipher()[0], suite)
            self.assertEqual("cannot load openssl.cnf" in plane.process.said(), bool(oids))
            harness.assert_clean_end(plane)

    def test_only_the_named_key_exchange_groups_are_used(self):
        def connect(group):
            context = client_context()
            context.set_ecdh_curve(group)
            context.wrap_socket(self.dial(SECURE)).close()
        plane = self.stream_plane(self.secure("rsa"))
        connect("secp384r1")
        plane.reload(self.secure("rsa", groups="X25519:P-256"))
        connect("prime256v1")
        self.assertRaises(ssl.SSLError, connect, "secp384r1")
        plane.write(self.secure("rsa", groups="X25519:P-257"))
        self.assertIn("support the key exchange groups `X25519:P-257`", plane.check().stderr)

    def test_a_server_without_forward_secrecy_must_be_allowed(self):
        def config(**more):
            listeners = [{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "old"}]
            connections = {"tls": "on", "ca-file": pair["chain"], "sni": "a.test", **more}
            return configuration(listeners=listeners,
                                 backends=[backend("old", OLD_ORIGIN, connections=connections)])
        pair = self.pairs["rsa"]
        server = self.here.start("old", "openssl", "s_server", "-www", "-tls1_2", "-cipher",
                                 "AES128-SHA", "-accept", f"{HOST}:{OLD_ORIGIN}",
                                 "-cert", pair["chain"], "-key", pair["key"])
        wait_for_listener(self.here, server, OLD_ORIGIN)
        plane = self.stream_plane(config())
        for expected in (502, 200):
            with self.dial(PLAIN) as connection:
                self.assertEqual(self.ask(connection, GET)[0], expected)
            plane.reload(config(ciphers="AES128-SHA"))

    def test_plain_http_is_told_that_the_port_is_for_https(self):
        self.stream_plane(self.secure("ec"))
        with self.dial(SECURE) as connection:
            self.assertEqual(self.ask(connection, GET),
                             (400, b"A plain HTTP request was sent to an HTTPS port.\n"))

    def test_expiry_has_a_warning_and_a_metric(self):
        plane = self.stream_plane(self.secure("ec", "soon"))
        checked = plane.check()
        self.assertEqual(checked.returncode, 0)
        for said in (checked.stderr, plane.process.said()):
            self.assertEqual(said.count("certificate expires soon"), 1, said)
        self.assertEqual(self.days_left(plane, "weir_certificate_expiry_timestamp_seconds"),
                         {'certificate="ec"': 90, 'certificate="soon"': 3})
        self.assertIn(f'weir_certificate_lifetime_seconds{{certificate="soon"}} {90 * 86400}\n',
                      self.metrics)

    def test_the_log_alone_has_them_too(self):
        log = {"path": self.lab.path("log"), "size": "64MiB", "address": f"{HOST}:{LOG}",
               "tls": {"certificates": ["ec", "rsa", "soon"]}}
        self.addCleanup(os.unlink, log["path"])
        plane = self.stream_plane({"node": {"name": "smoke"}, "log": log, "certificates": [
            self.pairs[name] for name in log["tls"]["certificates"]]})
        self.assertEqual(self.served("a.test", "aRSA", LOG), "rsa")
        self.assertEqual(self.served("a.test", "kRSA", LOG), "SSLV3_ALERT_HANDSHAKE_FAILURE")
        for said in (plane.check().stderr, plane.process.said()):
            self.assertIn("certificate expires soon", said)
        self.assertEqual(self.days_left(plane, "weir_log_certificate_expiry_timestamp_seconds"),
                         {'plane="log"': 3})

    def plain(self, routes=(), **listener):
        config = configuration(backends=[backend("app", ORIGIN)], routes=list(routes), listeners=[
            {"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app", **listener}])
        config["stream"] = {"cores": [own_processor()], "access-log": {"path": self.access_log}}
        return config

    @property
    def access_log(self):
        return self.lab.path(f"{self.id()}.log")

    def logged(self, count):
        return wait_for_records(self.access_log, count)

    def test_only_trusted_proxies_name_the_client(self):
        deny = {"name": "deny", "from": ["198.51.100.0/24"], "respond": {"status": 403}}
        self.stream_plane(self.plain([deny], **{"trusted-proxies": [CDN, "10.0.0.0/8"],
                                                "accept-proxy-protocol": [BALANCER]}))
        rows = (  # the peer, whom its PROXY header names, X-Forwarded-For; the client and scheme
            (CDN, None, "198.51.100.1, 203.0.113.7:1234, 10.0.0.1", "203.0.113.7", "https"),
            (CDN, None, "203.0.113.7, 198.51.100.1", "198.51.100.1", None),
            (HOST, None, "198.51.100.1", HOST, "http"),
            (BALANCER, "192.0.2.1", "198.51.100.1", "192.0.2.1", "http"),
            (BALANCER, "10.0.0.1", "[2001:db8::1]:80", "2001:db8::1", "https"))
        for number, (peer, named, way, client, scheme) in enumerate(rows):
            header = f"PROXY TCP4 {named} 192.0.2.9 1000 80\r\n" if named else ""
            with self.dial(PLAIN, peer) as connection:
                status, body = self.ask(connection, (
                    f"{header}GET / HTTP/1.1\r\nHost: h\r\nX-Forwarded-For: {way}\r\n"
                    "X-Forwarded-Proto: https\r\n\r\n").encode())
            self.assertEqual(status, 200 if scheme else 403)
            self.assertEqual(self.logged(number + 1)[number]["client"], client)
            if scheme:
                fields = json.loads(body)["fields"]
                self.assertEqual(fields["x-forwarded-proto"], scheme)
                kept = f"{way}, " if scheme == "https" else ""
                self.assertEqual(fields["x-forwarded-for"], kept + (named or peer))

    def test_a_refusal_is_logged_with_its_rule_and_the_real_target(self):
        self.stream_plane(self.plain())
        rows = (("/shop/a#b", "target"), ("/shop/a b", "target"), ("/%61/..%2Fb", "target"),
                ("/shop/a\x01b", "character"), ("/" + "a" * 20000, "start-line-long"))
        for number, (target, reason) in enumerate(rows):
            with self.dial(PLAIN) as connection:
                self.ask(connection, f"GET {target} HTTP/1.1\r\nHost: h\r\n\r\n".encode())
            line = self.logged(number + 1)[number]
            shown = target if len(target) < 2048 else target[:2045] + "..."
            self.assertEqual((line["method"], line["path"], line["refusal"]),
                             ("GET", shown, reason))

    def test_a_refused_reload_still_reopens_the_access_log(self):
        plane = self.stream_plane(self.plain())
        missing = backend("app", ORIGIN, connections={"tls": "on", "ca-file": "/no/such.pem"})
        for broken in ({"unknown": 1}, {"backends": [missing]}):
            os.rename(self.access_log, self.access_log + ".1")
            plane.write({**self.plain(), **broken})
            self.assertEqual(plane.ctl("reload", check=False).returncode, 1)

            def is_written():
                with self.dial(PLAIN) as connection:
                    self.ask(connection, GET)
                return os.path.getsize(self.access_log) > 0
            wait_until(is_written, 10, "a line in the new file")

    def fail_a_handshake(self, protocol):
        config = self.plain(protocol=protocol)
        config["backends"] = [backend("app", SECURE, connections={"tls": "on"})]
        config["certificates"] = [self.pairs["ec"]]
        config["listeners"].append({"name": "untrusted", "address": f"{HOST}:{SECURE}",
                                    "tls": {"certificates": ["ec"]}})
        plane = self.stream_plane(config)
        with self.dial(PLAIN) as connection:
            connection.sendall(GET)
            lines = [line for line in self.logged(2) if line["listener"] == "web"]
        self.assertEqual([line["refusal"] for line in lines], ["server-tls"])
        plane.process.wait_for_words(
            'TLS handshake with a server failed backend=app server=s1 why="self-signed')

    def test_a_failed_handshake_names_its_server(self):
        self.fail_a_handshake("http")

    def test_a_failed_handshake_names_its_server_without_http(self):
        self.fail_a_handshake("tcp")

    def test_a_missing_close_notify_is_named(self):
        pair = self.pairs["ec"]
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pair["chain"], pair["key"])
        config = self.plain()
        config["backends"] = [backend("app", OLD_ORIGIN + 1, connections={
            "tls": "on", "ca-file": pair["chain"], "sni": "a.test"})]
        plane = self.stream_plane(config)
        with self.here.entered():
            listener = socket.create_server((HOST, OLD_ORIGIN + 1))
        listener.settimeout(20)
        with listener, self.dial(PLAIN) as connection:
            connection.sendall(GET)
            with context.wrap_socket(listener.accept()[0], server_side=True) as server:
                server.recv(4096)
                server.sendall(b"HTTP/1.0 200 OK\r\n\r\nhello")
            plane.process.wait_for_words("backend=app server=s1 rule=close-notify")

    def test_a_slow_upload_still_gets_its_413(self):
        self.stream_plane(self.plain(limits={"max-body-size": "1KiB"}))
        with self.dial(PLAIN) as connection:
            connection.sendall(b"POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 14000\r\n\r\n")
            for _ in range(13):  # for longer than a silent client is waited for
                connection.sendall(b"x" * 1000)
                time.sleep(0.5)
            self.assertEqual(self.ask(connection, b"x" * 1000)[0], 413)

    def test_requests_are_answered_while_a_reload_compiles(self):
        plane = self.stream_plane(self.plain())
        routes = [{"name": f"r{i}", "path-regex": [f"^/v[0-9]+/({i}s|{i}t|{i}u|{i}v)/items$"],
                   "respond": {"status": 204}} for i in range(4000)]
        plane.write(self.plain(routes))
        # Both requests are ready beforehand, because compiling takes less than a second.
        with socket.socket(socket.AF_UNIX) as reload, socket.socket(socket.AF_UNIX) as status:
            for client in reload, status:
                client.connect(plane.socket)
            for client, method in (reload, "reload"), (status, "show.status"):
                request = json.dumps({"method": method, "arguments": {}}).encode()
                client.sendall(len(request).to_bytes(4, "big") + request)
            with status.makefile("rb") as reply:
                result = json.loads(reply.read(int.from_bytes(reply.read(4), "big")))["result"]
            self.assertEqual(result["revision"], 1)
        # It is applied although its client has gone.
        wait_until(lambda: plane.revision() == 2, 60, "the reload")
        with self.dial(PLAIN) as connection:
            status, _ = self.ask(connection, GET.replace(b"/", b"/v1/7s/items", 1))
        self.assertEqual(status, 204)


if __name__ == "__main__":
    harness.main()
