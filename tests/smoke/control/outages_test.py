"""What befalls members of a cluster, while configurations are committed and clients are served."""

import contextlib
import os
import resource
import socket

import harness
from cluster import AWAY, MEMBER_PORT, Client, Cluster, Refused, Repeater, persist
from lab import run, wait_until
from nodes import NodesTest

PAGE, SPARE = resource.getpagesize(), 16 << 20
LARGE = "x" * 60000
DISK, PREPARED = 32 << 20, 1 << 20  # of m3; what a journal grows by


class Leaders(Repeater):
    """Asks all members who leads, by their local sockets, until it is told to stop. `terms`: who
    said so of itself in each."""

    def __init__(self, members):
        self.terms = {}
        super().__init__(self.look, 0.01, [Client(member.socket) for member in members])

    def look(self):
        for client in self.clients:
            try:
                view = client.view()
            except AWAY:
                continue
            if view["leader"] == view["member"]:
                self.terms.setdefault(view["term"], set()).add(view["member"])


class Writer(Repeater):
    """Puts one key after the other by a member's local socket, until it is told to stop.
    `answered`: those that were said to be there."""

    def __init__(self, member):
        self.answered = []
        super().__init__(self.put, 0, [Client(member.socket)])

    def put(self):
        key = f"old{len(self.done):05}"
        try:
            self.clients[0].ask("key.put", key=key, value="x")
            self.answered.append(key)
        except Refused:  # undecided
            pass


class Outages(NodesTest):
    @classmethod
    def build(cls):
        small = cls.lab.path("m3/state")
        os.makedirs(small)
        run(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "weir", small])
        cls.addClassCleanup(run, ["umount", "--lazy", small])
        super().build()

    def setUp(self):
        super().setUp()
        self.leaders = Leaders(self.members)
        self.addCleanup(self.assert_one_leader_a_term)
        self.commits = self.enterContext(self.at_work())

    def assert_one_leader_a_term(self):
        self.leaders.end()
        self.assertEqual({1}, {len(members) for members in self.leaders.terms.values()})

    @staticmethod
    def put(members, keys, value="x"):
        """By the first that answers."""
        clients = [Client(member.host) for member in members]
        for key in keys:
            persist(clients, "key.put", key, key=key, value=value)
        for client in clients:
            client.close()

    def test_leaders_are_killed_one_after_the_other(self):
        for _ in range(3):
            leader = self.cluster.leader()
            leader.kill()
            leader.start()
            self.commits.goes_on(2, f"commits after {leader.name} was killed")

    def test_a_start_waits_for_its_peer_port(self):
        member = self.members[1]
        member.control.stop()

        def occupy():
            with contextlib.suppress(OSError), self.places[member.name].entered():
                return socket.create_server((member.host, MEMBER_PORT))
            return None
        with wait_until(occupy, 10, "the peer port to be free"):
            member.start()
            member.control.wait_for_sleep()
        wait_until(member.view, 20, f"{member.name} to be back")

    def test_the_others_go_on_without_a_leader_that_is_cut_off(self):
        """Whatever that one said to be done is."""
        old = self.cluster.leader()
        others = [member for member in self.cluster.members if member is not old]
        keys = [f"cut{number}" for number in range(10)]
        writer = Writer(old)
        self.addCleanup(writer.end)
        wait_until(lambda: len(writer.answered) > 10, 10, "keys that are there")
        self.places[old.name].ip("link", "set", "eth0", "down")
        self.put(others, keys)
        self.commits.goes_on(2, "commits without it")
        self.places[old.name].ip("link", "set", "eth0", "up")
        writer.end()
        self.cluster.agree()
        self.assertGreater(len(self.leaders.terms), 1)
        self.assertEqual(keys, sorted(old.keys("cut")))
        self.assertEqual(set(), set(writer.answered) - set(old.keys("old")))

    def test_a_member_whose_disk_is_full_comes_back_with_room(self):
        """It says so, and the others go on."""
        full, *others = reversed(self.cluster.members)
        rest = os.path.join(full.state, "rest")
        with open(rest, "wb", buffering=0) as file, self.assertRaises(OSError):
            while True:
                file.write(bytes(PAGE))
        keys = [f"full{number:03}" for number in range(3 * PREPARED // len(LARGE))]
        self.put(others, keys, LARGE)
        full.control.wait_for_words("state disk is full")
        with self.assertRaisesRegex(Refused, "no-space"):
            full.ask("key.put", key="refused", value="")
        # The others stop counting it as a voter, and still show that it responds.
        with self.assertRaisesRegex(Refused, "no-quorum"):
            others[0].ask("member.remove", name=others[1].name)

        def shown():
            return next(row for row in others[0].view()["members"] if row["name"] == full.name)
        wait_until(lambda: not shown()["away"], 10, "the full node to be shown as reachable")
        full.kill()
        full.start()
        full.control.wait_for_words(" ready name=")
        wait_until(lambda: (full.view() or {}).get("disk_full"), 10,
                   "the full disk to be noticed again")
        os.unlink(rest)
        self.cluster.agree()
        self.assertEqual(keys, sorted(full.keys("full")))


class Alone(harness.LabTest):
    def test_out_of_memory_a_member_ends_and_comes_back_with_all(self):
        """Rather than to leave out a change that others carry out."""
        self.enterContext(self.lab.namespace("alone").entered())
        member = Cluster(harness.BUILD, self.lab.start, self.lab.folder, count=1).members[0]
        self.addCleanup(member.kill)
        with open(f"/proc/{member.control.pid}/statm", encoding="ascii") as file:
            limit = int(file.read().split()[0]) * PAGE + SPARE
        if limit > 1 << 40:
            self.skipTest("a sanitizer has taken all the memory that there will be")
        resource.prlimit(member.control.pid, resource.RLIMIT_AS, (limit, limit))
        keys = []
        with self.assertRaises(AWAY):
            while len(keys) * len(LARGE) < SPARE:
                member.ask("key.put", key=f"k{len(keys)}", value=LARGE)
                keys.append(f"k{len(keys)}")
        member.control.wait(5)
        self.assertIn("out of memory", member.control.said())
        member.start()
        wait_until(member.view, 5, "a member to come back")
        found = member.keys("k")  # maybe one more, which was not answered any more
        self.assertEqual([], [key for key in keys if found.get(key) != LARGE])


if __name__ == "__main__":
    harness.main()
