"""What an operator does to groups, topics, dead letters and pending records, and what admin tools
ask the broker."""

import concurrent.futures
import time

import harness
from broker import BROKER, BrokerTest, configuration
from lab import PYTHON, wait_until

REFUSED, USAGE = 1, 2
ADMIN = f"""
from kafka.admin import *
admin = KafkaAdminClient(bootstrap_servers="{BROKER}")
"""
CREATE_AS_FOR_A_CLUSTER = ADMIN + """
admin.create_topics([NewTopic("safe", 1, 3, topic_configs={
    "min.insync.replicas": "2", "compression.type": "lz4", "index.interval.bytes": "4096"})])
"""
LIST_ACLS = ADMIN + """
for acl in admin.describe_acls(ACLFilter(
        None, None, ACLOperation.ANY, ACLPermissionType.ANY,
        ResourcePatternFilter(ResourceType.ANY, None, ACLResourcePatternType.ANY)))[0]:
    on = acl.resource_pattern
    print(acl.principal, acl.operation.name, on.resource_type.name, on.pattern_type.name,
          on.resource_name)
"""
EXPORT_LAG = ADMIN + f"""
from kafka import KafkaConsumer
for group, _ in admin.list_consumer_groups():
    state = admin.describe_consumer_groups([group])[0].state
    offsets = admin.list_consumer_group_offsets(group)
    ends = KafkaConsumer(bootstrap_servers="{BROKER}").end_offsets(list(offsets))
    print(group, state, sum(ends[each] - offsets[each].offset for each in offsets))
"""


