"""Operating the cache with weirctl, the API and curl: purges on one node and on a cluster, and the
commands that look into the cache."""

import json
import os
import re

import yaml

import harness
import pages
from lab import own_processor, wait_until
from operations import Node, OperationsTest, form_cluster
from servers import wait_for_listener

SMALLEST = """
cache: {memory: 256MiB}
routes:
  - {name: all, backend: app, cache: on}
"""
DOCUMENTED_HISTORY_BYTES = 2 << 20


class CacheTest(OperationsTest):
    def setUp(self):
        super().setUp()
        origin = self.machine.python("origin", "numbering_origin.py", "127.0.0.21", "9001")
        wait_for_listener(self.machine, origin, 9001)

    def configure(self, node, text=SMALLEST):
        node.write(f"""
node: {{name: {node.name}}}
stream: {{cores: [{own_processor()}]}}
listeners: [{{name: web, address: "{node.host}:8080"}}]
backends: [{{name: app, servers: [{{name: s1, address: "127.0.0.21:9001"}}]}}]
{text}""")
        node.follows = False
        return node

    def get(self, node, url, *headers):
        """Returns the body and Cache-Status."""
        options = [word for header in headers for word in ("-H", header)]
        return self.curl(self.machine, f"http://{url}", "--connect-to", f"::{node.host}:8080",
                         "-w", "\n%header{cache-status}", *options).split("\n")

    def body(self, node, url, *headers):
        return self.get(node, url, *headers)[0]


