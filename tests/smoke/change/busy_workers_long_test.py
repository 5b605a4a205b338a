"""Every change to a busy node with 64 workers."""

import unittest

import harness
from change.changes import Changes


class WithUserAnd64Workers(Changes, unittest.TestCase):
    workers, user = 64, "nobody"


if __name__ == "__main__":
    harness.main()
