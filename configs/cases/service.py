"""The HTTP server of the cases' applications: one function from a request to a response."""

import json
import sys
import traceback
from collections.abc import Callable
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl


@dataclass
class Request:
    method: str
    path: list[str]  # /a/b is ["a", "b"]
    query: dict[str, str]
    headers: Message
    body: bytes


@dataclass
class Response:
    status: int
    body: object = b""  # anything but bytes is sent as JSON
    headers: dict[str, str] = field(default_factory=dict)


def serve(address: str, handle: Callable[[Request], Response]) -> None:
    """Prints `ready`, and serves each connection in a thread. A ValueError becomes a 400."""
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True
        wbufsize = 1 << 16

        def read(self, size: int) -> bytes:
            if size < 0 or len(data := self.rfile.read(size)) < size:
                raise ValueError("the body is incomplete")
            return data

        def read_body(self) -> bytes:
            if "Transfer-Encoding" not in self.headers:
                return self.read(int(self.headers.get("Content-Length", 0)))
            chunks = []
            while size := int(self.rfile.readline().partition(b";")[0], 16):
                chunks.append(self.read(size + 2)[:size])
            while self.rfile.readline().strip():  # trailers
                pass
            return b"".join(chunks)

        def respond(self) -> None:
            path, _, query = self.path.partition("?")
            try:
                body = self.read_body()
                response = handle(Request(self.command, path.split("/")[1:],
                                          dict(parse_qsl(query)), self.headers, body))
            except ValueError as error:
                response = Response(400, {"error": str(error)})
            except Exception:
                sys.stderr.write(traceback.format_exc())  # one write, so threads do not mix lines
                self.close_connection = True
                return
            if not isinstance(response.body, bytes):
                response.body = json.dumps(response.body).encode()
                response.headers["Content-Type"] = "application/json"
            self.send_response_only(response.status)
            for name, value in response.headers.items():
                self.send_header(name, value)
            self.send_header("Content-Length", str(len(response.body)))
            self.end_headers()
            self.wfile.write(response.body)

        do_GET = do_POST = do_PUT = do_DELETE = respond

    class Server(ThreadingHTTPServer):
        request_queue_size = 1024

        def handle_error(self, request: Any, client_address: Any) -> None:
            if not isinstance(sys.exception(), ConnectionError):  # a client may leave at any time
                super().handle_error(request, client_address)

    host, _, port = address.rpartition(":")
    with Server((host, int(port)), Handler) as server:
        print("ready", flush=True)
        server.serve_forever()
