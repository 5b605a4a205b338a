"""The origin of the cache's soak test. Every body follows from its X-Version, which is also the
ETag of most, so a client can check each byte. Some objects are served with faults."""

import email.utils
import gzip
import random
import re
import threading

from http_server import Handler, Server

KIB = 1024
POOL = random.Random(0).randbytes(8192 * KIB)
# Minimum, maximum and weight. The last class is stored in slices.
SIZES = ((0, 0, 1), (1, 2 * KIB, 30), (2 * KIB, 40 * KIB, 30), (40 * KIB, 700 * KIB, 15),
         (2100 * KIB, 3000 * KIB, 3))
# Where all versions have one size, only the validator or the bytes tell them apart.
LARGE_SIZES = ((1100 * KIB, 1900 * KIB), (2100 * KIB, 6000 * KIB), (3072 * KIB, 3072 * KIB),
               (5_000_001, 5_000_001))
LASTING = "max-age=3600"
LIFETIMES = (LASTING,) * 6 + ("max-age=1", "max-age=1, stale-while-revalidate=60", "no-cache")
FAULTS = ("closed", "length-too-large", "length-too-small", "range-too-long", "changed",
          "changed-midway", "error")
# Correct servers with which a cache cannot simply ask again for any range.
QUIRKS = ("one-time-links", "compresses", "rounds-ranges", "shortens-ranges")


