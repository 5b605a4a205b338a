"""The time to load a page of many objects over HTTP/1.1, HTTP/2 and HTTP/3, also with loss."""
# mypy: allow-untyped-calls

import asyncio
import json
import os
import re
import secrets
import statistics
from dataclasses import dataclass, field
from pathlib import Path

from kit.model import Bars, Exercise, Result, choice, falls, number
from kit.origin import Origin, backend_of
from kit.rig import Rig, free_port
from kit.wire import SERVER, Wire
from lab import LabError, run  # type: ignore[import]

OBJECTS = 60
OBJECT_SIZE = 1000
SERVICE_S = 0.02
ROUND_TRIP_S = 0.05
RESPONSE_SIZE = OBJECT_SIZE + 41  # of the origin: the worker counts these bytes too
TIME, OBJECT, CPU = "page load (ms)", "median object (ms)", "CPU per page (ms)"
BYTES = "bytes per request"


@dataclass
class Client:
    version: str
    connections: int
    host: str = "127.0.0.1"  # of the server
    prefix: list[str] = field(default_factory=list)  # of its command


def load_over_tcp(rig: Rig, client: Client, port: int, cookie: str) -> tuple[float, float]:
    options = ["--h1"] if client.version == "http1" else [f"-m{OBJECTS}"]
    log = Path(rig.lab.path("requests.log"))
    output = run(client.prefix + rig.on_load_core(
        "h2load", f"-n{OBJECTS}", f"-c{client.connections}", *options, "--groups=X25519",
        f"--log-file={log}", "-H", f"cookie: {cookie}", f"https://{client.host}:{port}/")).stdout
    took = re.search(r"^finished in ([\d.]+)(m?s)", output, re.MULTILINE)
    if not took or f"status codes: {OBJECTS} 2xx" not in output:
        raise LabError(f"h2load did not get all objects:\n{output}")
    rows = [list(map(int, line.split())) for line in log.read_text(encoding="ascii").splitlines()]
    log.unlink()
    ends_us = [began_us + took_us - min(rows)[0] for began_us, _, took_us in rows]
    return float(took[1]) * (1 if took[2] == "ms" else 1000), statistics.median(ends_us) / 1000


def load_over_quic(rig: Rig, client: Client, port: int, cookie: str) -> tuple[float, float]:
    if OBJECTS % client.connections:
        raise ValueError(f"use a number of connections that divides {OBJECTS}")
    figures = json.loads(run(client.prefix + rig.on_load_core(
        rig.program("bench/macro/http3/http3-load"), "requests", "--seconds=0",
        f"--address={client.host}", f"--port={port}", f"--connections={client.connections}",
        f"--streams={OBJECTS // client.connections}", f"--cookie={cookie}",
        f"--size={OBJECT_SIZE}")).stdout)
    return figures["us"] / 1000, figures["p50"] / 1000


def load_page(rig: Rig, client: Client, port: int) -> tuple[float, float]:
    """Requests all objects on new connections. Returns the milliseconds that this took, and those
    from the first request until half of the objects were complete."""
    load = load_over_quic if client.version == "http3" else load_over_tcp
    return load(rig, client, port, f"session={secrets.token_hex(250)}")


async def load_pages(rig: Rig, client: Client, pages: int) -> Result:
    chain, key = rig.lab.path("web.pem"), rig.lab.path("web.key")
    run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=localhost",
         "-addext", f"subjectAltName=IP:{client.host}", "-out", chain, "-keyout", key])
    origin, port = Origin(SERVICE_S, body="x" * OBJECT_SIZE), free_port()
    plane, _ = rig.proxy(
        await backend_of([origin], {"connections": {"max-idle": OBJECTS}})
        | {"certificates": [{"name": "web", "chain": chain, "key": key}]},
        {"address": f"{client.host}:{port}", "tls": {"certificates": ["web"], "groups": "X25519"},
         "http3": "on" if client.version == "http3" else "off"})
    before_us = plane.cpu_us()
    times_ms = [await asyncio.to_thread(load_page, rig, client, port) for _ in range(pages)]
    cpu_us = plane.cpu_us() - before_us
    listener = plane.ask("show", "listeners")["listeners"][0]
    received = plane.ask("show", "workers")["stream_workers"][0]["received_bytes"]
    return Result({"connections": listener["accepted"] // pages,
                   "most in flight": origin.peak_in_flight,
                   TIME: statistics.median(page for page, _ in times_ms),
                   OBJECT: statistics.median(half for _, half in times_ms),
                   CPU: cpu_us / pages / 1000,
                   BYTES: received // (pages * OBJECTS) - RESPONSE_SIZE})


async def load_pages_over(wire: Wire, loss_percent: int, rig: Rig, client: Client) -> Result:
    client.host, client.prefix = SERVER, wire.client.command()
    with wire.carrying(ROUND_TRIP_S, loss_percent):
        return await load_pages(rig, client, 1 if rig.short else 31)


def measure(rig: Rig, value: str) -> Result:
    setting, has_link, loss = value.partition("@")
    version, _, connections = setting.partition("x")
    client = Client(choice(version, "http1", "http2", "http3"), number(connections, 1, OBJECTS))
    if not has_link:
        return asyncio.run(load_pages(rig, client, 1 if rig.short else 15))
    loss_percent = number(loss, 0, 10)
    if os.geteuid() != 0:
        raise ValueError("a link with loss needs root: run it with sudo")
    wire = Wire(rig.lab)
    with wire.server.entered():
        return asyncio.run(load_pages_over(wire, loss_percent, rig, client))


LOOPBACK = ("http1x1", "http1x6", "http1x60", "http2x1", "http3x1")
LINK = ("http2x1@0", "http3x1@0", "http2x1@5", "http3x1@5")

EXERCISE = Exercise(
    question="Why does a page load faster over HTTP/2 and HTTP/3 than over HTTP/1.1?",
    setting="client",
    values=LOOPBACK + LINK if os.geteuid() == 0 else LOOPBACK,
    measure=measure,
    claims={
        "more requests in flight load the page sooner": lambda table:
            falls(table.at(client, TIME) for client in ("http1x1", "http1x6", "http2x1")),
        "HTTP/2 sends the smallest requests": lambda table:
            all(table.at("http2x1", BYTES) < table.at(other, BYTES)
                for other in ("http1x1", "http3x1"))},
    panels=(Bars((TIME, OBJECT), "time (ms)"), Bars((CPU,)), Bars((BYTES,))),
    tools=("h2load", "openssl"))
