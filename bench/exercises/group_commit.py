"""Producers that share the log's flushes."""

from kit.broker import Broker
from kit.model import Bars, Exercise, Result, number, rises
from kit.rig import Rig


def measure(rig: Rig, value: str) -> Result:
    producers = number(value, 1, 512)
    row = Broker(rig, "power-cut").produce(producers)
    return Result(row | {"records per flush": float(row["records"]) / float(row["flushes"])})


EXERCISE = Exercise(
    question="How can a log acknowledge more durable writes than its disk has flushes?",
    setting="producers",
    values=("1", "4", "16", "64", "256"),
    measure=measure,
    claims={
        "more producers get more records with fewer flushes": lambda table:
            rises(table.at(producers, "records/s") for producers in ("1", "4", "16", "256"))
            and table.at("256", "flushes/s") < table.at("1", "flushes/s"),
        "each flush covers more records as the load grows": lambda table:
            rises(table.column("records per flush"))},
    panels=(Bars(("records/s", "flushes/s"), "per second"), Bars(("records per flush",))))
