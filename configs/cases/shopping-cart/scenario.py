"""Three replicas with vector clocks and quorums. The network splits, and both sides write."""

import collections
import json
from typing import Any

from bench.cases.stage import ControlPlane, Reply, Stage

WEB, API, PEERS = 8080, 9600, 9601
ADDRESSES = {"east": "10.0.0.1", "west": "10.0.0.2"}
REPLICAS = {"r1": ("east", 9001), "r2": ("east", 9002), "r3": ("west", 9003)}  # as in weir.yaml
BUCKETS = ("available", "newest", "strict")
COMPARISON = "{} items lost, {} back, {} carts with siblings"


class Store:
    def __init__(self, stage: Stage) -> None:
        self.stage, self.carts = stage, range(stage.pick(20, 500))
        self.zones = {name: stage.namespace(name, "ethtool") for name in ADDRESSES}
        stage.lab.wire(self.zones["east"], "wan", self.zones["west"], "wan")
        self.addresses = {name: f"{ADDRESSES[zone]}:{port}"
                          for name, (zone, port) in REPLICAS.items()}
        self.replicas, self.nodes = {}, {}
        for name, zone in self.zones.items():
            zone.address("wan", f"{ADDRESSES[name]}/24")
        for name, address in self.addresses.items():
            with self.zones[REPLICAS[name][0]].entered():
                self.replicas[name] = stage.app(
                    address, *(peer for peer in self.addresses.values() if peer != address))
        for name, zone in self.zones.items():
            with zone.entered():
                self.nodes[name] = stage.weir(name)
                ControlPlane(stage, self.nodes[name], API, PEERS)
        self.expected: dict[str, set[str]] = collections.defaultdict(set)  # by path
        self.await_health(east=set(REPLICAS), west=set(REPLICAS))

    def usable(self, zone: str) -> set[str]:
        return {server["name"] for server in self.nodes[zone].ctl("show", "servers")["servers"]
                if server["state"] == "active"}

    def await_health(self, **usable: set[str]) -> None:
        for zone, names in usable.items():
            self.stage.wait_until(lambda: self.usable(zone) == names, f"the {zone}'s health checks")

    def state(self, name: str) -> Any:
        return json.loads(self.zones[REPLICAS[name][0]].run(
            "curl", "-sS", "--noproxy", "*", f"http://{self.addresses[name]}/state").stdout)

    def are_identical(self) -> bool:
        first, *others = (self.state(name)["data"] for name in REPLICAS)
        return all(other == first for other in others)

    def send(self, zone: str, bucket: str, change: dict[str, str] | None = None) -> list[Reply]:
        """Reads or changes each cart through the balancer of a zone."""
        def client(cart: int) -> Reply:
            path = f"/{bucket}/{cart}"
            if not change:
                return self.stage.request(WEB, "GET", path)
            reply = self.stage.request(WEB, "POST", path, json.dumps(change))
            if reply.status == 200 and "add" in change:
                self.expected[path].add(change["add"])
            elif reply.status == 200:
                self.expected[path].discard(change["remove"])
            return reply

        with self.zones[zone].entered():
            return self.stage.load(client, self.carts, 4)

    def accepted(self, zone: str, bucket: str, **change: str) -> int:
        return sum(reply.status == 200 for reply in self.send(zone, bucket, change))

    def compare(self, bucket: str) -> tuple[int, int, int]:
        """Returns the items that are lost, those that are back, and the carts with siblings."""
        carts = [reply.json() for reply in self.send("west", bucket)]
        pairs = [(self.expected[f"/{bucket}/{number}"], set(cart["items"]))
                 for number, cart in zip(self.carts, carts)]
        return (sum(len(expected - found) for expected, found in pairs),
                sum(len(found - expected) for expected, found in pairs),
                sum(cart["siblings"] > 1 for cart in carts))

    def cpu_us(self) -> float:
        return sum(replica.cpu_us() for replica in self.replicas.values())

    def fill(self) -> None:
        stage, count = self.stage, len(self.carts)
        stage.step(f"Both zones add an item to {count} carts in each of three buckets")
        cpu_us = self.cpu_us()
        replies = [[reply for bucket in BUCKETS for reply in self.send(zone, bucket, {"add": item})]
                   for zone, item in (("east", "book"), ("west", "lamp"))]
        cpu_us = self.cpu_us() - cpu_us
        statuses = collections.Counter(reply.status for reply in replies[0] + replies[1])
        stage.check("every write is accepted", statuses.keys() == {200},
                    ", ".join(f"{count} got {status}" for status, count in statuses.items()),
                    "Responses. A replica without the cart responds with an empty list, which "
                    "counts for the quorum.")
        if statuses.keys() != {200}:
            return
        east, west = ([reply.json() for reply in zone] for zone in replies)
        same = sum(one["coordinator"] == other["coordinator"] for one, other in zip(east, west))
        shares = collections.Counter(cart["coordinator"] for cart in east)
        stage.check("both zones send a cart to the same replica",
                    same == len(east) and len(shares) == len(REPLICAS),
                    f"{same} of {len(east)}, in shares of {sorted(shares.values())}",
                    "Consistent hashing. Both balancers hash the path.")
        found = self.compare("available")
        stage.check("a later write replaces an earlier one", found == (0, 0, 0),
                    COMPARISON.format(*found),
                    "Causality. A write that has seen a version includes it, and keeps its items.")
        stage.figure("CPU of all replicas per write", f"{cpu_us / (2000 * len(east)):.1f} ms")
        stage.figure("size of a cart as JSON",
                     f"{len(json.dumps(self.state('r1')['data'])) / len(east):.0f} bytes")

    def cut_link(self) -> None:
        for zone in self.zones.values():
            zone.ip("link", "set", "wan", "down")
        self.await_health(east={"r1", "r2"}, west={"r3"})

    def restore_link(self) -> None:
        for zone in self.zones.values():
            zone.ip("link", "set", "wan", "up")
        self.stage.wait_until(lambda: not any(self.state(name)["hints"] for name in REPLICAS),
                              "the hinted hand-off")
        self.await_health(east=set(REPLICAS), west=set(REPLICAS))

    def split(self) -> None:
        stage, count = self.stage, len(self.carts)
        stage.step("Failure: the link goes down. The east adds tea and removes the book, and the "
                   "west adds a pen")
        self.cut_link()
        accepted = {bucket: (self.accepted("east", bucket, add="tea") +
                             self.accepted("east", bucket, remove="book"),
                             self.accepted("west", bucket, add="pen")) for bucket in BUCKETS}
        stage.check("with R = W = 1, both sides accept every write",
                    accepted["available"] == accepted["newest"] == (2 * count, count),
                    "east {}, west {}".format(*accepted["available"]),
                    "Availability. With R = 1, the coordinator's own copy is enough.")
        reads = sum(reply.status == 200 for reply in self.send("west", "strict"))
        stage.check("with R = W = 2, the minority refuses writes and reads",
                    (*accepted["strict"], reads) == (2 * count, 0, 0),
                    "east {}, west {} and {} reads".format(*accepted["strict"], reads),
                    "Quorums. A read needs R responses. An empty list is a response, and None is "
                    "not.")

    def heal(self) -> None:
        stage, count = self.stage, len(self.carts)
        stage.step("Recovery: the link is back")
        hints = sum(self.state(name)["hints"] for name in REPLICAS)
        self.restore_link()
        stage.check("the replicas converge before any read", self.are_identical(),
                    f"{hints} hints were handed off",
                    "Convergence. The versions that a replica keeps must not depend on the order "
                    "in which they arrive.")
        for bucket, claim, expected in (
                ("available", "vector clocks lose nothing", (0, 0, count)),
                ("newest", "last-writer-wins loses the east's writes", (count, count, 0)),
                ("strict", "quorums lose nothing and need no merge", (0, 0, 0))):
            found = self.compare(bucket)
            stage.check(claim, found == expected,
                        COMPARISON.format(*found),
                        "Concurrent versions. If neither clock includes the other, both versions "
                        "stay. Their merge keeps all items and all tombstones.")
        self.accepted("east", "available", add="cup")
        found = self.compare("available")
        stage.check("the next write merges the siblings", found == (0, 0, 0),
                    COMPARISON.format(*found),
                    "Vector clocks. A merged clock needs the maximum of each entry, or it does "
                    "not include every sibling.")

    def lose_replica(self) -> None:
        stage = self.stage
        stage.step("Failure: r3 crashes, starts empty in another split, and adds a hat")
        self.replicas["r3"].kill()
        stage.wait_until(lambda: "r3" not in self.usable("west"), "the failed check of r3")
        with self.zones["west"].entered():
            self.replicas["r3"].start()
        self.cut_link()
        accepted = self.accepted("west", "available", add="hat")
        self.restore_link()
        before = len(self.state("r3")["data"])
        lost = [self.compare(bucket)[0] for bucket in BUCKETS][0]
        stage.check("its new writes are kept", (accepted, lost) == (len(self.carts), 0),
                    f"{lost} of {accepted} lost",
                    "Vector clocks. An entry that only one version has makes a difference too.")
        stage.check("reads repair what no hint covers", before == accepted and self.are_identical(),
                    f"{before} carts before, {len(self.state('r3')['data'])} after",
                    "Read repair. A read sends the reconciled versions to each replica whose "
                    "response differed.")


def run(stage: Stage) -> None:
    store = Store(stage)
    store.fill()
    store.split()
    store.heal()
    store.lose_replica()
