"""Forwarding to a second Weir, and delay topics, with real clients and across kill -9."""

import ctypes
import json
import os
import pathlib
import subprocess
import time

import harness
from broker import BROKER, BrokerTest, configuration
from lab import wait_until
from streams import HOST

TARGET = f"{HOST}:9093"
DELAY_TOPICS = {"delay-topics": [{"topic": "later", "target": "jobs"}]}
CREATE_ORDERS = f"""
import sys
from kafka.admin import KafkaAdminClient, NewTopic
KafkaAdminClient(bootstrap_servers="{TARGET}").create_topics(
    [NewTopic("orders", 1, 1, topic_configs={{"max.message.bytes": sys.argv[1]}})])
"""
DESCRIBE = f"""
import json, sys
from kafka.admin import ConfigResource, KafkaAdminClient
response, = KafkaAdminClient(bootstrap_servers="{TARGET}").describe_configs(
    [ConfigResource("topic", sys.argv[1])])
print(json.dumps({{entry[0]: entry[1] for entry in response.resources[0][4] if entry[3] == 1}}))
"""


def lines(first, end):
    return "".join(f"{number}\n" for number in range(first, end))


def forwarder(**more):
    return [{"name": "central", "brokers": [TARGET], "topics": ["orders*"], **more}]


class TransferTest(BrokerTest):
    def counter(self, plane, name):
        return {each["name"]: each["value"] for each in plane.ask("show", "counters")["counters"]
                }.get(name)


