"""A seeded sample of the keys. __init__.py describes the parts of this test."""

import os
import random
import re
import sys
import unittest

import harness
from reload import cases
from reload.rig import Rig

RELOADABLE = [label for label in cases.LABELS if not cases.excuse(label)]


def report(labels, rig):
    keys = {label for label in labels if label in cases.KEYS}
    guards = set(filter(cases.is_guard, keys))
    print(f"\n{len(cases.KEYS)} keys, {len(keys)} reloaded, {len(keys & rig.effects)} with an",
          f"effect, {len(keys & rig.reused)} with an open connection.",
          f"{len(guards)} guards, {len(guards & rig.client_effects)} with an effect.",
          f"{len(labels) - len(keys)} cases in further places.",
          "Without an effect:", *sorted(keys - rig.effects), file=sys.stderr)


def check(test, labels, worker_counts):
    with Rig(harness.BUILD) as rig:
        for batch in cases.batches(labels, rig.folder):
            rig.run(batch, worker_counts)
    report(labels, rig)
    for label in filter(cases.is_guard, labels):
        reason = cases.look_up("unseen", label)
        if bool(reason) == (label in rig.client_effects):
            rig.faults.append(f"{label}: has an effect, although {reason}" if reason else
                              f"{label}: this guard has no effect that a probe sees")
    test.assertEqual(0, len(rig.faults), "\n" + "\n".join(rig.faults))
    return rig.effects


class Sample(unittest.TestCase):
    def test_every_key_has_values_or_a_reason(self):
        self.assertTrue(cases.batches(RELOADABLE, "/"))
        for table in ("excused", "shared", "places", "guards", "unseen", "connections", "next",
                      "stalled", "clients", "probes", "values"):
            for pattern in cases.TABLE[table]:
                self.assertTrue(any(re.search(pattern, each) for each in cases.LABELS), pattern)

    def test_sample(self):
        """Keys of the whole node need more processes, and are left to the long form."""
        labels = [each for each in RELOADABLE if not cases.look_up("shared", cases.path_of(each))]
        sample = random.Random(os.environ.get("WEIR_SEED", "1")).sample(labels, 40)
        self.assertTrue(check(self, sample, [1]))


if __name__ == "__main__":
    harness.main()
