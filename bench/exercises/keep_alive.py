"""The cost of a request on an open connection, and on a connection of its own."""

from kit.model import Bars, Exercise, Result, choice
from kit.rig import Rig
from kit.wrk import FIXED_RESPONSE, wrk

CONNECTIONS = 32
CPU, KERNEL = "CPU per request (us)", "in the kernel (%)"


def measure(rig: Rig, value: str) -> Result:
    header = f"Connection: {choice(value, 'keep-alive', 'close')}"
    plane, port = rig.proxy(FIXED_RESPONSE)
    before_us, before_ticks = plane.cpu_us(), plane.cpu_ticks()
    figures = wrk(rig, CONNECTIONS, "--header", header, f"http://127.0.0.1:{port}/")
    cpu_us = plane.cpu_us() - before_us
    user, kernel = (now - before for now, before in zip(plane.cpu_ticks(), before_ticks))
    return Result({"requests": figures["requests"],
                   "connections": plane.ask("show", "listeners")["listeners"][0]["accepted"],
                   "requests/s": figures["per_second"],
                   CPU: cpu_us / figures["requests"], KERNEL: 100 * kernel / max(1, user + kernel)})


EXERCISE = Exercise(
    question="What does a new connection for each request cost?",
    setting="Connection",
    values=("keep-alive", "close"),
    measure=measure,
    claims={
        "a new connection at least doubles the CPU time": lambda table:
            table.at("close", CPU) > 2 * table.at("keep-alive", CPU),
        "most of that time is the kernel's": lambda table:
            table.at("close", KERNEL) > 75},
    panels=(Bars((CPU,)), Bars(("requests/s",))),
    tools=("wrk",))
