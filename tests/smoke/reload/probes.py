"""What clients and an operator can observe. Each round has its own client address and URLs, so that
it is new work for rate limits and the cache."""

import base64
import contextlib
import functools
import hashlib
import json
import pathlib
import re
import select
import socket
import ssl
import struct
import time

import jwt

from lab import PATIENCE, wait_until

SECONDS = 10 * PATIENCE
COMMON = {"Host": "alpha", "Alpha": "alpha", "Origin": "https://alpha", "X-Real-IP": "192.0.2.9",
          "X-Forwarded-For": "192.0.2.7, 127.0.0.9", "Connection": "close"}
REQUESTS = [
    ("GET /alpha/page.alpha", {"Accept-Encoding": "gzip, br, zstd"}),
    ("GET /alpha/object", {}),
    ("GET /alpha/object", {"Cache-Control": "no-cache"}),
    ("GET /alpha/missing", {"Alpha": "bad-alpha", "Under_Score": "1", "Padding": "x" * 2000}),
    ("POST /alpha/%61;%2f", {"Origin": "https://other", "Content-Type": "text/html"}),
    ("OPTIONS /alpha/", {"Access-Control-Request-Method": "GET",
                         "Access-Control-Request-Headers": "alpha"})]
MORE = {  # for the keys that match
    r"\.files\.": [(f"GET /alpha/{name}", {}) for name in ("", ".hidden")],
    r"\.cache\.": [("GET /alpha/object", {"Alpha": "other", "Cookie": "alpha=other"}),
                   ("GET /alpha/object?alpha=other&", {}), ("HEAD /alpha/head/object", {}),
                   ("GET /alpha/if/object", {"If-None-Match": '"1"'}), ("PURGE /alpha/object", {}),
                   ("GET /alpha/user/object", {"Authorization": "alpha"}),
                   *[("GET /alpha/plain", {}), ("GET /alpha/missing", {})] * 2],
    r"waf\.": [("GET /alpha/?alpha=bad-alpha&", {}), ("GET /", {"Cookie": "alpha=bad-alpha"})],
    r"^x-|seed|\.(servers|members|discover|balancer|hash-|table-size|affinity)":
        [(f"GET /alpha/{n}", {"Alpha": n}) for n in range(6)]}
# What differs between two requests that are treated alike.
VOLATILE = re.compile(
    r"(?im)^(date|age|expires|last-modified|content-length|retry-after|.*request.id|traceparent"
    r"|.*remote_port|ratelimit-reset|.*authorization):.*\n|(?<=;t=)\d+|(?<=round=r)\d"
    r"|(?<=127\.\d\.)\d+\.\d+|(?<=ETag: .)[0-9a-f.]{12,}|(?<=timeout-ms: )\d+"
    r"|[\w.-]{40,}|[0-9a-f-]{32,}")
# If B is a short timeout, the only probe is a request that nothing else can end.
STALLED = {r"^(backends|routes)\.timeout|per-try": "GET /?hold=NAME HTTP/1.1\r\nHost: a\r\n\r\n",
           "limits.header-timeout": "GET / HTTP/1.1\r\n",
           "limits.body-timeout": "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n",
           "limits.idle-timeout": "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n"}
SHOWS = {"listeners": "", "routes": "", "backends": "", "servers": "", "certificates": "^acme",
         "rate-limits": "^rate-limit-store", "waiting-rooms": "", "logins": "", "waf": "^waf",
         "forwarding": "", "delays": "", "status": "^node", "vrrp": "^vrrp", "bgp": "^bgp",
         "flow-sync": "^flow-sync", "ports": "^ports", "locals": "^ports", "vips": "", "pools": "",
         "balance": "", "access": "", "syn-proxy": ""}  # and the keys of the node that they show
SETTINGS = re.compile(r"(port|weight|priority|burst|servers|usable|share_percent|limit|rate"
                      r"|router_id|max_\w+|\w+_max|threshold|rules)$")  # among the numbers
HISTORY = re.compile(r"config$|refusals|offloads|mac$|.*error|why|last_.*(?<!port)$|.*_us$|since_s"
                     r"|top_|fetching|role$|warnings")


@functools.cache
def tls_context(folder, protocol):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(f"{folder}/alpha/both.pem")
    context.set_alpn_protocols([protocol, "http/1.1"])
    if protocol == "h2":
        context.maximum_version = ssl.TLSVersion.TLSv1_2
    return context


