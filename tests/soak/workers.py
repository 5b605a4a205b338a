"""Sixty-four workers serve TLS clients from the cache, from files and from a server with a limit,
while the operator changes the limit, replaces the server and switches to another backend. The limit
holds for the node, and every request is logged."""

import contextlib
import http.client
import json
import pathlib
import random
import ssl
import threading
import time

import harness
import http_server
from certificates import Authority
from cluster import Repeater
from loopback import start_plane
from rig import Row
from streams import HOST, backend

WORKERS, CLIENTS, TOTAL, REQUESTS, RELOAD_SECONDS = 64, 24, 4, 10, 3
PATHS = [f"/{kind}/{number}" for kind in ("app", "cached", "files") for number in range(20)]


def body_of(path):
    return path.encode() * 1000


class Origin(http_server.Handler):
    places = threading.Semaphore(TOTAL)

    def do_GET(self):
        if has_place := self.places.acquire(blocking=False):
            time.sleep(0.02)
            self.places.release()
        self.respond(200 if has_place else 429, {"Cache-Control": "max-age=2"}, body_of(self.path))


class Replacement(Origin):
    places = threading.Semaphore(TOTAL)


def site(root, name, origin, total):
    return {"routes": [{"name": "files", "paths": ["/files/*"], "files": {"root": str(root)}},
                       {"name": "cached", "paths": ["/cached/*"], "backend": name, "cache": "on"},
                       {"name": "app", "backend": name}],
            "backends": [backend(name,
                                 servers=[{"name": "s", "address": f"localhost:{origin.port}"}],
                                 **{"total-connections": total, "queue-timeout": "1h"})]}


def visit(tls):
    began = time.monotonic()
    with contextlib.closing(http.client.HTTPSConnection(HOST, timeout=60, context=tls)) as client:
        for path in random.choices(PATHS, k=REQUESTS):
            client.request("GET", path)
            response = client.getresponse()
            assert (response.status, response.read()) == (200, body_of(path)), response.status
    return time.monotonic() - began


def run(soak):
    here = soak.lab.namespace("workers")
    root, log = pathlib.Path(soak.lab.path("www")), pathlib.Path(soak.lab.path("access.log"))
    (root / "files").mkdir(parents=True)
    for path in PATHS[-20:]:
        (root / path[1:]).write_bytes(body_of(path))
    authority = Authority(soak.lab.path("certificates"))
    tls = ssl.create_default_context(cafile=authority.file)
    tls.check_hostname = False
    with (http_server.Server(here, ("::1", 0), Origin) as origin,
          http_server.Server(here, ("::1", 0), Replacement) as replacement):
        plane = start_plane(
            here, soak.build, None, authority.issue("web", "a.test"),
            stream={"cores": (soak.cores * WORKERS)[:WORKERS], "access-log": {"path": str(log)}},
            cache={"memory": "32MiB"}, **site(root, "blue", origin, TOTAL))
        config = json.loads(pathlib.Path(plane.file).read_text(encoding="utf-8"))
        watch = soak.watch(lambda: [plane.process.pid])
        with contextlib.ExitStack() as stack, here.entered():
            clients = [Repeater(lambda: visit(tls), 0.1) for _ in range(CLIENTS)]
            for client in clients:
                stack.callback(client.end)
            rounds = max(1, round(soak.seconds / RELOAD_SECONDS))
            soak.begin()
            for number in range(1, rounds + 1):
                soak.at(number / rounds)
                # The backend changes only together with the server, whose limit it holds.
                plane.reload({**config, **site(root, ("blue", "green")[(number + 2) // 4 % 2],
                                               (origin, replacement)[number // 2 % 2],
                                               TOTAL - number % 3)})
            watch.judge()
    times = [seconds for client in clients for seconds in client.done]
    soak.report(Row("64-workers", CLIENTS, len(times), latencies=times), watch)
    harness.assert_clean_end(plane)
    lines = log.read_bytes().count(b"\n")
    assert lines == len(times) * REQUESTS, f"{lines} log lines for {len(times)} visits"
