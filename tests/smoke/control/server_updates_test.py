"""A change of discovered servers touches one backend or pool, and needs no reload."""

import concurrent.futures
import contextlib
import itertools
import os
import socket
import threading

import harness
from http_server import Handler, Server
from lab import PATIENCE, own_processor, wait_until
from plane import Plane, node
from streams import HOST, PLAIN, StreamTest, configuration, request_once, upgraded

RELAY = 8081
A, B, C = (f"127.0.0.{number}:9001" for number in (11, 12, 13))
SECURE_A, SECURE_B = (f"127.0.0.{number}:9002" for number in (11, 12))


class Origin(Handler):
    """Responds with its own address and the port of the connection's other end."""
    release = threading.Event()

    def do_GET(self):
        if self.path == "/held":
            self.server.holds.set()
            self.release.wait(60 * PATIENCE)
        lifetime = "max-age=1" if self.path.startswith("/cached") else "no-store"
        body = f"{self.server.server_address[0]}:{self.server.port} {self.client_address[1]}"
        self.respond(200, {"Cache-Control": lifetime}, body.encode())


def get(path="/", **more):
    response = request_once(path, **more)
    assert response.status == 200, (path, response.status, response.body)
    return response.body.decode().split()


class ServerUpdates(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        certificate = cls.authority.issue("app", "app.example.test")
        cls.origins = {}
        for address in (A, B, C, SECURE_A, SECURE_B):
            host, port = address.split(":")
            server = Server(cls.here, (host, int(port)), Origin,
                            certificate if address in (SECURE_A, SECURE_B) else None)
            server.holds = threading.Event()
            cls.addClassCleanup(server.close)
            cls.origins[address] = server

    def setUp(self):
        super().setUp()
        self.enterContext(self.here.entered())

    def write_source(self, name, *addresses):
        os.rename(self.file("source.new", "".join(f"{each}\n" for each in addresses).encode()),
                  self.lab.path(name))

    def discovering(self, name, *addresses, **more):
        self.write_source(name, *addresses)
        return {"name": name, **more, "discover": {
            "file": self.lab.path(name), "removal-delay": "1s", "max-removed-percent": 100}}

    def start(self, *backends, workers=1, **sections):
        self.front = self.stream_plane(configuration(
            stream={"cores": [own_processor()] * workers},
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app"},
                       {"name": "relay", "address": f"{HOST}:{RELAY}", "protocol": "tcp",
                        "backend": "app"}],
            backends=backends, **sections))

    def servers(self, name="app"):
        return {each["name"]: each for each in self.front.call("show.servers")["servers"]
                if each["backend"] == name}

    def publish(self, **sources):
        for name, addresses in sources.items():
            self.write_source(name, *addresses)
        for name, addresses in sources.items():
            wait_until(lambda: set(self.servers(name)) == set(addresses), 30, name)

    def relayed(self):
        connection = self.enterContext(socket.create_connection((HOST, RELAY), 30 * PATIENCE))

        def ask():
            with contextlib.suppress(ConnectionError):
                connection.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
                received = b""
                while b":9001 " not in received and (more := connection.recv(4096)):
                    received += more
                return received.rpartition(b"\n")[2].decode().partition(" ")[0]
            return ""
        return ask

    def test_no_request_fails_while_all_servers_change(self):
        tls = {"tls": "on", "ca-file": self.authority.file, "sni": "app.example.test"}
        self.start(
            self.discovering("app", A), self.discovering("sticky", A, **{"sticky-cookie": "id"}),
            self.discovering("limited", A, **{"max-requests": 1, "queue-timeout": "1m"}),
            self.discovering("secure", SECURE_A, connections=tls),
            self.discovering("spare", A), self.discovering("empty", fallback="spare"), workers=3,
            cache={"memory": "16MiB"},
            routes=[{"name": "cached", "paths": ["/cached"], "backend": "app", "cache": {}},
                    *({"name": name, "paths": [f"/{name}"], "backend": name}
                      for name in ("sticky", "limited", "secure", "empty"))])
        revision = self.front.revision()
        cookie = request_once("/sticky").headers["Set-Cookie"].partition(";")[0]
        paths = ("/", "/cached", "/sticky", "/limited", "/limited", "/secure", "/empty")
        done = threading.Event()

        def load(path, **more):
            seen = set()
            with self.here.entered():
                while not done.wait(0.01):
                    seen.add(get(path, headers={"Cookie": cookie}, **more)[0])
            return seen

        with concurrent.futures.ThreadPoolExecutor(len(paths) + 1) as pool:
            loads = [pool.submit(load, path) for path in paths]
            loads.append(pool.submit(load, "/", port=RELAY))
            try:
                for now, secure in zip(([B], [A, C], [B], [C]),
                                       itertools.cycle(([SECURE_B], [SECURE_A]))):
                    self.publish(app=now, sticky=now, limited=now, spare=now, secure=secure)
                    self.assertIn(get()[0], now)
            finally:
                done.set()
            for each in loads:
                self.assertGreater(len(each.result()), 1)
        status = self.front.call("show.status")
        self.assertEqual((revision, []), (status["revision"], status.get("old_generations", [])))

    def test_a_server_that_stays_keeps_its_connections_and_counts(self):
        self.start(self.discovering("app", A, balancer="round-robin"))
        before = get()
        self.publish(app=[A, B])
        self.assertEqual(1, self.servers()[A]["requests"])
        self.assertIn(before, [get() for _ in range(8)])

    def test_the_table_of_servers_shows_the_addresses_of_a_name(self):
        self.start({"name": "app", "servers": [{"name": "one", "address": "localhost:9001"}, B]})
        self.assertEqual([["127.0.0.1"], None],
                         [each["resolved"] for each in self.servers().values()])
        self.assertRegex(self.front.ctl("show", "servers").stdout, r"localhost:9001 +127.0.0.1 ")

    def test_a_server_that_leaves_finishes_its_work(self):
        self.start(self.discovering("app", A))
        ask = self.relayed()
        self.assertEqual(A, ask())

        def held():
            with self.here.entered():
                return get("/held")[0]

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            request = pool.submit(held)
            try:
                self.assertTrue(self.origins[A].holds.wait(30 * PATIENCE))
                self.publish(app=[B])
                self.assertEqual((B, A), (get()[0], ask()))
            finally:
                Origin.release.set()
            self.assertEqual(A, request.result())
        self.publish(app=[C])  # which takes the slot of a server that has gone
        self.assertEqual(A, ask())
        self.assertEqual((0, 0), tuple(self.servers()[C][key] for key in ("requests", "active")))

    def test_reset_connections_ends_only_those_of_a_server_that_leaves(self):
        self.start(self.discovering("app", A, **{"reset-connections": "down-or-removed"}))
        ask = self.relayed()
        self.assertEqual(A, ask())
        self.publish(app=[A, B])
        self.assertEqual(A, ask())
        self.publish(app=[B])
        wait_until(lambda: not ask(), 30, "the end of the connection")

    def test_a_drained_server_that_returns_gets_no_request(self):
        self.start(self.discovering("app", A, B))
        self.front.ctl("drain", "app", B, "--local")
        self.publish(app=[A])
        self.publish(app=[A, B])
        self.assertEqual({A}, {get()[0] for _ in range(8)})

    def test_a_start_uses_the_saved_servers_only_while_the_source_is_down(self):
        self.start(self.discovering("app", A))
        self.publish(app=[B])
        self.assertEqual(0, self.front.stop())
        os.unlink(self.lab.path("app"))
        self.front.start(resolved=False)
        self.assertEqual(B, get()[0])
        self.assertEqual(0, self.front.stop())
        self.write_source("app", C)
        self.front.start(resolved=False)
        self.assertEqual([C], list(self.servers()))

    def test_a_removal_delay_goes_on_after_an_upgrade(self):
        def missing_s():
            members = self.front.call("show.discovery")["sources"][0]["members"]
            return [each["missing_s"] for each in members]

        app = self.discovering("app", A, B)
        app["discover"]["removal-delay"] = "1h"
        self.start(app)
        self.write_source("app", A)
        wait_until(lambda: (missing_s()[1] or 0) >= 3, 30, "three seconds of the delay")
        with upgraded(self.front):
            after = missing_s()
        self.assertIsNone(after[0])
        self.assertGreaterEqual(after[1] or 0, 3)

    def test_a_reload_keeps_the_servers_of_a_source_that_is_down(self):
        app = self.discovering("app", A)
        self.start(app)
        os.unlink(self.lab.path("app"))
        self.front.reload(configuration(
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app"}],
            backends=[app, self.discovering("other", C)]))
        self.assertEqual((A, [C]), (get()[0], list(self.servers("other"))))
        self.publish(app=[B])

    def test_a_pool_follows_its_source(self):
        plane = Plane(self.here, harness.BUILD, {
            "node": node(),
            "ports": [{"name": "lan", "device": "net_null0,no-rx=1", "addresses": ["10.1.0.1/24"]}],
            "pools": [self.discovering("p", "10.1.0.11:80", "10.1.0.12:80", forward="nat")],
            "vips": [{"name": "v", "address": "10.1.0.100", "port": 80, "protocol": "tcp",
                      "pool": "p"}]})
        self.addCleanup(harness.assert_clean_end, plane)
        plane.start(resolved=False)
        self.assertEqual({"10.1.0.11:80", "10.1.0.12:80"}, set(plane.members("p")))
        plane.ctl("drain", "p", "10.1.0.12:80", "--local")
        self.write_source("p", "10.1.0.12:80", "10.1.0.13:80")
        wait_until(lambda: set(plane.members("p")) == {"10.1.0.12:80", "10.1.0.13:80"}, 30,
                   "the new members")
        self.assertEqual(["10.1.0.12:80"], [name for name, member in plane.members("p").items()
                                            if member["state"] == "drain"])


if __name__ == "__main__":
    harness.main()
