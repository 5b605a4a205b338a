"""The servers behind a proxy under test. They record each request, and tell HTTP/1, HTTP/2,
FastCGI, uWSGI, TLS and the PROXY protocol apart by the first bytes.

They listen on PORTS of every address, so several servers with one port count as the same.
The last segment of the path selects the response: a status such as `404`, or else 200. `302`
redirects to the server's own address, and an extension sets Content-Type. All but `.txt` get a
cookie. The parameter `accel=PATH` sets X-Accel-Redirect. The server on AUTH accepts only
requests with `X-Pass`.
A request whose path starts with /health is a health check, and is not recorded."""

import contextlib
import mimetypes
import re
import socket
import struct
import threading

import hpack

PORTS, AUTH, CLOSED = (9001, 9002, 9003), 9004, 9009
PROXY_V2 = b"\r\n\r\n\0\r\nQUIT\n"
TYPES = mimetypes.MimeTypes().types_map[True]


def join(pairs):
    """Returns headers by their names in lower case. Line breaks separate repeated ones."""
    headers = {}
    for name, value in pairs:
        name = name.lower()
        headers[name] = f"{headers[name]}\n{value}" if name in headers else value
    return headers


def read_head(stream):
    lines = [line.decode("latin-1").rstrip("\r\n") for line in iter(
        lambda: stream.readline() or b"\r\n", b"\r\n")]
    pairs = (line.partition(":") for line in lines[1:])
    return lines[0], join((name, value.strip(" \t")) for name, _, value in pairs)


def read_chunks(stream):
    body = b""
    while size := int(stream.readline().strip() or b"0", 16):
        body += stream.read(size + 2)[:-2]
    return body


def take(connection, size):
    return connection.recv(size, socket.MSG_WAITALL)


def read_proxy_header(connection):
    """Returns the client that a PROXY header names, or None."""
    start = connection.recv(6, socket.MSG_PEEK | socket.MSG_WAITALL)
    if start == b"PROXY ":
        return b"".join(iter(lambda: take(connection, 1) or b"\n", b"\n")).split()[2].decode()
    if start == PROXY_V2[:6]:
        return socket.inet_ntoa(take(connection, int.from_bytes(take(connection, 16)[14:],
                                                                "big"))[:4])
    return None


def serve_http(stream, respond):
    line, headers = read_head(stream)
    method, _, rest = line.partition(" ")
    body = read_chunks(stream) if headers.pop("transfer-encoding", None) else \
        stream.read(int(headers.get("content-length", 0)))
    status, fields, content = respond("http", method, rest.rpartition(" ")[0], headers, body)
    return head(f"HTTP/1.1 {status} Status", [*fields, ("Connection", "close")]) + content


def head(line, fields):
    return "\r\n".join([line, *(f"{name}: {value}" for name, value in fields), "", ""]).encode()


def respond_to_variables(protocol, variables, body, respond):
    return respond(protocol, variables.pop("request_method", ""), variables.pop("request_uri", ""),
                   variables, body)


def serve_uwsgi(stream, respond):
    block, texts = stream.read(struct.unpack("<xHx", stream.read(4))[0]), []
    while block:
        size = 2 + int.from_bytes(block[:2], "little")
        texts.append(block[2:size].decode("latin-1"))
        block = block[size:]
    variables = {name.lower(): value for name, value in zip(texts[::2], texts[1::2])}
    body = stream.read(int(variables.get("content_length") or 0))
    status, fields, content = respond_to_variables("uwsgi", variables, body, respond)
    return head(f"HTTP/1.1 {status} Status", fields) + content


def serve_fastcgi(stream, respond):
    params, stdin, stdout, end = 4, 5, 6, 3
    parts, kind, size, variables = {params: b"", stdin: b""}, 0, 0, {}
    while kind != stdin or size:
        kind, number, size, padding = struct.unpack(">xBHHBx", stream.read(8))
        parts[kind] = parts.get(kind, b"") + stream.read(size + padding)[:size]
    block = parts[params]
    while block:
        sizes = []
        for _ in range(2):
            width = 4 if block[0] & 0x80 else 1
            sizes.append(int.from_bytes(block[:width], "big") & 0x7fffffff)
            block = block[width:]
        text, block = block[:sum(sizes)].decode("latin-1"), block[sum(sizes):]
        variables[text[:sizes[0]].lower()] = text[sizes[0]:]
    status, fields, content = respond_to_variables("fastcgi", variables, parts[stdin], respond)
    records = (stdout, head(f"Status: {status}", fields) + content), (stdout, b""), (end, bytes(8))
    return b"".join(struct.pack(">BBHHxx", 1, kind, number, len(data)) + data
                    for kind, data in records)


