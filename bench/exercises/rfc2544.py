"""weir-pktgen's search for the zero-loss rate of a device whose capacity is known."""

from kit.model import Bars, Exercise, Result, falls, number
from kit.packets import Forwarder
from kit.rig import Rig

CAPACITY, BUFFER = 65000, 50000  # the rate and the burst of a packet limit
# The short form's trials are so slow that the queues hold all packets of a stall.
SHORT_CAPACITY, SHORT_BUFFER = 150, 850
FOUND, EXPECTED = "found (packets/s)", "capacity + buffer / seconds"


def measure(rig: Rig, value: str) -> Result:
    seconds = number(value, 1, 10)
    capacity, buffer = (SHORT_CAPACITY, SHORT_BUFFER) if rig.short else (CAPACITY, BUFFER)
    forwarder = Forwarder(rig, limit={"unit": "packets", "rate": f"{capacity}/s", "burst": buffer})
    forwarder.start_generator("--search", "--seconds", seconds,
                              "--rate", 1600 if rig.short else "160k",
                              "--resolution", 800 if rig.short else "10k")
    report = forwarder.report()
    return Result({FOUND: report["throughput_per_second"], EXPECTED: capacity + buffer / seconds,
                   "limited by": report["limit"]})


EXERCISE = Exercise(
    question="Why must a throughput test last so long?",
    setting="seconds per trial",
    values=("1", "4"),
    measure=measure,
    claims={
        "a short trial overstates the capacity": lambda table:
            falls(table.column(FOUND))},
    panels=(Bars((FOUND, EXPECTED), "packets per second"),))
