"""Balance and disruption of Maglev and the ring, for several sizes and weights."""

import asyncio
import math
import statistics

from kit.clients import Clients
from kit.model import Bars, Exercise, Result, number
from kit.origin import Origin, backend_of
from kit.rig import Rig

CLIENTS, WEIGHT, KEYS_PER_SERVER = 16, 100, 1000
SPREAD, CHANCE = "deviation of the shares (%)", "expected by chance (%)"
ADDED, CANARY, RAISED = "one more server (%)", "a canary of weight 1 (%)", "a weight of 110 (%)"
NEEDLESS = "most moved needlessly (%)"


async def place(clients: Clients, origins: list[Origin], keys: int) -> dict[bytes, int]:
    """Requests each key once, and returns the server that got it."""
    async def client(first: int) -> None:
        for key in range(first, keys, CLIENTS):
            await clients.request(f"/{key}")

    for origin in origins:
        origin.paths.clear()
    await asyncio.gather(*map(client, range(CLIENTS)))
    return {path: index for index, origin in enumerate(origins) for path in origin.paths}


async def scenario(rig: Rig, value: str) -> Result:
    balancer, _, size = value.rpartition("-")
    if not balancer:
        raise ValueError("name a balancer and the number of servers, as in ring-10")
    count, keys = number(size, 1, 200), 400 if rig.short else 8000
    origins = [Origin(0) for _ in range(count + 1)]
    config = await backend_of(origins, {"balancer": balancer, "hash-by": "path"})
    servers = config["backends"][0]["servers"]

    def weigh(*weights: int) -> None:
        config["backends"][0]["servers"] = [{**server, "weight": weight}
                                            for server, weight in zip(servers, weights)]

    others = [WEIGHT] * (count - 1)
    weigh(WEIGHT, *others)
    plane, port = rig.proxy(config)
    clients = Clients(port)
    # With few keys for each server, chance would hide the balancer's own unevenness.
    mean = max(keys / count, 0 if rig.short else KEYS_PER_SERVER)
    before = await place(clients, origins, round(mean * count))
    shares = [len(origin.paths) / mean for origin in origins[:count]]
    row: dict[str, float | str] = {SPREAD: 100 * statistics.pstdev(shares),
                                   CHANCE: 100 * math.sqrt((1 - 1 / count) / mean)}
    needless = 0
    for column, edited, weights in ((ADDED, count, (WEIGHT, *others, WEIGHT)),
                                    (CANARY, count, (WEIGHT, *others, 1)),
                                    (RAISED, 0, (110, *others))):
        weigh(*weights)
        plane.reload()
        after = await place(clients, origins, keys)
        targets = [after[key] for key in after if after[key] != before[key]]
        row[column] = 100 * len(targets) / keys
        needless = max(needless, len(targets) - targets.count(edited))
    return Result({**row, NEEDLESS: 100 * needless / keys})


EXERCISE = Exercise(
    question="How evenly does a consistent hash spread keys, and how many move?",
    setting="balancer and servers",
    values=("ring-2", "ring-10", "ring-40", "maglev-2", "maglev-10", "maglev-40"),
    measure=lambda rig, value: asyncio.run(scenario(rig, value)),
    claims={
        "Maglev's shares are more even": lambda table:
            table.at("maglev-40", SPREAD) < table.at("ring-40", SPREAD),
        "only Maglev moves keys between the other servers": lambda table:
            [moved > 0 for moved in table.column(NEEDLESS)] == [False] * 3 + [True] * 3},
    panels=(Bars((SPREAD, CHANCE)), Bars((ADDED, CANARY, RAISED), "keys moved (%)"),
            Bars((NEEDLESS,))))
