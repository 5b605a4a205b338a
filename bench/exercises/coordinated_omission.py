"""The same server pause, measured by a closed and by an open loop."""

import asyncio

from kit.clients import Clients, percentile_curve, percentile_ms
from kit.model import Curves, Exercise, Result, choice
from kit.origin import Origin, backend_of
from kit.rig import Rig

RATE, CLIENTS = 200, 4


async def scenario(rig: Rig, loop: str) -> Result:
    seconds = 1 if rig.short else 10
    origin = Origin(0.002)
    _, port = rig.proxy(await backend_of([origin], {}))
    clients = Clients(port)
    asyncio.get_running_loop().call_later(seconds / 5, origin.pause, 1)
    if loop == "open":
        samples = await clients.open_loop(RATE, seconds)
    else:
        samples = await clients.closed_loop(CLIENTS, RATE * seconds // CLIENTS, CLIENTS / RATE)
    return Result({"requests": len(samples), "most in flight": origin.peak_in_flight,
                   **{f"p{percent} (ms)": percentile_ms(samples, percent)
                      for percent in (50, 95, 99)}, "max (ms)": percentile_ms(samples, 100)},
                  percentile_curve(samples))


EXERCISE = Exercise(
    question="Why do two load generators report different percentiles for one server?",
    setting="loop",
    values=("closed", "open"),
    measure=lambda rig, value: asyncio.run(scenario(rig, choice(value, "closed", "open"))),
    claims={
        "the closed loop's p99 hides the pause": lambda table:
            table.at("open", "p99 (ms)") > 10 * table.at("closed", "p99 (ms)")},
    panels=(Curves("percentile", "latency (ms)"),))
