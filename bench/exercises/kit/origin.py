"""An HTTP server with a known capacity. It runs in the exercise's own event loop."""

import asyncio
import contextlib
import heapq
import time

from kit.rig import Config


class Origin:
    """Each request takes one of `workers` for `service_s`. The others wait in arrival order. Like
    most real servers, it also works on requests whose client has left."""

    def __init__(self, service_s: float, workers: int = 10000, headers: str = "",
                 body: str = "ok\n") -> None:
        self.service_s, self.headers, self.body = service_s, headers, body
        self.arrivals: list[float] = []  # time.monotonic() of each request
        self.paths: list[bytes] = []
        self.in_flight = self.peak_in_flight = 0
        self.running = asyncio.Event()  # while it is clear, no request completes
        self.running.set()
        # A heap of the times at which the workers become free. If each request began only when the
        # previous sleep has returned, late timers would lower the capacity.
        self.free_at = [0.0] * workers

    async def start(self) -> str:
        server = await asyncio.start_server(self.serve, "127.0.0.1", 0, backlog=4096)
        return f"127.0.0.1:{server.sockets[0].getsockname()[1]}"

    def pause(self, seconds: float) -> None:
        self.running.clear()
        self.free_at = [time.monotonic() + seconds] * len(self.free_at)
        asyncio.get_running_loop().call_later(seconds, self.running.set)

    async def work(self) -> None:
        now = time.monotonic()
        self.arrivals.append(now)
        self.in_flight += 1
        self.peak_in_flight = max(self.peak_in_flight, self.in_flight)
        end = max(now, self.free_at[0]) + self.service_s
        heapq.heapreplace(self.free_at, end)
        await asyncio.sleep(end - now)
        await self.running.wait()
        self.in_flight -= 1

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with (contextlib.closing(writer),
              contextlib.suppress(asyncio.IncompleteReadError, asyncio.CancelledError, OSError)):
            while True:
                self.paths.append((await reader.readuntil(b"\r\n\r\n")).split()[1])
                await self.work()
                writer.write(f"HTTP/1.1 200 OK\r\n{self.headers}"
                             f"Content-Length: {len(self.body)}\r\n\r\n{self.body}".encode())


async def backend_of(origins: list[Origin], settings: Config,
                     route: Config | None = None) -> Config:
    """Starts the origins, and returns a configuration that sends every request to them."""
    servers = [{"name": f"s{index}", "address": await origin.start()}
               for index, origin in enumerate(origins)]
    return {"backends": [{"name": "app", "servers": servers} | settings],
            "routes": [{"name": "all", "backend": "app"} | (route or {})]}
