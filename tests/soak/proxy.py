"""The stream plane's module: HTTP and TCP clients, two servers, and an operator.

    clients 10.1.0.10 --- shaped link --- 10.1.0.1 proxy 10.2.0.1 --- 10.2.0.11 and .12 servers
"""

import collections
import http.client
import json
import pathlib
import re
import resource
import shutil
import signal
import ssl
import time

import link
import timeouts
from applications import start_php
from certificates import Authority
from lab import PYTHON, LabError, wait_until
from loopback import CLIENTS, WEB
from proxies import CACHE_MIB, SERVERS, Nginx, Weir
from rig import MIB, Row
from web import content

# Memory is judged over eight rounds of events, so that a slow leak exceeds the noise.
SECONDS = 900
HOST = "10.1.0.1"
DRAINED, KILLED = SERVERS
# Clients at scale 1, and the descriptors that each takes in the proxy. web/clients.py has what
# they do.
POPULATIONS = {
    "small-h1": (20, 3), "small-h2": (20, 2), "browsers": (50, 1), "downloads": (200, 2),
    "uploads": (200, 2), "bulk-posts": (50, 1), "slow-posts": (150, 1.6),
    "long-polls": (150, 1.6), "stalled": (21, 2), "vanishing": (16, 1), "websockets": (30, 2),
    "grpc": (30, 1), "tunnels": (30, 2), "logins": (30, 3), "idle": (5000, 1),
    "mapped": (4, 2), "viewers": (4, 2), "micro-cached": (4, 2), "waiting-room": (8, 2),
    "esi-pages": (4, 3), "esi-downloads": (6, 3), "live": (2, 4),
    "rerouted": (6, 3), "tried-uploads": (10, 2), "accel-files": (10, 2),
    "php-pages": (10, 2), "php-uploads": (15, 3), "php-downloads": (15, 3), "waf": (8, 3),
    "small-h3": (4, 10), "h3-downloads": (9, 1), "h3-uploads": (6, 1),
}
# These have a process of their own, because any delay of it adds to their round trip.
HTTP3 = ("small-h3", "h3-downloads", "h3-uploads")
SPARE_DESCRIPTORS = 3000  # for a wave of browsers, and idle connections to the servers
FEWEST_IDLE = 1000
FILES_PER_SCALE = 5000  # with --files: steady clients fit, and a wave of browsers does not
ROUND_SECONDS = 60
LINK_MBITS, DOWNLOAD_RATE = 200, 40 << 10
REFUSALS = ("status 503", "grpc-status 14", "cut: REFUSED_STREAM", "cut: CONNECTION_REFUSED(0x2)")


def fit(scale, files):
    """Returns the scale and the counts that a limit of open files allows. The idle connections
    give way first."""
    idle = round(POPULATIONS["idle"][0] * scale)
    busy = sum(count * each for name, (count, each) in POPULATIONS.items() if name != "idle")
    room = files - SPARE_DESCRIPTORS
    if room <= FEWEST_IDLE:
        raise LabError(f"a limit of {files} open files is too low: raise it with ulimit -n")
    scale = min(scale, (room - min(idle, FEWEST_IDLE)) / busy)
    counts = {name: max(1, round(count * scale)) for name, (count, _) in POPULATIONS.items()}
    return scale, {**counts, "idle": min(idle, round(room - busy * scale))}


def explains(kill, error):
    """Whether a killed server explains an error. `kill` is when the server died, as an interval.

    The operation must have been in flight. Either that server's response broke off, or the proxy
    reported a failed server before any had responded."""
    text, server, began, ended = error[:4]
    if began > kill[1] or ended < kill[0]:
        return False
    if server is None:
        return text in ("status 502", "grpc-status 14")
    return server == KILLED and text.startswith(("cut: ", "grpc-status 14"))


