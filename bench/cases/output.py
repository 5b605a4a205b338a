"""Shows a student what the application has printed, and where it was when a run gave up."""
# mypy: allow-untyped-calls

import contextlib
import itertools
import re
import resource
import signal
from collections.abc import Iterable
from pathlib import Path
from typing import Any

NOISE = re.compile(r"ready$|%\d\|")  # the second is librdkafka, about the outages of a run
LINES_SHOWN = 15  # of each process


def title(process: Any, app: Path) -> str:
    """Returns the file's name and its first argument, which is usually the service."""
    command = process.popen.args
    return " ".join([app.name, *command[command.index(str(app)) + 1:][:1]])


def print_output(texts: Iterable[tuple[Any, str]], app: Path) -> None:
    """Prints the end of each process's text, without empty and repeated lines."""
    for process, text in texts:
        lines = [line for line, _ in itertools.groupby(filter(None, text.splitlines()))
                 if not NOISE.match(line)]
        if lines:
            part = f", the last {LINES_SHOWN} of {len(lines)} lines" * (len(lines) > LINES_SHOWN)
            print(f"\n--- {title(process, app)} printed{part}:", *lines[-LINES_SHOWN:], sep="\n")


def print_stacks(processes: Iterable[Any], app: Path, functions: Iterable[str]) -> None:
    """Ends the processes, and names the lines at which they were inside one of the functions."""
    frame = re.compile(rf'File "{re.escape(str(app))}", line (\d+) in ({"|".join(functions)})$',
                       re.MULTILINE)
    for process in processes:
        before = len(process.said())
        with contextlib.suppress(ProcessLookupError):
            if process.running():
                resource.prlimit(process.pid, resource.RLIMIT_CORE, (0, 0))
                process.signal(signal.SIGABRT)  # faulthandler prints every thread
                process.signal(signal.SIGCONT)
                process.wait(10)
        for line, function in dict.fromkeys(frame.findall(process.said()[before:])):
            print(f"`{title(process, app)}` was still in {function}(), at line {line}.")


def save_logs(processes: Iterable[Any], path: Path) -> None:
    """A build directory that the user may not write to only costs the file."""
    with contextlib.suppress(OSError):
        path.parent.mkdir(exist_ok=True)
        path.write_text("".join(f"--- {' '.join(process.popen.args)}\n{process.said()}"
                                for process in processes), encoding="utf-8")
        print(f"All output of the application and of Weir is in {path}.")
