"""Round robin against load-aware balancers, with one slow server among four."""

import asyncio
import itertools

from kit.clients import Clients, Sample, percentile_curve, percentile_ms
from kit.model import Bars, Curves, Exercise, Result, falls
from kit.origin import Origin, backend_of
from kit.rig import Rig

RATE = 400
FAST_SECONDS, SLOW_SECONDS = 0.005, 0.2
SHARE = "share of the slow server (%)"


class Browsers(Clients):
    """Each request has its own path, so that a balancer that hashes can take part."""
    serial = itertools.count()

    async def request(self, path: str = "/", headers: str = "") -> Sample:
        return await super().request(f"{path}{next(self.serial)}", headers)


async def scenario(rig: Rig, balancer: str) -> Result:
    origins = [Origin(SLOW_SECONDS), *(Origin(FAST_SECONDS) for _ in range(3))]
    _, port = rig.proxy(await backend_of(origins, {"balancer": balancer, "hash-by": "path"}))
    clients = Browsers(port)
    # A closed loop keeps the short form's outcome the same on a busy machine.
    samples = await (clients.closed_loop(4, 25) if rig.short else clients.open_loop(RATE, 8))
    return Result({SHARE: 100 * len(origins[0].arrivals) / len(samples),
                   **{f"p{percent} (ms)": percentile_ms(samples, percent)
                      for percent in (50, 90, 99)}}, percentile_curve(samples))


EXERCISE = Exercise(
    question="What does one slow server do to latency under each balancer?",
    setting="balancer",
    values=("round-robin", "least-requests", "two-choices"),
    measure=lambda rig, value: asyncio.run(scenario(rig, value)),
    claims={
        "each balancer gives the slow server less than the one before": lambda table:
            falls(table.column(SHARE)),
        "no median shows the slow server": lambda table:
            max(table.column("p50 (ms)")) < 100,
        "only two-choices keeps it out of p99": lambda table:
            [p99 < 100 for p99 in table.column("p99 (ms)")] == [False, False, True]},
    panels=(Bars((SHARE,)), Curves("percentile", "latency (ms)")))
