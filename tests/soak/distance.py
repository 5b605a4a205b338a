"""Clients, servers and cluster nodes behind bad links, while the operator reloads and upgrades.

    clients --- 100 ms, 1 % loss, outages --- proxy --- 300 ms ------------- remote server
            --- direct ----------------------       --- 40 ms, a firewall --- walled server

    a, b and c: the nodes of a cluster, each 150 ms from the others, with 1 % loss

- The transfers of distant clients outlast an outage.
- The remote server passes every health check over TLS, and serves every request.
- Quiet streams do not slow a download from that server.
- The firewall forgets its connections in silence. Requests may then fail for RECOVERY_SECONDS.
- A TCP relay stays open, although it is quiet for longer than an HTTP connection may be.
- Commits of 1 MiB succeed. One of them, and one more in ten, may meet an election.
"""

import asyncio
import collections
import contextlib
import os
import pathlib
import random
import signal
import sys
import time

import link
from certificates import Authority
from cluster import MEMBER_PORT, Repeater
from lab import PYTHON, adopt_orphans, wait_for_orphan
from loopback import WEB
from operations import Node, site_of, start_cluster
from plane import Control, Plane
from rig import MIB, Row

sys.path.append(WEB)

from agent import TUNNEL, Agent, Operation, Status, Wrong, describe  # noqa: E402

import content  # noqa: E402

PROXY, CLIENT, REMOTE, WALLED = "10.1.0.1", "10.1.0.2", "10.1.0.3", "10.1.0.4"
DIRECT_PROXY, DIRECT_CLIENT = "10.2.0.1", "10.2.0.2"
HTTP1, HTTP2, TCP, HTTPS = range(9001, 9005)  # the ports of web/origin.py
REMOTE_MS = 300
CYCLE_SECONDS, OUTAGE_SECONDS, QUIET_SECONDS, HANG_SECONDS = 60, 5, 65, 40
# Each of the POOLED connections would cost a whole timeout, if Weir tried them in turn.
RECOVERY_SECONDS, TIMEOUT_SECONDS, POOLED = 10, 4, 6
TRANSFER_SIZE, FEED_SIZE = 200_000, 1000_000
# For FEED_SIZE. A new connection needs about 10, and a window of 16 KiB needs 61.
ROUND_TRIPS_MAX = 30
COMMIT_PAUSE_SECONDS = 5
# A connection has the mark of the rules that saw its SYN, so new rules forget it.
FIREWALL = """flush ruleset
table ip firewall {{
    chain known {{
        tcp flags == syn ct mark set {0}
        meta l4proto tcp ct mark != {0} counter drop
    }}
    chain in {{ type filter hook input priority 0; jump known; }}
    chain out {{ type filter hook output priority 0; jump known; }}
}}
"""


