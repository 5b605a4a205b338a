"""Memory follows the load, and a host that refuses more of it does not end the data plane.
WEIR_HOSTS and WEIR_WORKERS set the size of the test of workers, which prints what it measures."""

import contextlib
import http.client
import os
import pathlib
import re
import resource
import socket

import brotli

import harness
import http_server
from lab import PATIENCE, wait_until
from streams import HOST, PLAIN, StreamTest, backend, configuration, request_once, upgraded

HOSTS = int(os.environ.get("WEIR_HOSTS", "300"))
WORKERS = int(os.environ.get("WEIR_WORKERS", "5"))
ORIGIN, FAST_ORIGIN = 9001, 9002
MIB = 1 << 20
PAGE = os.urandom(MIB // 2).hex().encode()
LISTENERS = [{"name": "web", "address": f"{HOST}:{PLAIN}"}]


class Origin(http_server.Handler):
    def do_GET(self):
        with contextlib.suppress(ConnectionError):
            self.respond(200, {"Cache-Control": "max-age=3600", "Content-Type": "text/html"},
                         PAGE * (12 if self.path == "/large" else 1))


def sites(count, port=ORIGIN, tag="", **sections):
    routes = [{"name": f"site{n}{tag}", "hosts": [f"site{n}.test"], "backend": f"site{n}"}
              for n in range(count)]
    routes.append({"name": "page", "backend": "site0", "compression": "on"})
    return configuration(listeners=LISTENERS, routes=routes,
                         backends=[backend(f"site{n}", port) for n in range(count)], **sections)


def memory(plane, *fields):
    status = pathlib.Path(f"/proc/{plane.process.pid}/status").read_text(encoding="utf-8")
    return sum(int(re.search(rf"{field}:\s*(\d+)", status)[1]) << 10 for field in fields)


class Memory(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.enterClassContext(http_server.Server(cls.here, (HOST, ORIGIN), Origin))
        cls.enterClassContext(cls.here.entered())

    def skip_under_sanitizer(self):
        if harness.is_sanitized(self.new_plane("").binary):
            self.skipTest("a sanitizer has an allocator of its own, which ends at a limit")

    def leave(self, plane, spare, limit=resource.RLIMIT_DATA):
        """Lets the process map only `spare` more bytes, or any number for None."""
        used = memory(plane, "VmData" if limit == resource.RLIMIT_DATA else "VmSize")
        resource.prlimit(plane.process.pid, limit,
                         (resource.RLIM_INFINITY if spare is None else used + spare,
                          resource.RLIM_INFINITY))

    def serve_all_sites(self, count, workers):
        """Returns the resident memory after each worker has served each site."""
        config = sites(count, FAST_ORIGIN)
        config["stream"]["cores"] *= workers
        plane = self.new_plane(config).start(resolved=False)
        with contextlib.ExitStack() as stack:
            stack.callback(harness.assert_clean_end, plane)
            clients = {}
            while len(clients) < workers:
                client = stack.enter_context(contextlib.closing(
                    http.client.HTTPConnection(HOST, PLAIN, 30 * PATIENCE)))
                before = [each["accepted"] for each in plane.call("show.workers")["stream_workers"]]
                self.get([client], 0)
                after = [each["accepted"] for each in plane.call("show.workers")["stream_workers"]]
                clients[[a > b for a, b in zip(after, before)].index(True)] = client
            for site in range(count):
                self.get(clients.values(), site)
            self.assertIsNotNone(plane.ask("show", "routes")["routes"][count - 1]["p50_us"])
            return memory(plane, "VmRSS")

    def get(self, clients, site):
        for client in clients:
            client.request("GET", "/", headers={"Host": f"site{site}.test"})
        for client in clients:
            with client.getresponse() as response:
                self.assertEqual(200, response.status, response.read())

    def test_a_further_worker_takes_little_for_each_site(self):
        self.skip_under_sanitizer()
        self.stream_plane(configuration(
            listeners=[{"name": "origin", "address": f"{HOST}:{FAST_ORIGIN}"}],
            routes=[{"name": "all", "respond": {"status": 200}}]), "origin")
        one, many = self.serve_all_sites(HOSTS, 1), self.serve_all_sites(HOSTS, WORKERS)
        bare = self.serve_all_sites(1, WORKERS) - self.serve_all_sites(1, 1)
        each = (many - one - bare) / (WORKERS - 1) / (HOSTS - 1)
        print(f"{HOSTS} sites: {one // MIB} MiB with 1 worker, {many // MIB} MiB with {WORKERS}, "
              f"{each / 1024:.1f} KiB per site and further worker")
        self.assertLess(each, 6 << 10)

    def test_an_old_process_keeps_only_the_object_that_it_sends(self):
        plane = self.stream_plane(configuration(
            listeners=LISTENERS, cache={"memory": "128MiB"}, backends=[backend("app", ORIGIN)],
            routes=[{"name": "all", "backend": "app", "cache": "on"}]))
        for path in *range(64), "large":
            self.assertEqual(200, request_once(f"/{path}").status)
        client = self.enterContext(contextlib.closing(
            http.client.HTTPConnection(HOST, PLAIN, 30 * PATIENCE)))
        client.connect()
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        client.request("GET", "/large")
        response = client.getresponse()
        self.assertIn("hit", response.getheader("Cache-Status"))
        full = memory(plane, "RssAnon")

        def finish_later():
            wait_until(lambda: memory(plane, "RssAnon") < full - 40 * MIB, 30, "fewer pages")
            self.assertTrue(PAGE * 12 == response.read())
            client.close()
        with upgraded(plane, finish_later):
            self.assertEqual(200, request_once("/0").status)

    def test_a_reload_is_refused_until_memory_suffices(self):
        self.skip_under_sanitizer()
        included = self.file("sites.yaml", b"")
        for limit, includes in (resource.RLIMIT_DATA, False), (resource.RLIMIT_AS, True):
            plane = self.new_plane(sites(1)).start(resolved=False)
            with self.subTest(limit=limit), contextlib.ExitStack() as stack:
                stack.callback(harness.assert_clean_end, plane)
                plane.write({**sites(1500), **({"include": included} if includes else {})})
                for spare in range(0, 256 * MIB, 3 * MIB):
                    self.leave(plane, spare, limit)
                    reload = plane.ctl("reload", check=False)
                    if reload.returncode == 0:
                        break
                    self.assertIn("out of memory", reload.stderr)
                    self.assertEqual(1, plane.revision())  # this also starts a thread
                    self.assertEqual(200, request_once("/").status)
                self.assertGreater(spare, 0)
                self.assertEqual(2, plane.revision())
                self.leave(plane, None, limit)

    def test_an_encoder_without_memory_fails_one_response(self):
        self.skip_under_sanitizer()
        plane = self.stream_plane(sites(1))
        self.assertEqual(PAGE, request_once("/").body)
        self.leave(plane, 0)

        def fails():
            """Each response that is left unread keeps an encoder."""
            client = self.enterContext(socket.create_connection((HOST, PLAIN), 30 * PATIENCE))
            client.sendall(b"GET /large HTTP/1.1\r\nHost: a\r\nAccept-Encoding: br\r\n\r\n")
            client.recv(1)
            return "compress a response" in plane.process.said()
        wait_until(fails, 30, "an encoder without memory")
        self.leave(plane, None)
        self.assertEqual(PAGE, brotli.decompress(request_once("/", {"Accept-Encoding": "br"}).body))

    def test_resource_limits_are_the_budget(self):
        self.skip_under_sanitizer()
        for option, limit in ("--data", 1024), ("--as", 12288):
            plane = self.new_plane(sites(1))
            plane.under = ["prlimit", f"{option}={limit * MIB}"]
            with self.subTest(option), contextlib.ExitStack() as stack:
                stack.callback(harness.assert_clean_end, plane.start(resolved=False))
                worker = plane.ask("show", "workers")["stream_workers"][0]
                self.assertLessEqual(worker["memory_limit_bytes"], limit * MIB // 4)
                self.assertEqual(PAGE, request_once("/").body)
                budget = plane.ask("show", "status")["budgets"][1]
                self.assertEqual("memory-mib", budget["resource"])
                self.assertLessEqual(budget["limit"], limit)
                if option == "--data":
                    self.assertAlmostEqual(memory(plane, "VmData") / MIB, budget["used"], delta=32)

    def test_the_budgets_fit_into_what_a_resource_limit_leaves_unmapped(self):
        self.skip_under_sanitizer()
        limit = memory(self.stream_plane(configuration(
            listeners=[{"name": "idle", "address": f"{HOST}:{FAST_ORIGIN}"}],
            routes=[{"name": "all", "respond": {"status": 200}}]), "idle"), "VmData") + 64 * MIB
        plane = self.new_plane(sites(1))
        plane.under = ["prlimit", f"--data={limit}"]
        self.addCleanup(harness.assert_clean_end, plane.start(resolved=False))
        self.assertEqual(PAGE, request_once("/").body)
        budgets = {each["resource"]: each for each in plane.ask("show", "status")["budgets"]}
        granted = (plane.ask("show", "workers")["stream_workers"][0]["memory_limit_bytes"] +
                   budgets["connection-memory-mib"]["limit"] * MIB)
        self.assertLess(granted, 64 * MIB)
        self.assertGreater(granted, 16 * MIB)

    def test_a_start_names_the_resource_limit_that_stops_it(self):
        self.skip_under_sanitizer()
        plane = self.new_plane(sites(1))
        plane.under = ["prlimit", f"--data={200 * MIB}"]
        self.assertEqual(1, plane.launch().wait(30))
        self.assertIn("RLIMIT_DATA or RLIMIT_AS is set", plane.process.said())


if __name__ == "__main__":
    harness.main()
