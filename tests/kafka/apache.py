"""Apache Kafka's released broker, clients and tools, for the release check and the benchmarks.

Maven fetches the jars that pom.xml pins. Kafka's start scripts are not used, so no JVM opens a JMX
port. Every listener of a broker binds to the address that the caller gives.
"""

import fcntl
import hashlib
import shutil
import subprocess
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
BUILD = HERE.parent.parent / "build-kafka"
CLUSTER_ID = "V2VpclRlc3RzS2Fma2EwMQ"
# For a JVM that ends before the optimizing compiler would repay its CPU time.
SHORT_LIVED = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx384m")
# Warnings go to standard error, and so does the message READY.
LOGGING = ("-Dlog4j2.disableJmx=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
           "-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaRaftServer=info")
READY = "Kafka Server started"


def libs() -> Path:
    """Returns the directory of the jars. The first call after a change to pom.xml fetches them."""
    pom = HERE / "pom.xml"
    directory = BUILD / f"libs-{hashlib.sha256(pom.read_bytes()).hexdigest()[:8]}"
    BUILD.mkdir(exist_ok=True)
    with open(BUILD / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not directory.exists():
            partial = BUILD / "partial"
            shutil.rmtree(partial, ignore_errors=True)
            subprocess.run(["mvn", "-B", "-q", "-f", pom, "dependency:copy-dependencies",
                            f"-DoutputDirectory={partial}"], check=True)
            partial.rename(directory)
    return directory


def java(main_class: str, *args: object, options: Sequence[str] = SHORT_LIVED,
         classes: Path | None = None) -> list[str]:
    """Returns the command line of a class in Kafka's jars, or in the directory `classes`."""
    path = f"{libs()}/*" + (f":{classes}" if classes else "")
    return ["java", "-XX:-UsePerfData", *LOGGING, *options, "-cp", path, main_class,
            *map(str, args)]


def write_properties(path: Path, settings: Mapping[str, object]) -> Path:
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()), "utf-8")
    return path


@dataclass(frozen=True)
class Node:
    """The addresses of one process, which is both a broker and a controller."""
    host: str
    port: int
    controller_port: int
    internal_port: int | None = None  # a plaintext listener for replication and administration


class Cluster:
    """Brokers in KRaft mode. A node's ID is its index in `nodes`.

    `protocol` secures the listener named CLIENT. `settings` override the broker's properties, and
    `prefix` precedes the JVM's command, as `ip netns exec NAME` or `taskset -c 1` does. It must
    exec the JVM. As a context manager, the cluster formats, starts and finally kills its nodes.
    """

    def __init__(self, directory: Path | str, nodes: Sequence[Node], *,
                 settings: Mapping[str, object] | None = None, protocol: str = "PLAINTEXT",
                 options: Sequence[str] = SHORT_LIVED, prefix: Sequence[str] = ()) -> None:
        self.directory = Path(directory)
        self.nodes = list(nodes)
        self.settings = dict(settings or {})
        self.protocol = protocol
        self.options = list(options)
        self.prefix = list(prefix)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.bootstrap = ",".join(f"{node.host}:{node.port}" for node in nodes)

    def __enter__(self) -> "Cluster":
        try:
            self.format()
            self.start()
            self.wait_ready()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def path(self, node_id: int, name: str) -> Path:
        """`name` is "data", "server.properties" or "output"."""
        return self.directory / f"kafka-{node_id}" / name

    def properties(self, node_id: int) -> dict[str, object]:
        node = self.nodes[node_id]
        listeners = f"CLIENT://{node.host}:{node.port}"
        if node.internal_port:
            listeners += f",INTERNAL://{node.host}:{node.internal_port}"
        replicas = min(len(self.nodes), 3)
        return {
            "process.roles": "broker,controller",
            "node.id": node_id,
            "log.dirs": self.path(node_id, "data"),
            "listeners": f"{listeners},CONTROLLER://{node.host}:{node.controller_port}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map":
                f"CLIENT:{self.protocol},INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "INTERNAL" if node.internal_port else "CLIENT",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(f"{index}@{each.host}:{each.controller_port}"
                                                 for index, each in enumerate(self.nodes)),
            "offsets.topic.replication.factor": replicas,
            "offsets.topic.num.partitions": 1,
            "transaction.state.log.replication.factor": replicas,
            "transaction.state.log.min.isr": min(replicas, 2),
            "transaction.state.log.num.partitions": 1,
            "group.initial.rebalance.delay.ms": 0,
            "log.cleaner.dedupe.buffer.size": 8 << 20,
            "initial.broker.registration.timeout.ms": 600_000,
            **self.settings}

    def format(self, *args: str) -> None:
        """Creates the nodes' storage. `args` go to `kafka-storage format`."""
        def format_node(node_id: int) -> None:
            file = self.path(node_id, "server.properties")
            file.parent.mkdir(parents=True, exist_ok=True)
            write_properties(file, self.properties(node_id))
            done = subprocess.run(java("kafka.tools.StorageTool", "format", "-t", CLUSTER_ID,
                                       "-c", file, *args),
                                  capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise RuntimeError(f"cannot format {file.parent}:\n{done.stdout}{done.stderr}")

        with ThreadPoolExecutor() as pool:
            list(pool.map(format_node, range(len(self.nodes))))

    def start(self, *node_ids: int) -> None:
        """Starts these nodes, or all, without waiting. Each start empties the node's output."""
        for node_id in node_ids or range(len(self.nodes)):
            command = java("kafka.Kafka", self.path(node_id, "server.properties"),
                           options=self.options)
            with open(self.path(node_id, "output"), "wb") as output:
                self.processes[node_id] = subprocess.Popen(
                    self.prefix + command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def wait_ready(self, timeout_s: float = 600) -> None:
        """Waits until every started node serves clients."""
        deadline = time.monotonic() + timeout_s
        for node_id, process in self.processes.items():
            while READY not in (output := self.path(node_id, "output").read_text("utf-8")):
                if process.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError(f"Kafka's node {node_id} did not start:\n{output[-4000:]}")
                time.sleep(0.05)

    def kill(self, *node_ids: int) -> None:
        """Ends these nodes, or all, with SIGKILL."""
        for node_id in node_ids or list(self.processes):
            process = self.processes.pop(node_id)
            process.kill()
            process.wait()

    def stop(self, *node_ids: int, timeout_s: float = 120) -> None:
        """Shuts these nodes down cleanly, or all."""
        stopping = node_ids or tuple(self.processes)
        for node_id in stopping:
            self.processes[node_id].terminate()
        for node_id in stopping:
            self.processes[node_id].wait(timeout_s)
            del self.processes[node_id]
