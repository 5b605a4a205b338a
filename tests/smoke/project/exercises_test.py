"""Each exercise shows its effect in its short form. The assertions use counts, never times."""

import glob
import importlib
import json
import multiprocessing
import os
import runpy
import signal
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

import harness
import pages
from lab import die_with_parent, wait_until

PROGRAM = os.path.join(pages.ROOT, "bench", "exercise")


def command(*arguments):
    return [PROGRAM, *arguments, "--short", "--build", harness.BUILD]


def call(*arguments):
    return subprocess.run(command(*arguments), capture_output=True, text=True, timeout=240,
                          check=False)


def call_forked(*arguments):
    """Like call(), but the runs share one import of matplotlib, which costs more than most."""
    def child():
        die_with_parent()
        os.dup2(stdout.fileno(), sys.stdout.fileno())
        os.dup2(stderr.fileno(), sys.stderr.fileno())
        sys.argv = command(*arguments)
        runpy.run_path(PROGRAM, run_name="__main__")

    importlib.import_module("matplotlib.figure")
    with tempfile.TemporaryFile("w+") as stdout, tempfile.TemporaryFile("w+") as stderr:
        process = multiprocessing.get_context("fork").Process(target=child, daemon=True)
        process.start()
        process.join(240)
        stdout.seek(0)
        stderr.seek(0)
        return subprocess.CompletedProcess(arguments, process.exitcode, stdout.read(),
                                           stderr.read())


class Exercise(unittest.TestCase):
    def rows(self, *values):
        """Runs the exercise that the test is named after, and returns a row for each value."""
        name = self.id().rpartition(".test_")[2].replace("_", "-")
        plot = os.path.join(harness.BUILD, "exercises", f"{name}.png")
        if os.path.exists(plot):
            os.unlink(plot)
        done = call_forked(name, *values, "--json")
        self.assertEqual(0, done.returncode, done.stderr)
        with open(plot, "rb") as file:
            self.assertEqual(b"\x89PNG", file.read(4))
        return [json.loads(done.stdout)[value] for value in values]


class Command(unittest.TestCase):
    def test_each_exercise_has_a_page_with_a_result_and_a_test(self):
        listed = [line.split(None, 1) for line in call().stdout.split("\n\n")[0].splitlines()]
        folder = os.path.join(pages.ROOT, "docs", "exercises")
        self.assertEqual(sorted(f"{name}.md" for name, _ in listed),
                         sorted(glob.glob("*.md", root_dir=folder)))
        self.assertGreaterEqual(len(listed), 20)
        for name, question in listed:
            with open(os.path.join(folder, f"{name}.md"), encoding="utf-8") as file:
                page = file.read()
            self.assertTrue(page.startswith(f"# {question.removesuffix(' (as root)')}\n"), name)
            self.assertIn(f"make exercise NAME={name}\n", page)
            self.assertIn(f"]({name}.png)", page)
            self.assertTrue(any(hasattr(group, "test_" + name.replace("-", "_"))
                                for group in Exercise.__subclasses__()), name)

    def test_runs_give_medians_ranges_and_the_mark_of_the_generator(self):
        runpy.run_path(PROGRAM)
        kit, model = map(importlib.import_module, ("kit.command", "kit.model"))
        cycles = iter((135, 7, 464, 7, 140, 7))

        def measure(rig, _):
            value = next(cycles)
            rig.generator_limited = value == 464
            return model.Result({"cycles": value, "end": "never" if value == 140 else 2})

        exercise, results = model.Exercise("?", "size", ("a", "b"), measure, (), {}), {}
        with mock.patch.object(sys, "argv", [PROGRAM]):
            kit.measure_all(exercise, kit.read_arguments(""), results)
        self.assertEqual([["a (G)", "140 (135-464)", "2 or never"], ["b", "7", "2"]],
                         kit.report.cells(exercise, results)[1:])
        self.assertRegex(kit.report.legend(results), "of 3 runs. G: ")

    def test_wrong_names_and_values_are_explained(self):
        for arguments, status, text in ((["stamped"], 2, "Did you mean stampede?"),
                                        (["littles-law", "many"], 2, "a number from 1 to 256"),
                                        (["slow-server", "fastest"], 1, "two-choices")):
            done = call(*arguments)
            self.assertEqual(status, done.returncode, done.stderr)
            self.assertIn(text, done.stderr)
            self.assertNotIn("Traceback", done.stderr)

    def test_a_wrong_value_keeps_the_rows_before_it(self):
        done = call("eviction", "20", "200")
        self.assertEqual(2, done.returncode, done.stderr)
        self.assertRegex(done.stdout, r"belady\n20 +\d")

    def test_it_warns_without_two_idle_cpus(self):
        done = subprocess.run(["taskset", "--cpu-list", str(min(os.sched_getaffinity(0))),
                               *command("eviction", "200")],
                              capture_output=True, text=True, timeout=240, check=False)
        self.assertIn("CPUs are idle, and the exercise needs 2", done.stderr)

    def test_an_interrupt_leaves_nothing_behind(self):
        def data_plane():
            with open(f"/proc/{child.pid}/task/{child.pid}/children", encoding="ascii") as file:
                pids = file.read().split()
            try:
                with open(f"/proc/{pids[0]}/cmdline", encoding="utf-8") as file:
                    words = file.read().split("\0")
                return (pids[0], words[words.index("--config") + 1])
            except (IndexError, OSError, ValueError):
                return None

        with subprocess.Popen(command("retry-storm", *map(str, range(100))),
                              stderr=subprocess.PIPE, text=True) as child:
            pid, config = wait_until(data_plane, 20, "the data plane")
            child.send_signal(signal.SIGTERM)
            self.assertIn("exercise: interrupted", child.communicate(timeout=120)[1])
        self.assertEqual(1, child.returncode)
        self.assertFalse(os.path.exists(f"/proc/{pid}"))
        self.assertFalse(os.path.exists(os.path.dirname(config)))


