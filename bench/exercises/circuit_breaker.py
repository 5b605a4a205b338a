"""An outage in which the servers hang, with and without the backend's circuit breaker."""

import asyncio

from kit.clients import Clients, per_second, percentile_ms
from kit.model import Bars, Curves, Exercise, Result, rises
from kit.origin import Origin, backend_of
from kit.rig import Config, Rig

RATE = 200
MEDIAN = "median time to fail (ms)"


async def scenario(rig: Rig, open_duration: str) -> Result:
    calm_s, outage_s, after_s = (0.1, 2.5, 0.1) if rig.short else (2, 4, 8)
    origins = [Origin(0.005), Origin(0.005)]
    settings: Config = {"timeout": "500ms"}
    if open_duration != "off":
        settings["backend-breaker"] = {"open-duration": open_duration}
    _, port = rig.proxy(await backend_of(origins, settings))
    clients = Clients(port)
    await clients.open_loop(RATE, calm_s)
    before = sum(len(origin.arrivals) for origin in origins)
    for origin in origins:
        origin.running.clear()
    outage = await clients.open_loop(RATE, outage_s)
    reached = sum(len(origin.arrivals) for origin in origins) - before
    for origin in origins:
        origin.running.set()
    after = await clients.open_loop(RATE, after_s)
    arrivals = (time - clients.began for origin in origins for time in origin.arrivals)
    return Result({"requests in the outage": len(outage), "reached a server": reached,
                   MEDIAN: percentile_ms(outage, 50),
                   "refused after the outage": sum(each.status != 200 for each in after)},
                  per_second(arrivals, after[-1].sent_s))


EXERCISE = Exercise(
    question="What does a circuit breaker save during an outage, and what does it cost?",
    setting="open-duration",
    values=("off", "100ms", "2s"),
    measure=lambda rig, value: asyncio.run(scenario(rig, value)),
    claims={
        "an open breaker fails at once, and spares the servers": lambda table:
            all(table.at("2s", column) < table.at("off", column) / 4
                for column in (MEDIAN, "reached a server")),
        "a longer pause refuses more after the outage": lambda table:
            rises(table.column("refused after the outage"))},
    panels=(Bars((MEDIAN,)), Curves("time (s)", "requests per second at the servers")))
