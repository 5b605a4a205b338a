"""Runs a load generator for one measurement, and reads what it reports."""

import concurrent.futures
import dataclasses
import json
import os
import re
import subprocess
from collections.abc import Callable

from children import prepare  # type: ignore[import]
from lab import LabError  # type: ignore[import]

from proxying import credentials, shop, waf
from proxying.loads import GROUP, GRPC_PATH, LOADS, SUITE, Load

MACRO = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
HANDSHAKES = "bench/macro/tls-handshakes"
HTTP3_LOAD = "bench/macro/http3/http3-load"


@dataclasses.dataclass(frozen=True)
class Run:
    load: Load
    url: str
    port: int
    seconds: int
    core: int
    build: str
    folder: str


@dataclasses.dataclass
class Figures:
    requests: int
    us: float  # of the whole run
    errors: int = 0
    p50: int | None = None
    p99: int | None = None
    negotiated: str | None = None
    longest: int | None = None  # latency
    body_bytes: float | None = None  # of a compressed response


def execute(run: Run, command: list[str]) -> str:
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=run.seconds + 60,
                              preexec_fn=prepare(run.core), check=False)
    except subprocess.TimeoutExpired as error:
        raise LabError(f"{os.path.basename(command[0])} did not end: raise --seconds") from error
    if done.returncode:
        raise LabError(f"{os.path.basename(command[0])} failed: {done.stdout} {done.stderr}")
    return done.stdout


def find(pattern: str, output: str) -> str:
    found = re.search(pattern, output, re.MULTILINE)
    if not found:
        raise LabError(f"no `{pattern}` in the generator's output: {output}")
    return found.group(1)


