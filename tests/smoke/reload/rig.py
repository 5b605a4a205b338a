"""Runs a batch of cases, and compares a process that has reloaded with one that has started."""

import base64
import concurrent.futures
import contextlib
import datetime
import difflib
import itertools
import json
import os
import pathlib
import re
import ssl
import threading

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from certificates import Authority
from http_server import Server
from lab import Lab, LabError, run, wait_until
from networks import Routed
from plane import Plane, best_driver, node
from reload import cases, origin, probes

CPUS = sorted(os.sched_getaffinity(0))
ENDS_WORK = r"access\.|bans\."  # these apply to open connections
PER_WORKER = r"backends\.max-(requests|connections)"
IDENTITY = "name", "backend", "address", "port", "protocol"
COUNTS = "requests", "accepted", "flows_created", "allowed"
# Besides counters and histograms: caches, spare buffers, and what waits for an absent store.
NO_GAUGES = r"_total|_seconds|neighbours|small_buffers|memory_bytes|disk_used|store_pending"


def write_files(folder):
    """Both certificates have the same key, so that a reload can change either file alone."""
    for word in ("alpha", "beta"):
        home, authority = pathlib.Path(folder, word), Authority(f"{folder}/{word}")
        pair = authority.issue("web", "alpha", "127.0.0.1")
        if word == "beta":
            (home / "web.key").write_bytes((home / "../alpha/web.key").read_bytes())
            run(["openssl", "req", "-x509", "-key", pair["key"], "-subj", "/CN=beta", "-out",
                 pair["chain"]])
        now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(1)
        issuer = x509.load_pem_x509_certificate((home / "authority.pem").read_bytes()).subject
        crl = x509.CertificateRevocationListBuilder(issuer, now - day, now + day).sign(
            serialization.load_pem_private_key((home / "authority.key").read_bytes(), None),
            hashes.SHA256())
        files = {name: text.replace("alpha", word) for name, text in cases.TABLE["files"].items()}
        secret = base64.urlsafe_b64encode(files["text"].strip().encode()).decode().rstrip("=")
        files |= {"jwks": json.dumps({"keys": [{"kty": "oct", "alg": "HS256", "k": secret}]}),
                  "crl.pem": crl.public_bytes(serialization.Encoding.PEM).decode(),
                  "both.pem": (home / "web.pem").read_text() + (home / "web.key").read_text(),
                  "blocked": "127.1.0.0/16\n127.2.0.0/15\n" if word == "alpha" else "192.0.2.1\n"}
        for name, text in files.items():
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).write_text(text)
            (home / name).chmod(0o600)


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
        self.faults, self.effects, self.plane = [], set(), None

    def __enter__(self):
        with self.stack as stack:
            lab = stack.enter_context(Lab(f"weir{os.getpid()}"))
            self.network, self.folder = Routed(lab, members=1), lab.folder
            here, member = self.network.plane, self.network.members["s1"]
            member.address("eth0", "10.2.0.12/24")
            lab.wire(here, "sync", lab.namespace("far"), "sync")
            here.address("sync", "10.9.0.1/24")
            write_files(self.folder)
            self.secret = cases.TABLE["files"]["text"].strip()
            tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH,
                                             cafile=f"{self.folder}/alpha/authority.pem")
            tls.load_cert_chain(f"{self.folder}/alpha/both.pem")
            tls.verify_mode = ssl.CERT_OPTIONAL
            tls.sni_callback = lambda client, name, _: setattr(client, "sni", name)
            for namespace, port in itertools.product((here, member), origin.PORTS):
                server = stack.enter_context(Server(namespace, ("", port), origin.Origin))
                server.tls = tls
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
        self.plane.process.assert_clean_end()

    def is_ready(self):
        assert self.plane.process.running(), "the data plane has exited"
        with contextlib.suppress(OSError):
            return self.plane.call("show.status")
        return False

    def refusals(self):
        return [row["packets"] for row in self.plane.call("show.drops")["drops"]
                if row["reason"] in ("access", "no-member")]

    def end_flows(self):
        self.plane.ctl("flows", "end", "--client", "10.1.0.10")

    def gauges(self):
        return {row["name"]: row["value"] for row in self.plane.call("show.counters")["counters"]
                if not re.search(NO_GAUGES, row["name"])}

    def observe(self, batch, side, number):
        """Returns {case: {probe: result}}. What belongs to no case is under None."""
        clients = [probes.Client(self, case, side, number) for case in batch.cases]
        seen = {None: {}, **{case.name: {} for case in batch.cases}}
        if batch.cases[0].is_packet:  # each round has the same source ports
            wait_until(self.plane.members_resolved, 20, "the MAC addresses of the servers")
            self.end_flows()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            for client, responses in zip(clients, pool.map(probes.Client.probe, clients)):
                seen[client.case.name] = {f"response {n}": text for n, text in enumerate(responses)}
        for command, text in sorted((command, json.dumps(probes.settings(row)))
                                    for command, row in probes.rows(self.plane.call)):
            owners = [name for name in re.findall(r"\bk\d{4}\b", text)[:1] if name in seen] or [
                case.name for case in batch.cases
                if case.group and re.search(probes.SHOWS[command] or "^$", case.path)] or [None]
            # Removed servers stay while they have work, and an election changes the priority.
            if '"removed"' in text or (command == "vrrp" and "priority" in text):
                continue
            for owner in owners:
                seen[owner][command] = f"{seen[owner].get(command, '')}{text}\n"
        seen[None]["show config"] = self.plane.call("show.config")["config"].replace("\n", " ")
        seen[None]["show config"] = re.sub(r"cores: \[[^]]*\]", "", seen[None]["show config"])
        return seen, self.crowd([each for each in clients if each.is_served and
                                 not re.match(ENDS_WORK, each.case.path)], seen)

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
                    source_port=20 + index, seconds=30 * probes.SECONDS)
            try:
                wait_until(settled, 10, "requests to arrive")
            except LabError as error:
                error.add_note(str([client.case.path for client in clients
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
                self.faults.append(f"{case.path}: work did not finish {event}: {text[:200]!r}")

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
                     probes.Client(self, self.witness, 0, 99).send("GET /")[:12],
                     moves or [re.search(r"port \d+", text)[0] for text in placed]),
                    int(re.search(r";r=(\d+)", placed[-1])[1]))

        moves = any(case.path in ("x-placement", "node.hash-seed") for case in batch.cases)
        client = probes.Client(self, self.witness, 0, 1)
        (state, quota), before = look(), counts()
        self.plane.write(self.configuration(batch, side, workers))
        reload = self.pool.submit(self.plane.ctl, "reload")
        while concurrent.futures.wait([reload], 0.02).not_done:
            assert client.send("POST /").startswith("HTTP/1.1 200"), "the load has failed"
        reload.result()
        (later, left), after = look(), counts()
        lost = [key for key in before if after.get(key, before[key]) < before[key]]
        if lost or later != state or left >= quota or state[1].endswith("200"):
            self.faults.append(f"state is lost: {lost} {state} {later}, {quota} {left}, {batch}")

    def compare(self, batch, event, seen, expected):
        paths = {None: batch, **{case.name: case.path for case in batch.cases}}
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
                self.finish(work, "without a reload")
                if batch.cases[0].is_packet:
                    self.end_flows()
                try:
                    wait_until(lambda: origin.hang_up() or self.gauges() == gauges, 10, "gauges")
                except LabError:
                    left = self.gauges().items() - gauges.items()
                    self.faults.append(f"{batch}: gauges stay at {left}")
        self.effects |= {case.path for case in batch.cases
                         if fresh_a[case.name] != fresh_b[case.name]}
