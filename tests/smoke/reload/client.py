"""The HTTP client of one case in one round. Each round has its own client addresses and URLs, so
that it is new work for rate limits and the cache."""

import contextlib
import functools
import hashlib
import http.client
import json
import re
import select
import socket
import ssl
import struct
import time

from lab import PATIENCE
from reload import cases, credentials

SECONDS = 10 * PATIENCE
COMMON = {"Host": "alpha", "Alpha": "alpha", "Origin": "https://alpha", "X-Real-IP": "192.0.2.9",
          "X-Forwarded-For": "192.0.2.7, 127.0.0.9", "Connection": "close"}
CLOSED = ConnectionError, ssl.SSLError, http.client.HTTPException
REFUSALS = "access", "no-member"  # the reasons for which a VIP drops a SYN


@functools.cache
def tls_context(folder, protocol="http/1.1", certificate="both.pem", version="TLSv1_3", group=None):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.maximum_version = ssl.TLSVersion[version]
    context.set_alpn_protocols([protocol, "http/1.1"])
    if certificate:
        context.load_cert_chain(f"{folder}/alpha/{certificate}")
    if group:
        context.set_ecdh_curve(group)
    return context


def describe_tls(connection):
    if not isinstance(connection, ssl.SSLSocket):
        return ""
    return (f"{connection.cipher()} {connection.selected_alpn_protocol()} "
            f"{hashlib.sha1(connection.getpeercert(True)).hexdigest()[:8]}\n")


def wait_for_close(connection):
    with contextlib.suppress(*CLOSED):
        while connection.recv(65536):
            pass


class Client:
    def __init__(self, rig, case, side, number):
        self.rig, self.case, self.config, self.round = rig, case, case.sides[side], number
        self.value, self.began = case.values[side], int(time.time())
        self.front = self.config["vips" if case.is_packet else "listeners"][0]
        self.stalled = side and (cases.look_up("stalled", case.path) or "").replace(
            "NAME", case.name)
        # The servers take neither UDP, nor packets for the VIP's own address, nor PostgreSQL.
        self.is_served = not (self.stalled or self.front.get("protocol") in ("postgres", "udp") or
                              re.search(r'"forward": "(direct|gue)"', json.dumps(self.config)))
        self.headers = {**COMMON, "Cookie": f"alpha=alpha; round=r{number}"}
        if "cache." in case.path:  # a purge must not reach the objects of other cases
            self.headers["Host"] = case.name

    def secure(self, connection, **options):
        options = {**(cases.look_up("clients", self.case.label) or {}), **options}
        return tls_context(self.rig.folder, **options).wrap_socket(
            connection, server_hostname="alpha")

    def connect(self, source_port=0, host=None, **tls_options):
        """`host` is the last byte of the source address."""
        address, _, port = self.front["address"].partition(":")
        if self.case.is_packet:
            return self.connect_to_vip(self.front, source_port)
        if port:
            source = self.case.client(host or self.round), 0
            connection = socket.create_connection((address, port), SECONDS, source)
        else:
            connection = socket.socket(socket.AF_UNIX)
            connection.settimeout(SECONDS)
            connection.connect(address)
        if self.front.get("tls", {"enabled": "off"}).get("enabled") == "off":
            return connection
        return self.secure(connection, **tls_options)

    def outside(self, *kind):
        """Returns a socket in the clients' namespace."""
        with self.rig.network.client.entered():
            return socket.socket(socket.AF_INET, *kind)

    def connect_to_vip(self, vip, source_port):
        """A refusal is silent, so the client watches the drops. They are counted for the whole
        node, so only one client connects at a time."""
        connection = self.outside()
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.bind(("", 1024 + 32 * self.case.number + source_port))
        connection.setblocking(False)
        with self.rig.connecting:
            before, deadline = self.rig.drops(REFUSALS), time.monotonic() + SECONDS
            connection.connect_ex((vip["address"], int(vip["port"])))
            while not select.select([], [connection], [], 0.02)[1]:
                if self.rig.drops(REFUSALS) != before or time.monotonic() > deadline:
                    connection.close()
                    raise ConnectionError if time.monotonic() < deadline else TimeoutError
        connection.settimeout(SECONDS)
        return connection

    def request(self, line, headers=(), body=None):
        """A header with the value None is left out. ROUND in a value stands for the round."""
        method, target = line.split()
        body = "body" * (method == "POST") if body is None else body
        target += f"{'' if '?' in line else '?alpha=alpha&'}case={self.case.name}"
        target, login = credentials.add(self, method, f"{target}&round=r{self.round}", body)
        fields = {**self.headers, **login, "Content-Length": len(body) or None, **dict(headers)}
        head = "".join(f"{name}: {value}\r\n" for name, value in fields.items()
                       if value is not None).replace("ROUND", f"round=r{self.round}")
        return f"{method} {target} HTTP/1.1\r\n{head}\r\n{body}".encode()

    def exchange(self, connection, line, headers=(), body=None):
        """Returns the response as text, and leaves the connection open."""
        try:
            connection.sendall(self.request(line, headers, body))
            with http.client.HTTPResponse(connection, method=line.split()[0]) as response:
                response.begin()
                content = response.read().decode("latin-1")
        except CLOSED:
            return "closed"
        head = "".join(f"{name}: {value}\n" for name, value in response.getheaders())
        if response.getheader("Content-Encoding"):
            content = ""  # it has volatile parts
        return f"HTTP/1.1 {response.status} {response.reason}\n{head}\n{content}"

    def send(self, line, headers=(), body=None, seconds=SECONDS, **source):
        """Returns the response on a new connection."""
        try:
            with self.connect(**source) as connection:
                connection.settimeout(seconds)
                notes = describe_tls(connection)
                text = self.exchange(connection, line, headers, body)
                wait_for_close(connection)
                return text if text == "closed" else text + notes
        except CLOSED:
            return "closed"
        except TimeoutError:
            return self.fail(f"no response to {line}")

    def fail(self, text):
        self.rig.faults.append(f"{self.case}: {text} in round {self.round}")
        return text