class Forwarding(TransferTest):
    def new_target(self, **more):
        config = configuration(self.lab.path(f"{self.id()}.target"), address=TARGET, size="64MiB",
                               **more)
        target = self.new_plane(config, "target")
        self.addCleanup(harness.assert_clean_end, target)
        return target

    def status(self, source):
        return source.ask("show", "forwarding")["forwarders"][0]

    def wait_for_error(self, source, words):
        wait_until(lambda: words in (self.status(source)["error"] or ""), 30, words)

    def drain(self, source):
        wait_until(lambda: self.status(source)["partition_count"] > 0 and
                   self.status(source)["lag"] == 0, 40, "all records to be forwarded")

    def forwarded(self, topic, form="%s\n"):
        return self.here.run("kcat", "-C", "-b", TARGET, "-t", topic, "-e", "-q", "-f", form, "-X",
                             "fetch.wait.max.ms=10").stdout

    def test_records_arrive_in_order_although_both_sides_are_killed(self):
        target = self.new_target()
        source = self.start_broker(size="64MiB", forward=forwarder())
        self.produce("orders", lines(0, 20000), "-k", "key", "-H", "colour=red", "-z", "zstd")
        self.produce("private", "stays here\n")
        self.wait_for_error(source, "Connection refused")
        self.assertRegex(source.ctl("show", "forwarding").stdout, r"central +orders +0 +0 +20.?000")
        wait_until(lambda: self.counter(source, 'weir_log_forward_failing{forwarder="central"}'),
                   10, "the metric")
        target.start(resolved=False)
        wait_until(lambda: self.status(source)["records"] > 0, 30, "the first record")
        source.process.kill()
        source.start(resolved=False)
        self.produce("orders", lines(20000, 40000))
        target.process.kill()
        self.produce("orders", lines(40000, 41000))
        target.start(resolved=False)
        self.drain(source)
        form = "%s %k %h %T\n"
        first_copies = list(dict.fromkeys(self.forwarded("orders", form).splitlines()))
        self.assertEqual(first_copies, self.consume("orders", "-f", form).splitlines())
        self.assertEqual(len(first_copies), 41000)
        self.assertNotIn("private", target.ctl("topic", "list").stdout)

    def settings(self, topic):
        """Returns the settings that a topic of the target has of its own."""
        return json.loads(self.here.run("/usr/bin/python3", "-c", DESCRIBE, topic).stdout)

    def differences(self, source):
        return {tuple(each.values()) for each in self.status(source)["differences"]}

    def test_a_new_topic_keeps_at_least_as_much_as_its_source(self):
        target = self.new_target(retention="1d", **{"retention-bytes": "1GiB"})
        source = self.start_broker(size="64MiB", forward=forwarder())
        for topic, options in {"table": ["--compacted", "--partitions", "3"],
                               "brief": ["--retention", "1h", "--retention-bytes", "1MiB"],
                               "long": ["--retention", "2d"]}.items():
            source.ctl("topic", "create", f"orders-{topic}", *options)
            self.produce(f"orders-{topic}", "1\n", "-k", "key")
        source.ctl("topic", "create", "orders-empty")
        target.start(resolved=False)
        wait_until(lambda: self.status(source)["records"] == 3, 40, "all records")
        self.assertEqual(self.settings("orders-table"), {"cleanup.policy": "compact"})
        self.assertRegex(target.ctl("topic", "list").stdout, r"orders-table +3 ")
        self.assertEqual(self.settings("orders-brief"), {"cleanup.policy": "delete"})
        self.assertEqual(self.settings("orders-long"), {
            "cleanup.policy": "delete", "retention.ms": "172800000", "retention.bytes": "-1"})
        self.assertNotIn("orders-empty", target.ctl("topic", "list").stdout)
        self.assertEqual(self.differences(source), set())

    def test_an_existing_topic_stays_as_it_is_and_its_losses_are_named(self):
        target = self.new_target().start(resolved=False)
        target.ctl("topic", "create", "orders", "--retention", "1h")
        source = self.start_broker(size="64MiB", forward=forwarder())
        source.ctl("topic", "create", "orders", "--retention", "2h")
        self.produce("orders", "1\n")
        wait_until(lambda: self.status(source)["records"] == 1, 40, "the record")
        self.assertEqual(self.differences(source),
                         {("orders", "retention.ms", "7200000", "3600000")})
        self.assertEqual(self.settings("orders"), {"retention.ms": "3600000"})
        target.ctl("topic", "alter", "orders", "--retention", "3h")
        source.reload()
        wait_until(lambda: not self.differences(source), 30, "the end of the difference")

    def test_without_the_right_to_create_it_a_topic_is_awaited_and_compared(self):
        target = self.new_target()
        verifiers = json.loads(subprocess.check_output(
            [target.weirctl, "log", "password", "--json"], input=b"right\n", timeout=60))
        target.write(configuration(self.lab.path("writer.log"), address=TARGET, size="64MiB",
                                   users=[{"name": "edge", **verifiers,
                                           "topics": {"write": ["orders"]}}]))
        target.start(resolved=False)
        source = self.start_broker(size="64MiB", forward=forwarder(
            sasl={"user": "edge", "password-file": self.file("writer", b"right\n")}))
        source.ctl("topic", "create", "orders", "--compacted")
        self.produce("orders", "1\n", "-k", "key")
        self.wait_for_error(source, "(target topic orders)")
        self.assertIn("cannot create a topic", source.process.said())
        target.ctl("topic", "create", "orders")
        wait_until(lambda: self.status(source)["records"] == 1 and self.differences(source) ==
                   {("orders", "cleanup.policy", "compact", "delete")}, 90, "the difference")

    def test_a_record_without_a_key_names_the_compacted_target(self):
        target = self.new_target().start(resolved=False)
        target.ctl("topic", "create", "orders", "--compacted")
        source = self.start_broker(size="64MiB", forward=forwarder())
        self.produce("orders", "1\n")
        self.wait_for_error(source, "without a key; if the target topic is compacted, change its "
                                    "cleanup.policy or set on-refused: skip")

    def test_a_record_that_is_too_large(self):
        self.new_target().start(resolved=False)
        self.here.run("/usr/bin/python3", "-c", CREATE_ORDERS, "1500000")
        source = self.start_broker(size="64MiB")
        self.produce("orders", "1\n2\n" + "x" * 1200000 + "\n3\n" + os.urandom(900000).hex() +
                     "\n4\n", "-X", "message.max.bytes=2000000", "-X", "batch.size=100")
        path = self.lab.path(f"{self.id()}.log")
        source.reload(configuration(path, size="64MiB", forward=forwarder(compression="none")))
        self.wait_for_error(source, "offset 4 is refused")
        self.assertEqual(self.forwarded("orders", "%S "), "1 1 1200000 1 ")
        source.reload(configuration(path, size="64MiB", forward=forwarder(
            compression="none", **{"on-refused": "skip"})))
        self.drain(source)
        self.assertEqual(self.forwarded("orders", "%S "), "1 1 1200000 1 1 ")
        self.assertEqual(self.status(source)["skipped"], 1)

    def test_a_record_above_the_targets_request_size_is_refused(self):
        self.new_target(memory="16MiB").start(resolved=False)
        source = self.start_broker()
        self.produce("orders", "1\n" + "x" * 3000000 + "\n" + "y" * 1200000 + "\n2\n", "-z", "gzip",
                     "-X", "message.max.bytes=9000000")
        path = self.lab.path(f"{self.id()}.log")
        source.reload(configuration(path, forward=forwarder(compression="none")))
        self.wait_for_error(source, "offset 1 is refused: the target closes the connection")
        source.reload(configuration(path, forward=forwarder(compression="none",
                                                            **{"on-refused": "skip"})))
        self.drain(source)
        self.assertEqual(self.forwarded("orders", "%S "), "1 1200000 1 ")
        self.assertEqual(self.status(source)["skipped"], 1)

    def test_a_record_is_not_skipped_for_the_batch_that_it_shares_with_other_partitions(self):
        self.new_target().start(resolved=False)
        self.here.run("/usr/bin/python3", "-c", CREATE_ORDERS, "100000")
        source = self.start_broker(size="64MiB")
        source.ctl("topic", "create", "orders", "--partitions", "5")
        for partition in "0123":
            self.produce("orders", (partition * 30000 + "\n") * 3, "-p", partition)
        self.produce("orders", "x" * 110000 + "\n", "-p", "4")
        source.reload(configuration(
            self.lab.path(f"{self.id()}.log"), size="64MiB",
            forward=forwarder(compression="none", **{"on-refused": "skip"})))
        self.drain(source)
        self.assertEqual(self.status(source)["skipped"], 1)
        self.assertEqual([each[1] for each in self.differences(source)], ["max.message.bytes"])
        self.assertEqual({(value[0], len(value)) for value in self.forwarded("orders").split()},
                         {(partition, 30000) for partition in "0123"})

    def test_the_problem_names_a_missing_login_and_the_target_topic(self):
        target = self.new_target()
        password = self.file("password", b"right\n")
        verifiers = json.loads(subprocess.check_output(
            [target.weirctl, "log", "password", "--json"], input=b"right\n", timeout=60))
        target.write(configuration(self.lab.path("users.log"), address=TARGET, size="64MiB", users=[
            {"name": "edge", **verifiers, "topics": {"write": ["edge.*"]}}]))
        target.start(resolved=False)
        idle = [{"name": "idle", "brokers": [TARGET], "topics": ["none"]}]
        source = self.start_broker(size="64MiB", forward=forwarder() + idle)
        self.produce("orders", "1\n")
        self.wait_for_error(source, "Disconnected")
        self.assertEqual(source.ctl("show", "forwarding").stdout.count("idle "), 1)
        source.reload(configuration(self.lab.path(f"{self.id()}.log"), size="64MiB",
                                    forward=forwarder(**{"topic-prefix": "edge."}, sasl={
                                        "user": "edge", "password-file": password})))
        self.wait_for_error(source, "authorization failed (target topic edge.orders)")

    def test_tls_and_sasl_with_a_password_that_a_reload_corrects(self):
        target = self.new_target()
        right = self.file("right", b"right\n")
        verifiers = json.loads(subprocess.check_output(
            [target.weirctl, "log", "password", "--json"], input=b"right\n", timeout=60))
        config = configuration(self.lab.path("secure.log"), address=TARGET, size="64MiB",
                               tls={"certificates": ["target"], "client-certificate": "required",
                                    "client-ca-file": self.authority.file},
                               users=[{"name": "edge", **verifiers,
                                       "topics": {"admin": ["orders"]}}])
        target.write({**config, "certificates": [
            {"name": "target", **self.authority.issue("target", HOST)}]})
        target.start(resolved=False)
        password = self.file("password", b"wrong\n")
        client = self.authority.issue("client")
        identity = self.file("identity", b"".join(
            pathlib.Path(client[part]).read_bytes() for part in ("chain", "key")))
        secure = {"tls": "on", "certificate-file": identity,
                  "sasl": {"user": "edge", "password-file": password}}
        source = self.start_broker(size="64MiB", forward=forwarder(**secure))
        self.produce("orders", lines(0, 100))
        self.wait_for_error(source, "certificate")
        secure["ca-file"] = self.authority.file
        source.reload(configuration(self.lab.path(f"{self.id()}.log"), size="64MiB",
                                    forward=forwarder(**secure)))
        self.wait_for_error(source, "SASL")
        library = ctypes.CDLL("librdkafka.so.1")
        for text in source.process.said(), self.status(source)["error"]:
            self.assertEqual(library.rd_kafka_version() < 0x020601ff,
                             "cannot log in to Kafka 4" in text, text)
        os.unlink(password)
        self.assertIn("cannot read", source.ctl("reload", check=False).stderr)
        os.rename(right, password)
        source.reload()
        self.drain(source)
        self.assertEqual(target.ask("topic", "show", "orders")["records"], 100)


