"""Counts the user-space instructions of Weir under ../valgrind/instructions.c."""

import re
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from lab import LabError  # type: ignore[import]

TOOL = "bench/macro/valgrind/instructions-amd64-linux"
PRELOAD = Path("/usr/libexec/valgrind/vgpreload_core-amd64-linux.so")


def install(build: str, folder: str) -> list[str]:
    """Returns the command that runs a program under the tool."""
    for file in Path(build, TOOL), PRELOAD:
        Path(folder, file.name).symlink_to(file)
    # Valgrind would count glibc's `rep movsb` once for each byte.
    return ["env", f"VALGRIND_LIB={folder}", "GLIBC_TUNABLES=glibc.cpu.hwcaps=-ERMS", "valgrind",
            "--tool=instructions", "--fair-sched=yes", "--vgdb=no", "--quiet"]


def read_counter(child: Any) -> int:
    address = int(re.findall(r"instruction counter at (\w+)", child.said())[0], 16)
    try:
        with open(f"/proc/{child.popen.pid}/mem", "rb", buffering=0) as memory:
            memory.seek(address)
            return int.from_bytes(memory.read(8), sys.byteorder)
    except OSError as error:
        raise LabError(f"cannot read the instruction counter, which needs root: {error}") from error


def per_request(child: Any, generate: Callable[[int], int], seconds: int) -> float:
    """`generate` runs the load for some seconds, and returns the number of requests. The result is
    the difference between a short run and a long one. Their connections and handshakes cancel out,
    so it does not depend on the rate that the machine reaches."""
    def run(duration: int) -> tuple[int, int]:
        before = read_counter(child)
        requests = generate(duration)
        return read_counter(child) - before, requests

    (short, few), (long, many) = run(1 + seconds), run(2 + 2 * seconds)
    if many <= few:
        raise LabError(f"{many} requests in the long run, {few} in the short one: raise --seconds")
    return (long - short) / (many - few)