def row_of(name, result, kills, may_refuse, log=None, has_few_files=False):
    """`log` is from timeouts.read_log(), or None for a peer."""
    row = Row(name, result["count"], result["done"], collections.Counter(),
              latencies=result["latencies"])
    for error in (timeouts.Error(*each) for each in result["errors"]):
        text, server = error.text, error.server
        # A TCP proxy reports a failed server, and a refusal, by closing before the first byte.
        lost_tunnel = name == "tunnels" and server is None and text.startswith("cut: ")
        # The headers of a page do not name the servers of its fragments.
        lost_part = name.startswith("esi-") and text.startswith("cut: ")
        # QUIC does not deliver the headers of a stream that is reset.
        lost_headers = server is None and text == "cut: RESET_STREAM"
        if lost_tunnel or lost_part or lost_headers:
            error = error._replace(server=KILLED)
        if any(explains(kill, error) for kill in kills):
            row.explained += 1
        elif may_refuse and server is None and (text in REFUSALS or lost_tunnel):
            row.refused += 1
        elif log is not None and text.startswith(("cut: ", "status ", "grpc-status ")):
            excused, cause = timeouts.judge(log, error, result["delays"])
            if has_few_files and text in REFUSALS and "no-descriptors" in cause:
                row.refused += 1
            else:
                (row.timeouts if excused else row.errors)[f"{text} ({cause})"] += 1
        else:
            row.errors[text] += 1
    return row


