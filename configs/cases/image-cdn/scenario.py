"""Two cache tiers, signed URLs and purges by tag. An edge cache is killed."""

import collections
import random
import re
import secrets
import threading
import zlib
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, HTTPServer

from bench.cases.stage import Stage, percentile

FRONT, ORIGIN = 8080, 9001
CACHES = {"shield1": 8091, "shield2": 8092, "edge1": 8081, "edge2": 8082, "edge3": 8083}
CLIENTS = 8


@dataclass
class View:
    """The response to one request for an image."""
    status: int
    edge: str
    crc: int
    size: int
    ms: float


class Cdn:
    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        keys = stage.path("signing-keys")
        keys.touch(0o600)
        keys.write_text(f"site:{secrets.token_hex(32)}\n", encoding="ascii")
        self.relays = {name: self.start_relay(port) for name, port in CACHES.items()}
        self.origin = stage.app(stage.address(ORIGIN), keys, *(
            ",".join(relay for name, relay in self.relays.items() if tier in name)
            for tier in ("edge", "shield")))
        self.nodes = {name: stage.weir(name) for name in (*CACHES, "front")}
        self.photos = range(stage.pick(30, 1000))
        self.links = self.sign(3600)
        self.first: dict[str, View] = {}

    def start_relay(self, cache: int) -> str:
        """Returns an address that passes purges on to a cache, and views photo 0 after each. The
        race between purges and viewers thus happens in every run."""
        cdn = self

        class Relay(BaseHTTPRequestHandler):
            def do_PURGE(self) -> None:
                status = cdn.stage.request(cache, "PURGE", "/", None, dict(self.headers)).status
                for link in cdn.sizes():
                    cdn.view(link)
                self.send_response_only(status or 502)
                self.end_headers()

        server = self.stage.cleanup.enter_context(HTTPServer(("127.0.0.1", 0), Relay))
        threading.Thread(target=server.serve_forever, args=[0.1], daemon=True).start()
        self.stage.cleanup.callback(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def sizes(self) -> list[str]:
        return [link for link in self.links if link.startswith("/images/0/")]

    def album(self, photo: int, ttl: int) -> list[str]:
        return list(self.stage.request(FRONT, "GET", f"/albums/{photo}?ttl={ttl}").json())

    def sign(self, ttl: int) -> list[str]:
        return [link for photo in self.photos for link in self.album(photo, ttl)]

    def view(self, link: str) -> View:
        reply = self.stage.request(FRONT, "GET", link)
        return View(reply.status, reply.headers.get("x-edge", ""), zlib.crc32(reply.body),
                    len(reply.body), reply.ms)

    def renders(self) -> int:
        return int(self.stage.request(ORIGIN, "GET", "/renders").json())

    def popular(self, count: int) -> list[str]:
        """Returns links with a Zipf distribution over the photos."""
        sizes = len(self.links) // len(self.photos)
        weights = [1 / (1 + index // sizes) for index in range(len(self.links))]
        return random.Random(1).choices(self.links, weights, k=count)

    def probe(self) -> None:
        stage = self.stage
        stage.step("Links: one image is requested through a signed link")
        reply = stage.request(FRONT, "GET", self.links[0])
        stage.check("the front accepts the link", reply.status == 200,
                    f"status {reply.status}" + f" for {self.links[0]}" * (reply.status != 200),
                    "Signed URLs. The front computes the HMAC of the same three lines, and "
                    "compares it.")
        if reply.status == 200:
            control = reply.headers.get("cache-control", "")
            stage.check("caches keep it for a day, and browsers for a minute",
                        {"max-age=60", "s-maxage=86400"} <= set(re.split(r"[, ]+", control)),
                        f"Cache-Control: {control}",
                        "Freshness. s-maxage applies to shared caches. Browsers cannot be purged, "
                        "and obey max-age.")

    def fill(self) -> None:
        stage, images = self.stage, len(self.links)
        stage.step(f"Cold caches: {images} images, each requested through two different links")
        pairs = list(zip(self.links, self.sign(1800)))
        cpu_us = self.origin.cpu_us()
        views = stage.load(self.view, [link for pair in pairs for link in pair], CLIENTS)
        self.first = dict(zip(self.links, views[::2]))
        stage.check("the origin renders each image once",
                    self.renders() == images and all(view.status == 200 for view in views),
                    f"{self.renders()} renders for {len(views)} requests",
                    "Cacheability. Cache-Control must let a shared cache store the image.")
        shares = collections.Counter(view.edge for view in self.first.values())
        same = all(one.edge == other.edge for one, other in zip(views[::2], views[1::2]))
        stage.check("each image has one edge", len(shares) > 1 and same,
                    ", ".join(f"{edge} {count}" for edge, count in sorted(shares.items())),
                    "Consistent hashing. The front hashes the path, without the signature.")
        stage.figure("mean image", f"{sum(view.size for view in views) / len(views) / 1000:.1f} kB")
        stage.figure("origin CPU per render", f"{(self.origin.cpu_us() - cpu_us) / images:.0f} us")

    def browse(self) -> None:
        stage, links = self.stage, self.popular(self.stage.pick(200, 30000))
        stage.step(f"Warm caches: {len(links)} requests from {CLIENTS} clients, Zipf popularity")
        renders, before = self.renders(), {name: node.cpu_us() for name, node in self.nodes.items()}
        views = stage.load(self.view, links, CLIENTS)
        used = {name: node.cpu_us() - before[name] for name, node in self.nodes.items()}
        right = sum(view.crc == self.first[link].crc for link, view in zip(links, views))
        stage.check("the caches serve them all", right == len(links) and self.renders() == renders,
                    f"{right} correct, {self.renders() - renders} renders",
                    "Freshness. No image may expire during the run.")
        stage.figure("CPU per request", ", ".join(
            f"{tier} {sum(us for name, us in used.items() if tier in name) / len(links):.0f} us"
            for tier in ("front", "edge")))
        edge, count = collections.Counter(view.edge for view in views).most_common(1)[0]
        stage.figure("busiest edge", f"{edge}, {100 * count / len(links):.0f} % of the requests")
        stage.figure("p99", f"{percentile((view.ms for view in views), 99):.1f} ms")
        link = self.links[0]
        bad = {"unsigned": link.partition("?")[0], "expired": self.album(0, -600)[0],
               "for another photo": link.replace("/0/", "/1/")}
        statuses = {name: self.view(target).status for name, target in bad.items()}
        stage.check("a cached image needs a valid link", set(statuses.values()) <= {401, 403},
                    ", ".join(f"{name} {status}" for name, status in statuses.items()),
                    "Signed URLs. The expiry must follow from `seconds`, which can be negative.")

    def lose_edge(self) -> str:
        stage, links = self.stage, self.popular(self.stage.pick(200, 10000))
        victim, renders = self.first[self.links[0]].edge, self.renders()
        stage.step(f"Failure: kill -9 of {victim} in the middle of {len(links)} requests")

        def client(index: int) -> View:
            if index == len(links) // 2:
                self.nodes[victim].kill()
            return self.view(links[index])

        views = stage.load(client, range(len(links)), CLIENTS)
        failed = [view for link, view in zip(links, views) if view.crc != self.first[link].crc]
        # The front cannot retry a response that it has begun to send.
        stage.check("only responses in flight can break",
                    len(failed) < CLIENTS and all(view.status == 0 for view in failed),
                    f"{len(failed)} of {len(links)} broke",
                    "Retries. The front repeats a failed request on the next edge.")
        after = dict(zip(self.links, stage.load(self.view, self.links, CLIENTS)))
        moved = {link for link, view in after.items() if view.edge != self.first[link].edge}
        lost = {link for link, view in self.first.items() if view.edge == victim}
        intact = all(view.crc == self.first[link].crc for link, view in after.items())
        stage.check("only its images move", moved == lost and intact,
                    f"{len(moved)} moved, {len(moved - lost)} of them from other edges",
                    "Consistent hashing. A ring moves only the keys of the lost server.")
        stage.check("the shields absorb the misses", self.renders() == renders,
                    f"{self.renders() - renders} renders",
                    "Cache tiers. A shield has a second copy of each image.")
        return victim

    def replace_photo(self, dead: str) -> None:
        stage, renders = self.stage, self.renders()
        stage.step("Purge: photo 0 is replaced, and viewers request it between the purges")
        missed = stage.request(ORIGIN, "PUT", "/photos/0").json()["not-purged"]
        stage.check("every live cache confirms", missed == [self.relays[dead]],
                    f"{len(CACHES) - len(missed)} of {len(CACHES)} caches",
                    "Partial failure. Purge every cache, also after one has failed, and return "
                    "those that failed.")
        views = dict(zip(self.links, stage.load(self.view, self.links, CLIENTS)))
        changed = [link for link, view in views.items() if view.crc != self.first[link].crc]
        sizes = self.sizes()
        stage.check("all its sizes are new, and nothing else",
                    changed == sizes and self.renders() - renders == len(sizes)
                    and all(view.status == 200 for view in views.values()),
                    f"{len(changed)} of {len(sizes)} changed, {self.renders() - renders} renders",
                    "The order of purges. A purged edge refills from its shield. Also, the sizes "
                    "of one photo share a tag, which no other photo has.")


def run(stage: Stage) -> None:
    cdn = Cdn(stage)
    cdn.probe()
    cdn.fill()
    cdn.browse()
    cdn.replace_photo(dead=cdn.lose_edge())
