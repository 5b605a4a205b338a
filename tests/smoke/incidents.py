"""A node on which tests stage incidents, and the shipped alert rules on its real metrics."""

import contextlib
import http.client
import json
import os
import re
import socket
import ssl
import threading
import time

import yaml

import harness
import http_server
from certificates import Authority
from lab import PATIENCE, run, wait_until
from plane import Control, Plane
from streams import HOST, PLAIN, backend, configuration, request_once

RULES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "configs",
                     "observability", "prometheus-alerts.yaml")
GOOD, BAD, NOBODY = 9001, 9002, 9003  # ports of servers
VARIES = {"Cache-Control": "max-age=600", "Vary": "User-Agent"}
STEPS = 50  # of 30 s, which is longer than the window and the `for` of any rule together

with open(RULES, encoding="utf-8") as rules_file:
    ALERTS = {rule["alert"]: rule for group in yaml.safe_load(rules_file)["groups"]
              for rule in group["rules"]}
METRICS = set(re.findall(r"weir_\w+", " ".join(rule["expr"] for rule in ALERTS.values())))


class Origin(http_server.Handler):
    """Only the server at BAD does what the path says. `statuses` has the replies to checks."""

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        words = self.path.split("/")[1:] if self.server.port == BAD else [""]
        self.close_connection = words[0] in ("crash", "garbage", "cut", "stall", "hang", "socket")
        if self.path in self.server.statuses:
            self.respond(self.server.statuses[self.path], {}, b"ok")
        elif words[0] == "hang":
            self.server.hanging.release()
            self.rfile.read(1)
        elif words[0] == "garbage":
            self.wfile.write(b"SSH-2.0-OpenSSH_9.2\r\n\r\n")
        elif words[0] in ("cut", "stall"):
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf")
            self.rfile.read(words[0] == "stall")
        elif words[0] == "socket":
            self.wfile.write(b"HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n")
            self.rfile.read(1)
        elif words[0] != "crash":
            time.sleep(float(words[1]) if words[0] == "slow" else 0)
            self.respond(int(words[1]) if words[0] == "status" else 200,
                         VARIES if words[0] == "varies" else {},
                         bytes(32 << 20) if words[0] == "large" else self.server.body)

    do_POST = do_GET


