"""A short pause of all servers, followed by retries that may keep them overloaded."""

import asyncio

from kit.clients import Clients, per_second
from kit.model import Bars, Curves, Exercise, Result, number, rises
from kit.origin import Origin, backend_of
from kit.rig import Rig

RATE = 165  # of a capacity of 300 per second
SERVERS, WORKERS, SERVICE_SECONDS = 3, 2, 0.02
PAUSE_SECONDS = 1


async def scenario(rig: Rig, budget: int) -> Result:
    calm_s, total_s = (0.2, 1) if rig.short else (3, 28)
    origins = [Origin(SERVICE_SECONDS, WORKERS) for _ in range(SERVERS)]
    # Without the breaker, the budget is the only protection.
    _, port = rig.proxy(await backend_of(origins, {
        "balancer": "round-robin", "retry": {"per-try-timeout": "200ms", "budget": budget},
        "breaker": {"consecutive-errors": 0, "error-percent": 0}}))
    clients = Clients(port)
    samples = await clients.open_loop(RATE, calm_s)
    for origin in origins:
        origin.pause(PAUSE_SECONDS)
    samples += await clients.open_loop(RATE, total_s - calm_s)
    attempts = sum(len(origin.arrivals) for origin in origins)
    failed = [sample.sent_s for sample in samples if sample.status != 200]
    return Result({"requests": len(samples), "retries": attempts - len(samples),
                   "failed": len(failed), "last failure (s)": max(failed, default="none")},
                  per_second((each.sent_s for each in samples if each.status == 200), total_s))


EXERCISE = Exercise(
    question="Can retries turn a short pause into a lasting outage?",
    setting="retry.budget",
    values=("0", "20", "50", "100"),
    measure=lambda rig, value: asyncio.run(scenario(rig, number(value, 0, 100))),
    claims={
        "a larger budget fails more requests": lambda table:
            rises(table.column("failed")),
        "the servers recover up to a budget of 50, but not at 100": lambda table:
            [time_s > 27 for time_s in table.column("last failure (s)")] == [False] * 3 + [True]},
    panels=(Bars(("retries", "failed"), "requests"),
            Curves("time (s)", "successful requests per second")))
