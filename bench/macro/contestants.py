"""Who is measured, and what a process took of the machine."""

import contextlib
import ctypes
import dataclasses
import glob
import os
import re
import signal
import socket
import subprocess
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path

import peers
from children import Child
from lab import LabError, die_with_parent, find_program
from proxying import credentials, shop
from proxying.loads import GROUP, GRPC_MESSAGE, GRPC_PATH, SMALL, SUITE

DATAPLANE = "dataplane/daemon/weir-dataplane"
ORIGIN_PORT = 18000
HTTP2_ORIGIN_PORT = 18001
# In the order of their ports. `both` has HTTP/2 on both sides.
SERVICES = ("http", "https", "tcp", "limited", "rsa", "both", "grpc", "cached", "h2c")
ENCRYPTED = ("https", "rsa", "both", "cached", "h3", "h3-cached", "shop", "shop-2")
SCRIPT = f"<?php echo str_repeat('x', {SMALL});".encode()
START_SECONDS = 90  # Valgrind is slow
MODULES = "/etc/nginx/modules-enabled"  # where the installed nginx finds ModSecurity
TWIN_PORT_STEP = 1000
PERF_SECONDS = 0.3  # until perf counts
CLONE_NEWNET = 0x40000000


@dataclasses.dataclass
class Contestant:
    """`ports` by service. A service that it lacks is left out."""
    name: str
    command: list
    ports: dict
    variant: str = ""  # tells apart the processes of one name
    workers: int = 1

    @property
    def process(self):
        return self.name + self.variant

    def url(self, service, path):
        scheme = "https" if service in ENCRYPTED else "http"
        return f"{scheme}://127.0.0.1:{self.ports[service]}{path}"


def contestants(build, folder):
    """In the order of the table. Each configuration stands in `folder`."""
    def services(first):
        return {name: first + i for i, name in enumerate(SERVICES)}
    return [
        Contestant("weir", [os.path.join(build, "dataplane/daemon/weir-dataplane"), "--config",
                            os.path.join(folder, "weir.yaml")], services(18010)),
        Contestant("weir", [os.path.join(build, "dataplane/daemon/weir-dataplane"), "--config",
                            os.path.join(folder, "weir-auth.yaml")],
                   dict.fromkeys(("basic", "bcrypt", "jwt", "forward"), 18070), "-auth"),
        Contestant("weir", [os.path.join(build, "dataplane/daemon/weir-dataplane"), "--config",
                            os.path.join(folder, "site-weir.yaml")], {"site": 18080}, "-site"),
        Contestant("weir", [os.path.join(build, "dataplane/daemon/weir-dataplane"), "--config",
                            os.path.join(folder, "waf-weir.yaml")], {"waf": 18090}, "-waf"),
        Contestant("weir traced", [os.path.join(build, "dataplane/daemon/weir-dataplane"),
                                   "--config", os.path.join(folder, "weir-traced.yaml")],
                   {"http": 18050}),
        Contestant("nginx", [peers.require("nginx", "stream"), "-c",
                             os.path.join(folder, "nginx.conf")],
                   services(18020) | dict.fromkeys(("basic", "forward"), 18071)),
        Contestant("nginx", [peers.find("nginx"), "-c", os.path.join(folder, "site-nginx.conf")],
                   {"site": 18081}, "-site"),
        # The fetched builds lack ModSecurity, and conda-forge's also crypt(3).
        Contestant("nginx", [find_program("nginx"), "-c", os.path.join(folder, "waf-nginx.conf")],
                   {"waf": 18091}, "-waf"),
        Contestant("nginx", [find_program("nginx"), "-c",
                             os.path.join(folder, "bcrypt-nginx.conf")],
                   {"bcrypt": 18073}, "-bcrypt"),
        Contestant("haproxy", [*peers.ONE_TICKET, peers.find("haproxy"), "-db", "-f",
                               os.path.join(folder, "haproxy.cfg")],
                   services(18030) | {"jwt": 18072}),
        Contestant("copy loop", [os.path.join(build, "bench/macro/copy-loop"), "18040",
                                 str(ORIGIN_PORT)], {"http": 18040, "tcp": 18040}),
    ]


def http3_contestants(build: str, folder: str) -> list[Contestant]:
    """Leaves out a peer that has no build with HTTP/3. The first port only shows readiness."""
    programs = {name: peers.find(name, feature) for name, feature in peers.HTTP3.items()}
    programs["weir"] = os.path.join(build, DATAPLANE)
    arguments = {"weir": ["--config", os.path.join(folder, "http3-weir.yaml")],
                 "nginx": ["-c", os.path.join(folder, "http3-nginx.conf")],
                 "haproxy": ["-db", "-f", os.path.join(folder, "http3-haproxy.cfg")]}
    return [Contestant(name, [programs[name], *arguments[name]],
                       {"ready": port, "h3": port + 1, "h3-cached": port + 2}, "-http3")
            for name, port in zip(arguments, (18100, 18110, 18120)) if programs[name]]


