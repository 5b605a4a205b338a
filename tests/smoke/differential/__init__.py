"""Sends the same requests to a peer and to Weir, which listen on two loopback addresses."""

import base64
import http.client
import itertools
import ssl

from http_server import Handler, Server
from streams import HOST, StreamTest

PEER, WEIR = "127.0.0.2", "127.0.0.3"


class Origin(Handler):
    protocol_version = "HTTP/1.0"
    adds_headers = False

    def do_GET(self):
        port = self.server.port
        received = sorted((name.lower(), self.headers.get_all(name)) for name in set(self.headers)
                          if name.lower() not in ("connection", "remote-user"))
        body = f"{port} {self.command} {self.path} {received}".encode()
        self.respond(404 if self.path.endswith(("missing", f"/not-{port}")) else 200,
                     {"Server": "origin", "X-Origin": port, "Set-Cookie": "id=1"}, body)

    do_POST = do_OPTIONS = do_GET


def login(credentials):
    return {"Authorization": "Basic " + base64.b64encode(credentials.encode()).decode()}


class DifferentialTest(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        for port in (9001, 9002, 9003):
            cls.enterClassContext(Server(cls.here, (HOST, port), Origin))
        files = cls.authority.issue("site", "a.test")
        with open(cls.lab.path("site.pem"), "wb") as both:
            for path in (files["chain"], files["key"]):
                with open(path, "rb") as part:
                    both.write(part.read())
        cls.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        cls.tls.check_hostname = False
        cls.tls.load_verify_locations(cls.authority.file)

    def send(self, address, target="/", host="a.test", headers=None, method="GET", client=HOST,
             port=80):
        connection = http.client.HTTPConnection(address, port, 30, (client, 0))
        try:
            with self.here.entered():
                connection.connect()
            if port == 443:
                connection.sock = self.tls.wrap_socket(connection.sock, server_hostname=host)
            connection.request(method, target, headers={"Host": host, **(headers or {})})
            response = connection.getresponse()
            body = response.read()
        except (ConnectionError, ssl.SSLError):
            return {"status": "closed"}
        finally:
            connection.close()
        seen = {name.lower(): response.getheader(name) for name in response.headers}
        ignored = ["date", "connection", "content-length", "x-request-id"]
        if "x-origin" not in seen and not body.startswith(b"own"):  # each has its built-in pages
            body = None
            ignored += ["content-type", "retry-after", "ratelimit", "ratelimit-policy"]
            ignored += [] if "location" in seen else ["cache-control"]
        if "www-authenticate" in seen:
            seen["www-authenticate"] = seen["www-authenticate"].split(",")[0]
        return {"status": response.status, "body": body,
                **{name: value for name, value in seen.items() if name not in ignored}}

    def compare(self, **choices):
        """Sends every combination. Returns the statuses that occurred."""
        self.maxDiff = None
        statuses = set()
        for values in itertools.product(*choices.values()):
            request = dict(zip(choices, values))
            expected = self.send(PEER, **request)
            self.assertEqual(expected, self.send(WEIR, **request), request)
            statuses.add(expected["status"])
        return statuses
