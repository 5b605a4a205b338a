"""A large flow table in pages of 4 KiB, and in transparent huge pages."""
# mypy: allow-untyped-calls

import contextlib
import re
from pathlib import Path

from children import small_pages  # type: ignore[import]
from kit.model import Bars, Exercise, Result, choice, falls
from kit.packets import CYCLES, DRIVER, Forwarder
from kit.rig import Rig


def measure(rig: Rig, value: str) -> Result:
    flows = 4096 if rig.short else 1 << 20
    with small_pages() if choice(value, "4KiB", "2MiB") == "4KiB" else contextlib.nullcontext():
        forwarder = Forwarder(rig, node={"flows": {"per-worker": 16 * flows}, "huge-pages": "off"})
    figures = forwarder.saturate(flows)
    memory = Path(f"/proc/{forwarder.plane.process.pid}/smaps_rollup").read_text(encoding="ascii")
    huge_kib = sum(map(int, re.findall(r"AnonHugePages: +(\d+)", memory)))
    return Result({"flows in the table": forwarder.worker()["flows"],
                   "in huge pages (MiB)": huge_kib // 1024,
                   CYCLES: figures[CYCLES], DRIVER: figures[DRIVER]})


EXERCISE = Exercise(
    question="What do huge pages change for a table of a million flows?",
    setting="page size",
    values=("4KiB", "2MiB"),
    measure=measure,
    claims={
        "huge pages make a packet cheaper": lambda table:
            falls(table.column(CYCLES))},
    panels=(Bars((CYCLES,)),))
