"""last_release.py BUILD OLD_BUILD: upgrades a busy node of the last release, and rolls back to it.
The release check's step `last-release` runs this."""

import os
import signal
import sys
import unittest

import harness
from change.load import LOST
from change.loads_services import Downloads
from change.node import PROGRAM
from change.scene import Scene

# Release 0.4.0 aborts with these words if its disk tier is writing when the upgrade takes it.
KNOWN_CRASH = "CHECK failed: payload <= CACHE_DISK_PAYLOAD_MAX && !disk->stopping"


class LastRelease(unittest.TestCase):
    def leave_old_release(self, scene):
        """Requests may be lost only with a process that has the known crash."""
        node, old = scene.node, scene.node.pid
        scene.begin("the upgrade from the last release")
        node.install(os.path.join(harness.BUILD, PROGRAM))
        done = scene.run_upgrade()
        if KNOWN_CRASH in node.crashes():
            print("the last release has crashed", file=sys.stderr)
            self.assertEqual(1, len(node.crashes().splitlines()), node.crashes())
            self.assertEqual(-signal.SIGABRT, node.wait(old, scene.seconds))
            node.excused = len(node.plane.process.said())
            scene.excuse(LOST)
            for load in scene.loads:
                with load.lock:
                    load.faults = [each for each in load.faults if f": {LOST} " not in each]
        else:
            self.assertEqual(0, done.returncode, done.stderr)
        scene.wait_for_successor()
        scene.settle()

    def go_back_and_forth(self, user):
        old = os.path.join(OLD_BUILD, PROGRAM)
        with Scene(harness.BUILD, 2, user, old, [Downloads] * 3) as scene:
            self.leave_old_release(scene)
            scene.node.install(old)
            scene.upgrade(relayed=False)
            self.assertTrue(os.path.samefile(old, f"/proc/{scene.node.pid}/exe"))
            self.leave_old_release(scene)

    def test_as_root(self):
        self.go_back_and_forth(None)

    def test_with_a_user(self):
        self.go_back_and_forth("nobody")


if __name__ == "__main__":
    OLD_BUILD = os.path.abspath(sys.argv.pop(2))
    harness.main()
