"""What a case's scenario uses to start programs, send load and report checks.

A case's configuration names ordinary ports and paths, so that a reader can use it. A run gets a
copy in which each `127.0.0.1:PORT` has a free port, /etc/weir and /var/lib/weir are the run's own
directory, and `cores: [0]` is a CPU that the run may use.

The application may be a student's. A scenario therefore takes expected values from the case's own
app.py, and a run stops at an exception of the application, or after a step with a failed check.
"""
# mypy: allow-untyped-calls

import contextlib
import ctypes
import http.client
import json
import math
import os
import re
import secrets
import socket
import textwrap
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from time import clock_gettime, monotonic
from typing import Any, TypeVar

import lab  # type: ignore[import]
from kit.rig import free_port  # type: ignore[import]

ROOT = Path(__file__).resolve().parent.parent.parent
SCRATCH = "/var/tmp"  # /tmp may be a tmpfs, and the log needs a disk
RESPONSE_SECONDS = 50  # below the timeout of a backend, so that a hang is seen as one
NOTICE_SECONDS = 15
CaseError: type[Exception] = lab.LabError
TRACEBACK = re.compile(r"^Traceback \(most recent call last\):\n(?: .*\n)+\S.*\n", re.MULTILINE)
T = TypeVar("T")
R = TypeVar("R")


class StepFailed(Exception):
    """The run cannot continue, because later steps build on this one."""


def percentile(values: Iterable[float], percent: float) -> float:
    ordered = sorted(values)
    return ordered[max(0, math.ceil(len(ordered) * percent / 100) - 1)]


@dataclass
class Reply:
    status: int  # 0: the connection failed
    headers: dict[str, str]  # names in lower case
    body: bytes
    ms: float
    request: str

    def json(self) -> Any:
        if not 200 <= self.status < 300:
            raise CaseError(f"{self.request} got {self.status} {self.body[:200]!r}")
        return json.loads(self.body)


class Program:
    """A process of the run. The constructor and start() return when it has printed `ready`."""

    def __init__(self, stage: "Stage", name: str, command: list[str], ready: str) -> None:
        self.stage, self.name, self.command, self.ready = stage, name, command, ready
        self.start()

    def start(self) -> None:
        self.process = self.stage.lab.start(self.name, self.command)
        self.process.wait_for_words(self.ready)

    def kill(self) -> None:
        """Sends SIGKILL, and waits for the process to end."""
        self.process.popen.kill()
        self.process.wait(10)

    def is_paused(self) -> bool:
        return "State:\tT" in Path(f"/proc/{self.process.pid}/status").read_text()

    def cpu_us(self) -> float:
        """Returns the CPU time of the process so far, including threads that have ended."""
        clock = ctypes.c_int()
        if ctypes.CDLL(None).clock_getcpuclockid(self.process.pid, ctypes.byref(clock)):
            raise CaseError(f"{self.name} has ended")
        return 1e6 * clock_gettime(clock.value)


class Node(Program):
    """A data plane."""

    def __init__(self, stage: "Stage", config: Path, name: str | None) -> None:
        self.socket = str(stage.path(f"{name or 'weir'}.sock"))
        super().__init__(stage, name or "weir", [
            str(stage.build / "dataplane/daemon/weir-dataplane"), "--config", str(config),
            "--socket", self.socket, *(["--name", name] if name else [])], " ready node=")

    def ctl(self, *words: object) -> Any:
        """Runs `weirctl --json`, and returns what it printed."""
        return json.loads(lab.run([str(self.stage.build / "controlplane/cli/weirctl"), "--socket",
                                   self.socket, "--json", *map(str, words)]).stdout)


class ControlPlane(Program):
    """A cluster of one node. `address` has its API, for which `token_file` has a token."""

    def __init__(self, stage: "Stage", node: Node, api: int, peers: int) -> None:
        self.address = stage.address(api)
        self.socket = str(stage.path(f"{node.name}-control.sock"))
        super().__init__(stage, f"{node.name}-control", [
            str(stage.build / "controlplane/daemon/weir-controlplane"), "--plane", node.socket,
            "--listen", self.address, "--member", stage.address(peers), "--socket", self.socket,
            "--state", str(stage.path(f"{node.name}-state"))], " ready ")
        self.token_file = stage.path(f"{node.name}-token")
        self.token_file.touch(0o600)
        self.token_file.write_text(self.ctl("token", "create", "application", "operator"))

    def ctl(self, *words: str) -> str:
        return self.stage.weirctl(*words, environment={"WEIR_CONTROLPLANE": self.socket})


