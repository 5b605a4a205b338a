"""The programs of bench/macro measure what they say, and figures are worked out right."""

import json
import os
import pathlib
import re
import runpy
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

import harness
from lab import PROGRAMS

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(PROGRAMS)))
BENCH = os.path.join(ROOT, "bench", "macro")
sys.path[:0] = [BENCH, os.path.join(ROOT, "bench", "endtoend")]

import table  # noqa: E402
from caching import seeking  # noqa: E402


def run_bench(name, *options):
    """Without CAP_SYS_NICE a benchmark keeps its priority, and does not starve other tests."""
    command = ["setpriv", "--bounding-set=-sys_nice", os.path.join(BENCH, name), harness.BUILD]
    return subprocess.run([*command, *options], capture_output=True, text=True, timeout=250,
                          check=False)


def run(contestant, number, us, user=0.5):
    return {"contestant": contestant, "load": "small", "round": number, "us": us, "user": user,
            "per_second": 10000, "p50": 100, "p99": None}


class Table(unittest.TestCase):
    # The machine was half as fast in the second round, and Weir was not there in the third.
    RESULTS = {"runs": [run("weir", 0, 10), run("nginx", 0, 20), run("weir", 1, 20),
                        run("nginx", 1, 50, None), run("nginx", 2, 500)],
               "calls": {("nginx", "small"): 4.5},
               "memory": {"idle": {"weir": (1 << 20, 400)}}}

    def test_rounds_are_paired(self):
        rows = {row[0]: row for row in table.rows(self.RESULTS, "small")}
        self.assertEqual(("nginx", "20.0", "50.0", "35.0 to 275.0", "130.0", "2.25", "10000",
                          "100", "-", "4.50"), rows["nginx"])
        self.assertEqual(("1.00", "-"), (rows["weir"][5], rows["weir"][9]))

    def test_results_are_kept_in_the_form_of_the_other_benchmarks(self):
        runs = table.for_compare(self.RESULTS)["benchmarks"]
        self.assertEqual(("http_small/nginx", 20), (runs[1]["name"], runs[1]["us/request"]))
        self.assertEqual(("http_idle/weir", 400), (runs[-1]["name"], runs[-1]["bytes/connection"]))


class Http(unittest.TestCase):
    # Each by another way; all of them would take minutes.
    LOADS = ["small", "handshake", "tcp", "refused", "grpc", "idle"]

    def test_all_contestants_are_measured(self):
        if len(os.sched_getaffinity(0)) < 2:
            self.skipTest("one processor")
        results = os.path.join(harness.BUILD, "macro_smoke.json")
        self.addCleanup(lambda: os.path.exists(results) and os.unlink(results))
        done = run_bench("http", "--rounds", "1", "--idle", "100", "--json", results,
                         "--no-calls", "--loads", ",".join([*self.LOADS, "jwt"]))
        self.assertEqual(0, done.returncode, done.stderr)
        print(done.stdout)
        with open(results, encoding="utf-8") as file:
            runs = json.load(file)["benchmarks"]
        names = {run["name"] for run in runs}
        self.assertCountEqual([*self.LOADS, "jwt"],
                              re.findall(r"(?m)^([a-z][\w-]+): ", done.stdout))
        self.assertLessEqual({"http_jwt/weir", "http_jwt/haproxy"}, names)
        for load in self.LOADS:
            for contestant in ("weir", "nginx", "haproxy"):
                self.assertIn(f"http_{load}/{contestant}", names)
        self.assertTrue(all(run["us/request"] > 0 for run in runs if "us/request" in run))

    def test_http3_is_measured(self):
        """Without the peers, which Debian 12 would have to fetch."""
        if len(os.sched_getaffinity(0)) < 2:
            self.skipTest("one processor")
        done = run_bench("http", "--rounds", "1", "--idle", "50", "--no-calls", "--contestants",
                         "weir", "--loads", "h3-hit,h3-handshake,idle-h3")
        self.assertEqual(0, done.returncode, done.stderr)
        self.assertEqual(3, len(re.findall(r"(?m)^weir +\d", done.stdout)), done.stdout)
        self.assertEqual(2, len(re.findall(r"weir negotiated X25519, .*, h3", done.stdout)))

    def test_the_shop_is_measured(self):
        """Without the peers, which Debian 12 would fetch in newer versions."""
        if len(os.sched_getaffinity(0)) < 2:
            self.skipTest("one processor")
        done = run_bench("http", "--rounds", "1", "--no-calls", "--contestants", "weir",
                         "--loads", "shop-2,shop-gzip,rate-2000")
        self.assertEqual(0, done.returncode, done.stderr)
        self.assertEqual(3, len(re.findall(r"(?m)^weir +\d", done.stdout)), done.stdout)
        self.assertRegex(done.stdout, r"weir negotiated .*, h2, bodies of \d+ KB")

    def test_system_calls_are_counted(self):
        if len(os.sched_getaffinity(0)) < 2:
            self.skipTest("one processor")
        done = run_bench("http", "--rounds", "1", "--loads", "forward", "--contestants", "nginx")
        self.assertEqual(0, done.returncode, done.stderr)
        self.assertIn("system calls\n", done.stderr)
        # perf cannot count them on every machine.
        self.assertRegex(done.stdout, r"(?m)^nginx .* ([1-9]\d*\.\d\d|-)$")

    def test_a_crowd_is_measured(self):
        if len(os.sched_getaffinity(0)) < 2:
            self.skipTest("one processor")
        done = run_bench("http", "--loads", "waiting", "--contestants", "weir", "--rest", "0")
        self.assertEqual(0, done.returncode, done.stderr)
        first, peak, _, cpu, _ = map(float, re.search(r"(?m)^weir +(.*)", done.stdout)[1].split())
        self.assertGreater(peak, first)
        self.assertGreater(cpu, 0)

    def test_an_unknown_load_is_named(self):
        done = run_bench("http", "--loads", "small,huge")
        self.assertEqual(2, done.returncode)
        self.assertIn("huge is not one of small, 64k, 1m, ", done.stderr)


