"""An HTTP server in the test's own process, so that the test can read and change its state."""

import contextlib
import http.server
import socket
import socketserver
import ssl
import threading


class Handler(http.server.BaseHTTPRequestHandler):
    """A subclass defines do_GET() and the like."""
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    adds_headers = True  # Server and Date

    def handle(self):
        with contextlib.suppress(OSError):  # clients are killed, or end their checks with a reset
            super().handle()

    def log_message(self, *_):
        pass

    def respond(self, status, headers, body):
        (self.send_response if self.adds_headers else self.send_response_only)(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


class Server(socketserver.ThreadingTCPServer):
    """Serves in a namespace, from its creation until the end of its `with` block. With a
    `certificate` of Authority.issue(), it speaks TLS."""
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, namespace, address, handler, certificate=None):
        self.address_family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
        with namespace.entered():
            super().__init__(address, handler)
            self.port = self.server_address[1]
            if certificate:
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                context.load_cert_chain(certificate["chain"], certificate["key"])
                self.socket = context.wrap_socket(self.socket, server_side=True)
            threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.shutdown()
        self.server_close()
