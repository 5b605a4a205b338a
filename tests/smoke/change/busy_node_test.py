"""The short form of the test of change. __init__.py describes its parts."""

import unittest

import harness
from change import tables
from change.relay import NEW, OLD
from change.scene import LOADS, Scene
from privileges import own_user


class BusyNode(unittest.TestCase):
    def test_every_feature_has_a_load(self):
        covered = {entry for load in LOADS for entry in load.covers.split()}
        self.assertEqual(set(), tables.entries() - covered, "add a load to change/loads_*.py")
        self.assertEqual(set(), covered - tables.entries(), "no table has these entries")

    def test_changes(self):
        with Scene(harness.BUILD, workers=2) as scene:
            scene.upgrade(settles=False)
            scene.workers = 1
            scene.upgrade(relayed=False)
            scene.remove_and_restore(scene.loads)
            scene.fail_to_upgrade()

    def test_kills_with_stalled_peers(self):
        with Scene(harness.BUILD, user=own_user()) as scene:
            scene.stall_peers()
            scene.kill(NEW, scene.steps.index("new:ready"))
            scene.kill(OLD, scene.steps.index("new:cache-disk"))


if __name__ == "__main__":
    harness.main()
