"""clients.py SETTINGS RESULTS: the populations of the proxy module.

SETTINGS is JSON from proxy.py. After SIGUSR1 the clients finish what they have begun, as fast as
they can. The program then writes RESULTS and exits."""

import asyncio
import contextlib
import ctypes
import gc
import json
import math
import random
import signal
import socket
import struct
import sys
import time
import types

import content
import http3
import logins
from agent import TUNNEL, Agent, Operation, Status, Wrong, check_body, describe
from connection import spawn
from lag import Lag

SETTINGS = types.SimpleNamespace(**json.loads(sys.argv[1]))
SOURCES = ("proxied", "cached", "files")
PROTOCOLS = ("http/1.1", "h2")
REROUTED = ("tried", "accel", "missing")
PHP = "origin.php"
COOKIE = 4500
SLOW_SECONDS = min(20, round(8 * SETTINGS.slowdown))
HEADER_TIMEOUT, BODY_TIMEOUT = 10, 60  # the proxy's defaults
DROP_SECONDS = 2.5 * BODY_TIMEOUT  # a proxy may look for progress only once per timeout
WAVE_SECONDS = 10
SO_ATTACH_FILTER = 26
stopping, sleepers, lag = asyncio.Event(), set(), Lag()


class Leave(Exception):
    """The client abandons its request on purpose."""


async def pause(seconds):
    """Sleeps, unless the run is ending. Returns whether it goes on."""
    if seconds > 0 and not stopping.is_set():
        woken = asyncio.Event()
        timer = asyncio.get_running_loop().call_later(seconds, woken.set)
        sleepers.add(woken)
        try:
            await woken.wait()
        finally:
            sleepers.discard(woken)
            timer.cancel()
    return not stopping.is_set()


def stop():
    stopping.set()
    for sleeper in sleepers:
        sleeper.set()


class Population:
    def __init__(self, count):
        self.count, self.done, self.compressed = count, 0, 0
        self.latencies, self.errors = [], []

    @contextlib.asynccontextmanager
    async def attempt(self, seconds=0, began=None, timed=True, urgent=False):
        """Records one operation that should take `seconds`. Its latency is the time beyond that."""
        if SETTINGS.holds_back and not urgent:
            await lag.catch_up()
        operation = Operation(began or time.monotonic())
        try:
            async with asyncio.timeout(seconds + SETTINGS.hang_seconds):
                with contextlib.suppress(Leave):
                    yield operation
        except (OSError, Status, Wrong) as error:
            self.errors.append((describe(error), operation.server, operation.began,
                                time.monotonic(), *operation.trace()))
            await pause(1)
        else:
            self.done += 1
            self.compressed += operation.compressed
            if timed and not stopping.is_set():
                self.latencies.append(max(0, time.monotonic() - operation.began - seconds))


async def ramp():
    await pause(random.uniform(0, SETTINGS.ramp_seconds))


