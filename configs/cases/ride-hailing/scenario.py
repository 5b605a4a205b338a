"""Positions through the log, matchers by geohash cell, and fenced locks. A matcher is paused."""

import collections
import itertools
import json
import math
import random
import runpy
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from bench.cases.stage import ControlPlane, Program, Reply, Stage

WEB, BROKER, API, PEERS, REDIS, INTAKE = 8080, 9092, 9600, 9601, 6379, 9000
MATCHERS = (9001, 9002, 9003)
CELL = 180 / 2 ** 12  # degrees, in both directions
LAT, LON = 1195 * CELL, 304 * CELL  # a corner of four cells
PAUSED = "sleeper"
PRECISION_M = 2  # Redis rounds a position to 52 bits
Place = tuple[float, float]


def distance_m(one: Place, other: Place) -> float:
    lat1, lon1, lat2, lon2 = map(math.radians, (*one, *other))
    return 2 * 6372798 * math.asin(math.sqrt(
        math.sin((lat2 - lat1) / 2) ** 2 +
        math.cos(lat1) * math.cos(lat2) * math.sin((lon2 - lon1) / 2) ** 2))


class City:
    def __init__(self, stage: Stage) -> None:
        self.stage, self.app = stage, runpy.run_path(str(stage.case / "app.py"))
        self.weir = stage.weir()
        self.control = ControlPlane(stage, self.weir, API, PEERS)
        self.weir.ctl("topic", "create", self.app["TOPIC"], "--partitions", 4)
        self.redis = Program(stage, "redis", ["redis-server", "--bind", "127.0.0.1", "--save", "",
                                              "--port", str(stage.port(REDIS))], "Ready to accept")
        self.store = self.app["connect"](stage.address(REDIS))
        self.intake = stage.app("intake", stage.address(INTAKE), stage.address(BROKER))
        self.index = stage.app("index", stage.address(BROKER), stage.address(REDIS))
        self.matchers = {stage.address(port): stage.app(
            "matcher", stage.address(port), stage.address(REDIS), self.control.address,
            self.control.token_file, PAUSED) for port in MATCHERS}
        self.chance, self.serial = random.Random(1), itertools.count()
        self.drivers: dict[str, Place] = {}  # the last position of each
        self.reported = 0
        self.rides: list[str] = []  # the driver of each

    def near(self, centre: Place, cells: float) -> Place:
        lat, lon = (part + self.chance.uniform(-cells, cells) * CELL for part in centre)
        return lat, lon

    def post(self, path: str, name: str, place: Place) -> Reply:
        return self.stage.request(WEB, "POST", path,
                                  json.dumps({"name": name, "lat": place[0], "lon": place[1]}),
                                  {"X-Cell": self.app["geohash"](*place)})

    def report(self, drivers: dict[str, Place]) -> None:
        """Sends positions, and waits until the index has them."""
        self.stage.load(lambda name: self.post("/positions", name, drivers[name]), drivers)
        self.drivers |= drivers
        self.reported += len(drivers)
        self.stage.wait_until(lambda: int(self.store.get("indexed") or 0) >= self.reported,
                              "the index")

    def ride(self, place: Place, name: str = "") -> Any:
        result = self.post("/rides", name or f"rider{next(self.serial)}", place).json()
        if result["driver"]:
            self.rides.append(result["driver"])
        return result

    def quote(self, place: Place) -> Any:
        return self.post("/quotes", "visitor", place).json()

    def name_cells(self) -> None:
        self.stage.step("Cells: riders all over the world ask for a price")
        places = [(self.chance.uniform(-80, 80), self.chance.uniform(-179, 179)) for _ in range(20)]
        wrong = [place for place in places if self.post("/quotes", "visitor", place).status != 200]
        self.stage.check("the matchers compute the riders' cells", not wrong,
                         f"{len(places) - len(wrong)} of {len(places)}" + "".join(
                             f"; {place} is in {self.app['geohash'](*place)}"
                             for place in wrong[-1:]),
                         "Geohashes. Interleave the bits of both coordinates, beginning with the "
                         "longitude.")

    def drive(self) -> None:
        stage, count = self.stage, self.stage.pick(200, 3000)
        stage.step(f"Positions: {count} drivers in 16 cells report three times")
        programs = {"Weir": self.weir, "intake": self.intake, "index": self.index,
                    "Redis": self.redis}
        before = {name: program.cpu_us() for name, program in programs.items()}
        for _ in range(3):
            self.report({f"driver{n}": self.near((LAT, LON), 2) for n in range(count)})
        stage.figure("CPU per position", ", ".join(
            f"{name} {(program.cpu_us() - before[name]) / self.reported:.0f} us"
            for name, program in programs.items()))
        found = self.store.geopos(self.app["INDEX"], *self.drivers)
        right = sum(bool(place) and distance_m(place[::-1], last) < PRECISION_M
                    for place, last in zip(found, self.drivers.values()))
        stage.check("the index has each driver's last position", right == count,
                    f"{right} of {count}",
                    "Ordering by key. One driver's positions must share a partition.")

    def ride_at_edges(self) -> None:
        stage, count, cell_of = self.stage, self.stage.pick(20, 300), self.app["geohash"]
        stage.step(f"Edges: {count} riders within 30 m of another cell, one after the other")
        free, right, crossings = dict(self.drivers), 0, 0
        cpu_us = self.control.cpu_us()
        for _ in range(count):
            place = self.near((LAT, LON), 1.5)[0], self.near((LAT, LON), 0.01)[1]
            shortest_m = min(distance_m(place, other) for other in free.values())
            found = free.pop(self.ride(place)["driver"], (0, 0))
            right += distance_m(place, found) < shortest_m + PRECISION_M
            crossings += cell_of(*found) != cell_of(*place)
        stage.check("each gets the driver that a brute-force search finds",
                    right == count and crossings > 0,
                    f"{right} of {count}, {crossings} from another cell",
                    "Assignments. A free driver must be accepted, and an assigned one refused.")
        stage.figure("the control plane's CPU per ride",
                     f"{(self.control.cpu_us() - cpu_us) / count / 1000:.1f} ms")

    def rush(self) -> None:
        stage, count = self.stage, self.stage.pick(15, 100)
        stadium = LAT + 20.5 * CELL, LON + 0.5 * CELL  # the centre of a distant cell
        stage.step(f"A busy cell: {3 * count} riders want its {count} drivers, eight at a time")
        self.report({f"waiting{n}": self.near(stadium, 0.1) for n in range(count)})
        before = self.quote(stadium)["cents"]
        results = stage.load(self.ride, [self.near(stadium, 0.1) for _ in range(3 * count)])
        drivers = [result["driver"] for result in results if result["driver"]]
        stage.check("each driver gets one rider", len(drivers) == len(set(drivers)) == count,
                    f"{len(drivers)} rides with {len(set(drivers))} drivers",
                    "Mutual exclusion. Read and write the driver's key only while you hold the "
                    "lock.")
        matchers = collections.Counter(result["matcher"] for result in results)
        stage.check("one matcher sees the whole demand", len(matchers) == 1,
                    f"{max(matchers.values())} of {len(results)} requests",
                    "Consistent hashing. Weir sends each cell to one matcher.")
        prices = before, self.quote(stadium)["cents"], self.quote((LAT, LON - 1.5 * CELL))["cents"]
        stage.check("the price rises only there", prices[0] == prices[2] < prices[1],
                    "from {} to {} cents, and {} elsewhere".format(*prices),
                    "Supply. The price counts the drivers that are not in BUSY.")

    def find_border(self) -> tuple[Place, Place]:
        """Returns two close places, far from all drivers, whose cells have different matchers."""
        for step in itertools.count():
            lat, lon = LAT - 20.5 * CELL, LON + step * CELL
            west, east = (lat, lon - 0.01 * CELL), (lat, lon + 0.01 * CELL)
            if self.quote(west)["matcher"] != self.quote(east)["matcher"]:
                break
        return west, east

    def pause(self) -> None:
        stage, (west, east) = self.stage, self.find_border()
        stage.step("Failure: a matcher pauses with a driver's lock, until its lease has expired")
        self.report({"near": west, "far": (west[0] + 0.2 * CELL, west[1])})
        matcher = self.matchers[self.quote(west)["matcher"]]
        with ThreadPoolExecutor(1) as pool:
            sleeper = pool.submit(self.ride, west, PAUSED)
            try:
                stage.wait_until(lambda: matcher.is_paused() or sleeper.done(), "the pause")
                stage.wait_until(lambda: "drivers/near" not in self.control.ctl("lock", "list"),
                                 "the end of the lease")
                other = self.ride(east)
            finally:
                matcher.process.signal(signal.SIGCONT)
        late = sleeper.result()
        stage.check("its late write is refused, and its rider gets the next driver",
                    (other["driver"], late["driver"]) == ("near", "far"),
                    f"{other['driver']} and {late['driver']}, "
                    f"{late['expired_leases']} lease expired",
                    "Fencing tokens. A pause can follow any check of the lease, so the store "
                    "itself must refuse the write.")
        stage.check("no driver has two riders", len(set(self.rides)) == len(self.rides),
                    f"{len(self.rides)} rides with {len(set(self.rides))} drivers",
                    "Fencing tokens. A lock alone does not stop a holder whose lease has expired.")


def run(stage: Stage) -> None:
    stage.isolate("redis-server")
    city = City(stage)
    city.name_cells()
    city.drive()
    city.ride_at_edges()
    city.rush()
    city.pause()
