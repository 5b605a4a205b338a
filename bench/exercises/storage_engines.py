"""A B+tree, an LSM tree and a log under the same durable writes and the same reads."""
# mypy: allow-untyped-calls

import contextlib
import os
import random
import re
import time
from pathlib import Path
from typing import TYPE_CHECKING

from kit.model import Bars, Exercise, Result, choice, falls, number, rises
from kit.rig import Rig
from lab import LabError, run  # type: ignore[import]

if TYPE_CHECKING:
    from kit.engines import Lmdb, Log, Pair, RocksDb

ENGINES = ("lmdb", "rocksdb", "log", "compacted-log")
KEY_BYTES, VALUE_BYTES = 16, 200
KEYS, VERSIONS, BATCH = 100_000, 3, 100
QUIET_S = 2


def device_counters(directory: str) -> Path:
    device = os.stat(directory).st_dev
    path = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    if not path.exists():
        kind = run(["stat", "--file-system", "--format=%T", directory]).stdout.strip()
        raise LabError(f"{directory} ({kind}) has no block device whose writes can be counted: "
                       "mount ext4 or XFS there")
    return path


def written_bytes(rig: Rig, counters: Path) -> int:
    """Returns what all processes have written to the device. /proc/PID/io would single one out,
    but counts a whole folio of the page cache when one page of it changes."""
    if not rig.short:
        os.sync()
    return 512 * int(counters.read_text(encoding="ascii").split()[6])


def wait_for_compaction(pid: int) -> None:
    """Waits until the process has stopped writing."""
    def writes() -> list[str]:
        return re.findall(r"write_bytes: \d+", Path(f"/proc/{pid}/io").read_text(encoding="ascii"))

    before = None
    while before != (before := writes()):
        time.sleep(QUIET_S)


def open_engine(rig: Rig, name: str) -> "Lmdb | RocksDb | Log":
    # The list of exercises must work before the engines' packages are installed.
    from kit.engines import Lmdb, Log, RocksDb
    if name.endswith("log"):
        return Log(rig, compacted=name == "compacted-log")
    return Lmdb(rig) if name == "lmdb" else RocksDb(rig)


def make_writes(count: int) -> "list[Pair]":
    """Returns VERSIONS rounds over all keys, each in a random order and with new values."""
    generator = random.Random(1)
    keys = [generator.randbytes(KEY_BYTES) for _ in range(count)]
    return [(key, generator.randbytes(VALUE_BYTES))
            for _ in range(VERSIONS) for key in generator.sample(keys, count)]


def read_back(engine: "Lmdb | RocksDb | Log", live: dict[bytes, bytes]) -> dict[str, float | str]:
    began = time.monotonic()
    scanned = list(engine.scan())
    row: dict[str, float | str] = {"records scanned": len(scanned),
                                   "scan (ms)": 1000 * (time.monotonic() - began),
                                   "lookups/s": "none"}
    is_right = dict(scanned) == live
    if hasattr(engine, "get"):
        began = time.monotonic()
        is_right &= all(engine.get(key) == value for key, value in live.items())
        row["lookups/s"] = len(live) / (time.monotonic() - began)
    if not is_right:
        raise LabError("the engine did not return the last value of every key")
    return row


def measure(rig: Rig, value: str) -> Result:
    name, has_batch, size = value.partition("@")
    choice(name, *ENGINES)
    batch = number(size, 10, 4000) if has_batch else BATCH
    counters = device_counters(os.path.dirname(rig.lab.folder))
    writes = make_writes(KEYS // 50 if rig.short else KEYS)
    live, pair_bytes = dict(writes), KEY_BYTES + VALUE_BYTES
    with contextlib.closing(open_engine(rig, name)) as engine:
        before, began = written_bytes(rig, counters), time.monotonic()
        for first in range(0, len(writes), batch):
            engine.write(writes[first:first + batch])
        seconds = time.monotonic() - began
        if not rig.short:
            wait_for_compaction(engine.pid)
        written = written_bytes(rig, counters) - before
        return Result({
            "writes/s": len(writes) / seconds,
            "write amplification": written / len(writes) / pair_bytes,
            "space amplification": engine.used_bytes() / len(live) / pair_bytes,
        } | read_back(engine, live))


EXERCISE = Exercise(
    question="What do a B+tree, an LSM tree and a log pay for the same writes?",
    setting="engine",
    values=ENGINES,
    measure=measure,
    claims={
        "the B+tree writes the most, and the log the least": lambda table:
            falls(table.at(engine, "write amplification") for engine in ENGINES[:3]),
        "for space, the order is the reverse": lambda table:
            rises(table.at(engine, "space amplification") for engine in ENGINES[:3])},
    panels=(Bars(("writes/s",)), Bars(("write amplification",)), Bars(("space amplification",))),
    tools=("ldb",))  # of rocksdb-tools, which brings the library
