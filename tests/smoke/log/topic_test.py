"""weirctl's topics: the log's own client, whose only way there is the data plane's socket."""

import json
import os
import pathlib
import signal
import subprocess

import harness
from lab import run, wait_until
from streams import HOST, StreamTest, configuration, upgraded

PORT = 9092
BROKER = f"{HOST}:{PORT}"
OK, REFUSED, USAGE, UNREACHABLE, LOCAL, DAMAGED = range(6)
LINES = "".join(f"record {number}\n" for number in range(5000))


def rot(path, text, everywhere):
    """Changes the text's last place in a file, which is that of its segment, or all of them."""
    with open(path, "r+b") as file:
        content = file.read()
        at = content.rfind(text)
        while at >= 0:
            file.seek(at)
            file.write(b"x")
            at = content.rfind(text, 0, at) if everywhere else -1


class Topics(StreamTest):
    def setUp(self):
        super().setUp()
        self.path = self.lab.path(f"{self.id()}.log")
        self.broker = self.stream_plane(self.log())

    def log(self, **more):
        return {"node": {"name": "smoke"}, "log": {"path": self.path, "size": "128MiB",
                                                   "memory": "32MiB", "address": BROKER, **more}}

    def topic(self, *arguments, check=True):
        return self.broker.ctl("topic", *arguments, check=check)

    def produce(self, topic, text, *options, check=True):
        """weirctl, which reads a file as its standard input."""
        words = [self.broker.weirctl, "--socket", self.broker.socket, "topic", "produce", topic]
        script = 'file=$1; shift; exec "$@" < "$file"'
        return run(["sh", "-c", script, "sh", self.file("lines", text.encode()), *words, *options],
                   check=check)

    def refuses(self, code, words, *arguments):
        done = self.topic(*arguments, check=False)
        self.assertEqual((code, ""), (done.returncode, done.stdout))
        self.assertIn(words, done.stderr)

    def test_a_topic_from_its_making_to_its_end(self):
        self.topic("create", "orders", "--partitions", "3", "--durability", "process-crash",
                   "--retention", "30d", "--retention-bytes", "1GiB")
        self.assertEqual("5000 records acknowledged\n", self.produce("orders", LINES).stdout)
        found = self.broker.ask("topic", "show", "orders")
        self.assertEqual(("process-crash", 30 * 86400, 1 << 30, 5000, False),
                         tuple(found[key] for key in ("durability", "retention_s",
                                                      "retention_bytes", "records", "compacted")))
        self.assertEqual(5000, sum(each["next_offset"] for each in found["partitions"]))
        self.assertEqual(3, len(found["partitions"]))
        everything = self.topic("consume", "orders").stdout
        self.assertEqual(sorted(LINES.splitlines()), sorted(everything.splitlines()))
        listed = self.broker.ask("topic", "list")
        self.assertEqual(["orders"], [each["name"] for each in listed["topics"]])
        log = listed["log"]
        self.assertEqual(self.path, log["path"])
        self.assertLess(0, log["used_bytes"])
        self.assertLess(log["used_bytes"], log["size_bytes"])
        self.assertIn(log["commit"], self.topic("list").stdout)
        self.assertEqual("1 record acknowledged\n", self.produce("orders", "one\n").stdout)
        self.topic("delete", "orders")
        self.refuses(REFUSED, "topic orders does not exist", "show", "orders")
        self.assertEqual([], self.broker.ask("topic", "list")["topics"])

    def settings(self, topic):
        found = self.broker.ask("topic", "show", topic)
        return len(found["partitions"]), {each["name"]: each["value"] for each in found["configs"]}

    def test_alter_changes_only_what_is_given(self):
        self.topic("create", "orders", "--durability", "process-crash", "--retention-bytes", "1GiB")
        self.topic("alter", "orders", "--retention", "1h", "--partitions", "3")
        expected = {"durability": "process-crash", "retention.bytes": str(1 << 30),
                    "retention.ms": "3600000"}
        self.assertEqual((3, expected), self.settings("orders"))
        self.refuses(REFUSED, "power-cut or", "alter", "orders", "--durability", "safe",
                     "--partitions", "4")
        self.refuses(REFUSED, "partitions", "alter", "orders", "--partitions", "2")
        self.refuses(REFUSED, "does not exist", "alter", "missing", "--retention", "1h")
        self.refuses(USAGE, "requires a setting", "alter", "orders")
        self.topic("alter", "orders", "--retention-bytes", "none", "--partitions", "3")
        self.assertEqual((3, {**expected, "retention.bytes": "-1"}), self.settings("orders"))

    def test_retention_of_a_compacted_topic_is_reported(self):
        for command in (("create", "state", "--compacted"), ("alter", "state")):
            self.assertIn("has no effect", self.topic(*command, "--retention", "1d").stderr)
        self.assertEqual("compact", self.settings("state")[1]["cleanup.policy"])

    def test_records_have_keys_times_and_places(self):
        self.topic("create", "keyed", "--partitions", "1", "--retention", "forever")
        self.assertNotIn("retention_s", self.broker.ask("topic", "show", "keyed"))
        self.produce("keyed", "a=1\nb=2\nno key\n\xff=3\n", "--key-separator", "=")
        self.here.run("kcat", "-P", "-b", BROKER, "-t", "keyed", "-H", "from=kcat",
                      self.file("bytes", b"\xff\x00"))
        records = [json.loads(line)
                   for line in self.topic("consume", "keyed", "--json").stdout.splitlines()]
        self.assertEqual([("a", "1"), ("b", "2"), (None, "no key"), ("\xff", "3")],
                         [(each["key"], each["value"]) for each in records[:4]])
        self.assertEqual(("ff00", [{"name": "from", "value": "kcat"}]),
                         (records[4]["value_hex"], records[4]["headers"]))
        self.assertEqual([0, 1, 2, 3, 4], [each["offset"] for each in records])
        for options, values in ((("--from", "1", "--count", "2"), "2\nno key\n"),
                                (("--from", "end"), ""), (("--from", "2020-01-01T00:00:00Z",
                                                           "--count", "1"), "1\n"),
                                (("--from", "1h", "--partition", "0", "--count", "1"), "1\n")):
            self.assertEqual(values, self.topic("consume", "keyed", *options).stdout, options)
        first = self.here.run("kcat", "-C", "-b", BROKER, "-t", "keyed", "-c", "1", "-o",
                              "beginning", "-q", "-K", ":")
        self.assertEqual("a:1\n", first.stdout)

    def test_who_follows_hears_what_comes_until_the_data_plane_is_gone(self):
        self.topic("create", "news")
        follower = self.here.start("follower", self.broker.weirctl, "--socket", self.broker.socket,
                                   "topic", "consume", "news", "--follow")
        for word in ("first", "second"):
            self.produce("news", word + "\n")
            follower.wait_for_words(word + "\n")
        self.broker.process.signal(signal.SIGKILL)
        self.assertEqual(UNREACHABLE, follower.wait(20))
        self.assertIn("the connection to the log was lost", follower.said())
        self.broker.start(resolved=False)
        self.assertEqual("first\nsecond\n", self.topic("consume", "news").stdout)

    def test_the_way_there_is_the_socket(self):
        """Whatever name, certificate and port other clients need."""
        self.assertEqual(0, self.broker.stop())
        self.broker.write({**self.log(host="nowhere.invalid", tls={"certificates": ["log"]}),
                           "certificates": [{"name": "log", **self.authority.issue("log", HOST)}]})
        self.broker.start(resolved=False)
        self.topic("create", "near")
        self.produce("near", LINES)
        self.assertEqual(5000, len(self.topic("consume", "near").stdout.splitlines()))

    def test_what_cannot_be_done_is_told(self):
        self.topic("create", "once", "--partitions", "2")
        self.refuses(REFUSED, "'once' already exists", "create", "once")
        self.refuses(REFUSED, "'a/b' is invalid", "create", "a/b")
        self.refuses(REFUSED, "power-cut or process-crash or none", "create", "x", "--durability",
                     "safe")
        for count in ("70000", "1000000"):
            self.refuses(REFUSED, "partition limit", "create", "x", "--partitions",
                         count)
        self.refuses(REFUSED, "topic does not exist", "delete", "twice")
        self.refuses(REFUSED, "topic twice does not exist", "consume", "twice")
        self.refuses(REFUSED, "topic twice does not exist", "verify", "twice")
        self.refuses(REFUSED, "has no partition 2", "consume", "once", "--partition", "2")
        self.refuses(USAGE, "--from takes beginning", "consume", "once", "--from", "noon")
        self.topic("create", "state", "--compacted")
        self.assertIn("needs a key", self.produce("state", "x\n", check=False).stderr)
        self.assertRegex(self.topic("show", "state").stdout, r"cleanup.policy +compact")
        self.assertEqual(REFUSED, self.produce("twice", "x\n", check=False).returncode)
        self.assertEqual(REFUSED, self.produce("once", "x" * 2000000, check=False).returncode)

    def test_a_line_is_a_record_wherever_a_read_ends(self):
        self.topic("create", "lines")
        text = "\n".join(["a" * 65535, "", "b" * 65535, "c\0d", "e" * 900000, "no\0end"])
        self.assertEqual("6 records acknowledged\n", self.produce("lines", text).stdout)
        self.assertTrue(text + "\n" == self.topic("consume", "lines").stdout)
        done = self.produce("lines", "kept\n" + "x" * 1000001 + "\nnot sent\n", check=False)
        self.assertEqual((REFUSED, "1 record acknowledged\n"), (done.returncode, done.stdout))

    def test_records_without_keys_reach_all_partitions(self):
        self.topic("create", "tasks", "--partitions", "4")
        self.produce("tasks", "task\n" * 1000)
        partitions = self.broker.ask("topic", "show", "tasks")["partitions"]
        self.assertLess(150, min(each["next_offset"] for each in partitions))

    def test_records_with_one_key_stay_in_one_partition_and_in_order(self):
        self.topic("create", "accounts", "--partitions", "4")
        self.produce("accounts", "".join(f"a={n}\n" for n in range(1000)), "--key-separator", "=")
        partitions = self.broker.ask("topic", "show", "accounts")["partitions"]
        self.assertEqual([0, 0, 0, 1000], sorted(each["next_offset"] for each in partitions))
        self.assertEqual([str(n) for n in range(1000)],
                         self.topic("consume", "accounts").stdout.split())

    def test_an_idle_pipe_notices_the_end_of_the_log(self):
        self.topic("create", "slow")
        words = [self.broker.weirctl, "--socket", self.broker.socket, "topic", "produce", "slow"]
        with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.DEVNULL) as producer:
            print("one\ntwo\nunfinished", end="", file=producer.stdin, flush=True)
            self.topic("consume", "slow", "--follow", "--count", "2")
            self.broker.stop()
            self.assertEqual(UNREACHABLE, producer.wait(30))
            self.assertEqual("2 records acknowledged\n", producer.stdout.read())

    def test_a_producer_and_a_follower_continue_through_an_upgrade(self):
        self.topic("create", "slow")
        words = [self.broker.weirctl, "--socket", self.broker.socket, "topic"]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        producer = self.enterContext(subprocess.Popen([*words, "produce", "slow"], **pipes))
        follower = self.enterContext(subprocess.Popen(
            [*words, "consume", "slow", "--follow", "--count", "2"], **pipes))
        self.addCleanup(follower.kill)
        print("before", file=producer.stdin, flush=True)
        self.assertEqual("before\n", follower.stdout.readline())
        with upgraded(self.broker):
            self.assertEqual("2 records acknowledged\n", producer.communicate("after\n", 60)[0])
            self.assertEqual("after\n", follower.communicate(timeout=60)[0])
        self.assertEqual((OK, OK), (producer.returncode, follower.returncode))

    def test_a_busy_worker_continues_through_an_upgrade(self):
        self.topic("create", "tasks", "--partitions", "1")
        self.produce("tasks", LINES)
        done = pathlib.Path(self.file("done", b""))
        worker = self.lab.start("worker", [
            self.broker.weirctl, "--socket", self.broker.socket, "topic", "work", "tasks", "--",
            "sh", "-c", 'echo "$(cat)" >>"$0"', str(done)])

        def runs():
            return done.read_text(encoding="utf-8").splitlines()
        wait_until(runs, 60, "the first task")
        with upgraded(self.broker):
            before = len(runs())
            wait_until(lambda: len(runs()) > before + 5, 60, "more tasks")
            worker.signal(signal.SIGTERM)
            self.assertEqual(OK, worker.wait(60), worker.said())
        tasks = list(dict.fromkeys(runs()))
        self.assertEqual(LINES.splitlines()[:len(tasks)], tasks)

    def test_who_has_no_log_says_so(self):
        plane = self.new_plane(configuration())
        plane.socket += ".none"
        self.addCleanup(harness.assert_clean_end, plane)
        plane.start(resolved=False)
        for command in (("list",), ("show", "x"), ("create", "x"), ("consume", "x"),
                        ("verify", "x")):
            done = plane.ctl("topic", *command, check=False)
            self.assertEqual(REFUSED, done.returncode)
            self.assertIn("the log is not running", done.stderr)

    def check_log(self, path, *options):
        folder = os.path.dirname(self.broker.binary)
        return self.here.run("env", f"PATH={folder}:{os.environ['PATH']}", self.broker.weirctl,
                             "log", "check", path, *options, check=False)

    def test_rot_in_the_last_records_before_a_stop_is_damage(self):
        self.topic("create", "last", "--partitions", "1")
        self.produce("last", "fading\n")
        self.assertEqual(0, self.broker.stop())
        rot(self.path, b"fading", everywhere=True)
        self.assertEqual(DAMAGED, self.check_log(self.path).returncode)

    def test_rot_is_found_while_the_log_runs_and_afterwards(self):
        self.topic("create", "old", "--partitions", "1")
        for word in ("good", "fading", "fine"):
            self.produce("old", word + "\n")
        done = self.topic("verify", "old")
        self.assertIn("no corruption found", done.stdout)
        done = self.check_log(self.path)
        self.assertEqual((LOCAL, ""), (done.returncode, done.stdout))
        self.assertIn("stop the data plane that uses it", done.stderr)
        rot(self.path, b"fading", everywhere=False)
        done = self.topic("verify", "old", "--json", check=False)
        self.assertEqual(DAMAGED, done.returncode)
        self.assertEqual([(0, 1, 2)], [(each["partition"], each["first_offset"],
                                        each["next_offset"]) for each in json.loads(
                                            done.stdout)["rots"]])
        self.assertEqual(0, self.broker.stop())
        # The journal has another copy, from which a start would bring it back.
        self.assertEqual(OK, self.check_log(self.path).returncode)
        rot(self.path, b"fading", everywhere=True)
        done = self.check_log(self.path, "--json")
        self.assertEqual(DAMAGED, done.returncode, done.stderr)
        found = json.loads(done.stdout)
        self.assertTrue(found["damaged"])
        self.assertEqual(["old"], [each["topic"] for each in found["partitions"]])
        self.assertIn("damaged", self.check_log(self.path).stdout)
        for path in (self.file("text", b"no log" * 10000), self.file("empty", b""), "/nowhere"):
            done = self.check_log(path)
            self.assertEqual((LOCAL, ""), (done.returncode, done.stdout))
            self.assertIn(path, done.stderr)


if __name__ == "__main__":
    harness.main()
