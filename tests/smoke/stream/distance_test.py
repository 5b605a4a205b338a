"""A TLS server and a rate-limit store that are 600 ms away, with the default times."""

import os
import socket
import sys

import harness
from http_server import Handler, Server
from lab import PROGRAMS, wait_until
from servers import wait_for_listener
from streams import HOST, PLAIN, StreamTest, configuration, request_once

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(PROGRAMS)), "soak"))
import link  # noqa: E402

FAR, SERVER, STORE = "10.1.0.10", 9001, 6379


class Origin(Handler):
    is_reused = False

    def do_GET(self):
        # To Weir, this is like a close that has crossed the request.
        if self.path == "/crossed" and self.is_reused:
            self.close_connection = True
            return
        self.is_reused = True
        self.respond(200, {"Connection": "close"} if self.path == "/last" else {}, b"body")


class Distance(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.far = cls.lab.namespace("far")
        link.wire(cls.lab, cls.far, "eth0", cls.here, "far", delay_ms=300, loss_percent=0)
        cls.far.address("eth0", f"{FAR}/24")
        cls.here.address("far", "10.1.0.1/24")
        cls.certificate = cls.authority.issue("far", "far.test")

    def start_proxy(self):
        self.enterContext(Server(self.far, (FAR, SERVER), Origin, self.certificate))
        self.stream_plane(configuration(
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app"}],
            backends=[{"name": "app", "servers": [{"address": f"{FAR}:{SERVER}"}],
                       "retry": {"attempts": 1},
                       "connections": {"tls": "on", "sni": "far.test", "connect-timeout": "30s",
                                       "ca-file": self.authority.file}}]))

    def status_of(self, path):
        with self.here.entered():
            return request_once(path).status

    # A busy machine may exceed the time that Weir allows, so each test waits for one success.

    def test_a_request_that_crosses_a_close_is_sent_again(self):
        self.start_proxy()
        wait_until(lambda: self.status_of("/") == 200 and self.status_of("/crossed") == 200, 30,
                   "a request that is sent again")

    def test_a_client_that_half_closes_gets_its_response(self):
        def gets_response():
            with self.here.entered(), socket.create_connection((HOST, PLAIN), 30) as client:
                client.sendall(b"GET /last HTTP/1.0\r\n\r\n")
                client.shutdown(socket.SHUT_WR)
                return b" 200 " in client.recv(100)

        self.start_proxy()
        self.assertEqual(200, self.status_of("/last"))
        wait_until(gets_response, 30, "a response after a half-close")

    def test_each_step_of_the_handshake_with_the_store_has_the_whole_timeout(self):
        store = self.far.start(
            "store", "redis-server", "--bind", FAR, "--port", "0", "--tls-port", str(STORE),
            "--tls-cert-file", self.certificate["chain"], "--tls-key-file", self.certificate["key"],
            "--tls-auth-clients", "no", "--protected-mode", "no", "--save", "",
            "--dir", self.lab.path(""))
        self.addCleanup(store.stop)
        wait_for_listener(self.far, store, STORE)
        node = self.stream_plane(configuration(**{
            "listeners": [{"name": "web", "address": f"{HOST}:{PLAIN}"}],
            "rate-limit-store": {"address": f"{FAR}:{STORE}", "tls": "on", "sni": "far.test",
                                 "ca-file": self.authority.file},
            "rate-limits": [{"name": "all", "rate": "100/d"}],
            "routes": [{"name": "all", "respond": {"status": 204}, "rate-limits": ["all"]}]}))
        wait_until(lambda: node.call("show.rate-limits")["store"]["exchanges"] > 0, 30,
                   "an exchange with the store")


if __name__ == "__main__":
    harness.main()