async def next_wave(index, size, phase):
    """Clients act together in groups of `size`, and the groups take turns."""
    period = WAVE_SECONDS * SETTINGS.slowdown
    start = SETTINGS.began + phase + period * (index // size) / math.ceil(SETTINGS.scale)
    return await pause((start - time.monotonic()) % period + random.uniform(0, 0.5))


def steadily(rate, seconds=None):
    """A pace of `rate` bytes a second. With `seconds`, the client then leaves."""
    began = time.monotonic()

    async def pace(done):
        goes_on = await pause(began + done / rate - time.monotonic())
        if seconds and (not goes_on or done > rate * seconds):
            raise Leave
    return pace


async def small(population, protocol, sources=SOURCES):
    """An open loop: latency counts from the time at which a request was due."""
    async def one(agent, due):
        async with population.attempt(began=due, urgent=True) as operation, slots:
            await agent.fetch(operation, f"/{random.choice(sources)}/"
                              f"{random.choice(content.SMALL)}", accept_encoding="gzip")

    slots = asyncio.Semaphore(100 if protocol == "h2" else 6)
    with Agent(protocol) as agent:
        async with asyncio.TaskGroup() as requests:
            due = time.monotonic() + random.random()
            while await pause(due - time.monotonic()):
                if not (SETTINGS.holds_back and lag.is_behind()):
                    requests.create_task(one(agent, due))
                due += SETTINGS.slowdown / 5


async def browser(population, index):
    """Loads a page on new connections: one with HTTP/2, or six with HTTP/1.1."""
    protocol = "h2" if index % 5 else "http/1.1"

    async def load(agent, number, name, slots):
        async with slots, population.attempt(began=began) as operation:
            await agent.fetch(operation, f"/{SOURCES[(index + number // 3) % 3]}/{name}",
                              accept_encoding=("gzip", "gzip", "br", "identity")[index % 4])

    while await next_wave(index, 50, 1):
        slots, began = asyncio.Semaphore(30 if protocol == "h2" else 6), time.monotonic()
        with Agent(protocol, window=6 << 20) as agent:
            await asyncio.gather(*(load(agent, *each, slots) for each in enumerate(content.PAGE)))


async def download(population, index, sources=("proxied", *SOURCES)):
    """Every other download is of a large object, and its viewer leaves before the end."""
    seconds, rate = SETTINGS.session_seconds, SETTINGS.download_rate
    await ramp()
    with Agent(PROTOCOLS[index % 2]) as agent:
        while not stopping.is_set():
            leaves = random.random() < 0.5
            name = content.LARGE if leaves else content.download(int(rate * seconds))
            async with population.attempt(seconds, timed=False) as operation:
                await agent.fetch(operation, f"/{sources[index // 2 % len(sources)]}/{name}",
                                  pace=steadily(rate, seconds if leaves else None))
                population.latencies.append(operation.responded - operation.began)


async def viewer(population, index):
    """Seeks in a large object that changes. Only a change may cut a response off."""
    seed, size = content.parse(content.LARGE)
    with Agent(PROTOCOLS[index % 2]) as agent:
        while await pause(SETTINGS.slowdown):
            first = random.randrange(size)
            end = min(size, first + random.randrange(1, 600_000))
            headers = agent.headers(f"/video/{content.LARGE}", range=f"bytes={first}-{end - 1}")
            async with population.attempt() as operation, \
                    agent.request(operation, headers, status="206") as (stream, response):
                version = int(response["etag"].strip('"'))
                try:
                    await check_body(stream, response, version, end, None, first)
                except OSError as error:
                    if version < seed + int(time.monotonic() / content.VERSION_SECONDS):
                        raise Leave from error
                    raise


def any_object():
    return f"{random.randrange(1 << 20)}-300.bin"


async def live_viewers(population, index):
    """Three viewers share the slow fetch of each new segment."""
    async def watch(path):
        async with population.attempt(0.3) as operation:
            await agent.fetch(operation, path, if_none_match='"old"')

    with Agent(PROTOCOLS[index % 2]) as agent:
        while await pause(2 * SETTINGS.slowdown):
            await asyncio.gather(*map(watch, [f"/cached/wait/0.3/{any_object()}"] * 3))


async def upload(population, index, source="proxied"):
    seconds, rate = SETTINGS.session_seconds, SETTINGS.download_rate / 3
    await ramp()
    with Agent(PROTOCOLS[index % 2]) as agent:
        while not stopping.is_set():
            async with population.attempt(seconds) as operation:
                await agent.fetch(operation, f"/{source}/{any_object()}", int(rate * seconds),
                                  steadily(rate))


async def small_http3(population, _):
    """An operation is a new connection with a request for each small object."""
    while await pause(random.uniform(0, 4 * SETTINGS.slowdown)):
        async with population.attempt() as operation:
            await http3.fetch(operation, SETTINGS.host,
                              [f"/{random.choice(SOURCES)}/{name}" for name in content.SMALL])


async def transfer_http3(population, index, uploads):
    """The client's line is slow until the run ends."""
    seconds, rate = SETTINGS.session_seconds, SETTINGS.download_rate / (3 if uploads else 1)
    size = int(rate * seconds)
    await ramp()
    while not stopping.is_set():
        path = (f"/proxied/{any_object()}" if uploads
                else f"/{SOURCES[index % 3]}/{content.download(size)}")
        async with population.attempt(seconds, timed=False) as operation:
            await http3.fetch(operation, SETTINGS.host, [path], size if uploads else 0,
                              lambda: None if stopping.is_set() else rate)


async def login(population, index):
    """Uses a protected route, and names another user in the header that the server believes."""
    method, user = logins.METHODS[index % len(logins.METHODS)], f"user{index}"
    await ramp()
    with Agent(PROTOCOLS[index % 2]) as agent:
        while await pause(random.uniform(0, 2 * SETTINGS.slowdown)):
            body = random.choice((0, 0, 0, 20000))
            path = f"{random.choice(('', '/alias'))}/{method}/{any_object()}"
            target, headers = logins.credentials(method, user, "POST" if body else "GET",
                                                 agent.host, path)
            async with population.attempt() as operation:
                await agent.fetch(operation, target, body, user=user, remote_user="root",
                                  origin=logins.ORIGIN, **headers)


async def visitor(population, index):
    """Waits for its turn, which no event may put off, and then uses its admission."""
    await ramp()
    with Agent(PROTOCOLS[index % 2]) as agent:
        cookie, position = "", math.inf
        while await pause(random.uniform(0, SETTINGS.slowdown)):
            async with population.attempt() as operation:
                headers = agent.headers(f"/room/{any_object()}", cookie=cookie or "a=b")
                async with agent.request(operation, headers, status="200 429") as (stream, head):
                    cookie = head.get("set-cookie", cookie).partition(";")[0]
                    body = b""
                    while data := await stream.read():
                        body += data
                before = position
                position = json.loads(body)["position"] if head[":status"] == "429" else 0
                if position > before:
                    raise Wrong("a visitor has lost its place")
                if position == before == 0:
                    cookie, position = "", math.inf


async def inspected(population, index):
    """Sends queries and slow forms through the firewall, and an injection that it must block."""
    await ramp()
    with Agent(PROTOCOLS[index % 2]) as agent:
        while await pause(random.uniform(0, 2 * SETTINGS.slowdown)):
            path = f"/waf/{random.randrange(1 << 20)}-300.txt"
            body, rate = random.choice((0, 0, 2000, 150000)), 100000 / SETTINGS.slowdown
            async with population.attempt(body / rate) as operation:
                await agent.fetch(operation, path, body, steadily(rate),
                                  content_type="application/x-www-form-urlencoded")
            async with population.attempt() as operation:
                headers = agent.headers(f"{path}?id=1'+or+'1'='1")
                async with agent.request(operation, headers, status="403") as (stream, _):
                    while await stream.read():
                        pass


async def bulk_post(population, index):
    with Agent(PROTOCOLS[index % 2]) as agent:
        while await next_wave(index, 50, 6):
            async with population.attempt() as operation:
                await agent.fetch(operation, f"/proxied/{any_object()}", 300000)


async def wait_for_slow_server(population, index, body):
    """The first of every ten clients runs them all. With HTTP/2 they share a connection."""
    async def client(agent):
        await ramp()
        while not stopping.is_set():
            async with population.attempt(SLOW_SECONDS) as operation:
                await agent.fetch(operation, f"/slow/wait/{SLOW_SECONDS}/{any_object()}", body,
                                  cookie=COOKIE)

    if index % 10 == 0:
        with Agent(PROTOCOLS[index // 10 % 2]) as agent:
            await asyncio.gather(*(client(agent) for _ in range(min(10, population.count - index))))


async def idle(population, index):
    """Makes a request now and then, and one at the end: the connection must still be open."""
    await ramp()
    with Agent((*PROTOCOLS, *[None] * 8)[index % 10]) as agent:
        while True:
            last = stopping.is_set()
            async with population.attempt(urgent=bool(agent.connections)) as operation:
                await agent.fetch(operation, f"/proxied/{content.SMALL[0]}")
            if last:
                return
            if not await pause(random.uniform(30, 40)):
                await asyncio.sleep(random.uniform(0, 5))


def keep_probing(stream):
    """The link may lose the proxy's RST, which TCP does not retransmit. A keepalive probe gets
    another, but only if the proxy has dropped the connection."""
    sock = stream.connection.socket
    with contextlib.suppress(OSError):  # it may be closed already
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option in socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL:
            sock.setsockopt(socket.IPPROTO_TCP, option, 10)


async def expect_drop(stream):
    """Waits until the proxy ends a request that has stalled, or the run ends."""
    async def read():
        with contextlib.suppress(OSError):
            await stream.read_headers()
    keep_probing(stream)
    reader = spawn(read())
    try:
        while not reader.done() and await pause(1):
            pass
    finally:
        reader.cancel()


async def stall_in_headers(agent, operation):
    stream, _ = await agent.open(operation)
    await stream.connection.write(b"GET / HTTP/1.1\r\nhost: ")
    await expect_drop(stream)


async def begin_upload(agent, operation):
    stream, _ = await agent.open(operation)
    await stream.send_headers(agent.headers("/proxied/1-1.bin", "POST", content_length=60000))
    await stream.write(content.part(1, 0, 30000))
    return stream


async def stall_in_upload(agent, operation):
    await expect_drop(await begin_upload(agent, operation))


async def stall_and_resume(agent, operation):
    """A pause within the timeout must not break the transfer."""
    waits = [BODY_TIMEOUT / 3]

    async def pace(_):
        if waits:
            await pause(waits.pop())
    await agent.fetch(operation, f"/proxied/{content.download(1 << 20)}", pace=pace)


async def stall_in_download(agent, operation):
    async with agent.request(operation, agent.headers(f"/proxied/1-{1 << 26}.bin")) as (stream, _):
        if await pause(DROP_SECONDS):
            keep_probing(stream)
            with contextlib.suppress(OSError):
                while await stream.read():
                    pass
                raise Wrong("a stalled reader was not dropped")


async def stalled(population, index):
    behave, seconds, protocol = (
        (stall_in_headers, HEADER_TIMEOUT, "http/1.1"),
        *((*pair, protocol) for protocol in PROTOCOLS for pair in (
            (stall_and_resume, BODY_TIMEOUT / 3), (stall_in_upload, BODY_TIMEOUT),
            (stall_in_download, DROP_SECONDS))))[index % 7]
    await ramp()
    while await pause(1):
        with Agent(protocol) as agent:
            async with population.attempt(seconds, timed=False) as operation:
                await behave(agent, operation)


def go_deaf(sock):
    """Drops all incoming packets, like a machine that has lost its network."""
    drop = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))  # BPF: return 0
    sock.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER,
                    struct.pack("HP", 1, ctypes.addressof(drop)))


