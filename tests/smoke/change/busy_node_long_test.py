"""The long form of the test of change. WEIR_UPGRADES sets the number of upgrades in a row."""

import os
import sys
import unittest

import harness
from change.load import SECONDS
from change.loads_services import CacheDisk, Downloads
from change.relay import NEW, OLD
from change.scene import Scene
from lab import wait_until

UPGRADES = int(os.environ.get("WEIR_UPGRADES", "20"))


class Changes:
    """Each subclass runs these tests on its kind of node."""
    workers, user, stalls = 1, None, False

    def scene(self):
        return Scene(harness.BUILD, self.workers, self.user)

    def begin(self, scene):
        """Either way, an upgrade finds the steps."""
        (scene.stall_peers if self.stalls else scene.upgrade)()

    def test_upgrades_and_reloads(self):
        with self.scene() as scene:
            self.begin(scene)
            scene.upgrade(settles=False)
            scene.upgrade(relayed=False)
            scene.fail_to_upgrade()
            scene.upgrade()
            for load in scene.loads:
                scene.remove_and_restore([load])
            scene.settle()

    def kill_at_each_step(self, victim):
        """A failure ends its scene, and a new one continues with the next step."""
        step, count = 0, 1
        while step < count:
            with self.subTest(first_step=step), self.scene() as scene:
                step += 1  # also if the scene fails to begin
                self.begin(scene)
                count = len(scene.steps)
                for step in range(step, count + 1):
                    if not scene.has_cache_disk:
                        scene.upgrade()
                    scene.kill(victim, step - 1)
                if self.stalls:
                    scene.resume_peers()

    def test_the_old_process_dies(self):
        self.kill_at_each_step(OLD)

    def test_the_new_process_dies(self):
        self.kill_at_each_step(NEW)


class AsRoot(Changes, unittest.TestCase):
    pass


class WithUserAnd64Workers(Changes, unittest.TestCase):
    workers, user = 64, "nobody"


class StalledAsRoot(Changes, unittest.TestCase):
    stalls = True


class StalledWithUser(Changes, unittest.TestCase):
    user, stalls = "nobody", True


class InARow(unittest.TestCase):
    def test_upgrades_lose_no_request(self):
        """Four clients fill the disk tier. Every other process has two workers."""
        with Scene(harness.BUILD, more_loads=[Downloads] * 3) as scene:
            disk = next(load.disk for load in scene.loads if isinstance(load, CacheDisk))
            wait_until(lambda: (now := disk())["written_bytes"] > now["size_bytes"], 2 * SECONDS,
                       "a full disk tier")
            counts = []
            for number in range(1, UPGRADES + 1):
                scene.workers = 1 + (UPGRADES - number) % 2
                scene.upgrade(relayed=False)
                counts.append(scene.node.descriptors())
            wait_until(lambda: scene.node.descriptors() <= max(counts[:2]), SECONDS,
                       f"as few descriptors as at first: {counts}")
            steps = sum(len(load.outcomes) for load in scene.loads)
            print(f"{UPGRADES} upgrades, {steps} steps of {len(scene.loads)} loads, none lost; "
                  f"{disk()['used_bytes'] >> 20} MiB on the disk tier", file=sys.stderr)


if __name__ == "__main__":
    harness.main()
