"""Starts Weir, DPVS or dpdk-testpmd on the simulated NIC, with one worker, and plays scripts."""

import json
import re
import subprocess
import time
from pathlib import Path
from typing import Any, NamedTuple

from children import Child, prepare  # type: ignore[import]
from lab import LabError, find_program, run  # type: ignore[import]
from subjects import Rig  # type: ignore[import]

NIC = "bench/besidedpvs/simulated_nic.so"
# hosts.c has the same addresses.
VIP, ROUTER, PORT = "10.1.0.100", "10.1.0.254", 80
SERVERS = [f"10.2.0.{host}" for host in range(48, 56)]
LOCAL_ADDRESSES = [f"10.2.0.{host}" for host in range(200, 208)]
ADDRESSES = ["10.1.0.1/24", "10.2.0.1/24"]
CAPACITY = 1 << 18  # connections
CLOSED_SECONDS = 1
TIMEOUT_SECONDS = 60
NEIGHBOUR_TRIES = 50
# DPDK and DPVS keep files in /run.
PRIVATE = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-ec",
           'mount -t tmpfs tmpfs /run; exec env -u XDG_RUNTIME_DIR "$@"', "sh"]


class ForwardingError(LabError):  # type: ignore[misc]
    pass


class Slice(NamedTuple):
    packets: int
    ns: int


class Balancer:
    def __init__(self, rig: Rig, forward: str, command: list[str], mebibytes: int) -> None:
        self.rig, self.forward, self.mebibytes = rig, forward, mebibytes
        self.name = type(self).__name__
        self.child = Child([*PRIVATE, f"LD_PRELOAD={Path(rig.build, NIC).absolute()}", *command],
                           (rig.generator_core, rig.subject_core), rig.path("balancer.out"))
        self.child.name = self.name

    def close(self) -> None:
        self.child.popen.kill()
        self.child.stop()

    def configure(self) -> None:
        """Returns when the balancer has its VIP."""

    def flows_created(self) -> int | None:
        return None

    def play(self, script: str, count: int, rate: int = 0) -> list[Slice]:
        """run.h and hosts.h explain the arguments."""
        before = len(self.child.said())
        self.child.tell(f"{self.forward} {script} {count} {rate}")
        result = json.loads(self.child.wait_for(
            lambda: re.search(r"nic: (.*)\n", self.child.said()[before:]), TIMEOUT_SECONDS,
            "the simulated NIC, which needs a program that uses DPDK's shared libraries")[1])
        if "error" in result:
            raise ForwardingError(f"{self.name}, {self.forward}, script {script}: "
                                  f"{result['error']}\n{self.child.said()[-2000:]}")
        return [Slice(*each) for each in result["slices"]]

    def warm_up(self, script: str) -> None:
        """Plays the script until the balancer knows its neighbours."""
        for left in reversed(range(NEIGHBOUR_TRIES)):
            try:
                self.play(script, 256)
                break
            except ForwardingError:
                if not left:
                    raise
                time.sleep(0.02)

    def check_huge_pages(self) -> None:
        memory = Path(f"/proc/{self.child.popen.pid}/smaps_rollup").read_text("ascii")
        if int(re.findall(r"AnonHugePages: +(\d+)", memory)[0]) < 0.95 * 1024 * self.mebibytes:
            raise LabError(f"{self.name} did not get {self.mebibytes} MiB of huge pages: free some "
                           "memory, and set /sys/kernel/mm/transparent_hugepage/enabled to madvise")


def eal_options(rig: Rig, mebibytes: int) -> list[str]:
    return (f"--lcores 0@{rig.generator_core},1@{rig.subject_core} --no-huge -m {mebibytes} "
            "--no-shconf --no-pci --no-telemetry --vdev net_null0 --vdev net_null1").split()


class Testpmd(Balancer):
    """Only moves frames between the ports, which shows the driver's own cost."""

    def __init__(self, rig: Rig) -> None:
        super().__init__(rig, "io", [
            find_program("dpdk-testpmd"), *eal_options(rig, 128), "--", "--total-num-mbufs=16384",
            "--no-flush-rx", "--stats-period=3600"], 128)  # with a period, it reads no input


