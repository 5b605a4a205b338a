"""The time to load a page of many objects over HTTP/1.1 and over HTTP/2."""
# mypy: allow-untyped-calls

import asyncio
import re
import secrets
import statistics

from kit.model import Bars, Exercise, Result, choice, number
from kit.origin import Origin, backend_of
from kit.rig import Rig
from lab import LabError, run  # type: ignore[import]

OBJECTS = 60
SERVICE_S = 0.02
RESPONSE_SIZE = 41  # of the origin: the worker counts these bytes too
TIME, CPU, BYTES = "page load (ms)", "CPU per page (ms)", "bytes per request"


def load_page(rig: Rig, port: int, version: str, connections: int) -> float:
    """Requests all objects on new connections, and returns the milliseconds that this took."""
    options = ["--h1"] if version == "http1" else [f"-m{OBJECTS}"]
    output = run(rig.on_load_core(
        "h2load", f"-n{OBJECTS}", f"-c{connections}", *options, "--groups=X25519",
        "-H", f"cookie: session={secrets.token_hex(250)}", f"https://127.0.0.1:{port}/")).stdout
    took = re.search(r"^finished in ([\d.]+)(m?s)", output, re.MULTILINE)
    if not took or f"status codes: {OBJECTS} 2xx" not in output:
        raise LabError(f"h2load did not get all objects:\n{output}")
    return float(took[1]) * (1 if took[2] == "ms" else 1000)


async def load_pages(rig: Rig, version: str, connections: int) -> Result:
    chain, key = rig.lab.path("web.pem"), rig.lab.path("web.key")
    run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=localhost",
         "-addext", "subjectAltName=IP:127.0.0.1", "-out", chain, "-keyout", key])
    origin = Origin(SERVICE_S)
    plane, port = rig.proxy(
        await backend_of([origin], {"connections": {"max-idle": OBJECTS}})
        | {"certificates": [{"name": "web", "chain": chain, "key": key}]},
        {"tls": {"certificates": ["web"], "groups": "X25519"}})
    pages, before_us = 1 if rig.short else 15, plane.cpu_us()
    times_ms = [await asyncio.to_thread(load_page, rig, port, version, connections)
                for _ in range(pages)]
    cpu_us = plane.cpu_us() - before_us
    listener = plane.ask("show", "listeners")["listeners"][0]
    received = plane.ask("show", "workers")["stream_workers"][0]["received_bytes"]
    return Result({"connections": listener["accepted"] // pages,
                   "most in flight": origin.peak_in_flight,
                   TIME: statistics.median(times_ms),
                   CPU: cpu_us / pages / 1000,
                   BYTES: received // (pages * OBJECTS) - RESPONSE_SIZE})


def measure(rig: Rig, value: str) -> Result:
    version, _, connections = value.partition("x")
    return asyncio.run(load_pages(rig, choice(version, "http1", "http2"),
                                  number(connections, 1, OBJECTS)))


EXERCISE = Exercise(
    question="Why does a page load faster over HTTP/2 than over HTTP/1.1?",
    setting="client",
    values=("http1x1", "http1x6", "http1x60", "http2x1"),
    measure=measure,
    panels=(Bars((TIME,)), Bars((CPU,)), Bars((BYTES,))),
    tools=("h2load", "openssl"))