class Scene:
    """The route `site` leads to the backend `app`. A large healthy site shares its listener."""

    def __init__(self, test):
        self.test, self.lab = test, test.lab
        self.here = self.lab.namespace("here")
        self.authority = Authority(self.lab.path("ca"))
        self.plane = self.control = self.config = self.before = self.bad = None
        self.control_options, self.state = [], None
        self.is_starved = False  # on purpose; otherwise a busy machine must raise no alert

    def serve(self, port, certificate=None):
        server = http_server.Server(self.here, (HOST, port), Origin, certificate)
        server.hanging, server.statuses, server.body = threading.Semaphore(0), {}, b"ok"
        self.test.addCleanup(server.close)
        return server

    def start(self, app=None, route=None, listener=None, under=(), **sections):
        self.serve(GOOD)
        self.bad = self.serve(BAD)
        self.config = configuration(
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", **(listener or {})}],
            routes=[{"name": "large", "paths": ["/shop"], "backend": "large"},
                    {"name": "site", "backend": "app", **(route or {})}],
            backends=[backend("large", GOOD), backend("app", BAD) | (app or {})]) | sections
        self.plane = Plane(self.here, harness.BUILD, self.config)
        self.plane.under = under
        self.test.addCleanup(harness.assert_clean_end, self.plane)
        self.watch(self.plane.start(resolved=False), under)

    def watch(self, plane, under=()):
        self.plane, self.here = plane, plane.namespace
        self.control = Control(plane.socket, harness.BUILD, config=plane.file)
        if self.state:
            self.control.command[self.control.command.index("--state") + 1] = self.state
        self.control.command[:0] = under
        self.control.command += self.control_options
        self.test.addCleanup(harness.assert_clean_end, self.control.start(self.here))
        self.wait_for_metric("weir_cluster_has_leader", 1)
        self.wait_for_metric("weir_health_checker_missing", 0)
        self.wait_for_metric('weir_cluster_node_state.*"ok"', 1)
        self.before = self.scrape()

    def ctl(self, *words):
        done = run(["env", f"WEIR_SOCKET={self.plane.socket}",
                    f"WEIR_CONTROLPLANE={self.control.socket}", self.plane.weirctl, *words],
                   check=False)
        return done.stdout + done.stderr

    def source(self):
        return json.loads(self.ctl("show", "discovery", "--json"))["sources"][0]

    def discovered(self):
        return {member["name"].split(":")[0] for member in self.source()["members"]}

    def connect(self, number=None):
        """Each `number` is a client with an address of its own."""
        source = None if number is None else (f"127.1.{number // 250}.{number % 250 + 1}", 0)
        with self.here.entered():
            return socket.create_connection((HOST, PLAIN), 30 * PATIENCE, source)

    def get(self, path, count=5):
        with self.here.entered():
            for _ in range(count):
                with contextlib.suppress(http.client.HTTPException, ConnectionError):
                    request_once(path)

    def hang(self, count=5):
        """Returns clients whose requests the server has received."""
        clients = [self.connect() for _ in range(count)]
        for client in clients:
            client.sendall(b"GET /hang HTTP/1.1\r\nHost: site\r\n\r\n")
            self.test.assertTrue(self.bad.hanging.acquire(timeout=30 * PATIENCE))
        return clients

    def visit_with(self, certificate):
        context = ssl.create_default_context(cafile=self.authority.file)
        context.load_cert_chain(certificate["chain"], certificate["key"])
        with contextlib.suppress(OSError), self.connect() as plain, \
                context.wrap_socket(plain, server_hostname="site") as client:
            client.recv(1)

    def metrics(self):
        return run(["curl", "-sSf", "--unix-socket", self.control.socket,
                    "http://weir/metrics"]).stdout

    def scrape(self):
        """Returns {series: value} of the metrics that the rules read."""
        samples = (line.rsplit(" ", 1) for line in self.metrics().splitlines() if line[0] != "#")
        return {series: float(value) for series, value in samples
                if series.split("{")[0] in METRICS}

    def wait_for_metric(self, pattern, value):
        """Waits until the series that match have this sum."""
        def has_sum():
            found = [each for series, each in self.scrape().items() if re.match(pattern, series)]
            return found and sum(found) == value
        wait_until(has_sum, 60, f"{pattern} to be {value}")

    def alerts(self, lasts=True):
        """Returns the alerts that fire if the gauges stay as they are, and what the counters have
        seen since the start happens every 30 s. Unless it `lasts`, that happens only once."""
        series = []
        for name, value in self.scrape().items():
            if "_timestamp_seconds" in name:  # the clock of promtool starts at 0
                value = int(value - time.time())
            values = f"{value}x{STEPS}"
            if name.split("{")[0].endswith("_total"):
                step = max(0, value - self.before.get(name, 0))
                step *= self.is_starved or "_late_" not in name
                values = f"0+{step}x{STEPS}" if lasts else f"0x9 {step}x{STEPS - 10}"
            series.append({"series": name, "values": values})
        query = 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))'
        check = {"expr": query, "eval_time": f"{30 * STEPS}s", "exp_samples": []}
        with open(self.lab.path("replay.yaml"), "w", encoding="utf-8") as file:
            json.dump({"rule_files": [RULES], "evaluation_interval": "30s", "tests": [
                {"interval": "30s", "input_series": series, "promql_expr_test": [check]}]}, file)
        done = run(["promtool", "test", "rules", file.name], timeout=120, check=False)
        names = set(re.findall(r'alertname="(\w+)"', done.stdout + done.stderr))
        self.test.assertEqual(bool(names), done.returncode != 0, done.stdout + done.stderr)
        return names

    def follow(self, alert):
        """Runs the command that an alert's text gives."""
        return self.ctl(*re.search("`weirctl (.*?)`",
                                   ALERTS[alert]["annotations"]["description"])[1].split())
