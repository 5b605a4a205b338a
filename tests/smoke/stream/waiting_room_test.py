"""The waiting room with real processes and Chromium. At one visitor an hour, time decides
nothing."""

import contextlib
import json
import os

import harness
from browser import Browser
from lab import LabError, wait_until
from streams import HOST, PLAIN, StreamTest, configuration, request_once, upgraded


def shop(rate, **room):
    return configuration(
        stream={"cores": sorted(os.sched_getaffinity(0))[:2]},
        listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}],
        routes=[{"name": "shop", "paths": ["/"], "waiting-room": "sale",
                 "respond": {"status": 200, "content-type": "text/html", "body": "<h1>Shop"}}],
        **{"waiting-rooms": [{"name": "sale", "rate": rate, "max-wait": "7d", **room}]})


def visit(cookie=""):
    """Returns the position, which is 0 for an admitted visitor, and the cookie."""
    response = request_once("/", {"Cookie": cookie})
    return (0 if response.status == 200 else json.loads(response.body)["position"],
            response.getheader("Set-Cookie", cookie).partition(";")[0])


class WaitingRoom(StreamTest):
    def setUp(self):
        super().setUp()
        self.enterContext(self.here.entered())

    def test_a_browser_waits_and_then_enters_by_itself(self):
        plane = self.stream_plane(shop("1/h"))
        self.assertEqual([0, 1], [visit()[0] for _ in range(2)])
        browser = Browser(self.here)
        self.addCleanup(browser.close)
        for _ in range(2):
            browser.open(f"http://{HOST}:{PLAIN}/")
            self.assertEqual("2", browser.wait_for("#position"))
        self.assertRegex(browser.wait_for("#wait"), r"^\d+ (minutes|hours)$")
        self.assertEqual([], browser.errors())
        # At this rate the page reloads itself within four seconds.
        plane.reload(shop("1/2s"))
        browser.open(f"http://{HOST}:{PLAIN}/")

        def is_inside():
            with contextlib.suppress(LabError):  # a reload can interrupt the script
                return browser.texts("h1") == ["Shop"]

        wait_until(is_inside, 120, "the browser's admission")
        room, = plane.ask("show", "waiting-rooms")["waiting_rooms"]
        self.assertEqual((2, 2), (room["queued"], room["admitted"]))

    def test_the_queue_survives_a_crash_and_an_upgrade(self):
        plane = self.new_plane(shop("1/h"))
        plane.start(resolved=False)
        state = plane.socket + ".waiting-rooms"
        self.assertEqual(0o600, os.stat(state).st_mode & 0o777)
        visitors = [visit() for _ in range(20)]  # their connections reach every worker
        self.assertEqual(list(range(20)), [position for position, _ in visitors])

        def check_places():
            self.assertEqual(visitors, [visit(cookie) for _, cookie in visitors])
            visitors.append(visit())
            self.assertEqual(len(visitors) - 1, visitors[-1][0])

        plane.process.kill()
        plane.start(resolved=False)
        check_places()
        with upgraded(plane):
            check_places()
            self.assertRegex(plane.ctl("show", "waiting-rooms").stdout, r"sale +1/h +21 ")

        os.truncate(state, 100)
        plane.start(resolved=False)
        self.addCleanup(plane.stop)
        self.assertIn("waiting rooms start empty", plane.process.said())
        self.assertEqual([0, 1], [visit(visitors[i][1])[0] for i in (5, 0)])

    def test_check_reports_what_cannot_work(self):
        unused = shop("1/h")
        del unused["routes"][0]["waiting-room"]
        for config, status, words in (
                (shop("1/h", page=self.file("large", b"x" * 70000)), 1, "larger than 64 KiB"),
                (shop("1/h", **{"key-file": self.file("keys", b"a:b\n")}), 1, "shorter than 16"),
                (unused, 0, "no route uses this waiting room")):
            done = self.new_plane(config).check()
            self.assertIn(words, done.stdout + done.stderr)
            self.assertEqual(status, min(1, done.returncode))


if __name__ == "__main__":
    harness.main()
