"""A seeded sample of the keys. __init__.py describes the parts of this test."""

import os
import random
import re
import sys
import unittest

import harness
from reload import cases
from reload.rig import Rig

RELOADABLE = [path for path in cases.KEYS if not cases.excuse(path)]


def check(test, paths, worker_counts):
    with Rig(harness.BUILD) as rig:
        for batch in cases.batches(paths, rig.folder):
            rig.run(batch, worker_counts)
    print(f"\n{len(cases.KEYS)} keys, {len(paths)} reloaded, {len(rig.effects)} with an effect.",
          "Without:", *(path for path in paths if path not in rig.effects), file=sys.stderr)
    test.assertEqual(0, len(rig.faults), "\n" + "\n".join(rig.faults))
    return rig.effects


class Sample(unittest.TestCase):
    def test_every_key_has_values_or_a_reason(self):
        self.assertTrue(cases.batches(RELOADABLE, "/"))
        for table in ("excused", "shared", "values"):
            for pattern in cases.TABLE[table]:
                self.assertTrue(any(re.search(pattern, path) for path in cases.KEYS), pattern)

    def test_sample(self):
        """Keys of the whole node need more processes, and are left to the long form."""
        paths = [path for path in RELOADABLE if not cases.look_up("shared", path)]
        sample = random.Random(os.environ.get("WEIR_SEED", "1")).sample(paths, 40)
        self.assertTrue(check(self, sample, [1]))


if __name__ == "__main__":
    harness.main()
