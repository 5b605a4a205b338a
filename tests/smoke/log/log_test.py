"""The log, with Kafka's own clients: what was produced is consumed, unchanged and in order."""

import fcntl
import hashlib
import json
import pathlib
import resource
import signal
import socket

import harness
import streams
from broker import BROKER, BrokerTest, configuration
from lab import wait_until
from streams import HOST


def locked(path):
    file = open(path, "ab")
    fcntl.flock(file, fcntl.LOCK_EX)
    return file


def if_free(hold):
    try:
        return hold()
    except OSError:
        return None


class Log(BrokerTest):
    def setUp(self):
        super().setUp()
        self.broker = self.start_broker()

    def test_records_come_back_as_they_were_by_every_compression(self):
        lines = "".join(f"{number} {hashlib.sha256(str(number).encode()).hexdigest()}\n"
                        for number in range(20000))
        for compression in ("none", "gzip", "snappy", "lz4", "zstd"):
            self.produce(compression, lines, "-z", compression, "-X", "enable.idempotence=true")
            self.assertEqual(lines, self.consume(compression), compression)
        topics = self.broker.ask("topic", "list")["topics"]
        self.assertEqual([(compression, 20000) for compression in
                          ("none", "gzip", "snappy", "lz4", "zstd")],
                         [(topic["name"], topic["records"]) for topic in topics])

    def test_large_records_are_stored_from_where_they_were_received(self):
        lines = "".join(str(number) * 300000 + "\n" for number in range(8))
        self.produce("large", lines, "-X", "message.max.bytes=4000000", "-X", "batch.size=300000")
        self.assertEqual(lines, self.consume("large"))

    def test_a_group_goes_on_where_it_was(self):
        """Its members come and go, and so does the broker."""
        def take(count):
            return self.here.run("kcat", "-b", BROKER, "-G", "readers", "-X",
                                 "auto.offset.reset=earliest", "-q", "-c", str(count),
                                 "shared").stdout.split()
        self.produce("shared", "".join(f"{number}\n" for number in range(100)))
        self.assertEqual([str(number) for number in range(60)], take(60))
        self.broker.process.kill()
        self.broker.start(resolved=False)
        self.assertEqual([str(number) for number in range(60, 100)], take(40))

    def test_what_happens_is_counted(self):
        self.here.run("kcat", "-P", "-b", BROKER, "-t", "counted", self.file("line", b"x\n"))
        self.produce("counted", "".join(f"{number}\n" for number in range(999)))
        self.consume("counted")
        self.here.run("kcat", "-b", BROKER, "-G", "readers", "-X", "auto.offset.reset=earliest",
                      "-q", "-c", "10", "counted")
        self.here.run("kcat", "-C", "-b", BROKER, "-t", "counted", "-o", "5000", "-e", "-X",
                      "auto.offset.reset=error", check=False)

        def counters():
            return {counter["name"]: counter["value"]
                    for counter in self.broker.ask("show", "counters")["counters"]}
        wait_until(lambda: counters()["weir_log_connections"] == 0, 10, "clients to be gone")
        counted = counters()
        # With what the group has read.
        self.assertLess(1000, counted["weir_log_appended_records_total"])
        for name in ("accepted_total", "groups", "rebalances_total", "appended_bytes_total",
                     "fetched_bytes_total", "disk_bytes", "disk_used_bytes", "append_seconds",
                     "flush_seconds", 'requests_total{api="Produce"}',
                     'requests_total{api="JoinGroup"}',
                     'errors_total{error="OFFSET_OUT_OF_RANGE"}'):
            self.assertLess(0, counted[f"weir_log_{name}"], name)
        for name in ("failed", "rotten_bytes_total", "refused_batches_total",
                     'cut_connections_total{reason="stalled"}'):
            self.assertEqual(0, counted[f"weir_log_{name}"], name)
        worker, = self.broker.ask("show", "workers")["log_workers"]
        self.assertEqual(counted["weir_log_appended_records_total"], worker["appended_records"])
        self.assertLess(0, worker["flush_p99_us"])
        self.assertIn("APPENDED/s", self.broker.ctl("top", "--count", "1").stdout)

    def test_administrators_change_topics(self):
        said = json.loads(self.here.run_python("kafka_admin.py", BROKER).stdout)
        self.assertEqual({"retention": "3600000", "durability": "process-crash",
                          "name": "InvalidTopicError", "copies": "InvalidReplicationFactorError",
                          "again": "TopicAlreadyExistsError", "none": "InvalidPartitionsError",
                          "records": True, "ends": [20] * 5, "times": [21, None], "stamped": True,
                          "left": []}, said)

    def test_a_full_disk_is_told_and_deleting_makes_room(self):
        self.produce("large", (999999 * "x" + "\n") * 200, "-X", "message.max.bytes=2000000")
        self.here.run_python("kafka_full.py", BROKER, "fill", timeout=120)
        self.here.run_python("kafka_full.py", BROKER, "free")
        self.broker.process.wait_for_words("the log is full")
        self.assertEqual("after\n", self.consume("small"))

    def test_a_log_alone_is_looked_at_and_changed(self):
        self.assertEqual(1, self.broker.revision())
        changed = configuration(self.lab.path("other.log"))
        self.broker.write(changed)
        said = self.broker.ctl("reload", check=False)
        self.assertIn("log.path", said.stderr)
        changed = configuration(self.lab.path(f"{self.id()}.log"))
        changed["node"]["log"] = {"level": "warning"}
        self.broker.reload(changed)
        self.assertEqual(2, self.broker.revision())

    def test_a_second_log_at_its_address_is_refused(self):
        """It would get half of the connections."""
        second = self.new_plane(configuration(self.lab.path("second.log")))
        second.socket += ".second"
        second.launch()
        self.assertEqual(1, second.process.wait(20))
        self.assertIn("another process is listening", second.process.said())

    def test_a_start_waits_for_what_a_killed_process_still_holds(self):
        """The test stands in for the kernel, and holds the log's file, its port or a socket."""
        path, unix = self.lab.path("held.log"), self.lab.path("held.sock")
        config = streams.configuration(
            listeners=[{"name": "local", "address": unix, "backend": "none"}],
            backends=[streams.backend("none", 9)],
            log=configuration(path, address=f"{HOST}:9094")["log"])
        for hold in (lambda: locked(path), lambda: socket.create_server((HOST, 9094)),
                     lambda: socket.create_server(unix, family=socket.AF_UNIX)):
            plane = self.new_plane(config)
            plane.socket += ".held"
            with self.here.entered():
                held = wait_until(lambda: if_free(hold), 10, "the last process to let go")
            with held:
                plane.launch()
                plane.process.wait_for_sleep()
            plane.process.wait_for_words(" ready ")
            harness.assert_clean_end(plane)
            pathlib.Path(unix).unlink(missing_ok=True)

    def test_clients_by_tls(self):
        secure = configuration(self.lab.path("secure.log"))
        secure["log"].update(address=f"{HOST}:9093", tls={"certificates": ["log"]})
        secure["certificates"] = [{"name": "log", **self.authority.issue("log", HOST)}]
        plane = self.new_plane(secure)
        plane.socket += ".secure"
        self.addCleanup(harness.assert_clean_end, plane)
        plane.start(resolved=False)
        options = ("-b", f"{HOST}:9093", "-t", "secret", "-X", "security.protocol=ssl",
                   "-X", f"ssl.ca.location={self.authority.file}")
        lines = "".join(f"{number}\n" for number in range(20000))
        self.here.run("kcat", "-P", *options, self.file("lines", lines.encode()), "-l")
        self.assertEqual(lines, self.here.run("kcat", "-C", *options, "-e", "-q").stdout)

        def certificate():
            return self.here.run("sh", "-c", f"openssl s_client -connect {HOST}:9093 | "
                                 "openssl x509 -noout -fingerprint").stdout
        before = certificate()
        self.authority.issue("log", HOST)
        plane.reload()
        self.assertIn("ingerprint", before)
        self.assertNotEqual(before, certificate())
        plain = self.here.run("kcat", "-L", "-b", f"{HOST}:9093", "-m", "2", check=False)
        self.assertNotEqual(0, plain.returncode)

    def test_it_has_as_many_files_as_it_may(self):
        """Shells give 1024."""
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (most, most))
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, most))
        self.broker.stop()
        self.broker.start(resolved=False)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        hoarder = self.here.python("hoarder", "kafka_hoarder.py", BROKER, "1500", "7000")
        hoarder.wait_for_words("holds 1500")
        wait_until(lambda: self.broker.ask("show", "workers")["log_workers"][0]["connections"]
                   == 1500, 10, "all connections to be taken")

    def test_requests_that_nobody_ends_leave_memory_to_others(self):
        self.produce("calm", "zero\n")
        hoarder = self.here.python("hoarder", "kafka_hoarder.py", BROKER, "64", "7000000")
        hoarder.wait_for_words("holds 64")
        self.produce("calm", "one\n")
        self.assertEqual("zero\none\n", self.consume("calm"))

    def test_it_ends_while_producers_go_on(self):
        producers = [self.here.python(f"producer {number}", "kafka_producer.py", BROKER, "busy")
                     for number in range(4)]
        for producer in producers:
            producer.wait_for_words("acknowledged 100", 30)
        self.broker.process.signal(signal.SIGTERM)
        self.assertEqual(0, self.broker.process.wait(10))


if __name__ == "__main__":
    harness.main()
