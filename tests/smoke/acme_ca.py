"""An ACME CA in a namespace: Pebble, its DNS server, and a relay in front of Pebble through which a
test watches and changes the conversation. The calling thread must have entered the namespace."""

import base64
import collections
import contextlib
import http.client
import json
import os
import socket
import ssl

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils

from certificates import Authority
from http_server import Handler, Server
from servers import wait_for_listener
from streams import configuration

RELAY, PEBBLE, MANAGEMENT, DNS, DNS_MANAGEMENT = 14443, 14000, 15000, 8053, 8055
Request = collections.namedtuple("Request", "path payload")
Response = collections.namedtuple("Response", "status headers body")


def unbase64(text):
    return base64.urlsafe_b64decode(text + "==")


def to_base64(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def problem(status, kind, detail, headers=()):
    body = {"type": f"urn:ietf:params:acme:error:{kind}", "detail": detail}
    return Response(status, dict(headers), json.dumps(body).encode())


class Relay(Handler):
    adds_headers = False

    def do_POST(self):
        ca = self.server.ca
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        payload = unbase64(json.loads(body)["payload"]) if body else b""
        request = Request(self.path, json.loads(payload or "{}"))
        ca.requests.append(request)
        if body:
            ca.account = json.loads(unbase64(json.loads(body)["protected"])).get("kid", ca.account)

        def forward():
            response = ca.fetch(PEBBLE, self.command, self.path, body, dict(self.headers))
            response.headers.pop("Retry-After", None)  # newer Pebbles ask for seconds
            if response.status < 300:
                ca.accepted.append(request)
            return response
        rules = [rule for prefix, rule in ca.rules.copy().items() if self.path.startswith(prefix)]
        response = rules[0](request, forward) if rules else forward()
        self.close_connection = response is None
        if response:
            response.headers.pop("Transfer-Encoding", None)
            self.respond(*response)

    do_GET = do_POST


class Ca:
    """Weir reaches it at `host`, and every name resolves to `site`. It rejects a fifth of all good
    nonces, and avoids reusing authorizations.

    `rules` maps a path prefix to a function of the request and of `forward`, which returns Pebble's
    response. The function returns a Response, or None to close the connection."""

    def __init__(self, namespace, host="127.0.0.1", site="127.0.0.1", lifetime_s=86400, **more):
        os.environ["no_proxy"] = "*"
        self.site, self.rules, self.requests, self.accepted = site, {}, [], []
        self.account = None  # the URL of the last one that has signed a request
        authority = Authority(namespace.lab.path("ca"))
        files = authority.issue("ca", host, "127.0.0.1")
        self.settings = {"email": "ops@example.com", "directory": f"https://{host}:{RELAY}/dir",
                         "ca-file": authority.file}
        self.api_trust = ssl.create_default_context(cafile=authority.file)
        with open(authority.path("pebble.json"), "w", encoding="ascii") as file:
            json.dump({"pebble": {
                "listenAddress": f"127.0.0.1:{PEBBLE}", "httpPort": 80, "tlsPort": 443,
                "managementListenAddress": f"127.0.0.1:{MANAGEMENT}",
                "certificate": files["chain"], "privateKey": files["key"],
                "certificateValidityPeriod": lifetime_s,
                "profiles": {"default": {"validityPeriod": lifetime_s}}, **more}}, file)
        dns = namespace.start("dns", "pebble-challtestsrv", f"-defaultIPv4={site}", "-defaultIPv6=",
                              "-http01=", "-https01=", "-tlsalpn01=")
        pebble = namespace.start(
            "pebble", "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0",
            "PEBBLE_WFE_NONCEREJECT=20", "pebble", "-strict", "-config", file.name, "-dnsserver",
            f"127.0.0.1:{DNS}")
        for process, port in ((dns, DNS_MANAGEMENT), (pebble, PEBBLE), (pebble, MANAGEMENT)):
            wait_for_listener(namespace, process, port)
        self.root = authority.path("root.pem")
        with open(self.root, "wb") as file:
            file.write(self.fetch(MANAGEMENT, "GET", "/roots/0").body)
        self.trust = self.new_context()
        self.server = Server(namespace, (host, RELAY), Relay, files)
        self.server.ca = self

    def close(self):
        self.server.close()

    def new_context(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.root)
        return context

    def fetch(self, port, *request):
        connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=30,
                                                 context=self.api_trust)
        with contextlib.closing(connection):
            connection.request(*request)
            response = connection.getresponse()
            return Response(response.status, dict(response.headers), response.read())

    @staticmethod
    def change_dns(command, **arguments):
        connection = http.client.HTTPConnection("127.0.0.1", DNS_MANAGEMENT, timeout=30)
        with contextlib.closing(connection):
            connection.request("POST", f"/{command}", json.dumps(arguments))
            assert connection.getresponse().status == 200

    def deactivate(self, pem):
        """Asks Pebble to deactivate `account` with this key. Returns whether it has."""
        key, path = serialization.load_pem_private_key(pem, None), self.account.split("/", 3)[3]
        host = {"Host": self.account.split("/")[2]}
        nonce = self.fetch(PEBBLE, "GET", "/nonce-plz").headers["Replay-Nonce"]
        jws = {name: to_base64(json.dumps(part).encode()) for name, part in (
            ("protected", {"alg": "ES256", "kid": self.account, "url": self.account,
                           "nonce": nonce}), ("payload", {"status": "deactivated"}))}
        numbers = utils.decode_dss_signature(
            key.sign(".".join(jws.values()).encode(), ec.ECDSA(hashes.SHA256())))
        jws["signature"] = to_base64(b"".join(each.to_bytes(32, "big") for each in numbers))
        return self.fetch(PEBBLE, "POST", f"/{path}", json.dumps(jws), {
            **host, "Content-Type": "application/jose+json", "User-Agent": "test"}).status == 200

    def orders(self):
        return [request.payload for request in self.accepted if request.path == "/order-plz"]

    def connect(self, name, address=None, port=443):
        """Returns a connection to the site, whose certificate has been verified."""
        connection = http.client.HTTPConnection(name)
        connection.auto_open = False
        connection.sock = self.trust.wrap_socket(
            socket.create_connection((address or self.site, port), 30), server_hostname=name)
        return connection

    def visit(self, *where):
        """Sends a request on a new connection. Returns the certificate's serial number."""
        with contextlib.closing(self.connect(*where)) as connection:
            serial = int(connection.sock.getpeercert()["serialNumber"], 16)
            get_page(connection)
            return serial

    def trusted(self, *where):
        """Like visit(), but returns None for an untrusted certificate."""
        with contextlib.suppress(ssl.SSLCertVerificationError):
            return self.visit(*where)
        return None


def get_page(connection):
    connection.request("GET", "/")
    response = connection.getresponse()
    assert (response.status, response.read()) == (200, b"hello")


def site(acme, **orders):
    """Returns a configuration that redirects all HTTP to HTTPS. `orders` are its certificates."""
    return configuration(
        node={}, acme=acme,
        certificates=[{"name": name, "acme": order} for name, order in orders.items()],
        listeners=[{"name": "http", "address": ":80"},
                   {"name": "https", "address": ":443", "tls": {"certificates": list(orders)}}],
        routes=[{"name": "to-https", "listeners": ["http"],
                 "respond": {"status": 308, "location": "https://{host}{target}"}},
                {"name": "hello", "respond": {"status": 200, "body": "hello"}}])
