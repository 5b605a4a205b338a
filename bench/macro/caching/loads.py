"""The measurements of bench/macro/cache. Each returns its report as text."""
# mypy: allow-untyped-calls

import contextlib
import itertools
import json
import os
import random
import shutil
import signal
import statistics
import subprocess
import time
import urllib.request
from dataclasses import dataclass, field
from typing import Any

import contestants  # type: ignore[import]
import seeking
import table  # type: ignore[import]
from children import prepare, small_pages  # type: ignore[import]
from lab import LabError  # type: ignore[import]
from rig import BODY_SIZES, FIXED_PORT, ORIGIN_PORT, PROXIED_PORT, Rig, Server, origin_requests

MIB, GIB = 1 << 20, 1 << 30
HITS = {"hit-1k": (1 << 10, 64), "hit-64k": (1 << 16, 32), "hit-1m": (MIB, 16)}  # connections
DISK_HITS = {"disk-16k": 1 << 14, "disk-64k": 1 << 16}
DISK_DEPTHS = (32, 128)
SEEK_FILE_TO_CAP = 8


@dataclass
class Plan:
    rig: Rig
    names: list[str]
    rounds: int
    seconds: int
    mebibytes: int  # of each cache
    runs: list[dict[str, Any]] = field(default_factory=list)
    entries: list[dict[str, object]] = field(default_factory=list)  # of table.round_entries()

    def report(self, load: str) -> str:
        return str(table.text({"runs": self.runs, "calls": {}}, load))


def expect_missed(server: Server, run: dict[str, float], low: float, high: float) -> None:
    if not low <= run["missed"] <= high:
        raise LabError(f"{server.name}: {run['missed']:.1%} of the requests reached the origin")


def hits(plan: Plan, load: str) -> str:
    """CPU per hit on 16 stored objects"""
    size, connections = HITS[load]
    paths = [f"/{size}/{number}" for number in range(16)]
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(plan.rig.cache(name, plan.mebibytes)) for name in plan.names]
        if load == "hit-1k":
            servers += [Server("weir, fixed response", server.pid, FIXED_PORT)
                        for server in servers if server.name == "weir"]
        for server in servers:
            plan.rig.request_once(server, paths * 2, 1)
        for number, server in itertools.product(range(plan.rounds), servers):
            run = plan.rig.measure(server, connections, plan.seconds, plan.rig.paths_file(paths),
                                   "loop")
            expect_missed(server, run, 0, 0.001)
            plan.runs.append({"contestant": server.name, "load": load, "round": number, **run})
    return plan.report(load)


def misses(plan: Plan, load: str) -> str:
    """CPU per cacheable miss of 1 KiB, in a full cache"""
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(plan.rig.cache(name, plan.mebibytes)) for name in plan.names]
        for server in servers:
            plan.rig.request_once(server, (f"/1024/{i}" for i in range(plan.mebibytes << 10)), 64)
        servers += [Server("weir, without cache", server.pid, PROXIED_PORT)
                    for server in servers if server.name == "weir"]
        for number, server in itertools.product(range(plan.rounds), servers):
            run = plan.rig.measure(server, 64, plan.seconds, f"/1024/{number}-", "new")
            expect_missed(server, run, 0.99, 1.5)
            plan.runs.append({"contestant": server.name, "load": load, "round": number, **run})
    return plan.report(load)


def origin_header_size(path: str) -> int:
    with urllib.request.urlopen(f"http://127.0.0.1:{ORIGIN_PORT}{path}", timeout=10) as response:
        return sum(len(f"{name}: {value}\r\n") for name, value in response.getheaders()
                   if name != "Connection")


