"""CORS and the origin check, as Chromium sees them over HTTP/1.1 and over HTTP/2 with TLS."""

import harness
from browser import Browser
from streams import HOST, PLAIN, SECURE, StreamTest, backend, configuration

# Browsers resolve all names below `localhost` to loopback.
APP, SIBLING = f"http://app.shop.localhost:{PLAIN}", f"http://blog.shop.localhost:{PLAIN}"
APIS = (f"http://api.shop.localhost:{PLAIN}", f"https://api.shop.localhost:{SECURE}")
FETCH = """fetch(arguments[0], arguments[1]).then(async (response) => (
    {status: response.status, by: response.headers.get('X-Served-By'),
     body: await response.text()}), () => 'blocked')"""
WEBSOCKET = """new Promise((resolve) => {
    const socket = new WebSocket(arguments[0]);
    socket.onopen = () => { socket.close(); resolve('open'); };
    socket.onerror = () => resolve('refused');
})"""
JSON = {"Content-Type": "application/json", "Authorization": "Bearer t"}


class Cors(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.enterClassContext(cls.here.entered())
        cls.server = cls.origin("one", 9001)
        cors = {"origins": [APP]}
        cls.shared_stream_plane(configuration(
            certificates=[{"name": "api", **cls.authority.issue("api", "api.shop.localhost")}],
            listeners=[{"name": "plain", "address": f"{HOST}:{PLAIN}"},
                       {"name": "secure", "address": f"{HOST}:{SECURE}",
                        "tls": {"certificates": ["api"]}}],
            backends=[backend("app", 9001)],
            authentication=[{"name": "sso", "forward": {"backend": "app", "path": "/status/401"}}],
            routes=[
                {"name": "page", "paths": ["/"],
                 "respond": {"status": 200, "content-type": "text/html", "body": "<p>page"}},
                {"name": "items", "paths": ["/items"], "methods": ["PUT"], "backend": "app",
                 "cors": cors},
                {"name": "private", "paths": ["/private"], "backend": "app", "cors": cors,
                 "authentication": ["sso"]},
                {"name": "session", "paths": ["/session/*"], "backend": "app", "origin-check": "on",
                 "cors": cors | {"credentials": "on", "expose-headers": ["X-Served-By"]}}]))
        cls.browser = Browser(cls.here)
        cls.addClassCleanup(cls.browser.close)
        cls.browser.devtools("Security.setIgnoreCertificateErrors", ignore=True)

    def call(self, url, **options):
        return self.browser.evaluate(FETCH, url, options)

    def websocket(self, api):
        return self.browser.evaluate(WEBSOCKET, f"ws{api.removeprefix('http')}/session/socket")

    def test_a_listed_origin_uses_the_api(self):
        self.browser.open(APP)
        for api in APIS:
            reply = self.call(f"{api}/items", method="PUT", headers=JSON, body="{}")
            self.assertEqual((200, None), (reply["status"], reply["by"]))
            self.assertIn('"authorization": "Bearer t"', reply["body"])
            self.assertEqual("blocked",
                             self.call(f"{api}/items", method="PUT", credentials="include"))
            self.assertEqual(401, self.call(f"{api}/private", headers=JSON)["status"])
            reply = self.call(f"{api}/session/a", method="DELETE", credentials="include")
            self.assertEqual((200, "one"), (reply["status"], reply["by"]))
            self.assertEqual("open", self.websocket(api))
        self.assertNotIn("OPTIONS", self.server.said())

    def test_another_origin_neither_reads_nor_writes(self):
        self.browser.open(SIBLING)
        for number, api in enumerate(APIS):
            self.assertEqual("blocked", self.call(f"{api}/items", method="PUT"))
            self.call(f"{api}/session/forged", method="POST", mode="no-cors", body="a=1")
            self.assertEqual("refused", self.websocket(api))
            self.assertEqual("blocked", self.call(f"{api}/session/read{number}"))
            self.server.wait_for_words(f"GET /session/read{number}")
        self.assertNotIn("forged", self.server.said())

    def test_the_own_origin_passes_the_check(self):
        for api in APIS:
            self.browser.open(api)
            self.assertEqual(200, self.call("/session/own", method="POST", body="a=1")["status"])
            self.assertEqual("open", self.websocket(api))


if __name__ == "__main__":
    harness.main()
