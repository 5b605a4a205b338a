"""The log and clients that fail, lie, or go away: they do no harm, and others are served."""

import json

import harness
from broker import BROKER, PORT, BrokerTest, configuration
from lab import wait_until

RELAY = "127.0.0.2"
# Kafka's own numbers of errors: org.apache.kafka.common.protocol.Errors
CORRUPT, UNKNOWN_TOPIC, ACKS, VERSION, FORMAT, COMPRESSION, INVALID = \
    2, 3, 21, 35, 43, 76, 87
ANSWERS = {
    "another CRC": CORRUPT,
    "a batch longer than it is": INVALID,
    "a batch of no length": CORRUPT,
    "two batches": INVALID,
    "more records than there are": INVALID,
    "no such compression": COMPRESSION,
    "an old format": FORMAT,
    "a transaction without a producer": INVALID,
    "no such acks": ACKS,
    "no such topic": UNKNOWN_TOPIC,
    "no such version of versions": VERSION,
    "more bytes than the request has": "closed",
    "less than no bytes": "closed",
    "no such version": "closed",
    "no such API": "closed",
    "too large a request": "closed",
    "a request of no length": "closed",
}


class Faults(BrokerTest):
    def test_idempotence_under_cut_connections(self):
        """Each record is there once, and in order, though most requests are sent again; and a
        broker that was killed meanwhile knows what it had."""
        count, relay = 200000, f"{RELAY}:{PORT}"
        broker = self.start_broker(host=RELAY)
        cutter = self.here.python("cutter", "kafka_cutter.py", relay, BROKER, "1")
        cutter.wait_for_words("ready")
        lines = "".join(f"{number}\n" for number in range(count))
        options = ("enable.idempotence=true", "batch.num.messages=500", "retry.backoff.ms=1",
                   "reconnect.backoff.ms=1", "reconnect.backoff.max.ms=10")
        producer = self.here.start("producer", "kcat", "-P", "-b", relay, "-t", "cut", "-E",
                                   *(word for option in options for word in ("-X", option)),
                                   self.file("lines", lines.encode()), "-l")
        for part in (count // 4, count // 2):
            wait_until(lambda: self.has(broker, "cut") > part, 60, f"{part} records")
            broker.process.kill()
            broker.start(resolved=False)
        self.assertEqual(0, producer.wait(60), producer.said())
        cutter.stop()
        self.assertGreater(int(cutter.said().split()[-1]), 50, "connections that were cut off")
        # From now on clients connect to the broker itself.
        self.assertEqual(0, broker.stop())
        broker.write(configuration(self.lab.path(f"{self.id()}.log")))
        broker.start(resolved=False)
        self.assertEqual(lines, self.consume("cut"))

    @staticmethod
    def has(broker, name):
        """How many records a topic has."""
        return sum(topic["records"] for topic in broker.ask("topic", "list")["topics"]
                   if topic["name"] == name)

    def test_bad_input_is_told_and_counted(self):
        """By Kafka's own error, or its connection ends."""
        broker = self.start_broker()
        self.produce("honest", "one\n")
        said = json.loads(self.here.run_python("kafka_liar.py", BROKER).stdout)
        self.assertEqual(ANSWERS, said)
        status = broker.ask("show", "status")
        self.assertEqual((4, 2), (status["log_clients_malformed"], status["log_clients_too_large"]))

    def start_deaf(self, *how):
        deaf = self.here.python("deaf", "kafka_deaf.py", BROKER, "large", "12", *how)
        deaf.wait_for_words("asked 12")

    def check_leave_memory(self, *how):
        """What deaf clients ask for is on the disk alone, and fills the memory."""
        broker = self.start_broker()
        lines = (1000 * "x" + "\n") * 20000
        self.produce("large", lines)
        self.assertEqual(0, broker.stop())
        broker.start(resolved=False)
        self.start_deaf(*how)
        self.produce("calm", "one\n")
        self.assertEqual("one\n", self.consume("calm"))
        # Sooner than they are cut off for being silent, after 30 s. Each may take one to give way.
        self.assertEqual(len(lines), len(self.consume("large", timeout=25)))
        return broker

    def test_clients_that_read_nothing_leave_memory_to_others(self):
        self.check_leave_memory()

    def test_clients_whose_answers_wait_for_another_leave_memory_to_others(self):
        """They want more than there is, so each takes all that answers may keep."""
        broker = self.check_leave_memory("queues")

        def counted(name):
            return {counter["name"]: counter["value"] for counter in
                    broker.ask("show", "counters")["counters"]}[f"weir_log_{name}"]

        def gave_way():
            """Who has held memory for a second does, but only if others want it now."""
            self.start_deaf("queues")
            return counted('cut_connections_total{reason="slow"}') > 0
        wait_until(gave_way, 30, "the slowest to be counted")
        self.assertLess(0, counted("withheld_reads_total"))

    def test_clients_that_wait_for_records_leave_memory_to_producers(self):
        """Each of their requests is too long for the memory of short ones."""
        broker = self.start_broker()
        broker.ctl("topic", "create", "quiet")
        patient = self.here.python("patient", "kafka_deaf.py", BROKER, "quiet", "250", "600000",
                                   "30000")
        patient.wait_for_words("asked 250")
        lines = 8 * (900000 * "x" + "\n")
        self.produce("large", lines)
        self.assertEqual(lines, self.consume("large"))


if __name__ == "__main__":
    harness.main()
