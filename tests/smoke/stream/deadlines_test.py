"""The main thread's longest deadlines, which take a minute and a half together."""

import os
import signal

import broker
import harness
from frozen import WALL, frozen_thread
from lab import wait_until
from privileges import own_user
from streams import HOST, PLAIN, configuration


class Deadlines(broker.BrokerTest):
    def test_a_stop_ends_although_the_log_hangs(self):
        config = broker.configuration(self.lab.path("hanging.log"))
        plane = self.new_plane(config).start(resolved=False)
        self.produce("orders", "kept\n")
        with frozen_thread(plane.process.pid, "weir-log") as thread:
            plane.process.signal(signal.SIGTERM)
            plane.process.wait_for_words("the stop has stalled", 120)
            os.waitpid(thread, WALL)
        self.assertEqual(1, plane.process.wait(30))
        self.start_broker(config["log"]["path"])
        self.assertEqual("kept\n", self.consume("orders"))

    def test_a_reload_fails_while_the_monitor_hangs(self):
        def site(body):
            config = configuration(listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}],
                                   routes=[{"name": "a", "respond": {"status": 200, "body": body}}])
            config["node"]["user"] = own_user()
            return config
        plane = self.new_plane(site("one"))
        self.addCleanup(harness.assert_clean_end, plane)
        pid = plane.start(resolved=False).process.pid
        with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as file:
            monitor = int(file.read())
        with frozen_thread(monitor, "weir-monitor"):
            plane.write(site("two"))
            self.assertIn("weir-monitor does not respond", plane.ctl("reload", check=False).stderr)
        wait_until(lambda: plane.ctl("reload", check=False).returncode == 0, 30, "a reload")
        self.assertEqual("two", self.fetch(f"http://{HOST}:{PLAIN}/"))


if __name__ == "__main__":
    harness.main()
