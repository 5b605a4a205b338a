"""The log's module: producers, consumer groups, a forwarder and task workers.

    producers ---> orders ---> two consumer groups
                     `-------> forwarder ---> a second Weir ---> a consumer
    a producer --> tasks ----> workers ---> tasks.dead-letter
                     `-------> a transactional copier ---> invoices

Every acknowledged record must reach each reader, whole and in its producer's order. The
copier aborts transactions and is killed, and must still copy each record exactly once.
For a while the disk is full, and new producers of the topic `late` have to wait for space.
"""

import collections
import hashlib
import json
import math
import os
import pathlib
import signal
import time

import harness
import log_clients
from lab import PATIENCE, PYTHON, LabError, adopt_orphans, wait_for_orphan, wait_until
from plane import Plane
from rig import Row

EDGE, CENTRAL = "127.0.0.1:9092", "127.0.0.1:9093"
GROUPS = ("billing", "search")
PARTITIONS = 4
BALLAST = 90  # partitions; each takes a segment with its first record
PRODUCERS, WORKERS = 5, 2  # at scale 1
RECORD_RATE, TASK_RATE = 100, 2  # a second, at scale 1
HOPELESS = 0  # the last digit of the tasks that always fail
# Tasks that end in 1 fail once. One short write reports a task, so lines are never mixed.
COMMAND = f"""
set -- "$0" $(cat)
case $3.$WEIR_RECORD_ATTEMPT in *{HOPELESS}.* | *1.1) exit 1;; esac
echo "$(date +%s.%N) $2 $3 $4 $(printf %s "$5" | md5sum)" >>"$1"
"""

Record = collections.namedtuple("Record", "seen producer number sent")


def parse(lines):
    """Returns the records in the order in which they were seen, and the errors."""
    records, errors = [], collections.Counter()
    for line in lines:
        kind, _, rest = line.partition(" ")
        if kind == "record":
            seen, producer, number, sent = rest.split()
            records.append(Record(float(seen), int(producer), int(number), float(sent)))
        else:
            errors[rest if kind == "error" else line] += 1
    return sorted(records), errors


def whole_lines(text):
    return text.split("\n")[:-1]


def row_of(name, clients, lines, expected, disturbed):
    """Judges a reader. `expected` has (producer, number) pairs. A record may come again after the
    time `disturbed`, but its first copy must not overtake an earlier record."""
    records, errors = parse(lines)
    row, seen, latest = Row(name, clients, 0, errors), set(), {}
    for record in records:
        key = record.producer, record.number
        if key in seen and record.seen >= disturbed:
            row.explained += 1
        elif key in seen:
            errors["repeated"] += 1
        elif key not in expected:
            errors["unexpected"] += 1
        elif record.number < latest.get(record.producer, 0):
            errors["out of order"] += 1
        else:
            row.done += 1
            row.latencies.append(record.seen - record.sent)
            latest[record.producer] = record.number
        seen.add(key)
    if expected - seen:
        errors["missing"] = len(expected - seen)
    return row


