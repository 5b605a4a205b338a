"""Clients that read random ranges of one large file, as video players do."""
# mypy: allow-untyped-calls

import contextlib
import http.client
import os
import random
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import accumulate
from pathlib import Path

from lab import LabError  # type: ignore[import]

MIB = 1 << 20
CLIENTS = 20
PERIOD = MIB + 7  # of the file's bytes; it is no multiple of a slice
PATTERN = random.Random(1).randbytes(PERIOD) * 2
CHECKED = 64  # bytes of each read

Range = tuple[int, int]  # the first byte, and the end


def write_file(path: Path, size: int) -> None:
    with path.open("wb") as file:
        for offset in range(0, size, PERIOD):
            file.write(PATTERN[:min(PERIOD, size - offset)])


def random_ranges(generator: random.Random, file_size: int, total: int) -> list[Range]:
    """Returns unaligned ranges of 1 to 8 MiB that have `total` bytes together."""
    ranges = []
    while total > 0:
        size = min(total, generator.randint(MIB, 8 * MIB))
        first = generator.randrange(file_size - size)
        ranges.append((first, first + size))
        total -= size
    return ranges


def distinct_bytes(ranges: list[Range]) -> int:
    count = covered = 0
    for first, end in sorted(ranges):
        count += max(0, end - max(first, covered))
        covered = max(covered, end)
    return count


def file_sizes(folder: Path) -> dict[Path, int]:
    """Returns the oldest file first. nginx may rename or delete a file at any time."""
    found = {}
    for path in folder.iterdir():
        with contextlib.suppress(FileNotFoundError):
            found[path] = path.stat()
    return {path: found[path].st_size
            for path in sorted(found, key=lambda path: found[path].st_mtime)}


def drop_pages(path: Path) -> int:
    with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
        began = time.thread_time_ns()
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return time.thread_time_ns() - began
    return 0


def limit_page_cache(folder: Path, size: int) -> int:
    """Drops all but `size` bytes of the files from the page cache, and returns the kernel's CPU
    time for that in ns. All files are equally popular, so it does not matter which ones stay."""
    sizes = file_sizes(folder)
    dropped = [path for path, total in zip(sizes, accumulate(sizes.values())) if total > size]
    ns = sum(map(drop_pages, dropped))  # for dirty pages, this only starts the writeback
    os.sync()
    return ns + sum(map(drop_pages, dropped))


def read_ranges(connection: http.client.HTTPConnection, ranges: Iterator[Range]) -> None:
    buffer = bytearray(MIB // 4)
    for offset, end in ranges:
        connection.request("GET", "/video", headers={"Range": f"bytes={offset}-{end - 1}"})
        response = connection.getresponse()
        while size := response.readinto(buffer):
            if not PATTERN.startswith(buffer[:min(size, CHECKED)], offset % PERIOD):
                raise LabError(f"port {connection.port}: wrong bytes at offset {offset}")
            offset += size
        if offset != end:
            raise LabError(f"port {connection.port}: a range ended at {offset}, not at {end}")


class Clients:
    def __init__(self, port: int, core: int) -> None:
        self.connections = [http.client.HTTPConnection("127.0.0.1", port, timeout=60)
                            for _ in range(CLIENTS)]
        self.threads = ThreadPoolExecutor(CLIENTS, initializer=os.sched_setaffinity,
                                          initargs=(0, [core]))

    def read(self, ranges: list[Range]) -> None:
        list(self.threads.map(read_ranges, self.connections, [iter(ranges)] * CLIENTS))

    def close(self) -> None:
        self.threads.shutdown()
        for connection in self.connections:
            connection.close()
