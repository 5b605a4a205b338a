"""The check of the tiers, and the runner of the release check with steps that only take notes."""

import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

CI = pathlib.Path(__file__).resolve().parents[2] / ".ci"
sys.path.insert(0, str(CI))

import tiers  # noqa: E402

STEPS = """RELEASE_STEPS=(one two three)
note() { echo "$1" >>build-notes; [ ! -e "build-fail-$1" ]; }
step_one() { [ ! -e build-edit ] || touch edit.c; note one; }
step_two() { note two && if [ -e build-hang ]; then echo hanging; sleep 600; fi; }
step_three() { note three; }
"""


def test(name, *suites, cmd=()):
    return {"name": name, "suite": [f"weir:{suite}" for suite in suites], "cmd": cmd}


class Tiers(unittest.TestCase):
    def test_a_test_without_a_sanitized_form_must_be_long_and_optimized(self):
        for suites, words in ((["bench", "long"], None), (["bench"], "the suite `long`"),
                              (["long", "sanitized"], "no build"), (["tidy"], "no build")):
            problems = tiers.misplaced([test("a", *suites)], [test("a", "unit")])
            self.assertEqual([True] * bool(words), [words in each for each in problems], suites)
            self.assertEqual([], tiers.misplaced([test("a", *suites)], [test("a", *suites)]))

    def test_a_file_that_no_test_runs_is_found(self):
        def target(program, *names):
            return {"filename": [program],
                    "target_sources": [{"sources": [str(tiers.ROOT / name) for name in names]}, {}]}

        tests = [test("a", cmd=["shared", "a"]), test("c", cmd=["own"]),
                 test("e", cmd=["python", "-B", str(tiers.ROOT / "tests/../e_test.py")])]
        targets = [target("shared", "a_test.c", "b_fuzz.c"), target("own", "c_test.c", "rig.c"),
                   target("other", "d_bench.c")]
        lost = ["b_fuzz.c", "d_bench.c", "f_test.py", "tests/hardware/new_test.py",
                "tests/kafka/g_test.c", "tests/kafka/below/h_test.py"]
        files = ["a_test.c", "c_test.c", "rig.c", "e_test.py", "tests/hardware/nvme_test.py",
                 "tests/packaging/packages_test.py", "tests/kafka/new_test.py", *lost]
        self.assertEqual([f"{path}: no test runs this file" for path in lost],
                         tiers.unused(files, tiers.files_run(tests, targets)))


class ReleaseCheck(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / ".ci").mkdir()
        self.program = shutil.copy(CI / "release-check", self.root / ".ci")
        (self.root / ".ci/steps.sh").write_text(STEPS)
        (self.root / ".gitignore").write_text("/build*\n")
        subprocess.run(["git", "init", "--quiet", self.root], check=True)

    def check(self, *steps):
        """Returns the exit status and the steps that ran."""
        (self.root / "build-notes").write_text("")
        done = subprocess.run([self.program, *steps], capture_output=True, text=True, check=False)
        self.output = done.stdout + done.stderr
        return done.returncode, (self.root / "build-notes").read_text().split()

    def test_every_failure_is_reported_and_only_those_steps_run_again(self):
        for name in ("one", "three"):
            (self.root / f"build-fail-{name}").touch()
        self.assertEqual((1, ["one", "two", "three"]), self.check())
        self.assertRegex(self.output, r"one +FAILED.*\ntwo +passed.*\nthree +FAILED")
        (self.root / "build-fail-one").unlink()
        self.assertEqual((1, ["one", "three"]), self.check())

    def test_a_result_names_its_commit(self):
        git = ["git", "-C", self.root, "-c", "user.name=a", "-c", "user.email=a@example.com"]
        subprocess.run([*git, "commit", "--quiet", "--allow-empty", "-m", "first"], check=True)
        commit = subprocess.check_output([*git, "rev-parse", "--short", "HEAD"], text=True).strip()
        for words in ("passed in", "passed earlier, in"):
            self.check()
            self.assertIn(f"{words} 0 min at {commit}\n", self.output)

    def test_a_changed_file_repeats_all_steps(self):
        self.check()
        self.assertEqual((0, []), self.check())
        (self.root / "new.c").touch()
        self.assertEqual((0, ["one", "two", "three"]), self.check())

    def test_a_step_counts_only_for_the_files_that_it_has_tested(self):
        (self.root / "build-edit").touch()
        self.check()
        for name in ("build-edit", "edit.c"):
            (self.root / name).unlink()
        self.assertEqual((0, ["one", "two", "three"]), self.check())

    def test_a_named_step_always_runs_and_its_failure_is_remembered(self):
        self.check()
        (self.root / "build-fail-two").touch()
        self.assertEqual((1, ["two"]), self.check("two"))
        self.assertEqual((1, ["two"]), self.check())
        self.assertEqual((2, []), self.check("one", "four"))
        self.assertIn("use one two three", self.output)

    def test_an_interrupted_run_continues(self):
        (self.root / "build-hang").touch()
        with subprocess.Popen([self.program], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                              text=True, start_new_session=True) as running:
            self.assertIn("hanging\n", running.stdout)
            os.killpg(running.pid, signal.SIGTERM)
        self.assertEqual(["one", "two"], (self.root / "build-notes").read_text().split())
        (self.root / "build-hang").unlink()
        self.assertEqual((0, ["two", "three"]), self.check())


if __name__ == "__main__":
    unittest.main()