class Site:
    """The network, the servers and the proxy."""

    def __init__(self, soak):
        self.soak, lab = soak, soak.lab
        self.clients, proxy, remote, self.walled = map(
            lab.namespace, ("clients", "proxy", "remote", "walled"))
        self.lossy = link.connect(lab, proxy, PROXY, self.clients, CLIENT, 100, loss_percent=1)
        link.connect(lab, proxy, PROXY, remote, REMOTE, REMOTE_MS, loss_percent=0, offload=True)
        link.connect(lab, proxy, PROXY, self.walled, WALLED, 40, loss_percent=0)
        lab.wire(proxy, "direct", self.clients, "direct")
        proxy.address("direct", f"{DIRECT_PROXY}/24")
        self.clients.address("direct", f"{DIRECT_CLIENT}/24")
        self.forgotten, self.reloads = [], 0  # the times at which the firewall has forgotten
        self.load_firewall()
        self.authority = Authority(lab.path("certificates"))
        self.files = self.authority.issue("web", REMOTE)
        for place, host in ((proxy, "127.0.0.1"), (remote, REMOTE), (self.walled, WALLED)):
            place.start("origin", PYTHON, "-B", f"{WEB}/origin.py", place.short, host, "--tls",
                        self.files["chain"], self.files["key"],
                        "--large-buffers").wait_for_words("ready")
        self.plane = Plane(proxy, soak.build, self.configuration()).start(resolved=False)
        self.control = Control(self.plane.socket, soak.build).start(proxy)
        self.control.process.wait_for_words("server is up")
        self.successor = None

    def configuration(self):
        def backend(name, host, port, **more):
            return {"name": name, "servers": [{"name": name, "address": f"{host}:{port}"}], **more}

        http2 = {"protocol": "http2"}
        backends = [
            backend("near", "127.0.0.1", HTTP1),
            backend("tls", REMOTE, HTTPS, health={"check": "https", "path": "/1-100.txt"},
                    connections={"tls": "on", "ca-file": self.authority.file}),
            backend("feed", REMOTE, HTTP2, connections=http2),
            backend("http1", WALLED, HTTP1, timeout=f"{TIMEOUT_SECONDS}s"),
            backend("grpc", WALLED, HTTP2, connections=http2)]
        routes = [{"name": each["name"], "paths": [f"/{each['name']}/*"], "backend": each["name"]}
                  for each in backends]
        routes.append({"name": "beside", "paths": ["/beside/*"], "backend": "feed"})
        return {
            "node": {"name": "distance"},
            # The default depends on the machine, and much memory hides a window that cannot grow.
            "stream": {"cores": self.soak.cores, "memory": "512MiB"},
            "certificates": [{"name": "web", **self.files}],
            "listeners": [{"name": "web", "address": ":443", "tls": {"certificates": ["web"]},
                           "response-headers": [{"name": "Reloads", "value": str(self.reloads)}]},
                          {"name": "relay", "address": f":{TUNNEL}", "protocol": "tcp",
                           "backend": "echo"}],
            "backends": [*backends, backend("echo", REMOTE, TCP)], "routes": routes}

    def load_firewall(self):
        rules = pathlib.Path(self.soak.lab.path("firewall.nft"))
        rules.write_text(FIREWALL.format(len(self.forgotten) + 1), encoding="ascii")
        self.walled.run("nft", "-f", str(rules))

    def forget(self):
        self.forgotten.append(time.monotonic())
        self.load_firewall()

    def interrupt(self):
        with link.outage(self.lossy):
            time.sleep(OUTAGE_SECONDS)

    def reload(self):
        self.reloads += 1
        self.plane.reload(self.configuration())

    def upgrade(self):
        Agent.repeats = True  # an upgrade closes idle connections
        self.successor = self.plane.ask("upgrade")["pid"]

    def stop(self):
        """The old process must exit by itself, now that its last connection has ended."""
        if "packets 0 " in self.walled.run("nft", "list", "ruleset").stdout:
            self.soak.fail("the firewall has dropped nothing")
        self.control.process.assert_clean_end()
        self.plane.process.wait(30)
        os.kill(self.successor, signal.SIGTERM)
        assert wait_for_orphan(self.successor, 30) == 0, self.plane.process.said()
        self.plane.process.assert_clean_end()