class Site:
    def __init__(self, soak):
        self.soak, self.here = soak, soak.lab.namespace("log")
        adopt_orphans()
        self.central = self.start_plane("central", CENTRAL)
        self.edge = self.start_plane("edge", EDGE, self.forwarding("lz4"))
        self.pids = [self.edge.process.pid]
        self.edge.ctl("topic", "create", "tasks", "--partitions", str(PARTITIONS))
        self.edge.ctl("topic", "create", "invoices", "--partitions", str(PARTITIONS))
        self.copier = self.start_copier()
        self.disturbed = collections.defaultdict(lambda: math.inf)  # {population: time}
        self.reloads = 0
        self.late = None  # the producers that start while the disk is full
        self.members = soak.count(1)  # in each of a group's two processes
        self.consumers = {group: [self.consume(EDGE, group, self.members) for _ in range(2)]
                          for group in GROUPS}
        self.mirror = self.consume(CENTRAL, "mirror", 1)
        self.runs = pathlib.Path(soak.lab.path("runs"))
        self.runs.touch()
        self.workers = [self.start_worker() for _ in range(min(PARTITIONS, soak.count(WORKERS)))]
        for group in GROUPS:
            self.await_group(group, 2 * self.members)
        self.await_group("tasks.workers", len(self.workers))

    @staticmethod
    def forwarding(compression):
        return {"forward": [{"name": "central", "brokers": [CENTRAL], "topics": ["orders"],
                             "compression": compression}]}

    def configuration(self, name, address, more):
        return {"node": {"name": name},
                "log": {"path": self.soak.lab.path(f"{name}.data"), "size": "256MiB",
                        "address": address, **more}}

    def start_plane(self, name, address, more=None):
        config = self.configuration(name, address, more or {})
        plane = Plane(self.here, self.soak.build, config, name=name)
        plane.start(resolved=False)
        plane.ctl("topic", "create", "orders", "--partitions", str(PARTITIONS),
                  "--retention-bytes", "32MiB")
        return plane

    def client(self, *arguments):
        return self.here.start(arguments[0], PYTHON, "-B", log_clients.__file__,
                               *map(str, arguments))

    def consume(self, broker, group, count):
        return self.client("consume", broker, "orders", count, group)

    def start_worker(self):
        return self.here.start("worker", self.edge.weirctl, "--socket", self.edge.socket, "topic",
                               "work", "tasks", "--attempts", "4", "--backoff", "100ms", "--", "sh",
                               "-c", COMMAND, str(self.runs))

    def start_copier(self):
        return self.here.python("copier", "kafka_teller.py", EDGE, "copier", "tasks", "invoices",
                                "--copy", "--abort-every=3")

    def await_group(self, name, members):
        wait_until(lambda: any(
            (each["name"], each["state"], each["members"]) == (name, "Stable", members)
            for each in self.edge.ask("group", "list")["groups"]), 30, f"the members of {name}")

    def disturb(self, *populations):
        for name in populations:
            self.disturbed[name] = min(self.disturbed[name], time.time())

    def supervise(self):
        """Starts the workers again that have ended. Only the upgrade may end one."""
        for index, worker in enumerate(self.workers):
            if worker.running():
                continue
            if len(self.pids) == 1 or worker.popen.returncode not in (1, 3):
                raise LabError(f"a worker ended with {worker.popen.returncode}: {worker.said()}")
            self.workers[index] = self.start_worker()

    def replace_consumer(self):
        self.disturb(GROUPS[0])
        processes = self.consumers[GROUPS[0]]
        processes[-1].signal(signal.SIGTERM)
        processes.append(self.consume(EDGE, GROUPS[0], self.members))

    def kill_worker(self):
        self.disturb("tasks")
        self.workers[0].signal(signal.SIGKILL)
        self.workers[0] = self.start_worker()

    def kill_copier(self):
        self.copier.signal(signal.SIGKILL)
        self.copier = self.start_copier()

    def reload(self):
        """Another compression makes the forwarder reconnect."""
        self.disturb("forwarder")
        self.reloads += 1
        self.edge.reload(self.configuration(
            "edge", EDGE, self.forwarding("zstd" if self.reloads % 2 else "lz4")))

    def kill_target(self):
        self.disturb("forwarder")
        self.central.process.kill()
        self.central.start(resolved=False)

    def refused_batches(self):
        return sum(each["value"] for each in self.edge.ask("show", "counters")["counters"]
                   if each["name"] == "weir_log_refused_batches_total")

    def fill_disk(self):
        def produce(text, *options):
            path = pathlib.Path(self.soak.lab.path("ballast"))
            path.write_text(text, encoding="utf-8")
            self.here.run("kcat", "-P", "-b", EDGE, "-t", "ballast", "-X", "retries=0", *options,
                          "-l", str(path), check=False)

        def is_full():
            produce(("x" * 500000 + "\n") * 20, "-p", "0")
            log = self.edge.ask("topic", "list")["log"]
            return log["used_bytes"] == log["size_bytes"]
        self.edge.ctl("topic", "create", "late", "--partitions", str(PARTITIONS))
        self.edge.ctl("topic", "create", "ballast", "--partitions", str(BALLAST))
        produce("x\n" * 10 * BALLAST, "-X", "sticky.partitioning.linger.ms=0")
        wait_until(is_full, 60, "a full log")
        before = self.refused_batches()
        self.late = self.client("produce", EDGE, "late", PARTITIONS, RECORD_RATE, PARTITIONS)
        wait_until(lambda: self.refused_batches() > before + PARTITIONS, 30, "refused batches")

    def free_disk(self):
        self.edge.ctl("topic", "alter", "ballast", "--when-full", "drop-oldest")
        wait_until(lambda: self.edge.ask("topic", "show", "ballast")["partitions"][0]
                   ["first_offset"], 30, "dropped records")
        self.edge.ctl("topic", "create", "brief", "--partitions", "1", "--retention", "3s")
        wait_until(self.brief_records_expire, 30, "retention beside a topic that drops records")
        self.edge.ctl("topic", "delete", "ballast")

    def brief_records_expire(self):
        path = pathlib.Path(self.soak.lab.path("brief"))
        path.write_text("x", encoding="utf-8")
        self.here.run("kcat", "-P", "-b", EDGE, "-t", "brief", "-X", "retries=0", str(path),
                      check=False)
        return self.edge.ask("topic", "show", "brief")["partitions"][0]["first_offset"]

    def upgrade(self):
        self.disturb("forwarder", "tasks", *GROUPS)
        self.pids.append(self.edge.ask("upgrade", "--timeout", "1m")["pid"])

    def task_lines(self):
        lines = []
        for line in whole_lines(self.runs.read_text(encoding="utf-8")):
            seen, *head, digest, _ = line.split()
            value = log_clients.value_of(*head)
            is_whole = hashlib.md5(value.split(" ")[3].encode()).hexdigest() == digest
            lines.append(log_clients.line_of(value if is_whole else "", seen))
        return lines

    def topic_lines(self, topic):
        records = self.edge.ctl("topic", "consume", topic, "--json").stdout
        return [log_clients.line_of(record["value"], record["time_ms"] / 1000)
                for record in map(json.loads, records.splitlines())]

    def reader_rows(self, orders, tasks):
        def said(processes):
            return [line for process in processes for line in whole_lines(process.said())]
        hopeless = {(producer, number) for producer, number in tasks if number % 10 == HOPELESS}
        disturbed, workers = self.disturbed, len(self.workers)
        return [*(row_of(f"log-group-{group}", 2 * self.members, said(self.consumers[group]),
                         orders, disturbed[group]) for group in GROUPS),
                row_of("log-forwarder", 1, said([self.mirror]), orders, disturbed["forwarder"]),
                row_of("log-tasks", workers, self.task_lines(), tasks - hopeless,
                       disturbed["tasks"]),
                row_of("log-dead-letters", workers, self.topic_lines("tasks.dead-letter"), hopeless,
                       disturbed["tasks"]),
                row_of("log-transactions", 1, self.topic_lines("invoices"), tasks, math.inf)]

    def await_readers(self, orders, tasks):
        """Returns the rows when nothing is missing any more, or when that takes too long."""
        deadline = time.monotonic() + 40 * PATIENCE
        while True:
            self.supervise()
            rows = self.reader_rows(orders, tasks)
            if time.monotonic() > deadline or not any("missing" in row.errors for row in rows):
                return rows
            time.sleep(1)

    def stop(self):
        clients = [self.mirror, self.copier, *self.workers, *sum(self.consumers.values(), [])]
        for process in clients:
            process.signal(signal.SIGTERM)
        for process in clients:
            process.stop()
        old, new = self.edge.process, self.pids[-1]
        codes = [old.wait(25)]
        os.kill(new, signal.SIGTERM)
        codes.append(wait_for_orphan(new, 20))
        if any(codes) or "Sanitizer" in old.said() or "runtime error:" in old.said():
            self.soak.fail(f"the old and the new process ended with {codes}: {old.said()[-2000:]}")
        harness.assert_clean_end(self.central)