def shop_contestants(build: str, folder: str) -> list[Contestant]:
    commands = {"weir": [os.path.join(build, DATAPLANE), "--config"],
                "nginx": [*peers.KEEP_HEAP, peers.find("nginx"), "-c"],
                "haproxy": [peers.find("haproxy"), "-db", "-f"]}
    found = []
    for name, command in commands.items():
        for workers, services in ((1, ("logged", "shop")), (2, ("ready", "shop-2"))):
            port = shop.plain_port(name, workers)
            found.append(Contestant(name, [*command, shop.configuration(folder, name, workers)],
                                    dict(zip(services, (port, port + 1))), f"-shop{workers}",
                                    workers))
    return found


def crowd_contestants(build, folder):
    """The same programs with their default buffers, for the loads with many slow clients."""
    commands = {
        "weir": [os.path.join(build, "dataplane/daemon/weir-dataplane"), "--config",
                 os.path.join(folder, "crowd-weir.yaml")],
        "nginx": [peers.find("nginx"), "-c", os.path.join(folder, "crowd-nginx.conf")],
        "haproxy": [peers.find("haproxy"), "-db", "-f",
                    os.path.join(folder, "crowd-haproxy.cfg")],
    }
    return [Contestant(name, command, {"http": 18060 + 2 * i, "https": 18061 + 2 * i})
            for i, (name, command) in enumerate(commands.items())]


def other_names(builds: list[str]) -> dict[str, str]:
    """Names the builds of the option --other."""
    return {f"other{number if number > 1 else ''}": build for number, build in enumerate(builds, 1)}


def twins(weir: Contestant, builds: dict[str, str]) -> list[Contestant]:
    """Returns a Weir for each {name: build}. Writes its configuration, which is that of `weir` with
    other listening ports, another control socket and another access log."""
    path, found = Path(weir.command[-1]), []
    for number, (name, build) in enumerate(builds.items(), 1):
        step = number * TWIN_PORT_STEP
        head, listeners = path.read_text("utf-8").split("\nlisteners:")
        head = re.sub(r"((?:socket|access-log: \{path): \S*/)", rf"\g<1>{name}-", head)
        listeners = re.sub(r'(?<=address: "127\.0\.0\.1:)\d+',
                           lambda port: str(int(port[0]) + step), listeners)
        copy = path.with_name(f"{name}-{path.name}")
        copy.write_text(f"{head}\nlisteners:{listeners}", "utf-8")
        found.append(dataclasses.replace(
            weir, name=name, command=[os.path.join(build, DATAPLANE), "--config", str(copy)],
            ports={service: port + step for service, port in weir.ports.items()}))
    return found


