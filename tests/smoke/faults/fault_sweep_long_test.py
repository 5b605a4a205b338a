"""All sites, or those where "SCENE: FILE FUNCTION CALL" matches the expression in WEIR_SITES.
WEIR_SCENES selects the scenes in the same way."""

import collections
import os
import re
import sys
import unittest

import harness
from faults.scenes import SCENES
from faults.sweep import sweep


class All(unittest.TestCase):
    def test_sites(self):
        def select(scene, sites):
            return [site for site in sites
                    if re.search(os.environ.get("WEIR_SITES", ""), f"{scene.__name__}: {site}")]
        scenes = [each for each in SCENES
                  if re.search(os.environ.get("WEIR_SCENES", ""), each.__name__)]
        failed, unreached, findings = sweep(harness.BUILD, scenes, os.environ.get("WEIR_SEED", "1"),
                                            select)
        if scenes == SCENES:
            files = collections.Counter(site.file for site in unreached).most_common()
            print("Not reached:", *(f"{file} ({count})" for file, count in files), file=sys.stderr)
        self.assertTrue(failed)
        self.assertEqual(0, len(findings), "the findings are printed above")


if __name__ == "__main__":
    harness.main()
