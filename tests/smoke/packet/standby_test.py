"""Affinity, failover without failback and a fallback server, with real clients and two workers."""

import json
import os
import socket
import time

import harness
from lab import wait_until
from networks import Routed, address
from plane import TAP
from servers import Nginx

AFFINITY_SECONDS = 1


class Standby(harness.SharedLabTest):
    @classmethod
    def build(cls):
        cls.network = Routed(cls.lab, members=3, queues=2)
        cls.network.client.address("eth0", *(f"{address(1, host)}/24" for host in range(20, 32)))
        for name, member in cls.network.members.items():
            Nginx(member, name)

    def start(self, fallback=(), **pool_keys):
        self.config = self.network.configuration(TAP, cores=[0, 1])
        for port in self.config["ports"]:
            port["queues"] = 2
        self.network.serve(self.config, "web", 80, **pool_keys)
        for pool in self.config["pools"]:
            for member in pool["members"]:
                member["fallback"] = "on" if member["name"] in fallback else "off"
        self.node = self.plane(self.network, self.config, TAP)

    def connect(self, count, host=10):
        """Sends all SYNs before it waits for any handshake."""
        with self.network.client.entered():
            ends = [socket.socket() for _ in range(count)]
        for end in ends:
            self.addCleanup(end.close)
            end.bind((address(1, host), 0))
            end.setblocking(False)
        for end in ends:
            end.connect_ex((self.network.vip[4], 80))
        return ends

    @staticmethod
    def server_of(end):
        end.settimeout(20)
        with end, end.makefile("rb") as response:
            end.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return response.read().split()[-1].decode()

    def servers(self, host=10):
        return {self.server_of(end) for end in self.connect(8, host)}

    def report(self, *down):
        self.node.hear_health(all=True, down=[{"pool": "web4", "member": name, "why": "test"}
                                              for name in down])

    def states(self):
        return [member["state"] for member in self.node.members("web4").values()]

    def test_workers_agree_on_a_client_with_round_robin(self):
        self.start(balancer="round-robin", affinity={"timeout": "5m"})
        had = {host: self.servers(host) for host in range(20, 32)}
        self.assertEqual({1}, {len(servers) for servers in had.values()}, had)
        self.assertEqual({"s1", "s2", "s3"}, set.union(*had.values()))
        self.assertEqual(had, {host: self.servers(host) for host in had})
        flows = self.node.ask("show", "flows", "--limit", "1000")["flows"]
        self.assertEqual({0, 1}, {flow["worker"] for flow in flows})

    def test_affinities_survive_a_restart(self):
        """The clients return in the opposite order, in which round-robin would choose otherwise."""
        self.start(balancer="round-robin", affinity={"timeout": "10m"})
        self.config["node"]["flows"]["tcp-closing"] = "1s"
        self.node.reload(self.config)
        before = {host: self.servers(host) for host in range(20, 32)}
        wait_until(lambda: not self.node.ask("show", "flows")["flows"], 10, "the flows to expire")
        self.assertEqual(0, self.node.stop())
        self.node.keeps_flows = True
        self.node.start()
        for namespace in (self.network.client, *self.network.members.values()):
            namespace.ip("neighbour", "flush", "all")
        self.assertEqual(before, {host: self.servers(host) for host in reversed(before)})

    def test_an_idle_connection_keeps_its_client_on_its_server(self):
        self.start(balancer="failover", affinity={"timeout": f"{AFFINITY_SECONDS}s"})
        self.node.ctl("drain", "web4", "s1")
        idle, = self.connect(1, 20)
        self.assertEqual({"s2"}, self.servers(21))
        wait_until(lambda: self.node.members("web4")["s2"]["flows"] == 1, 10, "one open flow")
        self.node.ctl("undrain", "web4", "s1")

        def has_expired(host):
            time.sleep(2 * AFFINITY_SECONDS)  # each attempt renews the entry
            return self.servers(host) == {"s1"}

        wait_until(lambda: has_expired(21), 30, "the client without a connection to be forgotten")
        self.assertEqual({"s2"}, self.servers(20))
        self.assertEqual("s2", self.server_of(idle))
        wait_until(lambda: has_expired(20), 30, "the other client to be forgotten")

    def test_drains_health_and_the_current_server_follow_a_rename(self):
        def rename(old, new):
            self.config = json.loads(json.dumps(self.config).replace(old, new))
            return str(self.node.reload(self.config))

        def states(pool):
            return [member["state"] for member in self.node.members(pool).values()]
        self.start(balancer="failover", failback="off", health={"check": "tcp"})
        self.report("s1", "s2")
        self.report("s2")
        self.node.ctl("drain", "web6", "s1")
        for old, new in (('"name": "s', '"name": "w'), ('"web', '"shop')):
            self.assertNotIn("loses", rename(old, new))
            self.assertEqual({"s3"}, self.servers())
        self.assertEqual(["standby", "down", "active"], states("shop4"))
        self.assertEqual(["drain", "active", "standby"], states("shop6"))
        self.assertEqual(2, self.node.process.said().count("pool failed over"))
        del self.config["pools"][0]["members"][1]
        self.assertIn("w2 of shop4 loses its health state", str(self.node.reload(self.config)))

    def test_failover_without_failback_survives_a_reload_and_a_crash(self):
        self.start(balancer="failover", failback="off", health={"check": "tcp"})
        self.assertEqual({"s1"}, self.servers())
        self.report("s1")
        self.report()
        self.assertEqual({"s2"}, self.servers())
        self.assertEqual(["standby", "active", "standby"], self.states())
        self.node.process.wait_for_words("pool failed over")
        self.config["pools"][0]["reset-connections"] = "down"
        self.node.reload(self.config)
        self.assertEqual({"s2"}, self.servers())

        self.node.process.kill()
        self.node.start()
        self.assertEqual({"s2"}, self.servers())
        self.report()  # the kill may have come before the last results were saved
        self.assertEqual({"s2"}, self.servers())
        self.node.ctl("drain", "web4", "s2")
        self.node.ctl("undrain", "web4", "s2")
        self.assertEqual({"s1"}, self.servers())

        for pool in self.config["pools"]:
            del pool["failback"]
        self.node.reload(self.config)
        wait_until(lambda: not os.path.exists(self.node.socket + ".failover"), 10, "no state")

    def test_a_fallback_server_serves_only_while_no_other_does(self):
        self.start(fallback=["s1"], affinity={"timeout": "5m"}, health={"check": "tcp"})
        own = self.servers()
        self.assertIn(own, ({"s2"}, {"s3"}))
        self.assertEqual(["standby", "active", "active"], self.states())
        self.report("s2", "s3")
        self.assertEqual({"s1"}, self.servers())
        self.assertEqual(["active", "down", "down"], self.states())
        self.report()
        self.assertEqual(own, self.servers())


if __name__ == "__main__":
    harness.main()
