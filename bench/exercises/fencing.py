"""A lock holder that pauses beyond its lease, and then writes."""
# mypy: allow-untyped-calls

import contextlib
import time
from typing import Any

from cluster import Refused  # type: ignore[import]
from kit.model import Curves, Exercise, Result, choice
from kit.raft import start_cluster
from kit.rig import Rig
from lab import wait_until  # type: ignore[import]

LOCK, KEY = "reports", "reports/daily"
SHORTEST_TTL_MS = 3000


class Worker:
    """To the cluster, a paused process is a client that sends nothing, not even a renewal."""

    def __init__(self, node: Any, ttl_ms: int, fences: bool) -> None:
        self.node, self.fences = node, fences
        lease = node.ask("lease.grant", ttl_ms=ttl_ms)["lease"]
        self.token: int = wait_until(
            lambda: node.ask("lock.acquire", lock=LOCK, lease=lease, wait=True).get("token"),
            20, "the lock")

    def write(self) -> bool:
        """Stores its token as the report's version. Returns whether the store accepted it."""
        condition = {"lock": LOCK, "token": self.token} if self.fences else {}
        with contextlib.suppress(Refused):
            self.node.ask("key.put", key=KEY, value=str(self.token), **condition)
            return True
        return False


def measure(rig: Rig, value: str) -> Result:
    fences = choice(value, "off", "on") == "on"
    node, began = start_cluster(rig, 1).leader(), time.monotonic()
    stored: list[tuple[float, float]] = []

    def observe() -> None:
        now, token = time.monotonic() - began, int(node.ask("key.get", key=KEY)["value"])
        stored.extend([(now, stored[-1][1] if stored else token), (now, token)])

    node.ask("key.put", key=KEY, value="0")
    first = Worker(node, SHORTEST_TTL_MS, fences)
    first.write()
    observe()
    second = Worker(node, 600000, fences)  # waits until the first worker's lease expires
    second.write()
    observe()
    time.sleep(0 if rig.short else 1)
    accepted = first.write()
    observe()
    stored.append((stored[-1][0] + 1, stored[-1][1]))
    return Result({"token of A": first.token, "token of B": second.token,
                   "late write of A": "accepted" if accepted else "refused",
                   "stored report": "A's" if stored[-1][1] == first.token else "B's"}, stored)


EXERCISE = Exercise(
    question="Does a lock protect data from a holder that pauses?",
    setting="fencing",
    values=("off", "on"),
    measure=measure,
    claims={
        "only fencing stops the late write": lambda table:
            table.words("late write of A") == ["accepted", "refused"]},
    panels=(Curves("time (s)", "token of the stored report's writer"),))