class Queues(BrokerTest):
    def start(self, **more):
        self.broker = self.start_broker(size="128MiB", **more)

    def reload(self, **more):
        self.broker.reload(configuration(self.lab.path(f"{self.id()}.log"), size="128MiB", **more))

    def fill(self, topic, *counts):
        self.broker.ctl("topic", "create", topic, "--partitions", str(len(counts)))
        for partition, count in enumerate(counts):
            self.produce(topic, "record\n" * count, "-p", str(partition))

    def fails(self, status, words, *arguments):
        done = self.broker.ctl(*arguments, check=False)
        self.assertEqual(status, done.returncode, done.stderr)
        self.assertIn(words, done.stderr)

    def offsets_after(self, *arguments):
        self.broker.ctl("group", *arguments)
        return [offset for *_, offset in sorted(
            (each["topic"], each["partition"], each["committed_offset"])
            for each in self.broker.ask("group", "show", arguments[1])["partitions"])]

    def test_offsets_are_reset_shifted_and_skipped(self):
        self.start()
        self.fill("a", 10, 4)
        self.fill("b", 3)
        self.fails(REFUSED, "does not exist", "group", "reset", "g", "--to", "end")
        self.assertEqual({"name": "g", "committed": True,
                          "partitions": [{"topic": "b", "partition": 0, "new_offset": 1}]},
                         self.broker.ask("group", "reset", "g", "--topic", "b", "--to", "1"))
        for expected, *arguments in (
                ([6, 4, 1], "reset", "g", "--topic", "a", "--to", "6"),
                ([6, 4, 1], "reset", "g", "--to", "end", "--dry-run"),
                ([4, 2, 0], "shift", "g", "--by", "-2"),
                ([4, 3, 0], "skip", "g", "--topic", "a", "--partition", "1"),
                ([4, 3, 3], "skip", "g", "--topic", "b", "--count", "9"),
                ([0, 0, 0], "reset", "g", "--to", "1h"),
                ([10, 4, 3], "shift", "g", "--by", str(2**63 - 1)),
                ([0, 0, 0], "reset", "g", "--to", "beginning"),
                ([10, 4, 3], "reset", "g", "--to", "2100-01-01T00:00:00Z")):
            self.assertEqual(expected, self.offsets_after(*arguments), arguments)
        self.fails(USAGE, "--topic and --partition", "group", "skip", "g")
        self.fails(USAGE, "requires --to", "group", "reset", "g")
        self.fails(USAGE, "an integer", "group", "shift", "g", "--by", "1x")
        self.assertRegex(self.broker.ctl("group", "shift", "g", "--by", "-1").stdout,
                         r"b +0 +3 +2\n")
        member = self.here.start("member", "kcat", "-b", BROKER, "-G", "g", "-u", "b")
        member.wait_for_words("record", 30)
        self.fails(REFUSED, "has members", "group", "reset", "g", "--to", "0")
        self.fails(REFUSED, "has members", "group", "delete", "g")
        member.stop()
        wait_until(lambda: self.broker.ask("group", "show", "g")["members"] == 0, 60, "its leave")
        self.assertEqual({"name": "g", "deleted": True}, self.broker.ask("group", "delete", "g"))
        self.fails(REFUSED, "does not exist", "group", "delete", "g")

    def test_a_topic_is_emptied(self):
        self.start()
        self.fill("a", 3, 2)
        for expected, *options in ([0, 2], "--partition", "1"), ([3, 2],):
            self.broker.ctl("topic", "empty", "a", *options)
            self.assertEqual(expected, [each["first_offset"] for each in
                                        self.broker.ask("topic", "show", "a")["partitions"]])
        self.broker.ctl("topic", "create", "state", "--compacted")
        self.fails(REFUSED, "compacted", "topic", "empty", "state")

    def test_dead_letters_return_once_to_their_own_queue(self):
        self.start()
        self.broker.ctl("topic", "create", "mail", "--partitions", "2")
        for value, source in ("one", "mail"), ("foreign", "other"), ("two", "mail"):
            self.produce("mail.dead-letter", f"{value}\n", "-kkey", "-Htrace=7", "-Hweir-error=x",
                         f"-Hweir-source-topic={source}", "-Hweir-source-partition=1")
        for replayed, skipped, *options in (1, 0, "--count", "1"), (1, 1), (0, 0):
            self.assertEqual({"replayed": replayed, "skipped": skipped},
                             self.broker.ask("topic", "replay", "mail", *options))
        self.assertEqual("1 key one trace=7\n1 key two trace=7\n",
                         self.consume("mail", "-f", "%p %k %s %h\n"))
        self.assertNotIn("other", self.broker.ctl("topic", "list").stdout)

    def test_commands_that_run_at_once_take_turns(self):
        self.start()
        self.fill("mail", 10)
        self.broker.ctl("group", "reset", "g", "--topic", "mail", "--to", "0")
        self.produce("mail.dead-letter", "task\n" * 20, "-Hweir-source-topic=mail")
        commands = [("topic", "replay", "mail"), ("group", "skip", "g")] * 3

        def run(words):
            done = self.broker.ctl(*words, check=False)
            self.assertTrue(done.returncode == 0 or "another weirctl" in done.stderr, done.stderr)
            return done.returncode == 0
        with concurrent.futures.ThreadPoolExecutor(len(commands)) as pool:
            skips = sum(list(pool.map(run, commands))[1::2])
        self.assertEqual(20, self.consume("mail").count("task"))
        self.assertEqual([skips], self.offsets_after("show", "g"))

    def test_a_refused_dead_letter_stays_until_it_is_skipped(self):
        self.start()
        self.broker.ctl("topic", "create", "state", "--compacted")
        for options in (), ("-kkey",):
            self.produce("state.dead-letter", "task\n", "-Hweir-source-topic=state", *options)
        for _ in range(2):
            self.fails(REFUSED, "group skip state.replay --partition 0", "topic", "replay", "state")
        self.broker.ctl("group", "skip", "state.replay", "--partition", "0")
        self.assertEqual(1, self.broker.ask("topic", "replay", "state")["replayed"])

    def test_pending_records_are_listed_and_dropped(self):
        self.start()
        self.fails(REFUSED, "no delay topics", "delay", "list")
        self.reload(**{"delay-topics": [{"topic": "later", "target": "jobs"},
                                        {"topic": "other", "target": "mail"}]})
        now_ms = int(time.time() * 1000)
        for topic, key, hours in ("later", "c", 300), ("later", "a", 1), ("later", "b", 20), (
                "other", "a", 2):
            self.produce(topic, "\x1b" + "é" * 200 + "\n", "-k", key,
                         "-H", f"deliver-at={now_ms + hours * 3600000}")

        def listed(*arguments):
            return [(each["target"], each["key"])
                    for each in self.broker.ask("delay", "list", *arguments)["records"]]
        wait_until(lambda: len(listed()) == 4, 20, "all pending records")
        self.assertEqual([("jobs", "a"), ("mail", "a"), ("jobs", "b"), ("jobs", "c")], listed())
        self.assertEqual([("jobs", "b")], listed("jobs", "--due-after", "2h", "--due-before", "2d"))
        done = self.broker.ctl("delay", "list", "--limit", "1")
        self.assertRegex(done.stdout, r"jobs +0 +a .* \?é{127}\n")
        self.assertIn("the first 1 of 4", done.stderr)
        self.assertIn("delay drop jobs", self.broker.ctl("topic", "empty", "later").stderr)
        self.fails(REFUSED, "name its target jobs", "delay", "drop", "later")
        self.fails(USAGE, "--due-after takes", "delay", "drop", "jobs", "--due-after", "soon")
        self.assertEqual({"dropped": 1}, self.broker.ask("delay", "drop", "jobs", "--record-key=a"))
        self.broker.process.kill()
        self.broker.start(resolved=False)
        self.assertEqual([("mail", "a"), ("jobs", "b"), ("jobs", "c")], listed())
        self.assertEqual({"dropped": 2}, self.broker.ask("delay", "drop", "jobs"))
        self.assertEqual([("mail", "a")], listed())
        self.assertGreater(self.broker.ask("show", "delays")["pending_bytes"], 400)

    def test_a_reload_accepts_replica_settings(self):
        self.start()
        done = self.here.run(PYTHON, "-c", CREATE_AS_FOR_A_CLUSTER, check=False)
        self.assertIn("set log.replica-settings to accept", done.stderr)
        self.reload(**{"replica-settings": "accept"})
        self.here.run(PYTHON, "-c", CREATE_AS_FOR_A_CLUSTER)
        self.broker.process.wait_for_words("Weir keeps one copy")
        self.broker.process.wait_for_words("Set compression.type in the producer")
        self.produce("safe", "record\n", "-Xacks=all")

    def test_a_lag_exporter_needs_only_the_right_to_describe(self):
        self.start()
        self.fill("a", 5)
        self.broker.ctl("group", "reset", "g", "--topic", "a", "--to", "2")
        user = {"name": "anonymous", "topics": {"describe": ["*"]}, "groups": {"describe": ["g*"]}}
        self.reload(users=[user])
        self.assertEqual("g Empty 3\n", self.here.run(PYTHON, "-c", EXPORT_LAG).stdout)
        done = self.here.run("kcat", "-C", "-b", BROKER, "-t", "a", "-e", check=False)
        self.assertIn("authorization failed", done.stderr)
        self.reload(users=[{**user, "topics": {"admin": ["*"]}}])
        self.assertEqual(
            "User:ANONYMOUS ALL TOPIC LITERAL *\nUser:ANONYMOUS DESCRIBE GROUP PREFIXED g\n",
            self.here.run(PYTHON, "-c", LIST_ACLS).stdout)


if __name__ == "__main__":
    harness.main()
