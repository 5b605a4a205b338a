"""Twice as many clients arrive as the limit of open files admits, while the operator reloads. Each
one waits its turn, and gets all its responses."""

import contextlib
import http.client
import time

import harness
import http_server
from cluster import Repeater
from plane import Plane
from rig import Row
from streams import HOST, PLAIN, backend, configuration

FILES, CLIENTS, REQUESTS, RELOAD_SECONDS = 128, 100, 3, 5


class Origin(http_server.Handler):
    def do_GET(self):
        time.sleep(0.5)
        self.respond(200, {}, self.path.encode())


def visit():
    began = time.monotonic()
    with contextlib.closing(http.client.HTTPConnection(HOST, PLAIN, timeout=30)) as client:
        for number in range(REQUESTS):
            client.request("GET", f"/{number}")
            response = client.getresponse()
            assert (response.status, response.read()) == (200, b"/%d" % number), response.status
    return time.monotonic() - began


def run(soak):
    here = soak.lab.namespace("descriptors")
    with http_server.Server(here, (HOST, 0), Origin) as origin:
        plane = Plane(here, soak.build, configuration(
            stream={"cores": soak.cores * 2}, backends=[backend("app", origin.port)],
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app"}]))
        plane.under = ["prlimit", f"--nofile={FILES}"]
        plane.start(resolved=False)
        watch = soak.watch(lambda: [plane.process.pid])
        with contextlib.ExitStack() as stack, here.entered():
            clients = [Repeater(visit, 0.1) for _ in range(CLIENTS)]
            for client in clients:
                stack.callback(client.end)
            rounds = max(1, round(soak.seconds / RELOAD_SECONDS))
            soak.begin()
            for number in range(1, rounds + 1):
                soak.at(number / rounds)
                plane.reload()
            watch.judge()
    times = [seconds for client in clients for seconds in client.done]
    soak.report(Row("few-descriptors", CLIENTS, len(times), latencies=times), watch)
    assert plane.ask("show", "status")["accept_pauses"] > 0, "no client had to wait"
    harness.assert_clean_end(plane)