class Site:
    def __init__(self, soak, product):
        lab = soak.lab
        self.soak, self.revision, self.kills = soak, 0, []
        self.scale, self.counts = fit(soak.scale, resource.getrlimit(resource.RLIMIT_NOFILE)[0])
        if soak.files:  # clients that never leave would keep the others waiting for good
            self.scale, self.counts = fit(min(soak.scale, soak.files / FILES_PER_SCALE), 1 << 20)
            self.counts["idle"] = min(self.counts["idle"], soak.files // 8)
        if soak.short:  # they take much of the clients' CPU time
            self.counts["idle"] //= 5
        # With more clients each is slower, so that two CPUs can carry the traffic.
        self.slowdown = max(1, self.scale)
        self.rate, self.session_seconds = DOWNLOAD_RATE / self.slowdown, min(30, soak.seconds / 4)
        self.hang_seconds = 90 if soak.memory else 60 if self.scale > 1 or soak.short else 30
        self.responds = True  # until an event fails
        self.clients, self.middle, self.servers = map(lab.namespace, ("clients", "proxy", "back"))
        self.connect()
        self.write_files()
        start_php(self.servers, lab.path("php.sock"))
        shutil.chown(lab.path("php.sock"), "nobody")  # the user of Weir
        self.origins = {name: self.start_origin(name) for name in SERVERS}
        self.authority = Authority(lab.path("certificates"))
        self.proxy = product(soak, self.middle, self.authority.issue("web", HOST))
        if product is not Weir:  # nginx lacks most of the methods
            self.counts["logins"] = self.counts["waiting-room"] = 0
            self.counts["esi-pages"] = self.counts["esi-downloads"] = 0
            self.counts["waf"] = 0  # ModSecurity would delay all other clients
            self.counts.update(dict.fromkeys(HTTP3, 0))

    def connect(self):
        lab = self.soak.lab
        link.wire(lab, self.clients, "eth0", self.middle, "front", LINK_MBITS, offload=True)
        self.middle.ip("link", "add", "back", "type", "veth", "peer", "name", "eth0", "netns",
                       self.servers.name)
        self.middle.ip("link", "set", "back", "up")
        self.servers.ip("link", "set", "eth0", "up")
        self.clients.address("eth0", "10.1.0.10/24")
        self.middle.address("front", f"{HOST}/24")
        self.clients.ip("route", "add", "local", CLIENTS, "dev", "lo")
        self.middle.ip("route", "add", CLIENTS, "via", "10.1.0.10")
        self.middle.address("back", "10.2.0.1/24")
        self.servers.address("eth0", *(f"{host}/24" for host in SERVERS.values()))
        self.middle.sysctl("net.ipv4.tcp_tw_reuse=0")

    def write_files(self):
        folder = pathlib.Path(self.soak.lab.path("files"))
        folder.mkdir()
        (folder / "text").write_bytes(content.TEXT)
        shutil.copy(f"{WEB}/origin.php", folder)
        for name in (*content.SMALL, *content.PAGE, content.LARGE,
                     content.download(int(self.rate * self.session_seconds))):
            (folder / name).write_bytes(b"".join(content.chunks(*content.parse(name))))

    def start_origin(self, name):
        origin = self.servers.start(name, PYTHON, "-B", f"{WEB}/origin.py", name, SERVERS[name])
        origin.wait_for_words("ready")
        return origin

    def start_clients(self):
        soak = self.soak
        if soak.scale > 1 or self.scale < soak.scale:
            soak.say(f"the limit of open files allows scale {self.scale:.1f}, with "
                     f"{self.counts['idle']} idle connections")
        settings = {
            "host": HOST, "began": soak.began, "scale": self.scale, "slowdown": self.slowdown,
            "ramp_seconds": min(30 * self.slowdown, soak.seconds / 4),
            "session_seconds": self.session_seconds,
            "download_rate": self.rate, "repeats": self.proxy.closes_idle_connections,
            "hang_seconds": self.hang_seconds, "holds_back": not soak.forced}
        processes = {}
        for group in ("tcp", "quic"):
            counts = {name: self.counts[name] for name in soak.only or POPULATIONS
                      if (name in HTTP3) == (group == "quic")}
            processes[group] = self.clients.start(
                group, PYTHON, "-B", f"{WEB}/clients.py",
                json.dumps({**settings, "counts": counts}), soak.lab.path(f"{group}.json"))
        for process in processes.values():
            process.wait_for_words("ready")
        return processes

    def finish_clients(self, processes):
        """Returns the results by population."""
        results = {}
        for process in processes.values():
            process.signal(signal.SIGUSR1)
        for group, process in processes.items():
            if process.wait(60) != 0 or not re.fullmatch(r"ready\n(steady .*\n)?", process.said()):
                raise LabError(f"the clients failed: {process.said()[-2000:]}")
            with open(self.soak.lab.path(f"{group}.json"), encoding="utf-8") as file:
                results.update(json.load(file))
        return results

    def probe(self, path="/proxied/1-1.bin", method="GET", headers=None):
        """Returns the headers of a response on a new connection, and the proxy's certificate."""
        def ask():
            context = ssl.create_default_context(cafile=self.authority.file)
            connection = http.client.HTTPSConnection(HOST, timeout=self.hang_seconds,
                                                     context=context)
            try:
                with self.clients.entered():
                    connection.connect()
                certificate = connection.sock.getpeercert(binary_form=True)
                connection.request(method, path, headers=headers or {})
                response = connection.getresponse()
                response.read()
            finally:
                connection.close()
            if response.status != 200 and not (response.status == 503 and self.soak.memory):
                raise LabError(f"status {response.status}")
            return response.status == 200 and (response.headers, certificate)
        return wait_until(ask, 30, "a response other than 503")

    def reload(self):
        self.revision += 1
        self.proxy.reload(self.revision)
        return self.probe()[0]["X-Revision"] == str(self.revision)

    def renew(self):
        chain = pathlib.Path(self.authority.issue("web", HOST)["chain"]).read_text(encoding="ascii")
        self.proxy.reload(self.revision)
        return self.probe()[1] == ssl.PEM_cert_to_DER_cert(chain)

    def purge(self):
        def stamp():
            return self.probe("/cached/1-1.bin")[0]["X-Stamp"]
        before = stamp()
        cached = stamp() == before
        self.proxy.purge()
        return cached and stamp() != before

    def purge_as_applications_do(self):
        """Sends purges that spare an object, each followed by one that covers it."""
        path = "/cached/2-1.bin"
        tags = "|".join(f"((^|,)cat_p_{number}(,|$))" for number in range(300))
        for spares, covers in (({"X-Magento-Tags-Pattern": tags}, f"^{path[:-4]}\\."),
                               ({"X-Url": f"/old-{self.revision}/.*css"}, r"/2-1\.b.n$")):
            before = self.probe(path)[0]["X-Stamp"]
            self.probe(path, "BAN", spares)
            spared = self.probe(path)[0]["X-Stamp"] == before
            self.probe(path, "BAN", {"X-Url": covers})
            if not spared or self.probe(path)[0]["X-Stamp"] == before:
                return False
        return True

    def drain(self):
        self.proxy.drain(DRAINED, True)
        try:
            return all(self.probe()[0]["X-Server"] != DRAINED for _ in range(5))
        finally:
            self.proxy.drain(DRAINED, False)

    def drain_node(self):
        """It is brief, because these clients take the close of an idle connection for an error."""
        return all(self.proxy.plane.ask("node", verb)["changed"] for verb in ("drain", "undrain"))

    def kill(self):
        before = time.monotonic()
        self.origins[KILLED].kill()
        self.kills.append((before, time.monotonic() + 0.5))  # the proxy must notice, too
        time.sleep(2)
        self.origins[KILLED] = self.start_origin(KILLED)
        return True

    def upgrade(self):
        self.proxy.upgrade()
        return self.reload()

    def act(self, fraction, event):
        """Each event returns whether it had its effect."""
        if not self.responds:  # each further event would wait for its own timeout
            return
        self.soak.at(fraction, event.__name__)
        try:
            if not event():
                self.soak.fail(f"{event.__name__} had no effect")
        except (OSError, http.client.HTTPException, LabError) as error:
            self.soak.fail(f"{event.__name__}: {error}")
            self.responds = False

    def report(self, results, watch):
        soak = self.soak
        log = self.proxy.read_log({timeouts.Error(*error).tag for result in results.values()
                                   for error in result["errors"]})
        for name, result in results.items():
            if result["count"] == 0:
                continue
            row = row_of(name, result, self.kills, bool(soak.memory), log, bool(soak.files))
            soak.report(row, watch)
            if row.errors:
                times = [error[3] - soak.began for error in result["errors"]]
                soak.say(f"{name} had errors from {min(times):.1f} s to {max(times):.1f} s")
        late = max(timeouts.late_seconds(result["delays"], soak.began, soak.began + soak.seconds)
                   for result in results.values())
        soak.say(f"the generator was late for {late:.1f} of {soak.seconds:.0f} seconds")
        if late > soak.seconds / 2 and not soak.forced:
            soak.fail("the machine became too busy: the generator held back most of the load")


def start_of(number, count):
    """Returns the fraction of the run at which one of `count` equal parts of the events starts."""
    return 0.2 + 0.6 * number / count


def run(soak, product=Weir):
    site = Site(soak, product)
    watch = soak.watch(site.proxy.pids, CACHE_MIB * MIB if product is Weir else 0)
    soak.begin()
    clients = site.start_clients()
    events = [site.reload, site.renew, site.purge, site.drain, site.kill]
    events += [site.drain_node, site.purge_as_applications_do] * (product is Weir)
    rounds = max(1, int(0.6 * soak.seconds / ROUND_SECONDS))
    events *= rounds
    for number, event in enumerate(events):
        site.act(start_of(number, len(events)), event)
    # Growth shows only within one process, so the upgrade comes last.
    soak.at(0.8)
    steady = re.search(r"steady (.*)\n", clients["tcp"].said())
    if product is Weir:
        since = (float(steady[1]) - soak.began) / soak.seconds if steady else 1
        # Memory rises until each event has occurred. That rise is no step of a leak.
        watch.judge(max(since, start_of(1, rounds)) if rounds > 1 else since)
    site.act(0.8, site.upgrade)
    soak.at(1, "the clients finish")
    results = site.finish_clients(clients)
    site.report(results, watch)
    if "browsers" in results and not results["browsers"]["compressed"]:
        soak.fail("no response was compressed")
    if site.responds:
        site.proxy.finish()
    for name, origin in site.origins.items():
        if origin.said() != "ready\n":
            soak.fail(f"server {name}: {origin.said()[-2000:]}")


def run_peer(soak):
    run(soak, Nginx)
