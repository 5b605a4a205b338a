"""Kafka clients for log.py, on librdkafka. Each prints what it sees, and ends on SIGTERM.

    log_clients.py produce BROKER TOPIC CLIENTS RATE PARTITIONS
    log_clients.py consume BROKER TOPIC CLIENTS GROUP

The lines are `record TIME PRODUCER NUMBER SENT` and `error TEXT`. A producer prints a record when
it is acknowledged.
"""

import ctypes
import hashlib
import itertools
import os
import signal
import sys
import time

TICK_SECONDS = 0.2  # records are sent in bursts, which saves CPU time
CODECS = ("none", "lz4", "zstd", "gzip", "snappy")
PRODUCER, CONSUMER, COPY = 0, 1, 2
POINTER = ctypes.c_void_p


class Message(ctypes.Structure):
    """The beginning of rd_kafka_message_t."""
    _fields_ = [("error", ctypes.c_int), ("topic", POINTER), ("partition", ctypes.c_int32),
                ("value", POINTER), ("size", ctypes.c_size_t)]


def value_of(producer, number, sent):
    """The first three words decide all other bytes. A few values are large enough to be received
    in place, or sent without a copy."""
    head = f"{producer} {number} {sent} "
    size = {9: 35000, 19: 5000, 99: 10000, 199: 10000}.get(int(number) % 200, int(number) % 200)
    return head + hashlib.shake_128(head.encode()).hexdigest(size)


def line_of(value, seen):
    words = value.split(" ")[:3]
    if len(words) < 3 or not words[1].isdigit() or value != value_of(*words):
        return "error wrong bytes"
    return f"record {seen} {' '.join(words)}"


def load_library():
    library = ctypes.CDLL("librdkafka.so.1")
    for name in ("conf_new", "new", "topic_new", "topic_partition_list_new"):
        getattr(library, f"rd_kafka_{name}").restype = POINTER
    library.rd_kafka_consumer_poll.restype = ctypes.POINTER(Message)
    library.rd_kafka_err2str.restype = ctypes.c_char_p
    return library


class Clients:
    def __init__(self, broker, topic):
        self.kafka, self.broker, self.topic = load_library(), broker, topic.encode()
        self.stopping = False
        self.on_delivery = ctypes.CFUNCTYPE(None, POINTER, ctypes.POINTER(Message), POINTER)(
            lambda _client, message, _context: self.report(message.contents))
        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "stopping", True))

    def report(self, message):
        if message.error:
            print("error", self.kafka.rd_kafka_err2str(message.error).decode())
        else:
            value = ctypes.string_at(message.value, message.size).decode(errors="replace")
            print(line_of(value, time.time()))

    def open(self, kind, settings):
        conf = POINTER(self.kafka.rd_kafka_conf_new())
        for name, value in {"bootstrap.servers": self.broker, "log_level": "0",
                            "reconnect.backoff.max.ms": "500", **settings}.items():
            if self.kafka.rd_kafka_conf_set(conf, name.encode(), value.encode(), None, 0):
                sys.exit(f"librdkafka refuses {name}")
        if kind == PRODUCER:
            self.kafka.rd_kafka_conf_set_dr_msg_cb(conf, self.on_delivery)
        return POINTER(self.kafka.rd_kafka_new(kind, conf, None, 0))

    def produce(self, count, rate, partitions):
        """Sends `rate` records a second in all, in an open loop."""
        kafka = self.kafka
        clients = [self.open(PRODUCER, {"enable.idempotence": "true",
                                        "compression.codec": CODECS[index % len(CODECS)]})
                   for index in range(count)]
        topics = [POINTER(kafka.rd_kafka_topic_new(client, self.topic, None)) for client in clients]
        began = time.monotonic()
        for sent in itertools.count():
            while not self.stopping and time.monotonic() < began + sent / float(rate):
                for client in clients:
                    kafka.rd_kafka_flush(client, int(1000 * TICK_SECONDS / count))
                sys.stdout.flush()
                time.sleep(TICK_SECONDS)
            if self.stopping:
                break
            number, index = divmod(sent, count)
            value = value_of(index, number, time.time()).encode()
            if kafka.rd_kafka_produce(topics[index], index % int(partitions), COPY, value,
                                      ctypes.c_size_t(len(value)), None, ctypes.c_size_t(0), None):
                print("error", kafka.rd_kafka_err2str(kafka.rd_kafka_last_error()).decode())
        for client in clients:
            kafka.rd_kafka_flush(client, -1)

    def consume(self, count, group):
        kafka = self.kafka
        clients = [self.open(CONSUMER, {"group.id": group, "auto.offset.reset": "earliest",
                                        "heartbeat.interval.ms": "1000", "check.crcs": "true"})
                   for _ in range(count)]
        topics = POINTER(kafka.rd_kafka_topic_partition_list_new(1))
        kafka.rd_kafka_topic_partition_list_add(topics, self.topic, -1)
        for client in clients:
            kafka.rd_kafka_poll_set_consumer(client)
            kafka.rd_kafka_subscribe(client, topics)
        while not self.stopping:
            sys.stdout.flush()
            for client in clients:
                wait_ms = int(1000 * TICK_SECONDS / count)
                while message := kafka.rd_kafka_consumer_poll(client, wait_ms):
                    wait_ms = 0
                    self.report(message.contents)
                    kafka.rd_kafka_message_destroy(message)
        sys.stdout.flush()
        for client in clients:
            kafka.rd_kafka_consumer_close(client)


def main(role, broker, topic, count, *more):
    getattr(Clients(broker, topic), role)(int(count), *more)
    sys.stdout.flush()
    os._exit(0)  # librdkafka's threads still run


if __name__ == "__main__":
    main(*sys.argv[1:])