@unittest.skipIf(len(os.sched_getaffinity(0)) < 2, "one processor")
class Packets(Exercise):
    def test_burst_size(self):
        one, = self.rows("1")
        # The counters are read while they change.
        self.assertAlmostEqual(1, one["packets per burst"], delta=0.1)

    def test_flow_table(self):
        self.assertEqual(4096, self.rows("4096")[0]["flows in the table"])

    def test_huge_pages(self):
        small, = self.rows("4KiB")
        self.assertEqual((4096, 0), (small["flows in the table"], small["in huge pages (MiB)"]))

    def test_polling(self):
        busy, adaptive = self.rows("busy", "1ms")
        self.assertEqual(0, busy["sleeps"])
        self.assertGreater(adaptive["sleeps"], 0)

    def test_forwarding_modes(self):
        self.assertEqual([1, 2], [row["table entries per flow"]
                                  for row in self.rows("gre", "nat")])

    def test_rfc2544(self):
        row, = self.rows("1")
        # The limit passes 1000 packets in a trial. The search tries 1600 and 800.
        self.assertEqual(800, row["found (packets/s)"])
        self.assertNotEqual("rate", row["limited by"])

    def test_syn_flood(self):
        off, always = self.rows("off", "always")
        self.assertEqual((0, 0, 0), (off["cookies"], always["table entries"],
                                     always["packets to the server"]))
        self.assertGreater(min(off["table entries"], off["packets to the server"],
                               always["cookies"]), 1000)


class Requests(Exercise):
    def test_consistent_hashing(self):
        ring, maglev = self.rows("ring-10", "maglev-10")
        self.assertEqual(0, ring["most moved needlessly (%)"])
        self.assertLess(maglev["most moved needlessly (%)"], 3)
        self.assertAlmostEqual(100 / 11, ring["one more server (%)"], delta=7)

    def test_any_balancer_can_enter_the_comparisons(self):
        def row(name, value):
            done = call_forked(name, value, "--json")
            self.assertEqual(0, done.returncode, done.stderr)
            return json.loads(done.stdout)[value]

        self.assertGreater(row("consistent-hashing", "round-robin-4")["most moved needlessly (%)"],
                           25)
        # A hash of the client's address, or of a single path, would use one server.
        self.assertTrue(0 < row("slow-server", "ring")["share of the slow server (%)"] < 100)

    def test_slow_server(self):
        in_turn, by_load = (row["share of the slow server (%)"]
                            for row in self.rows("round-robin", "least-requests"))
        self.assertEqual(25, in_turn)
        self.assertLess(by_load, 25)

    def test_retry_storm(self):
        row, = self.rows("20")
        self.assertGreater(row["failed"], 0)
        # The budget, and three per second over its window of 10 s.
        self.assertLessEqual(row["retries"], row["requests"] * 0.2 + 30)

    def test_circuit_breaker(self):
        off, on = self.rows("off", "2s")
        self.assertLess(on["reached a server"], off["reached a server"])

    def test_coordinated_omission(self):
        closed, opened = self.rows("closed", "open")
        self.assertEqual(closed["requests"], opened["requests"])
        self.assertLessEqual(closed["most in flight"], 4)
        self.assertGreater(opened["most in flight"], 4)

    def test_littles_law(self):
        row, = self.rows("8")
        self.assertTrue(0 < row["rate x latency"] <= 8, row)
        self.assertTrue(0 < row["counted in the server"] <= 8, row)

    def test_hot_spot(self):
        row, = self.rows("json")
        self.assertRegex(row["hottest in Weir"], r"^[a-z_]")
        self.assertGreater(row["kernel (us)"], 0)

    def test_eviction(self):
        row, = self.rows("50")
        self.assertEqual(("lru", "belady"), (min(row, key=row.get), max(row, key=row.get)))

    def test_stampede(self):
        apart, collapsed = self.rows("1ms", "1m")
        self.assertEqual((24, 24, 1), (apart["responses"], collapsed["responses"],
                                       collapsed["fetches"]))
        self.assertGreater(apart["fetches"], 1)

    def test_limiter_bursts(self):
        rows = self.rows("fixed-window", "leaky-bucket")
        self.assertEqual([(20, 10), (1, 29)], [(row["passed"], row["refused"]) for row in rows])

    def test_keep_alive(self):
        kept, closed = self.rows("keep-alive", "close")
        self.assertLessEqual(kept["connections"], 33)  # wrk makes one to probe the address
        self.assertGreaterEqual(closed["connections"], closed["requests"])

    def test_http_versions(self):
        old, new, *lossy = self.rows("http1x6", "http2x1", "http2x1@2", "http3x1@2")
        for row in lossy:
            self.assertEqual(1, row["connections"])
            self.assertGreater(row["median object (ms)"], 50)  # a round trip of the link
        self.assertEqual((6, 1), (old["connections"], new["connections"]))
        self.assertTrue(old["most in flight"] <= 6 < new["most in flight"], (old, new))
        self.assertLess(new["bytes per request"], old["bytes per request"] / 5)

    def test_tls_resumption(self):
        self.assertEqual([0, 20, 20], [row["resumed"] for row in
                                       self.rows("1.3-full", "1.3-resumed", "1.2-resumed")])

    def test_password_hashing(self):
        row, = self.rows("4")
        self.assertEqual(3, row["logins"])
        self.assertGreaterEqual(row["guesses refused"], 8)

    def test_waf_tuning(self):
        row, = self.rows("1/5")
        self.assertTrue(0 < row["suspicious passed (%)"] < 25, row)
        self.assertTrue(0 < row["ordinary blocked (%)"] < 25, row)


