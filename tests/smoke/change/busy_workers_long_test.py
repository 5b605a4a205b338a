"""Every change to a busy node with 64 workers."""

import unittest

import harness
from change.changes import Changes
from privileges import own_user


class WithUserAnd64Workers(Changes, unittest.TestCase):
    workers, user = 64, own_user()


if __name__ == "__main__":
    harness.main()
