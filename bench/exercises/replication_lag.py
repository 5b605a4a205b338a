"""A client that reads what it has just written, from a PostgreSQL replica behind Weir."""
# mypy: allow-untyped-calls

import contextlib
import statistics
import time
from dataclasses import dataclass
from typing import Any

from kit.model import Bars, Exercise, Result, choice, number
from kit.rig import Rig
from lab import wait_until  # type: ignore[import]
from postgres import Servers, conninfo, role_backend  # type: ignore[import]

MODES = ("replica", "primary", "wait-for-lsn", "remote-apply", "stuck-replica")
DELAY_MS, ROUNDS, PAUSE_S = 50, 200, 0.01
READ_ONLY = "-c default_transaction_read_only=on"


def connect(port: int, options: str) -> Any:
    # The list of exercises must work before the driver is installed.
    import psycopg2  # type: ignore[import]
    session = psycopg2.connect(conninfo(port, options=options))
    session.autocommit = True
    return session


def ask(session: Any, query: str, *values: object) -> Any:
    with session.cursor() as cursor:
        cursor.execute(query, values)
        return cursor.fetchone()[0]


@dataclass
class Round:
    write_ms: float
    read_ms: float
    stale_ms: float  # the age of the oldest acknowledged write that the read missed
    on_replica: bool


class Client:
    def __init__(self, port: int, mode: str, writer: Any) -> None:
        self.port, self.mode, self.writer = port, mode, writer
        self.acknowledged: list[float] = []  # when each version after 0 was committed
        self.rounds: list[Round] = []

    def write_and_read(self) -> Round:
        time.sleep(PAUSE_S)
        # Weir routes a session when it starts, so each round opens a new one.
        with contextlib.closing(connect(self.port, READ_ONLY * (self.mode != "primary"))) as reader:
            on_replica, began = ask(reader, "SELECT pg_is_in_recovery()"), time.monotonic()
            version = ask(self.writer, "UPDATE profile SET version = version + 1 RETURNING version")
            self.acknowledged.append(written := time.monotonic())
            if self.mode == "wait-for-lsn":
                position = ask(self.writer, "SELECT pg_current_wal_lsn()")
                # The function returns NULL on a primary, which needs no wait.
                while ask(reader, "SELECT pg_last_wal_replay_lsn() < %s", position):
                    time.sleep(0.001)
            seen, now = ask(reader, "SELECT version FROM profile"), time.monotonic()
        stale_s = now - self.acknowledged[seen] if seen < version else 0
        self.rounds.append(Round(1000 * (written - began), 1000 * (now - written), 1000 * stale_s,
                                 on_replica))
        return self.rounds[-1]


def start_weir(rig: Rig, servers: list[Any], max_lag: str) -> int:
    # On a busy machine, a check that times out must not take a server out.
    health = {"interval": "200ms", "timeout": "150ms", "fall": 100}
    plane, port = rig.proxy({
        "routes": [{"name": "reads", "postgres": {"read-only": True}, "backend": "replicas"}],
        "backends": [role_backend("primary", "primary", servers, **health),
                     role_backend("replicas", "replica", servers, **health, **{"max-lag": max_lag})
                     | {"fallback": "primary"}]}, {"protocol": "postgres", "backend": "primary"})
    rig.metrics_of(plane)  # its control plane runs the checks
    wait_until(lambda: {("primary", "pg1"), ("replicas", "pg2")} == {
        (server["backend"], server["name"]) for server in plane.ask("show", "servers")["servers"]
        if server["state"] == "active"}, 60, "the health checks")
    return port


def measure(rig: Rig, value: str) -> Result:
    mode, has_delay, delay = value.partition("@")
    is_stuck = choice(mode, *MODES) == "stuck-replica"
    delay_ms = number(delay, 0, 600_000 if mode == "replica" else 500) if has_delay else DELAY_MS
    # The servers trust every client, so they get a loopback interface of their own.
    namespace = rig.lab.namespace("db")
    with namespace.entered(), Servers(namespace) as servers:
        primary = servers.primary("pg1", 5431, synchronous_standby_names="*",
                                  synchronous_commit="local")
        primary.sql("CREATE TABLE profile AS SELECT 0 AS version")
        replica = servers.replica("pg2", 5432, primary, recovery_min_apply_delay=delay_ms)
        wait_until(lambda: primary.sql("SELECT sync_state FROM pg_stat_replication") == "sync", 60,
                   "the replica's connection")
        port = start_weir(rig, servers.all, "1s" if is_stuck else "1h")
        if is_stuck:
            replica.sql("SELECT pg_wal_replay_pause()")
        options = "-c synchronous_commit=remote_apply" * (mode == "remote-apply")
        with contextlib.closing(connect(port, options)) as writer:
            client = Client(port, mode, writer)
            for _ in range(5 if rig.short else ROUNDS):
                client.write_and_read()
            if is_stuck and client.rounds[-1].on_replica:
                wait_until(lambda: not client.write_and_read().on_replica, 60, "the fallback")
    rounds = client.rounds
    return Result({
        "stale reads (%)": 100 * statistics.fmean(each.stale_ms > 0 for each in rounds),
        "stalest (ms)": max(each.stale_ms for each in rounds),
        "on the replica (%)": 100 * statistics.fmean(each.on_replica for each in rounds),
        "write p50 (ms)": statistics.median(each.write_ms for each in rounds),
        "read p50 (ms)": statistics.median(each.read_ms for each in rounds)})


EXERCISE = Exercise(
    question="Does a client see its own write when it reads from a replica?",
    setting="mode",
    values=("replica@0", *MODES),
    measure=measure,
    claims={
        "a lagging replica gives stale reads, and the three remedies none": lambda table:
            [table.at(mode, "stale reads (%)") > 0 for mode in MODES]
            == [True, False, False, False, True]},
    panels=(Bars(("stale reads (%)", "on the replica (%)"), "share of the reads"),
            Bars(("write p50 (ms)", "read p50 (ms)"), "median latency")),
    tools=("pg_createcluster",),  # of Debian's PostgreSQL server
    needs_root=True)
