"""kafka-producer-perf-test and kafka-consumer-perf-test, in one JVM on the clients' core."""
# mypy: allow-untyped-calls

import random
import re
import string
from dataclasses import dataclass
from pathlib import Path

import apache  # type: ignore[import]
from children import Child  # type: ignore[import]
from lab import LabError  # type: ignore[import]

from brokering.brokers import HOST, JVM_OPTIONS, PATIENCE_S, Broker  # type: ignore[import]

ENDED = "The tool has ended."  # from Tools.java


@dataclass(frozen=True)
class Load:
    record_bytes: int
    settings: tuple[str, ...] = ()  # of the producer


class Topic:
    """A new topic, and the number of records that were sent to it."""

    def __init__(self, broker: Broker, name: str, tls: bool, fsync: bool = False) -> None:
        self.broker, self.name, self.tls = broker, name, tls
        self.records = 0
        broker.create_topic(name, fsync)


class Clients:
    def __init__(self, folder: Path, core: int, authority: str) -> None:
        self.folder = folder
        self.groups = 0
        self.tls = ("security.protocol=SSL", "ssl.cipher.suites=TLS_AES_128_GCM_SHA256",
                    "ssl.truststore.type=PEM", f"ssl.truststore.location={authority}")
        self.child = Child(apache.java(str(Path(__file__).with_name("Tools.java")), options=(
            "-Xmx512M", "-Xms512M", "-Duser.language=en", *JVM_OPTIONS)), [core],
            str(folder / "clients"))

    def command(self, tool: str, topic: Topic, records: int, settings: tuple[str, ...],
                *options: object) -> str:
        words = [tool, "--bootstrap-server", f"{HOST}:{topic.broker.ports[topic.tls]}",
                 "--topic", topic.name, "--num-records", records, *options, "--command-config",
                 self.folder / f"{tool}.properties"]
        Path(str(words[-1])).write_text("\n".join(settings + self.tls * topic.tls), "utf-8")
        return "\t".join(map(str, words))

    def consumer(self, topic: Topic, records: int, group: str) -> str:
        return self.command("ConsumerPerformance", topic, records, (), "--group", group,
                            "--timeout", 60000, "--hide-header")

    def run(self, *commands: str) -> str:
        """Runs the tools side by side, and returns their output."""
        before = len(self.child.said())
        for command in commands:
            self.child.tell(command)
        self.child.wait_for(lambda: self.child.said().count(ENDED, before) == len(commands),
                            PATIENCE_S, "Kafka's tools")
        return str(self.child.said()[before:])

    def produce(self, topic: Topic, load: Load, records: int, rate: int = -1,
                tail: bool = False) -> tuple[float, float]:
        """Returns the records per second and the p99 in ms, without the first fifth of the records.
        With `tail`, a consumer reads the records as they arrive."""
        # With --record-size, the tool would spend most of its core on random numbers.
        payload = self.folder / "payload"
        payload.write_text("".join(random.choices(string.ascii_letters, k=load.record_bytes)))
        output = self.run(*[self.consumer(topic, records, topic.name)] * tail, self.command(
            "ProducerPerformance", topic, records, load.settings, "--throughput", rate,
            "--payload-file", payload, "--warmup-records", records // 5))
        found = re.search(r"state records sent, ([\d.]+) records/sec.* (\d+) ms 99th", output)
        if not found or not re.search(f"(?m)^{records} records sent.* 99th", output):
            raise LabError(f"the producer has not sent {records} records: {output[-2000:]}")
        if tail:
            expect_consumed(output, records)
        topic.records += records
        return float(found[1]), float(found[2])

    def consume(self, topic: Topic) -> None:
        """Reads the whole topic, in a new group."""
        self.groups += 1
        output = self.run(self.consumer(topic, topic.records, f"group-{self.groups}"))
        expect_consumed(output, topic.records)


def expect_consumed(output: str, records: int) -> None:
    if not re.search(rf"(?m)^\d{{4}}-([^,]+, ){{4}}{records}, ", output):
        raise LabError(f"the consumer has not received {records} records: {output[-2000:]}")
