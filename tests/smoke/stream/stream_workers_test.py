"""Many stream workers: their limits, their memory, and their shares of the connections."""

import collections
import concurrent.futures
import os
import socket
import ssl
import time

import harness
import http_server
from certificates import Authority
from lab import wait_until
from streams import HOST, PLAIN, StreamTest, backend, configuration, request_once, upgraded

CPUS = sorted(os.sched_getaffinity(0))
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"


def site(workers):
    return configuration(stream={"cores": (CPUS * workers)[:workers]},
                         listeners=[{"address": f"{HOST}:{PLAIN}"}],
                         routes=[{"name": "all", "respond": {"status": 200}}])


class Echo(http_server.Handler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(200, {"X-Port": self.client_address[1]}, body)


class StreamWorkers(StreamTest):
    def start(self, config):
        self.enterContext(self.here.entered())
        return self.stream_plane(config)

    def send(self, data):
        client = self.enterContext(socket.create_connection((HOST, PLAIN), 60))
        client.sendall(data)
        return client

    def assert_spreads(self, plane):
        clients = []
        for number in range(64):
            clients.append(self.send(PREFACE))
            self.assertTrue(clients[-1].recv(100))
            self.assertEqual(200, request_once("/").status)
            if number == 32:
                plane.ctl("reload")
        rows = plane.ask("show", "connections")["connections"]
        shares = collections.Counter(row["worker"] for row in rows)
        self.assertGreaterEqual(len(shares), 58)  # a short connection counts until it has closed
        for client in clients:
            client.close()

    def test_long_connections_spread_across_a_reload_and_an_upgrade(self):
        plane = self.start(site(64))
        self.assert_spreads(plane)
        with upgraded(plane):
            self.assert_spreads(plane)

    def test_the_workers_share_their_tls_connections_to_a_server(self):
        authority = Authority(self.lab.path("origin"))
        origin = self.enterContext(
            http_server.Server(self.here, (HOST, 0), Echo, authority.issue("origin", "a.test")))
        app = backend("app", origin.port, **{"total-connections": 2, "queue-timeout": "1h"},
                      connections={"tls": "on", "ca-file": authority.file, "sni": "a.test"})
        plane = self.start({**site(64), "backends": [app],
                            "routes": [{"name": "all", "backend": "app"}]})
        bodies = [os.urandom(1 + number ** 3) for number in range(60)]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            responses = list(pool.map(lambda body: request_once("/", body=body), bodies))
        self.assertTrue(bodies == [each.body for each in responses])
        ports = {each.headers["X-Port"] for each in responses}
        self.assertLessEqual(len(ports), 2)
        plane.ctl("reload")  # it may have changed the CA
        self.assertNotIn(request_once("/", body=b"x").headers["X-Port"], ports)

    def test_a_tls_client_that_closes_leaves_the_queue(self):
        authority = Authority(self.lab.path("listener"))
        self.enterContext(self.here.entered())
        server = self.enterContext(socket.create_server((HOST, 0)))
        app = backend("app", server.getsockname()[1], timeout="1h",
                      **{"total-connections": 1, "queue-timeout": "1h"})
        plane = self.stream_plane({
            **site(2), "backends": [app], "routes": [{"name": "all", "backend": "app"}],
            "certificates": [{"name": "web", **authority.issue("web", HOST)}],
            "listeners": [{"address": f"{HOST}:{PLAIN}", "tls": {"certificates": ["web"]}}]})
        tls = ssl.create_default_context(cafile=authority.file)

        def waiting():
            return plane.ask("show", "backends")["backends"][0]["waiting"]

        clients = [self.enterContext(tls.wrap_socket(self.send(b""), server_hostname=HOST))
                   for _ in range(2)]
        for number, client in enumerate(clients):
            client.sendall(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n")
            if number == 0:
                self.enterContext(server.accept()[0])
        wait_until(lambda: waiting() == 1, 30, "a queued request")
        clients[1].sendall(b"123456789")
        time.sleep(0.25)  # an earlier FIN is a half-close
        socket.socket.shutdown(clients[1], socket.SHUT_WR)
        wait_until(lambda: waiting() == 0, 30, "an empty queue")

    def test_256_workers_admit_one_login_on_all_of_them(self):
        users = self.lab.path("users")
        self.here.run("htpasswd", "-cbBC", "6", users, "a", "b")
        config = {**site(256), "authentication": [{"name": "staff", "basic": {"file": users}}]}
        config["routes"][0]["authentication"] = ["staff"]
        plane = self.start(config)
        request = b"GET / HTTP/1.1\r\nHost: a\r\nAuthorization: Basic YTpi\r\n\r\n"
        for client in [self.send(request) for _ in range(256)]:
            self.assertIn(b" 200 ", client.recv(100))
        if os.path.exists(maps := f"/proc/{plane.process.pid}/numa_maps"):
            self.assertRegex(self.here.run("cat", maps).stdout, r"prefer:\d.*weir-statistics")


if __name__ == "__main__":
    harness.main()
