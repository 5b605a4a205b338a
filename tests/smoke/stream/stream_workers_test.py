"""Many stream workers: their limits, their memory, and their shares of the connections."""

import collections
import os
import socket

import harness
from streams import HOST, PLAIN, StreamTest, configuration, request_once, upgraded

CPUS = sorted(os.sched_getaffinity(0))
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"


def site(workers):
    return configuration(stream={"cores": (CPUS * workers)[:workers]},
                         listeners=[{"address": f"{HOST}:{PLAIN}"}],
                         routes=[{"name": "all", "respond": {"status": 200}}])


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
