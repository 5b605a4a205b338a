"""File systems that a test can break, and a data plane that is upgraded on them."""

import contextlib
import fcntl
import os
import pathlib
import signal
import struct
import subprocess
import tempfile

import broker
from lab import adopt_orphans, run, wait_for_orphan, wait_until
from soak_origin import KIB, Origin
from streams import HOST, PLAIN, backend, configuration, request_once

ORIGIN = 9001
EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_LOGFLUSH = 0x8004587D, 1


class Disk:
    """A tmpfs, or with `megabytes` an ext4 on a loop device."""

    def __init__(self, test, megabytes=0):
        self.path = pathlib.Path(tempfile.mkdtemp(dir=test.lab.path("")))
        if megabytes:
            run(["mkfs.ext4", "-q", "-b4096", f"{self.path}.image", f"{megabytes}M"])
            run(["mount", "-o", "loop", f"{self.path}.image", str(self.path)])
        else:
            run(["mount", "-t", "tmpfs", "-o", "size=24m,nr_inodes=32,mode=755", "none",
                 str(self.path)])
        test.addCleanup(run, ["umount", "--lazy", str(self.path)])

    @contextlib.contextmanager
    def full(self, file_bytes=25 << 20):
        with contextlib.suppress(OSError):
            for number in range(32):
                (self.path / f"filler{number}").write_bytes(bytes(file_bytes))
        yield
        for filler in self.path.glob("filler*"):
            filler.unlink()

    def without_inodes(self):
        return self.full(0)

    @contextlib.contextmanager
    def read_only(self):
        run(["mount", "-o", "remount,ro", str(self.path)])
        yield
        run(["mount", "-o", "remount,rw", str(self.path)])

    @contextlib.contextmanager
    def frozen(self):
        """Every write hangs. The disk thaws even if the test is killed."""
        assert self.path.is_mount()
        script = 'fsfreeze -f "$0" && echo && { timeout 300 cat; fsfreeze -u "$0"; }'
        with subprocess.Popen(["sh", "-c", script, self.path], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, start_new_session=True) as freezer:
            assert freezer.stdout.readline()
            yield

    def fail(self):
        """Every later access fails with EIO."""
        assert self.path.is_mount()
        fd = os.open(self.path, os.O_RDONLY)
        fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_LOGFLUSH))
        os.close(fd)


def site(access_log=None, **more):
    config = configuration(**{"listeners": [{"name": "web", "address": f"{HOST}:{PLAIN}"}],
                              "routes": [{"name": "all", "respond": {"status": 204}}], **more})
    if access_log:
        config["stream"]["access-log"] = {"path": str(access_log), "format": "{path}"}
    return config


class DiskTest(broker.BrokerTest):
    def setUp(self):
        super().setUp()
        adopt_orphans()
        self.enterContext(self.here.entered())

    def start(self, config, state_disk=None):
        self.running = self.new_plane(config)
        if state_disk:
            self.running.socket = str(state_disk.path / "socket")
        self.pids = [self.running.start(resolved=False).process.pid]
        self.addCleanup(self.stop)

    def stop(self):
        """The newest process has to stop the others."""
        if self.pids:
            os.kill(self.pids[-1], signal.SIGTERM)
            successors, self.pids = self.pids[1:], []
            self.assertEqual({0}, {self.running.process.wait(30),
                                   *(wait_for_orphan(pid, 30) for pid in successors)})
            self.assertNotRegex(self.running.process.said(), "Sanitizer|runtime error:")

    def restart(self):
        self.stop()
        self.pids = [self.running.start(resolved=False).process.pid]

    def upgrade(self):
        result = self.running.ask("upgrade", "--timeout", "3m")
        self.pids.append(result["pid"])
        return result

    def warnings(self):
        return "\n".join(self.running.ask("show", "status").get("warnings", []))

    def start_with_log(self, disk):
        config = site(log=broker.configuration(str(disk.path / "log"))["log"])
        self.start(config)
        self.produce("orders", "first\n")
        return config

    def start_with_cache(self, disk):
        """`self.resource` is on the disk."""
        self.server = self.enterContext(Origin(self.here, (HOST, ORIGIN), 1, 1))
        self.resource = self.server.resources[0]
        self.resource.make_plain(20 * KIB, 40 * KIB)
        self.start(site(
            cache={"memory": "8MiB", "disk": {"path": str(disk.path / "cache"), "size": "16MiB"}},
            backends=[backend("app", ORIGIN)],
            routes=[{"name": "all", "backend": "app", "cache": "on"}]))
        wait_until(lambda: self.is_current() and self.cache_disk()["objects"], 60, "the object")

    def cache_disk(self):
        return self.running.ask("cache", "show")["disk"]

    def is_current(self):
        return request_once(self.resource.path).body == self.resource.body(self.resource.etag(""))