def finish_producer(name, process, clients):
    """Returns its row, and the records that were acknowledged."""
    if process.wait(30) != 0:
        raise LabError(f"{name} failed: {process.said()[-2000:]}")
    lines = whole_lines(process.said())
    acknowledged = {(record.producer, record.number) for record in parse(lines)[0]}
    return row_of(name, clients, lines, acknowledged, math.inf), acknowledged


def run(soak):
    site = Site(soak)
    watch = soak.watch(lambda: site.pids)
    soak.begin()
    # With more producers each is slower, as in the proxy's module.
    count, speed = soak.count(PRODUCERS), soak.scale ** 0.5
    producers = [site.client("produce", EDGE, "orders", count, RECORD_RATE * speed, PARTITIONS),
                 site.client("produce", EDGE, "tasks", PARTITIONS, TASK_RATE * speed, PARTITIONS)]
    events = [site.kill_worker, site.replace_consumer, site.reload, site.kill_target,
              site.kill_copier]
    events *= max(1, int(soak.seconds / 100))
    events[-1:] = site.fill_disk, site.kill_copier, site.free_disk
    for number, event in enumerate(events):
        soak.at(0.25 + 0.5 * number / len(events), event.__name__.replace("_", " "))
        site.supervise()
        event()
    soak.at(0.75)
    watch.judge()
    site.supervise()
    soak.say("upgrade")
    site.upgrade()
    for percent in range(80, 101, 2):
        soak.at(percent / 100)
        site.supervise()
    for process in *producers, site.late:
        process.signal(signal.SIGTERM)
    orders_row, orders = finish_producer("log-producers", producers[0], count)
    tasks_row, tasks = finish_producer("log-task-producers", producers[1], PARTITIONS)
    late_row, late = finish_producer("log-late-producers", site.late, PARTITIONS)
    stored_row = row_of("log-full-disk", 1, site.topic_lines("late"), late, math.inf)
    for row in orders_row, tasks_row, late_row, stored_row, *site.await_readers(orders, tasks):
        soak.report(row, watch)
    site.stop()