class Regions:
    """The cluster. `row` counts the commits."""

    def __init__(self, soak):
        self.row = Row("distant-commits", 3, 0, collections.Counter())
        self.nodes = [Node(soak.lab.namespace(name), name, number)
                      for number, name in enumerate("abc", 1)]
        for number, node in enumerate(self.nodes, 1):
            node.host = f"10.4.0.{number}"
            node.address = f"{node.host}:{MEMBER_PORT}"
        for one, other in zip(self.nodes, self.nodes[1:] + self.nodes[:1]):
            link.connect(soak.lab, one.namespace, one.host, other.namespace, other.host, 150,
                         loss_percent=1)
        config = site_of(self.nodes, {"name": "all", "respond": {"status": 200}})
        start_cluster(self.nodes, config)
        self.text = pathlib.Path(self.nodes[0].file).read_text(encoding="utf-8")
        self.commits = self.elections = 0

    def term(self):
        return max(node.ask("cluster")["term"] for node in self.nodes)

    def commit(self):
        """Goes through each node in turn. Random comments stand for a large site's lists."""
        node = self.nodes[self.commits % len(self.nodes)]
        comments = "".join(f"# {random.randbytes(30).hex()}\n" for _ in range(MIB // 63))
        term, began = self.term(), time.monotonic()
        done = node.ctl("config", "commit", "-", text=comments + self.text, check=False)
        seconds = time.monotonic() - began
        self.commits += 1
        if self.term() != term:
            self.elections += 1
        elif done.returncode:
            self.row.errors[f"the commit failed: {done.stderr.strip()[:200]}"] += 1
        if not done.returncode:
            self.row.done += 1
            self.row.latencies.append(seconds)

    def judge(self):
        self.row.explained = min(self.elections, 1 + self.commits // 10)
        if excess := self.elections - self.row.explained:
            self.row.errors["an election during a commit"] = excess

    def stop(self):
        for process in (each for node in self.nodes for each in (node.control, node.plane)):
            process.assert_clean_end()


def new_agent(protocol, is_distant=False):
    agent = Agent(protocol, window=1 << 20)
    agent.host, agent.address = (PROXY, CLIENT) if is_distant else (DIRECT_PROXY, DIRECT_CLIENT)
    return agent


def object_name(size):
    return f"{random.randrange(100)}-{size}.bin"


async def expect(stream, expected):
    received = b""
    while len(received) < len(expected) and (data := await stream.read()):
        received += data
    if received != expected:
        raise Wrong("wrong bytes" if received else "closed")


async def download(agent, operation):
    await agent.fetch(operation, f"/near/{object_name(TRANSFER_SIZE)}")


async def upload(agent, operation):
    await agent.fetch(operation, f"/near/{object_name(100)}", upload=TRANSFER_SIZE)


async def ask_remote(agent, operation):
    """Weir may not repeat a POST."""
    await agent.fetch(operation, f"/tls/{object_name(5000)}", upload=random.choice((0, 2000)))


async def download_beside_feeds(agent, operation):
    """The streams share the client's connection, and so a worker and its server connection."""
    async with contextlib.AsyncExitStack() as feeds:
        for _ in range(2):
            stream, _ = await feeds.enter_async_context(
                agent.request(operation, agent.headers(f"/feed/1-{FEED_SIZE}.bin")))
            await expect(stream, content.part(1, 0, FEED_SIZE))
        operation.began = time.monotonic()
        await agent.fetch(operation, f"/beside/{object_name(FEED_SIZE)}")
        if time.monotonic() - operation.began > ROUND_TRIPS_MAX * REMOTE_MS / 1000:
            raise Wrong(f"a download took over {ROUND_TRIPS_MAX} round trips")


async def ask_walled(agent, operation):
    await agent.fetch(operation, f"/http1/{object_name(1000)}")


async def fill_pool(agent, operation):
    await asyncio.gather(*(agent.fetch(operation, f"/http1/wait/0.5/{object_name(1000)}")
                           for _ in range(POOLED)))


async def call(agent, operation):
    message = b"\0\0\0\0\x10" + random.randbytes(16)
    headers = agent.headers("/grpc/Echo", "POST", content_type="application/grpc", te="trailers",
                            grpc_timeout="800m")
    async with agent.request(operation, headers,
                             lambda stream: stream.write(message, end=True)) as (stream, response):
        if "grpc-status" in response:
            raise Status(f"grpc-status {response['grpc-status']}")
        reply = b""
        while data := await stream.read():
            reply += data
        if (status := stream.trailers.get("grpc-status")) != "0":
            raise Status(f"grpc-status {status}")
        if reply != message:
            raise Wrong("wrong bytes")


async def call_walled(agent, operation):
    """A busy machine may miss one short deadline, so the client tries three times."""
    for attempts_left in reversed(range(3)):
        try:
            return await call(agent, operation)
        except Status as error:
            if str(error) != "grpc-status 4" or not attempts_left:
                raise


# name: (step, protocol, whether the client is distant, clients, seconds between two steps)
POPULATIONS = {
    "distant-downloads-h1": (download, "http/1.1", True, 2, 1),
    "distant-downloads-h2": (download, "h2", True, 2, 1),
    "distant-uploads-h1": (upload, "http/1.1", True, 2, 1),
    "distant-uploads-h2": (upload, "h2", True, 2, 1),
    "distant-tls-server": (ask_remote, "http/1.1", False, 4, 0.5),
    "beside-quiet-streams": (download_beside_feeds, "h2", False, 1, 2),
    "forgotten-grpc": (call_walled, "h2", False, 4, 0.5),
}
FORGOTTEN = "forgotten-grpc", "forgotten-http1"


class Load:
    """The clients and the operator."""

    def __init__(self, soak, site):
        self.soak, self.site, self.is_over = soak, site, False
        sizes = {name: each[3] for name, each in POPULATIONS.items()}
        sizes.update({"forgotten-http1": 1, "distant-health": 1, "quiet-relay": 1})
        self.rows = {name: Row(name, size, 0, collections.Counter())
                     for name, size in sizes.items()}

    async def attempt(self, name, step, agent):
        row, operation = self.rows[name], Operation(time.monotonic())
        try:
            await asyncio.wait_for(step(agent, operation), HANG_SECONDS)
        except (OSError, Status, Wrong) as error:
            if name in FORGOTTEN and isinstance(error, Status) and any(
                    operation.began - RECOVERY_SECONDS < moment < time.monotonic()
                    for moment in self.site.forgotten):
                row.explained += 1
            else:
                row.errors[describe(error)] += 1
        else:
            row.done += 1
            row.latencies.append(time.monotonic() - operation.began)

    async def repeat(self, name, step, agent, pause):
        with agent:
            while not self.is_over:
                await self.attempt(name, step, agent)
                await asyncio.sleep(pause * random.uniform(0.5, 1.5))

    async def check_health(self, *_):
        servers = (await asyncio.to_thread(self.site.plane.ask, "show", "servers"))["servers"]
        server, = (each for each in servers if each["backend"] == "tls")
        if server["state"] != "active":
            raise Wrong(f"the server is {server['state']}: {server['why']}")

    async def hold_relay(self):
        async def greet(agent, operation):
            connection = await agent.connect(operation, TUNNEL)
            await expect(connection, b"remote\n")

        async def echo(agent, _):
            for connection in agent.connections:
                await connection.write(b"still there")
                await expect(connection, b"still there")

        with new_agent(None, is_distant=True) as agent:
            await self.attempt("quiet-relay", greet, agent)
            await asyncio.sleep(max(QUIET_SECONDS, self.soak.seconds))
            await self.attempt("quiet-relay", echo, agent)

    async def operate(self, watch, pooling_agent):
        """An upgrade replaces all server connections, so it comes late in a cycle."""
        soak, site = self.soak, self.site
        cycles = max(1, round(soak.seconds / CYCLE_SECONDS))
        for cycle in range(cycles):
            events = [(0.1, "the firewall forgets", site.forget), (0.3, "outage", site.interrupt),
                      (0.55, "reload", site.reload)]
            if cycle == cycles - 1:
                events += [(0.7, None, watch.judge), (0.7, "upgrade", site.upgrade),
                           (0.85, "reload", site.reload)]
            for fraction, name, event in events:
                await asyncio.to_thread(soak.at, (cycle + fraction) / cycles, name)
                if event == site.forget:
                    await self.attempt("forgotten-http1", fill_pool, pooling_agent)
                await asyncio.to_thread(event)
        await asyncio.to_thread(soak.at, 1)
        self.is_over = True

    async def run(self, watch):
        pooling_agent = new_agent("h2")  # its requests all reach one worker's pool
        await asyncio.gather(
            self.operate(watch, pooling_agent), self.hold_relay(),
            self.repeat("forgotten-http1", ask_walled, pooling_agent, 0.3),
            self.repeat("distant-health", self.check_health, contextlib.nullcontext(), 1),
            *(self.repeat(name, step, new_agent(protocol, is_distant), pause)
              for name, (step, protocol, is_distant, clients, pause) in POPULATIONS.items()
              for _ in range(clients)))


def run(soak):
    adopt_orphans()
    regions, site = Regions(soak), Site(soak)
    watch = soak.watch(lambda: [site.successor or site.plane.process.pid])
    cluster_watch = soak.watch(lambda: [regions.nodes[0].control.pid])
    load = Load(soak, site)
    soak.begin()
    commits = Repeater(regions.commit, COMMIT_PAUSE_SECONDS)
    try:
        with site.clients.entered():
            asyncio.run(load.run(watch))
    finally:
        for row in load.rows.values():
            soak.report(row, watch)
        commits.end()
    regions.judge()
    soak.report(regions.row, cluster_watch)
    regions.stop()
    site.stop()
