"""Makes requests from the paths, hosts and addresses of a configuration, and sends them."""

import contextlib
import dataclasses
import gzip
import socket
import ssl

from differential.origin import read_chunks, read_head
from lab import PATIENCE

TIMEOUT_SECONDS = 3 * PATIENCE


@dataclasses.dataclass(frozen=True)
class Port:
    number: int
    tls: bool = False
    proxy: bool = False  # connections start with a PROXY header
    address: str = "127.0.0.1"
    certificate: bool = False  # a TLS client has one from ca.pem


@dataclasses.dataclass
class Request:
    port: Port
    method: str
    target: str
    host: str
    headers: list  # of (name, value)
    client: str  # an address in 127.0.0.0/8
    announced: str  # the client in the PROXY header
    body: bytes = b""
    awkward: bool = False  # its spelling is one that Weir may refuse


@dataclasses.dataclass
class Seen:
    """What the client and the servers saw of one request."""
    status: object  # a number, "closed" or "timeout"
    headers: dict = dataclasses.field(default_factory=dict)
    body: bytes = b""
    servers: list = dataclasses.field(default_factory=list)  # the records of origin.py

    def is_built_in(self):
        """Whether the body, if any, comes from the proxy and not from the site."""
        return not self.body.startswith(b"own") and "x-origin" not in self.headers


def respell_path(rng, path, other):
    slash = rng.choice([i for i, letter in enumerate(path) if letter == "/"])
    letter = rng.randrange(len(path))
    folder = other.partition("?")[0].rstrip("/")
    up = "/.." * folder.count("/")

    def at_slash(text):
        return path[:slash] + text + path[slash + 1:]

    return rng.choice([
        "/" + path, at_slash("//"), at_slash("/./"), at_slash("/x/../"), at_slash("/x/%2e%2E/"),
        at_slash("%2F" if slash else "/%2f"), at_slash("\\" if slash else "/\\"), at_slash("/;v/"),
        folder + up + path, folder + "/" + up + path, folder + "/%2F" + up + path,
        f"{path[:letter]}%{ord(path[letter]):02x}{path[letter + 1:]}" if letter else path,
        path.upper(), path + "/", path + "/.", path + ";v=1", path + "%20", path + "%3Fa",
        path + "%0a", path + "/%2541", path + "/x.php"])


def respell(rng, request, case):
    path, mark, query = request.target.partition("?")
    kind = rng.random()
    if kind < 0.65:
        path = respell_path(rng, path, rng.choice(case.paths))
    elif kind < 0.77:
        request.host = rng.choice([request.host.upper(), request.host + ".", request.host + ":80"])
    elif kind < 0.88 and query:
        query = rng.choice([query.upper(), f"x&{query}", f"{query.partition('=')[0]}=&{query}",
                            f"%{ord(query[0]):02x}{query[1:]}", f"{query}%20", f"x;{query}"])
    else:
        request.headers = [rng.choice([(name.replace("-", "_"), value), (name.lower(), value),
                                       (name, value.upper()), (name, f"x, {value}")])
                           for name, value in request.headers]
    request.target, request.awkward = path + mark + query, True


def make_requests(rng, case):
    requests = []
    for _ in range(case.count):
        method = rng.choice(case.methods)
        target = rng.choice(case.paths)
        query = rng.choice(case.queries) if "?" not in target and rng.random() < 0.4 else ""
        headers = dict(rng.sample(case.headers, min(len(case.headers), rng.randint(0, 4))))
        request = Request(rng.choice(case.ports), method, target + "?" * bool(query) + query,
                          rng.choice(case.hosts), list(headers.items()), rng.choice(case.clients),
                          rng.choice(case.clients), b"data" * (method in ("POST", "PUT")))
        if rng.random() < case.awkward:
            respell(rng, request, case)
        requests.append(request)
    return case.requests + requests


def exchange(request, connection, tls, stack):
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    port = request.port
    if port.proxy:
        connection.sendall(
            f"PROXY TCP4 {request.announced} {port.address} 4000 {port.number}\r\n".encode())
    if port.tls:
        name = request.host.partition(":")[0].rstrip(".")
        connection = stack.enter_context(
            tls[port.certificate].wrap_socket(connection, server_hostname=name))
    fields = [("Host", request.host), *request.headers, ("Connection", "close")]
    fields += [("Content-Length", len(request.body))] * bool(request.body)
    connection.sendall("\r\n".join([f"{request.method} {request.target} HTTP/1.1",
                                    *(f"{name}: {value}" for name, value in fields), "",
                                    ""]).encode("latin-1") + request.body)
    stream = stack.enter_context(connection.makefile("rb"))
    line, headers = read_head(stream)
    seen = Seen(int(line.split()[1]), headers)
    if request.method != "HEAD" and seen.status not in (204, 304):
        seen.body = read_chunks(stream) if "transfer-encoding" in headers else \
            stream.read(int(headers.get("content-length", -1)))
    if seen.body and headers.get("content-encoding") == "gzip":
        seen.body = gzip.decompress(seen.body)
    return seen


def send(request, tls):
    """Call it inside the namespace. `tls` has a context without a certificate, and one with."""
    try:
        with contextlib.ExitStack() as stack:
            return exchange(request, stack.enter_context(socket.create_connection(
                (request.port.address, request.port.number), TIMEOUT_SECONDS,
                (request.client, 0))), tls, stack)
    except TimeoutError:
        return Seen("timeout")
    except (ConnectionError, ssl.SSLError, IndexError):
        return Seen("closed")
