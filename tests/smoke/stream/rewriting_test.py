"""Variables, redirects and rewrites with curl, over TLS and behind proxies."""

import json
import pathlib

import harness
from lab import own_processor, wait_until
from streams import HOST, PLAIN, SECURE, StreamTest, backend, configuration

ORIGIN, BEHIND, PASSTHROUGH = 9001, 8081, 8444
HSTS = "max-age=31536000"
NEL = '{"report_to":"default","max_age":3600,"more":{"a":{}}}'
FACTS = ("{client}|{scheme}|{host}|{port}|{sni}|{tls_version}|{client_subject}|{protocol}|"
         "{cookie:id}")


class Rewriting(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.origin("first", ORIGIN)
        facts = {"backend": "origin", "request-headers": [
            {"name": "X-Facts", "value": FACTS}, {"name": "X-Port", "value": "{client_port}"}]}
        cls.shared_stream_plane(configuration(
            stream={"cores": [own_processor()], "access-log": {
                "path": cls.lab.path("access.log"), "format": "{path} {referrer}",
                "mask-params": ["private_token"]}},
            certificates=[{"name": "site", **cls.authority.issue("site", "example.test")}],
            listeners=[
                {"name": "sni", "address": f"{HOST}:{PASSTHROUGH}", "protocol": "tls"},
                {"name": "plain", "address": f"{HOST}:{PLAIN}"},
                {"name": "behind", "address": f"{HOST}:{BEHIND}", **facts,
                 "trusted-proxies": ["127.0.0.0/8"]},
                {"name": "secure", "address": f"{HOST}:{SECURE}", **facts,
                 "tls": {"certificates": ["site"], "client-certificate": "optional",
                         "client-ca-file": cls.authority.file},
                 "response-headers": [{"name": "Strict-Transport-Security", "value": HSTS},
                                      {"name": "NEL", "value": NEL},
                                      {"name": "X-Request-Id", "value": "{request_id}"}]}],
            routes=[
                {"name": "sni", "listeners": ["sni"], "host-regex": "test$", "backend": "secure",
                 "when": [{"variable": "{sni} {client}", "value": f"example.test {HOST}"}]},
                {"name": "quiet", "paths": ["/quiet"], "access-log": "off", "backend": "origin"},
                {"name": "https", "listeners": ["plain"], "respond": {
                    "status": 308, "location": f"https://{{host}}:{SECURE}{{target}}"}},
                {"name": "moved", "path-regex": ["^/people/([0-9]+)$"], "respond": {
                    "status": 301, "location": "/users/{1}/profile?{query}"}},
                {"name": "users", "path-regex": ["^/users/(?<id>[0-9]+)/(.*)"],
                 "rewrite": {"path": "/{2}?user={capture:id}"}, "backend": "origin"},
                {"name": "signed", "paths": ["/bucket/*"], "preserve-target": "on",
                 "backend": "origin"}],
            backends=[backend("origin", ORIGIN), backend("secure", SECURE)]))

    def ask(self, url, *options):
        """Returns the request that the origin received."""
        return json.loads(self.fetch(url, *options))

    def test_variables_of_the_connection(self):
        client = self.authority.issue("somebody")
        fields = self.ask(f"https://example.test:{SECURE}/", "--cert", client["chain"], "--key",
                          client["key"], "--cookie", "a=1; id=7", "--tls-max", "1.2")["fields"]
        self.assertEqual(
            f"{HOST}|https|example.test|{SECURE}|example.test|1.2|CN=somebody|HTTP/2.0|7",
            fields["x-facts"])
        self.assertGreater(int(fields["x-port"]), 0)

    def test_only_a_trusted_proxy_names_the_client_and_the_scheme(self):
        fields = self.ask(f"http://example.test:{BEHIND}/", "--header", "X-Forwarded-Proto: https",
                          "--header", "X-Forwarded-For: 192.0.2.7", "--http1.0")["fields"]
        self.assertEqual(f"192.0.2.7|https|example.test|{BEHIND}||||HTTP/1.0|", fields["x-facts"])
        fields = self.ask(f"https://example.test:{SECURE}/", "--header", "X-Forwarded-Proto: http",
                          "--header", "X-Forwarded-For: 192.0.2.7")["fields"]
        self.assertTrue(fields["x-facts"].startswith(f"{HOST}|https|"), fields)

    def test_the_log_omits_routes_and_masks_parameters(self):
        self.ask(f"http://example.test:{BEHIND}/quiet")
        self.ask(f"http://example.test:{BEHIND}/loud?Private%5ftoken=1&private_tokens=2",
                 "--referer", "http://a/?private_token=3")
        log = pathlib.Path(self.lab.path("access.log"))
        wait_until(lambda: b"/loud" in log.read_bytes(), 20, "the line in the access log")
        self.assertNotIn(b"/quiet", log.read_bytes())
        self.assertIn(b"/loud?Private%5ftoken=__masked__&private_tokens=2 "
                      b"http://a/?private_token=__masked__", log.read_bytes())

    def test_conditions_choose_the_backend_of_passthrough(self):
        for host, status in (("example.test", 0), ("other.test", 35)):
            done = self.here.run("curl", "-sk", "--noproxy", "*", "--connect-to", f"::{HOST}:",
                                 f"https://{host}:{PASSTHROUGH}/", check=False)
            self.assertEqual(status, done.returncode, host)

    def test_redirects_lead_to_the_rewritten_target(self):
        asked = self.ask(f"http://example.test:{PLAIN}/people/7?tab=a%20b", "--location")
        self.assertEqual("/profile?user=7&tab=a%20b", asked["target"])

    def test_a_signed_target_survives_a_redirect_and_the_proxy(self):
        target = "/bucket/a%7Eb/./c//../%41?X-Amz-Signature=%2f"
        asked = self.ask(f"https://example.test:{SECURE}{target}", "--path-as-is")
        self.assertEqual(target, asked["target"])
        head = self.fetch(f"http://example.test:{PLAIN}{target}", "--path-as-is", "--head")
        self.assertIn(f"Location: https://example.test:{SECURE}{target}", head.splitlines())

    def test_the_listener_sets_headers_on_all_responses(self):
        for path in ("/people/7", "/"):
            lines = self.fetch(f"https://example.test:{SECURE}{path}", "--include",
                               "--http1.1").splitlines()
            self.assertIn(f"Strict-Transport-Security: {HSTS}", lines)
            self.assertIn(f"NEL: {NEL}", lines)
        self.assertIn(f"X-Request-Id: {json.loads(lines[-1])['fields']['x-request-id']}", lines)


if __name__ == "__main__":
    harness.main()
