"""Every change to a busy node whose peers have stalled."""

import unittest

import harness
from change.changes import Changes
from privileges import own_user


class StalledAsRoot(Changes, unittest.TestCase):
    stalls = True


class StalledWithUser(Changes, unittest.TestCase):
    user, stalls = own_user(), True


if __name__ == "__main__":
    harness.main()
