"""Kafka clients for the cases' applications, with the settings that they share."""

from typing import Any

import confluent_kafka  # type: ignore[import]
import confluent_kafka.admin  # type: ignore[import]

RECONNECT = {"reconnect.backoff.max.ms": 500}  # librdkafka's default is 10 s


def create_topic(broker: str, name: str, settings: dict[str, object]) -> None:
    """Creates a topic of one partition, with settings that weirctl has no option for."""
    admin = confluent_kafka.admin.AdminClient({"bootstrap.servers": broker, "log_level": 3})
    topic = confluent_kafka.admin.NewTopic(name, 1, 1, config=settings)
    admin.create_topics([topic])[name].result()


def producer(broker: str, settings: dict[str, object] | None = None) -> Any:
    """Returns a producer whose retries neither repeat nor reorder records."""
    return confluent_kafka.Producer({"bootstrap.servers": broker, "enable.idempotence": True,
                                     "linger.ms": 1} | RECONNECT | (settings or {}))


def reader(broker: str, topics: list[str], offset: int = confluent_kafka.OFFSET_BEGINNING) -> Any:
    """Returns a consumer of the committed records of all partitions, from `offset` on.

    It joins no group and commits nothing: the application stores the offset with its state, or
    rebuilds its state from the oldest record.
    """
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": broker, "group.id": "unused", "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
        "isolation.level": "read_committed", "fetch.wait.max.ms": 100} | RECONNECT)
    known = consumer.list_topics().topics
    consumer.assign([confluent_kafka.TopicPartition(topic, number, offset)
                     for topic in topics for number in known[topic].partitions])
    return consumer
