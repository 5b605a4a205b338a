"""Fan-out on write, on read, and both, with one very popular author. The fan-out is killed."""

import collections
import contextlib
import heapq
import json
import random
import sqlite3
from typing import Any

from bench.cases.stage import Stage, percentile

FRONT, INTAKE, FEEDS, BROKER = 8080, 9001, 9002, 9092
STAR = 0
PAGE = 20


class Network:
    """Everybody follows the star. The active users also post, and follow each other."""

    def __init__(self, stage: Stage) -> None:
        self.users = range(1, 1 + stage.pick(2000, 200_000))
        self.active = self.users[:stage.pick(30, 1000)]
        self.fans = stage.pick(10, 100)
        choice = random.Random(1)
        self.followers = {STAR: list(self.users)} | {
            author: choice.sample(self.active, self.fans) for author in self.active}
        self.following = collections.defaultdict(list)
        for author, users in self.followers.items():
            for user in users:
                self.following[user].append(author)


class Site:
    """The application with one strategy, on a topic and a database of its own."""

    def __init__(self, stage: Stage, network: Network, name: str, limit: float) -> None:
        self.stage, self.network, self.database = stage, network, stage.path(name)
        self.posts: dict[int, list[int]] = collections.defaultdict(list)  # IDs by author
        self.records: list[int] = []
        self.intake = stage.app("intake", stage.address(BROKER), name, stage.address(INTAKE))
        self.feeds = stage.app("feeds", stage.address(BROKER), name, stage.address(FEEDS),
                               self.database, limit)
        stage.load(lambda follow: self.send("/follows", follow), [
            {"author": author, "users": users[start:start + 10000]}
            for author, users in network.followers.items()
            for start in range(0, len(users), 10000)])
        self.catch_up()

    def sql(self, query: str, *values: object) -> Any:
        with contextlib.closing(sqlite3.connect(self.database, timeout=60)) as db:
            return db.execute(query, values).fetchone()[0]

    def send(self, path: str, event: object) -> int:
        record: int = self.stage.request(FRONT, "POST", path, json.dumps(event)).json()["id"]
        self.records.append(record)
        return record

    def post(self, author: int) -> int:
        post = self.send("/posts", {"author": author, "text": f"{author} says hello. " * 8})
        self.posts[author].append(post)
        return post

    def backlog(self) -> int:
        return max(self.records) + 1 - int(self.sql("SELECT * FROM position"))

    def catch_up(self) -> None:
        self.stage.wait_until(lambda: not self.backlog(), "the fan-out")

    def inbox_rows(self) -> int:
        return int(self.sql("SELECT count(*) FROM inbox"))

    def publish(self, authors: list[int]) -> tuple[float, float]:
        """Returns the inbox rows and the feed service's CPU milliseconds per post."""
        rows, cpu_us = self.inbox_rows(), self.feeds.cpu_us()
        self.stage.load(self.post, authors)
        self.catch_up()
        return ((self.inbox_rows() - rows) / len(authors),
                (self.feeds.cpu_us() - cpu_us) / 1000 / len(authors))

    def delay_after_star(self) -> float:
        """Returns the milliseconds that an ordinary post takes just after one of the star."""
        self.post(STAR)
        post = self.post(self.network.active[0])
        self.catch_up()
        return float(self.sql("SELECT delay_ms FROM posts WHERE id = ?", post))

    def read(self, users: list[int], claim: str) -> tuple[float, float]:
        """Checks each feed against the posts that were sent. Returns the lists and the feed
        service's CPU milliseconds per read."""
        cpu_us = self.feeds.cpu_us()
        feeds = [reply.json() for reply in self.stage.load(
            lambda user: self.stage.request(FRONT, "GET", f"/feeds/{user}"), users)]
        cpu_ms = (self.feeds.cpu_us() - cpu_us) / 1000
        wrong = []
        for user, feed in zip(users, feeds):
            found, due = [post for post, _, _ in feed["posts"]], heapq.nlargest(PAGE, (
                post for author in self.network.following[user] for post in self.posts[author]))
            if found != due:
                wrong.append(f"; user {user} got {found} instead of {due}")
        self.stage.check(claim, not wrong,
                         f"{len(users) - len(wrong)} of {len(users)}{''.join(wrong[:1])}",
                         "Merging. A feed has the newest posts of the inbox and of all pulled "
                         "authors together, so each list must have its own newest.")
        return sum(feed["lists"] for feed in feeds) / len(users), cpu_ms / len(users)

    def measure(self, expected: tuple[int, int, int]) -> None:
        stage, active = self.stage, list(self.network.active)
        rows, post_ms = self.publish(active * 3)
        star_rows, star_ms = self.publish([STAR] * 3)
        delay_ms = percentile((self.delay_after_star() for _ in range(3)), 50)
        lists, read_ms = self.read(active * stage.pick(1, 3), "feeds have the newest posts")
        stage.check("the work is as predicted", (rows, star_rows, lists) == expected,
                    f"{rows:.0f} inbox rows per post, {star_rows:.0f} per star post, "
                    f"{lists:.0f} lists per read",
                    "Push against pull. This strategy needs {}, {} and {}. Push only up to the "
                    "limit, and fetch lists only of pulled authors.".format(*expected))
        stage.figure("CPU", f"{post_ms:.2f} ms per post, {star_ms:.1f} ms per star post, "
                     f"{read_ms:.2f} ms per read")
        stage.figure("delay of the post after the star's", f"{delay_ms:.0f} ms")

    def crash(self) -> None:
        stage, network, rows = self.stage, self.network, self.inbox_rows()
        stage.step("Failure: kill -9 of the fan-out on write, just after 3 posts of the star")
        stage.load(self.post, [STAR] * 3)
        self.feeds.kill()
        stage.figure("star posts not fanned out", str(self.backlog()))
        authors = network.active[:stage.pick(10, 100)]
        stage.load(self.post, authors)
        stage.check("authors can still post", self.backlog() >= len(authors),
                    f"{self.backlog()} posts wait in the log",
                    "Decoupling. The intake needs only the log.")
        self.feeds.start()
        self.catch_up()
        added, due = self.inbox_rows() - rows, 3 * len(network.users) + len(authors) * network.fans
        stage.check("after a restart, each follower gets each post once", added == due,
                    f"{added} inbox rows of {due}",
                    "Atomicity. The inbox rows must commit together with the offset, so the "
                    "fan-out must not commit by itself.")
        self.read([*network.active, *network.users[-len(network.active):]], "feeds are complete")


def run(stage: Stage) -> None:
    network, weir = Network(stage), stage.weir()
    users, fans = len(network.users), network.fans
    print(f"The star has {users} followers. {len(network.active)} other authors have {fans} each.")
    for name, title, limit, expected in (
            ("pull", "Fan-out on read", 0, (0, 0, 1 + fans + 1)),
            ("hybrid", "Hybrid: only the star is pulled", 1000, (fans, 0, 2)),
            ("push", "Fan-out on write", float("inf"), (fans, users, 1))):
        stage.step(title)
        weir.ctl("topic", "create", name, "--retention", "forever")
        site = Site(stage, network, name, limit)
        site.measure(expected)
        if name == "push":
            site.crash()
        site.intake.kill()
        site.feeds.kill()
