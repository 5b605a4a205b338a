"""The status page in headless Chromium, against both planes with traffic and 1,000 backends,
and against a cluster of two nodes with keepalived."""

import collections
import json
import os
import pathlib
import socket
import time
import unittest

import harness
import pages
from browser import ENTER, ESCAPE, TAB, Browser
from certificates import Authority, backdate
from lab import own_processor, wait_until
from networks import Routed, vip
from pair import Pair, drained, has_keepalived, stopped, wait_for_role
from plane import Control, best_driver
from servers import wait_for_listener
from streams import request_once
from survivors import write_secret

PAGE = "http://127.0.0.1:9600/"
MARKUP = "<img/src=x/onerror=alert(1)>"
BACKENDS = 1000
LONG = "checkout_service_production_eu_central_1_blue_canary_0042"  # without a place to break
SECTIONS = ("overview", "vips", "pools", "routes", "backends", "certificates", "guards", "waf",
            "bans", "cache", "log", "failover", "cluster", "revisions")
SERVERS = "[data-key=servers]"
REQUESTS = "Chart.getChart(document.querySelector('[data-key=Requests] canvas'))"
TOO_WIDE = ("[...document.querySelectorAll('html, .rows')]"
            ".filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.tagName)")


def configuration(network, driver):
    config = network.configuration(driver)
    members = network.pool_members()
    members[1]["weight"] = 3
    origin = [{"name": "s1", "address": "127.0.0.1:9001"}]
    spare = {"name": "spare", "address": "127.0.0.1:9003", "weight": 0}
    retired = {"name": "retired", "state": "drain"}
    health = {"check": "http", "body": MARKUP, "interval": "1s", "fall": 1}
    path = network.plane.lab.path
    authority = Authority(path("ca"))
    brief = {"chain": path("brief.pem"), "key": path("brief.key")}
    authority.make(*brief.values(), "brief", "-days", "4")
    backdate(brief, 86)
    with open(path("blocked"), "w", encoding="ascii") as file:
        file.write("198.51.100.1\n198.51.100.9\n")
    with open(path("rules"), "w", encoding="ascii") as file:
        file.write(f"""SecRule ARGS "@streq x" "id:7,phase:2,deny,msg:'{MARKUP}'"\n""")
    config.update({
        "certificates": [{"name": "site", **authority.issue("site")}, {"name": "brief", **brief}],
        "waf": {"rule-set": [path("rules")]},
        "bans": {"block-lists": [path("blocked")]},
        "log": {"path": path("log"), "size": "64MiB", "memory": "32MiB",
                "address": "127.0.0.1:9092"},
        "pools": [{"name": "web", "forward": "nat", "members": members},
                  {"name": "lost", "forward": "nat",
                   "members": [{"name": "s1", "address": "10.2.0.99"}]},
                  {"name": f"p{LONG[1:]}", "forward": "nat", "members": [
                      {"name": LONG, "address": "10.2.0.11"}, {**retired, "address": "10.2.0.12"}]},
                  {"name": "wide", "forward": "nat", "members": [
                      {"name": f"m{i}", "address": "10.2.0.11", "port": 1000 + i}
                      for i in range(600)]}],
        "vips": [vip("www", network.vip[4], 80, "tcp", "web")],
        "stream": {"cores": [own_processor()], "access-log": {"path": "/dev/null"}},
        "bgp": {"stop-delay": "0s"},
        "flow-sync": {"peers": ["192.0.2.2:7471"], "secret-file": write_secret(network.plane.lab)},
        "cache": {"memory": "16MiB"},
        "rate-limits": [{"name": "few", "key": "address", "rate": "1/h"}],
        "listeners": [{"name": "http", "address": "127.0.0.1:8080", "backend": "app"},
                      {"name": "https", "address": "127.0.0.1:8443", "backend": "app",
                       "tls": {"certificates": ["site", "brief"]}}],
        "routes": [
            {"name": "cached", "paths": ["/cached"], "backend": "app",
             "cache": {"default-lifetime": "1h"}},
            {"name": "limited", "paths": ["/limited"], "backend": "app", "rate-limits": ["few"]},
            {"name": "dead", "paths": ["/dead"], "backend": "dead"},
            {"name": "markup", "path-regex": [MARKUP], "backend": "sick", "waf": "on"},
            {"name": LONG, "hosts": [f"{LONG.replace('_', '')}.example.com"], "backend": LONG},
            *({"name": f"r{i}", "paths": [f"/r{i}"], "backend": "app"} for i in range(300)),
            {"name": "broken", "paths": ["/broken"], "respond": {"status": 500}}],
        "backends": [{"name": "app", "servers": [*origin, spare]},
                     {"name": "sick", "servers": origin, "health": health},
                     {"name": LONG, "sticky-cookie": "server", "servers": [
                         {"name": LONG, "address": "127.0.0.1:9001"},
                         {**retired, "address": "127.0.0.1:9004"}]},
                     *({"name": f"b{i}", "servers": origin} for i in range(4, BACKENDS)),
                     {"name": "dead", "servers": [{"name": "s1", "address": "127.0.0.1:9002"}]}]})
    return config