class Weir(Balancer):
    def __init__(self, rig: Rig, forward: str, connections: int) -> None:
        ports: list[dict[str, Any]] = [
            {"name": f"port{number}", "device": f"net_null{number}", "addresses": [address]}
            for number, address in enumerate(ADDRESSES)]
        ports[0]["gateway"] = [ROUTER]
        pool = {"name": "web", "forward": forward,
                "members": [{"address": address} for address in SERVERS]}
        if forward == "fullnat":
            ports[1]["local-addresses"] = LOCAL_ADDRESSES
            pool["client-address"] = "toa"  # DPVS always adds it
        flows = {"per-worker": connections * (2 if "nat" in forward else 1),
                 "tcp-closing": f"{CLOSED_SECONDS}s"}
        Path(rig.path("weir.yaml")).write_text(json.dumps({
            "node": {"name": "bench", "cores": [rig.subject_core], "poll": "busy",
                     "huge-pages": "off", "memory": "128MiB", "flows": flows},
            "ports": ports, "pools": [pool],
            "vips": [{"name": "web", "address": VIP, "port": PORT, "protocol": "tcp",
                      "pool": "web"}]}), "utf-8")
        super().__init__(rig, forward, [
            str(Path(rig.build, "dataplane/daemon/weir-dataplane")),
            "--config", rig.path("weir.yaml"), "--socket", rig.path("weir.sock")], 128)

    def configure(self) -> None:
        self.child.wait_for(lambda: " ready node=" in self.child.said(), TIMEOUT_SECONDS,
                            "readiness")

    def call(self, command: str) -> Any:
        return json.loads(run([str(Path(self.rig.build, "controlplane/cli/weirctl")), "--socket",
                               self.rig.path("weir.sock"), "--json", *command.split()]).stdout)

    def flows_created(self) -> int:
        return int(self.call("show vips")["vips"][0]["flows_created"])


class Dpvs(Balancer):
    """DPVS keeps its defaults, except for sizes, timeouts and what needs a real NIC. Round robin
    is its cheapest scheduler."""

    PROGRAMS = ("dpvs", "dpip", "ipvsadm")
    OPTIONS = {"direct": "-g", "ipip": "-i", "nat": "-m", "fullnat": "-b"}

    def __init__(self, rig: Rig, forward: str, prefix: Path) -> None:
        self.programs = prefix.absolute() / "bin"
        self.pid_file = Path(rig.path("dpvs.pid"))
        self.pid_file.unlink(missing_ok=True)
        ports, one_queue = ("dpdk0", "dpdk1"), {"queue_number": 1, "descriptor_number": 1024}
        closed = ("fin_wait", "time_wait", "close", "close_wait", "last_ack")
        Path(rig.path("dpvs.conf")).write_text(format_blocks({
            "global_defs": {"log_level": "WARNING", "kni": "off", "lldp": "off"},
            "netif_defs": {"pktpool_size": 16383, "pktpool_cache": 256} | {
                f"device {port}": {"rx": one_queue, "tx": one_queue} for port in ports},
            "worker_defs": {
                "worker cpu0": {"type": "master", "cpu_id": 0},
                "worker cpu1": {"type": "slave", "cpu_id": 1} | {
                    f"port {port}": {"rx_queue_ids": 0, "tx_queue_ids": 0} for port in ports}},
            "ctrl_defs": {"lcore_msg": {"sync_msg_timeout_us": 1_000_000}},
            "ipvs_defs": {"conn": {"conn_pool_size": CAPACITY},
                          "tcp": {"timeout": dict.fromkeys(closed, CLOSED_SECONDS)}},
            "sa_pool": {"flow_enable": "off"},
        }), "utf-8")
        mebibytes = 1280 if forward == "fullnat" else 896
        super().__init__(rig, forward, [
            str(self.programs / "dpvs"), "--conf", rig.path("dpvs.conf"), "--pid-file",
            str(self.pid_file), "--ipc-file", rig.path("dpvs.ipc"), "--",
            *eal_options(rig, mebibytes)], mebibytes)

    def call(self, command: str) -> str:
        """Runs on the idle worker's CPU, because DPVS's main thread polls on the other."""
        program, *words = command.split()
        done: subprocess.CompletedProcess[str] = run(
            [str(self.programs / program), *words],
            env={"DPVS_IPC_FILE": self.rig.path("dpvs.ipc")},
            preexec_fn=prepare(self.rig.subject_core))
        return done.stdout

    def configure(self) -> None:
        self.child.wait_for(self.pid_file.exists, TIMEOUT_SECONDS, "its PID file")
        service = f"-t {VIP}:{PORT}"
        for command in (
                f"dpip addr add {ADDRESSES[0]} dev dpdk0",
                f"dpip addr add {ADDRESSES[1]} dev dpdk1", f"dpip addr add {VIP}/32 dev dpdk0",
                f"dpip route add default via {ROUTER} dev dpdk0", f"ipvsadm -A {service} -s rr",
                *(f"ipvsadm -a {service} -r {server}:{PORT} {self.OPTIONS[self.forward]}"
                  for server in SERVERS),
                *(f"ipvsadm --add-laddr -z {address} {service} -F dpdk1"
                  for address in LOCAL_ADDRESSES if self.forward == "fullnat")):
            self.call(command)

    def flows_created(self) -> int:
        return int(re.findall(rf"{VIP}:{PORT} +(\d+)", self.call("ipvsadm -Ln --stats --exact"))[0])


def format_blocks(blocks: dict[str, Any]) -> str:
    return "".join(f"{key} {{\n{format_blocks(value)}}}\n" if isinstance(value, dict)
                   else f"{key} {value}\n" for key, value in blocks.items())
