"""Each case in configs/cases grades its assignment in the short form: the solution passes, the
starter fails, and a typical mistake fails the check that concerns it. `-k NAME` selects a case,
with underscores for hyphens. assignments_test.py is the quick part."""

import os
import pathlib
import re
import shutil
import signal
import tempfile
import unittest

import harness
import lab
from assignments import NAMES, ROOT, Grading, Mistake, call, start


class Command(unittest.TestCase):
    def test_the_list_and_the_pages_have_every_case(self):
        listed = [line.split()[0] for line in call()[1].split("\n\n")[0].splitlines()]
        self.assertEqual(NAMES, listed)
        self.assertEqual(NAMES, sorted(path.stem for path in ROOT.glob("docs/cases/*.md")))

    def test_an_unknown_case_is_refused(self):
        status, output = call("image-cnd")
        self.assertEqual(2, status)
        self.assertRegex(output, "no case 'image-cnd'.*image-cdn")

    def tree_with(self, *statements):
        """Returns a source tree whose only case is `own`: the image CDN with another scenario."""
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / "bench").mkdir()
        shutil.copy(ROOT / "bench/case", root / "bench")
        for shared in ("bench/cases", "bench/exercises", "tests"):
            (root / shared).symlink_to(ROOT / shared)
        shutil.copytree(ROOT / "configs/cases/image-cdn", root / "configs/cases/own")
        (root / "configs/cases/own/scenario.py").write_text(
            "\n    ".join(('"""Own."""\nimport time\ndef run(stage):', *statements)))
        return root

    def test_a_failed_check_fails_the_run(self):
        status, output = call("own", root=self.tree_with(
            'stage.check("wrong", False, "1", "A")', 'stage.check("right", True, "2", "B")'))
        self.assertEqual(1, status, output)
        self.assertRegex(output,
                         "FAILED +wrong: 1\n +look at: A\n +held +right: 2\n\n.*\n1 of 2 checks")

    def test_no_step_follows_a_failed_one(self):
        status, output = call("own", root=self.tree_with(
            'stage.check("wrong", False, "1", "A")', 'stage.step("Next step")'))
        self.assertEqual(1, status, output)
        self.assertIn("0 of 1 checks held so far", output)
        self.assertNotIn("Next step", output)

    def test_two_runs_have_their_own_ports_and_an_interrupt_leaves_nothing(self):
        root = self.tree_with(
            'pid = stage.weir("edge1").process.pid',
            'print("running", stage.port(8081), f"/proc/{pid}", stage.path(""), flush=True)',
            "for _ in range(6000): time.sleep(0.1)")
        runs = [self.enterContext(start("own", root=root)) for _ in range(2)]
        for run in runs:
            self.addCleanup(run.terminate)
        one, other = (next(line.split()[1:] for line in run.stdout if line.startswith("running"))
                      for run in runs)
        self.assertNotEqual(one[0], other[0])
        paths = one[1:] + other[1:]
        self.assertEqual(paths, list(filter(os.path.exists, paths)))
        for run in runs:
            run.send_signal(signal.SIGINT)
            self.assertIn("FAILED  the step runs to its end: interrupted\n", run.stdout.read())
            self.assertEqual(1, run.wait())
        self.assertEqual([], list(filter(os.path.exists, paths)))


class Cases(Grading):
    def test_an_interrupt_names_the_line_of_an_endless_loop(self):
        self.assertEqual(0, call("image-cdn", "--starter", self.app)[0])
        looping = self.app.with_name("looping")
        self.app.write_text(re.sub(r"raise NotImplementedError.*",
                                   f"open('{looping}', 'w'); import time; time.sleep(3600)",
                                   self.app.read_text()))
        with start("image-cdn", "--app", self.app) as run:
            self.addCleanup(run.terminate)
            lab.wait_until(looping.exists, 60, "the loop")
            run.send_signal(signal.SIGINT)
            line = re.search(r"`mine.py.*` was still in \w+\(\), at line (\d+)", run.stdout.read())
        self.assertIn("time.sleep", self.app.read_text().splitlines()[int(line[1]) - 1])

    def test_a_saga_that_takes_any_reply_fails(self):
        self.mistake_is_named("order-saga", Mistake(
            'reply["from"] == state and', 'reply["from"] in STEPS and',
            "a repeated reply of an earlier step moves no order", "Stale replies"))

    def test_a_shop_that_ignores_a_failed_delivery_fails(self):
        self.mistake_is_named("flash-sale", Mistake(
            "delivery.put(error)", "delivery.put(None)", "a refused order is not acknowledged",
            "Delivery reports"))

    def test_a_cart_that_takes_an_empty_list_for_no_response_fails(self):
        self.mistake_is_named("shopping-cart", Mistake(
            "key, [])) is not None}", "key, []))}", "every write is accepted", "Responses"))


for case in NAMES:
    for check in (Grading.solution_passes, Grading.starter_fails, Grading.mistake_is_named):
        setattr(Cases, f"test_{case.replace('-', '_')}_{check.__name__}",
                lambda self, check=check, name=case: check(self, name))

if __name__ == "__main__":
    harness.main()
