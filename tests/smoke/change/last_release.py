"""last_release.py BUILD OLD_BUILD: upgrades a busy node of the last release, and rolls back to it.
The release check's step `last-release` runs this."""

import os
import sys
import unittest

import harness
from change.loads_services import Downloads
from change.node import PROGRAM
from change.scene import Scene
from privileges import own_user


class LastRelease(unittest.TestCase):
    def go_back_and_forth(self, user):
        old, new = (os.path.join(build, PROGRAM) for build in (OLD_BUILD, harness.BUILD))
        with Scene(harness.BUILD, 2, user, old, [Downloads] * 3) as scene:
            for program in (new, old, new):
                scene.node.install(program)
                scene.upgrade(relayed=False)
                self.assertTrue(os.path.samefile(program, f"/proc/{scene.node.pid}/exe"))

    def test_as_root(self):
        self.go_back_and_forth(None)

    def test_with_a_user(self):
        self.go_back_and_forth(own_user())


if __name__ == "__main__":
    OLD_BUILD = os.path.abspath(sys.argv.pop(2))
    harness.main()
