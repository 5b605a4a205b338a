"""Weir loses no text of the operator, and makes none more readable."""

import os
import pathlib
import signal

import harness
from lab import wait_until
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

    def copies(self):
        return [path.read_text() for path in sorted(self.main.parent.glob("*.saved-*"))]

    def test_only_an_edit_is_saved_and_reported(self):
        edits = []
        self.assertNotIn("overrides", self.commit(self.main.read_text()))
        for body in "one", "two":
            self.assertNotIn("overrides", self.commit(HEAD + site("committed")))
            edits.append(self.main.read_text().replace("committed", f"edit-{body}"))
            self.main.write_text(edits[-1])
            self.assertIn(f"{self.main} at routes.a.respond.body\n", self.commit(HEAD + site(body)))
            self.a.control.stop()
            self.a.start_control()
        self.assertEqual(edits, self.copies())

    def test_recovery_leaves_an_edit_alone(self):
        servers = self.main.with_name("servers")
        servers.write_text("127.0.0.1:9001\n")
        self.commit(HEAD + site("old") + f"backends: [{{name: b, discover: {{file: {servers}}}}}]")
        self.a.plane.signal(signal.SIGSTOP)
        servers.write_text("127.0.0.1:9001\n127.0.0.1:9002\n")
        wait_until(lambda: "9002" in self.main.read_text(), 20, "the update")
        self.a.control.kill()
        self.a.plane.signal(signal.SIGCONT)
        edit = self.main.read_text().replace("body: old", "body: emergency")
        self.main.write_text(edit)
        self.a.start_control()
        wait_until(lambda: "edited" in self.a.ctl("config", "history").stdout, 10, "the report")
        self.assertEqual(edit, self.main.read_text())


if __name__ == "__main__":
    harness.main()
