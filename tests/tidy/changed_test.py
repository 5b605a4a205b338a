"""The selection of `make test-changed`, on a small tree and in a small repository."""

import contextlib
import pathlib
import tempfile
import unittest

import changed
from changed import Selector, Test
from tree import Tree


def including(*paths):
    return "".join(f'#include "{path}"\n' for path in paths)


TREE = Tree({
    "storage/log/log.h": "",
    "storage/log/log.c": including("storage/log/log.h"),
    "storage/log/log_priv.h": including("storage/log/log.h"),
    "storage/log/scrub.c": including("storage/log/log_priv.h"),
    "storage/log/index.h": "",
    "storage/log/index.c": including("storage/log/log_priv.h"),
    "storage/kafka/broker.h": including("storage/log/log.h"),
    "dataplane/daemon/main.c": including("storage/kafka/broker.h"),
    "tests/storage/disk.h": "",
    "tests/storage/rig.c": including("tests/storage/disk.h"),
    "tests/storage/rig.h": "",
    "tests/storage/log_test.c": including("tests/storage/rig.h"),
    "tests/smoke/lab.py": "",
    "tests/smoke/harness.py": "from lab import Lab\n",
    "tests/smoke/log/crash_test.py": 'import harness\nrun("echo.py")\n',
    "tests/smoke/log/slow_test.py": 'import harness\nblocks("docs/log.md")\nrun("slow.js")\n',
    "tests/soak/lab.py": "",
    "docs/log.md": "",
    "docs/keys.md": "```yaml\n```\n",
}, "/source")
TESTS = [
    Test("log", "tests/storage/log_test.c", {"unit"}, ["storage/log"], []),
    Test("kafka", "tests/storage/kafka_test.c", {"unit"}, ["storage/kafka"],
         ["tests/storage/clerk.c"]),
    Test("daemon", "tests/unit/dataplane/daemon/a_test.c", {"unit"}, ["dataplane/daemon"], []),
    Test("config", "tests/unit/base/config/a_test.c", {"unit"}, ["base/config"], []),
    Test("replay", "tests/fuzz/a_fuzz.c", {"fuzz"}, ["member"], ["tests/fuzz/corpus/a"]),
    Test("crash", "tests/smoke/log/crash_test.py", {"smoke"}, ["storage/log"], []),
    Test("clients", "tests/smoke/log/clients_test.py", {"smoke"}, ["storage/kafka"], []),
    Test("slow", "tests/smoke/log/slow_test.py", {"smoke", "long"}, ["storage/log"], []),
    Test("manual", "tests/smoke/manual_test.py", {"smoke", "long"}, ["tools/build-docs"], []),
    Test("rules", "tests/tidy/tidy.py", {"tidy"}, [], []),
]


class Selection(unittest.TestCase):
    def test_each_kind_of_file_selects_its_tests(self):
        for path, run, left in (
                ("storage/log/log.c", "crash kafka log", "slow"),
                ("storage/log/log.h", "crash kafka log", "slow"),
                ("storage/log/scrub.c", "crash kafka log", "slow"),
                ("storage/log/index.c", "crash log", "slow"),
                ("storage/log/deleted.c", "crash log", "slow"),
                ("storage/log/meson.build", "crash log", "slow"),
                ("storage/kafka/broker.h", "clients daemon kafka", ""),
                ("tests/storage/log_test.c", "log", ""),
                ("tests/smoke/log/slow_test.py", "slow", ""),
                ("tests/storage/disk.h", "log", ""),
                ("tests/storage/rig.c", "log", ""),
                ("tests/storage/clerk.c", "kafka", ""),
                ("tests/storage/fixtures/old.gz", "kafka log", ""),
                ("tests/fuzz/corpus/a/input", "replay", ""),
                ("tests/smoke/lab.py", "crash", "slow"),
                ("tests/smoke/programs/echo.py", "crash", ""),
                ("tests/smoke/log/slow.js", "slow", ""),
                ("configs/log.yaml", "config", ""),
                ("tools/build-docs", "manual", ""),
                ("docs/log.md", "rules slow", ""),
                ("docs/keys.md", "manual rules", ""),
                ("meson.build", "clients config crash daemon kafka log replay rules", "")):
            with self.subTest(path):
                self.assertEqual((run.split(), left.split(), []),
                                 Selector(TREE, TESTS).select([path]))

    def test_a_file_without_tests_is_reported_and_gets_the_tidy_checks(self):
        unknown = [".gitignore", "storage/logs/new.c", "tests/soak/lab.py",
                   "tests/smoke/meson.build", "tests/hardware/nvme_test.py"]
        self.assertEqual((["log", "rules"], [], unknown),
                         Selector(TREE, TESTS).select(["tests/storage/log_test.c", *unknown]))

    def test_a_shared_program_has_one_file_for_each_test(self):
        sources = [f"/source/tests/unit/base/{name}" for name in ("a_test.c", "b_test.c", "rig.c")]
        target = {"filename": ["/build/tests"], "target_sources": [{"sources": sources}]}
        entry = {"name": "base_b", "cmd": ["/build/tests", "b"], "suite": ["weir:unit"],
                 "env": {"PAGE": "/source/docs/log.md", "PYTHONPATH": "/source/tests/smoke"}}
        self.assertEqual([Test("base_b", "tests/unit/base/b_test.c", {"unit"}, ["base"],
                               ["tests/unit/base/rig.c", "docs/log.md"])],
                         changed.read_tests(TREE, [entry], [target]))


class ChangedFiles(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        changed.git("init", "-q", "-b", "main")
        self.commit("one")
        self.commit("two")

    def commit(self, name):
        pathlib.Path(name).write_text(name, encoding="utf-8")
        changed.git("add", name)
        changed.git("-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-qm", name)

    def test_without_a_change_it_is_the_last_commit(self):
        self.assertEqual(["two"], changed.changed_files(""))
        self.assertEqual([], changed.changed_files("HEAD"))

    def test_a_branch_has_its_commits_and_the_work_tree(self):
        changed.git("switch", "-qc", "topic")
        self.commit("three")
        changed.git("switch", "-q", "main")
        self.commit("later")
        changed.git("switch", "-q", "topic")
        changed.git("mv", "one", "moved")
        pathlib.Path("new file").touch()
        self.assertEqual(["moved", "one", "three", "new file"], changed.changed_files(""))
        self.assertEqual(["moved", "one", "new file"], changed.changed_files("HEAD"))
        self.assertEqual(["two"], changed.changed_files("HEAD~2..HEAD~"))

    def test_the_upstream_branch_comes_before_main(self):
        changed.git("branch", "published", "HEAD~")
        changed.git("branch", "-q", "--set-upstream-to=published")
        changed.git("branch", "-q", "--track", "other", "main")
        self.commit("three")
        self.assertEqual(["three", "two"], changed.changed_files(""))


if __name__ == "__main__":
    unittest.main()
