"""A ride-hailing service: the intake of positions, their index, and a matcher.

    app.py intake ADDRESS BROKER
    app.py index BROKER REDIS
    app.py matcher ADDRESS REDIS CONTROL-PLANE TOKEN-FILE [RIDER]

A matcher stops itself with SIGSTOP just before it first assigns a driver to RIDER. That stands for
a long pause, as in a garbage collection. A rider names its geohash cell in the header X-Cell.
"""

import collections
import json
import sys
import threading
import time
from typing import Any

import redis  # type: ignore[import]

from configs.cases.control import ControlPlane, Unavailable
from configs.cases.log import producer, reader
from configs.cases.service import Request, Response, serve

TOPIC, INDEX, BUSY = "positions", "drivers", "busy"
CELL_LENGTH = 5  # about 5 km by 3 km in central Europe
BASE32 = "0123456789bcdefghjkmnpqrstuvwxyz"
RADIUS_M = 3000
LEASE_MS = 3000
DEMAND_SECONDS = 300
BASE_CENTS, SURGE_MAX = 500, 3


def geohash(latitude: float, longitude: float) -> str:
    """Task: return a place's cell, of CELL_LENGTH characters. (57.649, 10.407) is in `u4pru`.

    Each bit halves a range, and is 1 for the upper half. The bits alternate between the longitude
    (-180 to 180), which is first, and the latitude (-90 to 90). Five bits select one of BASE32.
    """
    bits = 5 * CELL_LENGTH
    x, y = int((longitude + 180) / 360 * 2 ** bits), int((latitude + 90) / 180 * 2 ** bits)
    mixed = "".join(a + b for a, b in zip(f"{x:0{bits}b}", f"{y:0{bits}b}"))
    return "".join(BASE32[int(mixed[at:at + 5], 2)] for at in range(0, bits, 5))


def parse_place(value: Any) -> tuple[str, float, float]:
    match value:
        case {"name": str(name), "lat": int(lat) | float(lat), "lon": int(lon) | float(lon)} if (
                name.isalnum() and len(name) <= 64 and abs(lat) < 85 and abs(lon) < 180):
            return name, lat, lon
    raise ValueError("expected a `name` of letters and digits, and `lat` and `lon` in degrees")


def connect(address: str) -> Any:
    host, _, port = address.rpartition(":")
    return redis.Redis(host, int(port), decode_responses=True)


class Intake:
    """Does not wait for the log: a lost position is replaced by the driver's next one."""

    def __init__(self, broker: str) -> None:
        self.producer = producer(broker)

    def handle(self, request: Request) -> Response:
        name, lat, lon = parse_place(json.loads(request.body))
        # The key keeps one driver's positions in order.
        self.producer.produce(TOPIC, json.dumps([lon, lat, name]), key=name)
        self.producer.poll(0)
        return Response(202)


def index(broker: str, address: str) -> None:
    """Keeps each driver's last position in Redis. A restart rebuilds the index from the log."""
    consumer, store = reader(broker, [TOPIC]), connect(address)
    print("ready", flush=True)
    while True:
        records = [record for record in consumer.consume(500, 0.05) if not record.error()]
        if records:
            store.geoadd(INDEX, [part for record in records for part in json.loads(record.value())])
            store.incrby("indexed", len(records))


class Matcher:
    def __init__(self, name: str, store: Any, control_plane: ControlPlane) -> None:
        self.name, self.store, self.call = name, store, control_plane.call
        self.demand: dict[str, collections.deque[float]] = collections.defaultdict(
            collections.deque)  # the times of each cell's recent requests
        self.lock = threading.Lock()

    def free_drivers(self, lat: float, lon: float) -> list[str]:
        """The nearest first. The search ignores cells, because the nearest may be in the next."""
        near = self.store.geosearch(INDEX, longitude=lon, latitude=lat, radius=RADIUS_M, sort="ASC")
        busy = self.store.smismember(BUSY, near) if near else []
        return [driver for driver, is_busy in zip(near, busy) if not is_busy]

    def price(self, cell: str, supply: int, is_ride: bool) -> int:
        with self.lock:
            times, now = self.demand[cell], time.monotonic()
            if is_ride:
                times.append(now)
            while times and times[0] < now - DEMAND_SECONDS:
                times.popleft()
            return round(BASE_CENTS * min(SURGE_MAX, max(1, len(times) / max(supply, 1))))

    def assign(self, driver: str, rider: str, lease: int) -> bool:
        """Task: put the rider into the key rides/DRIVER, and return True, unless it has a rider.

        Matchers of neighbouring cells see the same drivers, so take the lock drivers/DRIVER first.
        Return False if the driver is locked or assigned. Raise TimeoutError if the lease has
        expired, which can happen at any moment. The caller releases the lock. Add an assigned
        driver to BUSY with self.store.sadd().

        The second argument of self.call() has the errors for which it returns None:

            self.call("lock.acquire", ("held", "not-found"), lock=NAME, lease=lease)    has "token"
            self.call("lease.get", "not-found", lease=lease)
            self.call("key.get", "not-found", key=KEY)
            self.call("key.put", "fenced", key=KEY, value=TEXT)

        With lock=NAME and token=TOKEN, a put is `fenced` unless that token still holds the lock.
        """
        lock, key = f"drivers/{driver}", f"rides/{driver}"
        held = self.call("lock.acquire", ("held", "not-found"), lock=lock, lease=lease)
        if not held and not self.call("lease.get", "not-found", lease=lease):
            raise TimeoutError
        if not held or self.call("key.get", "not-found", key=key):
            return False
        # No check here could help, because a pause may follow it. The store checks the token.
        if not self.call("key.put", "fenced", key=key, value=rider, lock=lock, token=held["token"]):
            raise TimeoutError
        self.store.sadd(BUSY, driver)  # only saves later attempts
        return True

    def match(self, rider: str, drivers: list[str]) -> tuple[str | None, int]:
        """Returns the assigned driver, if any, and the number of leases that expired."""
        expired = 0
        while drivers:
            lease = self.call("lease.grant", "", ttl_ms=LEASE_MS)["lease"]
            try:
                return next((each for each in drivers if self.assign(each, rider, lease)),
                            None), expired
            except TimeoutError:
                expired += 1
            finally:
                self.call("lease.revoke", "not-found", lease=lease)  # releases its locks
        return None, expired

    def handle(self, request: Request) -> Response:
        rider, lat, lon = parse_place(json.loads(request.body))
        cell, is_ride = geohash(lat, lon), request.path == ["rides"]
        if request.headers.get("X-Cell") != cell:
            raise ValueError(f"X-Cell must be {cell}")
        try:
            drivers = self.free_drivers(lat, lon)
            cents = self.price(cell, len(drivers), is_ride)
            driver, expired = self.match(rider, drivers if is_ride else [])
        except (Unavailable, redis.RedisError) as error:
            print(error, file=sys.stderr)
            return Response(503, {"error": "try again later"})
        return Response(200, {"driver": driver, "cents": cents, "matcher": self.name,
                              "expired_leases": expired})


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["intake", listen, kafka]:
            serve(listen, Intake(kafka).handle)
        case ["index", kafka, geo]:
            index(kafka, geo)
        case ["matcher", listen, geo, api, token_file, *pause]:
            serve(listen, Matcher(listen, connect(geo),
                                  ControlPlane(api, token_file, *pause)).handle)
        case _:
            sys.exit(__doc__)
