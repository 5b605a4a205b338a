"""Commands, child processes, and changes to the machine that are undone at the end.

A signal only sets a flag, which wait_for() turns into an exception. Children have sessions of their
own. Ctrl-C therefore cannot interrupt a change or its reversal.
"""

import contextlib
import ctypes
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path

PR_SET_PDEATHSIG = 1
COMMAND_SECONDS = 120
received_signals: list[int] = []


class Failure(Exception):
    """The text names the cause and, if it is known, the remedy."""


class Interrupted(Exception):
    pass


def catch_signals() -> None:
    for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
        if each != signal.SIGHUP or signal.getsignal(each) != signal.SIG_IGN:  # nohup
            signal.signal(each, lambda number, _: received_signals.append(number))


def say(text: str, end: str = "\n") -> None:
    with contextlib.suppress(OSError):  # the terminal may be gone
        os.write(sys.stderr.fileno(), (text + end).encode())


def wait_for(condition: Callable[[], object], seconds: float, interruptible: bool = True) -> bool:
    deadline = time.monotonic() + seconds
    while not (interruptible and received_signals):
        if condition():
            return True
        if time.monotonic() > deadline:
            return False
        time.sleep(0.1)
    raise Interrupted


def read(path: Path | str) -> str:
    """Returns an empty text for a file that cannot be read."""
    try:
        return Path(path).read_text(errors="replace").strip()
    except OSError:
        return ""


def write(path: Path, text: str) -> None:
    try:
        path.write_text(text + "\n")
    except OSError as error:
        raise Failure(f"cannot write '{text}' to {path}: {error.strerror}") from error


def run(*words: object, codes: Iterable[int] = (0,)) -> str:
    command = [str(word) for word in words]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False,
                              errors="replace", start_new_session=True, timeout=COMMAND_SECONDS)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(f"cannot run {command[0]}: {error}") from error
    if done.returncode not in codes:
        raise Failure(f"{' '.join(command)}: {done.stderr.strip()}")
    return done.stdout


class Child:
    """A process on the given CPUs. It ends with this one, even after SIGKILL."""

    def __init__(self, command: list[str], cpus: set[int], log: Path) -> None:
        def prepare() -> None:
            ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
            os.sched_setaffinity(0, cpus)

        self.name, self.log = command[0], log
        with log.open("w") as output:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output,
                                            stderr=output, start_new_session=True,
                                            preexec_fn=prepare)

    def ended(self) -> bool:
        return self.process.poll() is not None

    def failure(self) -> Failure:
        state = f"ended with status {self.process.returncode}" if self.ended() else "hangs"
        return Failure(f"{self.name} {state}: " + " ".join(read(self.log).splitlines()[-2:]))

    def stop(self) -> None:
        self.process.terminate()
        if not wait_for(self.ended, 30, interruptible=False):
            self.process.kill()
            self.process.wait()


class Changes:
    """Register the reversal before making a change, so that half a change is undone too."""

    def __init__(self) -> None:
        self.reversals: list[Callable[[], object]] = []

    def at_end(self, reversal: Callable[[], object]) -> None:
        self.reversals.append(reversal)

    def set(self, path: Path, text: str) -> None:
        before = read(path)
        if before not in ("", text):
            self.at_end(lambda: write(path, before))
            write(path, text)

    def undo(self) -> list[str]:
        """Returns the errors."""
        errors = []
        while self.reversals:
            try:
                self.reversals.pop()()
            except (Failure, OSError) as error:
                errors.append(f"not restored: {error}")
        return errors
