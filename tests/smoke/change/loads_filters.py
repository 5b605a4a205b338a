"""The loads of the HTTP filters, of their services, and of the body filters."""

import functools
import gzip
import itertools
import json
import os
import pathlib
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import rsa

from change.load import SECONDS, WORKS, Load, add, request
from change.node import PROGRAM
from change.peers import COLLECTOR, ORIGINS, SECURE_ORIGIN, STORE, TEXT
from lab import wait_until
from streams import backend

APP = "https://app.example"


def forwarded(response):
    """Returns the headers that the origin has received."""
    return json.loads(response.body)


class Effect(Load):
    """A filter that has no state: one request to its route shows its effect."""

    def __init__(self, scene, name, keys, has_effect, path="", **sent):
        super().__init__(scene)
        self.name, self.keys, self.has_effect = name, keys, has_effect
        self.path, self.sent = f"/{name}/{path}", sent

    def configure(self, config):
        self.route(config, **self.keys)

    def step(self):
        return self.has_effect(request(self.path, **self.sent))


def effect(covers, keys, has_effect, **more):
    name = covers.split()[0].partition(":")[2].replace("_", "-")
    load = functools.partial(Effect, name=name, keys=keys, has_effect=has_effect, **more)
    load.is_new = False
    load.covers = covers
    return load


EFFECTS = [
    effect("filter:cors", {"cors": {"origins": [APP]}},
           lambda response: response.getheader("Access-Control-Allow-Origin") == APP,
           headers={"Origin": APP}),
    effect("filter:origin_check", {"origin-check": "on"},
           lambda response: response.status == 403, headers={"Origin": APP}, body=b""),
    effect("filter:body_limit", {"max-body-size": "1B"},
           lambda response: response.status == 413, body=b"ab"),
    effect("filter:deadline", {"timeout": "1h"},
           lambda response: "x-envoy-expected-rq-timeout-ms" in forwarded(response)),
    effect("filter:location", {"response-locations": [{"from": "/inner/", "to": "/outer/"}]},
           lambda response: response.getheader("Location").endswith("/outer/")),
    effect("filter:response_cookies", {"response-cookies": [{"secure": "on"}]},
           lambda response: "Secure" in response.getheader("Set-Cookie")),
    effect("filter:header_edits body-filter:header_filters",
           {"response-headers": [{"name": "Edited", "value": "yes"}]},
           lambda response: response.getheader("Edited") == "yes"),
    effect("filter:compress body-filter:compress", {"compression": "on"},
           lambda response: response.body != TEXT and gzip.decompress(response.body) == TEXT,
           path="text", headers={"Accept-Encoding": "gzip"}),
    effect("body-filter:intercept",
           {"error-pages": [{"status": 404, "intercept": "on", "reroute": "/text"}]},
           lambda response: response.body == TEXT, path="missing"),
]


class Forwarded(Load):
    covers = "filter:forwarded filter:request_id"

    def configure(self, config):
        self.route(config)
        config["routes"][-1]["preserve-forwarding-headers"] = "off" if self.is_enabled else "on"

    def step(self):
        return {"x-forwarded-for", "x-request-id"} <= set(forwarded(request("/forwarded/")))


class Sticky(Load):
    covers = "filter:sticky_cookie"

    def configure(self, config):
        add(config, "backends", backend("sticky", *ORIGINS, **{"sticky-cookie": "server"}))
        self.route(config, backend="sticky")

    def step(self):
        first = request("/sticky/text")
        cookie = first.getheader("Set-Cookie", "").partition(";")[0]
        second = request("/sticky/text", {"Cookie": cookie})
        return cookie and first.getheader("Port") == second.getheader("Port")


class Esi(Load):
    covers = "filter:esi body-filter:esi body-filter:template_buffer"

    def configure(self, config):
        self.peers.bodies["page"] = b'<p><esi:include src="/text"/></p>'
        self.route(config, esi={"types": ["text/html"]})

    def step(self):
        return request("/esi/page").body == b"<p>" + TEXT + b"</p>"


