"""A CPU profile of the data plane under load, by perf."""
# mypy: allow-untyped-calls

import collections

from kit.model import Bars, Exercise, Result
from kit.rig import Config, Rig
from kit.wrk import FIXED_RESPONSE, wrk
from lab import LabError, run  # type: ignore[import]

PARTS = ("kernel (us)", "Weir (us)", "libraries (us)")
USER_AGENT = "User-Agent: " + "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Firefox/128.0 " * 3


def read_profile(path: str) -> list[tuple[int, str, str]]:
    """Returns the samples, the part and the name of each function, the hottest first."""
    lines = run(["perf", "report", "--input", path, "--stdio", "--quiet", "--field-separator", "\t",
                 "--fields", "sample,dso,symbol"], timeout=60).stdout.splitlines()
    functions = []
    for samples, module, symbol in (line.split("\t")[:3] for line in lines if "\t" in line):
        mode, name = symbol.split()[:2]
        part = PARTS[0] if mode == "[k]" else PARTS[1] if "weir" in module else PARTS[2]
        functions.append((int(samples), part, name))
    return sorted(functions, reverse=True)


def measure(rig: Rig, value: str) -> Result:
    access_log = {"path": "/dev/null", "format": value}
    stream: Config = {} if value == "off" else {"access-log": access_log}
    plane, port = rig.proxy(FIXED_RESPONSE | {"stream": stream})
    path = rig.lab.path("perf.data")
    perf = ["perf", "record", "--event", "cpu-clock", "--no-buildid", "--no-bpf-event", "--output",
            path, "--pid", str(plane.process.pid), "--"]
    before_us = plane.cpu_us()
    figures = wrk(rig, 32, "--header", USER_AGENT, f"http://127.0.0.1:{port}/", wrapper=perf)
    request_us = (plane.cpu_us() - before_us) / figures["requests"]
    functions, parts = read_profile(path), collections.Counter[str]()
    for samples, part, _ in functions:
        parts[part] += samples
    hottest = [(samples, name) for samples, part, name in functions if part == PARTS[1]]
    if not hottest:
        raise LabError("perf recorded no sample in Weir's own code")
    samples, name = hottest[0]
    return Result({**{part: request_us * parts[part] / parts.total() for part in PARTS},
                   "hottest in Weir": name, "its share (%)": 100 * samples / parts.total()})


EXERCISE = Exercise(
    question="Where does the CPU time of a request go?",
    setting="access log",
    values=("off", "common", "json"),
    measure=measure,
    claims={
        "most of a request is kernel time": lambda table:
            all(table.at(log, PARTS[0]) > table.at(log, PARTS[1]) + table.at(log, PARTS[2])
                for log in table.rows),
        "the access log costs time in Weir": lambda table:
            table.at("json", PARTS[1]) > table.at("off", PARTS[1])},
    panels=(Bars(PARTS, "CPU time per request"),),
    tools=("wrk", "perf"),
    needs_root=True)
