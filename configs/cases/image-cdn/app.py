"""The origin of an image CDN. It signs links, renders images, and purges a photo that changes.

    app.py ADDRESS SIGNING-KEYS EDGE,... SHIELD,...
"""

import collections
import hmac
import http.client
import random
import struct
import sys
import threading
import time
import zlib
from contextlib import closing
from pathlib import Path

from configs.cases.service import Request, Response, serve

WIDTHS = (64, 128, 256)
LINK_SECONDS = 3600


def render(photo: int, version: int, width: int) -> bytes:
    """Returns a gray PNG of noise, which compresses as badly as a photo."""
    def chunk(kind: bytes, data: bytes) -> bytes:
        return (struct.pack(">I", len(data)) + kind + data
                + struct.pack(">I", zlib.crc32(kind + data)))

    pixels = random.Random(f"{photo}/{version}")
    rows = b"".join(b"\0" + pixels.randbytes(width) for _ in range(width))
    return (b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", struct.pack(">IIB4x", width, width, 8))
            + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b""))


def purge(cache: str, tag: str) -> bool:
    """Removes every object with this tag from one cache. Returns whether the cache confirmed."""
    with closing(http.client.HTTPConnection(cache, timeout=30)) as connection:
        try:
            connection.request("PURGE", "/", headers={"Surrogate-Key": tag})
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False


class Origin:
    def __init__(self, keys: Path, edges: list[str], shields: list[str]) -> None:
        self.key_id, self.secret = keys.read_text(encoding="ascii").split()[0].split(":")
        self.edges, self.shields = edges, shields
        self.versions: collections.Counter[int] = collections.Counter()
        self.renders = 0
        self.lock = threading.Lock()

    def sign(self, host: str, path: str, seconds: int) -> str:
        """Task: return a link to `path` that expires in `seconds`.

        The link is TARGET&signature=MAC, and TARGET is PATH?expires=UNIX-SECONDS&key-id=KEY-ID.
        MAC is the hexadecimal HMAC-SHA256 of three lines, without a final newline: GET, the host in
        lower case, and TARGET. Its key is the text of self.secret.
        """
        target = f"{path}?expires={int(time.time()) + seconds}&key-id={self.key_id}"
        mac = hmac.new(self.secret.encode(), f"GET\n{host.lower()}\n{target}".encode(), "sha256")
        return f"{target}&signature={mac.hexdigest()}"

    def album(self, request: Request, photo: int) -> Response:
        """A real site would check here that the user may see the photo."""
        seconds = min(int(request.query.get("ttl", LINK_SECONDS)), LINK_SECONDS)
        return Response(200, [self.sign(request.headers["Host"], f"/images/{photo}/{width}",
                                        seconds) for width in WIDTHS])

    def image(self, photo: int, width: int) -> Response:
        with self.lock:
            self.renders += 1
        return Response(200, render(photo, self.versions[photo], width),
                        {"Content-Type": "image/png"} | self.cache_headers(photo))

    def cache_headers(self, photo: int) -> dict[str, str]:
        """Task: return the headers that control the caching of each size of a photo.

        By Cache-Control, shared caches keep an image for a day, and browsers for a minute.
        Surrogate-Key has the image's tag, a word by which purge() finds it.
        """
        return {"Surrogate-Key": f"photo-{photo}",
                "Cache-Control": "public, max-age=60, s-maxage=86400"}

    def invalidate(self, photo: int) -> list[str]:
        """Task: remove a replaced photo, and no other, from self.edges and self.shields.

        Return the caches that did not confirm. Viewers keep requesting the photo meanwhile. An edge
        fetches what it lacks from a shield, and a shield from this origin.
        """
        # An edge that was purged first could fetch the old image again, and would then keep it.
        return [cache for cache in self.shields + self.edges if not purge(cache, f"photo-{photo}")]

    def replace(self, photo: int) -> Response:
        with self.lock:
            self.versions[photo] += 1
        missed = self.invalidate(photo)
        return Response(200, {"version": self.versions[photo], "not-purged": missed})

    def handle(self, request: Request) -> Response:
        match request.method, request.path:
            case "GET", ["albums", photo]:
                return self.album(request, int(photo))
            case "GET", ["images", photo, width] if int(width) in WIDTHS:
                return self.image(int(photo), int(width))
            case "PUT", ["photos", photo]:
                return self.replace(int(photo))
            case "GET", ["renders"]:
                return Response(200, self.renders)
        return Response(404)


if __name__ == "__main__":
    address, keys_file, edge_list, shield_list = sys.argv[1:]
    serve(address, Origin(Path(keys_file), edge_list.split(","), shield_list.split(",")).handle)
