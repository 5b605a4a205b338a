"""Sends the same seeded requests to Apache Kafka and to Weir, and compares the responses.

The program in franz/ prints each difference as `STEP: API.FIELD: Kafka VALUE, Weir VALUE # SCENE`.
WEIR_SEED=N,... selects other seeds.
"""

import os
import re
import subprocess
import unittest

import apache
import harness
from broker import BROKER, BrokerTest
from streams import HOST

SOURCE = apache.HERE / "franz"
PROGRAM = apache.BUILD / "franz"
DOCS = apache.HERE.parent.parent / "docs"
SEEDS = os.environ.get("WEIR_SEED", "1,2,3").split(",")
KAFKA_SETTINGS = {"controller.quorum.append.linger.ms": 0, "group.coordinator.append.linger.ms": 0,
                  "transaction.abort.timed.out.transaction.cleanup.interval.ms": 500,
                  # The times of compaction would differ.
                  "log.cleaner.enable": "false"}
REFUSED = "CreateTopics.*: Kafka NONE, Weir INVALID_CONFIG"

# The accepted differences: for each page of the manual, its words and the lines that they explain.
# A line must match from its start, and `*` stands for any text.
ACCEPTED = {
    "reference/kafka.md": {
        "The broker closes the connection on any other API or version": [
            "versions: ApiVersions.ApiKeys[*]: Kafka present, Weir absent",
            "versions: ApiVersions.ApiKeys[*].M*Version:"],
        "ApiVersions lists no feature flags": [
            "versions: ApiVersions.*Features[*]: Kafka present, Weir absent",
            "versions: ApiVersions.FinalizedFeaturesEpoch: Kafka *, Weir -1"],
        "accepts any software name": [
            "invalid software name: ApiVersions: Kafka INVALID_REQUEST, Weir NONE"],
        "Fetch creates no fetch sessions": ["fetch session: Fetch.SessionID: Kafka *, Weir 0"],
        "Produce ignores a batch's base offset": [
            "base offset given: Produce.*: Kafka INVALID_RECORD, Weir NONE"],
        "The response to a duplicate has no append time": [
            "*duplicate*: Produce.*.LogAppendTime: Kafka *, Weir -1"],
        "Fetch lists an aborted transaction from its first batch in the response": [
            "*: Fetch.*.AbortedTransactions[*]: Kafka *sent, Weir *sent"],
        "Metadata creates a topic before it responds": [
            "automatic creation: Metadata.*: Kafka UNKNOWN_TOPIC_OR_PARTITION, Weir NONE"],
        "A dry run of CreateTopics assigns no topic id": [
            "validate only: CreateTopics.*.TopicID: Kafka *, Weir [0 0 0 0"],
        "It refuses each copy of a repeated partition": [
            "list a partition twice: ListOffsets.*+]: Kafka absent, Weir present"],
        "A member of an unknown group always gets `ILLEGAL_GENERATION`": [
            "*: OffsetCommit.*: Kafka GROUP_ID_NOT_FOUND, Weir ILLEGAL_GENERATION"],
        "SyncGroup may omit the protocol in every version": [
            "sync without a protocol: SyncGroup: Kafka INCONSISTENT_GROUP_PROTOCOL, Weir NONE"],
        "DeleteGroups refuses a group with a commit in progress": [
            "group in a transaction: DeleteGroups.*: Kafka NONE, Weir NON_EMPTY_GROUP"],
        "DescribeGroups omits outdated assignments during a rebalance": [
            'during a rebalance: DescribeGroups.*.MemberAssignment: Kafka *, Weir ""'],
        "operations on group settings, which Weir lacks": [
            "*: DescribeGroups.*.AuthorizedOperations: Kafka 3400, Weir 328"],
        "a last timestamp only for a producer with an open transaction": [
            "describe*: DescribeProducers.*.LastTimestamp:"],
        "It shows each producer's last batch, even a refused one, and ignores markers": [
            "*: DescribeProducers.*.ActiveProducers[*]: Kafka absent, Weir present",
            "describe*: DescribeProducers.*.CoordinatorEpoch: Kafka 0, Weir -1",
            "describe*: DescribeProducers.*.LastSequence: Kafka -1,",
            "describe*: DescribeProducers.*.ProducerEpoch:"],
        "`cleanup.policy`, never empty": [f"no cleanup policy: {REFUSED}"],
        "Weir stores batches as they arrive": [
            f"compression by the topic: Fetch.*.Batches[0].{field}:"
            for field in ("Attributes", "Length", "Records")],
        "It accepts these only with values that it can honour": [
            f"small segments: {REFUSED}", f"two in-sync replicas: {REFUSED}",
            "*.throttled.replicas].ConfigType: Kafka LIST, Weir STRING"],
        "at most the segment size minus 4 KiB": [f"large batches: {REFUSED}"],
        "The mechanism is not available, or the log has no users": [
            "SASL without users: SASLHandshake: Kafka ILLEGAL_SASL_STATE, "
            "Weir UNSUPPORTED_SASL_MECHANISM"],
    },
    "topics/kafka.md": {
        "Weir checks only the CRC of a compressed batch": [
            "malformed compressed records: Produce.*: Kafka UNKNOWN_SERVER_ERROR, Weir NONE"],
        "for batch sizes and timestamps differ": [
            "batch of 1.5 MB: Produce.*: Kafka MESSAGE_TOO_LARGE, Weir NONE",
            "timestamp of tomorrow: Produce.*: Kafka INVALID_TIMESTAMP, Weir NONE"],
        "DescribeConfigs shows the settings that Weir has, with its own defaults": [
            *(f"*.Configs[{name}]: Kafka absent, Weir present" for name in (
                "durability", "when.full", "message.format.version",
                "message.downconversion.enable", "message.timestamp.difference.max.ms")),
            "*.Configs[max.decompressed.message.bytes]: Kafka present, Weir absent",
            *(f'*.Configs[{name}].Value: Kafka "{kafka}", Weir "{weir}"' for name, kafka, weir in (
                ("file.delete.delay.ms", 60000, 0), ("preallocate", "false", "true"),
                ("max.message.bytes", 1048588, 2093056), ("segment.bytes", 1 << 30, 2 << 20),
                ("message.timestamp.after.max.ms", 3600000, (1 << 63) - 1))),
            "*.Configs[min.insync.replicas].Source: Kafka 3, Weir 5",
            "*.Configs[min.insync.replicas].Source: Kafka DYNAMIC_DEFAULT*, Weir DEFAULT_CONFIG"],
        "An offset that was committed with another epoch is returned without one": [
            "offset with a foreign epoch: OffsetFetch.*.LeaderEpoch: Kafka 5, Weir -1"],
        "Topic names that differ only in `.` and `_` do not collide": [
            "colliding names: CreateTopics.*: Kafka INVALID_TOPIC_EXCEPTION, Weir NONE"],
    },
    "topics/transactions.md": {
        "A transaction's offset wins over a plain commit that arrives meanwhile": [
            "plain commit during a transaction: OffsetFetch."],
        "Only a partition that got a record gets the *marker*": [
            "transaction without records: ListOffsets.*.Offset: Kafka 1, Weir 0"],
        "A transaction need not add its group, and does not list `__consumer_offsets`": [
            "offsets of a group not added: TxnOffsetCommit.*: Kafka INVALID_TXN_STATE, Weir NONE",
            "*: DescribeTransactions.*[__consumer_offsets]: Kafka present, Weir absent"],
        "A batch without the transactional flag is accepted": [
            "plain batch during a transaction: Produce.*: Kafka INVALID_TXN_STATE, Weir NONE"],
    },
}
PATTERNS = {pattern: re.compile(".*".join(map(re.escape, pattern.split("*"))))
            for page in ACCEPTED.values() for patterns in page.values() for pattern in patterns}


