"""Rate limits that three nodes share through a real redis-server.

Rates are per day where counts are exact, so that a slow machine earns no request back.
WEIR_TEST_STORE names another server program, such as valkey-server."""

import concurrent.futures
import itertools
import os
import signal
import socket
import threading

import harness
from lab import wait_until
from name_server import NameServer, with_resolv_conf
from servers import wait_for_listener
from streams import HOST, PLAIN, StreamTest, configuration

STORE = 6379
SERVER = os.environ.get("WEIR_TEST_STORE", "redis-server")
PASSWORD = "s3cret with spaces"
TOKEN, LEAKY, FIXED, SLIDING = "token-bucket", "leaky-bucket", "fixed-window", "sliding-window"
ALGORITHMS = TOKEN, LEAKY, FIXED, SLIDING
LIMITS = [{"name": name, "algorithm": name, "key": "query:k", "rate": "100/d",
           "overrides": [{"key": "gold", "rate": "150/d",
                          **({"burst": 150} if name == LEAKY else {})}],
           **({"burst": 100} if name == LEAKY else {})} for name in ALGORITHMS]
LIMITS += [{"name": "local", "key": "query:k", "rate": "100/d", "scope": "node"}]


def node_configuration(index, limits=None, **store):
    limits = limits or LIMITS
    return configuration(**{
        "listeners": [{"name": "web", "address": f"{HOST}:{PLAIN + index}"}],
        "rate-limit-store": {"address": f"{HOST}:{STORE}", "interval": "10ms", "timeout": "2m",
                             **store},
        "rate-limits": limits,
        "routes": [{"name": limit["name"], "paths": ["/" + limit["name"]],
                    "respond": {"status": 204}, "rate-limits": [limit["name"]]}
                   for limit in limits]})


def store_status(node):
    """Asks without weirctl, which is slow to start under sanitizers."""
    return node.call("show.rate-limits")["store"]


class StoreTest(StreamTest):
    def start_store(self, *options):
        store = self.here.start("store", SERVER, "--bind", HOST, "--save", "", "--dir",
                                self.lab.path(""), *options)
        self.addCleanup(store.stop)
        self.addCleanup(store.signal, signal.SIGCONT)
        wait_for_listener(self.here, store, STORE)
        return store

    def redis(self, *command):
        return self.here.run("redis-cli", "-h", HOST, *command).stdout.strip()

    def start_node(self, index, **settings):
        node = self.stream_plane(node_configuration(index, **settings), f"n{index}")
        node.port = PLAIN + index
        return node

    def start_nodes(self, count, **settings):
        nodes = [self.start_node(index, **settings) for index in range(count)]
        self.settle(nodes)
        return nodes

    def passed(self, node, limit, keys):
        """Sends one request for each key, and returns how many passed."""
        with self.here.entered():
            client = socket.create_connection((HOST, node.port), 60)
        count = 0
        with client, client.makefile("rb") as reply:
            for key in keys:
                client.sendall(f"HEAD /{limit}?k={key} HTTP/1.1\r\nHost: a\r\n\r\n".encode())
                status, *_ = iter(lambda: reply.readline().strip(), b"")
                self.assertIn(status[9:12], (b"204", b"429"))
                count += status[9:12] == b"204"
        return count

    def settle(self, nodes):
        """Waits until each node has sent its counts, and has then read those of the others."""
        for _ in range(2):
            for node, before in [(node, store_status(node)["exchanges"]) for node in nodes]:
                wait_until(lambda: (status := store_status(node))["exchanges"] >= before + 2
                           and status["pending_keys"] == 0, 30, "two exchanges")

    def await_error(self, node, words):
        wait_until(lambda: words in (store_status(node)["error"] or ""), 30, f"the error {words}")

    def assert_remaining(self, expected, nodes, limit, key):
        self.settle(nodes)
        self.assertEqual([expected] * len(nodes),
                         [node.ask("rate-limit", "show", limit, key)["remaining"]
                          for node in nodes], limit)