class DelayTopics(TransferTest):
    def test_records_are_delivered_when_due_across_a_kill(self):
        broker = self.start_broker(**DELAY_TOPICS)
        now_ms = int(time.time() * 1000)
        due = {"never": now_ms + 3600000, "second": now_ms + 2500, "first": now_ms + 1500}
        for name, due_ms in due.items():
            self.produce("later", f"{name}\n", "-k", "key", "-H", f"deliver-at={due_ms}")
        self.produce("later", "at once\n")
        broker.process.kill()
        broker.start(resolved=False)
        wait_until(lambda: self.counter(broker, "weir_log_delay_pending_records") == 1, 30,
                   "all records but one")
        delivered = {}
        for line in self.consume("jobs", "-f", "%s,%T,%k,%h\n").splitlines():
            name, time_ms, *rest = line.split(",")
            delivered[name] = rest
            self.assertGreaterEqual(int(time_ms), due.get(name, now_ms))
        self.assertEqual(delivered, {"at once": ["", ""],
                                     "first": ["key", f"deliver-at={due['first']}"],
                                     "second": ["key", f"deliver-at={due['second']}"]})
        self.assertRegex(broker.ctl("show", "delays").stdout, r"later +jobs\n\npending:? +1\n")

    def test_a_nearly_full_log_takes_no_more_delayed_records(self):
        broker = self.start_broker(size="16MiB", **DELAY_TOPICS)
        broker.ctl("topic", "create", "other", "--partitions", "3")
        for partition in "012":
            self.produce("other", "takes a segment\n", "-p", partition)
        result = self.here.run("kcat", "-P", "-b", BROKER, "-t", "later", "-X", "retries=0", "-l",
                               self.file("record", b"x\n"), check=False)
        self.assertIn("Disk error", result.stderr)

    def test_a_batch_that_expands_beyond_64_mib_is_refused(self):
        broker = self.start_broker(memory="640MiB", **DELAY_TOPICS)
        result = self.here.run(
            "kcat", "-P", "-b", BROKER, "-t", "later", "-p", "0", "-zzstd", "-Xlinger.ms=20000",
            "-Xbatch.num.messages=70", "-Xbatch.size=99000000", "-Xmessage.max.bytes=99000000",
            "-l", self.file("records", (b"x" * 1000000 + b"\n") * 70), check=False)
        self.assertIn("Message size too large", result.stderr)
        self.assertEqual(broker.ask("topic", "show", "later")["records"], 0)

    def test_a_start_warns_of_records_that_a_former_delay_topic_has_not_delivered(self):
        broker = self.start_broker(size="64MiB", **DELAY_TOPICS)
        self.produce("later", "delivered\n")
        wait_until(lambda: broker.ask("show", "delays")["records"] == 1, 10, "the delivery")
        broker.reload(configuration(self.lab.path(f"{self.id()}.log"), size="64MiB"))
        self.produce("later", "stays\n")
        broker.process.kill()
        broker.start(resolved=False)
        broker.process.wait_for_words("a former delay topic has records that are not delivered")

    def test_an_invalid_header_and_the_internal_topic_are_refused(self):
        broker = self.start_broker(**DELAY_TOPICS)
        record = self.file("record", b"x" * 1000 + b"\n")
        for topic, options, words in (("later", ("-H", "deliver-at=soon", "-zgzip"), "validate"),
                                      ("__weir_delayed", ("-p", "0"), "Invalid topic")):
            result = self.here.run("kcat", "-P", "-b", BROKER, "-t", topic, *options, "-l", record,
                                   check=False)
            self.assertIn(words, result.stderr)
            self.assertEqual(broker.ask("topic", "show", topic)["records"], 0)
        broker.process.wait_for_words("must be milliseconds since 1970")


if __name__ == "__main__":
    harness.main()