class StatusPage(harness.SharedLabTest):
    @classmethod
    def build(cls):
        cls.network = network = Routed(cls.lab)
        cls.here = network.plane
        cls.enterClassContext(cls.here.entered())
        server = os.path.join(pages.ROOT, "tools/demo-server")
        for name, member in network.members.items():
            member.start("web", server, name, "80")
        wait_for_listener(cls.here, cls.here.start("origin", server, "s1", "9001"), 9001)
        driver = best_driver()
        cls.dataplane = cls.shared_plane(network, configuration(network, driver), driver,
                                         resolved=False)
        wait_until(lambda: all(server["next_hop"] == "reachable" for server
                               in cls.dataplane.members("web").values()), 20, "the next hops")
        cls.control = cls.shared_control_plane(cls.here, cls.dataplane.socket, cls.dataplane.file)
        cls.tokens = {role: cls.weirctl("token", "create", role[:4], role).strip()
                      for role in ("viewer", "operator")}
        network.client.python("trickle", "client.py", "trickle", "0", network.vip[4], "80")
        cls.here.start("visitors", os.path.join(pages.ROOT, "tools/demo-visitors"), "127.0.0.1",
                       "127.0.0.1", "8080")
        cls.browser = Browser(cls.here)
        cls.addClassCleanup(cls.browser.close)

    @classmethod
    def weirctl(cls, *words):
        return cls.here.run(cls.dataplane.weirctl, *words, "--controlplane",
                            cls.control.socket).stdout

    def setUp(self):
        self.addCleanup(self.tell)  # restarted daemons keep running
        self.browser.emulate(1280, 900, "light")

    def tearDown(self):
        self.assertEqual([], self.browser.errors())

    def open(self, section, role):
        self.browser.open(f"{PAGE}#token={self.tokens[role]}")
        self.browser.wait_for("#caller", role)
        self.browser.open(f"{PAGE}#{section}")

    def wait_until_loaded(self):
        """The page asks for a table again only once all tables of the section have arrived."""
        def has_asked_again():
            urls = self.browser.evaluate("performance.getEntriesByType('resource')"
                                         ".map((e) => e.name)")
            tables = [url for url in urls if "/v1/dataplane/" in url]
            return len(set(tables)) < len(tables)
        self.browser.evaluate("performance.clearResourceTimings()")
        wait_until(has_asked_again, 30, "the section's second refresh")

    def api(self, path, role=None, body=None):
        headers = {"Authorization": f"Bearer {self.tokens[role]}"} if role else {}
        response = request_once(path, headers, None if body is None else json.dumps(body), 9600)
        return response.status, json.loads(response.body)

    def wait_for_rate(self, card, series):
        """Waits until a chart's legend has a value above zero."""
        def values():
            texts = self.browser.texts(f"[data-key='{card}'] .legend li")
            return [text[len(series):].split()[0] for text in texts if text.startswith(series)]
        wait_until(lambda: set(values()) - {"–", "0", "0%"}, 30, f"{series} in {card}")

    def tab_to(self, label):
        for _ in range(80):
            if self.browser.focused() == label:
                return
            self.browser.press(TAB)
        self.fail(f"the Tab key does not reach {label}")

    def test_the_overview_is_live(self):
        self.open("overview", "viewer")
        for card, series in (("Requests", "all"), ("Packets", "received"),
                             ("Throughput", "listeners out"), ("Route latency", "p99"),
                             ("Server latency", "p50"), ("Cache hit ratio", "hits"),
                             ("Log rate", "access log"), ("Limited requests", "refused"),
                             ("Errors by reason", "rate-limited")):
            self.wait_for_rate(card, series)
        self.network.client.run_python("client.py", "spray", "50", self.network.vip[4], "9")
        reason = max(self.dataplane.drops().items(), key=lambda drop: drop[1])[0]
        self.browser.wait_for("[data-key='Drops by reason'] li", reason)
        self.assertRegex(self.browser.wait_for(".stage", "rx"), r"^rx\s*idle$")
        self.assertRegex(self.browser.wait_for(".stage", "tx"), r"^tx\s*[1-9]")
        self.assertRegex(self.browser.wait_for("[data-key='Flow table entries'] dd"), r"^[1-9]")
        self.browser.wait_for(".tile", " of 1,607")
        servers = self.api("/v1/dataplane/servers?parent=app", "viewer")[1]
        self.assertEqual((2, 1), (servers["matched"], servers["in_service"]))
        self.browser.wait_for(".down li", "sick / s1 down response does not match `body`")

    def test_the_overview_leads_with_what_needs_attention(self):
        self.weirctl("config", "commit", self.dataplane.file)
        changed = self.lab.path("trial.yaml")
        with open(changed, "w", encoding="utf-8") as file:
            file.write(self.weirctl("config", "show").replace('"1h"', '"2h"'))
        self.weirctl("config", "commit", "confirmed", "10m", changed)
        self.addCleanup(self.weirctl, "config", "confirm")
        self.weirctl("drain", "b7", "s1")
        self.addCleanup(self.weirctl, "undrain", "b7", "s1")
        self.open("overview", "viewer")
        for words in ("Backend b7 down no usable server", "unconfirmed rolls back",
                      "Pool lost down no usable server: no next hop for 1 of 1 servers",
                      "Certificate brief expiring expires in 3 days",
                      "Flow-sync peer 192.0.2.2:7471 unreachable it may lack"):
            self.browser.wait_for(".attention li", words)
        first = self.browser.texts("main .card")[0]
        self.assertRegex(first, "^Needs attention .*Pool lost.*unconfirmed")
        self.assertNotRegex(first, "Certificate site|Backend app|Pool web|not checked")
        self.browser.click(".attention [href='#backends?parent=b7']")
        self.browser.wait_for("[data-key=backends] tbody tr", "b7 down 0 of 1")

    def test_the_sections_for_certificates_bans_the_cache_and_the_log(self):
        self.weirctl("ban", "192.0.2.0/24", "--reason", MARKUP)
        self.dataplane.ctl("topic", "create", "events", "--partitions", "3")
        self.open("certificates", "viewer")
        for section, table, words in (
                ("certificates", "certificates", "site valid expires in 29 days"),
                ("bans", "bans", "192.0.2.0/24 manual cluster in "), ("bans", "bans", MARKUP),
                ("bans", "block-lists", "blocked 2"), ("cache", "cache-tiers", " 16 MiB "),
                ("cache", "cache-routes", "cached "), ("log", "log", "active"),
                ("waf", "waf", "0 0 0 0"), ("waf", "waf-rules", MARKUP),
                ("log", "topics", "events 3 0 0 B")):
            self.browser.open(f"{PAGE}#{section}")
            self.browser.wait_for(f"[data-key={table}] tbody tr", words)

    def test_when_it_opens_the_charts_have_the_past(self):
        wait_until(lambda: len(self.api("/v1/traffic/history")[1]["samples"]) > 1, 60, "samples")
        self.open("overview", "viewer")
        opened_ms = time.time() * 1000
        self.browser.command("/refresh")
        self.wait_for_rate("Requests", "all")
        first, second, *_ = self.browser.evaluate(f"{REQUESTS}.data.datasets[0].data")
        self.assertLess(first["x"], opened_ms)
        self.assertGreaterEqual(second["x"] - first["x"], 29000)
        self.assertGreater(second["y"], 0)

    def test_tables_show_what_the_api_says(self):
        node, = self.api("/v1/cluster")[1]["members"]
        self.open("vips", "viewer")
        self.browser.wait_for("tbody tr", "www 10.1.0.100:80 tcp web 2 of 2 nat")
        self.browser.wait_for("[data-key=bgp] tbody tr", "10.1.0.100")
        self.weirctl("node", "drain", node["name"])
        self.browser.wait_for("[data-key=bgp] tbody tr", "10.1.0.100 withdrawn drained")
        self.browser.click("tbody a")
        shares = self.dataplane.ask("show", "balance", "--pool", "web")["members"]
        self.browser.wait_for(".shares", "s1")
        drawn = self.browser.evaluate("[...document.querySelectorAll('.shares .track i')].map("
                                      "(i) => 100 * i.offsetWidth / i.parentNode.offsetWidth)")
        for share, width in zip(shares, drawn, strict=True):
            self.assertAlmostEqual(share["share_percent"], width, delta=1)
        self.browser.wait_for("[data-key='web/s2']", "s2 web 10.2.0.12 active 3")
        self.browser.open(f"{PAGE}#pools")
        self.assertIn("592 others", self.browser.wait_for("tbody tr", "wide active 600 of 600"))
        self.browser.open(f"{PAGE}#cluster")
        self.browser.wait_for("tbody tr", f"{node['name']} this node {node['address']} leader "
                                          "drained")
        self.weirctl("node", "undrain", node["name"])
        self.browser.open(f"{PAGE}#vips")
        self.browser.wait_for("[data-key=bgp] tbody tr", "10.1.0.100 announced")

    def test_failover_without_vrrp_has_only_the_peers(self):
        self.open("overview", "viewer")
        self.browser.click(".attention [href^='#failover']")
        self.browser.wait_for("[data-key=flow-sync] tbody tr", "192.0.2.2:7471 unreachable")
        self.assertEqual([], self.browser.texts("[data-key=vrrp], #vrrp *, #problem:not(:empty)"))

    def test_a_thousand_backends_are_paged_and_searched(self):
        self.open("backends", "viewer")
        self.browser.wait_for(f"{SERVERS} .pager", "1–25 of 1,002")
        self.browser.wait_for(f"{SERVERS} tbody tr:first-child", "s1 sick ")
        self.browser.wait_for("[data-key=backends] tbody tr:first-child", "sick down")
        self.browser.evaluate("performance.clearResourceTimings()")
        self.browser.click(f"{SERVERS} [data-offset='25']")
        self.browser.wait_for(f"{SERVERS} tbody tr", "s1 b30 ")
        self.browser.click(f"{SERVERS} input")
        self.browser.press("B987")
        self.browser.wait_for(f"{SERVERS} tbody tr:only-child", "s1 b987 127.0.0.1:9001 active")
        sizes = self.browser.evaluate("performance.getEntriesByType('resource')"
                                      ".filter((e) => e.name.includes('/v1/dataplane/'))"
                                      ".map((e) => e.encodedBodySize)")
        self.assertLess(max(sizes), 20000)
        for query, status in (("servers?limit=201", 400), ("servers?offset=-1", 400),
                              ("shares", 400), ("shares?parent=%ff", 400),
                              ("shares?parent=none", 404), ("flows", 404)):
            self.assertEqual(status, self.api(f"/v1/dataplane/{query}", "viewer")[0], query)

    def test_a_search_finds_an_address_with_its_port_and_stays(self):
        def assert_found():
            self.browser.wait_for(f"{SERVERS} tbody tr:only-child", "spare app 127.0.0.1:9003")
            self.assertEqual("127.0.0.1:9003", self.browser.evaluate(
                "document.querySelector(arguments[0]).value", f"{SERVERS} input"))
        self.open("backends", "viewer")
        self.wait_until_loaded()  # the rows above would move the field away from the click
        self.browser.click(f"{SERVERS} input")
        self.browser.press("127.0.0.1:9003")
        assert_found()
        self.browser.command("/refresh")
        assert_found()
        self.browser.click(f"{SERVERS} tbody a")
        self.browser.wait_for("[data-key='app/s1']")
        self.browser.command("/back")
        assert_found()

    def test_a_failing_route_needs_attention_and_comes_first(self):
        for _ in range(10):
            self.assertEqual([500, 200], [request_once(path).status for path in ("/broken", "/r0")])
        self.open("overview", "viewer")
        self.browser.wait_for(".attention li", "Route broken failing 100% of 10 recent responses")
        self.assertNotRegex(self.browser.texts(".attention")[0], "Route (r0|limited)")
        self.browser.click(".attention [href^='#routes']")
        self.browser.wait_for("[data-key=routes] tbody tr:first-child", "broken ")
        self.assertEqual(["100%"], self.browser.texts("[data-key='/broken'] .bad"))
        self.assertEqual(["0%"], self.browser.texts("[data-key='/r0'] [data-label^='5xx']"))

    def test_failures_without_a_5xx_need_attention(self):
        def is_listed():
            for _ in range(100):
                with socket.create_connection(("127.0.0.1", 8080)) as client:
                    client.sendall(b"junk\r\n\r\n")
                    client.recv(1)
            return any("start-line client:" in text for text in self.browser.texts(".attention li"))
        self.open("overview", "viewer")
        wait_until(is_listed, 60, "the failures in the overview")

    def test_no_percentile_exceeds_the_slowest_request(self):
        names = [f"r{i}" for i in range(1, 11)]
        for name in names:
            request_once(f"/{name}")
        routes = {each["name"]: each for each in self.dataplane.ask("show", "routes")["routes"]}
        for route in map(routes.get, names):
            self.assertLessEqual(max(route["p99_us"], route["first_byte_p99_us"]),
                                 route["slowest_us"])
            self.assertGreaterEqual(route["p99_us"], 0.8 * route["slowest_us"])

    def test_long_names_leave_space_for_the_figures(self):
        request_once("/", {"Host": f"{LONG.replace('_', '')}.example.com"})
        self.open("backends", "operator")
        for section, table in (("backends", "servers"), ("routes", "routes"),
                               ("pools", "pool-servers")):
            self.browser.open(f"{PAGE}#{section}")
            self.browser.wait_for(f"[data-key={table}] td", LONG)
            self.assertEqual([], self.browser.evaluate(TOO_WIDE), section)

    def test_a_double_click_undrains_once(self):
        button = "[data-key='b9/s1'] button"
        self.weirctl("drain", "b9", "s1")
        self.addCleanup(self.weirctl, "undrain", "b9", "s1")
        self.open("backends?parent=b9", "operator")
        self.browser.wait_for(button, "Undrain")
        self.browser.click_with_count(button, 1)
        self.browser.wait_for("#toast", "s1 of b9 is no longer drained on 1 of 1 nodes")
        self.browser.wait_for(button, "Drain")
        self.browser.click_with_count(button, 2)
        self.weirctl("drain", "b9", "s1")
        self.browser.wait_for(button, "Undrain")
        self.assertEqual([], self.browser.texts("dialog[open]"))
        self.browser.click_with_count(button, 1)
        self.browser.wait_for(button, "Drain")

    def test_a_server_that_the_file_drains_has_no_button(self):
        self.open("backends", "operator")
        for section, parent in ("backends", LONG), ("pools", f"p{LONG[1:]}"):
            self.browser.open(f"{PAGE}#{section}?parent={parent}")
            self.browser.wait_for(f"[data-key='{parent}/retired']", "by the configuration")
            self.assertEqual(["Drain"], self.browser.texts("[data-action]"))

    def test_an_operator_drains_with_the_keyboard(self):
        self.open("pools?parent=web", "operator")
        self.browser.wait_for("[data-key='web/s1']", "active")
        self.tab_to("Drain s1 of web")
        self.browser.press(ENTER)
        self.assertNotIn("last server", self.browser.wait_for("dialog[open]", "Drain s1 of web?"))
        self.browser.press(ESCAPE)
        self.assertEqual([], self.api("/v1/server.drains", "viewer", {})[1]["drains"])
        self.browser.press(ENTER)
        self.browser.wait_for("dialog[open]")
        self.browser.press(ENTER)
        self.browser.wait_for("#toast", "is drained on 1 of 1 nodes")
        self.assertEqual("drain", self.dataplane.members("web")["s1"]["state"])
        self.browser.wait_for(".shares", "s1 0% s2 100%")
        self.browser.wait_for("[data-key='web/s1']", "Undrain")
        self.assertEqual("Undrain s1 of web", self.browser.focused())
        self.browser.press(ENTER)
        self.browser.wait_for("#toast", "is no longer drained")
        self.assertEqual("active", self.dataplane.members("web")["s1"]["state"])

    def test_a_drained_server_still_shows_its_health(self):
        self.open("backends?parent=sick", "viewer")
        self.weirctl("drain", "sick", "s1")
        self.addCleanup(self.weirctl, "undrain", "sick", "s1")
        self.browser.wait_for("[data-key='sick/s1']", "drained down response does not match")

    def test_it_warns_before_the_last_server_is_drained(self):
        self.open("backends?parent=app", "operator")
        self.browser.wait_for("[data-key='app/spare']", "active weight 0")
        self.browser.click("[data-key='app/s1'] button")
        self.browser.wait_for("dialog[open]", "This is the last server of app in service.")
        self.browser.wait_for("dialog[open]", "gets no new requests")
        self.browser.press(ESCAPE)

    def test_it_says_that_sticky_clients_stay(self):
        self.open(f"backends?parent={LONG}", "operator")
        self.browser.click("[data-action]")
        self.assertNotIn("no new requests",
                         self.browser.wait_for("dialog[open]", "sticky cookie stay on this server"))
        self.browser.press(ESCAPE)

    def test_the_overview_lists_a_dead_server_without_health_checks(self):
        def is_listed():
            request_once("/dead")
            return any("dead / s1 breaker-" in text for text in self.browser.texts(".down li"))
        self.open("overview", "viewer")
        wait_until(is_listed, 30, "the dead server in the overview")
        self.browser.wait_for(".down li", "connection refused, for ")
        self.browser.click(".down [href*='parent=dead']")
        self.browser.wait_for("[data-key='/dead']", " s ago: refused")

    def test_it_follows_roles(self):
        self.open("backends", "viewer")
        self.browser.wait_for(f"{SERVERS} tbody tr")
        self.assertEqual([], self.browser.texts("[data-action]"))
        self.browser.wait_for(SERVERS, "Draining needs the role operator.")
        self.assertEqual(403, self.api("/v1/server.drain", "viewer",
                                       {"pool": "app", "member": "s1"})[0])
        self.browser.click("#account")
        self.browser.wait_for("main", "needs the role viewer")
        self.assertEqual(401, self.api("/v1/dataplane/servers")[0])
        self.browser.open(f"{PAGE}#overview")
        self.browser.wait_for("main", "Sign in to see problems with servers")
        self.browser.open(f"{PAGE}#backends")
        self.browser.wait_for("main", "needs the role viewer")

        token = self.weirctl("token", "create", "brief", "operator").strip()
        self.browser.click("main button")
        self.browser.press(token + ENTER)
        self.browser.wait_for("[data-action]", "Drain")
        self.assertNotIn("needs the role", self.browser.wait_for(SERVERS))
        self.assertEqual(["", f"{PAGE}#backends"],
                         self.browser.evaluate("[document.cookie, location.href]"))
        self.weirctl("token", "revoke", "brief")
        self.browser.wait_for("#message", "signed out, because the token is unknown or has been")
        self.assertEqual([], self.browser.texts("main table"))

        for token, reason in (("wrong", "is unknown or has been revoked"),
                              (self.weirctl("token", "create", "short", "viewer", "--ttl", "1s"),
                               "has expired")):
            self.browser.click("#account")
            self.browser.press(token.strip() + ENTER)
            self.browser.wait_for("#message span", f"because the token {reason}. Sign in")
        self.browser.open(f"{PAGE}#cluster")
        self.browser.wait_for("tbody tr")
        self.browser.click("#message button")
        self.assertEqual([], self.browser.texts("#message"))

    def test_markup_in_paths_comments_and_diffs_stays_text(self):
        self.weirctl("config", "commit", self.dataplane.file)
        self.open("revisions", "viewer")
        self.browser.wait_for("[data-key=changes]", "the whole text")
        active = self.weirctl("config", "show", "1")
        changed = self.lab.path("changed.yaml")
        with open(changed, "w", encoding="utf-8") as file:
            file.write(active.replace('"1/h"', f'"2/h" # {MARKUP}'))
        self.weirctl("config", "commit", changed, "--comment", MARKUP)
        self.assertIn(MARKUP, self.browser.wait_for("tbody tr", "2 active"))
        self.browser.wait_for("[data-key=changes]", "compared with revision 1")
        self.assertEqual([['- "rate": "1/h"'], [f'+ "rate": "2/h" # {MARKUP}']],
                         [self.browser.texts(f".{kind} code") for kind in ("removed", "added")])
        self.browser.open(f"{PAGE}#routes")
        self.browser.wait_for("tbody tr", f"markup ~ {MARKUP} sick 0 of 1")
        self.assertEqual([], self.browser.texts("main img"))

    def test_refused_updates_are_shown(self):
        self.weirctl("config", "commit", self.dataplane.file)
        active = self.api("/v1/status")[1]["active_revision"]
        self.addCleanup(self.weirctl, "config", "rollback", str(active))
        changed = self.lab.path("larger.yaml")
        with open(changed, "w", encoding="utf-8") as file:
            file.write(self.weirctl("config", "show").replace('"16MiB"', '"32MiB"'))
        self.here.run(self.dataplane.weirctl, "config", "commit", changed, "--force",
                      "--controlplane", self.control.socket, check=False)
        self.open("cluster", "viewer")
        self.browser.wait_for("#problem", f"The data plane has refused revision {active + 1}")
        self.browser.wait_for("tbody tr", "only a restart can change cache.memory")
        self.open("overview", "viewer")
        self.browser.wait_for(".attention li", "Data plane warning the last reload failed")

    def test_the_policy_forbids_markup_and_other_origins(self):
        self.open("cluster", "viewer")
        self.assertEqual("TypeError", self.browser.evaluate(
            "(() => { try { document.body.innerHTML = 'a' } catch (e) { return e.name } })()"))
        self.assertEqual("refused", self.browser.evaluate(
            "fetch('http://127.0.0.1:9001/', {mode: 'no-cors'}).then(() => '', () => 'refused')"))
        self.assertTrue(self.browser.errors())

    def test_a_dark_phone_needs_no_horizontal_scrolling(self):
        self.browser.emulate(360, 740, "dark")
        self.open("overview", "operator")
        for section in SECTIONS:
            self.browser.open(f"{PAGE}#{section}")
            self.browser.wait_for(f"nav [aria-current][href='#{section}']")
            self.browser.wait_for("main :is(tbody tr, .legend li, .empty)")
            self.assertEqual([], self.browser.evaluate(TOO_WIDE), section)
        self.assertEqual("rgb(14, 19, 26)",
                         self.browser.evaluate("getComputedStyle(document.body).backgroundColor"))

    def test_without_the_library_it_says_why_it_has_no_charts(self):
        self.browser.devtools("Network.enable")
        self.browser.devtools("Network.setBlockedURLs", urls=["*/chart.js"])
        try:
            self.open("overview", "viewer")
            self.browser.command("/refresh")
            self.browser.wait_for("main .notice", "libjs-chart.js")
            self.wait_for_rate("Requests", "all")
        finally:
            self.browser.devtools("Network.setBlockedURLs", urls=[])
            self.browser.command("/refresh")

    def assert_stale(self, words):
        self.assertRegex(self.browser.wait_for("#age"), r"^These figures are from .*, \d+ s ago")
        self.browser.wait_for(".stale", words)

    def wait_until_live(self):
        wait_until(lambda: self.browser.texts("#connection, #age, .stale, #absence") == ["live"],
                   30, "current figures")

    def test_a_hung_data_plane_is_stuck(self):
        self.open("overview", "viewer")
        self.browser.wait_for(".tile", "Servers in service")
        with stopped(self.dataplane.process.pid):
            wait_until(lambda: self.browser.texts("#connection") == ["stuck"], 9, "stuck")
            self.browser.wait_for(".attention li", "stuck its data plane has made no progress")
            self.browser.wait_for(".tile", "Requests per second –")
            self.browser.click("nav [href='#vips']")
            self.browser.wait_for("main", "The figures of this section are not available.")
        self.wait_until_live()
        self.browser.wait_for("tbody tr", "www 10.1.0.100:80")

    def test_a_hung_control_plane_leaves_figures_with_their_age(self):
        self.open("pools?parent=web", "viewer")
        self.wait_until_loaded()
        with stopped(self.control.process.pid):
            self.browser.wait_for("#problem", "The control plane does not respond")
            self.assert_stale("s1 web 10.2.0.11 active")
        self.wait_until_live()

    def test_it_recovers_when_the_daemons_restart(self):
        self.open("backends?parent=app", "viewer")
        self.wait_until_loaded()
        tabs = self.browser.texts("nav a")
        harness.assert_clean_end(self.dataplane)
        self.browser.wait_for("#problem", "The data plane is not running")
        self.assert_stale("s1 app 127.0.0.1:9001 active")
        self.browser.command("/refresh")
        for section in "backends", "pools", "vips":
            self.browser.click(f"nav [href='#{section}']")
            self.browser.wait_for(f"nav [aria-current][href='#{section}']")
            self.browser.wait_for("main", "The figures of this section are not available.")
        self.assertLessEqual(set(tabs) - {"Bans"}, set(self.browser.texts("nav a")))
        self.browser.click("nav [href='#overview']")
        self.browser.wait_for(".attention li", "down its data plane is not running")
        self.browser.wait_for(".tile", "Packets per second –")
        harness.assert_clean_end(self.control)
        self.browser.wait_for("#problem", "The control plane does not respond")
        self.browser.click("#account")
        self.assertEqual(["", "Sign in"], self.browser.texts("#caller, #account"))
        self.browser.click("#account")
        self.browser.press(self.tokens["viewer"] + ENTER)
        self.dataplane.start(resolved=False)
        self.control.start(self.here)
        self.wait_until_live()
        self.browser.wait_for("#caller", "viewer")
        self.wait_for_rate("Requests", "all")
        rates = self.browser.evaluate(f"{REQUESTS}.data.datasets[0].data.map((point) => point.y)")
        shape = "".join("-" if rate is None else "x" for rate in rates)
        self.assertRegex(shape, r"--+x+$")
        # The visitors send at most 30 requests per second.
        self.assertTrue(all(0 <= rate < 100 for rate in rates if rate is not None), rates)