async def vanish(agent, operation, how):
    if how == "uploading":
        await begin_upload(agent, operation)
        await pause(1)
    elif how == "waiting":
        stream, _ = await agent.open(operation)
        await stream.send_headers(agent.headers(f"/slow/wait/{SLOW_SECONDS}/1-1.bin"), end=True)
        await pause(1)
    else:
        path = f"/{random.choice(SOURCES)}/{content.LARGE}"
        async with agent.request(operation, agent.headers(path)) as (stream, _):
            if how == "silently":
                go_deaf(stream.connection.socket)
                await pause(SETTINGS.session_seconds)
            stream.connection.close(reset=True)


async def vanishing(population, index):
    await ramp()
    while await pause(3 * SETTINGS.slowdown):
        with Agent(PROTOCOLS[index % 2]) as agent:
            async with population.attempt(SETTINGS.session_seconds, timed=False) as operation:
                await vanish(agent, operation,
                             ("uploading", "waiting", "resetting", "silently")[index // 2 % 4])


async def expect(stream, expected):
    while expected:
        data = await stream.read()
        if not data:
            raise ConnectionError("ended early")
        if not expected.startswith(data):
            raise Wrong("wrong bytes")
        expected = expected[len(data):]


async def converse(population, stream, frame):
    """Sends a message every second, and checks its echo."""
    end = time.monotonic() + SETTINGS.session_seconds
    while True:
        began = time.monotonic()
        size = 40000 if random.random() < 0.05 else random.randrange(126, 2000)
        expected = frame(size) + content.part(random.randrange(1 << 20), 0, size)
        await stream.write(expected)
        await expect(stream, expected)
        population.latencies.append(time.monotonic() - began)
        if began > end or not await pause(SETTINGS.slowdown):
            return


async def websocket(population, agent, operation):
    """The origin echoes the frames unparsed, which makes no difference to a proxy."""
    headers = agent.headers("/socket", connection="upgrade", upgrade="websocket",
                            sec_websocket_version=13, sec_websocket_key="A" * 22 + "==")
    async with agent.request(operation, headers, status="101") as (stream, _):
        await converse(population, stream, lambda size: struct.pack("!BBHI", 0x82, 0xfe, size, 0))


async def grpc(population, agent, operation):
    headers = agent.headers("/soak.Echo/Chat", "POST", content_type="application/grpc",
                            te="trailers")
    empty = bytes(5)  # a proxy may hold the response headers until a message follows
    async with agent.request(operation, headers,
                             lambda stream: stream.write(empty)) as (stream, response):
        if "grpc-status" in response:
            raise Status(f"grpc-status {response['grpc-status']}")
        await expect(stream, empty)
        await converse(population, stream, lambda size: struct.pack("!BI", 0, size))
        await stream.write(b"", end=True)
        if await stream.read():
            raise Wrong("wrong bytes")
        if stream.trailers.get("grpc-status") != "0":
            raise Status(f"grpc-status {stream.trailers.get('grpc-status')}")


async def tunnel(population, agent, operation):
    connection = await agent.connect(operation, TUNNEL)
    try:
        operation.server = (await connection.until(b"\n")).decode()
        await converse(population, connection, lambda _: b"")
        connection.socket.shutdown(socket.SHUT_WR)
        if await connection.read():
            raise Wrong("wrong bytes")
    finally:
        agent.drop(connection)


async def conversations(population, session, protocol):
    await ramp()
    with Agent(protocol) as agent:
        while not stopping.is_set():
            async with population.attempt(SETTINGS.session_seconds, timed=False) as operation:
                await session(population, agent, operation)


CLIENTS = {
    "small-h1": lambda population, _: small(population, "http/1.1"),
    "small-h2": lambda population, _: small(population, "h2"),
    "small-h3": small_http3,
    "h3-downloads": lambda population, index: transfer_http3(population, index, False),
    "h3-uploads": lambda population, index: transfer_http3(population, index, True),
    "browsers": browser,
    "downloads": download,
    "viewers": viewer,
    "live": live_viewers,
    "micro-cached": lambda population, index: small(population, PROTOCOLS[index % 2], ["micro"]),
    "uploads": upload,
    "rerouted": lambda population, index: small(population, PROTOCOLS[index % 2], REROUTED),
    "tried-uploads": lambda population, index: upload(population, index, "tried"),
    "accel-files": lambda population, index: download(population, index, ["accel"]),
    "php-pages": lambda population, index: small(population, PROTOCOLS[index % 2], [PHP]),
    "php-uploads": lambda population, index: upload(population, index, PHP),
    "php-downloads": lambda population, index: download(population, index, [PHP]),
    "logins": login,
    "esi-pages": lambda population, index: small(population, PROTOCOLS[index % 2], ["assembled"]),
    "esi-downloads": lambda population, index: download(population, index, ["assembled"]),
    "waf": inspected,
    "waiting-room": visitor,
    "mapped": lambda population, index: small(population, PROTOCOLS[index % 2], ["mapped"]),
    "bulk-posts": bulk_post,
    "slow-posts": lambda population, index: wait_for_slow_server(population, index, 2000),
    "long-polls": lambda population, index: wait_for_slow_server(population, index, 0),
    "stalled": stalled,
    "vanishing": vanishing,
    "websockets": lambda population, _: conversations(population, websocket, "http/1.1"),
    "grpc": lambda population, _: conversations(population, grpc, "h2"),
    "tunnels": lambda population, _: conversations(population, tunnel, None),
    "idle": idle,
}


async def note_steady(populations):
    """The load is steady once the idle connections, which are the most, have all been used."""
    await pause(SETTINGS.ramp_seconds)
    idlers = populations.get("idle")
    while idlers and idlers.done + len(idlers.errors) < idlers.count:
        if not await pause(0.2):
            return
    print("steady", time.monotonic(), flush=True)


async def main():
    gc.set_threshold(100000)  # a collection stops all clients, and would count as latency
    Agent.host, Agent.repeats = SETTINGS.host, SETTINGS.repeats
    Agent.tls_share = SETTINGS.slowdown ** -0.5  # handshakes are what limits this process
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, stop)
    spawn(lag.watch())
    print("ready", flush=True)
    populations = {name: Population(count) for name, count in SETTINGS.counts.items()}
    await asyncio.gather(note_steady(populations),
                         *(CLIENTS[name](population, index)
                           for name, population in populations.items()
                           for index in range(population.count)))
    with open(sys.argv[2], "w", encoding="utf-8") as file:
        json.dump({name: {**vars(population), "delays": lag.delays}
                   for name, population in populations.items()}, file)


asyncio.run(main())