def make_certificate(folder, name, *key):
    """Writes NAME.pem and NAME.pem.key, which is where HAProxy looks for the key."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", *key, "-nodes", "-subj", "/CN=bench.test",
                    "-addext", "subjectAltName=DNS:bench.test,IP:127.0.0.1",
                    "-keyout", f"{name}.pem.key", "-out", f"{name}.pem"],
                   cwd=folder, check=True, capture_output=True)


def fill_folder(folder, core):
    """The configurations as they are in the repository, but for where they stand."""
    here = os.path.dirname(os.path.abspath(__file__))
    stream_module = str(peers.nginx_module(peers.require("nginx", "stream"), "stream"))
    for name in ("weir.yaml", "weir-traced.yaml", "nginx.conf", "haproxy.cfg", "origin.conf",
                 "weir-auth.yaml", "crowd-weir.yaml", "crowd-nginx.conf", "crowd-haproxy.cfg",
                 "site-weir.yaml", "site-nginx.conf", "php-fpm.conf", "waf-weir.yaml",
                 "waf-nginx.conf", "http3-weir.yaml", "http3-nginx.conf", "http3-haproxy.cfg",
                 "bcrypt-nginx.conf"):
        with open(os.path.join(here, name), encoding="utf-8") as file:
            text = file.read()
        for word, value in (("MODULES", MODULES), ("CORE", str(core)), ("GROUP", GROUP),
                            ("SUITE", SUITE), ("PADDING", "x" * (1024 - 32)), ("FOLDER", folder),
                            ("STREAM_MODULE", stream_module)):
            text = text.replace(word, value)
        with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
            file.write(text)
    os.mkdir(folder + os.path.dirname(GRPC_PATH))
    for name, body in (("/64k", os.urandom(1 << 16)), ("/1m", os.urandom(1 << 20)),
                       ("/small", b"x" * SMALL), (GRPC_PATH, GRPC_MESSAGE),
                       ("/1k", b"x" * 1024), ("/index.php", SCRIPT), ("/kept.php", SCRIPT),
                       ("/mime.types", b"application/grpc grpc\n")):
        with open(folder + name, "wb") as file:
            file.write(body)
    make_certificate(folder, "ecdsa", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1")
    make_certificate(folder, "rsa", "rsa:2048")
    credentials.write_files(folder)
    os.chmod(folder, 0o755)  # nginx' worker is nobody in particular


def start(name, command, core, folder, port, is_ready=None):
    """Returns when it answers at the port. `core` may be a list."""
    is_ready = is_ready or answers
    child = Child(command, core if isinstance(core, list) else [core],
                  os.path.join(folder, f"{name}.out"))
    try:
        child.wait_for(lambda: is_ready(port), START_SECONDS, f"a response on port {port}")
    except LabError:
        child.stop()
        raise
    return child


def isolate_network() -> bool:
    """Gives the run a loopback device of its own, so that its ports are free. False: it may not."""
    if not find_program("ip") or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        return False
    subprocess.run([find_program("ip"), "link", "set", "lo", "up"], check=True)
    return True


def start_origin(core: int, folder: str) -> Child:
    command = [find_program("nginx"), "-c", os.path.join(folder, "origin.conf")]
    return start("origin", command, core, folder, ORIGIN_PORT)


def start_http2_origin(core, folder):
    """nghttpd reads a whole request, and responds with a file and a trailer, as gRPC needs."""
    command = [find_program("nghttpd"), "--no-tls", "--address=127.0.0.1", f"--htdocs={folder}",
               f"--mime-types-file={folder}/mime.types", "--no-content-length",
               "--trailer=grpc-status: 0", str(HTTP2_ORIGIN_PORT)]
    return start("origin2", command, core, folder, HTTP2_ORIGIN_PORT, accepts)


def start_php(core: int, folder: str) -> Child:
    programs = glob.glob("/usr/sbin/php-fpm*")
    if not programs:
        raise LabError("php-fpm is not installed (tools/install-packages does that)")
    command = [max(programs), "--nodaemonize", "--allow-to-run-as-root", "--fpm-config",
               f"{folder}/php-fpm.conf"]
    return start("php", command, core, folder, f"{folder}/php-kept.sock", os.path.exists)


def wait_until_settled(folder: str) -> None:
    """Neither Weir nor PHP keeps a file in memory that is under two seconds old."""
    time.sleep(max(0, os.stat(f"{folder}/kept.php").st_ctime + 3 - time.time()))


def accepts(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def answers(port):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=1) as response:
            return response.status == 200
    except OSError:
        return False


def processes(pid):
    """It, and those that it started."""
    found = [pid]
    for file in glob.glob(f"/proc/{pid}/task/*/children"):
        with (contextlib.suppress(FileNotFoundError, ProcessLookupError),
              open(file, encoding="ascii") as children):
            for child in children.read().split():
                found += processes(int(child))
    return found


def processor_ns(pid):
    """What all threads had of processors so far, as the scheduler counts it."""
    total = 0
    for process in processes(pid):
        with contextlib.suppress(OSError):  # a process may end
            # The clock of clock_getcpuclockid(3), which includes the threads that have ended.
            total += time.clock_gettime_ns(~int(process) << 3 | 2)
    return total


def count_calls(pid: int, generate: Callable[[], int]) -> float | None:
    """Returns the system calls per request, or None if perf cannot count them here. `generate`
    runs the load, and returns the number of requests."""
    perf = subprocess.Popen(["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter", "-p",
                             ",".join(map(str, processes(pid)))],
                            stderr=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
    time.sleep(PERF_SECONDS)
    requests = generate()
    perf.send_signal(signal.SIGINT)
    counted = re.search(r"^(\d+),,raw_syscalls", perf.communicate()[1], re.MULTILINE)
    return int(counted[1]) / requests if counted else None


def user_share(before, after):
    """Of user space, by the ticks of the clock; None: there were none."""
    user, system = (after[i] - before[i] for i in range(2))
    return user / (user + system) if user + system else None


def ticks(pid):
    """(user, system) of all threads."""
    totals = [0, 0]
    for process in processes(pid):
        with open(f"/proc/{process}/stat", encoding="ascii") as stat:
            fields = stat.read().rpartition(")")[2].split()
        totals[0] += int(fields[11])
        totals[1] += int(fields[12])
    return totals


def memory_bytes(pid):
    """What only they have, and their share of what they share with others."""
    total = 0
    for process in processes(pid):
        with open(f"/proc/{process}/smaps_rollup", encoding="ascii") as rollup:
            total += sum(int(line.split()[1]) * 1024 for line in rollup if line.startswith("Pss:"))
    return total


def settled_memory_bytes(pid):
    """When it no longer changes."""
    before = memory_bytes(pid)
    while True:
        time.sleep(0.2)
        now = memory_bytes(pid)
        if abs(now - before) <= 1 << 14:
            return now
        before = now
