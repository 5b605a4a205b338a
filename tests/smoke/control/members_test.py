"""Members of a cluster that are killed while others write: nothing that was answered is lost, and
nothing counts twice."""

import concurrent.futures

import harness
from cluster import Client, Cluster, Member, Refused, Repeater, persist
from lab import wait_until

# After 32 MiB a member takes a snapshot, and keeps few of the entries before: who missed so much
# needs the snapshot.
LARGE, TIMES, CLIENTS = "x" * 65000, 33, 16


class Writer(Repeater):
    """Puts one key after the other, and adds to a counter between, until it is told to stop. It
    tries all members, the one that answered last first."""

    def __init__(self, name, hosts):
        self.prefix, self.puts, self.added = name, 0, 0
        super().__init__(self.put, 0, [Client(host) for host in hosts])

    def put(self):
        key = f"{self.prefix}/{self.puts:06}"
        persist(self.clients, "key.put", key, key=key, value=key)
        self.puts += 1
        self.add_one(f"{key}+1")

    def add_one(self, number):
        counter = persist(self.clients, "key.get", None, key="counter")
        try:
            persist(self.clients, "key.put", number, key="counter", revision=counter["revision"],
                    value=str(int(counter["value"]) + 1))
            self.added += 1
        except Refused as refused:
            if refused.code != "changed":
                raise


class Members(harness.SharedLabTest):
    """Three processes, each with an address of its own on one loopback."""

    @classmethod
    def build(cls):
        cls.enterClassContext(cls.lab.namespace("members").entered())
        cls.cluster = Cluster(harness.BUILD, cls.lab.start, cls.lab.folder)
        cls.members = cls.cluster.members

    def setUp(self):
        self.addCleanup(self.tell)  # the members go on

    def test_nothing_is_lost_nor_counted_twice(self):
        self.members[0].ask("key.put", key="counter", value="0")
        hosts = [member.host for member in self.members]
        writers = [Writer(f"writer{number}", hosts[number:] + hosts[:number])
                   for number in range(3)]
        for round_number in range(4):
            leader = self.cluster.leader()
            last = round_number == 3
            victim = next(each for each in self.members if (each is leader) != last)
            before = [writer.puts for writer in writers]
            victim.kill()
            wait_until(lambda old=before: all(writer.puts > count + 1 or writer.failure for
                                              writer, count in zip(writers, old)), 10,
                       f"puts to go on without {victim.name}")
            victim.start()
        for writer in writers:
            writer.end()
        self.cluster.agree()
        for member in self.members:
            self.assertEqual(str(sum(writer.added for writer in writers)),
                             member.ask("key.get", key="counter")["value"])
            for writer in writers:
                names = [f"{writer.prefix}/{number:06}" for number in range(writer.puts)]
                self.assertEqual(dict(zip(names, names)), member.keys(writer.prefix))

    def test_who_was_away_for_long_catches_up(self):
        leader = self.cluster.leader()
        late = next(member for member in self.members if member is not leader)
        late.kill()

        def put(number):
            client = Client(leader.host)
            for _ in range(TIMES):
                client.ask("key.put", key=f"large{number}", value=LARGE)
            client.close()
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(put, range(CLIENTS)))
        late.start()
        self.cluster.agree()
        self.assertEqual({f"large{number}": LARGE for number in range(CLIENTS)},
                         late.keys("large"))

    def test_who_leads_hands_over_before_it_stops(self):
        def hands_over():
            self.cluster.agree()
            leader = self.cluster.leader()
            self.assertEqual(0, leader.control.stop())
            said = leader.control.said()
            leader.start()
            return "leadership transferred" in said
        wait_until(hands_over, 10, "a leader that hands over")  # a slow disk may foil one try
        self.cluster.agree()

    def test_who_leads_can_leave_and_join_again(self):
        leader = self.cluster.leader()
        self.assertEqual({}, leader.ask("member.remove", name=leader.name))
        other = self.cluster.leader(removed=leader)
        self.assertEqual(3, leader.control.wait(10))  # on which systemd leaves it alone
        self.assertIn("removed from its cluster", leader.control.said())
        leader.forget()
        self.cluster.join(leader, other)


class Many(harness.LabTest):
    def test_the_eighth_has_all_and_no_vote(self):
        self.enterContext(self.lab.namespace("many").entered())
        first = Cluster(harness.BUILD, self.lab.start, self.lab.folder, 7).members[0]
        first.ask("key.put", key="known", value="to all")
        eighth = Member(harness.BUILD, self.lab.start, self.lab.folder, "127.0.0", 8)
        eighth.start("--join", first.address, "--token", first.token())
        wait_until(eighth.ask_members, 10, "the eighth to answer")
        self.assertEqual({"known": "to all"}, eighth.keys("known"))
        self.assertEqual(["voter"] * 7 + ["standby"],
                         [member["role"] for member in eighth.view()["members"]])


if __name__ == "__main__":
    harness.main()
