"""Access rules on listeners and on the log, and configuration warnings at startup and reload."""

import contextlib
import socket

import harness
from streams import HOST, PLAIN, StreamTest, configuration

BROKER = 9092
FRIEND, STRANGER = "127.0.0.2", "127.0.0.3"
API_VERSIONS = bytes.fromhex("0000000a0012000000000001ffff")

# Prints whether the peer answers an HTTP request, or on the log's port an ApiVersions request.
PROBE = f"""
import socket, sys
source, host, port = sys.argv[1], sys.argv[2], int(sys.argv[3])
kafka = {API_VERSIONS!r}
try:
    with socket.create_connection((host, port), 10, (source, 0)) as peer:
        peer.sendall(kafka if port == {BROKER} else b"GET / HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n")
        print("served" if peer.recv(1) else "closed")
except ConnectionError:
    print("closed")
"""


class StreamAccess(StreamTest):
    def configuration(self, *rules):
        return configuration(
            log={"path": self.lab.path(f"{self.id()}.log"), "size": "64MiB", "memory": "32MiB",
                 "address": f"{HOST}:{BROKER}"},
            listeners=[{"name": "web", "address": f":{PLAIN}"}],
            routes=[{"name": "hello", "respond": {"status": 200}}],
            access=list(rules))

    def serves(self, source, port, host=HOST):
        said = self.here.run("python3", "-c", PROBE, source, host, str(port)).stdout.strip()
        self.assertIn(said, ("served", "closed"))
        return said == "served"

    def test_the_connection_limit_is_logged(self):
        config = self.configuration()
        config["stream"]["connections"] = 16
        del config["log"]
        plane = self.stream_plane(config)
        self.assertNotIn("connection limit", plane.process.said())
        with self.here.entered():
            for _ in range(13):
                self.enterContext(socket.create_connection((HOST, PLAIN), 10))
        plane.process.wait_for_words("connection limit reached; new clients wait")

    def test_rules_guard_listeners_and_the_log_and_follow_a_reload(self):
        plane = self.stream_plane(self.configuration(
            {"name": "friends", "action": "allow", "from": [FRIEND]},
            {"name": "rest", "action": "deny"}))
        for port in PLAIN, BROKER:
            self.assertTrue(self.serves(FRIEND, port))
            self.assertFalse(self.serves(STRANGER, port))
        self.assertEqual(1, plane.ask("show", "listeners")["listeners"][0]["denied"])
        plane.process.wait_for_words("connection denied by an access rule")

        plane.reload(self.configuration({"name": "former", "action": "deny", "from": [FRIEND]}))
        for port in PLAIN, BROKER:
            self.assertFalse(self.serves(FRIEND, port))
            self.assertTrue(self.serves(STRANGER, port))

    def test_a_reload_closes_only_the_connections_that_it_denies(self):
        plane = self.stream_plane(self.configuration())
        requests = {PLAIN: b"GET / HTTP/1.1\r\nHost: a\r\n\r\n", BROKER: API_VERSIONS}
        with self.here.entered():
            clients = {(source, port): self.enterContext(
                socket.create_connection((HOST, port), 30, (source, 0)))
                for source in (FRIEND, STRANGER) for port in requests}
        for (_, port), client in clients.items():
            client.sendall(requests[port])
            self.assertTrue(client.recv(4096))
        plane.reload(self.configuration({"name": "one", "action": "deny", "from": [STRANGER]}))
        for port, request in requests.items():
            with contextlib.suppress(ConnectionError):
                self.assertEqual(b"", clients[STRANGER, port].recv(1))
            clients[FRIEND, port].sendall(request)
            self.assertTrue(clients[FRIEND, port].recv(1))

    def test_a_wildcard_listener_is_matched_by_the_address_that_was_connected_to(self):
        self.stream_plane(self.configuration({"name": "one", "action": "deny", "to": "127.0.0.9"}))
        self.assertFalse(self.serves(FRIEND, PLAIN, "127.0.0.9"))
        self.assertTrue(self.serves(FRIEND, PLAIN))

    def test_a_rule_without_effect_is_reported_at_startup_and_on_reload(self):
        config = self.configuration({"name": "dns", "action": "deny", "protocol": "udp"})
        plane = self.stream_plane(config)
        self.assertEqual(1, plane.process.said().count("the rule has no effect"))
        warning, = plane.ask("reload")["warnings"]
        self.assertEqual("dns", warning["words"])
        self.assertEqual(2, plane.process.said().count("the rule has no effect"))


if __name__ == "__main__":
    harness.main()
