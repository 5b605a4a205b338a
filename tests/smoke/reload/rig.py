"""Runs a batch of cases, and compares a process that has reloaded with one that has started."""

import concurrent.futures
import contextlib
import difflib
import itertools
import json
import os
import pathlib
import re
import ssl
import threading
import time

from http_server import Server
from lab import Lab, LabError, wait_until
from networks import Routed
from plane import Plane, best_driver, node
from reload import cases, files, keep_alive, origin, probes
from reload.client import SECONDS, Client

CPUS = sorted(os.sched_getaffinity(0))
ENDS_WORK = r"access\.|bans\."  # these end requests in progress, the former only on a VIP
PER_WORKER = r"backends\.max-(requests|connections)"
IDENTITY = "name", "backend", "address", "port", "protocol"
COUNTS = "requests", "accepted", "flows_created", "allowed"
# Besides counters and histograms: caches, spare buffers, and what waits for an absent store.
NO_GAUGES = r"_total|_seconds|neighbours|small_buffers|memory_bytes|disk_used|store_pending"


def server_context(folder, certificate):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH,
                                         cafile=f"{folder}/alpha/authority.pem")
    context.load_cert_chain(f"{folder}/alpha/{certificate}")
    context.verify_mode = ssl.CERT_OPTIONAL
    context.sni_callback = lambda client, name, _: setattr(client, "sni", name)
    return context


def complete(config, network, driver, workers):
    """Adds what all cases share."""
    own = config.get("node", {})
    flows = {"per-worker": 16384, "tcp-closing": "1s", **own.get("flows", {})}
    config = {**config, "node": node(**{"hash-seed": 1, **own, "flows": flows}),
              "cache": {"memory": "32MiB", **config.get("cache", {})},
              "stream": {"cores": (CPUS * workers)[:workers], "connections": 2048,
                         **config.get("stream", {})}}
    if "vips" in config:
        front, back = network.ports(driver)
        config["ports"] = [{**front, **config.get("ports", [{}])[0], "device": front["device"]},
                           {**back, "local-addresses": ["10.2.0.50"]}]
    else:
        del config["node"]["cores"]
    return config


