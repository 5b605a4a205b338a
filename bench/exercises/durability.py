"""The price of each durability level, and what a killed process leaves of its records."""

from kit.broker import Broker
from kit.model import Bars, Exercise, Result, choice, falls
from kit.rig import Rig

LEVELS = ("power-cut", "process-crash", "none")
LOST = "lost by kill -9"


def measure(rig: Rig, value: str) -> Result:
    broker = Broker(rig, choice(value, *LEVELS))
    row = broker.produce(1)
    return Result(row | {LOST: sum(broker.lost_in_crash() for _ in range(1 if rig.short else 3))})


EXERCISE = Exercise(
    question="What does each durability level cost a single producer?",
    setting="durability",
    values=LEVELS,
    measure=measure,
    claims={
        "each higher level takes longer": lambda table:
            falls(table.column("p50 (us)")),
        "only `none` loses acknowledged records": lambda table:
            [lost > 0 for lost in table.column(LOST)] == [False, False, True]},
    panels=(Bars(("records/s",)), Bars(("p50 (us)", "p99 (us)"), "latency of an acknowledgement")))
