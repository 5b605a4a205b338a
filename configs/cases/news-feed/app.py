"""A news feed with fan-out on write, on read, or both.

    app.py intake BROKER TOPIC ADDRESS                  appends posts and follows to the log
    app.py feeds BROKER TOPIC ADDRESS DATABASE LIMIT    applies them, and serves the feeds

A post is pushed into the inbox of each follower if its author has at most LIMIT followers.
Otherwise readers pull it. So LIMIT `inf` is fan-out on write, and 0 is fan-out on read.
The topic has one partition, and a post's ID is its offset.
"""

import heapq
import json
import queue
import sqlite3
import sys
import threading
import time
from typing import Any

from configs.cases import log
from configs.cases.service import Request, Response, serve

PAGE = 20
ID_END = 1 << 63
# A row of `follows` says that `user` follows `author`. A post is `pushed` (1) or not (0), and an
# author is `pulled` (1) from the first post that was not pushed.
# The log is the durable copy. A power failure may undo the last transactions, with their offset.
SCHEMA = """
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    CREATE TABLE IF NOT EXISTS position AS SELECT 0 AS next_offset;
    CREATE TABLE IF NOT EXISTS posts (id INTEGER PRIMARY KEY, author, text, pushed, delay_ms);
    CREATE INDEX IF NOT EXISTS by_author ON posts (author, pushed, id);
    CREATE TABLE IF NOT EXISTS follows (author, user, PRIMARY KEY (author, user)) WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS by_user ON follows (user);
    CREATE TABLE IF NOT EXISTS authors (id INTEGER PRIMARY KEY, followers, pulled);
    CREATE TABLE IF NOT EXISTS inbox (user, post, PRIMARY KEY (user, post)) WITHOUT ROWID;
"""


def are_ids(*values: object) -> bool:
    return all(isinstance(value, int) and 0 <= value < ID_END for value in values)


class Intake:
    def __init__(self, broker: str, topic: str) -> None:
        self.topic, self.producer = topic, log.producer(broker, {"message.timeout.ms": 30000})

    def append(self, event: dict[str, object]) -> Response:
        """Responds when the record is on disk."""
        reports: queue.SimpleQueue[tuple[Any, Any]] = queue.SimpleQueue()
        self.producer.produce(self.topic, json.dumps(event),
                              on_delivery=lambda *report: reports.put(report))
        error, record = reports.get()
        if error:
            return Response(503, {"error": error.str()})
        return Response(201, {"id": record.offset()})

    def on_request(self, request: Request) -> Response:
        match request.path, json.loads(request.body):
            case ["posts"], {"author": author, "text": str(text)} \
                    if are_ids(author) and len(text.encode()) <= 1000:
                return self.append({"author": author, "text": text})
            case ["follows"], {"author": author, "users": list(users)} \
                    if are_ids(author, *users) and len(users) <= 10000:
                return self.append({"author": author, "users": users})
        raise ValueError("a post has an author and a text of up to 1000 bytes; "
                         "a follow has an author and up to 10000 users")

    def run(self) -> None:
        while True:
            self.producer.poll(1)  # calls on_delivery


