"""A seeded soak test of the cache with two workers and a disk tier: random objects, ranges, Vary,
purges, reloads, restarts, kill -9, a corrupted disk and a misbehaving origin. Every byte is checked
against the origin, and no response may be older than an acknowledged purge. The first test has
mostly small objects, some with a forced lifetime. The second has only large ones.
The third has servers with one-time links, compression or rounded ranges, and no disk. There every
download must finish, also if its file changes or is purged.

WEIR_SOAK_ROUNDS makes it longer, and WEIR_SOAK_SEED selects other objects and requests."""

import collections
import concurrent.futures
import gzip
import http.client
import os
import random
import re
import threading
import time

import harness
from soak_origin import KIB, LASTING, QUIRKS, Origin, resolve_range
from streams import HOST, PLAIN, StreamTest, backend

SEED = int(os.environ.get("WEIR_SOAK_SEED", "1"))
ROUNDS = int(os.environ.get("WEIR_SOAK_ROUNDS", "6"))
CLIENTS = 6
PRIVATE = "private, no-cache"  # for the resources in /d7/, whose lifetime is forced
ORIGIN_PORT = 9001
EVENTS = ("reload", "kill", "restart", "kill", "corrupt", "kill")


def version_of(response):
    """A 304 may have only the ETag."""
    return response.getheader("X-Version") or response.getheader("ETag").removeprefix("W/")


