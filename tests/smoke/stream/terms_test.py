"""Open TLS connections across reloads that change what their listener asks of clients."""

import contextlib
import http.client
import pathlib
import socket
import ssl

import harness
from certificates import Authority
from lab import PATIENCE, own_processor, wait_until
from stream.stream_access_test import API_VERSIONS
from streams import HOST, SECURE, StreamTest, configuration

AES_128, AES_256 = "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384"


class Terms(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.other = Authority(cls.lab.path("other"))
        cls.ann, cls.bob = cls.authority.issue_chain("ann", 1), cls.authority.issue("bob")

    def setUp(self):
        self.plane = None
        self.enterContext(self.here.entered())

    def configure(self, **tls):
        """The server's certificate is renewed each time."""
        config = configuration(
            stream={"cores": [own_processor()] * 2},
            certificates=[{"name": "site", **self.authority.issue("site", HOST)}],
            routes=[{"name": "all", "respond": {"status": 200}}],
            listeners=[{"name": "secure", "address": f"{HOST}:{SECURE}",
                        "tls": {"certificates": ["site"],
                                **{key.replace("_", "-"): each for key, each in tls.items()}}}])
        if self.plane:
            self.plane.reload(config)
        else:
            self.plane = self.stream_plane(config)

    def require(self, *authorities, mode="required", **tls):
        bundle = b"".join(pathlib.Path(each.file).read_bytes() for each in authorities)
        self.configure(client_certificate=mode, client_ca_file=self.file("cas.pem", bundle), **tls)

    def context(self, pair=None, version=ssl.TLSVersion.TLSv1_3):
        context = ssl.create_default_context(cafile=self.authority.file)
        context.maximum_version = version
        if pair:
            context.load_cert_chain(pair["chain"], pair["key"])
        return context

    def connect(self, context, session=None):
        plain = socket.create_connection((HOST, SECURE), 30 * PATIENCE)
        secure = self.enterContext(
            context.wrap_socket(plain, server_hostname=HOST, session=session))
        self.assertTrue(is_served(secure))
        self.assertEqual(bool(session), secure.session_reused)
        return secure

    def test_a_client_without_a_certificate(self):
        self.configure()
        never_asked = self.connect(self.context(self.bob))
        self.require(self.authority, mode="optional")
        self.assertFalse(is_served(never_asked))
        anonymous, bob = self.connect(self.context()), self.connect(self.context(self.bob))
        self.require(self.other, self.authority, mode="optional")
        self.assertTrue(is_served(anonymous))
        self.require(self.authority)
        self.assertEqual((False, True), (is_served(anonymous), is_served(bob)))
        self.configure()
        self.assertFalse(is_served(bob))

    def test_an_added_ca_closes_nothing_and_a_removed_one_its_clients(self):
        self.require(self.authority)
        context = self.context(self.ann)
        full = self.connect(context)
        resumed = self.connect(context, full.session)  # it lacks the intermediate
        self.require(self.other, self.authority)
        self.assertEqual((True, True), (is_served(full), is_served(resumed)))
        eve = self.connect(self.context(self.other.issue("eve")))
        self.require(self.authority)
        self.assertEqual([True, True, False], [is_served(each) for each in (full, resumed, eve)])

    def test_a_revocation_closes_only_that_client(self):
        carl = self.authority.issue("carl")
        self.require(self.authority, client_crl_file=self.crl("clients.crl"))
        clients = [self.connect(self.context(pair)) for pair in (self.bob, carl)]
        self.require(self.authority, client_crl_file=self.crl("clients.crl", carl))
        self.assertEqual([True, False], [is_served(each) for each in clients])

    def test_a_revocation_closes_a_client_of_the_log(self):
        def config(*revoked):
            return configuration(
                certificates=[{"name": "site", **self.authority.issue("site", HOST)}],
                log={"path": self.lab.path("log"), "size": "64MiB", "memory": "32MiB",
                     "address": f"{HOST}:{SECURE}",
                     "tls": {"certificates": ["site"], "client-certificate": "required",
                             "client-ca-file": self.authority.file,
                             "client-crl-file": self.crl("log.crl", *revoked)}})

        dora = self.authority.issue("dora")
        plane = self.stream_plane(config())
        kept, revoked = [self.enterContext(self.context(pair).wrap_socket(
            socket.create_connection((HOST, SECURE), 30 * PATIENCE), server_hostname=HOST))
            for pair in (self.bob, dora)]
        for client in kept, revoked:
            client.sendall(API_VERSIONS)
            self.assertTrue(client.recv(4096))
        plane.reload(config(dora))
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            self.assertEqual(b"", revoked.recv(1))
        kept.sendall(API_VERSIONS)
        self.assertTrue(kept.recv(1))

    def test_versions_and_ciphers(self):
        self.configure(ciphers=AES_128)
        old = self.context(version=ssl.TLSVersion.TLSv1_2)
        first, new = self.connect(old), self.connect(self.context())
        self.configure(ciphers=f"{AES_256}:{AES_128}")
        self.assertTrue(is_served(first))
        second = self.connect(old)
        self.configure(ciphers=AES_256)
        self.assertEqual([False, True], [is_served(each) for each in (first, second)])
        self.configure(min_version="1.3")
        self.assertEqual([False, True], [is_served(each) for each in (second, new)])

    def test_a_handshake_that_began_before_the_reload(self):
        self.configure()
        plain = socket.create_connection((HOST, SECURE), 30 * PATIENCE)
        wait_until(lambda: self.plane.ask("show", "connections")["connections"], 20, "the accept")
        self.require(self.authority)
        with self.context().wrap_socket(plain, server_hostname=HOST) as secure:
            self.assertFalse(is_served(secure))


def is_served(connection):
    with contextlib.suppress(OSError, http.client.HTTPException):
        connection.sendall(b"GET / HTTP/1.1\r\nHost: h\r\n\r\n")
        response = http.client.HTTPResponse(connection)
        response.begin()
        response.read()
        return response.status == 200
    return False


if __name__ == "__main__":
    harness.main()
