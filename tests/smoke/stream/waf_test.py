"""The web application firewall as an operator uses it: the Core Rule Set, weirctl and reloads."""

import json
import os
import socket
from pathlib import Path

import harness
import yaml
from lab import wait_until
from streams import HOST, PLAIN, StreamTest, backend, configuration

SCRIPT = "<script>alert(1)</script>"
RULE = 'SecRule ARGS "@streq %s" "id:1,phase:2,deny,log"\n'


class Waf(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.origin("one", 9001)

    def config(self, settings, **more):
        self.log = self.lab.path(f"{self.id()}.log")
        config = configuration(
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "http2": "on"}],
            backends=[backend("app", 9001),
                      backend("rpc", 9002, connections={"protocol": "http2"})],
            cache={"memory": "16MiB"},
            routes=[{"name": "rpc", "paths": ["/test.Echo/*"], "backend": "rpc", "waf": "on"},
                    {"name": "all", "backend": "app", "waf": settings,
                     "cache": {"default-lifetime": "1h"}}], **more)
        config["stream"]["access-log"] = {"path": self.log, "format": "json"}
        return config

    def status(self, target, *options):
        return int(self.fetch(f"http://example.test:{PLAIN}{target}", "--output", "/dev/null",
                              "--write-out", "%{http_code}", *options, check=False))

    def records(self, count):
        wait_until(lambda: Path(self.log).read_bytes().count(b"\n") >= count, 10, "log records")
        return [json.loads(line) for line in Path(self.log).read_bytes().splitlines()]

    def test_the_core_rule_set_from_the_first_block_to_the_suggested_exclusions(self):
        rpc = self.here.python("grpc", "grpc_server.py", f"{HOST}:9002", "rpc")
        plane = self.stream_plane(self.config("on"))
        honest = [("/", "--data-urlencode", f"article={SCRIPT}"),
                  ("/", "--json", json.dumps({"it's": [{"html": SCRIPT}]})),
                  ("/", "--request", "PUT", "--header", "Content-Type: text/csv", "--data", "1,2"),
                  ("/", "--http2-prior-knowledge", "--cookie", f"draft={SCRIPT}")]
        self.assertEqual([403] * 4, [self.status(*request) for request in honest])
        first = self.records(4)[0]
        self.assertIn("941100", first["waf_rules"].split(","))
        self.assertIn("cookies: ['draft']", plane.ctl("waf", "explain").stdout)
        for source in ((), (self.log,)):
            self.assertRegex(plane.ctl("waf", "explain", first["id"], *source).stdout,
                             r"941100 +5 +ARGS +article")
        self.assertRegex(plane.ctl("show", "waf").stdout, r"blocked +4\n(?s:.*)941100 +3 ")
        self.assertRegex(plane.check().stderr, r"\Anote: \d+ rules of the Core Rule Set .*\n\Z")
        self.assertIn("RESPONSE-950", plane.ctl("show", "waf", "--all").stdout)

        route, = yaml.safe_load(plane.ctl("waf", "suggest", self.log).stdout)["routes"]
        wait_until(lambda: not plane.ask("show", "waf")["compiling"], 60, "compiled rules")
        own = self.file("plain.conf", (RULE % "own").encode())
        plane.reload(self.config(route["waf"], waf={"rules-before": [own]}))
        self.assertFalse(plane.ask("show", "waf")["compiling"], "no expression has changed")
        self.assertEqual([200] * 4, [self.status(*request) for request in honest])
        self.assertEqual(403, self.status("/", "--data-urlencode", f"title={SCRIPT}"))
        self.assertEqual(200, self.status("/cached"))
        self.assertEqual(403, self.status("/cached", "--user-agent", SCRIPT))

        upload = self.file("photo.jpg", os.urandom(20 << 20))
        self.assertEqual(200, self.status("/", "--form", f"photo=@{upload}"))
        with self.here.entered(), socket.create_connection((HOST, PLAIN), 10) as client:
            client.sendall(b"GET /chat HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: "
                           b"Upgrade\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
            self.assertIn(b" 101 ", client.recv(4096))
        rpc.wait_for_words("ready")
        calls = json.dumps([{"method": "Echo", "send": ["ping", 2 << 20]}])
        done = self.here.run_python("grpc_client.py", f"{HOST}:{PLAIN}", calls)
        self.assertEqual(["ping", 2 << 20], json.loads(done.stdout.splitlines()[-1])[0]["received"])

    def test_a_reload_takes_changed_rules_and_refuses_invalid_ones(self):
        rules = Path(self.file("own.conf", (RULE % "old").encode()))
        plane = self.stream_plane(self.config("on", waf={"rule-set": [f"{rules}*"]}))
        rules.write_text(RULE % "new" + "SecRule\n")
        for done in (plane.check(), plane.ctl("reload", check=False)):
            self.assertNotEqual(0, done.returncode)
            self.assertIn("own.conf:2", done.stderr)
        self.assertEqual([403, 200], [self.status("/?a=old"), self.status("/?a=new")])
        rules.write_text(RULE % "new")
        self.assertIn("firewall rules reloaded", plane.ctl("reload").stdout)
        self.assertIn("nothing changed", plane.ctl("reload").stdout)
        self.assertEqual([200, 403], [self.status("/?a=old"), self.status("/?a=new")])

    def test_a_suggestion_for_xml_keeps_the_rule_for_parameters(self):
        rule = RULE.replace("ARGS", "ARGS|XML:/*") % "bad"
        files = {"rule-set": [self.file("xml.conf", rule.encode())]}
        plane = self.stream_plane(self.config("on", waf=files))
        xml = ("/", "--header", "Content-Type: text/xml", "--data", "<a>bad</a>")
        self.assertEqual(403, self.status(*xml))
        self.records(1)
        route, = yaml.safe_load(plane.ctl("waf", "suggest", self.log).stdout)["routes"]
        plane.reload(self.config(route["waf"], waf=files))
        self.assertEqual([200, 403], [self.status(*xml), self.status("/?a=bad")])

    def test_a_rule_that_is_not_loaded_is_reported_wherever_it_came_from(self):
        self.file("hour.conf", b'SecRule TIME_HOUR "@ge 0" "id:7,deny"')
        main = self.file("main.conf", b"Include hour.conf\nIncludeOptional absent.conf")
        plane = self.stream_plane(self.config("on", waf={"rule-set": [main]}))
        self.assertRegex(plane.process.said(), "firewall rule not loaded id=7 .*TIME_HOUR")
        for report in (plane.check().stderr, plane.ctl("reload").stderr,
                       plane.ctl("show", "waf").stdout):
            self.assertRegex(report, r"7 .*hour\.conf\W+1 .*TIME_HOUR")
            self.assertRegex(report, r"no file matches .*absent\.conf")

    def test_ordinary_bodies_pass_the_core_rule_set(self):
        plane = self.stream_plane(self.config({"applications": ["nextcloud", "wordpress"]}))
        xml, dav = "application/xml", "/remote.php/dav"
        items = '    <item sku="A" count="2"/>\n' * 300
        russian = '<?xml version="1.0" encoding="windows-1251"?><Заказ>%s</Заказ>'
        for status, method, path, kind, body in (
                (200, "POST", "/", xml, f"<order>\n{items}</order>\n".encode()),
                (200, "POST", "/", xml, (russian % "чай").encode("cp1251")),
                (403, "POST", "/", xml, (russian % "1' or '1'='1").encode("cp1251")),
                (200, "POST", "/", "application/json", b'{\n  "name": "Widget 1"\n}\n'),
                (200, "POST", "/", "application/json", b'["a%sz"]' % (b"\\n" * 1000)),
                (200, "PROPFIND", f"{dav}/files/a/", xml,
                 b'<d:propfind xmlns:d="DAV:">\n  <d:prop/>\n</d:propfind>\n'),
                (200, "PUT", f"{dav}/files/a/b", "application/octet-stream", bytes(2 << 20)),
                (200, "PUT", f"{dav}/calendars/a/b.ics", xml, b"BEGIN:VCALENDAR"),
                (200, "POST", "/wp-json/wp/v2/media", "multipart/form-data; boundary=B", b"cut"),
                (400, "POST", "/", xml, b"BEGIN:VCALENDAR")):
            self.assertEqual(status, self.status(
                path, "--request", method, "--header", f"Content-Type: {kind}",
                "--data-binary", f"@{self.file('body', body)}"), body[:80])
        self.assertNotIn("NOT-LOADED", plane.ctl("show", "waf").stdout)

    def test_invalid_settings_are_reported(self):
        said = self.new_plane(self.config(
            {"allow-methods": ["put"], "allow-content-types": ["image/*"],
             "exclusions": [{}, {"rules": ["9-1"]}]}, waf={"ban-for": "1h"})).check().stderr
        for words in ("invalid method", "invalid media type", "exclusion is empty",
                      "invalid rule ID", "`ban-for` needs"):
            self.assertIn(words, said)

    def test_a_repeat_offender_is_banned(self):
        rules = self.file("ban.conf", (RULE % "bad").encode())
        plane = self.stream_plane(self.config("on", waf={"rule-set": [rules], "ban-after": "2/h"}))
        self.assertEqual([403, 200, 403, 0], [self.status(f"/?a={word}", "--interface", "127.0.0.9")
                                              for word in ("bad", "good", "bad", "good")])
        ban, = plane.ask("show", "bans", "--local")["bans"]
        self.assertEqual("waf", ban["reason"])
        self.assertEqual(200, self.status("/"))


if __name__ == "__main__":
    harness.main()
