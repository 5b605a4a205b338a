"""Many clients ask for one object that is not in the cache."""

import asyncio

from kit.clients import Clients, percentile_ms
from kit.model import Bars, Exercise, Result
from kit.origin import Origin, backend_of
from kit.rig import Rig

WORKERS, SERVICE_SECONDS = 8, 0.2


async def scenario(rig: Rig, wait_timeout: str) -> Result:
    origin = Origin(SERVICE_SECONDS, WORKERS, "Cache-Control: max-age=60\r\n")
    config = await backend_of([origin], {}, {"cache": {"wait-timeout": wait_timeout}})
    _, port = rig.proxy(config | {"cache": {"memory": "16MiB"}})
    samples = await Clients(port).burst(24 if rig.short else 200)
    return Result({"responses": sum(sample.status == 200 for sample in samples),
                   "fetches": len(origin.arrivals), "p50 (ms)": percentile_ms(samples, 50),
                   "max (ms)": percentile_ms(samples, 100)})


EXERCISE = Exercise(
    question="What happens when 200 clients miss the same object at once?",
    setting="wait-timeout",
    values=("1ms", "100ms", "5s"),
    measure=lambda rig, value: asyncio.run(scenario(rig, value)),
    claims={
        "only a timeout above the server's latency collapses the requests": lambda table:
            table.column("fetches") == [200, 200, 1]},
    panels=(Bars(("fetches",), "fetches from the server"),
            Bars(("p50 (ms)", "max (ms)"), "latency")))
