"""The firewall's settings against the attacks that it misses and the customers that it blocks."""
# mypy: allow-untyped-calls

import asyncio
from urllib.parse import urlencode

from kit.clients import Clients
from kit.model import Bars, Exercise, Result, number, rises
from kit.rig import Rig
from waf_requests import HEADERS, ORDINARY_TEXTS, SUSPICIOUS_TEXTS  # type: ignore[import]

MISSED, BLOCKED = "suspicious passed (%)", "ordinary blocked (%)"
BROWSER = f"Accept: */*\r\nUser-Agent: {HEADERS['User-Agent']}\r\n"


async def percent_blocked(clients: Clients, texts: list[str]) -> float:
    samples = [await clients.request("/?" + urlencode({"q": text}), BROWSER) for text in texts]
    return 100 * sum(sample.status == 403 for sample in samples) / len(samples)


async def scenario(rig: Rig, value: str) -> Result:
    level, _, threshold = value.partition("/")
    waf = {"paranoia-level": number(level, 1, 4), "threshold": number(threshold or "5", 1, 1000)}
    _, port = rig.proxy({"routes": [{"name": "all", "waf": waf, "respond": {"status": 200}}]})
    clients = Clients(port)
    caught = await percent_blocked(clients, sum(SUSPICIOUS_TEXTS.values(), []))
    return Result({MISSED: 100 - caught, BLOCKED: await percent_blocked(clients, ORDINARY_TEXTS)})


EXERCISE = Exercise(
    question="What does a stricter firewall cost?",
    setting="paranoia level/threshold",
    values=("1/10", "1/5", "2/10", "2/5", "3/5", "4/5"),
    measure=lambda rig, value: asyncio.run(scenario(rig, value)),
    claims={
        "no setting separates the sets": lambda table:
            all(table.at(each, MISSED) + table.at(each, BLOCKED) > 0 for each in table.rows),
        "each paranoia level blocks more ordinary texts": lambda table:
            rises(table.at(f"{level}/5", BLOCKED) for level in (1, 2, 3, 4))},
    panels=(Bars((MISSED, BLOCKED), "wrong verdicts (%)"),))
