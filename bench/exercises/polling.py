"""Latency and CPU use of a lightly loaded worker that spins or sleeps."""
# mypy: allow-untyped-calls

import time

from kit.model import Bars, Exercise, Result, falls, rises
from kit.packets import Forwarder
from kit.rig import Config, Rig
from lab import wait_until  # type: ignore[import]

RATE = 10  # so that the sleeps reach their limit between two packets


def measure(rig: Rig, value: str) -> Result:
    node: Config = {"poll": "busy"} if value == "busy" else {"poll": "adaptive", "sleep-max": value}
    forwarder = Forwarder(rig, node=node)
    forwarder.start_generator("--rate", RATE, "--seconds", 100)
    wait_until(lambda: forwarder.worker()["packets"] > 15, 30, "packets")
    began, before_us = time.monotonic(), forwarder.plane.cpu_us()
    time.sleep(0.1 if rig.short else 9)
    cpu_percent = (forwarder.plane.cpu_us() - before_us) / (time.monotonic() - began) / 1e4
    sleeps = forwarder.worker()["sleeps"]
    latency_us = forwarder.stop_generator()["latency_us"]
    return Result({"sleeps": sleeps, "CPU (%)": cpu_percent, "p50 (us)": latency_us["p50"],
                   "p90 (us)": latency_us["p90"]})


EXERCISE = Exercise(
    question="How much latency does an idle worker trade for its CPU?",
    setting="sleep-max",
    values=("busy", "20us", "200us", "1ms"),
    measure=measure,
    claims={
        "longer sleeps use less CPU time": lambda table:
            falls(table.at(sleep, "CPU (%)") for sleep in ("busy", "20us", "1ms")),
        "longer sleeps add latency": lambda table:
            rises(table.at(sleep, "p50 (us)") for sleep in ("busy", "200us", "1ms"))},
    panels=(Bars(("CPU (%)",)), Bars(("p50 (us)", "p90 (us)"), "latency", logarithmic=True)))
