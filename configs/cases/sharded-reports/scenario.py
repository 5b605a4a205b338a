"""SQL over three shards. A tenant moves under writes, a shard crashes, and so does a transfer."""
# mypy: allow-untyped-calls

import itertools
import json
import re
import runpy
import threading
from concurrent.futures import ThreadPoolExecutor

from bench.cases.stage import Reply, Stage, percentile
from postgres import Servers  # type: ignore[import]

WEB, DATABASE, APP = 8080, 5432, 9001
PORTS = {"reports": 5440, "shard_a": 5441, "shard_b": 5442, "shard_c": 5443}  # by database
MOVED, CENTS = 0, 100


class Reports:
    def __init__(self, stage: Stage, servers: Servers) -> None:
        self.stage, self.app = stage, runpy.run_path(str(stage.case / "app.py"))
        self.servers = {name: servers.primary(name, stage.port(port), max_prepared_transactions=8,
                                              fsync=stage.pick("off", "on"))
                        for name, port in PORTS.items()}
        for name, server in self.servers.items():
            server.sql(f"CREATE DATABASE {name}")
        stage.weir()
        self.command("setup")
        stage.app(stage.address(DATABASE), "serve", stage.address(APP))
        self.ids = itertools.count()
        self.acknowledged: list[tuple[int, int, int]] = []

    def command(self, *words: object, status: int = 0) -> None:
        self.stage.run_app(self.stage.address(DATABASE), *words, status=status)

    def sql(self, database: str, query: str) -> str:
        return str(self.servers[database].sql(query, dbname=database))

    def order(self, tenant: int) -> Reply:
        number = next(self.ids)
        order = {"tenant": tenant, "id": number, "cents": 1 + number * 7919 % 10000}
        reply = self.stage.request(WEB, "POST", "/orders", json.dumps(order))
        if reply.status == 201:
            self.acknowledged.append((tenant, number, order["cents"]))
        return reply

    def unsharded_totals(self) -> list[list[int]]:
        """Runs the report's query on one local table of all acknowledged orders."""
        session = self.app["Session"](self.stage.address(DATABASE), "reports")
        session("CREATE TEMPORARY TABLE orders AS SELECT * FROM unnest(%s, %s, %s) "
                "AS unsharded (tenant, id, cents)", *map(list, zip(*self.acknowledged)))
        rows = session(self.app["TOTALS"])
        session.close()
        return sorted([int(value) for value in row] for row in rows)

    def check_totals(self, claim: str) -> None:
        totals = self.stage.request(WEB, "GET", "/totals").json()
        self.stage.check(claim, totals == self.unsharded_totals(),
                         f"{sum(row[1] for row in totals)} of {len(self.acknowledged)} orders",
                         "Partitions. Each acknowledged order must be in exactly one attached "
                         "table.")

    def remote_queries(self, query: str, shown: int) -> list[str]:
        """Prints the start of a query's plan, and returns what the plan sends to shards."""
        plan = self.sql("reports", f"EXPLAIN (VERBOSE, COSTS OFF) {query}")
        lines = [line for line in plan.splitlines() if "Output:" not in line]
        print(*(f"{'':10}| {line}" for line in lines[:shown] + ["..."] * (len(lines) > shown)),
              sep="\n")
        return re.findall("Remote SQL: (.*)", plan)

    def fill(self) -> None:
        stage, tenants, count = self.stage, self.app["TENANTS"], self.stage.pick(120, 12000)
        stage.step(f"Orders: {count} of {len(tenants)} tenants")
        replies = stage.load(self.order, [tenants[i % len(tenants)] for i in range(count)], 4)
        self.sql("reports", "ANALYZE orders")
        stage.figure("median time of an order", f"{percentile((r.ms for r in replies), 50):.1f} ms")
        size = int(self.sql("shard_a", f"SELECT pg_total_relation_size('orders_{MOVED}')"))
        stage.figure("table and index per order", f"{size * len(tenants) / count:.0f} bytes")
        self.check_totals("the totals equal those of an unsharded copy")
        remote = self.remote_queries(self.app["TENANT_TOTAL"].format(1), 4)
        stage.check("one tenant's query goes to one shard", len(remote) == 1,
                    f"{len(remote)} remote query",
                    "Partition pruning. A condition on the partition key selects one table.")
        remote = self.remote_queries(self.app["TOTALS"], 4)
        pushed = sum("sum(cents)" in query for query in remote)
        stage.check("the shards compute the sums", pushed == len(remote) == len(tenants),
                    f"{pushed} of {len(remote)} remote queries aggregate",
                    "Aggregate push-down. It needs the partition key in GROUP BY.")
        times = [stage.request(WEB, "GET", "/totals").ms for _ in range(9)]
        stage.figure("median time of a report", f"{percentile(times, 50):.1f} ms")

    def move(self) -> None:
        stage, stop, before = self.stage, threading.Event(), len(self.acknowledged)
        stage.step(f"Move: tenant {MOVED} goes from shard_a to shard_c while four clients write")

        def write() -> list[Reply]:
            return [self.order(MOVED) for _ in iter(stop.is_set, True)]

        with ThreadPoolExecutor(4) as pool:
            writers = [pool.submit(write) for _ in range(4)]
            try:
                stage.wait_until(lambda: len(self.acknowledged) > before + 20, "the writers")
                self.command("move", MOVED, "shard_c")
                before = len(self.acknowledged)
                stage.eventually(lambda: len(self.acknowledged) > before + 20)
            finally:
                stop.set()
        replies = [reply for writer in writers for reply in writer.result()]
        stored = set(map(int, self.sql("shard_c", f"SELECT id FROM orders_{MOVED}").split()))
        due = {number for tenant, number, _ in self.acknowledged if tenant == MOVED}
        failed = sum(reply.status != 201 for reply in replies)
        stage.check("no write fails, and the new shard has every order",
                    stored == due and failed == 0,
                    f"{failed} of {len(replies)} failed, {len(due - stored)} of {len(due)} lost",
                    "Live migration. Orders arrive during the copy. Copy those under the lock, in "
                    "the transaction that exchanges the partitions.")
        stage.figure("longest write", f"{max(reply.ms for reply in replies):.0f} ms")

    def crash_shard(self) -> None:
        stage = self.stage
        stage.step("Failure: shard_b crashes")
        self.servers["shard_b"].stop()
        report = stage.request(WEB, "GET", "/totals").status
        served = [tenant for tenant in self.app["TENANTS"]
                  if stage.request(WEB, "GET", f"/totals/{tenant}").status == 200]
        stage.check("the report fails instead of giving a partial sum", report == 500,
                    f"status {report}",
                    "Scatter-gather. A report needs every shard.")
        stage.check("tenants of other shards are served", served == [0, 2, 3, 5], str(served),
                    "Fault isolation. Only tenants 1 and 4 are on shard_b.")
        self.servers["shard_b"].start()
        stage.wait_until(lambda: stage.request(WEB, "GET", "/totals").status == 200, "the report")
        self.check_totals("after its restart, the totals are right")

    def balances(self) -> list[int]:
        return [int(self.sql(shard, "SELECT * FROM account")) for shard in ("shard_a", "shard_b")]

    def crash_transfers(self) -> None:
        stage = self.stage
        stage.step(f"Failure: the coordinator of a transfer of {CENTS} cents is killed")
        for protocol, point, claim, expected in (
                ("plain", "half-committed", "between two plain commits, the money vanishes",
                 (0, -CENTS, 0)),
                ("two-phase", "prepared", "before the decision, recovery undoes both halves",
                 (2, 0, 0)),
                ("two-phase", "half-committed", "after the decision, recovery completes both",
                 (1, -CENTS, CENTS)),
                ("two-phase", "", "without a crash, both commit", (0, -CENTS, CENTS))):
            before = self.balances()
            self.command("transfer", protocol, "shard_a", "shard_b", CENTS, point,
                         status=-9 if point else 0)
            in_doubt = self.count_prepared()
            self.command("recover")
            found = (in_doubt, *(new - old for new, old in zip(self.balances(), before)))
            stage.check(claim, found == expected and self.count_prepared() == 0,
                        "{} in doubt, then {:+} and {:+}".format(*found),
                        "The commit point. Record the decision after both shards have prepared, "
                        "and before either commits. Recovery follows that record on every shard.")
            if self.count_prepared():  # its locks would block the next transfer
                return

    def count_prepared(self) -> int:
        return sum(int(self.sql(name, "SELECT count(*) FROM pg_prepared_xacts")) for name in PORTS)


def run(stage: Stage) -> None:
    namespace = stage.isolate("pg_createcluster")
    reports = Reports(stage, stage.cleanup.enter_context(Servers(namespace)))
    reports.fill()
    reports.move()
    reports.crash_shard()
    reports.crash_transfers()
