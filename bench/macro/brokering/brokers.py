"""Weir and Apache Kafka as brokers on one core, and what the kernel counts for them."""
# mypy: allow-untyped-calls

import ctypes
import json
import os
import re
import socket
import ssl
import struct
import time
from pathlib import Path

import apache  # type: ignore[import]
from children import Child  # type: ignore[import]
from lab import LabError  # type: ignore[import]

HOST, PARTITIONS = "127.0.0.1", 8
PATIENCE_S = 300
LIST_OFFSETS, CREATE_TOPICS = 2, 19
# From kafka-run-class.sh. kafka-server-start.sh adds the heap, and the GC log and JMX are left out.
JVM_OPTIONS = ("-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
               "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
               "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true")
BROKER_HEAP = ("-Xmx1G", "-Xms1G")


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode("ascii")


def array(*items: bytes) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


class Broker:
    """One process. `ports` has its listeners, by whether they use TLS."""

    def __init__(self, folder: Path, core: int, ports: dict[bool, int], command: list[str]) -> None:
        self.folder, self.core, self.ports, self.command = folder, core, ports, command
        self.start()

    def start(self) -> None:
        self.child = Child(self.command, [self.core], str(self.folder / "output"))
        self.proc = Path(f"/proc/{self.child.popen.pid}")

    def kill(self) -> None:
        self.child.popen.kill()
        self.child.stop()

    def wait_ready(self) -> None:
        raise NotImplementedError

    def durability(self, fsync: bool) -> dict[str, str]:
        """Returns the settings of a topic."""
        raise NotImplementedError

    def files(self, topic: str) -> list[Path]:
        """Returns the files that hold the topic's records."""
        raise NotImplementedError

    def count(self, file: str, key: str) -> int:
        return int((self.proc / file).read_text("ascii").split(f"\n{key}:")[1].split()[0])

    def cpu_seconds(self) -> float:
        """Includes all threads, also those of io_uring."""
        clock = ctypes.c_int()
        if ctypes.CDLL(None).clock_getcpuclockid(self.child.popen.pid, ctypes.byref(clock)):
            raise LabError(f"the broker has ended: {self.child.said()[-2000:]}")
        return time.clock_gettime(clock.value)

    def jit_seconds(self) -> float:
        return 0

    def write_back(self, topic: str) -> float:
        """Writes the topic's dirty pages, and evicts its files from the page cache. Returns the
        CPU time of the writing, which the kernel's threads would otherwise spend later."""
        seconds = 0.0
        for path in self.files(topic):
            with open(path, "rb") as file:
                began = time.thread_time()
                os.fdatasync(file)
                seconds += time.thread_time() - began
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return seconds

    def request(self, key: int, version: int, body: bytes) -> bytes:
        """Returns the body of the response, which is empty if the broker has disconnected."""
        tls = False not in self.ports
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        message = struct.pack(">hhi", key, version, 0) + string("bench") + body
        with socket.create_connection((HOST, self.ports[tls]), PATIENCE_S) as plain, \
                context.wrap_socket(plain) if tls else plain as peer, peer.makefile("rb") as file:
            peer.sendall(struct.pack(">i", len(message)) + message)
            return file.read(int.from_bytes(file.read(4), "big"))[4:]

    def create_topic(self, topic: str, fsync: bool) -> None:
        settings = (string(key) + string(value) for key, value in self.durability(fsync).items())
        entry = string(topic) + struct.pack(">ih", PARTITIONS, 1) + array() + array(*settings)
        response = self.request(CREATE_TOPICS, 2, array(entry) + struct.pack(">i?", 60000, False))
        if not response[8:].startswith(string(topic) + bytes(2)):
            raise LabError(f"cannot create the topic {topic}: {response!r}")
        self.expect_records(topic, 0)

    def end_offsets(self, topic: str) -> list[int]:
        """Returns nothing unless the broker serves every partition."""
        latest = array(*(struct.pack(">iq", index, -1) for index in range(PARTITIONS)))
        try:
            response = self.request(LIST_OFFSETS, 1,
                                    struct.pack(">i", -1) + array(string(topic) + latest))
        except ConnectionError:
            return []
        partitions = list(struct.iter_unpack(">ihqq", response[8 + len(string(topic)):]))
        return [] if any(each[1] for each in partitions) else [each[3] for each in partitions]

    def expect_records(self, topic: str, count: int) -> None:
        """Waits until the broker serves the topic, which must have exactly `count` records."""
        found = sum(self.child.wait_for(lambda: self.end_offsets(topic), PATIENCE_S, topic))
        if found != count:
            raise LabError(f"the topic {topic} has {found} records, not {count}")


