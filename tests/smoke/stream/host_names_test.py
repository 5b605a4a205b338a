"""A server with a host name follows DNS: it outlives a failure, but not the loss of its name."""

import http.client
import itertools
import os
import time

import harness
from http_server import Handler, Server
from lab import wait_until
from name_server import NameServer, with_resolv_conf
from streams import HOST, PLAIN, StreamTest, backend, configuration, request_once, upgraded

ORIGIN, OTHER = 9001, "127.0.0.2"


class Origin(Handler):
    def do_GET(self):
        self.respond(200, {}, self.connection.getsockname()[0].encode())


class HostNames(StreamTest):
    def get(self):
        with self.here.entered():
            return request_once("/")

    def test_a_name_without_an_address_loses_its_server_after_30_s(self):
        names = NameServer(self, self.here, itertools.repeat([HOST]))
        self.enterContext(Server(self.here, ("0.0.0.0", ORIGIN), Origin))
        app = backend("app", ORIGIN)
        app["servers"][0]["address"] = f"app.test.:{ORIGIN}"
        listener = {"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app"}
        plane = self.new_plane(configuration(listeners=[listener], backends=[app]))
        plane.under = with_resolv_conf(self.lab)
        self.addCleanup(harness.assert_clean_end, plane)
        plane.start(resolved=False)
        wait_until(lambda: self.get().body == HOST.encode(), 30, "the first address")

        for answer in None, []:
            began = time.monotonic()
            names.answers, count = itertools.repeat(answer), names.count
            wait_until(lambda: names.count >= count + 2, 30, "two queries")
            self.assertEqual(HOST.encode(), self.get().body)
        wait_until(lambda: self.get().status == 503, 60, "the loss of the address")
        self.assertGreaterEqual(time.monotonic() - began, 30)
        names.answers = itertools.repeat([OTHER])
        wait_until(lambda: self.get().body == OTHER.encode(), 30, "the new address")

    def test_an_old_process_follows_names_and_discovery(self):
        def ask(connection, path):
            connection.request("GET", path)
            return connection.getresponse().read().decode()

        def publish(address):
            names.answers = itertools.repeat([address])
            os.rename(self.file("source.new", f"{address}:{ORIGIN}\n".encode()), source)

        def deploy():
            publish(OTHER)
            for path, connections in idle.items():
                # The old process closes a connection after one more response.
                seen = []
                for connection in connections:
                    seen.append(ask(connection, path))
                    if seen[-2:] == [OTHER] * 2:  # so the servers do not just take turns
                        break
                    time.sleep(0.3)
                self.assertEqual([OTHER] * 2, seen[-2:], path)
                for connection in connections:
                    connection.close()

        names, source = NameServer(self, self.here, None), self.lab.path("source")
        publish(HOST)
        self.enterContext(Server(self.here, ("0.0.0.0", ORIGIN), Origin))
        discover = {"file": source, "removal-delay": "1s", "max-removed-percent": 100}
        plane = self.new_plane(configuration(
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}],
            routes=[{"paths": [f"/{name}"], "backend": name} for name in ("named", "found")],
            backends=[{"name": "named", "servers": [f"app.test.:{ORIGIN}"]},
                      {"name": "found", "balancer": "round-robin", "discover": discover}]))
        plane.under = with_resolv_conf(self.lab)
        self.addCleanup(harness.assert_clean_end, plane)
        plane.start(resolved=False)
        self.enterContext(self.here.entered())
        wait_until(lambda: request_once("/named").status == 200, 30, "the first address")
        idle = {path: [http.client.HTTPConnection(HOST, PLAIN, 60) for _ in range(80)]
                for path in ("/named", "/found")}
        self.assertEqual({HOST}, {ask(each, path) for path in idle for each in idle[path]})
        with upgraded(plane, deploy):
            wait_until(lambda: request_once("/found").body == OTHER.encode(), 30, "the new process")


if __name__ == "__main__":
    harness.main()