class Rig:
    """Inside its `with` block, the thread is in the node's namespace."""

    def __init__(self, build):
        self.build, self.stack, self.connecting = build, contextlib.ExitStack(), threading.Lock()
        self.faults, self.plane, self.reload_began = [], None, None
        self.effects, self.client_effects = set(), set()  # the latter without `show` commands
        self.open, self.reused = {}, set()  # connections by case; the cases that have had one
        self.reconnected = []  # the cases whose connections the last reload has closed

    def __enter__(self):
        with self.stack as stack:
            lab = stack.enter_context(Lab(f"weir{os.getpid()}"))
            self.network, self.folder = Routed(lab, members=1), lab.folder
            here, member = self.network.plane, self.network.members["s1"]
            member.address("eth0", "10.2.0.12/24")
            lab.wire(here, "sync", lab.namespace("far"), "sync")
            here.address("sync", "10.9.0.1/24")
            files.write(self.folder)
            self.server_tls, old_tls = (server_context(self.folder, name)
                                        for name in ("both.pem", "deep.pem"))
            old_tls.maximum_version = ssl.TLSVersion.TLSv1_2
            for namespace, port in itertools.product((here, member), origin.PORTS):
                server = stack.enter_context(Server(namespace, ("", port), origin.Origin))
                server.tls = old_tls if port == origin.OLD_TLS else self.server_tls
                server.folder = self.folder
            stack.enter_context(here.entered())
            self.pool = concurrent.futures.ThreadPoolExecutor(4 * cases.BATCH_SIZE)
            stack.callback(self.pool.shutdown, False)
            self.witness = cases.Case("witness", self.folder)
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_):
        self.stack.close()

    def configuration(self, batch, side, workers):
        return complete(cases.merge(batch.sides[side], self.witness.sides[0]), self.network,
                        best_driver(), workers)

    @contextlib.contextmanager
    def started(self, batch, side, workers):
        config = self.configuration(batch, side, workers)
        wires = self.network.wires if "ports" in config else ()
        for path in pathlib.Path(self.folder).iterdir():  # what the last process has left
            if path.is_file() and re.match(r"plane\.sock|k\d.*\.log$", path.name):
                path.unlink()
        self.plane = Plane(self.network.plane, self.build, config, wires, best_driver())
        try:
            if wires:
                self.plane.start()
            else:  # `node.log` can suppress the line that start() waits for
                self.plane.launch()
                wait_until(self.is_ready, 60, "the control socket")
            for namespace in (self.network.client, *self.network.members.values()) * bool(wires):
                namespace.ip("neighbour", "flush", "all")
            yield
        except BaseException as failure:
            failure.add_note(f"With {batch}:\n{self.plane.process.said()[-3000:]}")
            self.plane.process.kill()
            raise
        finally:
            origin.release()
            self.close_connections()
        self.plane.process.assert_clean_end()

    def is_ready(self):
        assert self.plane.process.running(), "the data plane has exited"
        with contextlib.suppress(OSError):
            return self.plane.call("show.status")
        return False

    def drops(self, reasons):
        return {row["reason"]: row["packets"] for row in self.plane.call("show.drops")["drops"]
                if row["reason"] in reasons}

    def close_connections(self):
        while self.open:
            self.open.popitem()[1].close()

    def end_flows(self):
        self.plane.ctl("flows", "end", "--client", "10.1.0.10")

    def gauges(self):
        rows = self.plane.call("show.counters")["counters"]
        return {"old generations": len(self.plane.call("show.status").get("old_generations", ())),
                **{row["name"]: row["value"] for row in rows
                   if not re.search(NO_GAUGES, row["name"])}}

    def probe(self, client):
        """Uses the connection from before the reload, and opens one for the next reload."""
        case = client.case
        if connection := self.open.pop(case.name, None):
            self.reused.add(case.label)
        seen, was_closed = probes.probe(client, connection)
        if was_closed:
            self.reconnected.append(case)
        if connection := not case.is_packet and keep_alive.open_and_use(client):
            self.open[case.name] = connection
        return seen

    def is_idle(self):
        """A server's slot may be released after its response has reached the client."""
        return not any(row["active"] for row in self.plane.call("show.backends")["backends"]
                       if row["name"] in self.open)

    def observe(self, batch, side, number):
        """Returns {case: {probe: result}}. What belongs to no case is under None."""
        clients = [Client(self, case, side, number) for case in batch.cases]
        seen = {None: {}, **{case.name: {} for case in batch.cases}}
        if batch.cases[0].is_packet:  # each round has the same source ports
            wait_until(self.plane.members_resolved, 20, "the MAC addresses of the servers")
            self.end_flows()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            seen |= zip((case.name for case in batch.cases), pool.map(self.probe, clients))
        wait_until(self.is_idle, 10, "idle backends")
        for command, text in sorted((command, json.dumps(probes.settings(row)))
                                    for command, row in probes.rows(self.plane.call)):
            owners = [name for name in re.findall(r"\bk\d{4}\b", text)[:1] if name in seen] or [
                case.name for case in batch.cases
                if case.group and re.search(probes.SHOWS[command] or "^$", case.path)] or [None]
            # Removed servers stay while they have work, and an election changes the priority.
            # The connections' budget depends on the number of workers.
            if ('"removed"' in text or (command == "vrrp" and "priority" in text) or
                    "connection-memory-mib" in text):
                continue
            for owner in owners:
                seen[owner][command] = f"{seen[owner].get(command, '')}{text}\n"
        seen[None]["show config"] = self.plane.call("show.config")["config"].replace("\n", " ")
        seen[None]["show config"] = re.sub(r"cores: \[[^]]*\]", "", seen[None]["show config"])
        return seen, self.crowd([each for each in clients if each.is_served and
                                 not re.match(ENDS_WORK, each.case.label)], seen)

    def crowd(self, clients, seen):
        """Sends three more requests for each case, which stay at a server, wait, or get a response.
        Returns those that are unfinished."""
        work = {client: {} for client in clients}

        def places(client, queues):
            states = ["at a server" if token in origin.held else response.done() and
                      response.result()[:12] for token, response in work[client].items()]
            waits = sum(row["waiting"] for row in queues if client.case.name in row["name"])
            return states.count(False) == waits and [state or "waits" for state in states]

        def settled():
            queues = self.plane.call("show.backends")["backends"]
            for client in clients:
                seen[client.case.name]["crowd"] = places(client, queues)
            return all(seen[client.case.name]["crowd"] for client in clients)

        for index in range(3):
            for client in clients:
                token = f"{client.case.name}-{index}"
                work[client][token] = self.pool.submit(
                    client.send, f"GET /alpha/page.alpha?alpha=alpha&hold={token}&",
                    source_port=20 + index, seconds=30 * SECONDS)
            try:
                wait_until(settled, 10, "requests to arrive")
            except LabError as error:
                error.add_note(str([client.case.label for client in clients
                                    if not seen[client.case.name]["crowd"]]))
                raise
        return [(client.case, token in origin.held, response) for client in clients
                for token, response in work[client].items() if not response.done()]

    def finish(self, work, event):
        def finished():
            origin.release()
            return all(response.done() for _, _, response in work)
        with contextlib.suppress(LabError):
            wait_until(finished, 10, "the responses")
        for case, was_at_server, response in work:
            text = response.result() if response.done() else "no response"
            if not re.match(r"HTTP/1.1 " + ("200" if was_at_server else ""), text):
                self.faults.append(f"{case}: work did not finish {event}: {text[:200]!r}")

    def reload(self, batch, side, workers):
        """A client that the batch does not name sends requests meanwhile. Its state must stay: the
        count of its rate limit, its cached object, its server and its neighbour's ban."""
        def counts():
            return {(command, key, *map(row.get, IDENTITY)): row[key]
                    for command, table in probes.rows(self.plane.call) for row in table.values()
                    if isinstance(row, dict) for key in COUNTS if key in row}

        def look():
            cached, placed = client.send("GET /alpha/object"), [
                client.send("POST /", {"Alpha": number}) for number in range(4)]
            return ((re.search(r"(?i)request-id: (\S+)", cached.partition("\n\n")[2])[1],
                     Client(self, self.witness, 0, 99).send("GET /")[:12],
                     moves or [re.search(r"port \d+", text)[0] for text in placed]),
                    int(re.search(r";r=(\d+)", placed[-1])[1]))

        moves = any(case.path == "node.hash-seed" for case in batch.cases)
        client = Client(self, self.witness, 0, 1)
        (state, quota), before = look(), counts()
        self.plane.write(self.configuration(batch, side, workers))
        self.reload_began = time.monotonic()
        reload = self.pool.submit(self.plane.ctl, "reload")
        while concurrent.futures.wait([reload], 0.02).not_done:
            assert client.send("POST /").startswith("HTTP/1.1 200"), "the load has failed"
        reload.result()
        (later, left), after = look(), counts()
        lost = [key for key in before if after.get(key, before[key]) < before[key]]
        if lost or later != state or left >= quota or state[1].endswith("200"):
            self.faults.append(f"state is lost: {lost} {state} {later}, {quota} {left}, {batch}")

    def compare(self, batch, event, seen, expected):
        paths = {None: batch, **{case.name: case.label for case in batch.cases}}
        for name, path in paths.items():
            for probe in sorted({*seen[name], *expected[name]}):
                texts = [re.split(r"\n|, |  ", str(each[name].get(probe)))
                         for each in (expected, seen)]
                if texts[0] != texts[1]:
                    lines = list(difflib.unified_diff(*texts, lineterm="", n=0))[3:9]
                    self.faults.append(f"{path}: {probe} differs {event}: {lines}")
                    break

    def run(self, batch, worker_counts):
        """The references are processes with one worker."""
        with self.started(batch, 1, 1):
            fresh_b, work = self.observe(batch, 1, 2)
            self.finish(work, "without a reload")
        fresh_a = None
        for workers in worker_counts:
            with self.started(batch, 0, workers):
                self.plane.call("ban.add", prefix=self.witness.client(99), duration_ms=0)
                gauges = self.gauges()
                seen, work = self.observe(batch, 0, 1)
                fresh_a = fresh_a or seen
                for side, expected in ((1, fresh_b), (0, fresh_a)):
                    event = f"after the reload to {'AB'[side]} with {workers} workers"
                    self.reload(batch, side, workers)
                    self.finish(work, event)
                    seen, work = self.observe(batch, side, 3 - side)
                    for case in batch.cases:
                        if workers > 1 and re.match(PER_WORKER, case.path):
                            seen[case.name]["crowd"] = expected[case.name]["crowd"]
                    self.compare(batch, event, seen, expected)
                    while self.reconnected:
                        case = self.reconnected.pop()
                        if fresh_a[case.name]["next request"] == fresh_b[case.name]["next request"]:
                            self.faults.append(f"{case}: a connection is closed needlessly {event}")
                self.finish(work, "without a reload")
                self.close_connections()
                if batch.cases[0].is_packet:
                    self.end_flows()
                try:
                    wait_until(lambda: origin.hang_up() or self.gauges() == gauges, 10, "gauges")
                except LabError:
                    left = self.gauges().items() - gauges.items()
                    self.faults.append(f"{batch}: gauges stay at {left}")
        for case in batch.cases:
            a, b = fresh_a[case.name], fresh_b[case.name]
            if changed := {probe for probe in {*a, *b} if a.get(probe) != b.get(probe)}:
                self.effects.add(case.label)
            if changed - probes.SHOWS.keys():
                self.client_effects.add(case.label)
