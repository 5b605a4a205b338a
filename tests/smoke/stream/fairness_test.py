"""One client cannot take a node from the others, and loses nothing on a node with room."""

import contextlib
import json
import pathlib
import re
import select
import socket
import time

import harness
from cluster import Repeater
from greedy_clients import (GREEDY, HTTP2, PAGE, PLAIN, RELAY, UPGRADE, VISITOR, WAYS, Site,
                            connect, get, http2, secure_get, take_all, visit)
from lab import PATIENCE, own_processor, wait_until

SECONDS = 30 * PATIENCE
PROXY = "127.0.0.1"
SHARE = f'a client has its share; its new connections and requests are refused client={GREEDY}'
MEMORY_SHARE = f"has its share of stream.memory client={GREEDY}"
SLOTS, ADMITTED = 32, 24
GOAWAY = b"\0\0\x08\x07\0\0\0\0\0"


def outlast_idle_second():
    time.sleep(1.5)


def closed(clients):
    return select.select(clients, [], [], 0)[0]


class Fairness(harness.LabTest):
    def setUp(self):
        super().setUp()
        self.site, self.plane = Site(self.lab), None
        self.enterContext(self.site.here.entered())

    def start(self, workers=1, **settings):
        self.plane = self.site.start_weir(harness.BUILD, [own_processor()] * workers, **settings)
        self.addCleanup(harness.assert_clean_end, self.plane)

    def ask(self, address, request=get(PAGE), status=200, port=PLAIN):
        client = self.enterContext(connect(address, port, request, SECONDS))
        response = b""
        while not response.endswith(bytes(100) if status == 200 else b"\r\n\r\n"):
            response += client.recv(999) or self.fail(f"closed after {response}")
        self.assertIn(b"HTTP/1.1 %d " % status, response)
        return client

    def count(self, what):
        return sum(row[what] for row in self.plane.ask("show", "listeners")["listeners"])

    def holders(self):
        return self.plane.ask("show", "busiest")["holders"]

    def visit_beside(self, name, count, words=SHARE, **settings):
        way = WAYS[name]._replace(count=count)
        with self.subTest(name), contextlib.ExitStack() as stack:
            self.start(**settings)
            stack.callback(harness.assert_clean_end, self.plane)
            take_all(way, stack)
            wait_until(lambda: re.search(words, self.plane.process.said()), 60, words)
            wait_until(lambda: visit(way.visited, SECONDS), 30, "a page")
            self.assertEqual(GREEDY, self.holders()[0]["client"])

    def test_a_client_stops_at_its_share_of_the_descriptors(self):
        for name in "http1-at-server", "http1-tunnel", "http1-unread-file", "relay-queued":
            self.visit_beside(name, 300, workers=4, files=256)

    def test_a_burst_of_streams_leaves_descriptors_for_others(self):
        self.start(files=256)
        with contextlib.ExitStack() as stack:
            take_all(WAYS["http2-at-server"]._replace(count=4), stack)
            self.plane.process.wait_for_words("requests wait for file descriptors")
            used, = (row for row in self.plane.ask("show", "status")["budgets"]
                     if row["resource"] == "descriptors")
            self.assertLess(used["used"], used["budget"])
            wait_until(lambda: visit(PLAIN, SECONDS), 30, "a page")
            wait_until(lambda: visit(None, SECONDS), 30, "a page over HTTP/3")

    def test_a_busy_client_waits_its_turn_until_it_keeps_another_waiting(self):
        def stay_briefly():
            with contextlib.suppress(OSError), connect(GREEDY, PLAIN, get(PAGE), SECONDS) as client:
                if client.recv(999):
                    time.sleep(0.3)  # too short to be idle
                    return True
            return False
        self.start(connections=SLOTS)
        with contextlib.ExitStack() as stack:
            crowd = [Repeater(stay_briefly, 0.05) for _ in range(10 * ADMITTED)]
            for client in crowd:
                stack.callback(client.end)
            for client in crowd:
                stack.callback(client.stops.set)
            wait_until(lambda: all(client.done for client in crowd), 60, "everybody's turn")
            self.assertEqual(0, self.count("refused"))
            wait_until(lambda: visit(PLAIN, SECONDS) and self.count("refused"), 60, "a refusal")
            self.plane.process.wait_for_words(SHARE, 60)

    def test_a_client_stops_at_its_share_of_the_slots(self):
        for name in "http1-unread-closing", "relay-silent", "relay-queued":
            self.visit_beside(name, 150, connections=128)

    def test_a_client_stops_at_its_share_of_the_memory(self):
        self.visit_beside("tls-handshake", 900, files=4096)
        # Either its connections or its requests reach the share first.
        self.visit_beside("http2-unread-small", 400, words=f"{SHARE}|{MEMORY_SHARE}")

    def test_a_client_is_charged_for_the_responses_that_it_does_not_read(self):
        # With tiny segments, the kernel takes fewer bytes than its buffer seems to have space for.
        self.site.here.sysctl("net.ipv4.tcp_wmem=4096 1048576 1048576",
                              "net.ipv4.tcp_rmem=4096 1048576 1048576")
        self.start()
        with contextlib.ExitStack() as stack:
            for _ in range(30):
                client = stack.enter_context(socket.socket())
                client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                client.connect((GREEDY, PLAIN))
                client.sendall(get("/bytes/4000000"))

            def is_charged():
                worker = self.plane.ask("show", "workers")["stream_workers"][0]
                return (worker["memory_bytes"] > 1 << 20 and
                        self.holders()[0]["memory_bytes"] > worker["memory_bytes"] * 2 // 3)
            wait_until(is_charged, 30, "a charge for most of the memory")

    def test_idle_connections_on_other_workers_give_way(self):
        self.visit_beside("http1-idle", 300, "idle connections are closed", workers=16, files=384)

    def test_a_crowd_behind_one_address_loses_nothing_on_a_node_with_room(self):
        self.start(connections=256)
        idle = [self.ask(GREEDY) for _ in range(40)]
        outlast_idle_second()
        for _ in range(70):
            self.ask(GREEDY, get("/hold", UPGRADE), 101)
        self.ask(GREEDY)
        self.assertEqual(([], 0), (closed(idle), self.count("refused")))
        self.assertEqual([(GREEDY, 111, 70)], [(row["client"], row["connections"], row["requests"])
                                               for row in self.holders()])

    def test_a_refused_client_is_counted_and_returns_once_it_has_let_go(self):
        self.start(connections=SLOTS)
        with contextlib.ExitStack() as stack:
            take_all(WAYS["relay-silent"]._replace(count=SLOTS), stack)
            wait_until(lambda: self.count("refused"), 30, "a refusal")
        wait_until(lambda: not self.holders(), 30, "the end of the relays")

        def is_served():
            with contextlib.suppress(OSError), connect(GREEDY, RELAY, get(PAGE), SECONDS) as client:
                return client.recv(1)
            return False
        wait_until(is_served, 30, "a page")

    def test_the_oldest_idle_connection_of_the_heaviest_client_goes_first(self):
        self.start(connections=SLOTS, web={"trusted-proxies": [PROXY]})
        spared = [self.ask(address) for address in [PROXY] * 12 + [VISITOR] * 2]
        spared.append(self.ask(GREEDY, get(PAGE) + b"GET /"))  # its next request has begun
        heavy = []
        for _ in range(ADMITTED - len(spared)):
            heavy.append(self.ask(GREEDY))
            time.sleep(0.005)  # ages have a resolution of a millisecond
        outlast_idle_second()
        self.assertEqual([], closed(spared + heavy))
        self.ask(VISITOR)
        self.assertEqual([], closed(spared))
        self.assertIn(closed(heavy), (heavy[:1], heavy[:2]))
        self.assertIn(self.count("evicted"), (1, 2))

    def test_a_connection_stays_for_a_second_after_its_response(self):
        self.start(connections=SLOTS)
        began = time.monotonic()
        oldest = self.ask(GREEDY)
        time.sleep(0.005)
        for _ in range(ADMITTED - 1):
            self.ask(GREEDY)
        self.ask(VISITOR)
        self.assertGreaterEqual(time.monotonic() - began, 1)
        self.assertTrue(closed([oldest]))

    def test_http2_gets_goaway(self):
        self.start(connections=SLOTS)
        first = self.enterContext(connect(GREEDY, HTTP2, http2(PAGE, streams=0), SECONDS))
        first.recv(999)
        time.sleep(0.005)
        for _ in range(ADMITTED):
            self.ask(GREEDY)
        self.assertIn(GOAWAY, b"".join(iter(lambda: first.recv(999), b"")))

    def test_a_proxy_is_charged_for_none_of_its_clients(self):
        for web, header, more in (
                ({"accept-proxy-protocol": [PROXY]}, "PROXY TCP4 {} 10.0.0.1 1 80\r\n", ""),
                ({"trusted-proxies": [PROXY]}, "", "X-Forwarded-For: {}\r\n")):
            with self.subTest(web), contextlib.ExitStack() as stack:
                def request(client, path, fields=""):
                    return header.format(client).encode() + get(path, fields + more.format(client))
                self.start(connections=128, web=web)
                stack.callback(harness.assert_clean_end, self.plane)
                for _ in range(48):
                    stack.enter_context(connect(PROXY, PLAIN, request(GREEDY, "/hold", UPGRADE)))
                self.plane.process.wait_for_words(SHARE, 60)
                self.ask(PROXY, request(VISITOR, PAGE))
                self.assertNotIn(PROXY, [row["client"] for row in self.holders()])

    def test_connections_have_a_budget_of_their_own(self):
        def budget():
            return next(row for row in self.plane.ask("show", "status")["budgets"]
                        if row["resource"] == "connection-memory-mib")
        self.start()
        self.assertEqual((0, 42, 56), tuple(map(budget().get, ("used", "budget", "limit"))))
        with contextlib.ExitStack() as stack:
            for _ in range(200):
                stack.enter_context(secure_get(GREEDY, SECONDS)).recv(999)
            self.assertEqual(3, budget()["used"])
            self.assertLess(self.plane.ask("show", "workers")["stream_workers"][0]["memory_bytes"],
                            1 << 20)
        wait_until(lambda: budget()["used"] == 0, 30, "the memory's return")
        config = json.loads(pathlib.Path(self.plane.file).read_bytes())
        config["stream"]["compression-memory"] = "16MiB"
        self.plane.reload(config)
        wait_until(lambda: budget()["limit"] == 48, 30, "the budget of a fresh start")


if __name__ == "__main__":
    harness.main()