def bytes_per_object(plan: Plan, name: str) -> str:
    """Returns the growth per object. That omits tables of fixed size, so for Weir it also divides
    the cap among the objects of a full cache."""
    count, payload = plan.mebibytes * 256, 1024 + origin_header_size("/1024/")
    with small_pages(), plan.rig.cache(name, plan.mebibytes) as server:
        plan.rig.request_once(server, (f"/1024/warm-{i}" for i in range(count // 4)))
        warm = plan.rig.memory_bytes(server)
        plan.rig.request_once(server, (f"/1024/{i}" for i in range(count)))
        text = f"{(plan.rig.memory_bytes(server) - warm) / count - payload:.0f}"
        if name != "weir":
            return text
        plan.rig.request_once(server, (f"/1024/{i}" for i in range(count, 5 * count)), 64)
        return f"{text} (full: {plan.mebibytes * MIB / plan.rig.weir_objects() - payload:.0f})"


def memory(plan: Plan, load: str) -> str:
    """memory per object of 1 KiB beyond its headers and body; growth after ten times the cap"""
    rows = [("CONTESTANT", "BYTES PER OBJECT", "MIB AT FIRST", "MIB AT LAST", "GROWTH TO CAP")]
    generator, mixed, total = random.Random(1), [], 0
    while total < 10 * plan.mebibytes * MIB:
        # The mix of sizes changes with each multiple of the cap.
        shift = total // (plan.mebibytes * MIB) % 3 * 2
        mixed.append(generator.choice(BODY_SIZES[shift:shift + 5]))
        total += mixed[-1]
    for name in plan.names:
        with plan.rig.cache(name, plan.mebibytes) as server:
            first = plan.rig.memory_bytes(server)
            plan.rig.request_once(server, (f"/{size}/mixed-{i}" for i, size in enumerate(mixed)))
            last = plan.rig.memory_bytes(server)
        rows.append((name, bytes_per_object(plan, name), f"{first / MIB:.1f}", f"{last / MIB:.1f}",
                     f"{(last - first) / MIB / plan.mebibytes:.2f}"))
    return str(table.aligned(rows))


def hit_ratio(plan: Plan, load: str) -> str:
    """Zipf(0.9) over objects of 16 KiB that are ten times the cap; a fifth of requests scan"""
    objects = plan.mebibytes * 640
    weights = list(itertools.accumulate((rank + 1) ** -0.9 for rank in range(objects)))
    ranks = random.Random(1).choices(range(objects), cum_weights=weights, k=4 * objects)
    paths = [f"/16384/{rank}" if i % (objects // 2) < objects * 2 // 5 else f"/16384/scan-{i}"
             for i, rank in enumerate(ranks)]
    rows = [("CONTESTANT", "HIT RATIO", "MIB GROWN")]
    for name in plan.names:
        with plan.rig.cache(name, plan.mebibytes, objects=objects // 10) as server:
            first, before = plan.rig.memory_bytes(server), origin_requests()
            # nginx 1.26 fails a miss if its key zone is full and its manager is deleting a file.
            failed = plan.rig.request_once(server, paths, 4, 500 if name == "nginx" else 0)
            ratio = 1 - (origin_requests() - before - 1 + failed) / len(paths)
            grown = plan.rig.memory_bytes(server) - first
        rows.append((name, f"{ratio:.1%}", f"{grown / MIB:.0f}"))
    return str(table.aligned(rows))


def fio_reads_per_second(plan: Plan, size: int, span: int, depth: int) -> float:
    done = subprocess.run(
        ["fio", "--name=read", f"--filename={plan.rig.folder / 'disk'}", "--readonly",
         "--rw=randread", "--direct=1", "--ioengine=io_uring", f"--bs={size}", f"--size={span}",
         f"--iodepth={depth}", "--time_based", f"--runtime={plan.seconds}",
         "--output-format=json"],
        capture_output=True, text=True, preexec_fn=prepare(plan.rig.core), check=False)
    if done.returncode != 0:
        raise LabError(f"fio failed: {done.stderr}")
    return float(json.loads(done.stdout)["jobs"][0]["read"]["iops"])


def fill_disk(plan: Plan, server: Server, paths: list[str]) -> None:
    """An object goes to disk on its second use."""
    plan.rig.request_once(server, (path for path in paths for _ in range(2)), 1)


def disk_round(plan: Plan, weir: Server, nginx: Server, paths: list[str], size: int,
               depth: int) -> list[float]:
    ours = plan.rig.measure(weir, depth, plan.seconds, plan.rig.paths_file(paths), "loop")
    expect_missed(weir, ours, 0, 0.01)
    theirs = plan.rig.measure(nginx, depth, plan.seconds,
                              plan.rig.paths_file(f"/direct{path}" for path in paths), "loop")
    return [ours["per_second"], theirs["per_second"],
            fio_reads_per_second(plan, size, size * len(paths), depth), ours["us"], theirs["us"],
            ours["per_second"] / theirs["per_second"], theirs["us"] / ours["us"]]


def disk(plan: Plan, load: str) -> str:
    """hits from disk beside nginx and fio, both with direct I/O; Weir's memory is 1/16 of them"""
    rows = [["SIZE", "DEPTH", "WEIR/S", "NGINX/S", "FIO/S", "WEIR US", "NGINX US", "RATE TO NGINX",
             "CPU TO WEIR"]]
    size, span, folder = DISK_HITS[load], 16 * plan.mebibytes * MIB, plan.rig.folder
    paths = [f"/{size}/{number}" for number in range(span // size)]
    (folder / f"direct/{size}").mkdir(parents=True)
    for path in paths:
        shutil.copyfile(folder / f"bodies/{size}", folder / f"direct{path}")
    seeking.limit_page_cache(folder / f"direct/{size}", 0)
    with (plan.rig.cache("weir", plan.mebibytes, 2 * span) as weir,
          plan.rig.cache("nginx", plan.mebibytes) as nginx):
        fill_disk(plan, weir, paths)
        random.Random(1).shuffle(paths)
        plan.rig.request_once(weir, paths, 32)  # adds what the write queue has dropped
        for depth in DISK_DEPTHS:
            runs = [disk_round(plan, weir, nginx, paths, size, depth)
                    for _ in range(plan.rounds)]
            plan.entries += table.round_entries(f"{load}-{depth}", ("weir", "nginx", "fio"),
                                                "per_second", runs)
            rows.append([f"{size >> 10} KiB", str(depth)] +
                        [f"{statistics.median(column):.{digits}f}"
                         for column, digits in zip(zip(*runs), (0, 0, 0, 1, 1, 2, 2))])
    (folder / "disk").unlink()
    shutil.rmtree(folder / "direct")
    return str(table.aligned(rows))


def seek_row(plan: Plan, name: str, cap: int, limited: bool) -> list[str]:
    """Reads three times the size of the file, in steps of the cap. If `limited`, nginx's page cache
    shrinks to the cap after each step. The CPU time for that is in the column RECLAIM only."""
    rig, size, generator = plan.rig, SEEK_FILE_TO_CAP * cap, random.Random(1)
    log = rig.folder / "video.log"
    log.write_bytes(b"")
    ranges, fetched, cpu_ms, seconds, reclaim_ns = [], [], [], 0.0, 0
    with (rig.cache(name, cap // MIB, 2 * size) as server,
          contextlib.closing(seeking.Clients(server.port, rig.load_core)) as clients):
        first = rig.memory_bytes(server)
        for _ in range(3):
            ns = contestants.processor_ns(server.pid)
            for _ in range(SEEK_FILE_TO_CAP):
                step, began = seeking.random_ranges(generator, size, cap), time.monotonic()
                clients.read(step)
                seconds += time.monotonic() - began
                ranges += step
                if limited:
                    reclaim_ns += seeking.limit_page_cache(rig.folder / "slices", cap)
            cpu_ms.append((contestants.processor_ns(server.pid) - ns) / 1e6 / (size / GIB))
            fetched.append(sum(map(int, log.read_bytes().split())) / seeking.distinct_bytes(ranges))
        grown = rig.memory_bytes(server) - first
        if name == "nginx":
            grown += cap if limited else sum(seeking.file_sizes(rig.folder / "slices").values())
    (rig.folder / "disk").unlink(missing_ok=True)
    return [name + ", limited" * limited, " ".join(f"{ratio:.3f}" for ratio in fetched),
            " ".join(f"{ms:.0f}" for ms in cpu_ms), f"{statistics.mean(cpu_ms):.0f}",
            f"{reclaim_ns / 1e6 / (3 * size / GIB):.0f}", f"{3 * size / MIB / seconds:.0f}",
            f"{grown / cap:.2f}"]


def seek(plan: Plan, load: str) -> str:
    """20 clients read random ranges, in 3 passes; the cap is 4 times --memory, the file 32 times"""
    cap = 4 * plan.mebibytes * MIB
    rows = [["CONTESTANT", "ORIGIN TO DISTINCT", "CPU MS/GIB BY PASS", "MEAN", "RECLAIM", "MIB/S",
             "GROWTH TO CAP"]]
    seeking.write_file(plan.rig.tmpfs / "video", SEEK_FILE_TO_CAP * cap)
    for name in plan.names:
        rows.append(seek_row(plan, name, cap, limited=False))
        if name == "nginx":
            rows.append(seek_row(plan, name, cap, limited=True))
    (plan.rig.tmpfs / "video").unlink()
    return str(table.aligned(rows))


def restart(plan: Plan, load: str) -> str:
    """Weir's time from a start after kill -9 to the first response, with a disk of 1 KiB objects"""
    paths = [f"/1024/{number}" for number in range(plan.mebibytes << 12)]
    disk_size = 16 * plan.mebibytes * MIB
    with plan.rig.cache("weir", plan.mebibytes, disk_size) as server:
        fill_disk(plan, server, paths)
        os.kill(server.pid, signal.SIGKILL)
    began = time.monotonic()
    with plan.rig.cache("weir", plan.mebibytes, disk_size) as server:
        seconds, before = time.monotonic() - began, origin_requests()
        sample = random.Random(1).sample(paths, len(paths) // 32)
        plan.rig.request_once(server, sample)
        missed = (origin_requests() - before - 1) / len(sample)
    (plan.rig.folder / "disk").unlink()
    return str(table.aligned([("OBJECTS", "SECONDS", "HIT RATIO AFTERWARDS"),
                              (str(len(paths)), f"{seconds:.2f}", f"{1 - missed:.1%}")]))


LOADS = {**dict.fromkeys(HITS, hits), "miss": misses, "memory": memory, "hit-ratio": hit_ratio,
         **dict.fromkeys(DISK_HITS, disk), "seek": seek, "restart": restart}