class Cache(unittest.TestCase):
    def test_all_contestants_are_measured(self):
        if len(os.sched_getaffinity(0)) < 2:
            self.skipTest("one processor")
        done = run_bench("cache", "--rounds", "1", "--memory", "8", "--loads", "hit-1k",
                         "hit-ratio")
        self.assertEqual(0, done.returncode, done.stderr)
        for name in ("weir", "nginx", "varnish"):
            self.assertRegex(done.stdout, rf"(?m)^{name} +\d+\.\d +\d+\.\d ")
            self.assertRegex(done.stdout, rf"(?m)^{name} +[1-6]\d\.\d% ")

    def test_a_file_may_vanish_from_a_listed_folder(self):
        """A dangling link is listed, and then not found."""
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            (folder / "kept").write_bytes(b"12345")
            (folder / "gone").symlink_to("nowhere")
            self.assertEqual({folder / "kept": 5}, seeking.file_sizes(folder))
            self.assertEqual(0, seeking.drop_pages(folder / "gone"))


class Distance(unittest.TestCase):
    def test_a_transfer_takes_at_least_its_handshakes(self):
        least = {"tls": 3, "new-h3": 2, "server": 1}
        done = run_bench("distance", "--rounds", "1", "--contestants", "weir", "--rows", *least)
        self.assertEqual(0, done.returncode, done.stderr)
        for row, round_trips in least.items():
            self.assertGreaterEqual(float(re.search(rf"(?m)^{row} +(\S+)$", done.stdout)[1]),
                                    round_trips)


class Log(unittest.TestCase):
    def test_a_relative_directory_becomes_absolute(self):
        """`make bench` passes one, and the broker's configuration takes only absolute paths."""
        read_arguments = runpy.run_path(os.path.join(BENCH, "log"))["read_arguments"]
        with unittest.mock.patch("sys.argv", ["log", "build", "files"]):
            self.assertEqual(os.path.join(os.getcwd(), "files"), read_arguments().folder)


class Controlplane(unittest.TestCase):
    def test_commits_are_measured(self):
        done = run_bench("commit", harness.BUILD, "--nodes", "1", "--services", "2", "--commits",
                         "1", "--checked")
        self.assertEqual(0, done.returncode, done.stderr)
        self.assertEqual(7, len(re.findall(r"(?m): (?:m?s|MB) +[\d.]+ +[\d.]+$", done.stdout)))


if __name__ == "__main__":
    harness.main()
