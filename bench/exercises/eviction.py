"""The cache's eviction policies on a Zipf trace that a crawler interrupts."""
# mypy: allow-untyped-calls

import itertools
import json
import random
from pathlib import Path

from kit.model import Bars, Exercise, Result, falls, number, rises
from kit.rig import Rig
from lab import run  # type: ignore[import]

POLICIES = ("lru", "lfu", "arc", "w-tinylfu", "s3-fifo", "belady")
OBJECT_KIB = 4  # of a key without a size


def trace(objects: int, scan_percent: int) -> str:
    """In each block of requests, the first `scan_percent` are for objects that never return."""
    weights = list(itertools.accumulate((rank + 1) ** -0.9 for rank in range(objects)))
    ranks = random.Random(1).choices(range(objects), cum_weights=weights, k=10 * objects)
    block = objects // 2
    return "".join(f"/scan/{index}\n" if index % block < block * scan_percent // 100
                   else f"/page/{rank}\n" for index, rank in enumerate(ranks))


def measure(rig: Rig, value: str) -> Result:
    objects, path = 5000 if rig.short else 100000, Path(rig.lab.path("trace"))
    path.write_text(trace(objects, number(value, 0, 99)), encoding="ascii")
    report = json.loads(run([rig.program("controlplane/cli/weirctl"), "--json", "cache", "simulate",
                             str(path), "--memory", f"{objects // 20 * OBJECT_KIB}KiB"]).stdout)
    hits = {result["policy"]: result["hits"] for result in report["results"]}
    # No policy can hit on a scan, so the ratio leaves the scans out.
    pages = report["requests"] * (100 - int(value)) / 100
    return Result({policy: 100 * hits[policy] / pages for policy in POLICIES})


EXERCISE = Exercise(
    question="Which eviction policy keeps popular objects when a crawler passes?",
    setting="scans (%)",
    values=("0", "20", "50", "80"),
    measure=measure,
    claims={
        "LRU is last, and Belady's policy first": lambda table:
            all(rises(table.at(scans, each) for each in ("lru", policy, "belady"))
                for scans in table.rows for policy in POLICIES[1:-1]),
        "scans lower LRU's hit ratio": lambda table:
            falls(table.column("lru"))},
    panels=(Bars(POLICIES, "hit ratio of the other requests (%)"),))
