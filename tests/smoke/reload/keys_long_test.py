"""All keys, or those that match the regular expression in WEIR_KEYS."""

import os
import re
import unittest

import harness
from reload.keys_test import RELOADABLE, check


class All(unittest.TestCase):
    def test_keys(self):
        pattern = os.environ.get("WEIR_KEYS", "")
        check(self, [label for label in RELOADABLE if re.search(pattern, label)], [1, 64])


if __name__ == "__main__":
    harness.main()
