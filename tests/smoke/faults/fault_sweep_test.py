"""A seeded sample of the sites. __init__.py describes the parts of this test."""

import os
import random
import unittest

import harness
from faults.scenes import QUICK_SCENES, Upgrade
from faults.sweep import sweep

SEED = os.environ.get("WEIR_SEED", "1")
SITES_PER_SCENE = 3


def select(scene, sites):
    """The rank of a site does not depend on the others, so most changes keep the sample. Weir tests
    a failed cache disk again only after 10 seconds."""
    sites = [site for site in sites if (scene != Upgrade or "/upgrade/" in site.file)
             and (scene.__name__ != "Cache" or "/device/" not in site.file)]
    sites.sort(key=lambda site: random.Random(f"{SEED} {scene.__name__} {site.label}").random())
    return sites[:SITES_PER_SCENE]


class Sample(unittest.TestCase):
    def test_sample(self):
        failed, _, findings = sweep(harness.BUILD, [*QUICK_SCENES, Upgrade], SEED, select)
        self.assertGreater(len(failed), len(QUICK_SCENES) / 2)
        self.assertEqual(0, len(findings), "the findings are printed above")


if __name__ == "__main__":
    harness.main()