class ReplacedText(Load):
    covers = "filter:replace body-filter:replace"
    is_new = True

    def configure(self, config):
        self.peers.bodies["old"] = b"<old>" + TEXT + b"<old>"
        self.route(config, **{"replace-text": {"strings": [{"find": "<old>", "with": "{scheme}"}],
                                               "types": ["*"]}})

    def step(self):
        return request(f"/{self.name}/old").body == b"http" + TEXT + b"http"


class Bandwidth(Load):
    covers = "body-filter:buffer"
    removal = WORKS  # a busy machine can be as slow as the limit

    def configure(self, config):
        self.route(config, bandwidth={"rate": "64KiB"}, buffering={"response": "on"})

    def step(self):
        began = time.monotonic()
        assert request("/bandwidth/text").body == TEXT
        return time.monotonic() - began > 0.2 or not self.is_enabled


class Ranges(Load):
    covers = "body-filter:multipart"

    def configure(self, config):
        root = pathlib.Path(self.scene.lab.path("www"))
        if not root.exists():
            (root / "ranges").mkdir(parents=True)
            (root / "ranges/text").write_bytes(TEXT)
        self.route(config, files={"root": str(root)})

    def step(self):
        response = request("/ranges/text", {"Range": "bytes=0-3,20010-20015"})
        return response.status == 206 and b"\n0123\r" in response.body and (
            b"\nabcdef\r" in response.body)


class Firewall(Load):
    """One rule stands for the Core Rule Set, which takes seconds to load."""
    covers = "filter:waf filter-service:waf"

    def configure(self, config):
        rules = pathlib.Path(self.scene.lab.path("rules"))
        rules.write_text('SecRule ARGS "@rx ^ba+d$" "id:7,phase:2,deny"\n', encoding="ascii")
        self.route(config, waf="on")
        if self.is_enabled:
            config["waf"] = {"rule-set": [str(rules)]}

    def step(self):
        assert request("/firewall/?q=good").status == 200
        return request("/firewall/?q=bad").status == 403


class Tracing(Load):
    covers = "filter:tracing filter-service:tracing"

    def configure(self, config):
        if self.is_enabled:
            config["stream"]["tracing"] = {"endpoint": f"http://collector.test:{COLLECTOR}",
                                           "timeout": "1m"}

    def step(self, trace=None):
        parent = f"00-{(trace or os.urandom(16)).hex()}-b7ad6b7169203331-01"
        return forwarded(request("/", {"traceparent": parent}))["traceparent"] != parent

    def verify(self):
        if not self.peers.are_stalled:
            self.step(trace := os.urandom(16))
            wait_until(lambda: trace in self.peers.received["collector"], SECONDS, "a span")


class AccessLog(Load):
    """Each request of each load is a line in a pipe."""
    covers = "filter:access_log filter:logged_headers"
    removal = WORKS

    def configure(self, config):
        if self.is_enabled:
            config["stream"]["access-log"] = {"path": self.peers.pipe}
            if self.scene.program == os.path.join(self.scene.build, PROGRAM):  # not an older one
                config["stream"]["access-log"]["fields"] = [
                    {"name": "type", "value": "{response_header:Content-Type}"}]

    def step(self):
        return request("/").status == 200

    def verify(self):
        if not self.peers.are_stalled:
            self.peers.received["pipe"].clear()
            request(path := f"/{os.urandom(8).hex()}")
            wait_until(lambda: path.encode() in self.peers.received["pipe"], SECONDS, "a log line")