class Sharing(StoreTest):
    def test_three_nodes_share_each_algorithm(self):
        self.start_store()
        a, b, c = nodes = self.start_nodes(3)
        for node, count in (a, 50), (b, 30):
            for limit in *ALGORITHMS, "local":
                self.assertEqual(2 * count, self.passed(node, limit, ["x", "gold"] * count))
        self.settle(nodes)
        for limit in ALGORITHMS:
            self.assertEqual(20, self.passed(c, limit, ["x"] * 30), limit)
            self.assertEqual(70, self.passed(c, limit, ["gold"] * 80), limit)
        self.assertEqual(100, self.passed(c, "local", ["x"] * 110))
        self.settle(nodes)
        for limit in ALGORITHMS:
            self.assertEqual(1, self.passed(a, limit, ["x", "gold", "other"]), limit)

        for limit in ALGORITHMS:
            b.ask("rate-limit", "reset", limit, "x")
            self.settle([b])
            self.assertEqual(1, self.passed(b, limit, ["x"]))
            self.assert_remaining(99, nodes, limit, "x")
        keyspace = dict(pair.split("=") for pair in
                        self.redis("INFO", "keyspace").split("db0:")[1].split(","))
        self.assertEqual(keyspace["keys"], keyspace["expires"])

    def test_a_healthy_connection_follows_its_name(self):
        other = "127.0.0.2"
        self.start_store("--bind", HOST, other)
        names = NameServer(self, self.here, itertools.cycle([[HOST], [other]]))
        node = self.new_plane(node_configuration(0, address=f"store.test:{STORE}"))
        node.under, node.port = with_resolv_conf(self.lab), PLAIN
        self.addCleanup(harness.assert_clean_end, node)
        self.settle([node.start(resolved=False)])

        def connection():
            return self.here.run("ss", "-Htn", "state", "established", "dport",
                                 f":{STORE}").stdout.split()[2:]
        first, count = connection(), names.count
        self.assertEqual(60, self.passed(node, TOKEN, ["x"] * 60))
        wait_until(lambda: names.count >= count + 3, 30, "rotating answers")
        self.assertEqual(first, connection())
        new = HOST if other in first[1] else other
        names.answers = itertools.repeat([new])
        wait_until(lambda: connection()[1:] == [f"{new}:{STORE}"], 30, "the move")
        self.assert_remaining(40, [node], TOKEN, "x")
        self.assertEqual(0, store_status(node)["errors"])

    def test_a_reload_changes_the_scope(self):
        self.start_store()
        a, b = nodes = self.start_nodes(2, limits=[LIMITS[0]])
        for scope, left in ("node", 100), ("cluster", 40), ("node", 100):
            for index, node in enumerate(nodes):
                node.reload(node_configuration(index, [{**LIMITS[0], "scope": scope}, LIMITS[1]]))
            key = f"after{a.revision()}"
            self.assertEqual(60, self.passed(a, TOKEN, [key] * 60))
            self.settle(nodes)
            self.assertEqual(left, self.passed(b, TOKEN, [key] * 110), scope)

    def test_the_overshoot_is_what_passes_between_exchanges(self):
        self.start_store()
        nodes = self.start_nodes(3)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            def everywhere(key, count):
                total = sum(pool.map(lambda node: self.passed(node, TOKEN, [key] * count), nodes))
                self.settle(nodes)
                return total
            # The last round starts with one request left, which each node may give away.
            self.assertIn(sum(everywhere("paced", 11) for _ in range(5)), range(100, 103))
            self.assertIn(everywhere("flood", 150), range(100, 301))
            self.assertEqual(0, everywhere("flood", 5))

    def test_counts_survive_reloads_and_restarts(self):
        self.start_store()
        node, = self.start_nodes(1)
        self.passed(node, TOKEN, ["x"] * 10)
        node.reload(node_configuration(0, interval="10s"))
        self.passed(node, TOKEN, ["x"] * 10)
        node.reload(node_configuration(0))
        self.assert_remaining(80, [node], TOKEN, "x")
        node.stop()
        node = self.start_node(1)
        self.assert_remaining(80, [node], TOKEN, "x")
        node.stop()
        # Without the stream of recent changes, a node learns a key when it reports that key.
        self.redis("DEL", "weir:changes")
        node = self.start_node(2)
        self.passed(node, TOKEN, ["x"])
        self.assert_remaining(79, [node], TOKEN, "x")

    def test_quotas_return_and_keys_leave_the_store(self):
        self.start_store()
        limits = [{"name": name, "algorithm": name, "key": "query:k", "rate": "5/s"}
                  for name in (TOKEN, FIXED, SLIDING)]
        nodes = self.start_nodes(2, limits=limits)
        for node, limit in itertools.product(nodes, limits):
            self.passed(node, limit["name"], ["x"] * 10)
        self.settle(nodes)
        wait_until(lambda: self.redis("KEYS", "weir:*:1:*") == "", 30, "the keys to expire")
        for node, limit in zip(nodes * 2, limits):
            self.assertEqual(5, self.passed(node, limit["name"], ["x"] * 5))

    def test_a_changed_rate_keeps_the_units_used(self):
        def limits(count):
            return [{"name": name, "algorithm": name, "key": "query:k", "rate": f"{count}/d",
                     **({"burst": 20} if name in (TOKEN, LEAKY) else {})} for name in ALGORITHMS]

        def assert_used(used, count, nodes):
            self.settle(nodes)
            for node, limit in itertools.product(nodes, ALGORITHMS):
                self.assertEqual((20 if limit in (TOKEN, LEAKY) else count) - used,
                                 node.ask("rate-limit", "show", limit, "x")["remaining"], limit)
        self.start_store()
        a, = self.start_nodes(1, limits=limits(20))
        for limit in ALGORITHMS:
            self.passed(a, limit, ["x"] * 6)
        self.settle([a])
        # As in an upgrade, a new process reads what was counted under the old rate.
        b = self.start_node(1, limits=limits(300))
        assert_used(6, 300, [b])
        for node in b, a, b:
            for limit in ALGORITHMS:
                self.assertEqual(1, self.passed(node, limit, ["x"]))
            self.settle([a, b])
        assert_used(9, 20, [a])
        a.reload(node_configuration(0, limits=limits(300)))
        assert_used(9, 300, [a, b])

    def test_a_node_catches_up_with_many_others_at_once(self):
        self.start_store()
        a, = self.start_nodes(1)
        self.passed(a, TOKEN, ["x"] * 10)
        self.settle([a])
        # Other nodes have sent 20 full batches and 980 small ones before these counts.
        self.redis("EVAL", """
            local entries = redis.call('XRANGE', KEYS[1], '-', '+')
            redis.call('DEL', KEYS[1])
            for n = 1, 1000 do
              local totals = string.rep(string.char(0), n <= 20 and 33000 or 33)
              redis.call('XADD', KEYS[1], '*', 'totals', totals)
            end
            for _, entry in ipairs(entries) do
              redis.call('XADD', KEYS[1], '*', 'totals', entry[2][2])
            end""", "1", "weir:changes")
        b = self.start_node(1, interval="10s")
        wait_until(lambda: b.ask("rate-limit", "show", TOKEN, "x")["remaining"] == 90, 30, "x")
        self.assertLess(store_status(b)["exchanges"], 8)


