"""Weir loses no text of the operator, and makes none more readable."""

import os
import pathlib

import harness
from operations import OperationsTest
from streams import PLAIN

HEAD = f"stream: {{cores: [0], connections: 100}}\nlisteners: [{{address: {PLAIN}}}]\n"


def site(body, more=""):
    return f"routes: [{{name: a, {more}respond: {{status: 200, body: {body}}}}}]\n"


class Packaged(OperationsTest):
    def setUp(self):
        super().setUp()
        self.main = pathlib.Path(self.a.file)
        self.main.write_text(HEAD + site("first"))
        self.a.start_plane().start_control()

    def commit(self, text):
        return self.a.ctl("config", "commit", "-", text=text).stderr

    def test_a_commit_makes_nothing_more_readable(self):
        included = self.main.with_name("site.yaml")
        os.chmod(self.lab.folder, 0o755)
        self.main.parent.chmod(0o755)
        for mode in 0o644, 0o640, 0o600:
            included.write_text(site(mode))
            included.chmod(mode)
            self.main.write_text(HEAD + "include: site.yaml")
            self.main.chmod(0o644)
            self.a.ctl("config", "commit", self.main)
            self.assertEqual(mode, self.main.stat().st_mode & 0o777)
        self.main.chmod(0o644)
        for more, mode in ("", 0o644), ("headers: [{name: Key, value: hidden}], ", 0o640):
            self.commit(HEAD + site("plain", more))
            self.assertEqual(mode, self.main.stat().st_mode & 0o777)


if __name__ == "__main__":
    harness.main()
