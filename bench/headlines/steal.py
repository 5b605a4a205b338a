"""Refuses figures that were measured while a hypervisor ran other guests on this machine's CPUs.

Such steal time lengthens latencies, lowers rates, and leaves the CPU's caches cold.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from blocks import HeadlineError

LIMIT = 0.1  # of the time in which the CPUs had work


def read_ticks(stat: Path) -> tuple[int, int]:
    """Returns the time in which the CPUs had work, and the part of it that was stolen."""
    user, nice, system, _idle, _iowait, irq, softirq, stolen = map(
        int, stat.read_text("ascii").split()[1:9])
    return user + nice + system + irq + softirq + stolen, stolen


@contextmanager
def limited(stat: Path = Path("/proc/stat")) -> Iterator[None]:
    before = read_ticks(stat)
    yield
    wanted, stolen = (end - start for start, end in zip(before, read_ticks(stat)))
    if stolen > LIMIT * wanted:
        raise HeadlineError(f"steal time was {stolen / wanted:.0%} of the busy time, and the limit "
                            f"is {LIMIT:.0%}: measure when this virtual machine's host is quieter")