class Client:
    """One connection, and the checks of what arrives on it."""

    def __init__(self, soak, seed):
        self.soak = soak
        self.origin = soak.server
        self.chance = random.Random(seed)
        self.connection = http.client.HTTPConnection(HOST, PLAIN, timeout=60)
        self.life = soak.life

    def exchange(self, method, path, headers, patience=None, midway=None):
        """Returns the response or None, its body so far, and whether that is complete. The client
        leaves after `patience` bytes. It calls `midway` between the headers and the body."""
        response, body = None, bytearray()
        if self.life != (life := self.soak.life):  # the connection leads to an ended process
            self.life = life
            self.connection.close()
        try:
            self.connection.request(method, path, headers=headers)
            response = self.connection.getresponse()
            if midway:
                midway()
            if self.chance.random() < 0.02:
                time.sleep(0.05)  # a slow client
            while piece := response.read1(256 * KIB):
                body += piece
                if patience is not None and len(body) > patience:
                    raise ConnectionAbortedError
            if not response.length:
                response.close()
                return response, body, True
        except (ConnectionError, http.client.HTTPException):
            pass
        self.connection.close()
        return response, body, False

    def get(self, resource, headers, method="GET", patience=None, midway=None):
        headers = {"X-Language": self.chance.choice(("de", "en", "fr")), **headers}
        if resource.lifetime == PRIVATE and self.chance.random() < 0.2:
            headers["Cookie"] = f"user={self.chance.random()}"
        if resource.quirk:
            headers.update({"X-Link": os.urandom(8).hex(), "X-Range": headers.get("Range", "-"),
                            "Accept-Encoding": self.chance.choice(("gzip", "identity"))})
        oldest, life = resource.oldest_allowed, self.soak.life
        response, body, complete = self.exchange(method, resource.path, headers, patience, midway)
        what = (f"seed {SEED}: {method} {headers} of {vars(resource)}: {len(body)} bytes",
                response and (response.status, response.getheaders()))
        # The rest of a stream cannot be fetched again once the resource has changed.
        excused = (resource.faulty or patience is not None or life % 2 or life != self.soak.life or
                   (resource.quirk in (None, "shortens-ranges") and
                    response and response.status < 300 and
                    version_of(response) != resource.etag(headers["X-Language"])))
        if not complete or response.status >= 500:
            assert excused, what
            self.soak.count("failed")
        if response is None:
            self.soak.running.wait(120)
        elif response.status == 416:
            size = int(response.getheader("Content-Range").split("/")[1])
            assert not resolve_range(headers["Range"], size), what
        elif response.status < 500:
            assert response.status != 403, ("a link was used twice", what)
            number, served, language = version_of(response).strip('"').split("-")[:3]
            assert int(number) == resource.number, what
            assert language in ("any", headers["X-Language"]), what
            user = headers.get("Cookie", "-")
            assert response.status == 304 or response.getheader("X-User") == user, what
            status = response.getheader("Cache-Status")
            assert int(served) >= oldest, ("older than a purge", oldest, what)
            self.check_bytes(resource, headers, response, body, complete and method == "GET", what)
            self.soak.note(resource, "; hit" in status, life)

    @staticmethod
    def check_bytes(resource, headers, response, body, complete, what):
        expected, part = resource.body(version_of(response)), slice(None)
        if response.status == 304:
            assert headers["If-None-Match"] == version_of(response), what
            return
        if response.getheader("Content-Encoding"):
            assert not complete or gzip.decompress(body) == expected, ("wrong bytes", what)
            return
        if response.status == 206:
            first, last, size = map(int, re.findall(r"\d+", response.getheader("Content-Range")))
            size_on_wire = len(expected) + (7 if "-long" in version_of(response) else 0)
            assert size == size_on_wire, what
            assert (first, last + 1) == resolve_range(headers["Range"], size), what
            part = slice(first, last + 1)
            expected = expected[part]
        else:
            assert response.status == 200, what
        if resource.validator == "none" and body != expected[:len(body)]:
            # If the first slice is lost after the headers, all bytes may be of one later version.
            number, served, language = version_of(response).split("-")
            later = (resource.body(f"{number}-{version}-{language}")[part]
                     for version in range(int(served), resource.version + 1))
            expected = next((each for each in later if body == each[:len(body)]), expected)
        assert body == expected[:len(body)], ("wrong bytes", what)
        if complete and not response.getheader("X-Fault"):
            assert len(body) == len(expected), ("a short body passed as complete", what)

    def get_range(self, resource):
        first = self.chance.randrange(resource.sizes[1] * 3 // 4 + 1) * self.chance.randrange(2)
        length = 1 + self.chance.randrange(resource.sizes[1] // 2 + 1)
        spec = self.chance.choice((f"{first}-{first + length}", f"{first}-", f"-{length}"))
        headers = {"Range": f"bytes={spec}"}
        if self.chance.random() < 0.2:
            headers["If-Range"] = resource.etag("en")
        self.get(resource, headers)

    def purge(self, resource, how):
        """Changes the resources, and tells the cache."""
        shared = self.origin.resources[:-1]
        directory = resource.path.rsplit("/", 1)[0] + "/"
        method, path, headers, others = {
            "post": ("POST", resource.path, {}, []),
            "url": ("PURGE", resource.path, {}, []),
            "soft": ("PURGE", resource.path, {"Soft-Purge": "1"}, []),
            "tag": ("PURGE", "/", {"Surrogate-Key": resource.tag},
                    [each for each in shared if each.tag == resource.tag]),
            "prefix": ("PURGE", directory + "*", {},
                       [each for each in shared if each.path.startswith(directory)]),
        }[how]
        versions = [(each, self.origin.change(each)) for each in (resource, *others)]
        response, _, _ = self.exchange(method, path, headers)
        # A soft purge allows the old response while it is revalidated, and if that fails.
        if how == "soft" and (resource.faulty or "stale" in resource.lifetime):
            return
        if response and response.status < 300:
            self.soak.count("purged")
            for each, version in versions:
                self.origin.outdate(each, version)

    def replace(self, resource):
        """Changes a resource during a download. Another client may fetch the new version."""
        other = Client(self.soak, self.chance.random())
        self.origin.change(resource)
        if self.chance.random() < 0.5:
            other.purge(resource, "url")
            other.get_range(resource)
        other.connection.close()

    def act(self):
        resource = self.origin.resources[int(self.soak.shared * self.chance.random() ** 2)]
        choice = self.chance.random()
        if choice < 0.08 and resource.sizes[0] > 1024 * KIB:
            self.get(resource, {}, midway=lambda: self.replace(resource))
        elif choice < 0.45:
            self.get(resource, {})
        elif choice < 0.8:
            self.get_range(resource)
        elif choice < 0.83:
            self.get(resource, {}, "HEAD")
        elif choice < 0.86:
            self.get(resource, {"If-None-Match": resource.etag("en")})
        elif choice < 0.89:
            self.get(resource, {"Cache-Control": "no-cache"})
        elif choice < 0.92:
            self.get(resource, {}, patience=self.chance.randrange(resource.sizes[1] + 1))
        elif choice < 0.96:
            self.origin.change(resource)
        else:
            how = self.chance.choices(("post", "url", "soft", "tag", "prefix"), (9, 9, 9, 1, 1))[0]
            self.purge(resource, how)

    def run(self, halfway):
        try:
            for done in range(self.soak.requests):
                self.act()
                if done == self.soak.requests // 2:
                    halfway.set()
        finally:
            halfway.set()
            self.connection.close()


class Soak(StreamTest):
    def configuration(self, number):
        cache = {"purge-from": [HOST + "/32"], "jitter": number % 20, "stale-timeout": "1m"}
        micro = {**cache, "force-lifetime": "200ms"}
        disk = {"disk": {"path": self.disk, "size": f"{self.disk_mib}MiB"}} if self.disk_mib else {}
        return {
            "node": {"name": "smoke"},
            "stream": {"cores": sorted(os.sched_getaffinity(0))[:2]},
            "cache": {"memory": f"{self.memory_mib}MiB", **disk},
            "listeners": [{"name": "web", "address": f"{HOST}:{PLAIN}"}],
            "backends": [backend("app", ORIGIN_PORT)],
            "routes": [{"name": "micro", "paths": ["/d7/*"], "backend": "app", "cache": micro},
                       {"name": f"all{number % 2}", "backend": "app", "cache": cache}],
        }

    def count(self, name):
        with self.server.lock:
            self.counts[name] += 1

    def note(self, resource, hit, life):
        self.count("hit" if hit else "fetched")
        if hit and life > 0 and (life, resource) not in self.seen:
            self.count("first request after a start is a hit")
        self.seen.add((life, resource))

    def corrupt_disk(self, chance):
        """Spares the superblocks, so that the file stays recognizable."""
        with open(self.disk, "r+b") as file:
            for _ in range(40):
                file.seek(chance.randrange(8 * KIB, (self.disk_mib << 20) - 16))
                file.write(chance.randbytes(16))

    def outdate_last_resource(self, client, how):
        resource = self.server.resources[-1]
        if how == "replace":
            version = self.server.change(resource)
            client.get(resource, {"Cache-Control": "no-cache"})
            self.server.outdate(resource, version)
        else:
            client.purge(resource, how)

    def disturb(self, number, chance):
        event = EVENTS[number % len(EVENTS)] if self.disk_mib else "reload"
        self.weir.write(self.configuration(number + 1))
        if event == "reload":
            self.weir.ctl("reload")
            return
        client = Client(self, f"{SEED} {number}")
        self.outdate_last_resource(client, ("post", "replace", "tag", "url", "soft")[number % 5])
        self.running.clear()
        self.life += 1  # odd while the data plane is down
        if event == "restart":
            harness.assert_clean_end(self.weir)
        else:
            self.weir.process.kill()
            self.assertNotRegex(self.weir.process.said(), "Sanitizer|runtime error:")
        if event == "corrupt":
            self.corrupt_disk(chance)
        self.weir.start(resolved=False)
        self.life += 1
        self.running.set()
        client.get(self.server.resources[-1], {})
        client.connection.close()

    def run_round(self, number, chance):
        client = Client(self, 0)
        for _ in range(2):  # the second use writes it to the disk
            client.get(self.server.resources[-1], {})
        client.connection.close()
        halfway = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            runs = [pool.submit(Client(self, chance.random()).run, halfway) for _ in range(CLIENTS)]
            halfway.wait()
            try:
                self.disturb(number, chance)
            finally:
                self.running.set()
        for run in runs:
            run.result()

    def run_rounds(self, large, quirks=()):
        """One resource after the shared ones is kept for the last request before a kill."""
        self.disk = self.lab.path(self.id())
        self.counts, self.seen = collections.Counter(), set()
        self.life, self.running = 0, threading.Event()
        self.running.set()
        self.weir = self.stream_plane(self.configuration(0))
        self.server = Origin(self.here, (HOST, ORIGIN_PORT), self.shared + 1, SEED)
        with self.here.entered(), self.server:
            for resource in self.server.resources[:-1]:
                if large:
                    resource.enlarge(self.server.chance)
                if quirks:
                    resource.give_quirk(quirks[resource.number % len(quirks)])
                    resource.lifetime = self.server.chance.choice((LASTING, LASTING, "no-cache"))
                if resource.path.startswith("/d7/"):
                    resource.lifetime = PRIVATE
            vars(self.server.resources[-1]).update(
                sizes=(1100 * KIB,) * 2 if large else (100, 5000), lifetime=LASTING,
                varies=False, faulty=False)
            chance = random.Random(SEED)
            # The counts depend on how the clients interleave, so a run may need more rounds.
            rounds = 0
            while rounds < ROUNDS or rounds < 3 * ROUNDS and self.missing_outcomes():
                self.run_round(rounds, chance)
                rounds += 1
        print(dict(self.counts))
        self.assertEqual([], self.missing_outcomes())
        if self.disk_mib:  # without a disk, each restart empties the cache
            self.assertGreater(self.counts["hit"], self.fewest_hits(rounds))

    def fewest_hits(self, rounds):
        return rounds * CLIENTS * self.requests // 10

    def missing_outcomes(self):
        floors = {"hit": self.fewest_hits(ROUNDS), "purged": 0}
        if self.disk_mib:
            floors |= {"failed": 0, "first request after a start is a hit": 0}
        return [name for name, floor in floors.items() if self.counts[name] <= floor]

    def test_every_byte_is_the_origins_and_nothing_purged_returns(self):
        self.memory_mib, self.disk_mib, self.shared, self.requests = 6, 24, 200, 150
        self.run_rounds(large=False)

    def test_slices_of_two_versions_never_mix(self):
        self.memory_mib, self.disk_mib, self.shared, self.requests = 16, 48, 24, 15
        self.run_rounds(large=True)

    def test_downloads_finish(self):
        self.memory_mib, self.disk_mib, self.shared, self.requests = 24, 0, 12, 8
        self.run_rounds(large=True, quirks=QUIRKS)


if __name__ == "__main__":
    harness.main()
