"""The cost of a packet when a worker takes few or many from the queue at once."""

from kit.model import Bars, Exercise, Result, falls, number
from kit.packets import CYCLES, Forwarder
from kit.rig import Rig


def measure(rig: Rig, value: str) -> Result:
    forwarder = Forwarder(rig, node={"burst-size": number(value, 1, 32)})
    return Result({**forwarder.saturate(1024)})


EXERCISE = Exercise(
    question="Why do packet processors work in bursts?",
    setting="node.burst-size",
    values=("1", "2", "4", "8", "16", "32"),
    measure=measure,
    claims={
        "small bursts cost more per packet": lambda table:
            falls(table.at(size, CYCLES) for size in ("1", "2", "4", "32"))},
    panels=(Bars((CYCLES,)),))
