"""A name server whose answers a test scripts, and a way to make a program use it."""

import pathlib
import socket
import socketserver
import struct
import threading

from streams import HOST


def with_resolv_conf(lab, text=f"nameserver {HOST}\n"):
    """Returns the start of a command that runs the rest with this /etc/resolv.conf."""
    path = pathlib.Path(lab.path("resolv.conf"))
    path.write_text(text, encoding="ascii")
    return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"',
            str(path)]


class NameServer(socketserver.UDPServer):
    """Answers each A query with the next item of `answers`: addresses, or None for SERVFAIL.
    `count` is the number of those queries."""

    def __init__(self, test, namespace, answers):
        with namespace.entered():
            super().__init__((HOST, 53), None)
        self.answers, self.count = answers, 0
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def finish_request(self, request, client_address):
        query = request[0]
        question = query[12:query.index(0, 12) + 5]
        is_a = question[-4:-2] == b"\0\1"
        addresses = next(self.answers) if is_a else []
        records = [struct.pack(">3HIH", 0xc00c, 1, 1, 0, 4) + socket.inet_aton(address)
                   for address in addresses or []]
        header = struct.pack(">5H", 0x8182 if addresses is None else 0x8180, 1, len(records), 0, 0)
        self.socket.sendto(query[:2] + header + question + b"".join(records), client_address)
        self.count += is_a
