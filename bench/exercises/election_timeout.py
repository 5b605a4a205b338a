"""A leader that pauses and one that dies, under several election timeouts."""
# mypy: allow-untyped-calls

import signal
import statistics
import time
from typing import Any

from kit.model import Bars, Exercise, Result, number, rises
from kit.raft import start_cluster
from kit.rig import Rig
from lab import LabError  # type: ignore[import]

PAUSE_SECONDS = 0.45
ELECTION_SECONDS_MAX = 60
FAILOVER, NEEDLESS = "median failover (ms)", "pauses that cost an election"


def term_of(cluster: Any) -> int:
    return int(cluster.agree()[0]["term"])


def survives_pause(cluster: Any) -> bool:
    term, leader = term_of(cluster), cluster.leader()
    leader.control.signal(signal.SIGSTOP)
    try:
        time.sleep(PAUSE_SECONDS)
    finally:
        leader.control.signal(signal.SIGCONT)
    return term_of(cluster) == term


def failover_ms(cluster: Any) -> float:
    """Kills the leader, times the election, and starts the node again."""
    cluster.agree()
    leader = cluster.leader()
    others = [member for member in cluster.members if member is not leader]
    leader.kill()
    killed = time.monotonic()
    while not any(view and view["leader"] == view["member"]
                  for view in (member.view() for member in others)):
        if time.monotonic() > killed + ELECTION_SECONDS_MAX:
            raise LabError(f"no new leader within {ELECTION_SECONDS_MAX} s")
        time.sleep(0.01)
    elapsed_ms = 1000 * (time.monotonic() - killed)
    leader.start()
    return elapsed_ms


def measure(rig: Rig, value: str) -> Result:
    rounds = 1 if rig.short else 5
    cluster = start_cluster(rig, 3, "--election-timeout", str(number(value, 100, 2000)))
    needless, terms, failovers = 0, 0, []
    # A follower keeps its random timeout until the next election. Without a kill between the
    # pauses, a leader that survives one would survive all the others.
    for _ in range(rounds):
        needless += not survives_pause(cluster)
        term = term_of(cluster)
        failovers.append(failover_ms(cluster))
        terms += term_of(cluster) - term
    return Result({"pauses and kills": rounds, NEEDLESS: needless,
                   "terms used by the kills": terms, FAILOVER: statistics.median(failovers)})


EXERCISE = Exercise(
    question="How soon should a follower give up on its leader?",
    setting="election timeout (ms)",
    values=("150", "300", "600", "2000"),
    measure=measure,
    claims={
        "a longer timeout makes a failover slower": lambda table:
            rises(table.column(FAILOVER)),
        "a pause always costs an election at 150 ms, and never from 600 ms": lambda table:
            table.at("150", NEEDLESS) == table.at("150", "pauses and kills")
            and table.at("600", NEEDLESS) == table.at("2000", NEEDLESS) == 0},
    panels=(Bars((FAILOVER,)), Bars((NEEDLESS,))))
