"""The requests of combinations.py, and what each must get."""

import collections
import contextlib
import gzip
import pathlib
import random
import re
import tempfile

import brotli

import content
import http3
import logins
from agent import Agent, Operation, Status, Wrong
from mixed_origin import body, fragments, read_all, signature, write
from protocols import Http1

HOST = "127.0.0.1"
# Names of protocols, and the argument of Agent for each.
PROTOCOLS = {"h1": None, "h1-tls": "http/1.1", "h2": "h2", "h1.0": None, "h1.0-tls": "http/1.1"}
CURRENT = ("h1", "h1-tls", "h2", "h2")
ALL = (*CURRENT, "h1.0", "h1.0-tls", "h3")
# For each kind of request: its weight, its protocols, and the sources that can serve it.
ANY, SERVERS = ("http1", "http2", "files"), ("http1", "http2")
KINDS = {"get": (8, ALL, ANY), "range": (6, CURRENT, ANY), "ranges": (2, CURRENT, ANY),
         "revalidate": (2, CURRENT, ANY), "head": (1, CURRENT, ANY), "leave": (2, CURRENT, ANY),
         "anonymous": (1, CURRENT, ANY), "upload": (3, (*CURRENT, "h3"), SERVERS),
         "cut": (1, ALL, SERVERS), "websocket": (1, CURRENT, SERVERS),
         "grpc": (1, ("h2",), ("http2",)), "reading": (1, CURRENT, ANY),
         "signed": (2, CURRENT, SERVERS), "move": (1, CURRENT, SERVERS)}
SIZES = {0: 1, 1: 1, 1500: 4, 5000: 4, 70000: 4, 300000: 5, 2500000: 0.3}
DECODERS = {"identity": bytes, "gzip": gzip.decompress, "br": brotli.decompress}

Request = collections.namedtuple("Request", "kind protocol route name encodings seed")


def choose(rng, routes):
    """gtlsclient sends no headers, so the only login over HTTP/3 is a signed URL."""
    while True:
        kind = rng.choices(list(KINDS), [weight for weight, _, _ in KINDS.values()])[0]
        protocol, route = rng.choice(KINDS[kind][1]), rng.choice(routes)
        size = rng.choices(list(SIZES), list(SIZES.values()))[0]
        if (route.source in KINDS[kind][2]
                and (route.login or kind not in ("anonymous", "reading", "move"))
                and (kind != "signed" or not (route.login or route.esi))
                and (protocol != "h3" or route.login in (None, "signed-url"))
                and (size > 1 or kind not in ("range", "ranges", "cut", "signed"))):
            suffix = ("cut" if kind == "cut" else "txt" if kind == "upload"
                      else rng.choice(("html", "html", "txt", "bin")))
            return Request(kind, protocol, route, f"{rng.randrange(4)}-{size}.{suffix}",
                           rng.choice(("identity", "gzip, br")), rng.randrange(1 << 30))


def require(condition, problem):
    if not condition:
        raise Wrong(problem)


def decode(response, data):
    return DECODERS[response.get("content-encoding", "identity")](data)


def partial_parts(response, data):
    """Returns the Content-Range and the bytes of each part of a 206."""
    if "content-range" in response:
        return [(response["content-range"], data)]
    boundary = re.fullmatch(r'multipart/byteranges; *boundary="?([^"]+)"?',
                            response["content-type"])[1].encode()
    _, *parts, last = (b"\r\n" + data).split(b"\r\n--" + boundary)
    require(last.strip() == b"--", "the last boundary is missing")
    return [(re.search(rb"(?i)content-range: (.*)\r\n", part)[1].decode(),
             part.partition(b"\r\n\r\n")[2]) for part in parts]