@unittest.skipUnless(has_keepalived(), "keepalived is not installed")
class GuardedPair(harness.SharedLabTest):
    """Each node has two stream workers. lb1 starts as the active node, and runs the browser."""

    @classmethod
    def configuration(cls, host, driver):
        def route(name, **guard):
            return {"name": name, "paths": [f"/{name}"], "respond": {"status": 200}, **guard}
        return {
            **Pair.configuration(host, driver),
            "flow-sync": {"peers": ["10.9.0.1:7470", "10.9.0.2:7470"], "secret-file": cls.secret},
            "stream": {"cores": sorted(os.sched_getaffinity(0))[:2]},
            "listeners": [{"name": "http", "address": "127.0.0.1:8080"}],
            "authentication": [{"name": "partners", "api-key": {"file": cls.keys}}],
            "rate-limits": [{"name": "search", "key": "header:a&lt", "rate": "3/h"},
                            {"name": "trial", "key": "path", "rate": "1/h", "dry-run": "on"}],
            "waf": {"rule-set": [cls.rules]},
            "waiting-rooms": [{"name": "sale", "rate": "1/h", "burst": 2, "max-wait": "330m"},
                              {"name": "quiet", "rate": "50/s"}],
            "routes": [route("login", authentication=["partners"]), route("waf", waf="on"),
                       route("limited", **{"rate-limits": ["search"]}),
                       route("trial", **{"rate-limits": ["trial"]}),
                       route("sale", **{"waiting-room": "sale"}),
                       route("quiet", **{"waiting-room": "quiet"})]}

    @classmethod
    def build(cls):
        cls.secret, cls.keys, cls.rules = write_secret(cls.lab), *map(cls.lab.path, ("keys", "waf"))
        pathlib.Path(cls.rules).write_text('SecRule ARGS "@streq x" "id:7,phase:2,deny"\n')
        cls.planes = Pair(cls.lab).planes(harness.BUILD, cls.configuration)
        cls.first, cls.second = cls.planes
        here = cls.first.namespace
        cls.enterClassContext(here.entered())
        here.run(cls.first.weirctl, "api-key", "create", cls.keys, "ann")
        cls.controls = controls = [
            Control(plane.socket, harness.BUILD, f"10.9.0.{host}:9600")
            for host, plane in enumerate(cls.planes, 1)]
        for plane, control, role in zip(cls.planes, controls, ("active", "standby")):
            cls.addClassCleanup(harness.assert_clean_end, plane)
            wait_for_role(plane.start(), role)
            control.command += ["--name", plane.namespace.short]
            if plane is cls.second:
                token = json.loads(cls.weirctl("--json", "cluster", "token"))["token"]
                control.command += ["--join", "10.9.0.1:9700", "--token", token]
            cls.addClassCleanup(harness.assert_clean_end, control.start(plane.namespace))
        cls.token = cls.weirctl("token", "create", "ann", "operator").strip()
        cls.browser = Browser(here)
        cls.addClassCleanup(cls.browser.close)

    @classmethod
    def weirctl(cls, *words):
        return cls.first.namespace.run(cls.first.weirctl, *words, "--controlplane",
                                       cls.controls[0].socket).stdout

    def setUp(self):
        self.addCleanup(self.tell)
        self.browser.emulate(1280, 900, "light")

    def tearDown(self):
        # Chromium reports that it ignores this header without TLS.
        self.assertEqual([], [error for error in self.browser.errors()
                              if "Cross-Origin-Opener-Policy" not in error])

    def open(self, section, host=1):
        self.browser.open(f"http://10.9.0.{host}:9600/#token={self.token}")
        self.browser.wait_for("#caller", "operator")
        self.browser.open(f"http://10.9.0.{host}:9600/#{section}")

    def row(self, table, words):
        return self.browser.wait_for(f"[data-key={table}] tbody tr", words)

    def send(self, count, path, **headers):
        """Counts the statuses. Each request has its own connection, so both workers get some."""
        return collections.Counter(request_once(path, headers).status for _ in range(count))

    def assert_fits_a_phone(self):
        self.browser.emulate(360, 740, "dark")
        self.assertEqual([], self.browser.evaluate(TOO_WIDE))
        self.browser.emulate(1280, 900, "light")

    def test_blocked_requests_are_counted_across_a_reload(self):
        self.open("guards")
        self.row("rate-limits", "search 3/h by header:a&lt 0 ")
        self.row("logins", "partners api-key 0 0 0 0 0")
        self.assertEqual([{401: 11}, {401: 12}, {200: 3, 429: 17}, {200: 5}, {403: 13}], [
            self.send(11, "/login"), self.send(12, "/login", **{"X-API-Key": "wrong"}),
            self.send(20, "/limited"), self.send(5, "/trial"), self.send(13, "/waf?a=x")])
        self.row("logins", "partners api-key 11 12 0 0 0")
        self.browser.wait_for(".tiles", "logins 23 Blocked by limits 17 Blocked by the WAF 13")
        self.assertRegex(self.row("rate-limits", "dry run"), r"^trial 1/h .* 0 \S+ 0 4 1$")
        self.assert_fits_a_phone()

        config = self.configuration(1, best_driver())
        config["rate-limits"].insert(0, {"name": "added", "algorithm": "concurrent",
                                         "max-concurrent": 9})
        config["routes"][0]["rate-limits"] = ["added"]
        config["authentication"].insert(0, {"name": "staff", "api-key": {"file": self.keys}})
        self.first.reload(config)
        self.row("rate-limits", "added 9 at once 0 ")
        self.assertEqual({401: 2}, self.send(2, "/login"))
        self.row("logins", "partners api-key 13 12 0 0 0")
        self.row("logins", "staff api-key 0 0 0 0 0")
        self.assertRegex(self.row("rate-limits", "search"), r"&lt 17 \S+ 0 0 3$")
        self.open("guards", host=2)
        self.browser.wait_for(".tiles", "Blocked by limits 0 Blocked by the WAF 0")

    def test_a_drain_without_quorum_is_not_confirmed(self):
        self.open("pools?parent=nat4")
        self.browser.click("[data-key='nat4/s1'] button")
        self.browser.wait_for("dialog[open]")
        with stopped(self.controls[1].process.pid):
            self.browser.press(ENTER)
            message = self.browser.wait_for("#message", "The drain of s1 of nat4 is not confirmed")
            self.assertNotRegex(message, "Idempotency|Unix socket")
            self.assertEqual("active", self.first.members("nat4")["s1"]["state"])
            self.assertEqual([""], self.browser.texts("#toast"))
        self.weirctl("drain", "nat4", "s1")
        self.browser.wait_for("[data-key='nat4/s1'] button", "Undrain")
        self.browser.click("[data-key='nat4/s1'] button")
        self.browser.wait_for("#toast", "is no longer drained on 2 of 2 nodes")
        self.assertEqual([], self.browser.texts("#message"))

    def test_waiting_rooms_show_their_queues(self):
        self.assertEqual({200: 2, 429: 5, 503: 13}, self.send(20, "/sale"))
        self.open("waiting-rooms")
        self.assertRegex(self.row("waiting-rooms", "sale"), r"^sale 1/h 5 5 h 2 \S+ 5 13$")
        self.row("waiting-rooms", "quiet 50/s 0 0 s 0 ")
        self.assert_fits_a_phone()

    def test_sections_follow_the_configuration(self):
        config = self.configuration(2, best_driver())
        self.open("waiting-rooms", host=2)
        self.browser.wait_for("nav", "Overview VIPs Pools Routes Guards WAF Waiting rooms Failover")
        self.addCleanup(self.second.reload, config)
        removed = ("authentication", "rate-limits", "waf", "waiting-rooms")
        # The metrics of a removed limit or room remain until the next reload.
        for status in 200, 204:
            self.second.reload({**{key: config[key] for key in config if key not in removed},
                                "routes": [{"name": "all", "respond": {"status": status}}]})
            wait_until(lambda: not self.second.ask("show", "status")["old_generations"], 30,
                       "the release of the old configuration")
        self.browser.wait_for("main", "nothing to show")
        self.browser.click("nav [href='#cluster']")
        self.browser.wait_for("nav", "Routes Failover")

    def test_routes_show_their_own_and_inherited_guards(self):
        config = self.configuration(2, best_driver())
        self.addCleanup(self.second.reload, self.configuration(2, best_driver()))
        config["listeners"].append({"name": "outer", "address": "127.0.0.1:8081", "waf": "on",
                                    "rate-limits": ["search"]})
        config["routes"][0]["listeners"] = ["outer"]
        config["routes"].append({"name": "open", "respond": {"status": 200}, "waf": "off",
                                 "rate-limits": "off"})
        self.second.reload(config)
        self.open("routes", host=2)
        self.assertNotIn("some", self.row("routes", "respond rate-limits authentication waf"))
        self.row("routes", "/limited respond rate-limits waf on some listeners")
        self.row("routes", "any host and path respond none")
        self.row("routes", "on outer respond")
        self.row("listeners", "127.0.0.1:8081 http rate-limits waf")
        self.assert_fits_a_phone()

    def test_the_role_follows_a_failover(self):
        self.open("failover")
        self.assertRegex(self.row("vrrp", "active"), r"punt0 10.2.0.254, fd00:2::254 51 2\d\d 1$")
        self.row("flow-sync", "10.9.0.2:7470 synchronized 0 0")
        self.browser.wait_for("#vrrp", "VRRP active")
        with drained(self.first):
            self.row("vrrp", "standby the node is drained")
            self.browser.wait_for("#vrrp", "VRRP standby")
            self.assert_fits_a_phone()
            self.open("overview")
            self.browser.wait_for(".attention li", "VRRP standby the node is drained")
            self.open("failover", host=2)
            self.row("vrrp", "active")
        config = self.configuration(1, best_driver())
        config["vrrp"]["track"] = [{"script": "/etc/weir/vrrp/absent"}]
        self.first.reload(config)
        self.open("failover")
        self.row("vrrp", "fault the tracked script /etc/weir/vrrp/absent fails")
        self.browser.wait_for("#vrrp", "VRRP not ready")


if __name__ == "__main__":
    harness.main()
