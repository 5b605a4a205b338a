"""MooseFS behind a gateway and a cache. A chunk server is killed, and then the master."""
# mypy: allow-untyped-calls

import hashlib
import io
import os
import random
import re
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from time import monotonic

import lab  # type: ignore[import]
from bench.cases.stage import CaseError, Program, Reply, Stage

WEB, GATEWAY = 8080, 9001
HOST = "10.0.0.1"  # a chunk server refuses a master on loopback
CHUNK_PORTS = (9431, 9432, 9433)
MIB = 1 << 20
COMMON = {"WORKING_USER": "root", "WORKING_GROUP": "root", "NICE_LEVEL": 0, "DISABLE_OOM_KILLER": 0}
# By default, the master waits a minute after its start, and then copies few chunks at a time.
MASTER = {"REPLICATIONS_DELAY_INIT": 0, "CHUNKS_LOOP_MIN_TIME": 60,
          "CHUNKS_WRITE_REP_LIMIT": "20,20,1,4", "CHUNKS_READ_REP_LIMIT": "20,20,2,5"}
# Without the kernel's cache, each read reaches a chunk server.
MOUNT = "mfscachemode=DIRECT,mfsnice=0,mfsioretries=5"


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class Cluster:
    """A master, three chunk servers, and a mount that only the gateway sees.

    MooseFS keeps two copies of each chunk by default.
    """

    def __init__(self, stage: Stage) -> None:
        self.stage, self.mount = stage, stage.path("mount")
        for name in ("master", "mount"):
            stage.path(name).mkdir()
        stage.path("master/metadata.mfs").write_text("MFSM NEW")  # an empty file system
        stage.path("exports").write_text(f"{HOST} / rw,alldirs,admin,maproot=0:0\n")
        self.master = self.start("mfsmaster", "master",
                                 EXPORTS_FILENAME=stage.path("exports"), **MASTER)
        self.chunk_servers = [self.start_chunk_server(port) for port in CHUNK_PORTS]
        self.client = Program(stage, "mfsmount", [
            "unshare", "--mount", "mfsmount", "-f", "-H", HOST, "-o", MOUNT,
            str(self.mount)], "accepted connection")
        mounts = Path(f"/proc/{self.client.process.pid}/mountinfo")
        stage.wait_until(lambda: str(self.mount) in mounts.read_text(), "the mount")
        stage.wait_until(lambda: str(self.master.process.said()).count("register end") >= 3,
                         "the chunk servers")
        self.gateway = Program(stage, "app", self.inside(
            *stage.app_command(stage.address(GATEWAY), self.mount)), "ready\n")

    def start(self, program: str, name: str, **settings: object) -> Program:
        config = self.stage.path(f"{name}.cfg")
        config.write_text("".join(f"{key} = {value}\n" for key, value in (
            COMMON | settings | {"DATA_PATH": self.stage.path(name)}).items()))
        return Program(self.stage, name, [lab.find_program(program), "-f", "-c", str(config)],
                       "initialized properly")

    def start_chunk_server(self, port: int) -> Program:
        name = f"chunks-{port}"
        self.stage.path(f"{name}/disk").mkdir(parents=True)
        self.stage.path(f"{name}/disks").write_text(f"{self.stage.path(name)}/disk\n")
        return self.start("mfschunkserver", name, MASTER_HOST=HOST, CSSERV_LISTEN_PORT=port,
                          HDD_CONF_FILENAME=self.stage.path(f"{name}/disks"))

    def inside(self, *command: str) -> list[str]:
        return ["nsenter", f"--mount=/proc/{self.client.process.pid}/ns/mnt", *command]

    def locate(self, names: list[str]) -> list[list[int]]:
        """Asks the master for the ports of the servers that have each chunk."""
        # Meson sets MALLOC_PERTURB_ for tests, and mfsfileinfo 4.57 crashes with it.
        said = lab.run(self.inside("env", "-u", "MALLOC_PERTURB_", "mfsfileinfo",
                                   *(f"{self.mount}/{name}" for name in names)))
        return [[int(port) for port in re.findall(r"copy \d+: [\d.]+:(\d+)\W+status:VALID", chunk)]
                for chunk in re.split(r"chunk \d+:", said.stdout)[1:]]


