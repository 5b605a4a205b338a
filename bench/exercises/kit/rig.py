"""Starts Weir's programs for one measurement, and reads their counters."""
# mypy: allow-untyped-calls

import json
import os
import random
import socket
import urllib.request
from pathlib import Path
from typing import Any

from lab import Lab, run  # type: ignore[import]

Config = dict[str, Any]
PORTS = range(20000, 32000)  # below the ephemeral range


def free_port() -> int:
    while True:
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port := random.SystemRandom().choice(PORTS)))
                return port
            except OSError:
                pass


def read_metric(address: str, name: str) -> float:
    """Returns the sum of a metric's samples, from the control plane at this address."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{address}/metrics", timeout=30) as response:
        lines = response.read().decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines
               if line.startswith((f"{name} ", f"{name}{{")))


class DataPlane:
    def __init__(self, rig: "Rig", config: Config) -> None:
        self.config = config
        self.file, self.socket = Path(rig.lab.path("weir.yaml")), rig.lab.path("weir.sock")
        self.weirctl = [rig.program("controlplane/cli/weirctl"), "--socket", self.socket]
        self.file.write_text(json.dumps(config), encoding="utf-8")
        self.process = rig.lab.start("weir-dataplane", [
            rig.program("dataplane/daemon/weir-dataplane"), "--config", self.file,
            "--socket", self.socket])
        self.process.wait_for_words(" ready node=")

    def reload(self) -> None:
        """Applies the changes that were made to `config`."""
        self.file.write_text(json.dumps(self.config), encoding="utf-8")
        run([*self.weirctl, "reload"])

    def ask(self, *words: str) -> Any:
        return json.loads(run([*self.weirctl, "--json", *words]).stdout)

    def cpu_us(self) -> float:
        """Returns the CPU time of all threads so far."""
        tasks = Path(f"/proc/{self.process.pid}/task")
        return sum(int(path.read_text().split()[0]) for path in tasks.glob("*/schedstat")) / 1000

    def cpu_ticks(self) -> tuple[int, int]:
        """Returns the clock ticks so far in user mode, and in the kernel."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return int(fields[11]), int(fields[12])


class Rig:
    """Weir's worker runs on `core`, and load generators on `load_core`. Closing `lab` stops every
    process and removes every file and namespace."""

    def __init__(self, build: Path, lab: Lab, short: bool) -> None:
        self.build, self.lab, self.short = build, lab, short
        self.generator_limited = False  # set by a load that should saturate Weir, but did not
        cores = sorted(os.sched_getaffinity(0))
        self.load_core, self.core = cores[0], cores[-1]

    def program(self, path: str) -> str:
        return str(self.build / path)

    def on_load_core(self, *command: object) -> list[str]:
        return ["taskset", "--cpu-list", str(self.load_core), *map(str, command)]

    def data_plane(self, config: Config) -> DataPlane:
        return DataPlane(self, {"node": {"name": "exercise"}} | config)

    def proxy(self, config: Config, listener: Config | None = None) -> tuple[DataPlane, int]:
        """Starts one stream worker with one listener, and returns the listener's port too."""
        port = free_port()
        return self.data_plane(config | {
            "stream": {"cores": [self.core]} | config.get("stream", {}),
            "listeners": [{"name": "web", "address": f"127.0.0.1:{port}"} | (listener or {})],
        }), port

    def metrics_of(self, plane: DataPlane) -> str:
        """Starts a control plane for a data plane, and returns its address for read_metric()."""
        address = f"127.0.0.1:{free_port()}"
        self.lab.start("weir-controlplane", [
            self.program("controlplane/daemon/weir-controlplane"), "--plane", plane.socket,
            "--listen", address, "--member", f"127.0.0.1:{free_port()}",
            "--socket", self.lab.path("control.sock"), "--state", self.lab.path("state"),
        ]).wait_for_words(" ready ")
        return address
