"""origin.py NAME ADDRESS: a server with HTTP/1.1, HTTP/2, TCP and HTTPS, on the ports from PORT.

A path ends in the name of an object (content.py), and may have `/wait/SECONDS/` before it. The body
and the cookie of a request must be the object of the same seed. A response under /feed/ stays open
after its last byte. gRPC calls, WebSockets and TCP connections are echoed."""

import argparse
import asyncio
import contextlib
import functools
import re
import socket
import ssl
import time

import content
from connection import READ, Connection, spawn
from protocols import Http1, Http2

PORT = 9001

parser = argparse.ArgumentParser()
parser.add_argument("name")
parser.add_argument("address")
parser.add_argument("--tls", nargs=2, metavar=("CHAIN", "KEY"), help="also serve HTTPS")
parser.add_argument("--large-buffers", action="store_true", help="let the kernel size them")
ARGUMENTS = parser.parse_args()
NAME = ARGUMENTS.name


@functools.cache
def tls_context():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*ARGUMENTS.tls)
    return context


async def echo(stream):
    while data := await stream.read():
        await stream.write(data)


async def send_template(http, path, seed, size):
    """The page has 100 bytes of its own, and includes the rest of the object in fragments.
    Every other fragment is cacheable."""
    name, step = path.rpartition("/")[2], min(size // 5, 100000)
    fragment = re.search(r"/from/(\d+)/", path)
    offset = int(fragment[1]) if fragment else 0
    body = content.part(seed, offset, min(step, size - offset) if fragment else 100)
    if not fragment:
        body += "".join(f'<esi:include src="from/{start}/{name}"/><esi:remove>-</esi:remove>'
                        for start in range(100, size, step)).encode()
    await http.send_headers({
        ":status": 200, "x-server": NAME, "content-length": len(body),
        "content-type": content.TYPES[name[-3:]], "surrogate-control": 'content="ESI/1.0"',
        "cache-control": "no-store" if offset // step % 2 else "max-age=3600"})
    await http.write(body)


async def send_video(http, request, seed, size):
    """Supports ranges. The ETag is the seed of the content, and changes with time."""
    seed += int(time.monotonic() / content.VERSION_SECONDS)
    headers = {":status": 200, "x-server": NAME, "etag": f'"{seed}"', "accept-ranges": "bytes",
               "content-type": "video/mp4", "cache-control": "max-age=5"}
    first, end = 0, size
    if request.get("if-none-match") == headers["etag"]:
        headers[":status"], end = 304, 0
    elif "range" in request and request.get("if-range", headers["etag"]) == headers["etag"]:
        start, last = request["range"].removeprefix("bytes=").split("-")
        first, end = int(start), min(int(last or size) + 1, size)
        headers.update({":status": 206, "content-range": f"bytes {first}-{end - 1}/{size}"})
    await http.send_headers({**headers, "content-length": end - first})
    for offset in range(first, end, content.CHUNK):
        await http.write(content.part(seed, offset, min(content.CHUNK, end - offset)))


async def send_feed(stream, seed, size):
    """Only for HTTP/2."""
    await stream.send_headers({":status": 200, "x-server": NAME, "x-accel-buffering": "no"})
    for chunk in content.chunks(seed, size):
        await stream.write(chunk)
    await stream.next()  # until the stream is reset


async def respond(http, request):
    path = request[":path"].partition("?")[0]
    name = path.rpartition("/")[2]
    seed, size = content.parse(name)
    cookie = request.get("cookie", "id=")[3:].encode()
    intact, received = cookie == content.part(seed, 0, int(request.get("x-cookie-size", 0))), 0
    while data := await http.read():
        intact &= data == content.part(seed, received, len(data))
        received += len(data)
    if wait := re.search(r"/wait/([\d.]+)/", path):
        await asyncio.sleep(float(wait[1]))
    if path.startswith("/assembled/"):
        await send_template(http, path, seed, size)
        return
    if path.startswith("/accel/"):
        await http.send_headers({":status": 200, "x-accel-redirect": f"/internal/{name}",
                                 "content-length": 0})
        return
    if path.startswith("/video/"):
        await send_video(http, request, seed, size)
        return
    if path.startswith("/feed/"):
        await send_feed(http, seed, size)
        return
    await http.send_headers({
        ":status": 200, "x-server": NAME, "x-received": received if intact else "wrong",
        # As an application it reports the user, and as an authentication server it names one.
        "x-user": request.get("remote-user", "-"), "remote-user": request.get("x-session", "-"),
        "x-stamp": time.monotonic(), "content-length": size,
        **({"set-cookie": "seen=1; Path=/moved/"} if path.startswith("/moved/") else {}),
        "content-type": content.TYPES[name[-3:]],
        "cache-control": "max-age=3600" if path.startswith("/cached/") else "no-store"})
    for chunk in content.chunks(seed, size):
        await http.write(chunk)


async def serve_http(connection):
    http = Http1(connection)
    while True:
        request = await http.read_headers()
        if "upgrade" in request:
            await http.send_headers({":status": 101, "x-server": NAME, "connection": "upgrade",
                                     "upgrade": "websocket"})
            return await echo(connection)
        await respond(http, request)
        if not http.reusable:
            return None


async def serve_stream(stream):
    with contextlib.suppress(OSError), contextlib.closing(stream):
        request = await stream.read_headers()
        if request.get("content-type") != "application/grpc":
            await respond(stream, request)
            await stream.write(b"", end=True)
            return
        await stream.send_headers({":status": 200, "content-type": "application/grpc",
                                   "x-server": NAME})
        await echo(stream)
        await stream.send_headers({"grpc-status": 0}, end=True)


async def serve_http2(connection):
    await Http2(connection, 1 << 18, serve_stream).reader


async def serve_https(connection):
    connection.socket = tls_context().wrap_socket(connection.socket, server_side=True,
                                                  do_handshake_on_connect=False)
    await connection.call(READ, connection.socket.do_handshake)
    await serve_http(connection)


async def serve_tcp(connection):
    await connection.write(f"{NAME}\n".encode())
    await echo(connection)


async def session(serve, connection):
    with contextlib.suppress(OSError), contextlib.closing(connection):
        await serve(connection)


async def accept(serve, listener):
    while True:
        sock, _ = await listener.call(READ, listener.socket.accept)
        spawn(session(serve, Connection(sock)))


async def main():
    listeners = {}
    services = [serve_http, serve_http2, serve_tcp, *([serve_https] if ARGUMENTS.tls else [])]
    for port, serve in enumerate(services, PORT):
        sock = socket.create_server((ARGUMENTS.address, port), backlog=8192)
        if not ARGUMENTS.large_buffers:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 16)
        listeners[serve] = Connection(sock)
    print("ready", flush=True)
    await asyncio.gather(*(accept(*pair) for pair in listeners.items()))


asyncio.run(main())
