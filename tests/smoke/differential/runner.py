"""Runs generated configurations in another program and, after the import, in Weir. Each has a
network namespace of its own, so both get the same text, addresses and requests.

If the import ends with status 0, the two must agree, apart from the dialect's DIFFERENCES. If it
ends with status 7, Weir must admit nothing that the peer refuses. The output must always pass
`--check`.

A form is covered once a configuration with it is imported whole and compared. Each seed tries its
share of the forms in random configurations. Those still missing go into minimal configurations,
which are halved until each form is covered or alone.

A dialect is a module beside this one, and has:

    NAME          the program in `weirctl import NAME`
    SEEDS         the number of seeds among which the forms are divided; CI runs those
    CONTEXTS      the contexts in which it can place a directive
    VALUES        a dictionary with a key for each placeholder that it can fill
    FORMLESS      the set of accepted directives that may have no forms
    UNKNOWN       expressions for the program's messages that it lacks a keyword, which is group 1
    DIFFERENCES   functions (case, request, peer, weir) that remove a difference from both `Seen`.
                  The first line of each docstring must occur in docs/reference/migrating.md
    generate(draw, folder)   returns a Case. `folder` has site.pem, with a certificate for a.test
                             and its key, ca.pem and crl.pem
    command(path)            runs the program in the foreground with this configuration
"""

import collections
import concurrent.futures
import contextlib
import dataclasses
import os
import pathlib
import random
import re
import shutil
import ssl
import time

from certificates import Authority
from differential import origin, traffic
from differential.forms import Draw, Table
from lab import LabError, own_processor, run
from plane import READY

DIALECTS = [name for name in ("nginx", "haproxy")
            if pathlib.Path(__file__).with_name(f"{name}.py").exists()]
MANUAL = pathlib.Path(__file__).resolve().parents[3] / "docs/reference/migrating.md"
ATTEMPTS = 3  # random configurations of one seed, until one imports whole
START_SECONDS = 60
NOT_SUPPORTED = 7


@dataclasses.dataclass
class Case:
    text: str  # the configuration
    ports: list  # of traffic.Port
    paths: list
    hosts: list
    clients: list = ("127.0.0.1",)
    headers: list = ()  # of (name, value)
    queries: list = ("a=1",)
    methods: list = ("GET",) * 5 + ("POST", "HEAD", "OPTIONS")
    files: dict = dataclasses.field(default_factory=dict)  # further ones, by their name in `folder`
    links: dict = dataclasses.field(default_factory=dict)  # symbolic ones, likewise
    peer_text: str = None  # if the installed version lacks a directive of `text`
    count: int = 100  # of random requests
    awkward: float = 0.5  # their share with an awkward spelling
    requests: list = dataclasses.field(default_factory=list)  # are sent first


class Failure(Exception):
    pass


def admits(seen):
    return seen.status in range(200, 300) or any(
        server["port"] != origin.AUTH for server in seen.servers)


def flatten(seen):
    """Leaves out framing, the ID on Weir's errors, and the text of built-in pages."""
    ignored = {"date", "connection", "keep-alive", "content-length", "transfer-encoding"}
    flat = {f"client's {name}": value for name, value in seen.headers.items()
            if name not in ignored | {"x-request-id"}}
    for i, server in enumerate(seen.servers):
        flat |= {f"server {i}: {key}": value for key, value in server.items() if key != "headers"}
        flat |= {f"server {i}'s {name}": value for name, value in server["headers"].items()
                 if name not in ignored}
    return {"status": seen.status, "body": None if seen.is_built_in() else seen.body, **flat}


def judge(dialect, case, status, request, peer, weir):
    """Returns what is wrong, or None."""
    if "timeout" in (peer.status, weir.status):
        return f"status: {peer.status} in {dialect.NAME}, {weir.status} in Weir"
    is_refused = not admits(weir) and weir.status not in range(300, 400)
    if request.awkward and is_refused:
        return None  # guards also cover other spellings, and ambiguous paths get 400
    for difference in dialect.DIFFERENCES:
        difference(case, request, peer, weir)
    if admits(weir) and not admits(peer):
        return f"Weir admits it with {weir.status}, but {dialect.NAME} gives {peer.status}"
    if status == NOT_SUPPORTED:
        return None
    theirs, ours = flatten(peer), flatten(weir)
    keys = ["status"] if peer.status != weir.status else sorted(theirs | ours)
    return "; ".join(f"{key}: {theirs.get(key)!r} in {dialect.NAME}, {ours.get(key)!r} in Weir"
                     for key in keys if theirs.get(key) != ours.get(key)) or None


def listens(process, ports):
    """A connection would count in the peer's limits, so this asks the kernel."""
    table = run(["nsenter", f"--net=/proc/{process.pid}/ns/net", "ss", "-Hltn"], check=False).stdout
    return all(f":{port.number} " in table for port in ports)


