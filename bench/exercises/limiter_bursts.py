"""Bursts around the end of a period, against each algorithm of the rate limiter."""

import asyncio
import bisect

from kit.clients import Clients, Sample
from kit.model import Bars, Curves, Exercise, Result
from kit.origin import Origin, backend_of
from kit.rig import Config, Rig

QUOTA, PERIOD_SECONDS = 20, 2
BURSTS = ((0, 1), (1.8, 30), (2.2, 30), (4.6, 30))  # second, and requests
PEAK = "most in one second"


async def delayed(clients: Clients, delay_s: float, count: int) -> list[Sample]:
    await asyncio.sleep(delay_s)
    return await clients.burst(count)


async def scenario(rig: Rig, algorithm: str) -> Result:
    origin = Origin(0)
    # The short form has one burst in a period that does not end.
    limit: Config = {"name": "all", "algorithm": algorithm,
                     "rate": f"{QUOTA}/h" if rig.short else f"{QUOTA}/{PERIOD_SECONDS}s"}
    if algorithm == "leaky-bucket":
        limit["max-delay"] = f"{PERIOD_SECONDS}s"
    config = await backend_of([origin], {}, {"rate-limits": ["all"]})
    _, port = rig.proxy(config | {"rate-limits": [limit]})
    clients = Clients(port)
    bursts = await asyncio.gather(*(delayed(clients, *burst)
                                    for burst in (((0, 30),) if rig.short else BURSTS)))
    samples = [sample for burst in bursts for sample in burst]
    times = [time - clients.began for time in origin.arrivals]
    return Result({"passed": len(times), "refused": sum(each.status == 429 for each in samples),
                   PEAK: max(bisect.bisect(times, time + 1) - index
                             for index, time in enumerate(times)),
                   "longest delay (ms)": 1000 * max(each.latency_s for each in samples)},
                  [(tick / 50, bisect.bisect(times, tick / 50)) for tick in range(350)])


EXERCISE = Exercise(
    question="How do limiters with the same rate treat the same bursts?",
    setting="algorithm",
    values=("fixed-window", "sliding-window", "token-bucket", "leaky-bucket"),
    measure=lambda rig, value: asyncio.run(scenario(rig, value)),
    claims={
        "the fixed window has the highest peak": lambda table:
            table.at("fixed-window", PEAK) == max(table.column(PEAK)),
        "the leaky bucket has the lowest peak, and delays its clients": lambda table:
            table.at("leaky-bucket", PEAK) == min(table.column(PEAK))
            and table.at("leaky-bucket", "longest delay (ms)") > 1000},
    panels=(Bars((PEAK,)), Curves("time (s)", "requests passed so far")))
