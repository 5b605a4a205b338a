"""Bans and block lists with weirctl, the API and curl: on a node, in a cluster, on packets."""

import json
import os

import harness
from harness import Hold
from lab import wait_until
from networks import Routed, address
from operations import OperationsTest, form_cluster
from plane import best_driver
from servers import start_echo
from streams import PLAIN, configuration

CLIENT, OTHER, FRIEND = "127.0.1.1", "127.0.2.1", "127.0.3.1"
LIMITED = {"rate-limits": [{"name": "login", "key": "address", "rate": "1/d", "ban-after": "2/h"}],
           "routes": [{"name": "login", "paths": ["/login"], "rate-limits": ["login"],
                       "respond": {"status": 200}},
                      {"name": "rest", "respond": {"status": 200}}]}


def write(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


class StreamPlane(OperationsTest):
    def start(self, node, **more):
        node.write(configuration(
            listeners=[{"name": "web", "address": f"{node.host}:{PLAIN}"}], **LIMITED, **more))
        node.follows = False
        return node.start_plane()

    def status(self, node, source, path="/"):
        """Returns 0 if the connection is reset."""
        return int(self.curl(self.machine, f"http://{node.host}:{PLAIN}{path}", "--interface",
                             source, "-o", os.devnull, "-w", "%{http_code}", check=False))

    def test_a_data_plane_alone_keeps_bans_over_a_restart(self):
        node = self.start(self.a)
        said = node.ctl("ban", "127.0.1.9/24", "--for", "1h", "--reason", "scraper").stdout
        self.assertEqual("127.0.1.0/24 is banned for 1h on this node\n", said)
        node.plane.stop()
        node.start_plane()
        self.assertEqual([0, 200], [self.status(node, each) for each in (CLIENT, OTHER)])
        ban, = node.ask("show", "bans")["bans"]
        self.assertTrue(3000 < ban["left_s"] <= 3600)
        self.assertRegex(node.ctl("show", "bans").stdout, "127.0.1.0/24 .* no +scraper")
        self.assertIn("because of 127.0.1.0/24", node.ctl("unban", CLIENT).stderr)
        node.ctl("ban", "127.0.1.0/24", "--for", "100ms")
        wait_until(lambda: self.status(node, CLIENT) == 200, 10, "the ban to expire")
        self.assert_fails(node, 2, "not an IP address", "ban", "example.com")

    def test_a_malformed_list_leaves_the_old_one_in_force(self):
        path = self.lab.path("list")
        many = "".join(f"{20 + (n >> 16)}.{n >> 8 & 255}.{n & 255}.7\r\n"
                       f"2001:db8:{n >> 16:x}:{n & 65535:x}::/64\r\n" for n in range(500000))
        write(path, f"\ufeff# header\r\n{many}{CLIENT} ; why\r\n127.0.3.0/24\r\n")
        node = self.start(self.a, bans={"block-lists": [path], "exempt": [FRIEND]})
        self.assertEqual(1000002, node.ask("show", "bans")["block_lists"][0]["entries"])

        def statuses():
            return [self.status(node, each) for each in (CLIENT, OTHER, FRIEND)]

        self.assertEqual([0, 200, 200], statuses())
        write(path, f"{OTHER}\n<html>\n")
        self.assert_fails(node, 1, f"{path}:2: `<html>` is not", "reload")
        self.assertEqual([0, 200, 200], statuses())
        write(path, f"{OTHER}\n")
        self.assertIn("block lists reloaded", node.ctl("reload").stdout)
        self.assertEqual([200, 0, 200], statuses())

    def test_bans_reach_every_node(self):
        a, b = self.start(self.a), self.start(self.b)
        form_cluster(a, b)
        self.assertIn("on 2 of 2 nodes", a.ctl("ban", CLIENT, "--for", "forever").stdout)
        self.assertEqual(0, self.status(b, CLIENT))
        self.assertEqual([200, 429, 429, 0], [self.status(a, OTHER, "/login") for _ in range(4)])
        wait_until(lambda: self.status(b, OTHER) == 0, 10, "the automatic ban")
        self.assertIn("\nweir_bans_issued_total 1\n",
                      self.curl(self.machine, f"http://{a.host}:9600/metrics"))

        b.plane.stop()
        self.assert_fails(a, 6, "node b has not applied this yet", "unban", CLIENT)
        b.start_plane()
        wait_until(lambda: [self.status(b, each) for each in (CLIENT, OTHER)] == [200, 0], 10,
                   "the restarted data plane to catch up")
        ban, = a.ask("show", "bans", "--controlplane", a.socket)["bans"]
        self.assertEqual("rate limit login", ban["reason"])

        for role, status in ("viewer", 403), ("operator", 200):
            token = a.ask("token", "create", role, role)["token"]
            said = a.http("/v1/ban.remove", "-H", f"Authorization: Bearer {token}",
                          "--json", json.dumps({"prefix": OTHER}))
            self.assertEqual(status, said[0])
        self.assertEqual([200, 200], [self.status(node, OTHER) for node in (a, b)])

    def test_a_node_that_was_down_catches_up(self):
        a, b, c = (self.start(node) for node in self.nodes)
        form_cluster(a, b, c)
        a.ctl("ban", CLIENT)
        self.assertEqual(0, self.status(c, CLIENT))
        c.control.stop()
        c.plane.stop()
        self.assert_fails(a, 6, "node c", "unban", CLIENT)
        self.assert_fails(a, 6, "node c", "ban", OTHER)
        c.start_plane().start_control()
        wait_until(lambda: [self.status(c, each) for each in (CLIENT, OTHER)] == [200, 0], 10,
                   "the node to catch up")


class PacketPlane(harness.LabTest):
    def test_a_ban_ends_flows_and_a_list_drops_packets(self):
        driver = best_driver()
        network = Routed(self.lab, members=1)
        start_echo(network.members["s1"], "s1", "tcp", 7)
        config = network.serve(network.configuration(driver), "echo", 7)
        path = self.lab.path("list")
        write(path, f"{address(2, 0)}/24\n")  # the servers' network
        config["bans"] = {"block-lists": [path]}
        plane = self.plane(network, config, driver)

        held = Hold(self, network.client, 2, network.vip[4], 7, patience=1)
        plane.ctl("ban", address(1, 10))
        wait_until(lambda: plane.members("echo4")["s1"]["flows"] == 0, 10, "flows to be removed")
        self.assertEqual(2, len(held.end()["failed"]))
        self.assertGreater(plane.drops()["banned"], 0)
        plane.ctl("unban", address(1, 10))
        self.assertEqual([], Hold(self, network.client, 2, network.vip[4], 7).end()["failed"])

        write(path, f"{address(1, 10)}\n{address(1, 10, 6)}\n")
        plane.ctl("reload")
        for version in 4, 6:
            before = plane.drops().get("block-list", 0)
            done = network.client.run("timeout", "1", "bash", "-c",
                                      f"echo > /dev/tcp/{network.vip[version]}/7", check=False)
            self.assertEqual(124, done.returncode)
            wait_until(lambda n=before: plane.drops().get("block-list", 0) > n, 10, "drops")

    def test_a_request_limit_stops_the_next_packet(self):
        driver = best_driver()
        network = Routed(self.lab, members=1)
        start_echo(network.members["s1"], "s1", "tcp", 7)
        config = network.serve(network.configuration(driver), "echo", 7)
        config.update(LIMITED, stream=configuration()["stream"],
                      listeners=[{"name": "web", "address": f"127.0.0.1:{PLAIN}",
                                  "trusted-proxies": ["127.0.0.1"]}])
        plane = self.plane(network, config, driver)
        self.assertEqual([], Hold(self, network.client, 1, network.vip[4], 7).end()["failed"])
        trace = plane.namespace.start("trace", plane.weirctl, "--socket", plane.socket, "trace",
                                      "dropped banned and dst port 7", "--count", "1")
        trace.wait_for_words("watching packets", 10)

        said = plane.namespace.run("curl", "-sm", "20", "-H", f"X-Forwarded-For: {address(1, 10)}",
                                   "-w", "%{stderr}%{http_code} ",
                                   *[f"http://127.0.0.1:{PLAIN}/login"] * 3).stderr
        # The ban is in force before the last refusal is sent, so the test does not wait for it.
        done = network.client.run("timeout", "1", "bash", "-c",
                                  f"echo > /dev/tcp/{network.vip[4]}/7", check=False)
        self.assertEqual(("200 429 429 ", 124), (said, done.returncode))
        self.assertEqual(0, trace.wait(20))
        self.assertIn("dropped: banned", trace.said())


if __name__ == "__main__":
    harness.main()