class Stage:
    """One run of a case. Leaving the context stops every process and removes every file."""

    def __init__(self, case: Path, app: Path, build: Path, short: bool) -> None:
        self.case, self.app_file, self.build, self.short = case, app, build, short
        if short and "WEIR_PATIENCE" not in os.environ:
            lab.PATIENCE = 1
        self.checks: list[bool] = []
        self.bad_request = ""  # the step's last 400, which a ValueError of the application causes
        self.ports: dict[int, int] = {}
        self.connections: dict[tuple[int, int], http.client.HTTPConnection] = {}
        self.cleanup = contextlib.ExitStack()
        self.lab = self.cleanup.enter_context(
            lab.Lab(f"weir{os.getpid()}", f"{SCRATCH}/weir-case-{secrets.token_hex(4)}"))

    def __enter__(self) -> "Stage":
        return self

    def __exit__(self, *_: object) -> None:
        with lab.undisturbed():
            self.disconnect()
            self.cleanup.close()

    def pick(self, short: T, full: T) -> T:
        return short if self.short else full

    def path(self, name: str) -> Path:
        """Returns the file that the configuration calls /etc/weir/NAME or /var/lib/weir/NAME."""
        return Path(self.lab.path(name))

    def port(self, configured: int) -> int:
        """Returns this run's replacement for a port of the configuration."""
        while configured not in self.ports:
            # An abstract socket reserves the port against other runs, also while nothing listens.
            port, lock = free_port(), self.cleanup.enter_context(socket.socket(socket.AF_UNIX))
            with contextlib.suppress(OSError):
                lock.bind(f"\0weir-case-{port}")
                self.ports[configured] = port
        return self.ports[configured]

    def address(self, configured: int) -> str:
        return f"127.0.0.1:{self.port(configured)}"

    def localize(self, file: str) -> Path:
        """Writes this run's copy of one of the case's files."""
        text = (self.case / file).read_text(encoding="utf-8")
        text = re.sub(r"127\.0\.0\.1:(\d+)", lambda match: self.address(int(match[1])), text)
        text = re.sub(r"/(etc|var/lib)/weir\b", self.lab.folder, text)
        text = text.replace("cores: [0]", f"cores: [{lab.own_processor()}]")
        self.path(file).write_text(text, encoding="utf-8")
        return self.path(file)

    def weir(self, node: str | None = None) -> Node:
        """Starts a data plane with the case's weir.yaml. `node` selects one of its `nodes`."""
        return Node(self, self.localize("weir.yaml"), node)

    def weirctl(self, *words: str, environment: dict[str, str] | None = None) -> str:
        return str(lab.run([str(self.build / "controlplane/cli/weirctl"), *words],
                           env=os.environ | (environment or {})).stdout.strip())

    def namespace(self, name: str, *programs: str) -> Any:
        """Returns a new network namespace, after a check for root and for the programs."""
        if os.geteuid() != 0:
            raise CaseError("this case needs root, for a network namespace: run it with sudo")
        for program in programs:
            if not lab.find_program(program):
                raise CaseError(f"{program} is not installed: run tools/install-packages case")
        return self.lab.namespace(name)

    def isolate(self, *programs: str) -> Any:
        """Moves the run into a network namespace, for servers that trust every client."""
        namespace = self.namespace("case", *programs)
        self.cleanup.enter_context(namespace.entered())
        return namespace

    def app_command(self, *arguments: object) -> list[str]:
        return ["env", f"PYTHONPATH={ROOT}", lab.PYTHON, "-BuXfaulthandler", str(self.app_file),
                *map(str, arguments)]

    def app(self, *arguments: object) -> Program:
        """Starts the application, which prints `ready` when it is."""
        return Program(self, "app", self.app_command(*arguments), "ready\n")

    def run_app(self, *arguments: object, status: int = 0) -> None:
        """Runs the application to its end. A negative `status` stands for a signal."""
        process = self.lab.start("app", self.app_command(*arguments))
        ended = process.wait(30)
        self.stop_at_exception()
        if ended != status:
            raise StepFailed(f"`{self.app_file.name} {' '.join(map(str, arguments))}` ended with "
                             f"{ended} instead of {status}.\n{process.said()}".rstrip())

    def app_processes(self) -> list[Any]:
        return [process for process in self.lab.processes if process.name == "app"]

    def app_output(self) -> list[tuple[Any, str]]:
        """Returns what each process has printed, except for what stop_at_exception() reports."""
        def other(traceback: re.Match[str]) -> str:
            return "" if f'File "{self.app_file}"' in traceback[0] else traceback[0]

        return [(process, TRACEBACK.sub(other, process.said())) for process in self.app_processes()]

    def stop_at_exception(self) -> None:
        """Ends the run if the application has printed a traceback through its own file."""
        frame = f'  File "{self.app_file}"'
        for process in self.app_processes():
            for traceback in TRACEBACK.findall(process.said()):
                if frame in traceback:
                    raise StepFailed("The application raised an exception:\n"
                                     + traceback[traceback.index(frame):].rstrip())

    def request(self, port: int, method: str, target: str,
                body: bytes | str | list[bytes] | None = None,
                headers: dict[str, str] | None = None) -> Reply:
        """Sends one request to a configured port, on the calling thread's connection.

        A list is sent in chunks.
        """
        key = threading.get_ident(), port
        if key not in self.connections:
            self.connections[key] = http.client.HTTPConnection(
                self.address(port), timeout=RESPONSE_SECONDS)
        connection, began, request = self.connections[key], monotonic(), f"{method} {target}"
        try:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            reply = Reply(response.status, {name.lower(): value for name, value
                                            in response.getheaders()},
                          response.read(), 1000 * (monotonic() - began), request)
        except TimeoutError:
            raise CaseError(f"{request} got no response within {RESPONSE_SECONDS} s") from None
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            reply = Reply(0, {}, repr(error).encode(), 1000 * (monotonic() - began), request)
        if reply.status == 400:
            self.bad_request = f"{request} got 400 {reply.body[:200]!r}"
        elif reply.status in (0, 502, 503):
            self.stop_at_exception()
        return reply

    def disconnect(self) -> None:
        """Closes the connections of request(), so that none is used after an idle timeout."""
        while self.connections:
            self.connections.popitem()[1].close()

    def load(self, client: Callable[[T], R], items: Iterable[T], clients: int = 8) -> list[R]:
        """Calls `client` for each item, in `clients` threads. Returns the results in order.

        `client` may kill a program, but must not start one: that would end with its thread.
        """
        pool = ThreadPoolExecutor(clients)
        try:
            results = list(pool.map(client, items))
        finally:
            pool.shutdown(wait=False, cancel_futures=True)
        self.disconnect()
        return results

    def wait_until(self, condition: Callable[[], T], what: str, seconds: float = 60) -> T:
        """Polls until the condition's value is true, and returns it."""
        notice_at = monotonic() + NOTICE_SECONDS

        def poll() -> T:
            nonlocal notice_at
            self.stop_at_exception()
            if monotonic() > notice_at:
                notice_at = math.inf
                self.figure("still waiting", f"for {what}. Ctrl-C shows where the application is.")
            return condition()

        value: T = lab.wait_until(poll, seconds, what)
        return value

    def eventually(self, condition: Callable[[], object], seconds: float = 10) -> bool:
        """Waits for what a wrong application never does, so that a check can say what it saw."""
        deadline = monotonic() + lab.PATIENCE * seconds
        self.wait_until(lambda: condition() or monotonic() > deadline, "a result", 2 * seconds)
        return bool(condition())

    def step(self, text: str) -> None:
        if not all(self.checks):
            raise StepFailed(f"{sum(self.checks)} of {len(self.checks)} checks held so far.")
        self.bad_request = ""
        print(f"\n{text}", flush=True)

    def figure(self, name: str, measured: str) -> None:
        """Prints a measurement that has no right or wrong value, such as a time."""
        print(f"          {name}: {measured}", flush=True)

    def check(self, claim: str, held: bool, measured: str, idea: str) -> None:
        """Prints the claim and what the scenario saw. A failure adds the idea to look at."""
        self.stop_at_exception()
        self.checks.append(held)
        print(f"  {'held' if held else 'FAILED':<8}{claim}: {measured}", flush=True)
        if not held:
            if self.bad_request:
                self.figure("last bad request", self.bad_request)
            print(textwrap.fill(idea, 100, initial_indent=f"{'':10}look at: ",
                                subsequent_indent=" " * 19), flush=True)
