"""The short form of `make soak`, and the rules by which it judges."""

import os
import subprocess
import sys
import tempfile
import unittest

import harness
from lab import PROGRAMS, LabError, die_with_parent

SOAK = os.path.join(os.path.dirname(os.path.dirname(PROGRAMS)), "soak")
sys.path.append(SOAK)

import capacity  # noqa: E402
import proxy  # noqa: E402
import rig  # noqa: E402
import timeouts  # noqa: E402


class Rules(unittest.TestCase):
    def test_only_steady_growth_counts(self):
        for samples, expected in (([100, 110, 120, 130, 140, 150], [100, 120, 140]),
                                  ([100, 100, 150, 150, 150, 150], None),
                                  ([100, 200, 100, 300, 100, 400], None),
                                  ([100, 101, 102, 103, 104, 105], None)):
            self.assertEqual(expected, rig.growth(samples, 0.02, 1), samples)

    def test_a_kill_explains_only_its_own_errors(self):
        for error, may_refuse, expected in (
                (("cut: closed", proxy.KILLED, 5, 30), False, "explained"),
                (("status 502", None, 5, 11), False, "explained"),
                (("cut: closed", proxy.DRAINED, 5, 11), False, "errors"),
                (("cut: RESET_STREAM", None, 5, 11), False, "explained"),
                (("cut: RESET_STREAM", proxy.DRAINED, 5, 11), False, "errors"),
                (("cut: closed", None, 5, 11), True, "errors"),
                (("cut: closed", proxy.KILLED, 5, 9), False, "errors"),
                (("status 502", None, 12, 13), False, "errors"),
                (("wrong bytes", proxy.KILLED, 5, 11), False, "errors"),
                (("hangs", proxy.KILLED, 5, 50), True, "errors"),
                (("status 503", None, 5, 11), False, "errors"),
                (("status 503", None, 5, 11), True, "refused")):
            result = {"count": 1, "done": 1, "latencies": [], "errors": [error]}
            row = proxy.row_of("downloads", result, [(10, 11)], may_refuse)
            self.assertEqual([expected], [field for field in ("errors", "explained", "refused")
                                          if getattr(row, field)], error)

    def test_only_a_late_generator_excuses_a_timeout(self):
        late = [(0, 100)]
        for line, moves, delays, expected in (
                (("tls", "-", 5, 15), [], late, "because the generator was late"),
                (("tls", "-", 5, 15), [], [(0, 9), (15, 50)], "although the generator kept up"),
                (("tls", "-", 5, 12), [], late, "a fault"),
                (("tls", "-", 1, 11), [], late, "no reason"),  # an earlier connection
                (("body-late", "7", 5, 75), [6, 15, 77], late, "because the generator was late"),
                (("body-late", "7", 5, 75), [6, 15, 77], [], "although the generator kept up"),
                (("body-late", "7", 5, 75), [6, 20], late, "a fault"),
                (("body-late", "8", 5, 75), [], late, "no reason"),  # another request
                (("-", "7", 5, 6), [6, 15, 77], late, "because the generator was late"),
                (("-", "7", 5, 6), [6, 25, 77], late, "a complete response"),
                (("connect-late", "7", 5, 8), [], late, "connect-timeout was due"),
                (("no-memory", "7", 5, 75), [], late, "not a timeout")):
            error = "cut: closed", None, 4, 80, "10.3.0.1", "7", 5, moves
            result = {"count": 1, "done": 1, "latencies": [], "errors": [error], "delays": delays}
            row = proxy.row_of("uploads", result, [], False, {"10.3.0.1": [timeouts.Line(*line)]})
            (text,) = row.timeouts if "was late" in expected else row.errors
            self.assertIn(expected, text, line)

    def test_the_access_log_is_read_by_address(self):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write("tls 0 10.3.0.1 - 2030-01-01T00:00:00.000Z 10000000\n"
                       "- 200 10.3.0.1 7 2030-01-01T00:00:20.500Z 1000000\n"
                       "- 200 10.3.0.1 8 2030-01-01T00:00:20.500Z 1000000\n"
                       "- 101 10.3.0.2 9 2030-01-01T00:00:20.500Z 1000000\nidle 0 10.3")
            file.flush()
            log = timeouts.read_log(file.name, {"7", "9"})
        self.assertEqual(["10.3.0.1"], list(log))
        first, second = log["10.3.0.1"]
        self.assertEqual([("tls", "-"), ("-", "7")], [first[:2], second[:2]])
        self.assertAlmostEqual(21.5, second.ended - first.began, places=2)

    def test_the_scale_follows_the_machine(self):
        def machine(cpus, share=1, slowness=1):
            return capacity.Capacity(cpus, share, *(slowness * ms / 1000 for ms in (4, 1, 2)))
        modules = ["proxy", "packets", "log", "overload"]
        scale = machine(1, 0.5).scale(modules, together=True)
        self.assertTrue(capacity.FLOOR < scale < machine(1, 0.5).scale(modules, together=False))
        self.assertAlmostEqual(scale / 2, machine(1, 0.5, 2).scale(modules, True), delta=0.01)
        self.assertLess(machine(0.1, 0.05).scale(modules, True), capacity.FLOOR)
        self.assertEqual(1, machine(64, 1, 0.25).scale(modules, True))
        self.assertLess(machine(64, 1, 4).scale(modules, True), 1)  # the generator is one process
        self.assertEqual([modules[:3], ["overload"]], machine(64).turns(modules, 1))
        self.assertEqual([[name] for name in modules], machine(2).turns(modules, 10))

    def test_a_slow_weir_fails_and_does_not_lower_the_load(self):
        slow = capacity.Capacity(2, 1, client=0.004, server=0.001, weir=0.01)
        self.assertRaises(LabError, slow.check_weir, sanitized=False)
        slow.check_weir(sanitized=True)

    def test_the_file_limit_bounds_the_scale(self):
        self.assertEqual(50000, proxy.fit(10, 1 << 20)[1]["idle"])
        scale, counts = proxy.fit(10, 20000)
        self.assertTrue(5 < scale < 10, scale)
        self.assertEqual(proxy.FEWEST_IDLE, counts["idle"])


class Soak(unittest.TestCase):
    def test_short_form(self):
        command = [sys.executable, "-B", os.path.join(SOAK, "run.py"), harness.BUILD, "--short"]
        done = subprocess.run(command, check=False, preexec_fn=die_with_parent,
                              stdout=subprocess.PIPE, text=True)
        print(done.stdout)
        self.assertEqual(0, done.returncode, done.stdout.rpartition("\n\n")[2])


if __name__ == "__main__":
    harness.main()