class Client:
    """Sends the requests of one case in one round."""

    def __init__(self, rig, case, side, number):
        self.rig, self.case, self.config, self.round = rig, case, case.sides[side], number
        self.front = self.config["vips" if case.is_packet else "listeners"][0]
        self.stalled = side and next((text.replace("NAME", case.name) for pattern, text in
                                      STALLED.items() if re.search(pattern, case.path)), None)
        # The servers take neither UDP, nor packets for the VIP's own address, nor PostgreSQL.
        self.is_served = not self.stalled and not re.search(
            r'"forward": "(direct|gue)"|"protocol": "(postgres|udp)"', json.dumps(self.config))
        self.headers = {**COMMON, "Cookie": f"alpha=alpha; round=r{number}"}
        if "cache." in case.path:  # a purge must not reach the objects of other cases
            self.headers["Host"] = case.name
        for method in self.config.get("authentication", ()):
            claims = {"sub": "alpha", "alpha": "alpha", "iss": "alpha", "aud": "alpha",
                      "scope": "alpha", "roles": ["alpha"], "exp": int(time.time()) + 3600}
            token = jwt.encode(claims, rig.secret) if "jwt" in method else "alpha"
            self.headers["Authorization"] = "Basic " + base64.b64encode(
                b"alpha:alpha").decode() if "basic" in method else f"Bearer {token}"

    def connect(self, source_port):
        if self.case.is_packet:
            return self.connect_to_vip(source_port)
        host, _, port = self.front["address"].partition(":")
        if port:
            source = self.case.client(self.round), 0
            return socket.create_connection((host, port), SECONDS, source)
        client = socket.socket(socket.AF_UNIX)
        client.connect(host)
        return client

    def connect_to_vip(self, source_port):
        """A refusal is silent, so the client watches the drops. They are counted for the whole
        node, so only one client connects at a time."""
        with self.rig.network.client.entered():
            client = socket.socket()
        client.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.bind(("", 1024 + 32 * self.case.number + source_port))
        client.setblocking(False)
        with self.rig.connecting:
            before, deadline = self.rig.refusals(), time.monotonic() + SECONDS
            client.connect_ex((self.front["address"], int(self.front["port"])))
            while not select.select([], [client], [], 0.02)[1]:
                if self.rig.refusals() != before or time.monotonic() > deadline:
                    client.close()
                    raise ConnectionError if time.monotonic() < deadline else TimeoutError
        client.settimeout(SECONDS)
        return client

    def send(self, line, headers=(), source_port=0, protocol="http/1.1", seconds=SECONDS):
        """Returns the response. With "h2", it ends after the handshake."""
        body, notes = "body" * line.startswith("POST"), ""
        fields = {**self.headers, **dict(headers), **({"Content-Length": 4} if body else {})}
        head = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
        query = f"{'' if '?' in line else '?alpha=alpha&'}case={self.case.name}&round=r{self.round}"
        try:
            with contextlib.ExitStack() as stack:
                client = stack.enter_context(self.connect(source_port))
                client.settimeout(seconds)
                if self.front.get("tls", {"enabled": "off"}).get("enabled") != "off":
                    client = stack.enter_context(tls_context(self.rig.folder, protocol).wrap_socket(
                        client, server_hostname="alpha"))
                    notes = (f"{client.cipher()} {client.selected_alpn_protocol()} "
                             f"{hashlib.sha1(client.getpeercert(True)).hexdigest()[:8]}\n")
                    if protocol == "h2":
                        return notes
                client.sendall(f"{line}{query} HTTP/1.1\r\n{head}\r\n{body}".encode())
                data = b"".join(iter(lambda: client.recv(65536), b""))
        except (ConnectionError, ssl.SSLError):
            data, notes = b"", ""
        except TimeoutError:
            self.rig.faults.append(f"{self.case.path}: no response to {line} in round {self.round}")
            return "no response"
        head, _, body = data.partition(b"\r\n\r\n")
        if b"chunked" in head:
            body = re.sub(rb"(^|\r\n)[0-9a-f]+\r\n", b"", body)
        if b"ncoding: " in head.replace(b"ncoding: chunked", b""):
            body = b""  # it has volatile parts
        return (head + b"\n\n" + body).decode("latin-1") + notes if data else "closed"

    def stall(self):
        with self.connect(0) as client, contextlib.suppress(TimeoutError):
            client.sendall(self.stalled.encode())
            if "hold" in self.stalled:
                return client.recv(12)
            with contextlib.suppress(ConnectionError):
                while client.recv(65536):
                    pass
            return "closed"
        self.rig.faults.append(f"{self.case.path}: the timeout does not expire")
        return None

    def greet_log(self):
        with contextlib.suppress(ssl.SSLError, ConnectionError), tls_context(
                self.rig.folder, "http/1.1").wrap_socket(
                    socket.create_connection(("127.0.0.1", 9092), SECONDS)) as client:
            client.sendall(struct.pack("!ihhih", 10, 18, 0, 1, 0))  # ApiVersions
            return f"{client.cipher()} {len(client.getpeercert(True))} {bool(client.recv(1))}"
        return "closed"

    def probe(self):
        if self.stalled:
            return [self.stall()]
        if not self.is_served:
            return []
        more = [each for pattern, requests in MORE.items() if re.search(pattern, self.case.path)
                for each in requests]
        requests = more or REQUESTS[:1] if self.case.is_packet else REQUESTS + more
        path = self.config.get("stream", {}).get("access-log", {}).get("path")
        skipped = path and len((log := pathlib.Path(path)).read_text())
        seen = [self.send(*request, index) for index, request in enumerate(requests)]
        if "tls" in self.front:
            seen.append(self.send("GET /", protocol="h2"))
        if self.case.path.startswith("log.tls"):
            seen.append(self.greet_log())
        if path:
            line = wait_until(lambda: re.search(r".*/alpha/missing.*", log.read_text()[skipped:]),
                              10, "a line in the access log")
            seen.append(re.sub(r"[\d.]+", "", VOLATILE.sub("", line[0])))
        return [re.sub(r"(?<=ttl=)-?\d+", lambda ttl: str(round(int(ttl[0]) / 600)),
                       VOLATILE.sub("", text)) for text in seen]


def settings(value, name=""):
    """Removes from the result of a `show` command what depends on the past."""
    if isinstance(value, dict):
        return {key: settings(each, key) for key, each in value.items() if not HISTORY.match(key)}
    if isinstance(value, list):
        return sorted((settings(each, name) for each in value), key=str)
    return value if isinstance(value, (str, bool)) or SETTINGS.match(name) else None


def rows(call):
    """Yields the name of each `show` command with each row of its tables, and with the rest."""
    for command in SHOWS:
        with contextlib.suppress(KeyError):  # the node does not have that part
            for key, value in call(f"show.{command}").items():
                # The WAF lists the rules that have matched. A warning may appear with time.
                if (command, key) == ("waf", "rules") or HISTORY.match(key):
                    continue
                is_table = isinstance(value, list)
                yield from ((command, {key: row}) for row in (value if is_table else [value]))
