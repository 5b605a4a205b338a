"""An upgrade needs no disk. upgrade_stall_long_test.py has the disks whose timeouts are long."""

import contextlib
import http.client
import json
import os
import pathlib
import tempfile

import harness
from disks import ORIGIN, Disk, DiskTest, site
from lab import PATIENCE, run, wait_until
from privileges import own_user
from streams import HOST, PLAIN, backend, request_once

COMMANDS = ("drain", "app", "s1"), ("ban", "192.0.2.1"), ("unban", "192.0.2.2"), ("node", "drain")


class State(DiskTest):
    def state(self):
        ask = self.running.ask
        return ([server["state"] for server in ask("show", "servers")["servers"]],
                [ban["prefix"].split("/")[0] for ban in ask("show", "bans")["bans"]],
                ask("show", "status")["drained"])

    def wait_until_stored(self):
        wait_until(lambda: "state file" not in self.warnings(), 30, "the state files")

    def check_state(self, disk, fault, cause, **node):
        config = site(backends=[backend("app", ORIGIN, ORIGIN + 1, health={"check": "tcp"})])
        config["node"].update(node)
        self.start(config, disk)
        wait_until(lambda: not self.running.ctl("ban", "192.0.2.2").stderr, 30, "a stored ban")
        with fault(disk):
            for command in COMMANDS:
                self.assertIn("not stored", self.running.ctl(*command).stderr)
            self.running.hear_health(all=True, down=[{"pool": "app", "member": "s2", "why": "x"}])
            self.running.reload()
            for _ in range(2):
                self.assertFalse(self.upgrade()["durable"])
                self.assertEqual((["drained", "down"], ["192.0.2.1"], True), self.state())
            wait_until(lambda: cause in self.warnings(), 30, "a warning")
            self.running.ctl("drain", "app", "s2")  # no old process may overwrite it
        self.wait_until_stored()
        self.restart()
        self.assertEqual((["drained", "drained"], ["192.0.2.1"], True), self.state())

    def test_a_full_disk(self):
        self.check_state(Disk(self), Disk.full, "No space left")

    def test_a_disk_without_inodes_and_a_user(self):
        self.check_state(Disk(self), Disk.without_inodes, "No space left", user=own_user())

    def test_a_read_only_disk(self):
        self.check_state(Disk(self), Disk.read_only, "Read-only")

    def test_a_stalled_disk(self):
        self.check_state(Disk(self, 16), Disk.frozen, "does not respond")

    def test_files_that_are_up_to_date_need_no_space(self):
        disk = Disk(self)
        self.start(site(), disk)
        self.running.ctl("ban", "192.0.2.1")
        with disk.full():
            self.assertEqual([True, True], [self.upgrade()["durable"] for _ in range(2)])
            self.assertEqual("", self.warnings())

    def test_an_old_process_needs_no_socket_file(self):
        disk = Disk(self)
        self.start(site(), disk)
        client = http.client.HTTPConnection(HOST, PLAIN, 30 * PATIENCE)
        with disk.without_inodes(), contextlib.closing(client):
            client.request("GET", "/")
            client.getresponse().read()
            self.upgrade()
            self.upgrade()
            wait_until(lambda: len(self.running.ask("show", "connections")["connections"]) == 1,
                       30, "the old connection")
            self.stop()

    def test_mapped_files_that_never_fitted(self):
        disk, keys = Disk(self), self.file("keys", b"k:" + b"5f" * 32)
        config = site(
            authentication=[{"name": "partners", "signed-request": {"file": keys}}],
            routes=[{"name": "api", "paths": ["/api"], "authentication": ["partners"],
                     "respond": {"status": 204}},
                    {"name": "shop", "waiting-room": "sale",
                     "respond": {"status": 200, "body": '{"position": 0}'}}],
            **{"waiting-rooms": [{"name": "sale", "rate": "1/h", "max-wait": "7d"}]})

        def visit():
            return (request_once("/api", dict([signature.strip().split(": ", 1)])).status,
                    json.loads(request_once("/").body)["position"])
        with disk.full():
            self.start(config, disk)
            signature = run([self.running.weirctl, "sign", "request", keys,
                             f"http://{HOST}:{PLAIN}/api"]).stdout
            self.assertEqual((204, 0), visit())
            self.upgrade()
            self.assertEqual((401, 1), visit())
        self.restart()
        self.assertEqual((401, 2), visit())


class AccessLog(DiskTest):
    def setUp(self):
        super().setUp()
        self.directory = pathlib.Path(tempfile.mkdtemp(dir=self.lab.path("")))
        self.path = self.directory / "log"

    def change(self):
        self.running.reload()
        self.upgrade()
        self.upgrade()

    def assert_logs_to(self, path):
        target = "/" + os.urandom(4).hex()
        wait_until(lambda: request_once(target) and path.exists() and target in path.read_text(),
                   30, f"a line in {path}")

    def test_its_directory_goes_and_returns(self):
        self.start(site(self.path))
        moved = self.directory.rename(f"{self.directory}.moved")
        self.change()
        self.assert_logs_to(moved / "log")
        self.directory.mkdir()
        self.upgrade()
        self.assert_logs_to(self.path)

    def test_a_new_path_must_open(self):
        self.start(site(self.path))
        self.running.write(site(self.directory / "missing/log"))
        self.assertIn("cannot open", self.running.ctl("upgrade", check=False).stderr)

    def test_the_reader_of_its_fifo_stalls_and_leaves(self):
        def open_reader():
            return open(os.open(self.path, os.O_RDONLY | os.O_NONBLOCK), "rb", 0)
        os.mkfifo(self.path)
        with open_reader():
            self.start(site(self.path))
            self.fetch(f"http://{HOST}:{PLAIN}/{'x' * 500}[1-300]")
            self.change()
        self.change()
        with open_reader() as reader:
            wait_until(lambda: request_once("/back") and b"/back\n" in (reader.read() or b""), 30,
                       "a line")

    def test_its_disk_stalls_during_a_rotation(self):
        disk = Disk(self, 16)
        self.start(site(disk.path / "log"))
        (disk.path / "log").rename(disk.path / "log.1")
        with disk.frozen():
            request_once("/")
            self.change()
        self.assert_logs_to(disk.path / "log")


class FailedDisks(DiskTest):
    def test_the_log(self):
        disk = Disk(self, 512)
        self.start_with_log(disk)
        disk.fail()
        for _ in range(2):
            self.upgrade()
            self.assertRegex(self.warnings(), "the log is not running: .*Input/output error")
        self.running.reload()
        self.assertEqual(204, request_once("/").status)

    def test_a_healthy_log_is_not_given_up(self):
        config = self.start_with_log(Disk(self, 512))
        config["log"]["path"] = self.lab.path("missing/log")
        self.running.write(config)
        self.assertIn("cannot open", self.running.ctl("upgrade", check=False).stderr)
        self.assertEqual(("first\n", ""), (self.consume("orders"), self.warnings()))

    def test_the_cache(self):
        disk = Disk(self, 64)
        self.start_with_cache(disk)
        disk.fail()
        self.upgrade()
        self.assertTrue(self.cache_disk()["alarm"] and self.is_current())


if __name__ == "__main__":
    harness.main()
