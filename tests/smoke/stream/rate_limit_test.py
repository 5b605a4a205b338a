"""Rate limits with real clients: 1 and 64 workers, reloads, weirctl and the access log."""

import json
import os

import harness
from streams import HOST, PLAIN, SECURE, StreamTest, backend, configuration

ORIGIN = 9001

# Opens all connections, then sends one request on each, and prints the number of each status.
CROWD = f"""
import collections, json, resource, socket
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
clients = [socket.create_connection(("{HOST}", {PLAIN}), 30) for _ in range(1000)]
for client in clients:
    client.sendall(b"GET / HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n")
print(json.dumps(collections.Counter(client.recv(12)[9:].decode() for client in clients)))
"""


class RateLimits(StreamTest):
    WORKERS = 1

    @classmethod
    def build(cls):
        super().build()
        cls.origin("s1", ORIGIN)

    def configuration(self, limit, **listener):
        return configuration(**{
            "stream": {"cores": (sorted(os.sched_getaffinity(0)) * 64)[:self.WORKERS],
                       "access-log": {"path": self.lab.path(f"{self.id()}.log")}},
            "backends": [backend("app", ORIGIN)],
            "listeners": [{"name": "web", "address": f"{HOST}:{PLAIN}", **listener}],
            "rate-limits": [{"name": "per-client", "key": "address", **limit}],
            "routes": [{"name": "api", "backend": "app", "rate-limits": ["per-client"]}]})

    def status(self, *options):
        return int(self.here.run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", *options,
                                 f"http://{HOST}:{PLAIN}/").stdout)

    def records(self, plane):
        plane.stop()
        with open(self.lab.path(f"{self.id()}.log"), encoding="utf-8") as log:
            return [json.loads(line) for line in log]

    def test_exactly_100_of_1000_concurrent_requests_pass(self):
        # Per day, so that no request is earned back while a slow machine sends them.
        config = self.configuration({"rate": "100/d"})
        plane = self.stream_plane(config)
        statuses = json.loads(self.here.run("python3", "-c", CROWD).stdout)
        self.assertEqual({"200": 100, "429": 900}, statuses)

        config["routes"][0]["timeout"] = "1m"
        plane.reload(config)
        self.assertEqual(429, self.status())
        self.assertEqual(200, self.status("--interface", "127.0.0.2"))
        limit, = plane.ask("show", "rate-limits")["rate_limits"]
        self.assertEqual((101, 901), (limit["passed"], limit["refused"]))
        self.assertEqual([HOST], [top["key"] for top in limit["top_keys"]])
        self.assertEqual(0, plane.ask("rate-limit", "show", "per-client", HOST)["remaining"])
        self.assertRegex(plane.ctl("show", "rate-limits").stdout,
                         r"(?s)per-client +token-bucket +address +100/d +100 +101 +0 +901 .*"
                         r"per-client +\d+ +127\.0\.0\.1\n")
        self.assertRegex(plane.ctl("rate-limit", "show", "per-client", HOST).stdout,
                         r"remaining +0\n")
        self.assertIn("is not a key",
                      plane.ctl("rate-limit", "show", "per-client", "x", check=False).stderr)
        self.assertEqual(100, plane.ask("rate-limit", "reset", "per-client", HOST)["remaining"])
        self.assertEqual(200, self.status())

    def test_clients_behind_a_trusted_proxy(self):
        self.stream_plane(self.configuration({"rate": "1/d", "exempt": ["192.0.2.128/25"]},
                                             **{"trusted-proxies": [HOST]}))
        for client, status in (("192.0.2.1", 200), ("192.0.2.1", 429), ("192.0.2.2", 200),
                               ("192.0.2.200", 200), ("192.0.2.200", 200), ("2001:db8::1", 200),
                               ("2001:db8::2", 429), ("2001:db8:0:1::1", 200)):
            self.assertEqual(status, self.status("-H", f"X-Forwarded-For: {client}"), client)
        for client, status in ("192.0.2.3", 200), ("192.0.2.4", 429):
            self.assertEqual(status, self.status("--interface", "127.0.0.2",
                                                 "-H", f"X-Forwarded-For: {client}"))

    def test_the_access_log_names_the_limit_in_a_dry_run_too(self):
        limit = {"rate": "1/d", "key": "prefix"}
        plane = self.stream_plane(self.configuration({**limit, "dry-run": "on"}))
        self.assertEqual([200, 200], [self.status(), self.status("--interface", "127.0.0.2")])
        shown, = plane.ask("show", "rate-limits")["rate_limits"]
        self.assertEqual((0, 1), (shown["refused"], shown["would_refuse"]))
        self.assertEqual([{"key": "127.0.0.0/24", "refused": 1}], shown["top_keys"])
        plane.reload(self.configuration(limit))
        self.assertEqual(429, self.status())
        self.assertCountEqual(
            [(200, None, None), (200, "per-client", None), (429, "per-client", "rate-limited")],
            [(record["status"], record.get("rate_limit"), record.get("refusal"))
             for record in self.records(plane)])

    def test_tls_passthrough_limits_connections_by_name(self):
        config = self.configuration({"rate": "1/d", "key": "host"})
        config["listeners"].append({"name": "pass", "address": f"{HOST}:{SECURE}",
                                    "protocol": "tls", "backend": "closed",
                                    "rate-limits": ["per-client"]})
        config["backends"].append(backend("closed", ORIGIN + 1))
        config["routes"][0]["listeners"] = ["web"]
        plane = self.stream_plane(config)
        for name in "a", "b", "a":
            self.here.run("curl", "-s", "--connect-to", f"::{HOST}:",
                          f"https://{name}.example.test:{SECURE}/", check=False)
        records = self.records(plane)
        self.assertEqual(3, len(records))
        self.assertEqual([("a.example.test", "per-client", 0)],
                         [(record["host"], record["rate_limit"], record["tries"])
                          for record in records if record["refusal"] == "rate-limited"])


class ManyWorkers(RateLimits):
    WORKERS = 64


if __name__ == "__main__":
    harness.main()
