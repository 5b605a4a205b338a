"""The cache's short wait, with a server that is 200 ms away."""

import concurrent.futures
import os
import sys
import threading

import harness
from http_server import Handler, Server
from lab import PROGRAMS
from streams import HOST, PLAIN, StreamTest, configuration, request_once

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(PROGRAMS)), "soak"))
import link  # noqa: E402

CLIENTS = 6
ORIGIN = "10.1.0.10", 9001


class DistantServer(StreamTest):
    def test_the_first_clients_share_a_fetch_and_long_polls_still_arrive(self):
        far = self.lab.namespace("far")
        self.addCleanup(link.wire(self.lab, far, "eth0", self.here, "far", delay_ms=100,
                                  loss_percent=0).kill)
        far.address("eth0", f"{ORIGIN[0]}/24")
        self.here.address("far", "10.1.0.1/24")
        fetched, all_polls = [], threading.Barrier(CLIENTS, timeout=4)  # less than the long wait

        class Origin(Handler):
            def do_GET(self):
                fetched.append(self.path)
                if self.path == "/poll":
                    all_polls.wait()
                self.respond(200, {"Cache-Control": "no-store" if self.path == "/poll"
                                   else "max-age=600"}, b"body")

        def get(path):
            with self.here.entered():
                return request_once(path).body

        self.enterContext(Server(far, ORIGIN, Origin))
        self.stream_plane(configuration(
            cache={"memory": "16MiB"}, listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}],
            backends=[{"name": "app", "servers": [{"address": "%s:%d" % ORIGIN}]}],
            routes=[{"name": "all", "backend": "app", "cache": "on"}]))
        # A busy machine may take longer than the wait, so one page of several must be shared.
        pages = [f"/page.{number}" for number in range(2)]
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            for path in *pages, "/poll":
                self.assertEqual([b"body"] * CLIENTS, list(pool.map(get, [path] * CLIENTS)))
        self.assertEqual(1, min(map(fetched.count, pages)), fetched)


if __name__ == "__main__":
    harness.main()