class Store:
    def __init__(self, stage: Stage) -> None:
        self.stage, self.cluster, self.weir = stage, Cluster(stage), stage.weir()
        self.size = stage.pick(2, 8) * MIB
        self.names = [f"video-{number}" for number in range(stage.pick(12, 32))]
        *self.popular, self.begun, self.cold = self.names

    def contents(self, name: str) -> bytes:
        return random.Random(name).randbytes(self.size)

    def get(self, name: str, first: int = 0, size: int = 0) -> tuple[Reply, bool]:
        """Returns the response for a file or a range of it, and whether its checksum matches."""
        reply = self.stage.request(WEB, "GET", f"/files/{name}", None,
                                   {"Range": f"bytes={first}-{first + size - 1}"} if size else {})
        matches = digest(reply.body) == digest(self.contents(name)[first:][:size or None])
        reply.body = b""
        return reply, matches

    def probe(self) -> None:
        stage, old, new = self.stage, b"the first version", b"0123456789"
        stage.step("The gateway: a small file is replaced, and parts of it are requested")
        stage.request(GATEWAY, "PUT", "/files/note", old)
        etag = stage.request(GATEWAY, "GET", "/files/note").headers.get("etag", "")
        path = Path(f"/proc/{self.cluster.client.process.pid}/root{self.cluster.mount}/note")
        with path.open("rb") if path.exists() else io.BytesIO() as reader:
            stage.request(GATEWAY, "PUT", "/files/note", new)
            seen = reader.read()
        stage.check("an earlier reader still gets the old file", seen == old, f"it read {seen!r}",
                    "Atomic replacement. Write a new file, flush it, and then rename it.")
        wrong = []
        ranges: tuple[tuple[dict[str, str], object], ...] = (
            ({}, (200, None, new)),
            ({"Range": "bytes=2-4"}, (206, "bytes 2-4/10", b"234")),
            ({"Range": "bytes=7-"}, (206, "bytes 7-9/10", b"789")),
            ({"Range": "bytes=8-99"}, (206, "bytes 8-9/10", b"89")),
            ({"Range": "bytes=10-20"}, (416, "bytes */10", b"")),
            ({"Range": "bytes=2-4", "If-Range": etag}, (200, None, new)))
        for headers, due in ranges:
            reply = stage.request(GATEWAY, "GET", "/files/note", None, headers)
            found = (reply.status, reply.headers.get("content-range"),
                     b"" if reply.status == 416 else reply.body)
            if found != due:
                wrong.append(f"; {headers} got {found} instead of {due}")
        stage.check("ranges are exact, and never mix versions", not wrong,
                    f"{len(wrong)} wrong{''.join(wrong[:1])}",
                    "Range requests. LAST is inclusive and ends with the file. An If-Range of "
                    "another version gets the whole file.")

    def upload(self) -> None:
        stage = self.stage
        stage.step(f"Uploads: {len(self.names)} files of {self.size // MIB} MiB")

        def put(name: str) -> int:
            data = self.contents(name)
            body: bytes | list[bytes] = [data[:MIB], data[MIB:]] if name == self.names[0] else data
            return stage.request(WEB, "PUT", f"/files/{name}", body).status

        statuses = stage.load(put, self.names, 2)
        # A write that finds too few servers ready leaves one copy, and the master adds the other.
        stage.wait_until(lambda: self.has_two_copies(CHUNK_PORTS), "two copies of each chunk")
        chunks = len(self.cluster.locate(self.names))
        stage.check("each file is a chunk on two servers",
                    set(statuses) == {201} and chunks == len(self.names), f"{chunks} chunks",
                    "Replication. Each upload must get 201, and leave its file in the mounted "
                    "directory.")

    def has_two_copies(self, servers: Iterable[int]) -> bool:
        return all(len(set(ports) & set(servers)) >= 2 for ports in self.cluster.locate(self.names))

    def kill_chunk_server(self) -> None:
        stage, cluster = self.stage, self.cluster
        stage.step("Failure: a chunk server is killed during the first downloads")
        victim = cluster.locate(self.popular[-1:])[0][0]
        lost = sum(victim in ports for ports in cluster.locate(self.names))
        killed_at: list[float] = []

        def download(name: str) -> tuple[Reply, bool]:
            if name == self.popular[3]:  # three other downloads are under way
                cluster.chunk_servers[CHUNK_PORTS.index(victim)].kill()
                killed_at.append(monotonic())
            return self.get(name)

        def time_repair() -> float:
            stage.wait_until(lambda: killed_at and self.has_two_copies(set(CHUNK_PORTS) - {victim}),
                             "the repair")
            return monotonic() - killed_at[0]

        cpu_us = cluster.gateway.cpu_us() + cluster.client.cpu_us()
        repair = stage.cleanup.enter_context(ThreadPoolExecutor(1)).submit(time_repair)
        results = stage.load(download, self.popular, 4)
        cpu_us = cluster.gateway.cpu_us() + cluster.client.cpu_us() - cpu_us
        right = sum(matches for _, matches in results)
        stage.check("every checksum matches", right == len(results), f"{right} of {len(results)}",
                    "Slices. Weir assembles a file from ranges, so each range must be exact.")
        stage.figure("CPU of the gateway and its mount",
                     f"{cpu_us / 1000 / (len(results) * self.size / MIB):.1f} ms per MiB")
        stage.figure("time until each chunk has two copies again",
                     f"{repair.result():.1f} s for {lost} chunks")

    def kill_master(self) -> None:
        stage, part = self.stage, self.size // 4
        stage.step(f"Failure: the master is killed. A viewer has seen a quarter of {self.begun}")
        self.get(self.begun, 0, part)
        self.cluster.master.kill()
        cpu_us = self.weir.cpu_us()
        right = sum(matches for _, matches in stage.load(self.get, self.popular, 4))
        cpu_us = self.weir.cpu_us() - cpu_us
        stage.check("the cache serves the files that were downloaded", right == len(self.popular),
                    f"{right} of {len(self.popular)}",
                    "Caching. Weir stores a response with status 200 or 206.")
        stage.figure("Weir's CPU",
                     f"{cpu_us / 1000 / (len(self.popular) * self.size / MIB):.2f} ms per MiB")
        reply, matches = self.get(self.begun, 1000, part // 2)
        stage.check("it serves a range of the slices that it has", matches,
                    f"status {reply.status}",
                    "Slices. Weir stores the ranges that it has fetched.")
        statuses = [reply.status for reply, _ in stage.load(
            lambda request: self.get(*request), [(self.begun, 3 * part, part), (self.cold, 0, 0)])]
        stage.check("other ranges and files get an error", min(statuses) >= 500,
                    "statuses {} and {}".format(*statuses),
                    "The single master. Without it, the gateway cannot find a chunk.")


def run(stage: Stage) -> None:
    namespace = stage.isolate("mfsmaster", "mfschunkserver", "mfsmount")
    if not os.path.exists("/dev/fuse"):
        raise CaseError("this case needs FUSE, and there is no /dev/fuse: run `modprobe fuse`")
    namespace.address("lo", f"{HOST}/32")
    store = Store(stage)
    store.probe()
    store.upload()
    store.kill_chunk_server()
    store.kill_master()
