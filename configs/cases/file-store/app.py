"""An HTTP gateway to a mounted MooseFS: uploads, downloads and byte ranges.

    app.py ADDRESS DIRECTORY

The MooseFS client asks the master where a file's chunks are, and reads them from chunk servers.
It also turns to another copy if a server fails, so the gateway sees only a directory.
"""

import os
import re
import sys
import tempfile
from pathlib import Path
from typing import BinaryIO

from configs.cases.service import Request, Response, serve

NAME = re.compile(r"\w[\w.-]{0,199}", re.ASCII)
RANGE = re.compile(r"bytes=(\d{1,18})-(\d{0,18})")


class Gateway:
    def __init__(self, directory: str) -> None:
        self.directory = Path(directory)

    def upload(self, name: str, body: bytes) -> Response:
        """Task: store the body as a file in self.directory, and return status 201.

        Respond only when a chunk server has the data. A reader that has opened an earlier file of
        this name must still get all of that file, and no reader may see a part of the new one.
        Clients cannot request names that begin with a dot.
        """
        fd, temporary = tempfile.mkstemp(prefix=".", dir=self.directory)
        with open(fd, "wb") as file:
            file.write(body)
            file.flush()
            os.fsync(fd)
        os.rename(temporary, self.directory / name)
        return Response(201)

    def download(self, name: str, request: Request) -> Response:
        with open(self.directory / name, "rb") as file:
            status = os.fstat(file.fileno())
            # Weir joins slices from several responses only if they have one strong validator.
            etag = f'"{status.st_ino:x}-{status.st_mtime_ns:x}-{status.st_size:x}"'
            if request.headers.get("If-None-Match") == etag:
                response = Response(304)
            else:
                response = self.read(file, status.st_size, etag, request)
        if response.status != 416:
            response.headers |= {"ETag": etag, "Accept-Ranges": "bytes",
                                 "Cache-Control": "max-age=3600"}
        return response

    def read(self, file: BinaryIO, size: int, etag: str, request: Request) -> Response:
        """Task: return the part of the file that request.headers.get("Range") asks for.

        `bytes=FIRST-LAST` includes LAST, which can be missing or beyond the file's end. The
        response is 206 with `Content-Range: bytes FIRST-LAST/SIZE` for the bytes that it has, or
        416 with `Content-Range: bytes */SIZE` if there are none. Return the whole file with 200 if
        Range does not match RANGE, or if the request has an If-Range other than `etag`.
        """
        wanted = RANGE.fullmatch(request.headers.get("Range", ""))
        if not wanted or request.headers.get("If-Range", etag) != etag:
            return Response(200, file.read())
        first, last = int(wanted[1]), min(int(wanted[2] or size), size - 1)
        if first > last:
            return Response(416, b"", {"Content-Range": f"bytes */{size}"})
        file.seek(first)
        return Response(206, file.read(last + 1 - first),
                        {"Content-Range": f"bytes {first}-{last}/{size}"})

    def handle(self, request: Request) -> Response:
        try:
            match request.method, request.path:
                case "PUT", ["files", name] if NAME.fullmatch(name):
                    return self.upload(name, request.body)
                case "GET", ["files", name] if NAME.fullmatch(name):
                    return self.download(name, request)
        except FileNotFoundError:
            pass
        except OSError as error:
            print(error, file=sys.stderr)
            return Response(503, {"error": "the file system does not respond"})
        return Response(404)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    serve(sys.argv[1], Gateway(sys.argv[2]).handle)
