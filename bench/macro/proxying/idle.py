"""Client connections that make one request and then stay open."""

import socket
import ssl
import struct

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, GOAWAY = 0, 1, 3, 4, 7
END_STREAM = ACK = 1
END_HEADERS = 4
STATUS_200 = 0x88  # HPACK: entry 8 of the static table
TLS_CONNECTIONS_MAX = 2000  # their handshakes take time


def tls_context(protocol: str) -> ssl.SSLContext:
    """Returns a context that accepts the benchmark's self-signed certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    return context


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack("!BBI", kind, flags, stream) + payload


def request_http1(client: socket.socket) -> None:
    client.sendall(b"GET / HTTP/1.1\r\nHost: bench.test\r\n\r\n")
    if not client.recv(4096).startswith(b"HTTP/1.1 200"):
        raise OSError("the request is refused")


def request_http2(client: socket.socket, encrypted: bool) -> None:
    # GET, the scheme, /, and an :authority that enters the dynamic table
    block = bytes((0x82, 0x87 if encrypted else 0x86, 0x84, 0x41, 10)) + b"bench.test"
    client.sendall(PREFACE + frame(SETTINGS, 0, 0) +
                   frame(HEADERS, END_STREAM | END_HEADERS, 1, block))
    with client.makefile("rb") as frames:
        while len(header := frames.read(9)) == 9:
            kind, flags = header[3], header[4]
            payload = frames.read(int.from_bytes(header[:3], "big"))
            if kind in (RST_STREAM, GOAWAY) or (kind == HEADERS and STATUS_200 not in payload[:4]):
                break
            if kind == SETTINGS and not flags & ACK:
                client.sendall(frame(SETTINGS, ACK, 0))
            if kind in (DATA, HEADERS) and flags & END_STREAM:
                return
    raise OSError("the request is refused")


def open_all(service: str, port: int, count: int, clients: list[socket.socket]) -> None:
    """Appends the connections to `clients`, which the caller closes, also after an OSError."""
    context = tls_context("h2") if service == "https" else None
    for _ in range(min(count, TLS_CONNECTIONS_MAX) if context else count):
        clients.append(socket.create_connection(("127.0.0.1", port), 10))
        clients[-1].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context:
            clients[-1] = context.wrap_socket(clients[-1])
        if service == "http":
            request_http1(clients[-1])
        else:
            request_http2(clients[-1], context is not None)
