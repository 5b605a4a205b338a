"""A node whose daemons are linked with inject_faults.c, and its healthy servers."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import time

import http_server
from certificates import Authority
from faults.sites import Injector
from lab import PATIENCE, Lab, adopt_orphans, wait_for_orphan, wait_until
from privileges import own_user
from streams import HOST, PLAIN, backend, configuration, has_ended

SECONDS = 10  # the limit of each wait, before PATIENCE
TIMEOUT = SECONDS * PATIENCE
ORIGIN = 9001
SMALL, LARGE = b"small", b"".join(b"%07d\n" % number for number in range(80_000))
CRASH = r".*(?:Sanitizer|runtime error:|CHECK failed)(?:.*\n){1,12}"


class Failed(Exception):
    """An operation has failed, and its client knows that."""


class Crashed(Exception):
    pass


def program_path(build, program):
    return f"{build}/tests/smoke/faulty-{program}"


class Origin(http_server.Handler):
    def do_GET(self):
        self.server.paths.append(self.path)
        self.respond(200, {"Cache-Control": "max-age=3600", "Connection": "close"},
                     LARGE if "large" in self.path else SMALL)

    def do_POST(self):
        self.server.paths.append(self.path)
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(200, {"Connection": "close"}, b"" if "traces" in self.path else body)


class Daemon:
    def __init__(self, node, program, *arguments):
        self.lab, self.program = node.lab, program
        self.injector = Injector(node.lab.path(f"{program}.faults"), node.sites[program])
        self.command = ["env", f"WEIR_FAULTS={self.injector.path}",
                        program_path(node.build, program), *arguments]
        self.process = self.pid = None

    def start(self):
        process = self.process = self.lab.start(self.program, self.command)
        self.pid = process.pid
        wait_until(lambda: not process.running() or " ready n" in process.said(), 3 * SECONDS,
                   "the start")
        if not process.running():
            raise Failed(f"exit status {self.reap(1)}: {process.said()[-400:]}")

    def reap(self, *allowed):
        pid, self.pid = self.pid, None
        status = (self.process.wait(3 * SECONDS) if pid == self.process.pid
                  else wait_for_orphan(pid, 3 * SECONDS))
        if status not in allowed:
            raise Crashed(f"exit status {status}: {self.process.said()[-200:]}")
        return status

    def stop(self, *allowed):
        if self.pid:
            os.kill(self.pid, signal.SIGTERM)
            self.reap(0, *allowed)

    @property
    def has_ended(self):
        return self.pid and has_ended(self.pid)

    def descriptors(self):
        return len(os.listdir(f"/proc/{self.pid}/fd")) if self.pid else 0


class Node:
    """`stack` ends it. Until then, the calling thread is in its namespace."""

    def __init__(self, stack, build, sites):
        adopt_orphans()
        self.stack, self.build, self.sites = stack, build, sites
        self.lab = stack.enter_context(Lab(f"weir{os.getpid()}"))
        stack.callback(lambda: [process.kill() for process in self.lab.processes])
        self.here = self.lab.namespace("here")
        stack.enter_context(self.here.entered())
        self.origin = stack.enter_context(http_server.Server(self.here, (HOST, ORIGIN), Origin))
        self.origin.paths = []
        self.authority = Authority(self.lab.path("certificates"))
        self.data, self.run, self.state, self.file = (
            pathlib.Path(self.lab.path(name)) for name in ("data", "run", "state", "weir.yaml"))
        self.erase()
        self.socket, self.api = f"{self.run}/plane.sock", f"{self.run}/control.sock"
        self.config = configuration(
            backends=[backend("app", ORIGIN)],
            listeners=[{"name": "plain", "address": f"{HOST}:{PLAIN}", "backend": "app"}])
        self.dataplane = Daemon(self, "dataplane", "--config", self.file, "--socket", self.socket)
        self.controlplane = Daemon(
            self, "controlplane", "--name", "smoke", "--config", self.file, "--plane", self.socket,
            "--socket", self.api, "--state", self.state, "--listen", f"{HOST}:9600", "--member",
            f"{HOST}:9601")
        self.replies, self.offsets = [], {}

    def erase(self):
        for folder in (self.data, self.run):
            shutil.rmtree(folder, ignore_errors=True)
        self.data.mkdir()
        shutil.chown(self.data, own_user())

    def add(self, section, *items):
        self.config.setdefault(section, []).extend(items)

    def write(self):
        self.file.write_text(json.dumps(self.config, indent=1), encoding="ascii")

    def call(self, method, **arguments):
        request = json.dumps({"method": method, "arguments": arguments}).encode()
        with socket.socket(socket.AF_UNIX) as client, client.makefile("rb") as stream:
            client.settimeout(3 * TIMEOUT)
            client.connect(self.socket)
            client.sendall(len(request).to_bytes(4, "big") + request)
            reply = stream.read(int.from_bytes(stream.read(4), "big")).decode()
        if "show" not in method:
            self.replies.append(reply)
        with contextlib.suppress(ValueError, KeyError):
            return json.loads(reply)["result"]
        raise Failed(f"{method}: {reply}")

    def news(self):
        """Returns the log lines and the replies since the last call."""
        text, self.replies = "\n".join([*self.replies, ""]), []
        for process in self.lab.processes:
            with open(process.output, "rb") as file:
                file.seek(self.offsets.get(process, 0))
                text += file.read().decode(errors="replace")
                self.offsets[process] = file.tell()
        if crash := re.search(CRASH, text):
            raise Crashed(crash[0])
        return text

    def check_alive(self):
        for daemon in (self.dataplane, self.controlplane):
            if daemon.has_ended:
                daemon.reap()

    def until(self, condition, what, seconds=TIMEOUT):
        """Like wait_until(), but it ends as soon as a daemon does."""
        deadline, pause = time.monotonic() + seconds, 0.01
        while not condition():
            self.check_alive()
            if time.monotonic() > deadline:
                raise TimeoutError(f"waited in vain for {what}")
            time.sleep(pause := min(1.5 * pause, 0.2))