class Failures(StoreTest):
    def test_the_clock_of_the_store_steps_back(self):
        self.start_store()
        a, b = nodes = self.start_nodes(2)
        for limit in ALGORITHMS:
            self.passed(a, limit, ["x"] * 10)
        self.settle(nodes)
        # The script's time is the wall clock plus an offset, so this is a step back by a day.
        self.assertEqual("OK", self.redis("EVAL", """
            local offset, latest, horizon = struct.unpack('>ddd', redis.call('GET', KEYS[1]))
            return redis.call('SET', KEYS[1], struct.pack('>ddd', offset - 864e8, latest, horizon))
            """, "1", "weir:clock"))
        for limit in ALGORITHMS:
            self.passed(b, limit, ["x"] * 10)
        for limit in ALGORITHMS:
            self.assert_remaining(80, nodes, limit, "x")

    def test_the_store_is_killed_and_restarted_under_load(self):
        store = self.start_store()
        a, b, c = nodes = self.start_nodes(3)
        stop = threading.Event()

        def load(node):
            keys = itertools.takewhile(lambda _: not stop.wait(0.002),
                                       (n % 2 * n for n in itertools.count()))
            return self.passed(node, TOKEN, keys)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            loads = [pool.submit(load, node) for node in nodes]
            try:
                for limit in ALGORITHMS:
                    self.passed(a, limit, ["x"] * 40)
                wait_until(lambda: self.passed(a, TOKEN, [0]) == 0, 30, "the hot key's refusal")
                self.wait_for_total(nodes, 60)
                store.signal(signal.SIGKILL)
                for node in nodes:
                    self.await_error(node, "connection refused")
                for limit in ALGORITHMS:
                    self.assertEqual(10, self.passed(b, limit, ["x"] * 10))
                    self.assertEqual(20, self.passed(c, limit, ["x"] * 20))
                    self.assertEqual(100, self.passed(c, limit, ["y"] * 110))
                self.start_store()
                self.wait_for_total(nodes, 30)
            finally:
                stop.set()
            self.assertTrue(all(each.result() > 0 for each in loads))
        for limit in ALGORITHMS:
            self.assert_remaining(30, nodes, limit, "x")
            self.assertEqual(0, self.passed(a, limit, ["y"]))
        self.assertEqual(0, self.passed(a, TOKEN, [0]))
        self.assertRegex(a.process.said(), "(?s)store is up.*store is down.*store is up")

    def wait_for_total(self, nodes, remaining):
        for node, limit in itertools.product(nodes, ALGORITHMS):
            wait_until(lambda: node.ask("rate-limit", "show", limit, "x")["remaining"] == remaining,
                       30, f"{remaining} remaining in {limit}")

    def test_a_slow_full_or_read_only_store_counts_nothing_twice(self):
        store = self.start_store()
        a, b = nodes = self.start_nodes(2)
        # The stopped store receives a's batch, and runs it after a has given up on the reply.
        a.reload(node_configuration(0, interval="300ms", timeout="100ms"))
        self.settle([a])
        self.passed(a, TOKEN, ["x"] * 5)
        store.signal(signal.SIGSTOP)
        self.await_error(a, "timeout")
        self.assertEqual(5, self.passed(a, TOKEN, ["x"] * 5))
        a.reload(node_configuration(0))
        store.signal(signal.SIGCONT)
        self.assert_remaining(90, nodes, TOKEN, "x")
        for remaining, error, fault, repair in (
                (80, "OOM", "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0"),
                (70, "READONLY", f"REPLICAOF {HOST} 1", "REPLICAOF NO ONE")):
            self.redis(*fault.split())
            self.await_error(b, error)
            self.assertEqual(10, self.passed(b, TOKEN, ["x"] * 10))
            self.assertRegex(b.ctl("show", "rate-limits").stdout, f"state +down\nerror .*{error}")
            self.redis(*repair.split())
            self.assert_remaining(remaining, nodes, TOKEN, "x")

    def test_a_restored_key_excludes_the_units_of_later_batches(self):
        self.start_store()
        a, _ = nodes = self.start_nodes(2)
        self.redis("FLUSHALL")
        self.settle(nodes)
        a.reload(node_configuration(0, interval="10s"))
        for limit in ALGORITHMS:
            self.passed(a, limit, ["x"] * 5)
        self.redis("CONFIG", "SET", "maxmemory", "1")
        a.reload(node_configuration(0))
        self.await_error(a, "OOM")
        for limit in ALGORITHMS:
            self.passed(a, limit, ["x"] * 5)
        self.redis("CONFIG", "SET", "maxmemory", "0")
        for limit in ALGORITHMS:
            self.assert_remaining(90, nodes, limit, "x")

    def test_tls_with_an_acl_user(self):
        files = self.authority.issue("store", "localhost")
        with open(files["chain"], "rb") as chain, open(files["key"], "rb") as key:
            identity = self.file("identity.pem", chain.read() + key.read())
        # The permissions are those of the manual.
        self.start_store("--port", "0", "--tls-port", str(STORE), "--tls-cert-file", files["chain"],
                         "--tls-key-file", files["key"], "--tls-ca-cert-file", self.authority.file,
                         "--user", "default", "off", "--user", "weir", "on", f">{PASSWORD}",
                         "~weir:*", *"+eval +time +get +set +expire +xadd +xrange".split())
        good = {"address": f"localhost:{STORE}", "tls": "on", "ca-file": self.authority.file,
                "certificate-file": identity, "user": "weir",
                "password-file": self.file("password", PASSWORD.encode() + b"\n")}
        node = self.start_node(0, **{**good, "password-file": self.file("wrong", b"wr0ng")})
        self.await_error(node, "authentication failed")
        self.assertEqual(100, self.passed(node, TOKEN, ["x"] * 110))
        for error, change in (("TLS handshake failed", {"sni": "other.example.test"}),
                              ("needs a password", {"user": None, "password-file": None}),
                              ("TLS handshake failed", {"ca-file": None})):
            settings = {key: value for key, value in {**good, **change}.items() if value}
            node.reload(node_configuration(0, **settings))
            self.await_error(node, error)
        # More keys than fit in one batch.
        self.assertEqual(2500, self.passed(node, TOKEN, range(2500)))
        node.reload(node_configuration(0, **good))
        nodes = [node, self.start_node(1, **good)]
        self.assert_remaining(0, nodes, TOKEN, "x")
        self.assert_remaining(99, nodes, TOKEN, "2499")
        self.assertNotRegex(node.process.said(), "s3cret|wr0ng")

        node.write(node_configuration(0, **{**good, "password-file": self.file("empty", b"\n")}))
        self.assertRegex(node.check().stderr, r"n0\.yaml:\d+.*its first line is empty")


class Firewall(StoreTest):
    def test_a_forgotten_connection_is_replaced_long_before_the_timeout(self):
        self.start_store()
        a, b = nodes = self.start_nodes(2)
        ports = [line.split()[2].rpartition(":")[2] for line in self.here.run(
            "ss", "-Htn", "state", "established", f"dport = :{STORE}").stdout.splitlines()]
        self.here.run("nft", "table ip firewall { chain in { type filter hook input priority 0; "
                      f"tcp sport {{ {', '.join(ports)} }} drop; }}; }}")
        self.addCleanup(self.here.run, "nft", "delete table ip firewall")
        self.assertEqual(30, self.passed(a, TOKEN, ["x"] * 30))
        self.assert_remaining(70, nodes, TOKEN, "x")
        self.assertNotIn("store is down", b.process.said())


if __name__ == "__main__":
    harness.main()
