"""usage: weir-qualify [OPTION...] PORT GENERATOR-PORT

Tests Weir on PORT with traffic from GENERATOR-PORT, and writes a report. The
ports are interface names or PCI addresses. They must be unused and cabled to
each other. It needs root, takes about ten minutes, and restores the machine.

  --output FILE     the Markdown report (default weir-qualify.md)
  --only CHECK,...  nat, static-nat, fullnat, direct, ipip, gre, gue, order,
                    segments, spread, steering, flap, vlan, fragments, jumbo or
                    throughput (default all)
  --cores LIST      the generator's CPU and then the workers', as in 2,4-11
                    (default: free cores near the ports, up to 16 workers)
  --seconds N       duration of a throughput trial (default 5; RFC 2544 has 60)
  --rate N          send at most N packets per second
  --build DIR       use the programs of this build directory
  --help            print this help

exit status: 0 no check failed; 1 a check failed; 2 usage error, or a port was
refused; 130 interrupted
"""

import argparse
import os
import shutil
import socket
import sys
import tempfile
from pathlib import Path

import cores
from checks import NAMES, Checks, Fault, Skipped
from ports import Port
from report import Result, markdown, summarize
from rig import Rig
from system import Changes, Failure, Interrupted, catch_signals, received_signals, say

PROGRAMS = {"weir-dataplane": "dataplane/daemon", "weirctl": "controlplane/cli",
            "weir-pktgen": "bench/pktgen"}


def read_options() -> argparse.Namespace:
    if {"-h", "--help"} & set(sys.argv):
        print(__doc__, end="")
        sys.exit(0)
    parser = argparse.ArgumentParser("weir-qualify", "%(prog)s [OPTION...] PORT GENERATOR-PORT")
    parser.add_argument("ports", nargs=2, metavar="PORT")
    parser.add_argument("--output", type=Path, default="weir-qualify.md")
    parser.add_argument("--only", type=lambda text: text.split(","), default=NAMES)
    parser.add_argument("--cores", type=cores.cpu_list)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--rate", type=int)
    parser.add_argument("--build", type=Path)
    options = parser.parse_args()
    if not set(options.only) <= set(NAMES):
        parser.error(f"--only takes {', '.join(NAMES)}")
    if not 1 <= options.seconds <= 3600:
        parser.error("--seconds takes a number from 1 to 3600")
    if options.rate is not None and not 100 <= options.rate <= 10**9:
        parser.error("--rate takes a number from 100 to 1000000000")
    cpus = options.cores
    if cpus is not None and not 2 <= len(cpus) == len(set(cpus) & cores.allowed()) <= 65:
        parser.error("--cores takes 2 to 65 different CPUs that are online")
    return options


def find_programs(build: Path | None) -> None:
    for name, directory in PROGRAMS.items():
        path = str(build.absolute() / directory) if build else None
        if not shutil.which(name, path=path):
            raise Failure(f"{name} not found: install Weir, or name a complete build with --build")
        if path:
            os.environ["PATH"] = f"{path}:{os.environ['PATH']}"
    if not shutil.which("ip"):
        raise Failure("ip not found: apt-get install iproute2")


def run_checks(rig: Rig, options: argparse.Namespace, results: list[Result]) -> None:
    checks = Checks(rig, options.rate, options.seconds)
    for name, check in checks.plan(options.only):
        checks.losses.clear()
        say(f"{name}: ", end="")
        try:
            if results and results[0].verdict == "failed":
                raise Skipped("the first check failed")
            result = Result(name, "passed", check())
        except Skipped as reason:
            result = Result(name, "skipped", str(reason))
        except Fault as fault:
            result = Result(name, "failed", str(fault), fault.cause)
        except Failure as error:
            result = Result(name, "failed", "it could not run", str(error))
        result = result._replace(seen="; ".join([result.seen, *checks.losses]),
                                 repeated=bool(checks.losses))
        results.append(result)
        say(f"{result.verdict}: {result.seen}. {result.cause}".strip())


def qualify(options: argparse.Namespace, directory: Path) -> int:
    one, other = ports = [Port(name) for name in options.ports]
    if one.device() == other.device():
        raise Failure(f"{one.name} and {other.name} are the same device: name two")
    for port in ports:
        port.refuse_if_used()
    changes = Changes()
    rig = Rig(ports, options.cores or cores.choose(one.node, other.node), directory, changes)
    drivers = rig.choose_drivers()
    options.output.write_text("")  # fail now rather than after ten minutes
    results: list[Result] = []
    try:
        for port, driver in zip(ports, drivers):
            port.take(driver, changes)
        run_checks(rig, options, results)
    except Failure as error:
        say(str(error))
        results.append(Result("setup", "failed", "the ports could not be bound", str(error)))
    except Interrupted:
        say("interrupted: restoring the machine")
    finally:
        rig.stop()
        for problem in changes.undo():
            say(problem)
            results.append(Result("cleanup", "failed", "a change remains", problem))
    interrupted = bool(received_signals)
    summary = summarize(results, options.only, interrupted)
    options.output.write_text(markdown(rig, drivers, results, summary, options.seconds))
    say(f"{summary} The report is {options.output}.")
    return 130 if interrupted else int(any(each.verdict == "failed" for each in results))


def main() -> int:
    options = read_options()
    catch_signals()
    try:
        if os.geteuid() != 0:
            raise Failure("run this command as root")
        find_programs(options.build)
        with (socket.socket(socket.AF_UNIX) as lock,
              tempfile.TemporaryDirectory(prefix="weir-qualify-") as directory):
            try:
                lock.bind("\0weir-qualify")
            except OSError as error:
                raise Failure("another weir-qualify is running: wait for it") from error
            return qualify(options, Path(directory))
    except (Failure, OSError) as error:
        say(f"weir-qualify: {error}")
        return 2


if __name__ == "__main__":
    os._exit(main())  # a normal exit would restore the signal handlers too early