class Client(contextlib.ExitStack):
    """Performs one request at a time. Each kind of request has a method of its name."""

    def __init__(self, root):
        super().__init__()
        Agent.host, Agent.repeats = HOST, True  # an upgrade closes idle connections
        self.root, self.request, self.agent, self.rng, self.expected = root, None, None, None, b""
        self.agents = {name: self.enter_context(Agent(alpn)) for name, alpn in PROTOCOLS.items()}

    async def perform(self, request):
        self.request, self.rng = request, random.Random(request.seed)
        self.agent = self.agents.get(request.protocol, self.agents["h1"])
        self.expected = body(request.name, request.route.esi)
        for name in request.name, *(name for _, name in fragments(request.name)):
            if not (self.root / name).exists():
                (self.root / name).write_bytes(body(name))
        await getattr(self, request.kind)()

    def headers(self, method="GET", logs_in=True, **more):
        request, path = self.request, f"/{self.request.route.name}/{self.request.name}"
        if request.route.login and logs_in:
            path, login = logins.credentials(
                request.route.login, "user0", "POST" if method == "POST" else "GET",
                "localhost" if request.protocol == "h3" else HOST, path)
            more.update(login)
        return self.agent.headers(path, method, accept_encoding=request.encodings, **more)

    def open(self, headers, status="200", send_body=None):
        return self.agent.request(Operation(0), headers, send_body, status)

    async def fetch_http10(self, headers):
        connection = await self.agent.connect(Operation(0))
        if self.agent.protocol:  # or Python takes a reset for close_notify
            connection.socket.suppress_ragged_eofs = False
        try:
            fields = "".join(f"{name}: {value}\r\n" for name, value in headers.items()
                             if name[0] != ":")
            await connection.write(
                f"GET {headers[':path']} HTTP/1.0\r\nhost: {HOST}\r\n{fields}\r\n".encode())
            http = Http1(connection)
            response = await http.read_headers()
            return response, await read_all(http if "content-length" in response else connection)
        finally:
            self.agent.drop(connection)

    async def fetch_http3(self, headers, upload):
        for _ in range(5):  # a process that is being replaced rejects new requests
            with tempfile.TemporaryDirectory(prefix="weir-soak-") as name:
                folder = pathlib.Path(name)
                log = await http3.run_client(self.agent.address, HOST, [headers[":path"]], folder,
                                             upload, lambda: None)
                data = b"".join(path.read_bytes() for path in folder.glob(f"{self.request.name}*"))
            response = dict(re.findall(r"^http: stream 0x0 \[(\S+): (.*)\]$", log, re.M))
            if f"HTTP stream 0 closed with error code {http3.H3_NO_ERROR}" in log:
                return response, data
            if f"HTTP stream 0 closed with error code {http3.H3_REQUEST_REJECTED}" not in log:
                break
        raise ConnectionError(log[-300:])

    async def fetch(self, headers, status="200", upload=b""):
        """Returns the response headers and the decoded body."""
        async def send_body(stream):
            await write(stream, upload, "transfer-encoding" in headers)

        if self.request.protocol == "h3":
            response, data = await self.fetch_http3(headers, upload)
        elif self.request.protocol.startswith("h1.0"):
            response, data = await self.fetch_http10(headers)
        else:
            async with self.open(headers, status, None if headers[":method"] == "GET"
                                 else send_body) as (stream, response):
                if headers[":method"] == "HEAD" or response[":status"] == "304":
                    stream.left, stream.chunked = 0, False
                data = await read_all(stream)
        if response[":status"] not in status.split():
            raise Status(f"status {response[':status']}")
        return response, decode(response, data) if headers[":method"] != "HEAD" else data

    async def get(self):
        response, data = await self.fetch(self.headers())
        require(data == self.expected, f"wrong bytes, {len(data)} of {len(self.expected)}")
        return response

    async def check_ranges(self, ranges):
        """Only a file that is served as it is must get 206."""
        route, size = self.request.route, len(self.expected)
        is_exact = route.source == "files" and not (route.esi and fragments(self.request.name))
        text = ",".join(f"{first}-{'' if last == size - 1 else last}" for first, last in ranges)
        response, data = await self.fetch(self.headers(range=f"bytes={text}"),
                                          "206" if is_exact else "200 206")
        if response[":status"] == "200":
            require(data == self.expected, f"wrong bytes for {text}")
            return
        require(partial_parts(response, data) == [
            (f"bytes {first}-{last}/{size}", self.expected[first:last + 1])
            for first, last in ranges], f"wrong parts for {text}")

    async def range(self):
        _, size = content.parse(self.request.name)
        first = self.rng.choice((0, self.rng.randrange(size)))
        await self.check_ranges([(first, self.rng.choice((len(self.expected) - 1,
                                                          self.rng.randrange(first, size))))])

    async def ranges(self):
        """They are too far apart to be merged."""
        third = content.parse(self.request.name)[1] // 3
        await self.check_ranges([tuple(sorted(self.rng.sample(range(start, start + third), 2)))
                                 for start in (0, 2 * third)])

    async def revalidate(self):
        if etag := (await self.get()).get("etag"):
            response, data = await self.fetch(self.headers(if_none_match=etag), "200 304")
            require(data == (self.expected if response[":status"] == "200" else b""), "wrong bytes")
            await self.fetch(self.headers("HEAD", if_match=etag, content_length=0))

    async def head(self):
        response, data = await self.fetch(self.headers("HEAD", content_length=0))
        size = len(self.expected)
        require(not data, "HEAD got a body")
        require("content-encoding" in response or int(response.get("content-length", size)) == size,
                "HEAD got a wrong length")

    async def leave(self):
        async with self.open(self.headers()) as (stream, response):
            data = await stream.read()
            require("content-encoding" in response or self.expected.startswith(data), "wrong bytes")

    async def anonymous(self):
        await self.fetch(self.headers(logs_in=False), "401 403")

    async def reading(self):
        headers, route = self.headers(logs_in=False), self.request.route.name
        start = self.rng.choice((f"//{route}", f"/{route.upper()}", f"/{route};a=1"))
        await self.fetch({**headers, ":path": f"{start}/{self.request.name}"}, "401 403")

    async def signed(self):
        """The server refuses a request whose conditions, range or codings have changed."""
        first = self.rng.choice((0, self.rng.randrange(len(self.expected))))
        headers = self.headers(**({"range": f"bytes={first}-"} if first else {}))
        response, data = await self.fetch({**headers, "authorization": signature(headers)},
                                          "200 206")
        require(data == self.expected[first if response[":status"] == "206" else 0:], "wrong bytes")
        require("content-encoding" not in response, "a signed request got a compressed body")

    async def move(self):
        target = self.headers(logs_in=False)[":path"]
        await self.fetch(self.agent.headers("/r0/0-0.txt", "MOVE", destination=target,
                                            content_length=0), "401 403")

    async def upload(self):
        data = self.expected or b"-"
        framing = self.rng.choice(({"content_length": len(data)}, {}))
        if not framing and self.request.protocol != "h2":
            framing = {"transfer_encoding": "chunked"}
        _, echoed = await self.fetch(self.headers("POST", **framing), upload=data)
        require(echoed == data, "wrong bytes")

    async def cut(self):
        """The transport must show the cut, so a truncated gzip stream does not count."""
        try:
            response, _ = await self.fetch(self.headers(), "200 502")
        except OSError:
            return
        require(response[":status"] == "502", "half of a response looked complete")

    async def converse(self, stream):
        """Each message must come back before the next one is sent."""
        for _ in range(3):
            size = self.rng.choice((1, 3000, 40000))
            message = b"\0" + size.to_bytes(4, "big") + content.part(self.request.seed, 0, size)
            await stream.write(message)
            echoed = b""
            while len(echoed) < len(message) and (data := await stream.read()):
                echoed += data
            require(echoed == message, "wrong bytes")

    async def websocket(self):
        if self.request.protocol == "h2":
            headers = {":protocol": "websocket", **self.headers("CONNECT")}
        else:
            headers = self.headers(connection="upgrade", upgrade="websocket",
                                   sec_websocket_key="A" * 22 + "==")
        async with self.open({**headers, "sec-websocket-version": 13},
                             "200" if ":protocol" in headers else "101") as (stream, _):
            await self.converse(stream)

    async def grpc(self):
        headers = self.headers("POST", content_type="application/grpc", te="trailers")
        async with self.open(headers) as (stream, _):
            await self.converse(stream)
            await stream.write(b"", end=True)
            require(not await stream.read() and stream.trailers.get("grpc-status") == "0",
                    f"the call ended with {stream.trailers}")
