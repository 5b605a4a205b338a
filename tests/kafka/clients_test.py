"""Kafka's Java clients, Streams and command-line tools against the log."""

import json
import pathlib
import subprocess

import apache
import harness
from broker import BROKER, configuration
from jvm import JavaTest, lines
from lab import wait_until
from streams import HOST


class Clients(JavaTest):
    @classmethod
    def build(cls):
        super().build()
        cls.weir = cls.shared_stream_plane(configuration(cls.lab.path("weir.log")))

    def cli(self, command, **options):
        return self.tool(BROKER, command, **options)

    def fill(self, topic, count):
        self.cli(f"topics --create --topic {topic}")
        self.cli(f"console-producer --topic {topic}", text=lines(0, count))

    def test_records_arrive_unchanged_with_every_codec(self):
        self.scene("records", BROKER)

    def test_a_group_reads_each_record_once_through_rebalances(self):
        self.scene("group", BROKER, "eager")

    def test_a_cooperative_group_does_too(self):
        self.scene("group", BROKER, "cooperative", "partition.assignment.strategy="
                   "org.apache.kafka.clients.consumer.CooperativeStickyAssignor")

    def test_the_new_group_protocol_fails_at_once(self):
        self.scene("new-group-protocol", BROKER)

    def test_a_consumer_continues_from_an_offset_with_a_foreign_leader_epoch(self):
        self.scene("foreign-epoch", BROKER)

    def test_transactions_commit_and_abort_their_records_and_offsets(self):
        self.scene("transactions", BROKER)

    def test_a_new_producer_fences_the_old_one(self):
        self.scene("fencing", BROKER)

    def test_streams_counts_exactly_once_and_restores_its_store(self):
        self.scene("streams", BROKER, self.lab.path("streams"))

    def test_a_client_logs_in_with_scram_over_tls(self):
        secure = f"{HOST}:9093"
        verifiers = json.loads(subprocess.check_output(
            [self.weir.weirctl, "log", "password", "--json"], input=b"right\n", timeout=180))
        self.stream_plane({
            **configuration(self.lab.path("secure.log"), address=secure, size="64MiB", host=HOST,
                            tls={"certificates": ["log"]},
                            users=[{"name": "app", **verifiers, "topics": {"admin": ["own"]}}]),
            "certificates": [{"name": "log", **self.authority.issue("log", HOST)}]}, "secure")

        def create(topic, password, **options):
            file = apache.write_properties(pathlib.Path(self.lab.path("client.properties")), {
                "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512",
                "ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.file,
                "sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule "
                                    f'required username="app" password="{password}";'})
            return self.tool(secure, f"topics --command-config {file} --create --topic {topic}",
                             **options)

        self.assertRegex(create("own", "wrong", status=1), "(?i)authentication failed")
        self.assertRegex(create("other", "right", status=1), "(?i)authoriz|right")
        self.assertIn("Created topic own", create("own", "right"))

    def test_tool_topics(self):
        self.cli("topics --create --topic made --partitions 2 --config cleanup.policy=compact")
        self.assertIn("already exists", self.cli("topics --create --topic made", status=1))
        self.cli("topics --alter --topic made --partitions 3")
        self.assertRegex(self.cli("topics --describe --topic made"),
                         r"(?s)PartitionCount: 3.*cleanup.policy=compact.*Partition: 2\sLeader: 1")
        self.assertIn("made", self.cli("topics --list").split())
        self.cli("topics --delete --topic made")
        self.assertNotIn("made", self.cli("topics --list").split())

    def test_tool_configs(self):
        self.cli("topics --create --topic tuned")
        alter = "configs --alter --topic tuned"
        self.cli(f"{alter} --add-config retention.ms=60000,cleanup.policy=[compact,delete]")
        self.assertEqual({"retention.ms": "60000", "cleanup.policy": "compact,delete"},
                         self.settings(BROKER, "tuned"))
        self.cli(f"{alter} --delete-config retention.ms,unknown.setting")
        self.cli(f"{alter} --add-config unknown.setting=1", status=1)
        self.assertEqual({"cleanup.policy": "compact,delete"}, self.settings(BROKER, "tuned"))
        self.assertIn("num.partitions=", self.cli("configs --describe --all --broker 1"))

    def test_tools_console_and_consumer_groups(self):
        self.fill("console", 10)
        consume = "console-consumer --topic console --group readers --from-beginning"
        groups = "consumer-groups --group readers"
        self.assertEqual(lines(0, 6), self.cli(f"{consume} --max-messages 6"))
        self.assertRegex(self.cli(f"{groups} --describe"), r"readers +console +0 +6 +10 +4 ")
        self.assertRegex(self.cli(f"{groups} --describe --state"), r"Empty +0")
        self.assertRegex(self.cli("groups --list"), r"readers +Classic +consumer")
        self.cli(f"{groups} --reset-offsets --topic console --shift-by -2 --execute")
        self.assertEqual(lines(4, 10), self.cli(f"{consume} --max-messages 6"))
        self.assertIn("Successful", self.cli(f"{groups} --delete-offsets --topic console"))
        self.assertEqual(lines(0, 1), self.cli(f"{consume} --max-messages 1"))
        self.assertIn("readers", self.cli("consumer-groups --list").split())
        self.cli(f"{groups} --delete")
        self.assertNotIn("readers", self.cli("consumer-groups --list").split())

    def test_tools_delete_records_offsets_and_log_dirs(self):
        self.fill("trimmed", 10)
        order = self.file("order.json", json.dumps({"version": 1, "partitions": [
            {"topic": "trimmed", "partition": 0, "offset": 4}]}).encode())
        self.assertIn("low_watermark: 4", self.cli(f"delete-records --offset-json-file {order}"))
        for time, offset in (("earliest", 4), ("latest", 10), ("1", 4)):
            self.assertEqual(f"trimmed:0:{offset}\n",
                             self.cli(f"get-offsets --topic trimmed --time {time}"))
        broker, = json.loads(
            self.cli("log-dirs --describe --topic-list trimmed").splitlines()[-1])["brokers"]
        partition, = broker["logDirs"][0]["partitions"]
        self.assertEqual("trimmed-0", partition["partition"])
        self.assertGreater(partition["size"], 0)

    def test_tool_transactions(self):
        self.fill("held", 1)
        self.scene("abandon", BROKER, "stuck", "held")
        self.assertRegex(self.cli("transactions list"), r"stuck\s.*Ongoing")
        describe = "transactions describe --transactional-id stuck"
        self.assertRegex(self.cli(describe), r"Ongoing\s.*held-0")
        self.assertRegex(self.cli("transactions describe-producers --topic held --partition 0"),
                         r"(?m)\s1\s*$")
        self.assertNotIn("held", self.cli("transactions find-hanging --broker-id 1"))
        self.cli("transactions forceTerminateTransaction --transactionalId stuck")
        self.assertNotIn("Ongoing", self.cli(describe))
        self.produce("held", "after\n")
        wait_until(lambda: self.read(BROKER, "held") == "0\nafter\n", 60, "the abort")

    def test_tools_cluster_and_api_versions(self):
        self.assertIn("Cluster ID: smoke", self.java(
            "org.apache.kafka.tools.ClusterTool", "cluster-id", "--bootstrap-server", BROKER))
        self.assertRegex(self.cli("broker-api-versions"), r"Produce\(0\): 0 to \d+ \[usable")


if __name__ == "__main__":
    harness.main()
