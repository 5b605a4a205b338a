"""Every change to a busy node. WEIR_UPGRADES sets the number of upgrades in a row."""

import os
import sys
import unittest

import harness
from change.changes import Changes
from change.load import SECONDS
from change.loads_services import CacheDisk, Downloads
from change.scene import Scene
from lab import wait_until

UPGRADES = int(os.environ.get("WEIR_UPGRADES", "20"))


class AsRoot(Changes, unittest.TestCase):
    pass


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
