"""The objects and the server of combinations.py. The server speaks HTTP/1.1 and HTTP/2 on one port.

A name is SEED-SIZE.TYPE, as in content.py. The type `html` is a template with two includes, and the
response for the type `cut` breaks off in the middle. WebSockets and gRPC calls are echoed."""

import contextlib
import re
import socket

import content
from connection import READ, Connection, spawn
from protocols import Http1, Http2

PORT = 9001
OPEN_ROUTES = 6  # r0 and the next ones serve fragments
TYPES = {**content.TYPES, "html": "text/html", "cut": "text/plain"}


def fragments(name):
    """Returns the route and the name of each object that a template includes."""
    seed, _ = content.parse(name)
    return [(f"r{(seed + index) % OPEN_ROUTES}", f"{seed % 3}-{size}.txt")
            for index, size in enumerate((40, 70000)) if name.endswith(".html")]


def body(name, assembled=False):
    own = b"".join(content.chunks(*content.parse(name)))
    parts = [body(fragment) if assembled else f'<esi:include src="/{route}/{fragment}"/>'.encode()
             for route, fragment in fragments(name)]
    return own.join(parts) if parts else own


def signature(headers):
    """Returns an Authorization that covers the headers that a cache might edit."""
    names = "accept-encoding", "if-none-match", "if-range", "range"
    values = "|".join(headers.get(name, "") for name in names).encode().hex()
    return f"AWS4-HMAC-SHA256 SignedHeaders={';'.join(names)}, Signature={values}"


async def read_all(stream):
    return b"".join([data async for data in parts_of(stream)])


async def parts_of(stream):
    while data := await stream.read():
        yield data


async def write(stream, data, chunked, end=True):
    """Sends a body. `chunked` matters only in HTTP/1.1."""
    chunked &= isinstance(stream, Http1)
    for offset in range(0, len(data), 50000):
        part = data[offset:offset + 50000]
        await stream.write(b"%x\r\n%s\r\n" % (len(part), part) if chunked else part)
    if end:
        await stream.write(b"0\r\n\r\n" if chunked else b"", end=True)


async def respond(stream, request):
    """An odd seed has no Content-Length. An upload is sent back."""
    name = request[":path"].partition("?")[0].rpartition("/")[2]
    seed, size = content.parse(name)
    upload = await read_all(stream)
    data = upload if request[":method"] == "POST" else body(name)
    headers = {":status": 200, "content-type": TYPES[name.partition(".")[2]], "etag": f'"{name}"',
               "accept-ranges": "bytes", "cache-control": f"public, max-age={seed // 2 % 2 * 600}"}
    is_cut, first = name.endswith(".cut"), 0
    if (authorization := request.get("authorization", "")).startswith("AWS4") and (
            authorization != signature(request)):
        await stream.send_headers({":status": 403, "content-length": 0}, end=True)
        return
    if request.get("if-none-match", "") == headers["etag"]:
        await stream.send_headers({**headers, ":status": 304}, end=True)
        return
    if request.get("if-match", headers["etag"]) != headers["etag"]:
        await stream.send_headers({":status": 412, "content-length": 0}, end=True)
        return
    wanted = re.fullmatch(r"bytes=(\d+)-(\d*)", request.get("range", ""))
    if wanted and int(wanted[1]) < len(data):
        first, last = int(wanted[1]), min(int(wanted[2] or len(data)), len(data) - 1)
        headers.update({":status": 206, "content-range": f"bytes {first}-{last}/{len(data)}"})
        data = data[first:last + 1]
    chunked = seed % 2 == 1 and headers[":status"] == 200
    if not chunked:
        headers["content-length"] = len(data)
    elif isinstance(stream, Http1):
        headers["transfer-encoding"] = "chunked"
    await stream.send_headers(headers, end=request[":method"] == "HEAD")
    if request[":method"] == "HEAD":
        return
    if is_cut and first + len(data) > size // 2:
        await write(stream, data[:max(0, size // 2 - first)], chunked, end=False)
        raise ConnectionAbortedError
    await write(stream, data, chunked)


async def echo(stream):
    async for data in parts_of(stream):
        await stream.write(data)


async def serve_stream(stream):
    with contextlib.suppress(OSError), contextlib.closing(stream):
        request = await stream.read_headers()
        if request.get("content-type") != "application/grpc":
            await respond(stream, request)
            return
        await stream.send_headers({":status": 200, "content-type": "application/grpc"})
        await echo(stream)
        await stream.send_headers({"grpc-status": 0}, end=True)


async def next_method(connection):
    while b" " not in connection.buffer:
        await connection.fill()
    return connection.buffer.partition(b" ")[0].decode()


async def serve(connection):
    with contextlib.suppress(OSError), contextlib.closing(connection):
        while (method := await next_method(connection)) != "PRI":
            http = Http1(connection)
            request = {**await http.read_headers(), ":method": method}
            if "upgrade" in request:
                await http.send_headers({":status": 101, "connection": "upgrade",
                                         "upgrade": "websocket"})
                await echo(connection)
                return
            await respond(http, request)
        await Http2(connection, 1 << 18, serve_stream).reader


@contextlib.contextmanager
def serving():
    async def accept():
        while True:
            spawn(serve(Connection((await listener.call(READ, listener.socket.accept))[0])))

    with contextlib.closing(Connection(socket.create_server(("127.0.0.1", PORT)))) as listener:
        task = spawn(accept())
        try:
            yield
        finally:
            task.cancel()
