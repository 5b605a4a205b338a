"""Chooses the CPUs of the generator and of Weir's workers."""

import contextlib
import glob
import os

from system import Failure, read

SYSTEM = "/sys/devices/system"
WORKERS_MAX = 16


def cpu_list(text: str) -> list[int]:
    """Parses a list such as 1,4-7."""
    ranges = [part.partition("-") for part in text.split(",") if part]
    return [cpu for first, _, last in ranges
            for cpu in range(int(first), int(last or first) + 1)[:4096]]


def allowed() -> set[int]:
    """Includes isolated CPUs, which a process may use but does not inherit."""
    inherited = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cpu_list(read(f"{SYSTEM}/cpu/online")))
    widest = os.sched_getaffinity(0)
    os.sched_setaffinity(0, inherited)
    return widest


def siblings(cpu: int) -> set[int]:
    return {cpu, *cpu_list(read(f"{SYSTEM}/cpu/cpu{cpu}/topology/thread_siblings_list"))}


def occupied() -> set[int]:
    """Returns the cores to which a running Weir has pinned threads."""
    cpus: set[int] = set()
    for process in glob.glob("/proc/[0-9]*"):
        if read(f"{process}/comm") != "weir-dataplane":
            continue
        for thread in glob.glob("*", root_dir=f"{process}/task"):
            with contextlib.suppress(OSError):
                if len(affinity := os.sched_getaffinity(int(thread))) == 1:
                    cpus |= siblings(*affinity)
    return cpus


def choose(weir_node: int, generator_node: int) -> list[int]:
    """Returns the generator's CPU and then the workers'. It prefers isolated CPUs on each port's
    NUMA node, uses one thread of each core, and leaves CPU 0 to the kernel if it can."""
    isolated = cpu_list(read(f"{SYSTEM}/cpu/isolated"))
    free = sorted(allowed() - occupied(), key=lambda cpu: (cpu not in isolated, cpu == 0, cpu))
    if len(free) < 2:
        raise Failure("two CPUs are required besides those of a running Weir: stop it, or name "
                      "CPUs with --cores")
    cores = [cpu for index, cpu in enumerate(free) if siblings(cpu).isdisjoint(free[:index])]
    if len(cores) < 2:
        cores = free
    if len(cores) > 2:
        cores = [cpu for cpu in cores if 0 not in siblings(cpu)]

    def near(node: int) -> list[int]:
        local = cpu_list(read(f"{SYSTEM}/node/node{node}/cpulist"))
        return [cpu for cpu in cores if cpu in local] or cores

    generator = near(generator_node)[0]
    cores.remove(generator)
    return [generator, *near(weir_node)[:WORKERS_MAX]]
