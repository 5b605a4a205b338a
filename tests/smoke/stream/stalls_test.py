"""A thread that hangs never holds up the main thread, and the work continues when it does."""

import contextlib
import os
import signal
import socket
import threading

import broker
import harness
import kafka_wire
from frozen import frozen_thread
from lab import adopt_orphans, wait_for_orphan, wait_until
from streams import HOST, PLAIN, configuration


def site(body, **more):
    return configuration(listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}"}],
                         routes=[{"name": "all", "respond": {"status": 200, "body": body}}], **more)


class Stalls(broker.BrokerTest):
    def start(self, config):
        plane = self.new_plane(config)
        self.addCleanup(harness.assert_clean_end, plane)
        return plane.start(resolved=False)

    def test_a_reload_does_not_wait_for_a_worker(self):
        plane = self.start(site("one"))
        with frozen_thread(plane.process.pid, "weir-stream0"):
            plane.reload(site("two"))
            plane.write(site("three"))
            self.assertIn("worker 0 has stalled", plane.ctl("reload", check=False).stderr)
        wait_until(lambda: self.fetch(f"http://{HOST}:{PLAIN}/") == "two", 10, "the reload")
        plane.reload()
        self.assertEqual("three", self.fetch(f"http://{HOST}:{PLAIN}/"))

    def test_an_upgrade_does_not_wait_for_the_log(self):
        plane = self.start_broker()
        self.produce("orders", "before\n")
        with frozen_thread(plane.process.pid, "weir-log"):
            upgrade = self.here.start("upgrade", plane.weirctl, "--socket", plane.socket, "upgrade")
            wait_until(lambda: "log" not in plane.ask("show", "status")["planes"], 30, "the close")
            successor, = (int(word) for word in self.descendants(plane.process.pid)[1:])
            os.kill(successor, signal.SIGKILL)
            self.assertEqual(plane.process.pid, plane.ask("show", "status")["pid"])
        self.assertEqual(1, upgrade.wait(60))
        self.produce("orders", "after\n")
        self.assertEqual(["after", "before"], sorted(self.consume("orders").split()))

    def descendants(self, pid):
        with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as file:
            return [each for child in file.read().split()
                    for each in (child, *self.descendants(child))]

    def test_the_log_responds_to_each_request_that_it_has_stored(self):
        adopt_orphans()
        plane = self.new_plane(broker.configuration(self.lab.path("responses.log")))
        plane.start(resolved=False)
        self.produce("orders", "first\n", "-p", "0")
        client = kafka_wire.Client(self, self.here, (HOST, broker.PORT))
        requests = kafka_wire.produce_request("orders", [kafka_wire.batch(100)]) * 10

        def send():
            with contextlib.suppress(OSError):
                while True:
                    client.send(requests)
        sender = threading.Thread(target=send)
        sender.start()
        size = 8 + len(client.response())
        upgrade = self.here.start("upgrade", plane.weirctl, "--socket", plane.socket, "upgrade")
        received = size
        while more := client.socket.recv(1 << 20):
            received += len(more)
        with contextlib.suppress(OSError):
            client.socket.shutdown(socket.SHUT_RDWR)
        sender.join()
        self.assertEqual(0, upgrade.wait(60))
        pid = plane.ask("show", "status")["pid"]
        offsets = self.here.run("kcat", "-Q", "-b", broker.BROKER, "-t", "orders:0:-1").stdout
        os.kill(pid, signal.SIGTERM)
        self.assertEqual((0, 0), (plane.process.wait(30), wait_for_orphan(pid, 30)))
        self.assertEqual(1 + received / size, int(offsets.split()[-1]))


if __name__ == "__main__":
    harness.main()
