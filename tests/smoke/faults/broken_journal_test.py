"""The journal of a cluster's leader gets EIO, and later works again."""

import unittest

import harness
from cluster import Client, Cluster, Refused, persist
from faults.node import program_path
from faults.sites import LASTING, Injector, find_sites


class BrokenJournal(harness.LabTest):
    def test_the_others_go_on_and_the_node_returns_without_a_restart(self):
        program = program_path(harness.BUILD, "controlplane")
        injector = Injector(self.lab.path("faults"), find_sites(program))
        flushes = [site for site in injector.sites
                   if site.file.endswith("journal_files.c") and site.call == "ring_flush"]
        if not flushes:
            raise unittest.SkipTest("faults need x86-64 programs with line tables")

        def start(name, command):
            if name == "m1-control":
                command = ["env", f"WEIR_FAULTS={injector.path}", program, *command[1:]]
            return self.lab.start(name, command)
        self.enterContext(self.lab.namespace("here").entered())
        cluster = Cluster(harness.BUILD, start, self.lab.folder)
        broken, *others = cluster.members
        clients = [Client(member.host) for member in others]
        for each in clients:
            self.addCleanup(each.close)
        if cluster.leader() is not broken:
            broken.ask("member.transfer", name=broken.name)

        injector.arm(flushes[0], "EIO", 0, LASTING)
        persist(clients, "key.put", "first", key="k1", value="v")
        broken.control.wait_for_words("state disk has failed")
        self.assertIn("Input/output error", broken.control.said())
        persist(clients, "key.put", "second", key="k2", value="v")
        self.assertIn(cluster.leader(), others)
        with self.assertRaisesRegex(Refused, "has failed"):
            broken.ask("key.put", key="refused", value="")
        with self.assertRaisesRegex(Refused, "no-quorum"):
            others[0].ask("member.remove", name=others[1].name)
        row = next(row for row in others[0].view()["members"] if row["name"] == broken.name)
        self.assertFalse(row["away"])

        injector.lift()
        broken.control.wait_for_words("state disk works again")
        cluster.agree()
        self.assertEqual(["k1", "k2"], sorted(broken.keys("k")))
        broken.end_control()


if __name__ == "__main__":
    harness.main()