def wrk(run: Run, script: str = "figures.lua", *arguments: str) -> Figures:
    load = run.load
    header = ["-H", credentials.with_token(load.header, run.folder)] if load.header else []
    output = execute(run, ["wrk", "-t1", f"-c{load.connections}", f"-d{run.seconds}s", "--timeout",
                           "10s", "-s", os.path.join(MACRO, script), *header, run.url, *arguments])
    said = json.loads(find(r"^figures (.*)$", output))
    if load.path == "/refused":  # one request a minute passes
        passed = said["requests"] - said["statuses"]
        said["errors"] += max(passed - 2 - run.seconds // 60, 0) - said["statuses"]
    if load.path == "/bcrypt":  # none passes
        said["errors"] += said["requests"] - 2 * said["statuses"]
    return Figures(said["requests"], said["us"], said["errors"], said["p50"], said["p99"])


def h2load(run: Run, protocol: str, *options: str) -> Figures:
    load, log = run.load, os.path.join(run.folder, "h2load.log")
    output = execute(run, ["h2load", f"-c{load.connections}", f"-m{load.streams}",
                           f"-D{run.seconds}", f"--groups={GROUP}", f"--tls13-ciphers={SUITE}",
                           f"--log-file={log}", *options, run.url])
    with open(log, encoding="ascii") as file:
        times = sorted(int(line.split()[2]) for line in file)
    os.unlink(log)
    spoken = find(r"^Application protocol: (\S+)", output)
    requests = int(find(r"^requests: .* (\d+) succeeded", output))
    errors = int(find(r"^requests: .* (\d+) failed", output))
    # A failed gRPC call has status 200 too, but no message.
    body_bytes = int(find(r"\((\d+)\) data$", output))
    errors += max(requests - body_bytes // load.size, 0)
    if not times and load.generator == "paced":  # a proxy that hashes in its worker may starve them
        return Figures(0, run.seconds * 1e6, errors)
    if spoken != protocol or not times:
        raise LabError(f"no responses in {protocol}: {output}")
    figures = Figures(requests, run.seconds * 1e6, errors, times[len(times) // 2],
                      times[len(times) * 99 // 100], longest=times[-1])
    if run.url.startswith("https:"):
        figures.negotiated = ", ".join((find(r"^Server Temp Key: (.*) \d+ bits", output),
                                        find(r"^Cipher: (.*)$", output), spoken))
    if load.header == "accept-encoding: gzip":
        figures.body_bytes = body_bytes / requests
        figures.negotiated = f"{figures.negotiated}, bodies of {figures.body_bytes / 1e3:.0f} KB"
    return figures


def browser(run: Run) -> Figures:
    headers = [*shop.REQUEST_HEADERS, *([run.load.header] if run.load.header else [])]
    return h2load(run, "h2", *(f"--header={header}" for header in headers))


def grpc(run: Run) -> Figures:
    return h2load(run, "h2c", "-d", run.folder + GRPC_PATH, "-H", "content-type: application/grpc",
                  "-H", "te: trailers")


def handshakes(run: Run, kind: str) -> Figures:
    said = json.loads(execute(run, [os.path.join(run.build, HANDSHAKES), str(run.port),
                                    str(run.seconds), str(run.load.connections), GROUP, SUITE,
                                    kind]))
    tickets = said["tickets"] / max(said["requests"], 1)
    return Figures(said["requests"], said["us"], negotiated=(
        f"{said['group'].upper()}, {said['suite']}, {said['key']}, tickets: {tickets:.0f}"))


def burst(run: Run) -> Figures:
    """Counts handshakes, and takes the latency of 400 requests per second beside them."""
    quiet = dataclasses.replace(run, load=dataclasses.replace(run.load, connections=4))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        started = pool.submit(h2load, quiet, "http/1.1", "--h1", "--rps=100")
        figures = handshakes(run, "full")
        requests = started.result()
    return dataclasses.replace(figures, errors=requests.errors, p50=requests.p50, p99=requests.p99)


def login(run: Run) -> Figures:
    credentials.expect_refusal(run.port, run.load.path)
    return wrk(run)


def paced(run: Run) -> Figures:
    return h2load(run, "http/1.1", "--h1", "--rps=250")


def guesses(run: Run) -> Figures:
    """Counts wrong passwords, and takes the latency of an open route beside them."""
    quiet = dataclasses.replace(run, load=LOADS["quiet"], url=f"http://127.0.0.1:{run.port}/")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        started = pool.submit(paced, quiet)
        figures = wrk(run, "guesses.lua")
        requests = started.result()
    credentials.expect_refusal(run.port, run.load.path)  # no hash may run into the next measurement
    return dataclasses.replace(figures, errors=figures.errors + requests.errors, p50=requests.p50,
                               p99=requests.p99)


def inspected(run: Run) -> Figures:
    figures = wrk(run, "replay.lua", f"{run.folder}{run.load.path}.requests")
    waf.expect_block(run.port)
    # The proxy has also inspected the last request of each connection, which wrk abandons.
    requests = figures.requests + run.load.connections
    if not figures.requests:
        return Figures(requests, figures.us, figures.errors)
    return dataclasses.replace(figures, requests=requests,
                               us=figures.us * requests / figures.requests)


def hold(run: Run) -> Figures:
    """Counts inspected bodies, and takes the latency of an open route beside them."""
    quiet = dataclasses.replace(run, load=LOADS["quiet"], url=f"http://127.0.0.1:{run.port}/")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        started = pool.submit(paced, quiet)
        figures = inspected(run)
        beside = started.result()
    return dataclasses.replace(beside, requests=figures.requests, us=figures.us,
                               errors=figures.errors + beside.errors)


def http3_command(build: str, port: int, load: Load, mode: str) -> list[str]:
    return [os.path.join(build, HTTP3_LOAD), mode, f"--port={port}", f"--path={load.path}",
            f"--connections={load.connections}", f"--streams={load.streams}", f"--size={load.size}"]


def http3(run: Run, mode: str) -> Figures:
    command = http3_command(run.build, run.port, run.load, mode)
    return Figures(**json.loads(execute(run, [*command, f"--seconds={run.seconds}"])))


GENERATORS: dict[str, Callable[[Run], Figures]] = {
    "wrk": wrk,
    "http1": lambda run: h2load(run, "http/1.1", "--h1"),
    "http2": lambda run: h2load(run, "h2"),
    "browser": browser,
    "http3": lambda run: http3(run, "requests"),
    "quic": lambda run: http3(run, "handshakes"),
    "grpc": grpc,
    "full": lambda run: handshakes(run, "full"),
    "resumed": lambda run: handshakes(run, "resumed"),
    "burst": burst,
    "login": login,
    "paced": paced,
    "guesses": guesses,
    "inspected": inspected,
    "hold": hold,
}
