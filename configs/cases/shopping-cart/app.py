"""One replica of an eventually consistent store for shopping carts. It keeps its data in memory.

    app.py ADDRESS PEER-ADDRESS...

    GET /BUCKET/CART                  returns the items
    POST /BUCKET/CART {"add": ITEM}   or {"remove": ITEM}; an item is one line with its own ID

Every replica holds every cart. The replica that gets a request coordinates it.
"""

import collections
import http.client
import json
import sys
import threading
import time
import uuid
from collections.abc import Iterable
from contextlib import closing
from dataclasses import dataclass
from typing import Any, TypedDict

from configs.cases.service import Request, Response, serve

PEER_SECONDS = 10
HINT_SECONDS = 0.1


@dataclass(frozen=True)
class Bucket:
    reads: int  # R: the replicas that must respond to a read
    writes: int  # W: those that must store a write
    keeps_siblings: bool


BUCKETS = {"available": Bucket(1, 1, True), "newest": Bucket(1, 1, False),
           "strict": Bucket(2, 2, True)}


class Version(TypedDict):
    clock: dict[str, int]  # the writes that it includes, by coordinator
    time: float
    added: list[str]
    removed: list[str]  # tombstones: without them a merge would bring an item back


class NoQuorum(Exception):
    pass


def bucket_of(key: str) -> Bucket:
    return BUCKETS[key.partition("/")[0]]


def drop_superseded(versions: list[Version]) -> list[Version]:
    """Task: return the siblings, which are the versions that no other version includes.

    A version includes another if its clock is at least as high in every entry. A missing entry is
    0. Keep one of several versions with equal clocks, and keep the order of the list.
    """
    def includes(one: Version, other: Version) -> bool:
        return all(one["clock"].get(node, 0) >= count for node, count in other["clock"].items())

    kept: list[Version] = []
    for version in versions:
        if not any(includes(other, version) for other in kept):
            kept = [other for other in kept if not includes(version, other)] + [version]
    return kept


def reconcile(key: str, versions: Iterable[Version]) -> list[Version]:
    """Returns the versions that the key's bucket keeps, in the same order on every replica."""
    ordered = sorted(versions, key=lambda version: (version["time"], json.dumps(version)))
    return drop_superseded(ordered) if bucket_of(key).keeps_siblings else ordered[-1:]


def merge(siblings: list[Version]) -> Version:
    """Task: return a new version that includes all siblings, and has the present time.

    It keeps each sibling's additions and removals. An empty list gives an empty cart. The caller
    changes the result, so it must share no list or dictionary with a sibling.
    """
    clock: collections.Counter[str] = collections.Counter()
    for sibling in siblings:
        clock |= collections.Counter(sibling["clock"])  # the maximum of each entry
    return {"clock": dict(clock), "time": time.time(),
            "added": sorted({item for sibling in siblings for item in sibling["added"]}),
            "removed": sorted({item for sibling in siblings for item in sibling["removed"]})}


class Replica:
    def __init__(self, address: str, peers: list[str]) -> None:
        self.address, self.replicas = address, [address, *peers]
        # A restart forgets the counters. With the same ID, old versions would include new writes.
        self.clock_id = uuid.uuid4().hex[:12]
        self.data: dict[str, list[Version]] = {}
        self.hints: set[tuple[str, str]] = set()  # a replica, and a key that it has missed
        self.lock = threading.Lock()  # for the two above
        self.cart_locks: dict[str, threading.Lock] = {}
        threading.Thread(target=self.hand_off, daemon=True).start()

    def store(self, key: str, versions: list[Version]) -> list[Version]:
        """Adds versions, and returns all. Neither their order nor a repetition matters."""
        with self.lock:
            if versions:
                self.data[key] = reconcile(key, self.data.get(key, []) + versions)
            return self.data.get(key, [])

    def exchange(self, replica: str, key: str, versions: list[Version]) -> list[Version] | None:
        """Calls store() on a replica. Returns None if that does not respond."""
        if replica == self.address:
            return self.store(key, versions)
        try:
            with closing(http.client.HTTPConnection(replica, timeout=PEER_SECONDS)) as connection:
                connection.request("POST", f"/replica/{key}", json.dumps(versions))
                stored: list[Version] = json.load(connection.getresponse())
                return stored
        except (OSError, ValueError, http.client.HTTPException):
            return None

    def read(self, key: str) -> list[Version]:
        """Task: ask all of self.replicas for the key, and return their reconciled versions.

        exchange() without versions only reads. Raise NoQuorum if fewer than bucket_of(key).reads
        replicas respond. Bring each responding replica up to date.
        """
        replies = {replica: versions for replica in self.replicas
                   if (versions := self.exchange(replica, key, [])) is not None}
        if len(replies) < bucket_of(key).reads:
            raise NoQuorum(f"{len(replies)} of {len(self.replicas)} replicas respond")
        siblings = reconcile(key, (each for versions in replies.values() for each in versions))
        for replica, versions in replies.items():
            if versions != siblings:  # read repair
                self.exchange(replica, key, siblings)
        return siblings

    def write(self, key: str, version: Version) -> None:
        """A write without a quorum is not undone, so it may still appear."""
        missed = [replica for replica in self.replicas
                  if self.exchange(replica, key, [version]) is None]
        with self.lock:
            self.hints.update((replica, key) for replica in missed)
        if len(self.replicas) - len(missed) < bucket_of(key).writes:
            raise NoQuorum(f"{len(missed)} of {len(self.replicas)} replicas did not store it")

    def hand_off(self) -> None:
        """Sends each replica the keys that it has missed, as soon as it responds again."""
        while True:
            time.sleep(HINT_SECONDS)
            with self.lock:
                hints = sorted(self.hints)
            down = set()
            for replica, key in hints:
                versions = self.store(key, [])
                if replica in down or self.exchange(replica, key, versions) is None:
                    down.add(replica)
                    continue
                with self.lock:
                    if self.data[key] == versions:  # a later write still needs the hint
                        self.hints.remove((replica, key))

    def change(self, key: str, change: Any) -> Version:
        with self.cart_locks.setdefault(key, threading.Lock()):
            version = merge(self.read(key))
            match change:
                case {"add": str(item)}:
                    version["added"].append(item)
                case {"remove": str(item)}:
                    version["removed"].append(item)
                case _:
                    raise ValueError("the body must have `add` or `remove`")
            version["clock"][self.clock_id] = version["clock"].get(self.clock_id, 0) + 1
            self.write(key, version)
            return version

    def serve_cart(self, request: Request, key: str) -> Response:
        try:
            siblings = ([self.change(key, json.loads(request.body))] if request.method == "POST"
                        else self.read(key))
        except NoQuorum as error:
            # After a few 5xx in a row, Weir would eject this replica, which serves other buckets.
            return Response(424, {"error": str(error)})
        cart = merge(siblings)
        return Response(200, {"items": sorted(set(cart["added"]) - set(cart["removed"])),
                              "siblings": len(siblings), "coordinator": self.address})

    def handle(self, request: Request) -> Response:
        match request.path:
            case [bucket, cart] if bucket in BUCKETS:
                return self.serve_cart(request, f"{bucket}/{cart}")
            case ["replica", bucket, cart] if bucket in BUCKETS:
                return Response(200, self.store(f"{bucket}/{cart}", json.loads(request.body)))
            case ["state"]:
                with self.lock:
                    return Response(200, {"data": dict(self.data), "hints": len(self.hints)})
            case ["health"]:
                return Response(200)
        return Response(404)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    serve(sys.argv[1], Replica(sys.argv[1], sys.argv[2:]).handle)
