"""The cost of bcrypt against the latency of logins, and of requests on an open route."""
# mypy: allow-untyped-calls

import asyncio
import base64

from kit.clients import Clients, percentile_ms
from kit.model import Bars, Exercise, Result, number, rises
from kit.rig import Rig
from lab import run  # type: ignore[import]

GUESSES = 8  # at a time
FIRST, REPEATED = "first login (ms)", "repeated login (ms)"
BEHIND, OPEN = "first login behind guesses (ms)", "p99 of the open route (ms)"


def login(user: str, password: str) -> str:
    return f"Authorization: Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}\r\n"


async def scenario(rig: Rig, cost: int) -> Result:
    users, file = [f"user{index}" for index in range(2 if rig.short else 10)], rig.lab.path("users")
    line = run(["htpasswd", "-nbB", "-C", str(cost), "user", "secret"]).stdout.strip()
    with open(file, "w", encoding="ascii") as out:
        out.writelines(f"{user}{line.removeprefix('user')}\n" for user in users)
    _, port = rig.proxy({
        "authentication": [{"name": "staff", "basic": {"file": file}}],
        "routes": [{"name": "private", "paths": ["/private"], "authentication": ["staff"],
                    "respond": {"status": 200}},
                   {"name": "open", "respond": {"status": 200}}]})
    clients = Clients(port)
    await clients.burst(GUESSES + 4)  # opens the connections
    early, late = users[::2], users[1::2]
    first = [await clients.request("/private", login(user, "secret")) for user in early]
    repeated = [await clients.request("/private", login(user, "secret")) for user in early]
    refused, finished = 0, asyncio.Event()

    async def guess(client: int) -> None:
        nonlocal refused
        while not finished.is_set():
            sample = await clients.request("/private", login(users[0], f"{client}-{refused}"))
            refused += sample.status == 401

    guessers = [asyncio.create_task(guess(client)) for client in range(GUESSES)]
    visits = asyncio.create_task(clients.open_loop(500, 0.1 if rig.short else 3))
    await asyncio.sleep(0.05)
    behind = [await clients.request("/private", login(user, "secret")) for user in late[:3]]
    samples = await visits
    finished.set()
    await asyncio.gather(*guessers)
    return Result({"logins": sum(each.status == 200 for each in first + repeated + behind),
                   "guesses refused": refused, FIRST: percentile_ms(first, 50),
                   REPEATED: percentile_ms(repeated, 50), BEHIND: percentile_ms(behind, 50),
                   OPEN: percentile_ms(samples, 99)})


EXERCISE = Exercise(
    question="Who pays for a slow password hash?",
    setting="bcrypt cost",
    values=("6", "8", "10", "12"),
    measure=lambda rig, value: asyncio.run(scenario(rig, number(value, 4, 13))),
    claims={
        "a higher cost slows the first login": lambda table:
            rises(table.column(FIRST)),
        "repeated logins and the open route wait for no hash": lambda table:
            max(table.at("12", REPEATED), table.at("12", OPEN)) < table.at("12", FIRST) / 10},
    panels=(Bars((FIRST, BEHIND, REPEATED, OPEN), "latency (ms)", logarithmic=True),),
    tools=("htpasswd",))
