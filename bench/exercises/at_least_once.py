"""A worker that dies after a task's effect and before the commit of its offset."""
# mypy: allow-untyped-calls

import contextlib
import json
import signal
import sqlite3
import subprocess
import sys
from typing import Any

from kit.broker import TOPIC, Broker
from kit.model import Bars, Exercise, Result, choice
from kit.rig import Rig
from lab import LabError, python_command, run, wait_until  # type: ignore[import]

CRASHES = 2

# Books one payment. With a unique task column, SQLite ignores a second booking of the same task.
# The first deliveries of some tasks then kill the worker, which is this program's parent.
CONSUMER = f"""
import os, sqlite3, sys
task, amount = int(os.environ["WEIR_RECORD_OFFSET"]), int(sys.stdin.read())
with sqlite3.connect(sys.argv[1]) as bank:
    bank.execute("INSERT OR IGNORE INTO bookings VALUES (?, ?)", (task, amount))
    bank.execute("INSERT INTO deliveries VALUES (?)", (task,))
    crashes = bank.execute("DELETE FROM crashes WHERE task = ?", (task,)).rowcount
if crashes:
    os.kill(os.getppid(), {int(signal.SIGKILL)})
"""


def book_in_transactions(rig: Rig, broker: Broker, payments: int, crashes: int) -> Result:
    """Books each payment as a record of a second topic, in one transaction with its offset."""
    address, weirctl = f"127.0.0.1:{broker.port}", broker.plane.weirctl
    run([*weirctl, "topic", "create", "bookings"])
    worker = [*python_command("kafka_teller.py"), address, "worker", TOPIC, "bookings", "--copy",
              "--batch=1"]
    killed = sum(run([*worker, f"--die-at={1 + 2 * i}"], timeout=120, check=False).returncode ==
                 -signal.SIGKILL for i in range(crashes))
    last = rig.lab.start("worker", worker)
    wait_until(lambda: not broker.plane.ask("group", "show", "tellers")["lag"], 60, "the bookings")
    last.stop()
    booked = run([*weirctl, "topic", "consume", "bookings"]).stdout.split()
    written = run(["kcat", "-C", "-b", address, "-t", "bookings", "-e", "-q", "-X",
                   "isolation.level=read_uncommitted"]).stdout.split()
    return Result({"payments": payments, "crashes": killed, "deliveries": len(written),
                   "payments booked": len(booked),
                   "overcharged": sum(map(int, booked)) - 100 * payments})


def measure(rig: Rig, value: str) -> Result:
    consumer = choice(value, "plain", "idempotent", "transactional")
    unique = "UNIQUE" if consumer == "idempotent" else ""
    payments, crashes = (4, 1) if rig.short else (20, CRASHES)
    broker = Broker(rig, "power-cut")
    weirctl, path = broker.plane.weirctl, rig.lab.path("bank")
    subprocess.run([*weirctl, "topic", "produce", TOPIC], input=b"100\n" * payments,
                   stdout=subprocess.DEVNULL, timeout=60, check=True)
    if consumer == "transactional":
        return book_in_transactions(rig, broker, payments, crashes)
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as bank:
        def ask(query: str) -> Any:
            return bank.execute(query).fetchall()[0][0]

        bank.executescript(f"CREATE TABLE bookings (task {unique}, amount);"
                           "CREATE TABLE deliveries (task); CREATE TABLE crashes (task);")
        bank.executemany("INSERT INTO crashes VALUES (?)", [(1 + 2 * i,) for i in range(crashes)])
        killed = 0
        while True:
            group = run([*weirctl, "--json", "group", "list"]).stdout
            left = sum(each["lag"] for each in json.loads(group)["groups"]) if killed else payments
            worker = run([*weirctl, "topic", "work", TOPIC, "--count", str(left), "--",
                          sys.executable, "-S", "-c", CONSUMER, path], timeout=120, check=False)
            if worker.returncode != -signal.SIGKILL:
                break
            killed += 1
        if worker.returncode:
            raise LabError(worker.stderr)
        return Result({"payments": payments, "crashes": killed,
                       "deliveries": ask("SELECT count(*) FROM deliveries"),
                       "payments booked": ask("SELECT count(*) FROM bookings"),
                       "overcharged": ask("SELECT sum(amount) FROM bookings") - 100 * payments})


EXERCISE = Exercise(
    question="What happens to a task when its worker crashes?",
    setting="consumer",
    values=("plain", "idempotent", "transactional"),
    measure=measure,
    claims={
        "each crash repeats a delivery": lambda table:
            all(table.at(consumer, "deliveries") > table.at(consumer, "payments")
                for consumer in table.rows),
        "only the plain consumer overcharges": lambda table:
            [amount > 0 for amount in table.column("overcharged")] == [True, False, False]},
    panels=(Bars(("payments", "deliveries", "payments booked"), "records"),))
