"""The server's CPU time for full and for resumed TLS handshakes."""
# mypy: allow-untyped-calls

import socket
import ssl

from kit.model import Bars, Exercise, Result, choice, rises
from kit.rig import Rig
from kit.wrk import FIXED_RESPONSE
from lab import run  # type: ignore[import]

HANDSHAKES = ("1.2-full", "1.2-resumed", "1.3-full", "1.3-resumed")
REQUEST = b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
CPU = "CPU per connection (us)"


def fetch(port: int, context: ssl.SSLContext,
          session: ssl.SSLSession | None) -> tuple[ssl.SSLSession | None, bool]:
    """Returns a session for the next connection, and whether this one was resumed."""
    with socket.create_connection(("127.0.0.1", port), timeout=30) as plain:
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with context.wrap_socket(plain, server_hostname="localhost", session=session) as tls:
            tls.sendall(REQUEST)
            # A TLS 1.3 ticket arrives after the handshake.
            while tls.recv(4096):
                pass
            return tls.session, bool(tls.session_reused)


def measure(rig: Rig, value: str) -> Result:
    version, kind = choice(value, *HANDSHAKES).split("-")
    chain, key = rig.lab.path("web.pem"), rig.lab.path("web.key")
    run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=localhost",
         "-addext", "subjectAltName=DNS:localhost", "-out", chain, "-keyout", key])
    plane, port = rig.proxy(
        FIXED_RESPONSE | {"certificates": [{"name": "web", "chain": chain, "key": key}]},
        {"tls": {"certificates": ["web"]}})
    context = ssl.create_default_context(cafile=chain)
    context.maximum_version = ssl.TLSVersion.TLSv1_2 if version == "1.2" else ssl.TLSVersion.TLSv1_3
    context.set_ecdh_curve("prime256v1")  # so that no machine's default changes the result
    session, _ = fetch(port, context, None)
    count, resumed, before_us = 20 if rig.short else 2000, 0, plane.cpu_us()
    for _ in range(count):
        session, reused = fetch(port, context, session if kind == "resumed" else None)
        resumed += reused
    return Result({"connections": count, "resumed": resumed,
                   CPU: (plane.cpu_us() - before_us) / count})


EXERCISE = Exercise(
    question="How much of a TLS handshake does resumption save?",
    setting="handshake",
    values=HANDSHAKES,
    measure=measure,
    claims={
        "a ticket saves CPU time, and more with TLS 1.2": lambda table:
            rises(table.at(each, CPU) for each in ("1.2-resumed", "1.3-resumed", "1.3-full"))},
    panels=(Bars((CPU,)),),
    tools=("openssl",))
