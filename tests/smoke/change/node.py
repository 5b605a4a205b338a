"""The processes of the data plane. Like systemd, the test adopts those that an upgrade starts."""

import contextlib
import os
import pathlib
import re
import select
import signal

from lab import PATIENCE, adopt_orphans, pids_in, wait_for_orphan, wait_until
from plane import Plane, best_driver
from streams import has_ended

PROGRAM = "dataplane/daemon/weir-dataplane"
# Runs a command with the first argument as its resolv.conf.
WITH_RESOLVER = "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
CRASH = r".*(?:Sanitizer|runtime error:|CHECK failed).*"


class Node:
    def __init__(self, network, build, program, resolv_conf):
        adopt_orphans()
        self.lab, self.network = network.lab, network
        self.plane = Plane(network.plane, build, {}, network.wires, best_driver())
        self.plane.binary = self.lab.path("weir-dataplane")
        self.plane.under = [*WITH_RESOLVER, resolv_conf]
        self.install(program)
        self.pid = None  # of the process that serves
        self.started = []  # the processes whose exit is still to be checked

    def install(self, path):
        os.symlink(path, self.plane.binary + ".new")
        os.replace(self.plane.binary + ".new", self.plane.binary)

    def start(self):
        self.pid = self.plane.start().process.pid
        self.started.append(self.pid)
        for namespace in (self.network.client, *self.network.members.values()):
            namespace.ip("neighbour", "flush", "all")

    def call(self, method, **arguments):
        """A request that an upgrade has cut off has no effect, and is repeated as the manual says.
        The next one can only be cut off by the next upgrade."""
        try:
            return self.plane.call(method, **arguments)
        except (ConnectionError, KeyError, ValueError):
            try:
                return self.plane.call(method, **arguments)
            except ValueError as error:
                raise ConnectionError(f"no reply to {method}") from error

    def find_successor(self):
        """Notes which process serves now, and returns whether that is another one."""
        before, self.pid = self.pid, self.call("show.status")["pid"]
        if self.pid not in self.started:
            self.started.append(self.pid)
        return self.pid != before

    def wait(self, pid, seconds):
        """Returns the exit code."""
        self.started.remove(pid)
        is_child = pid == self.plane.process.pid
        return self.plane.process.wait(seconds) if is_child else wait_for_orphan(pid, seconds)

    def kill(self, pid):
        """Returns when the last thread has ended, and so all descriptors are closed."""
        handle = os.pidfd_open(pid)
        signal.pidfd_send_signal(handle, signal.SIGKILL)
        select.select([handle], [], [], 30 * PATIENCE)
        os.close(handle)
        self.started.remove(pid)

    def reap(self, seconds):
        """All processes but the one that serves must exit by themselves, and cleanly."""
        for pid in [each for each in self.started if each != self.pid]:
            code = self.wait(pid, seconds)
            assert code == 0, f"process {pid} has exited with {code}. {self.crashes()}"
        assert not self.crashes(), self.crashes()

    def crashes(self):
        return "\n".join(re.findall(CRASH, self.plane.process.said()))

    def descriptors(self):
        """Counts those of the process that serves, without its TCP connections."""
        def links():
            for path in pathlib.Path(f"/proc/{self.pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    yield os.readlink(path)
        opened = list(links())
        shown = self.network.plane.run("ss", "-tneH").stdout
        connections = {f"socket:[{inode}]" for inode in re.findall(r"ino:(\d+)", shown)}
        return sum(link not in connections for link in opened)

    def strays(self):
        """Returns the processes of Weir and keepalived in the namespace."""
        def is_part(pid):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/comm", encoding="utf-8") as name:
                return name.read().startswith(("weir-", "keepalived")) and not has_ended(pid)
            return False
        return list(filter(is_part, pids_in(self.network.plane.name)))

    def stop(self, seconds):
        pid, self.pid = self.pid, None
        os.kill(pid, signal.SIGTERM)
        self.reap(seconds)
        wait_until(lambda: not self.strays(), seconds, "the exit of the data plane's helpers")
        assert not os.path.exists(self.plane.socket), "the control socket is left"
