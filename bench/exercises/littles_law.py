"""Little's law and the bounds of a closed system, against a server with four workers."""

import asyncio
import statistics
import time

from kit.clients import Clients
from kit.model import Bars, Exercise, Result, number
from kit.origin import Origin, backend_of
from kit.rig import Rig

WORKERS, SERVICE_SECONDS = 4, 0.02


async def count_in_flight(origin: Origin, counts: list[int]) -> None:
    while True:
        counts.append(origin.in_flight)
        await asyncio.sleep(0.003)


async def scenario(rig: Rig, count: int) -> Result:
    origin = Origin(SERVICE_SECONDS, WORKERS)
    _, port = rig.proxy(await backend_of([origin], {}))
    clients = Clients(port)
    # The model has one input: the latency without a queue.
    unloaded_s = statistics.mean(
        sample.latency_s for sample in await clients.closed_loop(1, 3 if rig.short else 30))
    model_rate = min(count, WORKERS) / unloaded_s
    each = 4 if rig.short else max(4, round(4 * model_rate / count))
    counts: list[int] = []
    counter, began = asyncio.create_task(count_in_flight(origin, counts)), time.monotonic()
    samples = await clients.closed_loop(count, each)
    rate = len(samples) / (time.monotonic() - began)
    counter.cancel()
    latency_s = statistics.mean(sample.latency_s for sample in samples)
    return Result({"requests/s": rate, "model (requests/s)": model_rate,
                   "latency (ms)": 1000 * latency_s, "model (ms)": 1000 * count / model_rate,
                   "rate x latency": rate * latency_s,
                   "counted in the server": statistics.mean(map(float, counts))})


EXERCISE = Exercise(
    question="Can one measurement predict throughput and latency at any concurrency?",
    setting="clients",
    values=("1", "2", "4", "8", "16", "32"),
    measure=lambda rig, value: asyncio.run(scenario(rig, number(value, 1, 256))),
    claims={
        "rate x latency equals the number of clients": lambda table:
            all(0.9 < table.at(clients, "rate x latency") / int(clients) < 1.1
                for clients in table.rows),
        "beyond four clients, the rate hardly grows": lambda table:
            table.at("32", "requests/s") < 1.2 * table.at("4", "requests/s")},
    panels=(Bars(("requests/s", "model (requests/s)")), Bars(("latency (ms)", "model (ms)"))))
