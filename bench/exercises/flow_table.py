"""The cost of a packet as the flow table outgrows each CPU cache."""

from kit.model import Bars, Exercise, Result, number
from kit.packets import CYCLES, DRIVER, Forwarder
from kit.rig import Rig

ENTRIES_PER_FLOW = 16  # a flow is on probation at first, and an eighth of the table is for those
CACHE_LINE = 64


def measure(rig: Rig, value: str) -> Result:
    flows = number(value, 64, 1 << 22)
    forwarder = Forwarder(rig, node={"flows": {"per-worker": ENTRIES_PER_FLOW * flows}})
    figures = forwarder.saturate(flows)
    entries = forwarder.worker()["flows"]
    return Result({"flows in the table": entries,
                   "one cache line each (KiB)": entries * CACHE_LINE // 1024,
                   CYCLES: figures[CYCLES], DRIVER: figures[DRIVER]})


EXERCISE = Exercise(
    question="Is a hash table lookup really constant time?",
    setting="flows",
    values=("256", "4096", "65536", "262144", "1048576"),
    measure=measure,
    claims={
        "a million flows cost less than twice as much per packet as 256": lambda table:
            table.at("1048576", CYCLES) < 2 * table.at("256", CYCLES)},
    panels=(Bars((CYCLES,)),))