def serve_http2(stream, respond):
    def frame(kind, flags, number, data=b""):
        return len(data).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, number) + data

    data, headers, settings, end_stream, end_headers = 0, 1, 4, 1, 4
    stream.read(24)
    stream.write(frame(settings, 0, 0) + frame(settings, 1, 0))
    decoder, encoder = hpack.Decoder(), hpack.Encoder()
    while True:  # until the proxy closes the connection
        stream.flush()
        parts, kind, flags = {data: b"", headers: b""}, None, 0
        while kind not in parts or not flags & end_stream:
            high, low, kind, flags, number = struct.unpack(">BHBBI", stream.read(9))
            payload = stream.read(high << 16 | low)
            if kind in parts:
                parts[kind] += payload
        seen = join(decoder.decode(parts[headers]))
        seen["host"] = seen.pop(":authority", seen.get("host"))
        status, fields, content = respond("http2", seen.pop(":method"), seen.pop(":path"), seen,
                                          parts[data])
        block = encoder.encode([(":status", str(status)), *((n.lower(), v) for n, v in fields)])
        stream.write(frame(headers, end_headers | (0 if content else end_stream), number, block) +
                     (frame(data, end_stream, number, content) if content else b""))


class Origins:
    """Create it inside the namespace. `records` gets a dictionary for each request."""

    def __init__(self, tls):
        self.tls, self.records = tls, []
        self.sockets = [socket.create_server(("", port)) for port in (*PORTS, AUTH)]
        for each in self.sockets:
            threading.Thread(target=self.accept, args=(each,), daemon=True).start()

    def close(self):
        for each in self.sockets:
            each.shutdown(socket.SHUT_RDWR)
            each.close()

    def accept(self, listener):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=listener.accept()[:1], daemon=True).start()

    def serve(self, connection):
        # A proxy may close a connection at any point.
        with contextlib.suppress(OSError, IndexError, ValueError, struct.error), \
                contextlib.ExitStack() as stack:
            stack.enter_context(connection).setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            record = {"port": connection.getsockname()[1], "client": read_proxy_header(connection),
                      "tls": connection.recv(1, socket.MSG_PEEK) == b"\x16"}
            if record["tls"]:
                connection = stack.enter_context(self.tls.wrap_socket(connection, server_side=True))
            stream = stack.enter_context(connection.makefile("rwb"))
            start = stream.peek(3)[:3]
            serve = serve_http2 if start == b"PRI" else serve_fastcgi if start[:2] == b"\1\1" \
                else serve_http if start.isalpha() else serve_uwsgi
            stream.write(serve(stream, lambda *request: self.respond(record, *request)))
            stream.flush()

    def respond(self, record, protocol, method, target, headers, body):
        port, (path, _, query) = record["port"], target.partition("?")
        if not path.startswith("/health"):
            self.records.append({**record, "protocol": protocol, "method": method,
                                 "target": target, "headers": headers, "body": body})
        last = re.split("/|%2[Ff]", path)[-1]  # nginx can decode a slash that Weir keeps encoded
        status = int(last) if re.fullmatch("[2-5]0[0-4]", last) else 200
        fields = [("Content-Type", TYPES.get(f".{last.rpartition('.')[2]}", "text/html")),
                  ("Server", "origin"), ("X-Origin", str(port)), ("X-Powered-By", "origin"),
                  ("Set-Cookie", "id=1; Path=/app; Domain=origin.test")]
        if last.endswith(".txt"):  # a cache may store it
            fields.pop()
        if port == AUTH:
            status = 200 if "x-pass" in headers else 401
            fields = [("X-User", "ann")]
        if status == 302:
            fields.append(("Location", f"http://127.0.0.1:{port}/app/next"))
        if query.startswith("accel="):
            fields.append(("X-Accel-Redirect", query[6:]))
        content = b"" if status in (204, 304) else f"own page of {port} ".encode() * 8
        return status, [*fields, ("Content-Length", str(len(content)))], \
            b"" if method == "HEAD" else content
