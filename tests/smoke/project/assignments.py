"""Runs bench/case with an assignment's solution, its starter, and a typical mistake."""

import collections
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import harness
import pages
from lab import die_with_parent

ROOT = pathlib.Path(pages.ROOT)
NAMES = sorted(path.parent.name for path in ROOT.glob("configs/cases/*/scenario.py"))

# A mistake replaces one text of the solution. `claim` is the first check that fails, and `idea`
# begins the advice of that check.
Mistake = collections.namedtuple("Mistake", "right wrong claim idea")
MISTAKES = {
    "file-store": Mistake(  # overwrites the file in place
        "os.rename(temporary, self.directory / name)", "(self.directory / name).write_bytes(body)",
        "an earlier reader still gets the old file", "Atomic replacement"),
    "flash-sale": Mistake(  # does not wait for the log
        "if error := delivery.get():", "if error := None:",
        "no order is acknowledged while the log is down", "Durability"),
    "image-cdn": Mistake(
        "self.shields + self.edges", "self.edges + self.shields",
        "all its sizes are new, and nothing else", "The order of purges"),
    "news-feed": Mistake(  # joins the lists instead of merging them
        "heapq.nlargest(PAGE, (post for posts in lists for post in posts))",
        "[post for posts in lists for post in posts][:PAGE]",
        "feeds have the newest posts", "Merging"),
    "order-saga": Mistake(  # does not undo the step that was silent
        "STEPS[:index + 1]", "STEPS[:index]", "the delay topic cancels them", "Timeouts"),
    "ride-hailing": Mistake(  # trusts the lock
        ', lock=lock, token=held["token"])', ")",
        "its late write is refused, and its rider gets the next driver", "Fencing tokens"),
    "sharded-reports": Mistake(  # commits whatever is prepared
        "'COMMIT' if is_decided else 'ROLLBACK'", "'COMMIT'",
        "before the decision, recovery undoes both halves", "The commit point"),
    "shopping-cart": Mistake(  # keeps the clock of one sibling
        "clock |= collections", "clock = collections",
        "the next write merges the siblings", "Vector clocks"),
    "short-links": Mistake(  # reads and writes without a comparison
        'revision=key["revision"]', "", "each gets a range of its own", "Compare-and-swap"),
}


def start(*arguments, root=ROOT):
    return subprocess.Popen([root / "bench/case", *arguments, "--short", "--build", harness.BUILD],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            preexec_fn=die_with_parent)


def call(*arguments, root=ROOT):
    with start(*arguments, root=root) as process:
        output = process.stdout.read()
    return process.returncode, output


def solution(name):
    return (ROOT / f"configs/cases/{name}/app.py").read_text()


class Grading(unittest.TestCase):
    def setUp(self):
        self.app = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "mine.py"

    def grade(self, name, status):
        if name == "file-store" and not os.path.exists("/dev/fuse"):
            self.skipTest("no /dev/fuse")
        ended, output = call(name, "--app", self.app)
        self.assertEqual(status, ended, output)
        self.assertNotIn("Traceback", output)
        return output

    def solution_passes(self, name):
        self.app.write_text(solution(name))
        page = (ROOT / f"docs/cases/{name}.md").read_text()
        output = self.grade(name, 0)
        self.assertNotIn("rdkafka#", output)
        claims = [re.findall(r"^  held +([^:\n]*)", text, re.MULTILINE) for text in (page, output)]
        self.assertEqual(*([re.sub(r"\d[\d,]*", "N", claim) for claim in each] for each in claims),
                         "the page must quote a run with the same checks")

    def starter_fails(self, name):
        self.assertEqual(0, call(name, "--starter", self.app)[0])
        self.assertRegex(self.grade(name, 1),
                         rf'(?s)raised an exception:\n  File "{self.app}".*'
                         r"\nNotImplementedError: write \w")

    def mistake_is_named(self, name, mistake=None):
        mistake = mistake or MISTAKES[name]
        self.app.write_text(solution(name).replace(mistake.right, mistake.wrong))
        output = self.grade(name, 1)
        first = re.search(r"(?s)FAILED +([^:]*): \S.*? look at: ([^.]*)", output)
        self.assertEqual((mistake.claim, mistake.idea), first and first.groups(), output)
