"""The log with one topic, and Kafka producers that each wait for their acknowledgement."""
# mypy: allow-untyped-calls

import re

from kit.rig import Rig, free_port, read_metric
from lab import LabError, run, wait_until  # type: ignore[import]

TOPIC = "load"  # log-clients writes to it
RECORD_BYTES = 200
CRASH_PRODUCERS, CRASH_RECORD_BYTES = 8, 20000


class Broker:
    def __init__(self, rig: Rig, durability: str) -> None:
        self.rig, self.port = rig, free_port()
        self.config = {"log": {"path": rig.lab.path("log"), "address": f"127.0.0.1:{self.port}",
                               "size": "64MiB" if rig.short else "512MiB", "memory": "64MiB"}}
        self.plane = rig.data_plane(self.config)
        self.metrics = rig.metrics_of(self.plane)
        run([*self.plane.weirctl, "topic", "create", TOPIC, "--durability", durability])

    def flushes(self) -> int:
        return int(read_metric(self.metrics, "weir_log_flush_seconds_count"))

    def produce(self, producers: int) -> dict[str, float | str]:
        before = self.flushes()
        records, _, seconds, p50_us, p99_us = map(float, run(self.rig.on_load_core(
            self.rig.program("bench/macro/log-clients"), self.port, "produce", RECORD_BYTES,
            producers, 1 if self.rig.short else 3)).stdout.split())
        flushes = self.flushes() - before
        return {"records": int(records), "records/s": records / seconds, "flushes": flushes,
                "flushes/s": flushes / seconds, "p50 (us)": p50_us, "p99 (us)": p99_us}

    def records(self) -> int:
        return int(self.plane.ask("topic", "show", TOPIC)["partitions"][0]["next_offset"])

    def lost_in_crash(self) -> int:
        """Kills the data plane under a heavy load, and starts it again. Returns a lower bound of
        the acknowledged records that it has lost."""
        before = self.records()
        clients = self.rig.lab.start("log-clients", self.rig.on_load_core(
            self.rig.program("bench/macro/log-clients"), self.port, "produce", CRASH_RECORD_BYTES,
            CRASH_PRODUCERS, 100))
        wait_until(lambda: self.records() > before + 1000, 30, "records")
        self.plane.process.popen.kill()
        self.plane.process.wait(10)
        clients.wait(10)
        if not (acknowledged := re.search(r"after (\d+) responses", clients.said())):
            raise LabError(f"log-clients failed:\n{clients.said()}")
        self.plane = self.rig.data_plane(self.config)
        return max(0, before + int(acknowledged[1]) - self.records())