class Resource:
    def __init__(self, number, chance):
        self.number = number
        self.path = f"/d{number % 8}/{number}"
        self.tag = f"t{number % 11}"
        self.sizes = chance.choices(SIZES, [size[2] for size in SIZES])[0][:2]
        self.lifetime = chance.choice(LIFETIMES)
        self.varies = chance.random() < 0.25
        self.chunked = chance.random() < 0.2
        self.faulty = chance.random() < 0.2
        self.ignores_ranges = chance.random() < 0.1
        self.validator = "strong"
        self.quirk = None
        self.version = 1
        self.oldest_allowed = 1  # for requests that begin now

    def enlarge(self, chance):
        """Sixteen numbers in a row cover all combinations of validator, ranges and length."""
        self.sizes = chance.choice(LARGE_SIZES)
        self.validator = ("strong", "date", "weak", "none")[self.number % 4]
        self.ignores_ranges = bool(self.number & 4)
        self.chunked = bool(self.number & 8)

    def make_plain(self, least, most):
        """Makes it fresh for an hour, with one variant, a Content-Length and no faults."""
        self.sizes, self.lifetime = (least, most), LASTING
        self.varies = self.faulty = self.chunked = False

    def give_quirk(self, quirk):
        """Only a body with a length and a strong validator is combined from several responses."""
        self.quirk, self.faulty, self.chunked = quirk, False, False
        self.validator, self.ignores_ranges = "strong", False

    def validators(self, etag):
        """Returns the response headers that identify a version."""
        modified = email.utils.formatdate(1e9 + int(etag.split("-")[1]), usegmt=True)
        return {"X-Version": etag, **{
            "strong": {"ETag": etag}, "weak": {"ETag": f"W/{etag}"},
            "date": {"Last-Modified": modified}, "none": {}}[self.validator]}

    def etag(self, language):
        return f'"{self.number}-{self.version}-{language if self.varies else "any"}"'

    def body(self, etag):
        """An ETag that ends in -cut belongs to a response whose length was too small."""
        chance = random.Random(etag.replace("-cut", ""))
        size = chance.randint(*self.sizes)
        start = chance.randrange(len(POOL) - size)
        return memoryview(POOL)[start:start + (size // 2 if "-cut" in etag else size)]


def resolve_range(header, size):
    """Returns the first byte and the end of a single range, or None if it is not satisfiable."""
    first, last = re.fullmatch(r"bytes=(\d*)-(\d*)", header).groups()
    if not first:
        return (max(0, size - int(last)), size) if size else None
    return (int(first), min(size, int(last) + 1) if last else size) if int(first) < size else None


class ResourceHandler(Handler):
    def send_head(self, status, headers):
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self.wfile.write(f"HTTP/1.1 {status} -\r\n{lines}\r\n".encode())

    def do_POST(self):
        self.send_head(204, {})

    def do_GET(self):
        resource = self.server.resources[int(self.path.rsplit("/", 1)[1])]
        chance = self.server.chance
        fault = chance.choice(FAULTS) if resource.faulty and chance.random() < 0.4 else None
        if fault == "error":
            self.send_head(503, {"Content-Length": 0})
            return
        if resource.quirk == "one-time-links" and not self.server.use_link(self.headers["X-Link"]):
            self.send_head(403, {"Content-Length": 0})
            return
        if fault == "changed":
            self.server.change(resource)
        etag = resource.etag(self.headers["X-Language"])
        headers = {**resource.validators(etag), "Cache-Control": resource.lifetime,
                   "Surrogate-Key": resource.tag, "X-User": self.headers.get("Cookie", "-")}
        validator = headers.get("ETag") or headers.get("Last-Modified", "")
        if not resource.ignores_ranges:
            headers["Accept-Ranges"] = "bytes"
        if resource.varies:
            headers["Vary"] = "X-Language"
        if self.headers.get("If-None-Match", self.headers["If-Modified-Since"]) == validator:
            self.send_head(304, headers)
            return
        status, body = 200, resource.body(etag)
        if resource.quirk == "compresses" and self.headers["Accept-Encoding"] == "gzip":
            # As nginx does, it ignores the range and weakens the ETag.
            headers.update({"Content-Encoding": "gzip", "ETag": f"W/{etag}",
                            "Cache-Control": "no-store"})
            body = gzip.compress(body, 0)
        elif self.headers["Range"] and not resource.ignores_ranges and \
                self.headers.get("If-Range", validator) == validator:
            span = resolve_range(self.headers["Range"], len(body))
            if not span:
                self.send_head(416, {"Content-Range": f"bytes */{len(body)}", "Content-Length": 0})
                return
            if self.headers["Range"] != self.headers["X-Range"]:  # the cache has chosen it
                span = {"rounds-ranges": (span[0] - span[0] % 100_000,
                                          min(len(body), span[1] + -span[1] % 100_000)),
                        "shortens-ranges": (span[0], min(span[1], span[0] + 700_000)),
                        }.get(resource.quirk, span)
            headers["Content-Range"] = f"bytes {span[0]}-{span[1] - 1}/{len(body)}"
            status, body = 206, body[span[0]:span[1]]
        self.send_body(resource, status, headers, body, fault)

    do_HEAD = do_GET

    def send_body(self, resource, status, headers, body, fault):
        chunked, length = resource.chunked, len(body)
        if self.command == "HEAD":
            body, fault, chunked = b"", None, False
        if fault == "changed-midway":
            self.server.change(resource)
            fault = "closed"
        may_lie = status == 200 and resource.validator == "strong"
        if fault == "closed" and body:
            body = body[:self.server.chance.randrange(length)]
        elif fault == "length-too-large" and may_lie:
            # The announced size is wrong, so no correct response may be combined with this one.
            headers["ETag"] = headers["X-Version"] = headers["ETag"][:-1] + '-long"'
            body, chunked = resource.body(headers["ETag"]), False
            length = len(body) + 7
        elif fault == "length-too-small" and may_lie:
            headers["ETag"] = headers["X-Version"] = headers["ETag"][:-1] + '-cut"'
            chunked, length = False, length // 2
        elif fault == "range-too-long" and status == 206:
            headers["X-Fault"] = fault
            length //= 2
            body = body[:length]
        if fault:
            headers["Connection"] = "close"
            self.close_connection = True
        headers.update({"Transfer-Encoding": "chunked"} if chunked else {"Content-Length": length})
        self.send_head(status, headers)
        for at in range(0, len(body), 100_000):
            piece = body[at:at + 100_000]
            self.wfile.write(b"%x\r\n%b\r\n" % (len(piece), piece) if chunked else piece)
        if chunked and fault != "closed":
            self.wfile.write(b"0\r\n\r\n")


class Origin(Server):
    def __init__(self, namespace, address, count, seed):
        self.chance = random.Random(seed)
        self.resources = [Resource(number, self.chance) for number in range(count)]
        self.lock = threading.Lock()
        self.used_links = set()
        super().__init__(namespace, address, ResourceHandler)

    def use_link(self, link):
        """Returns False if the link was used before."""
        with self.lock:
            is_new = link not in self.used_links
            self.used_links.add(link)
            return is_new

    def change(self, resource):
        """Returns the new version."""
        with self.lock:
            resource.version += 1
            return resource.version

    def outdate(self, resource, version):
        """Forbids the versions before this one."""
        with self.lock:
            resource.oldest_allowed = max(resource.oldest_allowed, version)
