"""An idle node sleeps, and every event wakes the thread that must handle it."""

import collections
import contextlib
import http.client
import itertools
import os
import pathlib
import re
import signal
import socket
import threading
import time
from types import SimpleNamespace

import broker
import harness
from http_server import Handler, Server
from lab import wait_until
from name_server import NameServer, with_resolv_conf
from streams import (HOST, PLAIN, StreamTest, backend, configuration, request_once, upgraded,
                     wait_for_records)

MAIN, ACCESS_LOG, TRACING = "weir-dataplane", "weir-access-log", "weir-tracing"
WORKER = "weir-stream0"
ORIGIN, COLLECTOR = 9001, 4318
OTHER = "127.0.0.2"


class Peer(Handler):
    """A server that responds with its address, and a collector that counts exports."""

    def do_GET(self):
        self.respond(200, {}, self.connection.getsockname()[0].encode())

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.has_export.set()
        self.respond(200, {}, b"")


def threads(plane):
    """Returns (name, directory in /proc) of each thread of the data plane."""
    found = []
    for task in pathlib.Path(f"/proc/{plane.process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found.append(((task / "comm").read_text().strip(), task))
    return found


def sleeps(plane):
    """Returns how often each thread has gone to sleep."""
    counts = collections.Counter()
    for name, task in threads(plane):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            status = (task / "status").read_text()
            counts[name] += int(re.search(r"^voluntary_ctxt_switches:\s+(\d+)", status, re.M)[1])
    return counts


def wake_ups_per_second(plane, action):
    """Repeats `action` for three seconds. A slow machine can only lower the result."""
    began, before = time.monotonic(), sleeps(plane)
    while time.monotonic() < began + 3:
        action()
    counts = sleeps(plane) - before
    return {name: count / (time.monotonic() - began) for name, count in counts.items()}


class IdleTest(StreamTest):
    def site(self, **more):
        self.log = self.lab.path(f"{self._testMethodName}.log")
        self.collector = self.enterContext(Server(self.here, (HOST, COLLECTOR), Peer))
        self.collector.has_export = threading.Event()
        config = configuration(**{
            "listeners": [{"name": "web", "address": f"{HOST}:{PLAIN}"}],
            "routes": [{"name": "all", "respond": {"status": 200}}], **more})
        config["stream"]["access-log"] = {"path": self.log}
        config["stream"]["tracing"] = {"endpoint": f"http://{HOST}:{COLLECTOR}", "sample-one-in": 1}
        return config

    def get(self, path="/"):
        with self.here.entered():
            return request_once(path)

    def connect(self):
        connection = self.enterContext(contextlib.closing(
            http.client.HTTPConnection(HOST, PLAIN, 60, (OTHER, 0))))
        with self.here.entered():
            connection.connect()
        return connection


def status_of(connection):
    connection.request("GET", "/")
    response = connection.getresponse()
    response.read()
    return response.status


class WakeUps(IdleTest):
    def test_an_idle_node_rarely_wakes_but_no_sleep_is_endless(self):
        log = broker.configuration(self.lab.path("idle.log"))["log"]
        plane = self.stream_plane(self.site(cache={"memory": "16MiB"}, log=log))
        self.get()
        wait_until(self.collector.has_export.is_set, 30, "the span")
        rates = wake_ups_per_second(plane, lambda: time.sleep(1))
        self.assertLess(sum(rates.values()), 20, rates)
        before = sleeps(plane)
        wait_until(lambda: {MAIN, ACCESS_LOG, TRACING} <= set(sleeps(plane) - before), 30,
                   "the threads to wake without an event")

    def test_an_idle_worker_renews_its_accepts_only_around_an_upgrade(self):
        plane = self.stream_plane(self.site())
        self.assertLess(wake_ups_per_second(plane, lambda: time.sleep(1)).get(WORKER, 0), 0.9)
        with upgraded(plane):
            successor = SimpleNamespace(
                process=SimpleNamespace(pid=plane.ask("show", "status")["pid"]))
            before = sleeps(successor)[WORKER]
            wait_until(lambda: sleeps(successor)[WORKER] >= before + 6, 15, "the renewals")

    def test_requests_do_not_wake_the_other_threads(self):
        plane = self.stream_plane(self.site())
        connection = self.connect()
        rates = wake_ups_per_second(plane, lambda: status_of(connection))
        for name, limit in {MAIN: 10, ACCESS_LOG: 40, TRACING: 80}.items():
            self.assertLess(rates.get(name, 0), limit, rates)


class Events(IdleTest):
    """Long sleeps have no timeout here, so work that lacks its wake-up is never done."""

    def start(self, config, under=()):
        plane = self.new_plane(config)
        library = os.path.join(harness.BUILD, "tests/smoke/libno_timeouts.so")
        plane.under = [*under, "env", f"LD_PRELOAD={library}"]
        self.addCleanup(harness.assert_clean_end, plane)
        return self.wait_for_sleep(plane.start(resolved=False))

    def wait_for_sleep(self, plane):
        timeout_argument = {MAIN: 3, ACCESS_LOG: 4, TRACING: 4}  # of ppoll() and futex()

        def is_asleep(name, task):
            return (task / "syscall").read_text().split()[timeout_argument[name]:][:1] == ["0x0"]
        wait_until(lambda: all(is_asleep(name, task) for name, task in threads(plane)
                               if name in timeout_argument), 30, "sleeps without a timeout")
        return plane

    def test_a_request_wakes_the_access_log_and_the_exporter(self):
        plane = self.start(self.site())
        for count in 1, 2:
            self.collector.has_export.clear()
            self.get()
            wait_for_records(self.log, count)
            wait_until(self.collector.has_export.is_set, 30, "the span")
            self.wait_for_sleep(plane)

    def test_an_automatic_ban_ends_a_request_in_progress(self):
        with self.here.entered():
            origin = self.enterContext(socket.create_server((HOST, ORIGIN)))
        origin.settimeout(60)
        limit = {"name": "all", "key": "address", "rate": "1/d", "ban-after": "2/h"}
        self.start(self.site(backends=[backend("app", ORIGIN, timeout="1h")],
                             routes=[{"name": "all", "backend": "app", "rate-limits": ["all"]}],
                             **{"rate-limits": [limit]}))
        waiting, refused = self.connect(), self.connect()
        waiting.request("GET", "/")
        self.enterContext(origin.accept()[0])
        self.assertEqual([429, 429], [status_of(refused), status_of(refused)])
        self.assertRaises(ConnectionError, waiting.getresponse)

    def test_a_slow_reload_ends(self):
        config = self.site()
        plane = self.start(config)
        networks = "".join(f"2001:db8:{n >> 15:x}:{n & 32767:x}::/80\n" for n in range(300000))
        plane.write({**config, "bans": {"block-lists": [self.file("list", networks.encode())]}})
        plane.process.signal(signal.SIGHUP)
        plane.process.wait_for_words("block lists reloaded", 30)

    def test_a_reply_of_dns_moves_a_server(self):
        is_asked, may_reply = threading.Event(), threading.Event()

        def answers():
            yield [HOST]
            is_asked.set()
            may_reply.wait()
            yield from itertools.repeat([OTHER])
        NameServer(self, self.here, answers())
        self.addCleanup(may_reply.set)
        self.enterContext(Server(self.here, ("0.0.0.0", ORIGIN), Peer))
        app = backend("app", ORIGIN)
        app["servers"][0]["address"] = f"app.test:{ORIGIN}"
        plane = self.start(self.site(backends=[app], routes=[{"name": "all", "backend": "app"}]),
                           with_resolv_conf(self.lab))
        self.assertEqual(HOST.encode(), self.get().body)
        # Each request stands in for the timeout that would send the next query.
        wait_until(lambda: plane.call("show.status") and is_asked.is_set(), 60, "the next query")
        self.wait_for_sleep(plane)
        may_reply.set()
        wait_until(lambda: self.get().body == OTHER.encode(), 30, "the new address")


if __name__ == "__main__":
    harness.main()
