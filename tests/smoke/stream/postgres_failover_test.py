"""A replaced PostgreSQL primary returns behind a cluster of three nodes."""

import json

import harness
from cluster import Cluster, Refused, in_namespace
from lab import wait_until
from postgres import Servers, psql, role_backend
from streams import HOST, StreamTest, configuration

REPLACED = "replaced by a newer primary"


class Failover(StreamTest):
    def start_cluster(self):
        """Starts a data plane and a control plane for each node."""
        self.enterContext(self.here.entered())
        self.nodes = Cluster(harness.BUILD, in_namespace(self.here), self.lab.folder).members
        for number, node in enumerate(self.nodes):
            node.port = 5000 + number
            node.write(configuration(
                listeners=[{"name": "db", "address": f"{HOST}:{node.port}", "protocol": "postgres",
                            "backend": "primary"}],
                backends=[role_backend("primary", "primary", self.servers.all, interval="1s",
                                       timeout="750ms")]))
            node.start_plane()
            self.addCleanup(lambda node=node: node.plane.assert_clean_end())

    def ctl(self, node, *words):
        return self.here.run(f"{harness.BUILD}/controlplane/cli/weirctl", "--controlplane",
                             node.socket, *words, check=False)

    def writer(self, node):
        return psql(self.here, node.port, "select inet_server_port()", check=False)

    def wait_for_writer(self, server, *nodes):
        for node in nodes:
            wait_until(lambda: self.writer(node) == str(server.port), 60, f"{server.name} in use")

    def wait_until_replaced(self, server, *nodes):
        """No session may reach the server meanwhile."""
        def is_replaced(node):
            self.assertNotEqual(str(server.port), self.writer(node))
            shown = json.loads(self.ctl(node, "show", "health", "--json").stdout or "{}")
            return any(each["member"] == server.name and REPLACED in each.get("reason", "")
                       for each in shown.get("servers", ()))
        for node in nodes:
            wait_until(lambda: is_replaced(node), 60, f"{server.name} replaced on {node.name}")

    def test_a_replaced_primary_gets_no_writes_until_it_is_accepted(self):
        self.servers = self.enterContext(Servers(self.here))
        old = self.servers.primary("old", 5431)
        new = self.servers.replica("new", 5432, old)
        self.start_cluster()
        first, second, third = self.nodes
        self.wait_for_writer(old, *self.nodes)
        self.assertEqual(1, self.ctl(first, "postgres", "accept", "primary", "new").returncode)

        # Only the first node sees the failover, and it has no quorum.
        for node in (second, third):
            node.kill()
            node.plane.assert_clean_end()
        old.stop()
        new.promote()
        self.wait_for_writer(new, first)
        old.start()
        self.wait_until_replaced(old, first)
        self.wait_for_writer(new, first)
        self.assertNotIn("also claims", first.control.said())
        new.stop()
        first.end_control()
        first.plane.assert_clean_end()
        first.start_plane()
        first.start()
        self.wait_until_replaced(old, first)

        # The other nodes learn of it before they send a write.
        second.start()
        wait_until(lambda: "new" in str(self.backup_of(first)), 60, "the cluster's record")
        first.kill()
        third.start_plane()
        third.start()
        second.start_plane()
        self.wait_until_replaced(old, third, second)

        done = self.ctl(third, "postgres", "accept", "primary", "old")
        self.assertEqual((0, "old is the primary of primary, on timeline 1\n"),
                         (done.returncode, done.stdout))
        self.wait_for_writer(old, second, third)
        first.start()
        self.wait_for_writer(old, first)
        new.start()
        self.wait_until_replaced(new, *self.nodes)
        self.wait_for_writer(old, *self.nodes)
        for node in self.nodes:
            node.end_control()

    @staticmethod
    def backup_of(node):
        try:
            return node.ask("cluster.backup")["state"]["primaries"]
        except Refused:
            return None


if __name__ == "__main__":
    harness.main()
