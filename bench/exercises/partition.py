"""A Raft cluster whose leader is cut off, and what clients on both sides are told."""
# mypy: allow-untyped-calls

import contextlib
import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from cluster import Client, Cluster, Refused, in_namespaces, persist  # type: ignore[import]
from kit.model import Bars, Exercise, Result, choice
from kit.rig import Rig
from lab import LabError, run, wait_until  # type: ignore[import]

NETWORK = "10.6.0"
RESPONSE_SECONDS = 60  # longer than a node waits for a quorum
SERVED, ANOMALIES = "served by the minority", "keys not linearizable"


@dataclass
class Operation:
    verb: str
    value: int
    called: int
    returned: int  # 0: the outcome is unknown

    def __str__(self) -> str:
        return f"{self.verb[0].upper()}{self.value}{'' if self.returned else '?'}"


class Register:
    """A key, which reads as 0 until it is written, and the history of its clients."""

    def __init__(self, key: str) -> None:
        self.key = key
        self.history: list[Operation] = []

    def write(self, node: Any, value: int, retries: bool = True) -> bool:
        """Returns whether the node acknowledged the write."""
        operation = Operation("write", value, time.monotonic_ns(), 0)
        self.history.append(operation)
        with contextlib.closing(Client(node.host, RESPONSE_SECONDS)) as client, \
                contextlib.suppress(Refused):
            if retries:
                persist([client], "key.put", f"{self.key}-{value}", key=self.key, value=str(value))
            else:
                client.ask("key.put", key=self.key, value=str(value))
            operation.returned = time.monotonic_ns()
        return bool(operation.returned)

    def read(self, node: Any, stale: bool = False) -> bool:
        """Returns whether the node gave a value. A refused read is not part of the history."""
        called = time.monotonic_ns()
        with contextlib.closing(Client(node.host, RESPONSE_SECONDS)) as client:
            try:
                value = client.request("POST", "/v1/key.get" + "?stale" * stale,
                                       json.dumps({"key": self.key}))["value"]
            except Refused as refusal:
                if refusal.code != "not-found":
                    return False
                value = 0
        self.history.append(Operation("read", int(value), called, time.monotonic_ns()))
        return True

    def is_linearizable(self, rig: Rig) -> bool:
        done = subprocess.run(
            [rig.program("tests/controlplane/check-history")], text=True, capture_output=True,
            input="".join(f"{each.verb} {each.value} {each.called} {each.returned}\n"
                          for each in self.history), check=False)
        if done.returncode not in (0, 1):
            raise LabError(f"check-history failed: {done.stderr}")
        return done.returncode == 0


def force_recovery(node: Any) -> None:
    """Does what the manual describes for a majority that is lost for good."""
    node.kill()
    run([f"{node.build}/controlplane/daemon/weir-controlplane", "--recover", "--yes",
         "--state", node.state, "--member", node.address])
    node.start()
    wait_until(node.ask_members, 10, "a cluster of one")


def measure(rig: Rig, value: str) -> Result:
    choice(value, "quorum", "stale-reads", "forced-recovery")
    segment, hosts = rig.lab.segment("segment"), {}
    segment.address("lan", f"{NETWORK}.1/24")
    for number in (1, 2, 3):
        host = hosts[f"m{number}"] = rig.lab.namespace(f"m{number}")
        rig.lab.plug(segment, host, "eth0")
        host.address("eth0", f"{NETWORK}.{10 + number}/24")
    x, y = Register("x"), Register("y")
    with segment.entered():
        cluster = Cluster(rig.build, in_namespaces(hosts), rig.lab.folder, network=NETWORK)
        alone = cluster.leader()
        majority = [node for node in cluster.members if node is not alone]

        def routes(action: str) -> None:
            """Clients reach every node throughout."""
            for node in majority:
                hosts[alone.name].ip("route", action, "blackhole", node.host)
                hosts[node.name].ip("route", action, "blackhole", alone.host)

        x.write(alone, 1)
        routes("add")
        x.write(majority[0], 2)
        if value == "forced-recovery":
            force_recovery(alone)
        with ThreadPoolExecutor(1) as pool:  # each refusal takes ten seconds
            written = pool.submit(y.write, alone, 3, retries=False)
            served = x.read(alone, stale=value == "stale-reads") + written.result()
        if value == "forced-recovery":
            alone.forget()  # two clusters cannot merge, so the operator discards one
        routes("delete")
        if value != "forced-recovery":
            cluster.agree()
        for register in (x, y):
            wait_until(lambda: register.read(majority[0]), 20, "a read after the partition")
    row: dict[str, float | str] = {SERVED: served}
    verdicts = [register.is_linearizable(rig) for register in (x, y)]
    for register, verdict in zip((x, y), verdicts):
        row[f"history of {register.key}"] = " ".join(map(str, register.history))
        row[f"{register.key} linearizable"] = "yes" if verdict else "no"
    return Result(row | {ANOMALIES: verdicts.count(False)})


EXERCISE = Exercise(
    question="What may a node do when it is cut off from the majority?",
    setting="the minority uses",
    values=("quorum", "stale-reads", "forced-recovery"),
    measure=measure,
    claims={
        "each request that the minority serves costs a key its linearizability": lambda table:
            table.column(SERVED) == table.column(ANOMALIES) == [0, 1, 2]},
    panels=(Bars((SERVED, ANOMALIES), "of 2 requests, and of 2 keys"),),
    tools=("ethtool",),
    needs_root=True)