class Storage(Exercise):
    def test_group_commit(self):
        one, many = (row["records per flush"] for row in self.rows("1", "64"))
        self.assertLessEqual(one, 1)
        self.assertGreater(many, 1)

    def test_durability(self):
        row, = self.rows("process-crash")
        self.assertGreater(row["records"], 0)
        self.assertEqual(0, row["lost by kill -9"])

    @unittest.skipIf(os.major(os.stat("/var/tmp").st_dev) == 0, "/var/tmp has no block device")
    def test_storage_engines(self):
        tree, lsm, log = rows = self.rows("lmdb", "rocksdb", "log")
        self.assertEqual([2000, 2000, 6000], [row["records scanned"] for row in rows])
        self.assertEqual([False, False, True], [row["lookups/s"] == "none" for row in rows])
        # Other tests write to the same device, so only lower bounds hold.
        self.assertGreater(tree["write amplification"], 5)
        self.assertGreater(min(lsm["write amplification"], log["write amplification"]), 1)
        self.assertGreater(log["space amplification"], 3)

    def test_storage_engines_needs_a_block_device(self):
        runpy.run_path(PROGRAM)  # makes `kit` importable
        with mock.patch("kit.command.SCRATCH", "/dev/shm"):
            done = call_forked("storage-engines")
        self.assertEqual(1, done.returncode, done.stderr)
        self.assertIn("/dev/shm (tmpfs) has no block device", done.stderr)

    def test_replication_lag(self):
        *rows, stuck = self.rows("replica@600000", "wait-for-lsn", "remote-apply", "stuck-replica")
        self.assertEqual([(100, 100), (0, 100), (0, 100)],
                         [(row["stale reads (%)"], row["on the replica (%)"]) for row in rows])
        # Exactly the reads before the fallback to the primary are stale.
        self.assertEqual(stuck["on the replica (%)"], stuck["stale reads (%)"])
        self.assertTrue(0 < stuck["stale reads (%)"] < 100, stuck)

    def test_at_least_once(self):
        expected = {"payments": 4, "crashes": 1, "deliveries": 5, "payments booked": 4,
                    "overcharged": 0}
        self.assertEqual([expected] * 2, list(self.rows("idempotent", "transactional")))

    def test_raft_batching(self):
        self.assertGreater(self.rows("32")[0]["writes per flush"], 1)

    def test_election_timeout(self):
        self.assertGreaterEqual(self.rows("300")[0]["terms used by the kills"], 1)

    def test_partition(self):
        rows = self.rows("quorum", "stale-reads", "forced-recovery")
        self.assertEqual([(0, "W1 W2 R2", "yes", "yes"), (1, "W1 W2 R1 R2", "no", "yes"),
                          (2, "W1 W2 R1 R2", "no", "no")],
                         [(row["served by the minority"], row["history of x"],
                           row["x linearizable"], row["y linearizable"]) for row in rows])
        self.assertEqual(["W3?", "W3?", "W3"], [row["history of y"].split()[0] for row in rows])

    def test_fencing(self):
        off, on = self.rows("off", "on")
        self.assertLess(on["token of A"], on["token of B"])
        self.assertEqual([("accepted", "A's"), ("refused", "B's")],
                         [(row["late write of A"], row["stored report"]) for row in (off, on)])


if __name__ == "__main__":
    harness.main()
