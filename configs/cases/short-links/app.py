"""A link shortener, and the counter of its clicks.

    app.py links ADDRESS DATABASE CONTROL-PLANE TOKEN-FILE [COUNT]
    app.py clicks ADDRESS BROKER

DATABASE is a libpq connection string for Weir's listener. Every shard needs the table in SCHEMA.
The process stops itself with SIGSTOP just before it first advances the shared counter to COUNT.
"""

import collections
import json
import re
import string
import sys
import threading
import zlib
from collections.abc import Iterator
from typing import Any

import psycopg2  # type: ignore[import]

from configs.cases.control import ControlPlane, Unavailable
from configs.cases.log import reader
from configs.cases.service import Request, Response, serve

SCHEMA = "CREATE TABLE links (code text PRIMARY KEY, url text NOT NULL)"
DIGITS, CODE_LENGTH = string.digits + string.ascii_letters, 7
CODE = re.compile(f"[{DIGITS}]{{{CODE_LENGTH}}}")
URL = re.compile(rb"https?://[!-~]{1,2000}")  # it becomes a header, so no control characters
# Coprime to 62, so the multiplication maps different ids to different codes.
SCATTER = 2_176_477_521_739
COUNTER, RANGE = "short-links/next-id", 100
BUCKETS = 16


def encode(number: int) -> str:
    return "".join(DIGITS[number * SCATTER // len(DIGITS) ** place % len(DIGITS)]
                   for place in range(CODE_LENGTH))


class Ids:
    """Issues ids from a range that this process has to itself. A range is never given back."""

    def __init__(self, control_plane: ControlPlane) -> None:
        self.call = control_plane.call
        self.range: Iterator[int] = iter(())
        self.lock = threading.Lock()

    def lease_range(self) -> range:
        """Task: return the next RANGE ids, which no other process may ever get.

        The key COUNTER has the first free id as decimal text. It is missing at first, which means
        0. The second argument of self.call() is the error for which it returns None:

            self.call("key.get", "not-found", key=KEY)    gives {"value": TEXT, "revision": N}
            self.call("key.put", "changed", key=KEY, value=TEXT)

        With revision=N, a put fails with `changed` unless the key still has that revision. A
        missing key has revision 0.
        """
        while True:
            key = self.call("key.get", "not-found", key=COUNTER) or {"value": 0, "revision": 0}
            ids = range(int(key["value"]), int(key["value"]) + RANGE)
            if self.call("key.put", "changed", key=COUNTER, value=str(ids.stop),
                         revision=key["revision"]):
                return ids

    def take(self) -> int:
        with self.lock:
            while (number := next(self.range, None)) is None:
                self.range = iter(self.lease_range())
            return number


class Bucket:
    """One session through Weir, which selects the shard from the bucket's number."""

    def __init__(self, database: str, number: int) -> None:
        self.conninfo = f"{database} options='-c links.bucket={number}'"
        self.session: Any = None
        self.lock = threading.Lock()

    def execute(self, query: str, *values: str) -> Any:
        """Returns the result's first row, or None. Raises Unavailable if the shard is down."""
        with self.lock:
            try:
                if not self.session or self.session.closed:
                    self.session = psycopg2.connect(self.conninfo)
                    self.session.autocommit = True
                with self.session.cursor() as cursor:
                    cursor.execute(query, values)
                    return cursor.fetchone()
            except psycopg2.IntegrityError as error:  # a bug, which a retry would hide
                raise ValueError("this code was issued twice") from error
            except psycopg2.Error as error:
                raise Unavailable(f"database: {error}") from error


class Links:
    def __init__(self, database: str, control_plane: ControlPlane) -> None:
        self.buckets = [Bucket(database, number) for number in range(BUCKETS)]
        self.ids = Ids(control_plane)

    def bucket(self, code: str) -> Bucket:
        return self.buckets[zlib.crc32(code.encode()) % BUCKETS]

    def insert(self, url: str) -> str:
        """Task: store the URL under a new code, in that code's bucket, and return the code.

        encode(self.ids.take()) is a new code. This must succeed while any shard is up, and raise
        Unavailable otherwise. Bucket.execute() needs a result, so end an INSERT with RETURNING 1.
        """
        # Any id will do, so skip those whose shard is down.
        failed: set[Bucket] = set()
        while len(failed) < BUCKETS:
            code = encode(self.ids.take())
            if (bucket := self.bucket(code)) in failed:
                continue
            try:
                bucket.execute("INSERT INTO links VALUES (%s, %s) RETURNING 1", code, url)
                return code
            except Unavailable as error:
                print(error, file=sys.stderr)
                failed.add(bucket)
        raise Unavailable("no shard accepts a link")

    def create(self, url: bytes) -> Response:
        if not URL.fullmatch(url):
            raise ValueError("the body must be an http or https URL of up to 2000 ASCII characters")
        code = self.insert(url.decode())
        # Weir invalidates the URL in Location, so a cached 404 does not hide the new link.
        return Response(201, {"code": code}, {"Location": f"/{code}"})

    def follow(self, code: str) -> Response:
        """Task: return a 302 to the code's URL, or 404 if there is no such link.

        By Cache-Control, Weir's shared cache keeps a redirect for a day. A browser must ask again
        for each click, or that click is not counted. handle() turns Unavailable into a 500.
        """
        row = self.bucket(code).execute("SELECT url FROM links WHERE code = %s", code)
        if not row:
            return Response(404)
        return Response(302, b"", {"Location": row[0],
                                   "Cache-Control": "public, max-age=0, s-maxage=86400"})

    def handle(self, request: Request) -> Response:
        try:
            match request.method, request.path:
                case "POST", ["links"]:
                    return self.create(request.body)
                case "GET", [code] if CODE.fullmatch(code):
                    return self.follow(code)
        except Unavailable as error:
            print(error, file=sys.stderr)
            # Not 404, which would be cached. Nor 503, which counts for this application's circuit
            # breaker, although it still serves the other shard.
            return Response(500, {"error": "try again later"})
        return Response(404)


class Clicks:
    """Counts the redirects in the access log's topic. A restart counts them again."""

    def __init__(self, broker: str) -> None:
        self.counts: collections.Counter[str] = collections.Counter()
        threading.Thread(target=self.count, args=[reader(broker, ["access"])], daemon=True).start()

    def count(self, consumer: Any) -> None:
        while True:
            record = consumer.poll()
            line = {} if record.error() else json.loads(record.value())
            if (line.get("route"), line.get("method"), line.get("status")) == (
                    "redirect", "GET", 302):
                self.counts[line["path"][1:].partition("?")[0]] += 1

    def handle(self, request: Request) -> Response:
        match request.path:
            case ["clicks", code]:
                return Response(200, self.counts[code])
        return Response(404)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["links", address, database, api, token_file, *pause]:
            serve(address, Links(database, ControlPlane(api, token_file, *pause)).handle)
        case ["clicks", address, broker]:
            serve(address, Clicks(broker).handle)
        case _:
            sys.exit(__doc__)
