"""The command line of bench/exercise."""
# mypy: allow-untyped-calls

import argparse
import difflib
import importlib
import json
import os
import secrets
import signal
import subprocess
import sys
import time
from pathlib import Path

from kit import report
from kit.model import Exercise, Result, combine
from kit.rig import Rig
from lab import Lab, LabError, find_program  # type: ignore[import]

EXERCISES = Path(__file__).resolve().parent.parent
ROOT = EXERCISES.parent.parent
SCRATCH = "/var/tmp"  # /tmp may be a tmpfs, and the storage exercises need a disk
IDLE_CPUS_MIN = 1.5
RUNS = 3


class UsageError(Exception):
    """The exercise cannot run as requested. The text names the remedy."""


def names() -> list[str]:
    return sorted(path.stem.replace("_", "-") for path in EXERCISES.glob("*.py"))


def load(name: str) -> Exercise:
    if name not in names():
        similar = "".join(f"Did you mean {match}? "
                          for match in difflib.get_close_matches(name, names(), 1))
        raise UsageError(f"there is no exercise {name!r}. {similar}`make exercise` lists them.")
    exercise: Exercise = importlib.import_module(name.replace("-", "_")).EXERCISE
    return exercise


def print_list() -> None:
    for name in names():
        exercise = load(name)
        print(f"{name:<22}{exercise.question}{' (as root)' * exercise.needs_root}")
    print("\nRun one with: make exercise NAME=stampede\n"
          "Each has a page in docs/exercises, and docs/course.md puts them in order.")


def check_requirements(exercise: Exercise, build: Path) -> None:
    if not (build / "dataplane/daemon/weir-dataplane").exists():
        raise UsageError(f"{build} has no programs: `make exercise NAME=...` builds them")
    if exercise.needs_root and os.geteuid() != 0:
        raise UsageError("this exercise needs root: run it with sudo")
    for tool in exercise.tools:
        if not find_program(tool):
            raise UsageError(f"{tool} is not installed: run tools/install-packages exercise")


def measure(exercise: Exercise, value: str, arguments: argparse.Namespace) -> Result:
    prefix = f"weir{os.getpid()}"
    with Lab(prefix, f"{SCRATCH}/weir-exercise-{secrets.token_hex(4)}") as lab:
        rig = Rig(arguments.build.resolve(), lab, arguments.short)
        try:
            result = exercise.measure(rig, value)
        except ValueError as error:
            raise UsageError(f"{exercise.setting} cannot be {value!r}: {error}") from error
    result.generator_limited = rig.generator_limited
    return result


def idle_cpus() -> float:
    """Returns how many of the CPUs that this process may use are idle now."""
    def idle_seconds() -> float:
        own = {f"cpu{number}" for number in os.sched_getaffinity(0)}
        rows = map(str.split, Path("/proc/stat").read_text(encoding="ascii").splitlines())
        ticks = sum(int(row[4]) + int(row[5]) for row in rows if row[0] in own)  # idle, iowait
        return ticks / os.sysconf("SC_CLK_TCK")

    began, before = time.monotonic(), idle_seconds()
    time.sleep(0.2)
    return (idle_seconds() - before) / (time.monotonic() - began)


def measure_all(exercise: Exercise, arguments: argparse.Namespace, results: report.Results) -> None:
    values = list(dict.fromkeys(" ".join(arguments.values).replace(",", " ").split()
                                or exercise.values))
    print(exercise.question, file=sys.stderr)
    if (idle := idle_cpus()) < IDLE_CPUS_MIN:
        print(f"warning: {idle:.1f} CPUs are idle, and the exercise needs 2. Times and rates may "
              "contradict its page.", file=sys.stderr)
    # The values take turns, so that a slow minute of the machine widens every range alike.
    turns = values * (arguments.runs or (1 if arguments.short else RUNS))
    runs: dict[str, list[Result]] = {value: [] for value in values}
    for index, value in enumerate(turns, 1):
        began = time.monotonic()
        print(f"[{index}/{len(turns)}] {exercise.setting}: {value} ...", end=" ", file=sys.stderr,
              flush=True)
        try:
            runs[value].append(measure(exercise, value, arguments))
            results[value] = combine(runs[value])
        finally:
            print(f"{time.monotonic() - began:.0f} s", file=sys.stderr)


def run(exercise: Exercise, arguments: argparse.Namespace) -> bool:
    """Returns false if the table contradicts a claim."""
    results: report.Results = {}
    try:
        measure_all(exercise, arguments, results)
    finally:
        # A wrong value or an interrupt must not discard the rows before it.
        if results and not arguments.json:
            print(f"\n{report.table(exercise, results)}\n\n{report.legend(results)}", flush=True)
    if arguments.json:
        print(json.dumps({value: result.row for value, result in results.items()}))
    verdicts = {} if arguments.short else exercise.verdicts(results)
    for claim, held in verdicts.items():
        print(f"  {'held' if held else 'FAILED':<8}{claim}", file=sys.stderr)
    if not (agrees := all(verdicts.values())):
        print("The table contradicts the page. Repeat the run on an idle machine.", file=sys.stderr)
    page = ROOT / "docs/exercises" / f"{arguments.name}.md"
    plot = arguments.build / "exercises" / f"{arguments.name}.png"
    if arguments.update_page and agrees:
        report.update_page(page, exercise, results)
        plot = page.with_suffix(".png")
    report.write_plot(plot, exercise, results)
    if not arguments.json:
        print(f"The plot: {os.path.relpath(plot)}\nHow to read it: {os.path.relpath(page)}")
    return agrees


def read_arguments(description: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("name", nargs="?", help="the exercise")
    parser.add_argument("values", nargs="*", help="values of its setting (default: its own)")
    parser.add_argument("--build", type=Path, default=ROOT / "build",
                        help="an optimized build (build)")
    parser.add_argument("--json", action="store_true", help="print the medians as JSON")
    parser.add_argument("--runs", type=int, choices=range(1, 16), metavar="N",
                        help=f"runs of each value ({RUNS}, or 1 with --short)")
    form = parser.add_mutually_exclusive_group()
    form.add_argument("--short", action="store_true",
                      help="run the short form of the tests, whose times mean little")
    form.add_argument("--update-page", action="store_true",
                      help="write the table and the plot into the page, if its claims hold")
    form.add_argument("--check", action="store_true", help="only check that the exercise exists")
    return parser.parse_intermixed_args()


def main(description: str) -> int:
    arguments = read_arguments(description)
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        if not arguments.name:
            print_list()
            return 0
        exercise = load(arguments.name)
        if not arguments.check:
            check_requirements(exercise, arguments.build)
            return 0 if run(exercise, arguments) else 3
    except (UsageError, LabError, OSError, subprocess.TimeoutExpired, KeyboardInterrupt) as error:
        print(f"exercise: {str(error) or 'interrupted'}", file=sys.stderr)
        return 2 if isinstance(error, UsageError) else 1
    return 0
