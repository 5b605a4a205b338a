"""The cost of an established packet in each forwarding mode."""

from kit.model import Bars, Exercise, Result, choice
from kit.packets import CYCLES, DRIVER, Forwarder
from kit.rig import Rig

MODES = ("direct", "ipip", "gre", "nat", "fullnat")
FLOWS = 1024


def measure(rig: Rig, value: str) -> Result:
    forwarder = Forwarder(rig, choice(value, *MODES))
    figures = forwarder.saturate(FLOWS)
    return Result({"table entries per flow": forwarder.worker()["flows"] / FLOWS,
                   CYCLES: figures[CYCLES], DRIVER: figures[DRIVER]})


EXERCISE = Exercise(
    question="What does each way of reaching a server cost the balancer?",
    setting="forward",
    values=MODES,
    measure=measure,
    claims={
        "only NAT and FullNAT keep a second entry": lambda table:
            table.column("table entries per flow") == [1, 1, 1, 2, 2]},
    panels=(Bars((CYCLES,)),))