class Weir(Broker):
    """Has its default settings, and either TLS or plaintext."""

    def __init__(self, folder: Path, core: int, port: int, certificate: dict[str, str] | None,
                 build: str, size_mib: int) -> None:
        self.size_mib = size_mib
        log: dict[str, object] = {"path": f"{folder}/log", "size": f"{size_mib}MiB",
                                  "address": f"{HOST}:{port}"}
        config: dict[str, object] = {"node": {"socket": f"{folder}/socket"}, "log": log}
        if certificate:
            log["tls"] = {"certificates": ["log"]}
            config["certificates"] = [{"name": "log", **certificate}]
        (folder / "weir.yaml").write_text(json.dumps(config), "ascii")
        super().__init__(folder, core, {bool(certificate): port},
                         [f"{build}/dataplane/daemon/weir-dataplane", "--config",
                          f"{folder}/weir.yaml"])

    def wait_ready(self) -> None:
        self.child.wait_for(lambda: self.count("io", "write_bytes") >= self.size_mib << 20,
                            PATIENCE_S, "the log file to be initialized")

    def durability(self, fsync: bool) -> dict[str, str]:
        return {"durability": "power-cut" if fsync else "process-crash"}

    def files(self, topic: str) -> list[Path]:
        return [self.folder / "log"]


class Kafka(Broker):
    """Is its own controller, and listens on `port` and the two ports after it."""

    def __init__(self, folder: Path, core: int, port: int, certificate: dict[str, str]) -> None:
        keystore = folder / "keystore.pem"
        keystore.write_bytes(b"".join(Path(certificate[each]).read_bytes()
                                      for each in ("key", "chain")))
        node = apache.Node(HOST, port, controller_port=port + 1, internal_port=port + 2)
        # The kernel sizes the socket buffers, as it does for Weir. The default is 100 KiB.
        cluster = apache.Cluster(folder, [node], protocol="SSL", settings={
            "ssl.keystore.type": "PEM", "ssl.keystore.location": keystore,
            "socket.send.buffer.bytes": -1, "socket.receive.buffer.bytes": -1})
        cluster.format()
        self.data: Path = cluster.path(0, "data")
        super().__init__(folder, core, {True: port, False: port + 2},
                         apache.java("kafka.Kafka", cluster.path(0, "server.properties"),
                                     options=BROKER_HEAP + JVM_OPTIONS))

    def wait_ready(self) -> None:
        self.child.wait_for(lambda: apache.READY in self.child.said(), PATIENCE_S, "its start")

    def durability(self, fsync: bool) -> dict[str, str]:
        return {"flush.messages": "1"} if fsync else {}

    def files(self, topic: str) -> list[Path]:
        return list(self.data.glob(f"{topic}-[0-9]/*.log"))

    def jit_seconds(self) -> float:
        ticks = 0
        for path in self.proc.glob("task/*/stat"):
            try:
                name, fields = path.read_text("utf-8").rsplit(")", 1)
            except (FileNotFoundError, ProcessLookupError):  # the thread has ended
                continue
            if re.search(r"\(C[12] Compiler", name):
                ticks += sum(map(int, fields.split()[11:13]))  # utime and stime
        return ticks / os.sysconf("SC_CLK_TCK")
