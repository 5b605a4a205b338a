"""Concurrent writes that share Raft's flushes and messages."""
# mypy: allow-untyped-calls

from cluster import API_PORT, KEY  # type: ignore[import]
from kit.model import Bars, Exercise, Result, falls, number, rises
from kit.raft import start_cluster
from kit.rig import Rig, read_metric
from kit.wrk import wrk

COUNTERS = ("weir_cluster_journal_flush_duration_seconds_count", "weir_cluster_messages_total")


def measure(rig: Rig, value: str) -> Result:
    clients = number(value, 1, 256)
    leader = f"{start_cluster(rig, 3).leader().host}:{API_PORT}"
    before = [read_metric(leader, name) for name in COUNTERS]
    figures = wrk(rig, clients, f"http://{leader}/v1/key.put", "--",
                  '{"key": "key-%04d", "value": "value"}', f"Bearer {KEY}", script="puts.lua")
    flushes, messages = (read_metric(leader, name) - old for name, old in zip(COUNTERS, before))
    return Result({"writes/s": figures["per_second"], "p50 (ms)": figures["p50"] / 1000,
                   "writes per flush": figures["requests"] / flushes,
                   "messages per write": messages / figures["requests"]})


EXERCISE = Exercise(
    question="Why does Raft's throughput grow with the number of clients?",
    setting="clients",
    values=("1", "4", "16", "64"),
    measure=measure,
    claims={
        "more clients share each flush and each message": lambda table:
            rises(table.column("writes per flush")) and falls(table.column("messages per write"))},
    panels=(Bars(("writes/s",)), Bars(("writes per flush", "messages per write"), "on the leader")),
    tools=("wrk",))
