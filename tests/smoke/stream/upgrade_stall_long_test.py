"""An upgrade finishes although every write to the disk of the log or the cache hangs."""

import broker
import harness
from disks import Disk, DiskTest, site
from lab import wait_until
from streams import request_once


class StalledDisks(DiskTest):
    def test_the_log_returns_with_its_disk(self):
        disk = Disk(self, 512)
        config = self.start_with_log(disk)
        config["stream"]["access-log"] = {"topic": "access", "format": "{path}"}
        self.running.reload(config)
        with disk.frozen():
            for _ in range(2):
                self.assertEqual(204, request_once("/").status)
                self.upgrade()
                self.assertIn("the log is not running", self.warnings())
        wait_until(lambda: "orders" in self.running.ctl("topic", "list", check=False).stdout, 60,
                   "the log")
        self.assertEqual("", self.warnings())
        self.produce("orders", "second\n")
        self.assertEqual({"first", "second"}, set(self.consume("orders").split()))

    def test_the_log_does_not_wait_for_the_access_log(self):
        disk = Disk(self, 16)
        self.start(site(disk.path / "log", log=broker.configuration(self.lab.path("log"))["log"]))
        with disk.frozen():
            request_once("/")
            self.upgrade()
            self.assertEqual("", self.warnings())

    def check_cache(self, purges_first):
        def purge():
            self.server.change(self.resource)
            self.running.ctl("cache", "purge", self.resource.path, check=False)
        disk = Disk(self, 64)
        self.start_with_cache(disk)
        self.restart()  # no write is pending
        with disk.frozen():
            for step in (purge, self.upgrade) if purges_first else (self.upgrade, purge):
                step()
            self.assertTrue(self.cache_disk()["alarm"] and self.is_current())
        self.restart()
        self.assertTrue(not self.cache_disk()["alarm"] and self.is_current())

    def test_a_busy_cache_forgets_no_purge(self):
        self.check_cache(True)

    def test_an_idle_cache_forgets_no_purge(self):
        self.check_cache(False)


if __name__ == "__main__":
    harness.main()
