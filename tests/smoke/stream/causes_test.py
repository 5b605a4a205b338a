"""The access log and the views name each attempt's cause."""

import socket
import struct

import harness
from incidents import BAD, GOOD, NOBODY, Scene
from lab import own_processor, wait_until
from streams import HOST, backend, request_once, wait_for_records

REQUEST = b"GET / HTTP/1.1\r\nHost: site\r\n\r\n"
RESPONSE = b"HTTP/1.1 204 OK\r\n\r\n"
RESET = struct.pack("ii", 1, 0)  # for SO_LINGER


def in_order(*ports):
    app = backend("app", *ports)
    for priority, server in enumerate(app["servers"]):
        server["priority"] = priority
    return app


def attempts(record):
    return [(each["server"], each.get("cause"), each.get("status")) for each in record["attempts"]]


class Causes(harness.LabTest):
    def start(self, *arguments, **more):
        self.scene, self.log = Scene(self), self.lab.path("access.log")
        self.scene.start(*arguments, **more,
                         stream={"cores": [own_processor()], "access-log": self.log})
        return self.scene

    def test_a_retried_request_lists_each_attempt_and_a_plain_one_none(self):
        scene = self.start(in_order(BAD, NOBODY, GOOD))
        scene.get("/crash", 1)
        scene.get("/shop", 1)
        retried, plain = wait_for_records(self.log, 2)
        self.assertEqual([("s1", "closed", None), ("s2", "refused", None), ("s3", None, 200)],
                         attempts(retried))
        self.assertEqual(set(), {"attempts", "party", "detail"} & plain.keys())
        self.assertRegex(scene.ctl("show", "servers"), r"s2 .* refused: ECONNREFUSED, \d+ s ago\n")

    def test_a_tunnel_lists_them_too(self):
        scene = self.start(in_order(NOBODY, GOOD), listener={"protocol": "tcp", "backend": "app"},
                           routes=[])
        scene.get("/", 1)
        self.assertEqual([("s1", "refused", None), ("s2", None, None)],
                         attempts(wait_for_records(self.log)[0]))

    def second_request(self, end):
        """`end` gets the client, and the server's end of a connection that has served once."""
        scene = self.start(backend("app", NOBODY))
        with scene.here.entered(), socket.create_server((HOST, NOBODY)) as listener, \
                scene.connect() as client:
            client.sendall(REQUEST)
            with listener.accept()[0] as server:
                server.recv(999)
                server.sendall(RESPONSE)
                client.recv(999)
                client.sendall(b"POST / HTTP/1.1\r\nHost: site\r\nContent-Length: 1\r\n\r\na")
                end(server)
            self.assertIn(b" 502 ", client.recv(999))
        return wait_for_records(self.log, status=502)[0]

    def test_a_server_that_has_read_the_request_did_not_close_an_idle_connection(self):
        record = self.second_request(lambda server: server.recv(999))
        self.assertEqual(([("s1", "closed", None)], "server"), (attempts(record), record["party"]))

    def test_one_that_closes_before_it_reads_did(self):
        record = self.second_request(lambda server: server.recv(1, socket.MSG_PEEK))
        self.assertEqual([("s1", "idle-close", None)], attempts(record))

    def test_a_client_that_leaves_at_once_is_not_the_servers_fault(self):
        scene = self.start(route={"slow-threshold": "1h"})
        client, = scene.hang(1)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
        client.close()
        record, = wait_for_records(self.log)
        self.assertEqual(("client-gone", "client"), (record["refusal"], record["party"]))
        server = scene.plane.ask("show", "servers")["servers"][1]
        self.assertIsNone(server["last_failure"])
        self.assertIsNotNone(server["first_byte_p99_us"])

    def test_one_that_gives_up_in_the_queue_is_not_to_blame_either(self):
        scene = self.start({"total-requests": 1, "queue-timeout": "5m"}, {"slow-threshold": "1ms"})
        with scene.hang(1)[0]:
            with scene.connect() as client:
                client.sendall(REQUEST)
                wait_until(lambda: "queued" in scene.ctl("show", "connections"), 30, "the queue")
            record, = wait_for_records(self.log)
            self.assertEqual(("server", "queued"), (record["party"], record["detail"]))

    def test_nor_is_one_that_gives_up_on_a_stalled_body(self):
        scene = self.start(route={"slow-threshold": "1ms"})
        with scene.connect() as client:
            client.sendall(REQUEST.replace(b"/ ", b"/stall "))
            self.assertIn(b" 200 ", client.recv(999))
            wait_until(lambda: "sending" in scene.ctl("show", "connections"), 30, "the body")
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
        record, = wait_for_records(self.log)
        self.assertEqual(("server", "body"), (record["party"], record["attempts"][0]["phase"]))

    def test_an_error_page_does_not_take_over_the_failure(self):
        page = {"status": 502, "reroute": {"path": "/shop"}}
        scene = self.start(backend("app", NOBODY), {"error-pages": [page], "slow-threshold": "1h"})
        scene.get("/", 1)
        wait_for_records(self.log, status=502)
        self.assertEqual([("site", "refused")], [(each["route"], each["cause"]) for each in
                                                 scene.plane.ask("show", "failures")["failures"]])

    def test_a_list_that_is_cut_says_so(self):
        scene = self.start(route={"slow-threshold": "1h"})
        scene.get("/status/500", 1)
        scene.get("/cut", 1)
        wait_for_records(self.log, 2)
        self.assertIn("raise --limit", scene.ctl("show", "failures", "--limit", "1"))
        self.assertNotIn("raise --limit", scene.ctl("show", "failures"))

    def test_the_cache_says_why_it_stored_nothing_and_counts_no_miss_as_a_hit(self):
        scene = self.start(route={"cache": "on"}, cache={"memory": "16MiB"})
        scene.get("/", 1)
        self.assertEqual("no-lifetime", wait_for_records(self.log)[0]["cache_reason"])
        with scene.here.entered():
            for agent in "abcc":
                request_once("/varies", {"User-Agent": agent})
        objects = scene.plane.ask("cache", "top")["objects"]
        self.assertEqual(1, sum(each["hits"] for each in objects))


if __name__ == "__main__":
    harness.main()
