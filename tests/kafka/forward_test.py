"""The forwarder into a cluster of three brokers of Apache Kafka, with TLS, SASL and ACLs."""

import ctypes
import pathlib
import re
import signal

import apache
import harness
from jvm import JavaTest, lines
from lab import wait_until
from streams import HOST

NODES = [apache.Node(HOST, port, port + 1, port + 2) for port in (19000, 19010, 19020)]
# The test itself uses the plaintext listeners, as the user ANONYMOUS.
ADMIN = ",".join(f"{HOST}:{node.internal_port}" for node in NODES)
# Each user has these operations on the topics that begin with its name.
RIGHTS = {"edge": ("Write", "Create", "DescribeConfigs", "AlterConfigs"),
          "creator": ("Write", "Create", "DescribeConfigs"),
          "writer": ("Write",)}
PASSWORD = "of-the-test"
LOGIN = "org.apache.kafka.common.security.{}LoginModule required {};"
SETTINGS = {
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
    "listener.name.client.plain.sasl.jaas.config": LOGIN.format(
        "plain.Plain", " ".join(f'user_{user}="{PASSWORD}"' for user in RIGHTS)),
    "listener.name.client.scram-sha-512.sasl.jaas.config": LOGIN.format("scram.Scram", ""),
    "ssl.keystore.type": "PEM",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "log.retention.hours": 24,
    # A busy machine must not cause elections.
    "controller.quorum.fetch.timeout.ms": 10000,
    "controller.quorum.election.timeout.ms": 5000,
    "controller.quorum.request.timeout.ms": 10000,
    "broker.session.timeout.ms": 18000}