class Limits(Load):
    """The store carries the counts of one limit. Those of the other arrive only by an upgrade."""
    covers = "filter:rate_limit filter-service:rate_limit"
    keys = itertools.count()

    def configure(self, config):
        self.route(config, **{"rate-limits": ["node", "cluster"]})
        if self.is_enabled:
            config["rate-limit-store"] = {"address": f"store.test:{STORE}", "timeout": "5m"}
            add(config, "rate-limits", *({"name": scope, "scope": scope, "key": f"query:{scope}",
                                          "rate": "5/d"} for scope in ("node", "cluster")))

    def send(self, key):
        return request(f"/limits/?node={key}&cluster={next(self.keys)}")

    def prepare(self):
        self.key = next(self.keys)
        assert [self.send(self.key).status for _ in range(3)] == [200] * 3

    def step(self):
        return "r=4" in self.send(next(self.keys)).getheader("RateLimit", "")

    def verify(self):
        statuses = [self.send(self.key).status for _ in range(3)]
        assert statuses == [200, 200, 429], f"a rate limit has lost its count: {statuses}"
        self.prepare()
        if not self.peers.are_stalled:
            def exchanges():
                return self.node.call("show.rate-limits")["store"]["exchanges"]
            before = exchanges()
            wait_until(lambda: exchanges() > before, SECONDS, "an exchange with the store")


class Logins(Load):
    """The keys come from `jwks-url`. Each user has a rate limit."""
    covers = ("filter:authentication filter-service:auth filter:identity_headers "
              "filter:identity_limit")
    refetches = True
    users = itertools.count()

    def __init__(self, scene):
        super().__init__(scene)
        self.key = rsa.generate_private_key(65537, 2048)
        public = jwt.algorithms.RSAAlgorithm.to_jwk(self.key.public_key())
        self.peers.bodies["keys"] = f'{{"keys": [{public}]}}'.encode()

    def configure(self, config):
        self.route(config, **{"authentication": ["issuer"], "rate-limits": ["user"]})
        if self.is_enabled:
            add(config, "rate-limits", {"name": "user", "key": "user", "rate": "7/d"})
            add(config, "authentication", {"name": "issuer", "jwt": {
                "jwks-url": f"https://issuer.test:{SECURE_ORIGIN}/keys", "refresh": "1s",
                "ca-file": self.scene.authority.file, "audience": []}})

    def step(self):
        user = f"user{next(self.users)}"
        token = jwt.encode({"sub": user, "exp": int(time.time()) + 3600}, self.key, "RS256")
        response = request("/logins/", {"Authorization": f"Bearer {token}"})
        forged = forwarded(request("/", {"Remote-User": "forged"}))
        return (response.status == 200 and forwarded(response).get("remote-user") == user and
                "r=6" in response.getheader("RateLimit", "") and "remote-user" not in forged and
                request("/logins/").status == 401)


class Room(Load):
    """Visitors come faster than the room admits them, so each one queues behind the last."""
    covers = "filter:waiting_room filter:waiting_headers filter-service:waiting_room"
    cookie = ""

    def configure(self, config):
        self.route(config, **{"waiting-room": "sale",
                              "response-headers": [{"name": "Cache-Control", "value": "public"}]})
        if self.is_enabled:
            add(config, "waiting-rooms", {"name": "sale", "rate": "5/m", "max-wait": "7d"})

    def visit(self, cookie=""):
        """Returns the position, which is 0 for an admitted visitor, and the cookie."""
        response = request("/room/", {"Cookie": cookie})
        if response.status == 200:
            return 0, ""
        assert "public" not in response.getheader("Cache-Control"), "a waiting page can be cached"
        return (json.loads(response.body)["position"],
                response.getheader("Set-Cookie", cookie).partition(";")[0])

    def prepare(self):
        for _ in range(20):
            _, self.cookie = self.visit()

    def step(self):
        position, cookie = self.visit()
        earlier, _ = self.visit(self.cookie)
        self.cookie = cookie
        return earlier < position


LOADS = [*EFFECTS, Forwarded, Sticky, Esi, Bandwidth, Ranges, Firewall, Tracing, AccessLog, Limits,
         Logins, Room, ReplacedText]