def go(*args):
    return subprocess.run(args, cwd=SOURCE, check=True, stdout=subprocess.PIPE, text=True).stdout


class Sources(unittest.TestCase):
    def test_the_go_program_is_formatted_and_vetted(self):
        self.assertEqual("", go("gofmt", "-l", "."))
        go("go", "vet", ".")

    def test_the_manual_names_each_accepted_difference(self):
        for page, differences in ACCEPTED.items():
            text = " ".join((DOCS / page).read_text("utf-8").split())
            self.assertEqual([], [words for words in differences if words not in text], page)


class Franz(BrokerTest):
    @classmethod
    def build(cls):
        super().build()
        go("go", "build", "-buildvcs=false", "-o", PROGRAM, ".")

    def franz(self, *args):
        return self.here.run(str(PROGRAM), *args, timeout=600).stdout.splitlines()

    def test_the_ordinary_client_produces_consumes_and_commits_transactions(self):
        self.start_broker()
        self.assertEqual(["300 invoices"], self.franz("client", BROKER))

    def test_only_the_accepted_differences_occur(self):
        kafka = self.enterContext(apache.Cluster(
            self.lab.folder, [apache.Node(HOST, 19092, 19093)], settings=KAFKA_SETTINGS,
            prefix=self.here.command()))
        self.start_broker(size="2GiB", **{"create-topics": 1})
        differences = []
        for seed in SEEDS:
            *lines, summary = self.franz("compare", kafka.bootstrap, BROKER, seed)
            print(summary)
            differences += lines
        unknown = [line for line in differences
                   if not any(regex.match(line) for regex in PATTERNS.values())]
        self.assertEqual(0, len(unknown), "\n".join(["new differences:", *unknown[:100]]))
        # Some differences need a certain version of a request, which other seeds may not choose.
        if "WEIR_SEED" not in os.environ:
            gone = [pattern for pattern, regex in PATTERNS.items()
                    if not any(map(regex.match, differences))]
            self.assertEqual([], gone, "remove these from the table and from the manual")


if __name__ == "__main__":
    harness.main()