class OneNode(CacheTest):
    def test_the_smallest_configuration_caches_and_keeps_users_apart(self):
        node = self.configure(self.a).start_plane()
        first, status = self.get(node, "a.test/")
        self.assertIn("fwd=uri-miss", status)
        second, status = self.get(node, "a.test/")
        self.assertEqual(first, second)
        self.assertIn("; hit", status)
        for path, header, rule in (("/me", "Authorization: Basic YTpi", "authorization"),
                                   ("/login", "X-Respond: Set-Cookie: id=1", "set-cookie"),
                                   ("/cart", "X-Respond: Cache-Control: private", "private"),
                                   ("/now", "Cache-Control: no-store", "request-no-store")):
            own = self.body(node, f"a.test{path}", header)
            explained = node.ask("cache", "explain", f"http://a.test{path}")
            self.assertFalse(explained["stored"])
            self.assertEqual(rule, explained["last_refusal"]["rule"])
            self.assertRegex(node.ctl("cache", "explain", f"a.test{path}").stdout,
                             f"last refusal +{rule}\n")
            self.assertNotEqual(own, self.body(node, f"a.test{path}"))

    def test_warming_stores_a_list_and_reports_the_rest(self):
        node = self.configure(self.a, """
cache: {memory: 16MiB}
routes:
  - {name: gone, paths: [/gone], respond: {status: 410}}
  - {name: all, backend: app, cache: {bypass: {query-params: [{name: draft}]}}}
""").start_plane()

        def warm(*lines):
            with open(self.lab.path("urls"), "w", encoding="utf-8") as file:
                file.write("\n".join(lines))
            with self.machine.entered():
                done = node.ctl("cache", "warm", file.name, "--json", "--base", "http://a.test/",
                                "--connect", f"{node.host}:8080",
                                "--header", "X-Respond: Vary: Accept-Encoding", check=False)
            return done.returncode, json.loads(done.stdout)

        status, result = warm("http://b.test/café", *(f"/{number}" for number in range(9)))
        self.assertEqual((0, 10), (status, result["stored"]))
        for url in "b.test/caf%C3%A9", "a.test/8":
            for codings in "", " gzip, deflate, br, zstd":
                self.assertIn("; hit", self.get(node, url, f"Accept-Encoding:{codings}")[1])
        status, result = warm("/1", "/gone", "/?draft", "a.test/1")
        self.assertEqual((1, 1), (status, result["cached"]))
        self.assertEqual({"/gone": "status 410", "/?draft": "status 200, bypass-rule",
                          "a.test/1": "a URL must start with http:// or https://"},
                         {each["url"]: each["reason"] for each in result["problems"]})

    def test_each_kind_of_purge_removes_what_it_names_and_no_more(self):
        node = self.configure(self.a, """
cache: {memory: 16MiB}
routes:
  - name: keyed
    paths: [/keyed]
    backend: app
    cache: {key: {query: sort, ignore-query-params: [utm], headers: [X-Tenant]}}
  - {name: all, backend: app, cache: on}
""").start_plane()
        requests = {
            "page": ["a.test/page", "X-Respond: Surrogate-Key: red green"],
            "query": ["a.test/page?x=1", "X-Respond: Cache-Tag: blue,green"],
            "de": ["a.test/img/1", "X-Respond: Vary: X-Language", "X-Language: de"],
            "fr": ["a.test/img/1", "X-Respond: Vary: X-Language", "X-Language: fr"],
            "accent": ["a.test/img/caf%c3%a9", "Host: a.test:80"],
            "tenant1": ["a.test/keyed?b=2&a=1", "X-Tenant: 1"],
            "tenant2": ["a.test/keyed?a=1&b=2&utm=x", "X-Tenant: 2"],
            "other": ["a.test.example/page"],
            "port": ["a.test.example:81/page"],
            "idn": ["xn--bcher-kva.test/"],
        }
        cases = (
            (["http://a.test/page"], "page"),
            (["https://A.test:443/img/../page?x=1#top"], "query"),
            (["/page"], "page other port"),
            (["a.test/img/1"], "de fr"),
            (["a.test/img/café"], "accent"),
            (["a.test/keyed?utm=y&b=2&a=1"], "tenant1 tenant2"),
            (["prefix", "a.test/img/*"], "de fr accent"),
            (["prefix", "http://a.test.example"], "other port"),
            (["host", "A.test.example"], "other port"),
            (["host", "bücher.test"], "idn"),
            (["tag", "green"], "page query"),
            (["tag", "gree blue"], "query"),
            (["all"], " ".join(requests)),
        )
        before = {name: self.body(node, *request) for name, request in requests.items()}
        for words, purged in cases:
            self.assertIn(" on this node", node.ctl("cache", "purge", *words).stdout)
            after = {name: self.body(node, *request) for name, request in requests.items()}
            self.assertEqual(purged.split(), [n for n in requests if before[n] != after[n]], words)
            before = after

        self.assertEqual({"durable": True}, node.ask("cache", "purge", "tag", "red", "--soft"))
        self.assertEqual("soft-purged",
                         node.ask("cache", "explain", "a.test/page")["objects"][0]["state"])
        body, status = self.get(node, *requests["page"])
        self.assertEqual(before["page"], body)
        self.assertIn("fwd-status=304", status)
        self.assert_fails(node, 2, "neither a scheme nor a path", "cache", "purge", "everything")
        for url in "http://a,b/", "http://a.test%0d%0ax%3a.bücher.test/page":
            self.assert_fails(node, 1, "cannot be in the cache", "cache", "purge", url)

    def test_show_top_and_explain(self):
        node = self.configure(self.a, """
cache: {memory: 16MiB, eviction: lru}
routes:
  - {name: plain, paths: [/plain], backend: app}
  - name: all
    backend: app
    cache: {key: {cookies: [theme]}, bypass: {query-params: [{name: preview}]}}
""").start_plane()
        for _ in range(4):
            self.get(node, "a.test/hot", "X-Respond: Surrogate-Key: t\u009b1m",
                     "Cookie: theme=dark")
        for language in ("de", "de", "fr"):
            self.get(node, "a.test/v", "X-Respond: Vary: X-Language", f"X-Language: {language}")

        shown = wait_until(lambda: (said := node.ask("cache", "show"))["routes"][0]["requests"] == 7
                           and said, 10, "all requests to be counted")
        self.assertEqual([16 << 20, "lru", 3],
                         [shown["memory"][key] for key in ("size_bytes", "eviction", "objects")])
        self.assertIsNone(shown["disk"])
        self.assertRegex(node.ctl("cache", "show").stdout, r"\nall +7 +57\.1% +4 ")

        top = node.ask("cache", "top", "--limit", "2")["objects"]
        self.assertEqual(["http://a.test/hot", "http://a.test/v"], [each["url"] for each in top])
        self.assertRegex(node.ctl("cache", "top").stdout, r"fresh +3\d{3} +http://a.test/hot")

        hot = node.ctl("cache", "explain", "http://a.test/hot").stdout
        self.assertRegex(hot, r"(?s)stored +yes.*fresh until +\d{4}-.*from +max-age.*t%C2%9B1m")
        self.assertNotIn("dark", hot)
        variants = node.ask("cache", "explain", "/v")["objects"]
        self.assertEqual(["de", "fr"], sorted(each["variant"][-2:] for each in variants))
        for url, rule in (("a.test/plain", "cache-off"), ("a.test/?preview=1", "bypass-rule")):
            self.assertEqual(rule, node.ask("cache", "explain", url)["excluded"]["rule"])
        self.assertIn("No refusal is remembered", node.ctl("cache", "explain", "a.test/new").stdout)

    def test_explain_finds_a_refusal_after_another_url_took_its_slot(self):
        node = self.configure(self.a).start_plane()
        # The two URLs have the same slot in the table of refusals.
        self.get(node, "a.test/0", "X-Respond: Cache-Control: private")
        self.get(node, "a.test/9345", "X-Respond: Cache-Control: no-store")
        refusal = node.ask("cache", "explain", "a.test/0")["last_refusal"]
        self.assertEqual(("private", 200), (refusal["rule"], refusal["status"]))

    def test_without_a_cache(self):
        node = self.a.start_plane().start_control()
        self.assert_fails(node, 1, "has no cache", "cache", "show")
        self.assert_fails(node, 1, "has no cache", "cache", "purge", "all", "--local")
        wait_until(lambda: "no node has a cache" in node.ctl("cache", "purge", "all",
                                                             check=False).stderr, 20, "a report")

    def test_roles_and_the_audit_log(self):
        node = self.configure(self.a).start_plane().start_control()
        tokens = {role: node.ask("token", "create", role, role)["token"]
                  for role in ("viewer", "operator")}

        def purge(role, **arguments):
            return node.http("/v1/cache.purge", "-H", f"Authorization: Bearer {tokens[role]}",
                             "--json", json.dumps(arguments))

        before = self.body(node, "a.test/")
        self.assertEqual(403, purge("viewer", host="a.test")[0])
        self.assertEqual(400, purge("operator", host="a.test", tag="x")[0])
        self.assertEqual(401, node.http("/v1/cache/purges")[0])
        self.assertEqual(before, self.body(node, "a.test/"))
        self.assertEqual(200, purge("operator", host="a.test")[0])
        wait_until(lambda: not node.ask("cache", "purges")["purges"][0]["pending_on"], 10,
                   "the purge to be applied")
        self.assertNotEqual(before, self.body(node, "a.test/"))

        def audited():
            with open(os.path.join(node.state, "audit.log"), encoding="utf-8") as log:
                return len(re.findall(r'cache\.purge.*"host": ?"a\.test"', log.read()))

        wait_until(lambda: audited() >= 2, 10, "the audit log")


