"""Transactions of librdkafka: exactly-once under crashes, and what Weir's own readers see.

SEED=N in the environment selects other orders and another sequence of kills.
"""

import collections
import concurrent.futures
import os
import random
import signal

import harness
from broker import BROKER, PORT, BrokerTest
from lab import wait_until

ACCOUNTS = 4  # each has a partition of the ledger
ORDERS, ROUNDS = 60, 8  # orders of a round; each round has one kill


class Transactions(BrokerTest):
    def teller(self, name, *arguments):
        return self.here.python(name, "kafka_teller.py", BROKER, name, *arguments)

    @staticmethod
    def await_tellers(broker, orders):
        def is_done():
            partitions = broker.ask("group", "show", "tellers")["partitions"]
            return sum(each["committed_offset"] for each in partitions) == orders
        wait_until(is_done, 60, "the last order")

    def test_money_is_moved_exactly_once(self):
        chance = random.Random(int(os.environ.get("SEED", "1")))
        broker = self.start_broker(**{"create-topics": ACCOUNTS})
        broker.ctl("topic", "create", "ledger", "--partitions", str(ACCOUNTS))
        expected, tellers = [], {}

        def start(name):
            tellers[name] = self.teller(name, "orders", "ledger", "--batch=3", "--abort-every=4")

        def commits():
            return sum(teller.said().count("committed") for teller in tellers.values())

        victims = ["weir", "one", "two", "one"] * (ROUNDS // 4)
        chance.shuffle(victims)
        for turn, victim in enumerate(victims):
            orders = [(number, *chance.sample(range(ACCOUNTS), 2), chance.randrange(1, 1000))
                      for number in range(turn * ORDERS, (turn + 1) * ORDERS)]
            for number, payer, payee, amount in orders:
                expected += [f"{number} {payer} {-amount}", f"{number} {payee} {amount}"]
            wanted = commits() + chance.randrange(1, 15)
            self.produce("orders", "".join("%d %d %d %d\n" % order for order in orders),
                         "-X", "sticky.partitioning.linger.ms=0")
            for name in {"one", "two"} - set(tellers):
                start(name)
            wait_until(lambda wanted=wanted: commits() >= wanted, 60, "commits")
            if victim == "weir":
                broker.process.kill()
                broker.start(resolved=False)
            else:
                tellers[victim].signal(signal.SIGKILL)
                start(victim)
        self.await_tellers(broker, ROUNDS * ORDERS)
        seen = collections.Counter(self.consume("ledger").splitlines())
        self.assertEqual(collections.Counter(expected), seen)
        self.assertIn("aborted", self.consume("ledger", "-X", "isolation.level=read_uncommitted"))

    def test_readers_of_weir_see_committed_records_only(self):
        broker = self.start_broker(**{
            "forward": [{"name": "loop", "brokers": [f"localhost:{PORT}"], "topics": ["out"],
                         "topic-prefix": "forwarded."}],
            "delay-topics": [{"topic": "out", "target": "due"}]})
        broker.ctl("topic", "create", "forwarded.out")
        lines = [f"{number}\n" for number in range(6)]
        self.produce("in", "".join(lines))
        arguments = ("in", "out", "--copy", "--batch", "1", "--abort-every", "2")

        def assert_readers_see(text):
            self.assertEqual(text, broker.ctl("topic", "consume", "out").stdout)
            for topic in ("forwarded.out", "due"):
                wait_until(lambda topic=topic: len(self.consume(topic)) >= len(text), 20, topic)
                self.assertEqual(text, self.consume(topic))

        # It dies in a transaction that it was going to abort.
        self.teller("one", *arguments, "--die-at", "3").wait(30)
        self.produce("out", "plain\n")
        assert_readers_see("".join(lines[:3]))
        partition = broker.ask("topic", "show", "out")["partitions"][0]
        self.assertEqual(partition["next_offset"] - 2, partition["stable_offset"])
        self.teller("one", *arguments).wait_for_words("committed 3", 30)
        text = "".join([*lines[:3], "plain\n", *lines[3:]])
        assert_readers_see(text)
        worked = broker.ctl("topic", "work", "out", "--count", "7", "--", "sh", "-c", "cat; echo")
        self.assertEqual(text, worked.stdout)
        # An idle worker also commits the offsets after its last task.
        self.here.start("worker", broker.weirctl, "--socket", broker.socket, "topic", "work", "out",
                        "--", "false")
        wait_until(lambda: any((each["name"], each["lag"]) == ("out.workers", 0)
                               for each in broker.ask("group", "list")["groups"]), 20, "no lag")

    def test_commands_do_not_pass_an_open_transaction(self):
        broker = self.start_broker(size="64MiB")

        def move(*words):
            return broker.ask("group", *words)["partitions"][0]["new_offset"]
        self.produce("in", "input\n")
        self.produce("out", "old\n")
        self.teller("opener", "in", "out", "--copy", "--die-at", "0", "--unmanaged").wait(30)
        self.produce("out", "plain\n")
        self.assertEqual(1, move("reset", "g", "--topic", "out", "--to", "end"))
        self.assertEqual(1, move("reset", "g", "--to", "2100-01-01T00:00:00Z"))
        self.assertEqual(1, move("shift", "g", "--by", "2"))
        self.assertEqual(2, move("reset", "g", "--to", "2"))
        self.assertEqual(2, move("shift", "g", "--by", "9"))
        self.assertIn("holds back the records from offset 1",
                      broker.ctl("topic", "consume", "out").stderr)

        # The transaction also has an offset of the group, which has no members.
        commands = (("topic", "empty", "out"),
                    ("group", "reset", "tellers", "--topic", "in", "--to", "0"))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for done in pool.map(lambda words: broker.ctl(*words, check=False), commands):
                self.assertEqual(1, done.returncode, done.stderr)
                self.assertIn("transaction", done.stderr)
        self.produce("out", "last\n", "-X", "transactional.id=opener")  # aborts the open one
        self.assertEqual("old\nplain\nlast\n", self.consume("out"))
        for words in commands:
            broker.ctl(*words)

    def test_an_operator_aborts_a_transaction_and_limits_timeouts(self):
        broker = self.start_broker(**{"max-transaction-timeout": "2m"})
        refused = self.here.run("kcat", "-P", "-b", BROKER, "-t", "out", "-X", "transactional.id=x",
                                "-X", "transaction.timeout.ms=120001", check=False)
        self.assertIn("Transaction timeout is larger", refused.stderr)
        self.produce("in", "first\n")
        self.teller("one", "in", "out", "--copy", "--die-at", "0").wait(30)
        self.produce("out", "plain\n")
        (listed,) = broker.ask("transaction", "list")["transactions"]
        keys = "name", "state", "timeout_ms", "topics", "partitions", "offsets"
        self.assertEqual(["one", "Ongoing", 60000, ["out"], 1, 1], [listed[key] for key in keys])
        self.assertRegex(broker.ctl("transaction", "list").stdout, r"\none +Ongoing .* 60.0s .*out")
        self.assertEqual({"name": "one", "aborted": True},
                         broker.ask("transaction", "abort", "one"))
        broker.process.kill()
        broker.start(resolved=False)
        self.assertEqual("plain\n", self.consume("out"))
        self.assertEqual([], broker.ask("transaction", "list")["transactions"])
        again = broker.ctl("transaction", "abort", "one", check=False)
        self.assertEqual(1, again.returncode)
        self.assertIn("has no open transaction", again.stderr)


if __name__ == "__main__":
    harness.main()