class Forwarding(JavaTest):
    @classmethod
    def build(cls):
        super().build()
        pair = cls.authority.issue("kafka", HOST)
        keystore = pathlib.Path(cls.lab.path("keystore.pem"))
        keystore.write_bytes(b"".join(
            pathlib.Path(pair[part]).read_bytes() for part in ("key", "chain")))
        cls.kafka = cls.start_kafka(NODES, protocol="SASL_SSL",
                                    settings={**SETTINGS, "ssl.keystore.location": keystore})
        cls.tool(ADMIN, "configs --alter --user edge "
                        f"--add-config SCRAM-SHA-512=[password={PASSWORD}]")
        for user, operations in RIGHTS.items():
            cls.tool(ADMIN, f"acls --add --allow-principal User:{user} --topic {user}. "
                            "--resource-pattern-type prefixed" +
                     "".join(f" --operation {operation}" for operation in operations))

    def setUp(self):
        super().setUp()
        self.kafka.wait_ready()

    def start_source(self, user, mechanism="plain"):
        password = self.file("password", PASSWORD.encode())
        self.source = self.start_broker(size="64MiB", forward=[{
            "name": "central", "brokers": self.kafka.bootstrap.split(","), "topics": ["t-*"],
            "topic-prefix": f"{user}.", "tls": "on", "ca-file": self.authority.file,
            "compression": "none",
            "sasl": {"mechanism": mechanism, "user": user, "password-file": password}}])

    def status(self):
        return self.source.ask("show", "forwarding")["forwarders"][0]

    def wait_for_records(self, count):
        wait_until(lambda: self.status()["records"] >= count and self.status()["lag"] == 0, 100,
                   f"{count} forwarded records")

    def wait_for_error(self, words):
        wait_until(lambda: words in (self.status()["error"] or ""), 60, words)

    def differences(self):
        return {tuple(each.values()) for each in self.status()["differences"]}

    def create(self, topic, *options):
        self.source.ctl("topic", "create", topic, *options)
        self.produce(topic, "1\n", "-k", "key")

    def describe(self, topic):
        return self.tool(ADMIN, f"topics --describe --topic {topic}")

    def test_a_new_topic_keeps_at_least_as_much_as_its_source_and_the_defaults(self):
        self.start_source("edge")
        self.create("t-table", "--compacted", "--partitions", "3")
        self.create("t-brief", "--retention", "1h", "--retention-bytes", "1MiB")
        self.create("t-long", "--retention", "2d")
        self.wait_for_records(3)
        self.assertRegex(self.describe("edge.t-table"), r"PartitionCount: 3\sReplicationFactor: 3")
        for topic, own in {"table": {"cleanup.policy": "compact"},
                           "brief": {"cleanup.policy": "delete"},
                           "long": {"cleanup.policy": "delete", "retention.ms": "172800000"}
                           }.items():
            expected = {**own, "max.message.bytes": "2093056",
                        "message.timestamp.after.max.ms": str(2**63 - 1)}
            wait_until(lambda: self.settings(ADMIN, f"edge.t-{topic}") == expected, 20, expected)
        self.assertEqual(set(), self.differences())

    def test_a_limit_that_the_user_cannot_raise_is_named(self):
        self.start_source("creator")
        self.create("t-long", "--retention", "2d")
        self.wait_for_records(1)
        self.assertEqual({("creator.t-long", "retention.ms", "172800000", "86400000")},
                         self.differences())
        self.assertEqual("1\n", self.read(ADMIN, "creator.t-long"))

    def test_a_user_who_may_only_write_awaits_the_topic_and_names_its_unknown_settings(self):
        self.start_source("writer")
        self.create("t-table", "--compacted")
        self.wait_for_error("(target topic writer.t-table)")
        self.assertNotIn("writer.t-table", self.tool(ADMIN, "topics --list"))
        self.tool(ADMIN, "topics --create --topic writer.t-table")
        self.wait_for_records(1)
        self.assertEqual("1\n", self.read(ADMIN, "writer.t-table"))
        wait_until(lambda: self.differences(), 60, "the difference")
        self.assertRegex(self.source.ctl("show", "forwarding").stdout, r"t-table +unknown")

    def test_scram_works_or_the_error_names_the_old_library(self):
        self.start_source("edge", "scram-sha-512")
        self.create("t-scram")
        if ctypes.CDLL("librdkafka.so.1").rd_kafka_version() < 0x020601ff:
            self.wait_for_error("cannot log in to Kafka 4")
        else:
            self.wait_for_records(1)

    def test_the_death_of_a_leader_loses_and_repeats_nothing(self):
        def produce(first, end, partitions="012"):
            for partition in partitions:
                self.produce("t-orders", lines(first, end), "-p", partition)

        def stored(node_id):
            return sum(path.stat().st_size
                       for path in self.kafka.path(node_id, "data").glob("edge.t-orders-0/*.log"))

        self.start_source("edge")
        self.source.ctl("topic", "create", "t-orders", "--partitions", "3")
        produce(0, 5000)
        self.wait_for_records(15000)
        in_sync = re.compile(r"Partition: 0\sLeader: (\d).*Isr: \d,\d,\d")
        leader = int(wait_until(lambda: in_sync.search(self.describe("edge.t-orders")), 60,
                                "three replicas")[1])
        # A stopped follower delays the acknowledgement. So the leader dies with a batch that the
        # other follower has, and that the forwarder must send again.
        stopped, follower = (node_id for node_id in range(3) if node_id != leader)
        before = stored(follower)
        self.kafka.processes[stopped].send_signal(signal.SIGSTOP)
        try:
            produce(5000, 10000, "0")
            wait_until(lambda: stored(follower) > before, 60, "a batch in the follower")
            self.kafka.kill(leader)
            self.addCleanup(self.kafka.start, leader)
        finally:
            self.kafka.processes[stopped].send_signal(signal.SIGCONT)
        produce(5000, 10000, "12")
        produce(10000, 15000)
        self.wait_for_records(45000)
        for partition in "012":
            records = self.read(ADMIN, "edge.t-orders", "-p", partition)
            self.assertTrue(records == lines(0, 15000),
                            f"partition {partition} has {len(records.split())} records")


if __name__ == "__main__":
    harness.main()
