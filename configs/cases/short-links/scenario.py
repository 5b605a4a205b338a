"""Leased id ranges, two PostgreSQL shards and cached redirects. A shard and an app crash."""
# mypy: allow-untyped-calls

import collections
import itertools
import random
import re
import runpy
import signal
from concurrent.futures import ThreadPoolExecutor

from bench.cases.stage import ControlPlane, Program, Reply, Stage, percentile
from postgres import Servers, conninfo  # type: ignore[import]

WEB, DATABASE, BROKER, API, PEERS, COUNTER = 8080, 5432, 9092, 9600, 9601, 9003
APPS, SHARDS = (9001, 9002), {"shard-a": 5441, "shard-b": 5442}
RIVALS = 9004, 9005  # two more applications, which Weir does not know
TRIAL_QUOTA = 20  # the rate of `creation` in weir.yaml


def is_hit(reply: Reply) -> bool:
    return "hit" in reply.headers.get("cache-status", "")


class Shortener:
    def __init__(self, stage: Stage, servers: Servers) -> None:
        self.stage, self.app = stage, runpy.run_path(str(stage.case / "app.py"))
        self.shards = [servers.primary(name, stage.port(port), fsync=stage.pick("off", "on"))
                       for name, port in SHARDS.items()]
        for shard in self.shards:
            shard.sql(self.app["SCHEMA"])
        self.keys = {name: stage.weirctl("api-key", "create", str(stage.path("api-keys")), name)
                     for name in ("publisher", "trial")}
        self.weir = stage.weir()
        self.control = ControlPlane(stage, self.weir, API, PEERS)
        self.apps = [self.start_app(port) for port in APPS]
        self.serial = itertools.count()
        self.created: list[tuple[str, str]] = []  # the code and URL of every 201
        self.clicked: list[str] = []  # the code of every 302
        self.cached: dict[str, str] = {}

    def start_app(self, port: int, *pause: int) -> Program:
        stage = self.stage
        return stage.app("links", stage.address(port), conninfo(stage.port(DATABASE)),
                         self.control.address, self.control.token_file, *pause)

    def create(self, customer: str = "publisher", port: int = WEB) -> int:
        url = f"https://example.com/articles/{next(self.serial):06}/{'a-long-title-' * 5}"
        reply = self.stage.request(port, "POST", "/links", url,
                                   {"X-API-Key": self.keys.get(customer, "forged")})
        if reply.status == 201:
            self.created.append((reply.json()["code"], url))
        return reply.status

    def create_many(self, count: int, customer: str = "publisher") -> collections.Counter[int]:
        return collections.Counter(self.stage.load(self.create, [customer] * count))

    def click(self, code: str) -> Reply:
        reply = self.stage.request(WEB, "GET", f"/{code}?utm_id={next(self.serial)}")
        if reply.status == 302:
            self.clicked.append(code)
        return reply

    def resolve(self, links: dict[str, str]) -> int:
        """Clicks each link, and returns how many lead to their URL."""
        return sum(reply.headers.get("location") == url for reply, url
                   in zip(self.stage.load(self.click, links), links.values()))

    def stored(self) -> list[set[str]]:
        return [set(shard.sql("SELECT code FROM links").split()) for shard in self.shards]

    def apps_cpu_us(self) -> float:
        return sum(app.cpu_us() for app in self.apps)

    def probe(self) -> None:
        stage = self.stage
        codes = [self.app["encode"](number) for number in range(10)]
        stage.step(f"Unknown codes: the first {len(codes)} codes, before they are issued")
        replies = [self.click(code) for code in codes * 10]
        misses = sum(not is_hit(reply) for reply in replies)
        stage.check("the cache repeats a 404",
                    misses == len(codes) and all(reply.status == 404 for reply in replies),
                    f"{misses} of {len(replies)} requests reached an application",
                    "Negative caching. An unknown code gets 404, which Weir stores.")
        status = self.create()
        code, url = self.created[0] if self.created else (codes[0], "")
        reply = self.click(code)
        stage.check("creating a link removes its cached 404",
                    code in codes and (reply.status, reply.headers.get("location")) == (302, url),
                    f"status {status}, then {reply.status} for /{code}",
                    "IDs and redirects. The first range begins at 0, and a stored link gets a 302 "
                    "with a Location.")
        control = reply.headers.get("cache-control", "")
        stage.check("Weir may keep the redirect, and a browser may not",
                    {"max-age=0", "s-maxage=86400"} <= set(re.split(r"[, ]+", control)),
                    f"Cache-Control: {control}",
                    "Freshness. s-maxage applies to shared caches, and max-age to browsers.")

    def race(self) -> None:
        stage = self.stage
        stage.step("A race: an application pauses before it takes a range, and another takes one")
        slow, fast = self.start_app(RIVALS[0], 2 * self.app["RANGE"]), self.start_app(RIVALS[1])
        with ThreadPoolExecutor(1) as pool:
            late = pool.submit(self.create, port=RIVALS[0])
            try:
                stage.wait_until(lambda: slow.is_paused() or late.done(), "the pause")
                first = self.create(port=RIVALS[1])
            finally:
                slow.process.signal(signal.SIGCONT)
        counter = self.control.ctl("kv", "get", self.app["COUNTER"])
        stage.check("each gets a range of its own",
                    (first, late.result(), counter) == (201, 201, str(3 * self.app["RANGE"])),
                    f"statuses {first} and {late.result()}, {counter} ids taken by 3 applications",
                    "Compare-and-swap. The counter can change between the read and the write. "
                    "Write only if it has not, and otherwise start again.")
        slow.kill()
        fast.kill()

    def fill(self) -> None:
        stage, count = self.stage, self.stage.pick(150, 10000)
        stage.step(f"Creation: {count} links through two applications")
        cpu_us = self.apps_cpu_us()
        statuses = self.create_many(count)
        cpu_us = self.apps_cpu_us() - cpu_us
        one, other = self.stored()
        stage.check("each link is on one shard", statuses == {201: count} and bool(one and other)
                    and sorted([*one, *other]) == sorted(code for code, _ in self.created),
                    f"shard-a {len(one)}, shard-b {len(other)}",
                    "Sharding. Store each link once, in the bucket of its code.")
        stage.figure("application CPU per link", f"{cpu_us / count:.0f} us")
        size = sum(int(shard.sql("SELECT pg_total_relation_size('links')"))
                   for shard in self.shards)
        stage.figure("table and index per link", f"{size / len(self.created):.0f} bytes")
        trial = self.create_many(2 * TRIAL_QUOTA, "trial")
        paying, forged = self.create(), self.create("nobody")
        # A token returns every three minutes, which a slow run may see.
        stage.check("each API key has its own limit", set(trial) == {201, 429}
                    and trial[201] - TRIAL_QUOTA in (0, 1) and (paying, forged) == (201, 401),
                    f"trial {trial[201]} of {trial.total()}, publisher {paying}, forged {forged}",
                    "Rate limits. Weir counts for each authenticated user.")

    def browse(self) -> None:
        stage, self.cached = self.stage, dict(self.created[1:len(self.created) // 2])
        codes = random.Random(1).choices(list(self.cached), k=stage.pick(300, 30000),
                                         weights=[1 / (1 + n) for n in range(len(self.cached))])
        stage.step(f"Redirects: {len(self.cached)} links once, then {len(codes)} Zipf clicks")
        cpu_us = self.apps_cpu_us()
        resolved = self.resolve(self.cached)
        stage.figure("application CPU per miss",
                     f"{(self.apps_cpu_us() - cpu_us) / len(self.cached):.0f} us")
        cpu_us = self.weir.cpu_us()
        replies = stage.load(self.click, codes)
        cpu_us = self.weir.cpu_us() - cpu_us
        hits = sum(is_hit(reply) and reply.headers.get("location") == self.cached[code]
                   for code, reply in zip(codes, replies))
        stage.check("the cache serves every repeated click",
                    (resolved, hits) == (len(self.cached), len(codes)), f"{hits} correct hits",
                    "Cacheability. Cache-Control must let a shared cache store the redirect.")
        stage.figure("Weir's CPU per hit", f"{cpu_us / len(codes):.0f} us")
        stage.figure("p99", f"{percentile((reply.ms for reply in replies), 99):.1f} ms")

    def crash(self) -> None:
        stage, count = self.stage, self.stage.pick(60, 2000)
        stage.step(f"Failure: shard-b and app2 crash in the middle of {count} creations")
        alive, lost = self.stored()
        cold = dict(self.created[1 + len(self.cached):])

        def client(index: int) -> int:
            if index == count // 2:
                self.apps[1].kill()
                self.shards[1].stop()
            return self.create()

        failed = sum(status != 201 for status in stage.load(client, range(count)))
        later = self.create_many(count)[201]
        stage.check("creation continues on the other shard", later == count,
                    f"{failed} failed during the crash, {count - later} of {count} after it",
                    "Partial failure. A code's shard is fixed, but a new link can take another "
                    "code.")
        served = self.resolve(self.cached)
        stage.check("cached links still redirect", served == len(self.cached),
                    f"{served} of {len(self.cached)}, {len(lost & set(self.cached))} on shard-b",
                    "Freshness. A stored redirect needs no shard.")
        statuses = {code: reply.status for code, reply in zip(cold, stage.load(self.click, cold))}
        stage.check("only uncached links of shard-b fail, and not with 404",
                    statuses == {code: 302 if code in alive else 500 for code in cold},
                    ", ".join(f"{number} got {status}" for status, number
                              in sorted(collections.Counter(statuses.values()).items())),
                    "Errors against absence. Weir stores a 404, so a shard that is down must not "
                    "cause one.")

    def recover(self) -> None:
        stage = self.stage
        stage.step("Recovery: both start again")
        self.shards[1].start()
        self.apps[1].start()
        # Directly, because Weir avoids app2 for a while.
        statuses = {self.create(port=port) for port in APPS * 10}
        links = dict(self.created)
        resolves = stage.eventually(lambda: self.resolve(links) == len(links), 60)
        one, other = self.stored()
        stage.check("no code is issued twice, and no link is lost",
                    statuses == {201} and len(links) == len(self.created)
                    and resolves and set(links) <= one | other,
                    f"{len(links)} links from "
                    f"{self.control.ctl('kv', 'get', self.app['COUNTER'])} ids",
                    "Unique IDs. A restarted application must take a new range.")

    def count_clicks(self) -> None:
        stage, sent = self.stage, collections.Counter(self.clicked)
        stage.step("Clicks: a counter reads the access log's topic from its start")
        last = self.created[-1][0]
        counter = stage.app("clicks", stage.address(COUNTER), stage.address(BROKER))

        def counted(code: str) -> int:
            return int(stage.request(WEB, "GET", f"/clicks/{code}", None,
                                     {"X-API-Key": self.keys["publisher"]}).json())

        sent[last] += self.click(last).status == 302  # the last line of the topic
        stage.wait_until(lambda: counted(last) >= sent[last], "the counter")
        cpu_us = counter.cpu_us()
        counts = dict(zip(sent, stage.load(counted, sent)))
        stage.check("every link's count is exact", counts == sent,
                    f"{sum(counts.values())} of {sent.total()} clicks",
                    "The access log. It has one line for each redirect, cached or not.")
        stage.figure("counter CPU per click", f"{cpu_us / sent.total():.0f} us")
        topic = self.weir.ctl("topic", "show", "access")["partitions"][0]
        stage.figure("log per request", f"{topic['bytes'] / topic['next_offset']:.0f} bytes")


def run(stage: Stage) -> None:
    namespace = stage.isolate("pg_createcluster")
    shortener = Shortener(stage, stage.cleanup.enter_context(Servers(namespace)))
    shortener.probe()
    shortener.race()
    shortener.fill()
    shortener.browse()
    shortener.crash()
    shortener.recover()
    shortener.count_clicks()