def has_started(process, is_ready):
    deadline = time.monotonic() + START_SECONDS
    while process.running():
        try:
            if is_ready():
                return True
        except OSError:  # it has just ended
            pass
        if time.monotonic() > deadline:
            raise LabError(f"{process.name} does not start: {process.said()}")
        time.sleep(0.004)
    return False


def empty_crl(authority):
    pathlib.Path(authority.path("index")).touch()
    pathlib.Path(authority.path("ca.cnf")).write_text(
        f"[ca]\ndefault_ca = own\n[own]\ndatabase = {authority.path('index')}\n", "ascii")
    return run(["openssl", "ca", "-gencrl", "-config", authority.path("ca.cnf"), "-md", "sha256",
                "-crldays", "30", "-cert", authority.file, "-keyfile", authority.key]).stdout


class Runner:
    """The forms come from `build`. `tested` may name another build, whose programs then run."""

    def __init__(self, lab, build, dialect, tested=None):
        self.lab, self.dialect = lab, dialect
        self.table = Table(f"{build}/controlplane/cli/weirctl", dialect.NAME)
        self.weirctl = f"{tested or build}/controlplane/cli/weirctl"
        self.plane = f"{tested or build}/dataplane/daemon/weir-dataplane"
        self.counts, self.covered = collections.Counter(), set()
        self.unknown = {}  # forms that the installed peer lacks, with its message
        self.folder = pathlib.Path(lab.path(dialect.NAME))
        authority = Authority(lab.path(f"{dialect.NAME}-certificates"))
        pair = authority.issue("site", "a.test", "origin.test", "localhost")
        self.standard_files = {"ca.pem": pathlib.Path(authority.file).read_text("ascii"),
                               "crl.pem": empty_crl(authority),
                               "site.pem": "".join(pathlib.Path(pair[part]).read_text("ascii")
                                                   for part in ("chain", "key"))}
        server_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server_tls.load_cert_chain(pair["chain"], pair["key"])
        server_tls.set_alpn_protocols(["h2", "http/1.1"])
        self.tls = [ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT) for _ in range(2)]
        for each in self.tls:
            each.check_hostname, each.verify_mode = False, ssl.CERT_NONE
        self.tls[True].load_cert_chain(pair["chain"], pair["key"])
        self.sides = []
        for name in (dialect.NAME, f"{dialect.NAME}_weir"):
            namespace = lab.namespace(name)
            with namespace.entered():
                self.sides.append((namespace, origin.Origins(server_tls)))

    def close(self):
        for _, origins in self.sides:
            origins.close()

    def __str__(self):
        return (f"{self.dialect.NAME}: {self.counts[0] + self.counts[NOT_SUPPORTED]} "
                f"configurations ({self.counts[0]} imported whole) and {self.counts['requests']} "
                f"requests; {len(self.covered & set(self.table.forms))} of "
                f"{len(self.table.forms)} forms" + "".join(
                    f"\n  unknown to this version: {form}: {message}"
                    for form, message in self.unknown.items()))

    def uncovered(self):
        return [str(form) for form in self.table.forms
                if form not in self.covered and form not in self.unknown]

    def gaps(self):
        manual = MANUAL.read_text("utf-8")
        return self.table.gaps(self.dialect) + [
            f"{each.__name__} is not in the manual" for each in self.dialect.DIFFERENCES
            if each.__doc__.split("\n")[0] not in manual]

    def run_seed(self, seed):
        """Raises Failure. Every second seed also has a configuration that is not supported."""
        wanted = self.table.forms[seed % self.dialect.SEEDS::self.dialect.SEEDS]
        if seed >= self.dialect.SEEDS:  # small configurations leave more time for combinations
            wanted = random.Random(seed).sample(self.table.forms, len(wanted) // 8)
        for attempt in range(ATTEMPTS):
            if wanted:
                wanted = self.run_case(seed, Draw(f"{seed} {attempt}", self.table, wanted))
        self.cover(seed, wanted)
        if seed % 2:
            self.run_case(seed, Draw(f"{seed} spoilt", self.table, [], spoils=True))

    def minimal(self, forms):
        """The choices do not depend on the seed, so a form alone always gets the same text."""
        return Draw(" ".join(map(str, forms)), self.table, forms, minimal=True)

    def cover(self, seed, forms):
        """Compares the forms in minimal configurations."""
        missing = forms and self.run_case(seed, self.minimal(forms))
        if len(missing) < len(forms):
            self.cover(seed, missing)
        elif len(forms) > 1:
            self.cover(seed, forms[:len(forms) // 2])
            self.cover(seed, forms[len(forms) // 2:])

    def run_case(self, seed, draw):
        """Returns the wanted forms that are still missing."""
        with self.prepared(seed, draw) as case:
            refusal = self.start_peer(seed, case)
            if refusal is None:
                status = self.start_weir(seed)
                self.counts[status] += 1
                self.compare(case, status, traffic.make_requests(draw, case))
                plane = self.lab.processes[-1]
                if plane.stop() != 0:
                    raise Failure(f"Weir has failed: {plane.said()}")
        if refusal is not None:
            return [form for form in draw.wanted
                    if not (self.complaint(refusal, form) and self.is_unknown(seed, form))]
        compared = draw.used if status == 0 else set()
        self.covered |= compared
        return [form for form in draw.wanted if form not in compared]

    def complaint(self, refusal, form):
        """Returns the peer's message that it lacks a keyword of this form, or None."""
        return next((match[0] for each in self.dialect.UNKNOWN
                     for match in re.finditer(each, refusal)
                     if set(match[1].split()) <= form.keywords()), None)

    def is_unknown(self, seed, form):
        """Whether the peer also complains about the form alone. Weir must still import it whole."""
        with self.prepared(seed, self.minimal([form])) as case:
            message = self.complaint(self.start_peer(seed, case) or "", form)
            if not message or self.start_weir(seed) != 0:
                return False
        self.unknown[form] = message
        return True

    @contextlib.contextmanager
    def prepared(self, seed, draw):
        """Yields a case whose files are written. Stops the programs that were started for it."""
        case = self.dialect.generate(draw, self.folder)
        shutil.rmtree(self.folder, ignore_errors=True)
        for name, text in {**self.standard_files, **case.files, "main.conf": case.text,
                           "peer.conf": case.peer_text or case.text}.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_text(text, "utf-8")
        for name, target in case.links.items():
            (self.folder / name).symlink_to(target)
        started = len(self.lab.processes)
        try:
            yield case
        except Failure as failure:
            if kept := os.environ.get("WEIR_KEEP"):
                shutil.copytree(self.folder, f"{kept}/{seed}", dirs_exist_ok=True,
                                ignore=shutil.ignore_patterns("*.sock"))
            raise Failure(f"{self.dialect.NAME}, seed {seed}: {failure}\n{case.text}") from None
        finally:
            for process in self.lab.processes[started:]:
                os.unlink(process.output)
            self.lab.stop_since(started)

    @staticmethod
    def note(seed, text):
        if os.environ.get("WEIR_KEEP"):
            print(f"seed {seed}: {text.strip()}")

    def start(self, side, command):
        with self.sides[side][0].entered():
            return self.lab.start(self.sides[side][0].short, [str(word) for word in command])

    def start_peer(self, seed, case):
        """Returns None, or what the peer says when it refuses the configuration."""
        peer = self.start(0, self.dialect.command(self.folder / "peer.conf"))
        if has_started(peer, lambda: listens(peer, case.ports)):
            return None
        self.note(seed, peer.said())
        return peer.said()

    def start_weir(self, seed):
        done = run([self.weirctl, "import", self.dialect.NAME, str(self.folder / "main.conf")],
                   check=False, cwd=self.folder)
        path = self.folder / "weir.yaml"
        path.write_text(done.stdout)
        if done.returncode not in (0, NOT_SUPPORTED):
            raise Failure(f"the import ends with {done.returncode}: {done.stderr}")
        for line in re.findall(".*: not supported.*", done.stderr)[:3]:
            self.note(seed, line)
        with self.sides[1][0].entered():
            checked = run([self.plane, "--config", str(path), "--check"], check=False)
        if checked.returncode != 0:
            raise Failure(f"the output fails --check: {checked.stderr}")
        plane = self.start(1, ["taskset", "-c", own_processor(), self.plane, "--config", path,
                               "--socket", self.folder / "weir.sock"])
        if not has_started(plane, lambda: READY in plane.said()):
            raise Failure(f"Weir does not start: {plane.said()}")
        return done.returncode

    def compare(self, case, status, requests):
        def send_all(namespace, origins):
            results = []
            with namespace.entered():
                for request in requests:
                    origins.records.clear()
                    results.append(traffic.send(request, self.tls))
                    results[-1].servers = origins.records.copy()
            return results

        with concurrent.futures.ThreadPoolExecutor() as pool:
            results = list(pool.map(send_all, *zip(*self.sides)))
        self.counts["requests"] += len(requests)
        faults = {fault[:50]: f"{fault}\n    for {request}"
                  for request, *both in zip(requests, *results)
                  if (fault := judge(self.dialect, case, status, request, *both))}
        if faults:
            raise Failure(f"after status {status}, the two differ:\n  " +
                          "\n  ".join(list(faults.values())[:8]))