class Writer:
    def __init__(self, database: str, limit: float) -> None:
        self.db, self.limit = sqlite3.connect(database, timeout=60), limit
        self.db.executescript(SCHEMA)

    def follow(self, author: int, users: list[int]) -> None:
        added = self.db.executemany("INSERT OR IGNORE INTO follows VALUES (?, ?)",
                                    ((author, user) for user in users)).rowcount
        self.db.execute("UPDATE authors SET followers = followers + ? WHERE id = ?",
                        (added, author))
        # New followers missed the earlier pushes.
        for post, in self.db.execute("SELECT id FROM posts WHERE author = ? AND pushed = 1 "
                                     "ORDER BY id DESC LIMIT ?", (author, PAGE)).fetchall():
            self.db.executemany("INSERT OR IGNORE INTO inbox VALUES (?, ?)",
                                ((user, post) for user in users))

    def fan_out(self, post: int, author: int) -> bool:
        """Task: push a new post if its author has at most self.limit followers.

        A push adds one row to `inbox` for each follower. Otherwise, mark the author as `pulled`.
        Return whether the post was pushed. The author has a row in `authors`. The caller stores
        the post, and commits the transaction of self.db.
        """
        followers, = self.db.execute("SELECT followers FROM authors WHERE id = ?",
                                     (author,)).fetchone()
        if followers > self.limit:
            self.db.execute("UPDATE authors SET pulled = 1 WHERE id = ?", (author,))
            return False
        self.db.execute("INSERT INTO inbox SELECT user, ? FROM follows WHERE author = ?",
                        (post, author))
        return True

    def post(self, post: int, author: int, text: str, posted_ms: int) -> None:
        pushed = self.fan_out(post, author)
        self.db.execute("INSERT INTO posts VALUES (?, ?, ?, ?, ?)",
                        (post, author, text, pushed, 1000 * time.time() - posted_ms))

    def run(self, broker: str, topic: str) -> None:
        """The offset commits with the rows, so a crash neither loses nor repeats a fan-out."""
        reader = log.reader(broker, [topic], *self.db.execute("SELECT * FROM position").fetchone())
        while True:
            record = reader.poll(1)
            if record is None or record.error():
                continue
            event = json.loads(record.value())
            with self.db:
                self.db.execute("INSERT OR IGNORE INTO authors VALUES (?, 0, 0)",
                                (event["author"],))
                if "users" in event:
                    self.follow(event["author"], event["users"])
                else:
                    self.post(record.offset(), event["author"], event["text"],
                              record.timestamp()[1])
                self.db.execute("UPDATE position SET next_offset = ?", (record.offset() + 1,))


class Reader:
    def __init__(self, database: str) -> None:
        self.db = sqlite3.connect(database, timeout=60, check_same_thread=False)
        self.lock = threading.Lock()

    def fetch_lists(self, user: int) -> list[list[int]]:
        """Task: return the lists of post IDs from which merge() makes the user's feed.

        One list is the inbox, even if it is empty. Each pulled author whom the user follows adds a
        list of the posts that were not pushed. No list needs more than PAGE posts. In a sharded
        store, each list would be a request to another server.
        """
        lists = [self.db.execute("SELECT post FROM inbox WHERE user = ? "
                                 "ORDER BY post DESC LIMIT ?", (user, PAGE)).fetchall()]
        for author, in self.db.execute("SELECT author FROM follows JOIN authors ON id = author "
                                       "WHERE user = ? AND pulled", (user,)).fetchall():
            lists.append(self.db.execute("SELECT id FROM posts WHERE author = ? AND pushed = 0 "
                                         "ORDER BY id DESC LIMIT ?", (author, PAGE)).fetchall())
        return [[post for post, in rows] for rows in lists]

    def merge(self, lists: list[list[int]]) -> list[int]:
        """Task: return the IDs of the PAGE newest posts. A newer post has a higher ID."""
        return heapq.nlargest(PAGE, (post for posts in lists for post in posts))

    def feed(self, user: int) -> dict[str, object]:
        lists = self.fetch_lists(user)
        newest = self.merge(lists)
        posts = self.db.execute("SELECT id, author, text FROM posts WHERE id IN (SELECT value "
                                "FROM json_each(?)) ORDER BY id DESC", (json.dumps(newest),))
        return {"posts": posts.fetchall(), "lists": len(lists)}

    def on_request(self, request: Request) -> Response:
        match request.path:
            case ["feeds", user] if are_ids(int(user)):
                with self.lock:
                    return Response(200, self.feed(int(user)))
        return Response(404)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["intake", broker, topic, address]:
            intake = Intake(broker, topic)
            threading.Thread(target=serve, args=(address, intake.on_request), daemon=True).start()
            intake.run()
        case ["feeds", broker, topic, address, database, limit]:
            writer = Writer(database, float(limit))
            threading.Thread(target=serve, args=(address, Reader(database).on_request),
                             daemon=True).start()
            writer.run(broker, topic)
        case _:
            sys.exit(__doc__)
