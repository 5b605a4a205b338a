"""The log outlasts a full disk, a missing file and a wrong clock."""

import os

import harness
from broker import BROKER, configuration
from clocks import DAY, Clock
from disks import Disk, DiskTest, site
from lab import run, wait_until
from streams import request_once


class Recovery(DiskTest):
    def try_produce(self, text):
        return self.here.run("kcat", "-P", "-b", BROKER, "-t", "orders", "-X", "retries=0",
                             "-X", "message.timeout.ms=5000", self.file("record", text.encode()),
                             check=False).returncode == 0

    def log_state(self):
        workers = self.running.ask("show", "workers").get("log_workers")
        return workers[0]["state"] if workers else None

    def lines(self, topic):
        return self.consume(topic).split()

    def test_a_full_file_system(self):
        disk = Disk(self)
        run(["mount", "-o", "remount,size=80m", str(disk.path)])
        path = str(disk.path / "log")
        config = site(log=configuration(path, size="72MiB")["log"])
        config["log"]["delay-topics"] = [{"topic": "later", "target": "due"}]
        config["stream"]["access-log"] = {"topic": "access", "format": "{path}"}
        self.start(config)
        self.running.ctl("topic", "create", "orders", "--partitions", "1")
        self.produce("orders", "first\n")
        self.stop()
        run(["cp", "--sparse=always", path, f"{path}.sparse"])
        os.rename(f"{path}.sparse", path)  # writes now need space, as with copy-on-write
        self.restart()
        for number in range(2):
            before = self.lines("orders")
            with disk.full():
                self.assertFalse(self.try_produce("x" * 100_000))
                wait_until(lambda: self.log_state() == "disk-failed", 10, "the failure")
                self.running.reload()
                self.assertEqual(before, self.lines("orders"))
            wait_until(lambda: self.log_state() == "active", 30, "the recovery")
            self.produce("orders", f"after{number}\n")
            request_once(f"/{number}")
            self.produce("later", f"/{number}\n", "-H", "deliver-at=1700000000000")
            for topic in "access", "due":
                wait_until(lambda: f"/{number}" in self.lines(topic), 30, f"a record in {topic}")
        self.assertIn("No space left on device", self.running.process.said())
        self.upgrade()
        self.assertEqual(["first", "after0", "after1"], self.lines("orders"))

    def test_a_missing_file_is_awaited_and_not_created(self):
        folder, moved = self.lab.path("folder"), self.lab.path("moved")
        os.mkdir(folder)
        self.start(site(log=configuration(f"{folder}/log", size="16MiB")["log"]))
        self.produce("orders", "first\n")
        os.rename(folder, moved)
        self.upgrade()
        os.mkdir(folder)
        open(f"{folder}/log", "wb").close()
        wait_until(lambda: "is empty" in self.warnings(), 60, "another attempt")
        os.rename(f"{moved}/log", f"{folder}/log")
        wait_until(lambda: self.log_state() == "active", 60, "the log")
        self.assertEqual((["first"], ""), (self.lines("orders"), self.warnings()))

    def test_a_clock_that_jumps_while_the_log_is_stopped(self):
        def restart(shift):
            self.stop()
            clock.shift(shift)
            self.restart()
            self.produce("brief", "record\n")
            wait_until(lambda: not self.lines("brief"), 30, "a round of retention")

        clock = Clock(self.lab.path("clock"), -30 * DAY)
        self.running = self.new_plane(configuration(self.lab.path("clock.log"), size="32MiB"))
        self.running.under, self.pids = clock.under, []
        self.addCleanup(self.stop)
        self.restart()
        for topic, limit in ("early", "1d"), ("late", "1d"), ("brief", "1s"):
            self.running.ctl("topic", "create", topic, "--partitions", "1", "--retention", limit)
        self.produce("early", "first\n")
        restart(0)
        self.produce("late", "second\n")
        restart(400 * DAY)
        restart(0)
        self.assertEqual(["first", "second"], self.lines("early") + self.lines("late"))
        restart(2 * DAY)  # an ordinary downtime
        wait_until(lambda: not self.lines("late"), 30, "the end of an old record")


if __name__ == "__main__":
    harness.main()
