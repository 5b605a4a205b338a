"""What nodes know about each other, node drains without BGP, stops, and commands for all nodes."""

import contextlib
import http.client
import json
import pathlib
import signal
import socket

import harness
from cluster import Local
from lab import PATIENCE, wait_until
from frozen import frozen_thread
from operations import OperationsTest, form_cluster
from servers import wait_for_listener
from streams import HOST, PLAIN

HTTP2_HELLO = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
HTTP2_GET = b"\0\0\6\1\5\0\0\0\1\x82\x86\x84\1\1a"
HEADERS, GOAWAY = 1, 7


def read_frames(stream, *types):
    """Reads HTTP/2 frames until it has seen all these types."""
    missing = set(types)
    while missing:
        head = stream.read(9)
        stream.read(int.from_bytes(head[:3], "big"))
        missing.discard(head[3])


class NodeStatus(OperationsTest):
    def setUp(self):
        super().setUp()
        self.enterContext(self.machine.entered())
        self.origin = self.machine.python("origin", "origin.py", HOST, "9001", "s1")
        wait_for_listener(self.machine, self.origin, 9001)
        for node in self.nodes:
            node.write_file(9001)

    def connect(self, node, port=PLAIN):
        connection = http.client.HTTPConnection(node.host, port, timeout=15 * PATIENCE)
        self.addCleanup(connection.close)
        return connection

    @staticmethod
    def get(connection, path="/"):
        connection.request("GET", path)
        response = connection.getresponse()
        return response, response.read().decode()

    def begin_upload(self, node, path):
        """Returns a connection whose request has reached the server, and lacks one byte."""
        connection = self.connect(node)
        connection.request("POST", path, b"a", {"Content-Length": "2"})
        self.origin.wait_for_words(f"POST {path}")
        return connection

    def begin_http2(self, node):
        with socket.create_connection((node.host, PLAIN), 15 * PATIENCE) as client:
            client.sendall(HTTP2_HELLO + HTTP2_GET)
            return self.enterContext(client.makefile("rb"))

    def expect_states(self, observer, **states):
        api = self.connect(observer, 9600)

        def match():
            members = json.loads(self.get(api, "/v1/cluster")[1])["members"]
            return states.items() <= {each["name"]: each["state"] for each in members}.items()
        wait_until(match, 20, f"the states {states}")

    @staticmethod
    def readiness(node):
        return [node.http(path)[1].get("code") for path in ("/v1/ready", "/v1/ready/dataplane")]

    def test_failed_data_planes_show_on_other_nodes(self):
        a, b, c = (node.start_plane() for node in self.nodes)
        form_cluster(a, b, c)
        self.expect_states(a, a="ok", b="ok", c="ok")
        b.plane.signal(signal.SIGSTOP)
        with frozen_thread(c.plane.pid, "weir-stream0"):
            self.expect_states(a, a="ok", b="stuck", c="stuck")
            self.assertEqual(["stuck"] * 4, self.readiness(b) + self.readiness(c))
        b.plane.signal(signal.SIGCONT)
        self.expect_states(a, b="ok", c="ok")

        b.plane.stop()
        self.expect_states(c, b="down")
        shown = c.ctl("cluster")
        self.assertRegex(shown.stdout, r"\nb .* no +down ")
        self.assertIn("node b: its data plane is not running", shown.stderr)
        metrics = self.get(self.connect(c, 9600), "/metrics")[1]
        self.assertIn('weir_cluster_node_state{node="b",state="down"} 1\n', metrics)
        self.assertIn('weir_cluster_node_state{node="b",state="ok"} 0\n', metrics)
        a.control.stop()
        self.expect_states(c, a="unreachable")

    def test_a_node_behind_a_slow_link_is_catching_up(self):
        a, b, c = (node.start_plane() for node in self.nodes)
        form_cluster(a, b, c)
        self.expect_states(a, c="ok")
        self.machine.run("ip", "link", "set", "lo", "mtu", "1500")
        for words in ("qdisc add dev lo root handle 1: htb",
                      "class add dev lo parent 1: classid 1:1 htb rate 1mbit quantum 1500",
                      f"filter add dev lo parent 1: u32 match ip dst {c.host} flowid 1:1"):
            self.machine.run("tc", *words.split())
        with contextlib.closing(Local(a.socket, timeout=15 * PATIENCE)) as api:
            for _ in range(100):  # small entries, so that c keeps its leader
                api.request("POST", "/v1/key.put", json.dumps({"key": "k", "value": "x" * 20000}))
                self.assertIn("at", json.load(api.getresponse()))
        self.expect_states(a, b="ok", c="catching-up")
        self.machine.run("tc", "qdisc", "del", "dev", "lo", "root")
        self.expect_states(a, c="ok")

    def test_revisions_show_on_other_nodes(self):
        a, b = self.a.start_plane(), self.b.start_plane()
        form_cluster(a, b)
        wait_until(lambda: len(a.ask("config", "history")["nodes"]) == 2, 10, "both nodes")
        config = json.loads(pathlib.Path(a.file).read_text())
        config["listeners"] = []
        changed = pathlib.Path(self.lab.path("next.yaml"))
        changed.write_text(json.dumps(config))
        a.ctl("config", "commit", str(changed), "--force")
        self.expect_states(a, a="ok", b="ok")
        with open(b.file, "a", encoding="ascii") as file:
            file.write("\n# an edit\n")
        self.expect_states(a, a="ok", b="edited")
        changed.write_text(json.dumps(config | {"cache": {"memory": "16MiB"}}))  # needs a restart
        a.ctl("config", "commit", str(changed), "--force", check=False)
        self.expect_states(a, b="refusing")
        self.assertEqual([1, 1], [each["revision"] for each in a.ask("cluster")["members"]])

    def test_connections_end_on_every_node(self):
        a, b, c = self.a.start_plane(), self.b.start_plane(), self.c
        form_cluster(a, b, c)
        uploads = [self.begin_upload(node, f"/{i}") for i, node in enumerate((a, b, b))]
        end = ("connections", "end", "--backend", "app", "--server")
        self.assert_fails(a, 1, "s9", *end, "s9")
        done = a.ctl(*end, "s1", check=False)
        self.assertCountEqual(["ended 1 connection on node a", "ended 2 connections on node b"],
                              done.stdout.splitlines())
        self.assertEqual(6, done.returncode)
        self.assertRegex(done.stderr, "node c .* not running")
        self.assertEqual([502] * 3, [upload.getresponse().status for upload in uploads])

        b.control.stop()
        c.control.stop()  # the quorum is lost
        self.begin_upload(a, "/alone")
        result = json.loads(a.ctl(*end, "s1", "--json", check=False).stdout)
        self.assertEqual((1, {"a": True, "b": False, "c": False}),
                         (result["ended"], {n["node"]: n["applied"] for n in result["nodes"]}))

    def test_a_drain_needs_no_bgp(self):
        a, b = self.a, self.b.start_plane()
        form_cluster(a, b)
        idle, upload, http2 = self.connect(b), self.begin_upload(b, "/slow"), self.begin_http2(b)
        read_frames(http2, HEADERS)
        self.assertFalse(self.get(idle)[0].will_close)
        a.ctl("node", "drain", "b")
        self.expect_states(a, b="drained")
        self.assertEqual(["drained"] * 2, self.readiness(b))
        with http2, self.begin_http2(b) as late:
            read_frames(http2, GOAWAY)
            read_frames(late, HEADERS, GOAWAY)
        self.assertEqual(b"", idle.sock.recv(1))
        idle.close()
        self.assert_fails(b, 6, "connections: 1,", "node", "drain", "--wait=100ms")
        upload.send(b"b")
        with upload.getresponse() as response:
            self.assertEqual((200, True), (response.status, response.will_close))
        self.assertIn("the node is idle", a.ctl("node", "drain", "b", "--wait").stdout)

        b.plane.stop()
        self.assertTrue(self.get(self.connect(b.start_plane()))[0].will_close)
        a.ctl("node", "undrain", "b")
        self.expect_states(a, b="ok")
        self.assertEqual([None] * 2, self.readiness(b))
        self.assertFalse(self.get(self.connect(b))[0].will_close)

    def test_a_stop_waits_for_the_configured_time(self):
        self.c.start_plane()  # with the default of 5 s
        path = pathlib.Path(self.a.start_plane().file)
        config = json.loads(path.read_text())
        config["stream"]["stop-timeout"] = "1h"
        path.write_text(json.dumps(config))
        self.a.ctl("reload")
        slow, _, _ = (self.begin_upload(node, f"/{i}")
                      for i, node in enumerate((self.a, self.a, self.c)))
        self.a.plane.signal(signal.SIGTERM)
        self.c.plane.signal(signal.SIGTERM)
        self.assertEqual(0, self.c.plane.wait(15))
        self.assertIn("stop-timeout has expired", self.c.plane.said())
        slow.send(b"b")
        self.assertEqual(200, slow.getresponse().status)
        self.assertTrue(self.a.plane.running())
        self.a.plane.signal(signal.SIGTERM)
        self.assertEqual(0, self.a.plane.wait(10))

    def test_a_feature_that_is_not_configured_has_empty_tables(self):
        node = self.a.start_plane().start_control()
        for table in "certificates", "block-lists", "cache-tiers", "cache-routes", "log", "groups":
            status, page = node.http(f"/v1/dataplane/{table}", "--unix-socket", node.socket)
            self.assertEqual((200, []), (status, page.get("rows")), table)

    def test_the_join_token_comes_from_a_file(self):
        path = pathlib.Path(self.lab.path("token"))
        join = ("--join", self.a.start_control().address, "--token-file", str(path))
        for text, message in ("", "nothing else"), ("a b", "nothing else"), ("a" * 2000, "large"):
            path.write_text(text)
            done = self.machine.run(*self.b.command(*join), check=False)
            self.assertEqual(2, done.returncode)
            self.assertIn(message, done.stderr)
        path.write_text(self.a.token() + "\r\n")
        self.b.start_control(*join)
        self.expect_states(self.a, b="down")


if __name__ == "__main__":
    harness.main()