class Cluster(CacheTest):
    def start_with_disk(self, node):
        disk = f"/var/tmp/weir-cache-{os.getpid()}-{node.name}"
        self.addCleanup(lambda: os.path.exists(disk) and os.remove(disk))
        self.configure(node, SMALLEST.replace(
            "256MiB", f"64MiB, disk: {{path: {disk}, size: 64MiB}}")).start_plane()

    def store_on_disk(self, node, url, *headers):
        """The second use admits an object."""
        body = self.body(node, url, *headers)
        wait_until(lambda: self.body(node, url) and node.ask("cache", "explain", url)["on_disk"],
                   10, f"{url} on disk")
        return body

    def purge(self, node, words, status, **expected):
        """Purges until each node's result is as expected. A slow node may miss the deadline."""
        def attempt():
            done = node.ctl("cache", "purge", *words, "--json", check=False)
            nodes = json.loads(done.stdout or "{}").get("nodes", [])
            return {each["node"]: each["result"] for each in nodes} == expected and done
        self.assertEqual(status, wait_until(attempt, 30, f"the results {expected}").returncode)

    def await_ready(self, node):
        wait_until(lambda: node.http("/v1/ready")[0] == 200, 20, f"{node.name} to be ready")

    def test_a_purge_reaches_a_node_that_was_down(self):
        a, b, c = self.nodes
        for node in self.nodes:
            self.start_with_disk(node)
        form_cluster(a, b, c)
        old = {node: self.body(node, "a.test/all") for node in self.nodes}
        self.purge(b, ["a.test/all"], 0, a="applied", b="applied", c="applied")
        for node in self.nodes:
            self.assertNotEqual(old[node], self.body(node, "a.test/all"))

        old = {node: self.store_on_disk(node, "a.test/gone") for node in self.nodes}
        kept = {node: self.store_on_disk(node, "a.test/kept") for node in self.nodes}
        for process in (c.control, c.plane, b.plane):
            self.assertEqual(0, process.stop())
        self.purge(a, ["prefix", "a.test/g"], 6, a="applied", b="no-data-plane", c="unreachable")
        self.assertRegex(a.ctl("cache", "purges").stdout, r"prefix +no +b,c +a.test/g\n")

        b.start_plane()
        c.start_plane().start_control()
        wait_until(lambda: not a.ask("cache", "purges")["purges"][0]["pending_on"], 20, "b and c")
        c.plane.kill()  # the cluster will not send the purge again
        c.start_plane()
        for node in self.nodes:
            wait_until(lambda: not node.ask("cache", "show")["catching_up"], 20, node.name)
            self.assertNotEqual(old[node], self.body(node, "a.test/gone"), node.name)
            self.assertEqual(kept[node], self.body(node, "a.test/kept"), node.name)

    def test_explain_reads_what_is_only_on_disk(self):
        node = self.a
        self.start_with_disk(node)
        self.store_on_disk(node, "a.test/kept")
        self.store_on_disk(node, "a.test/gone", "X-Respond: Surrogate-Key: old")
        self.assertEqual(0, node.plane.stop())
        node.start_plane().ctl("cache", "purge", "tag", "old", "--local")
        kept, = wait_until(lambda: node.ask("cache", "explain", "a.test/kept")["objects"], 10,
                           "the object to be read")
        self.assertEqual("fresh", kept["state"])
        wait_until(lambda: not node.ask("cache", "explain", "a.test/gone")["stored"], 10,
                   "the purge to be noticed")
        self.assertRegex(node.ctl("cache", "show").stdout, r"\nstate +ok\n")

    def test_a_purge_is_repeated_when_a_failed_disk_returns(self):
        node = self.a
        self.start_with_disk(node)
        node.start_control()
        old = self.store_on_disk(node, "a.test/gone")
        self.assertEqual(0, node.plane.stop())
        self.configure(node, SMALLEST.replace("256MiB", f"64MiB, disk: {node.folder}/no/cache"))
        node.start_plane()
        self.await_ready(node)
        self.assertIn("the disk is out of service", node.ctl("cache", "show").stderr)
        self.assertIn("not durable", node.ctl("cache", "purge", "/other", "--local").stderr)
        self.purge(node, ["a.test/gone"], 0, a="not-durable")
        self.assertEqual(0, node.plane.stop())
        self.start_with_disk(node)
        wait_until(lambda: self.body(node, "a.test/gone") != old, 10, "the purge to be repeated")

    def test_a_node_that_missed_more_than_is_kept_purges_everything(self):
        node = self.a
        self.start_with_disk(node)
        node.start_control()
        old = self.store_on_disk(node, "a.test/gone")
        self.assertEqual(0, node.plane.stop())
        self.purge(node, ["a.test/gone"], 6, a="no-data-plane")
        count = DOCUMENTED_HISTORY_BYTES // 16000 + 1
        self.machine.run("curl", "-sSf", "--parallel", "--parallel-max", "16", "--unix-socket",
                         node.socket, "--json", json.dumps({"tag": "x" * 16000}),
                         *["http://weir/v1/cache.purge"] * count)
        node.start_plane()
        self.await_ready(node)
        node.control.wait_for_words("purged the whole cache")
        self.assertNotEqual(old, self.body(node, "a.test/gone"))

    def test_the_sample_stores_each_url_on_one_node(self):
        with open(os.path.join(pages.ROOT, "configs/cache-cluster.yaml"), encoding="utf-8") as file:
            sample = yaml.safe_load(file.read().replace("10.3.0.", "127.0.0."))
        del sample["nodes"]["cache1"]["cache"]["disk"]
        sample["stream"]["cores"] = [own_processor()]
        front, *caches = self.nodes = [Node(self.machine, name, number)
                                       for number, name in enumerate(sample["nodes"], 10)]
        for node in self.nodes:
            with open(node.file, "w", encoding="utf-8") as file:
                json.dump(sample, file)
            node.start_plane("--name", node.name)
        urls = [f"a.test/{number}" for number in range(12)]
        self.assertEqual([self.body(front, url) for url in urls],
                         [self.body(front, url) for url in urls])
        counts = [node.ask("cache", "show")["memory"]["objects"] for node in caches]
        self.assertEqual(len(urls), sum(counts))
        self.assertLess(max(counts), len(urls))


if __name__ == "__main__":
    harness.main()
