"""MirrorMaker 2 between the log and Apache Kafka, in both directions at once."""

import pathlib
import re

import apache
import harness
from broker import BROKER, configuration
from jvm import JavaTest, lines
from lab import wait_until
from streams import HOST

KAFKA = f"{HOST}:19092"
BROKERS = {"weir": BROKER, "kafka": KAFKA}
SHARED = {"cleanup.policy": "compact,delete", "retention.ms": "86400000"}
MIRROR = {
    "clusters": "weir, kafka",
    **{f"{name}.bootstrap.servers": address for name, address in BROKERS.items()},
    "weir->kafka.enabled": "true",
    "kafka->weir.enabled": "true",
    "sync.group.offsets.enabled": "true",
    "offset.lag.max": 0,  # translates offsets exactly
    "dedicated.mode.enable.internal.rest": "false",
    **{f"{name}.offset.flush.interval.ms": 1000 for name in BROKERS},
    **{f"{name}.plugin.discovery": "service_load" for name in BROKERS},  # no scan of all jars
    **{f"{topic}replication.factor": 1 for topic in (
        "", "checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic.", "offset.storage.",
        "status.storage.", "config.storage.")},
    **{f"{task}.interval.seconds": 3 for task in (
        "sync.topic.configs", "sync.group.offsets", "emit.checkpoints")}}


def exclusions():
    """Returns the manual's lines for MirrorMaker's properties."""
    page = (apache.HERE.parents[1] / "docs/topics/kafka.md").read_text("utf-8")
    return re.search(r"```properties\n(config.properties.exclude.*?)```", page, re.S)[1]


class Mirror(JavaTest):
    """Each side has a topic `orders` with 100 records, which its group has read."""

    @classmethod
    def build(cls):
        super().build()
        cls.shared_stream_plane(configuration(cls.lab.path("weir.log")))
        cls.start_kafka([apache.Node(HOST, 19092, 19093)])
        for name, broker in BROKERS.items():
            cls.tool(broker, "topics --create --topic orders")
            cls.tool(broker, "topics --create --topic table --partitions 3" + "".join(
                f" --config {key}={value}" for key, value in SHARED.items()))
            cls.tool(broker, "console-producer --topic orders", text=lines(0, 100))
            cls.scene("resume", broker, f"{name}-readers", "orders")
        cls.tool(BROKER, "configs --alter --topic table "
                         "--add-config durability=none,when.full=drop-oldest")
        file = apache.write_properties(pathlib.Path(cls.lab.path("mirror.properties")), MIRROR)
        file.write_text(file.read_text("utf-8") + exclusions(), "utf-8")
        mirror = cls.here.start(
            "mirror", *apache.java("org.apache.kafka.connect.mirror.MirrorMaker", file))
        cls.addClassCleanup(mirror.kill)

    def assert_group_moves(self, source, target):
        origin, copy, topic = BROKERS[source], BROKERS[target], f"{source}.orders"
        group = f"{source}-readers"
        wait_until(lambda: self.scene("committed", copy, group) == "100\n", 200, "the offset")
        self.produce("orders", lines(100, 150), "-k", "key", "-H", "colour=red", to=origin)
        form = "-f", "%o %k %s %h %T\n"
        records = self.read(origin, "orders", *form)
        self.assertEqual(150, records.count("\n"))
        wait_until(lambda: self.read(copy, topic, *form) == records, 100, "the same records")
        self.assertEqual(lines(100, 150), self.scene("resume", copy, group, topic))

    def assert_settings_follow(self, source, target):
        origin, copy, topic = BROKERS[source], BROKERS[target], f"{source}.table"
        wait_until(lambda: topic in self.tool(copy, "topics --list").split(), 200, topic)
        self.assertIn("PartitionCount: 3", self.tool(copy, f"topics --describe --topic {topic}"))
        self.assertEqual(SHARED, self.settings(copy, topic))
        self.tool(origin, "configs --alter --topic table --add-config delete.retention.ms=5000")
        self.tool(origin, "configs --alter --topic table --delete-config retention.ms")
        changed = {"cleanup.policy": SHARED["cleanup.policy"], "delete.retention.ms": "5000"}
        wait_until(lambda: self.settings(copy, topic) == changed, 100, "the changed settings")

    def test_a_group_moves_from_kafka_to_weir(self):
        self.assert_group_moves("kafka", "weir")

    def test_a_group_moves_from_weir_to_kafka(self):
        self.assert_group_moves("weir", "kafka")

    def test_settings_follow_from_kafka_to_weir(self):
        self.assert_settings_follow("kafka", "weir")

    def test_settings_follow_from_weir_to_kafka(self):
        self.assert_settings_follow("weir", "kafka")


if __name__ == "__main__":
    harness.main()
