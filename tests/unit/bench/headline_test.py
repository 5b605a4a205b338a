"""bench/headline turns recorded rounds into the right ratios, and names the rows that a peer wins.

    headline_test.py ROOT [unittest arguments]
"""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(sys.argv.pop(1)).resolve()
sys.path[:0] = [str(ROOT / "bench" / name) for name in ("headlines", "macro")]

import blocks  # noqa: E402
import paired  # noqa: E402
import steal  # noqa: E402
from sections import SECTIONS  # noqa: E402

PAGE = "docs/reference/performance.md"
SIZING = "docs/topics/sizing.md"
# (load, figure): (Weir's rounds, etcd's rounds)
RECORDED = {
    # The ratio of the medians would be 4.
    ("64-clients", "rate"): ([20000, 10000, 30000], [10000, 5000, 3000]),
    ("64-clients", "plain_p99"): ([4, 5, 6], [12, 15, 18]),
    ("1-clients", "plain_p99"): ([10, 8, 9], [5, 4, 90]),
    ("1-paced-client", "plain_p99"): ([1, 1, 1], [0.999, 0.999, 0.999]),
    ("64-clients", "max"): ([20, 30, 40], [60, 90, 120]),
    ("1-clients", "max"): ([50, 50, 50], [100, 100, 100]),
    ("1-paced-client", "max"): ([2, 2, 2], [8, 8, 8]),
    ("1-paced-client", "rate"): ([500, 500, 500], [400, 400, 400]),
}


def entries(recorded):
    return [{"name": f"controlplane_{load}/{name}", figure: value}
            for (load, figure), both in recorded.items()
            for name, values in zip(("weir", "etcd"), both) for value in values]


def render(recorded, **others):
    rounds = blocks.collect(SECTIONS["controlplane"], entries(recorded))
    return blocks.blocks({"controlplane": {"setup": {"Weir": "a", "Kernel": "k"}, "rounds": rounds},
                          **others})


class Paired(unittest.TestCase):
    def test_the_interval_is_that_of_the_sign_test(self):
        for count, low, high in (1, 1, 1), (5, 1, 5), (8, 1, 8), (9, 2, 8), (100, 40, 61):
            base = [2 ** (number % 3) for number in range(count)]
            values = [each * (count - number) for number, each in enumerate(base)]
            self.assertEqual(((count + 1) / 2, low, high), paired.ratio(values, base))

    def test_the_spread_of_the_control_counts_on_both_sides_of_1(self):
        for control in paired.Ratio(1.1, 1.05, 1.25), paired.Ratio(0.9, 0.8, 0.95):
            self.assertEqual([False, True, True, True, False],
                             [paired.is_level(paired.Ratio(each, each, each), control)
                              for each in (0.79, 0.81, 1, 1.24, 1.26)])


class Steal(unittest.TestCase):
    def measure(self, before, after):
        with tempfile.TemporaryDirectory() as folder:
            stat = Path(folder, "stat")
            stat.write_text(f"cpu  {before} 0 0\ncpu0 {before} 0 0\n")
            with steal.limited(stat):
                stat.write_text(f"cpu  {after} 0 0\ncpu0 {after} 0 0\n")

    def test_a_busy_host_fails_a_measurement_however_idle_the_guest_was(self):
        with self.assertRaisesRegex(blocks.HeadlineError, "steal time was 11% "):
            self.measure("5000 0 0 0 0 0 0 0", "5050 1 30 9000 500 3 5 11")

    def test_a_little_or_earlier_steal_time_fails_none(self):
        self.measure("0 0 0 0 0 0 0 700", "50 1 30 0 0 4 5 710")
        self.measure("9 0 9 9 0 0 0 9", "9 0 9 9 0 0 0 9")

    def test_the_kernel_has_these_columns(self):
        wanted, stolen = steal.read_ticks(Path("/proc/stat"))
        self.assertLess(stolen, wanted)


class Blocks(unittest.TestCase):
    def test_slow_rounds_do_not_distort_a_packet_row(self):
        row = SECTIONS["packet"].tables["Site, cycles per packet"][0]
        recorded = ([150, 100, 150, 100, 150], [200, 300, 200, 300, 200], [300] * 5)
        rounds = {f"{name} {row.figure}": each for name, each in zip(row.names.values(), recorded)}
        self.assertEqual(["100", "200 (2.00)", "300 (3.00)"],
                         [blocks.cell(row, it, rounds) for it in row.names])

    def test_a_ratio_above_1_favours_weir_in_both_directions(self):
        pages = render(RECORDED)
        self.assertEqual(["| Load | Weir | etcd |", "|---|---|---|",
                          "| Writes, 64 clients, per second | 20,000 | 5,000 (2.00) |",
                          "| Write p99, 64 clients, ms | 5.00 | 15.0 (3.00) |",
                          "| Slowest write, 64 clients, ms | 30.0 | 90.0 (3.00) |",
                          "| Write p99, one client, ms | 9.00 | 5.00 (0.50) |",
                          "| Slowest write, one client, ms | 50.0 | 100 (2.00) |",
                          "| Write p99, paced client, ms | 1.00 | 1.00 (1.00) |",
                          "| Slowest write, paced client, ms | 2.00 | 8.00 (4.00) |",
                          "| Writes, paced client, per second | 500 | 400 (1.25) |"],
                         pages[PAGE]["controlplane"].splitlines())
        readme = pages["README.md"]["headline"].splitlines()
        self.assertTrue(readme[-1].endswith("| 20,000 | etcd: 5,000 (2.00) |"), readme)
        self.assertLessEqual(len(readme), 2 + 6)

    def test_the_wins_of_peers_are_listed(self):
        def wins(recorded):
            return render(recorded)[PAGE]["peer-wins"].splitlines()[:-1]
        self.assertEqual(["- Write p99, one client: etcd"], wins(RECORDED))
        self.assertEqual(["- Writes, 64 clients: etcd", "- Write p99, one client: etcd"],
                         wins(RECORDED | {("64-clients", "rate"): ([1, 1, 1], [2, 2, 2])}))

    def test_a_level_row_is_no_win_of_a_peer(self):
        row = blocks.rows_of(SECTIONS["rates"])[0]
        recorded = [100] * 3, [95, 95, 95], [70, 80, 85], [90, 98, 101]
        rounds = {f"{name} {row.figure}": each for name, each in zip(row.names.values(), recorded)}
        self.assertEqual(["100", "95.0 (level)", "80.0 (0.80 [0.70, 0.85])",
                          "98.0 (0.98 [0.90, 1.01])"],
                         [blocks.cell(row, column, rounds) for column in row.names])
        self.assertEqual("- HTTP/1.1 at 2,000/s, CPU: HAProxy", blocks.peer_wins([row], rounds))

    def test_vpp_leads_the_readme_and_its_wins_are_listed(self):
        names = {name: row.figure for row in blocks.rows_of(SECTIONS["vpp"])
                 for name in row.names.values()}
        cycles = {"vpp/lb/gre4/65536": 200, "vpp/cnat/snat/0": 50, "vpp/lb/nat4/0": 50}
        rounds = blocks.collect(SECTIONS["vpp"], [{"name": name, figure: cycles.get(name, 100)}
                                                  for name, figure in names.items()])
        pages = blocks.blocks({"vpp": {"setup": {}, "rounds": rounds}})
        self.assertIn("| 100 | VPP lb: 200 (2.00) |",
                      pages["README.md"]["headline"].splitlines()[2])
        self.assertEqual(["- Static NAT, new flow: VPP lb", "- FullNAT, new flow: VPP cnat"],
                         pages[PAGE]["peer-wins"].splitlines()[:-1])

    def test_packet_bench_has_the_cases_that_vpp_is_compared_with(self):
        source = (ROOT / "bench/packet_bench.c").read_text("utf-8")
        cases = {row.names["Weir"].split("/")[1] for row in blocks.rows_of(SECTIONS["vpp"])}
        self.assertEqual({"memif"}, {case for case in cases if f'"{case}"' not in source})

    def test_instructions_stand_beside_cycles(self):
        row = SECTIONS["packet"].tables["Cycles / instructions per connection"][0]
        section = blocks.Section([], [], {"": [row]})
        cycles = [{"name": name, row.figure: 500} for name in row.names.values()] * 3
        counts = [{"name": name, row.instructions: 1400} for name in row.names.values()]
        self.assertIn("| DSR | 500 / 1,400 |",
                      blocks.section_table("", [row], blocks.collect(section, cycles + counts)))
        with self.assertRaisesRegex(blocks.HeadlineError, "instructions"):
            blocks.collect(section, cycles)

    def test_a_gap_is_stated_or_refused(self):
        page = render(RECORDED)[PAGE]
        self.assertIn("| not measured | not measured |", page["log"])
        self.assertIn("not measured", page["peer-wins"].splitlines()[-1])
        for etcd in [], [5, 4], [5, 4, None], [5, 4, 0]:
            with self.assertRaisesRegex(blocks.HeadlineError, "one client.*1-clients/etcd"):
                render(RECORDED | {("1-clients", "plain_p99"): ([10, 8, 9], etcd)})

    def test_sections_from_different_commits_are_named(self):
        page = render(RECORDED, log={"setup": {"Weir": "b", "Kernel": "k"}, "rounds": {}})[PAGE]
        self.assertEqual("- Weir: a (controlplane); b (log)\n- Kernel: k", page["setup"])

    def test_each_section_names_its_own_machine_and_peers(self):
        setups = {"stream": {"Machine": "A", "Kernel": "k", "nginx": "1.31", "haproxy": "3.0"},
                  "cache": {"Machine": "B", "Kernel": "k", "nginx": "1.22"}}
        page = blocks.blocks({name: {"setup": setup, "rounds": {}}
                              for name, setup in setups.items()})[PAGE]
        self.assertEqual(["Machine: A. Versions: nginx 1.31, haproxy 3.0.",
                          "Machine: B. Versions: nginx 1.22."],
                         [page[name].splitlines()[-1] for name in setups])
        self.assertNotIn("Machine", page["rates"] + page["setup"])

    def test_a_new_column_leaves_the_figures_of_the_others(self):
        row = SECTIONS["stream"].tables["Beside the kernel's limit, µs of CPU"][0]
        rounds = {f"{name} {row.figure}": [us] for name, us in zip(row.names.values(), (20, 10))}
        self.assertEqual(["20.0", "10.0 (0.50)", "not measured", "not measured"],
                         [blocks.cell(row, column, rounds) for column in row.names])
        self.assertEqual("- Small response: nginx", blocks.peer_wins([row], rounds))

    def test_nobody_wins_a_row_that_tells_how_busy_each_was(self):
        row = SECTIONS["stream"].tables["How busy each was, % of one CPU"][0]
        rounds = {f"{name} {row.figure}": [percent]
                  for name, percent in zip(row.names.values(), (90, 60, 99))}
        self.assertEqual(["90.0", "60.0", "99.0"],
                         [blocks.cell(row, column, rounds) for column in row.names])
        self.assertEqual("- None", blocks.peer_wins([row], rounds))

    def test_a_feature_has_one_line_and_its_lost_rows_are_listed(self):
        recorded = {("Upload | 1 KiB", "us/operation"): {"Weir": 10, "nginx": 15, "HAProxy": 12},
                    ("Upgrade | 9 sites", "us/elapsed"): {"Weir": 4000, "baseline: a reload": 1000},
                    ("Upload | 1 MiB", "us/operation"): {"Weir": 200, "nginx": 100, "HAProxy": 150}}
        rounds = blocks.collect(SECTIONS["features"], [
            {"name": f"{row} | {name}", figure: cost}
            for (row, figure), costs in recorded.items() for name, cost in costs.items()])
        page = blocks.blocks({"features": {"setup": {}, "rounds": rounds}})[PAGE]
        self.assertEqual(
            ["| Upload | 1 KiB; 1 MiB | 10.0; 200 | HAProxy 12.0 (1.20); **nginx 100 (0.50)** |",
             "| Upgrade, ms elapsed | 9 sites | 4.00 | baseline: a reload 1.00 (0.25) |"],
            page["features"].splitlines()[2:])
        self.assertEqual(["- Upload, 1 MiB: nginx, HAProxy"], page["peer-wins"].splitlines()[:-1])

    def test_only_the_text_between_markers_changes(self):
        self.assertEqual("a\n<!-- x -->\n\nnew\n\n<!-- /x -->\nb", blocks.replace_blocks(
            "page", "a\n<!-- x -->\nold\n<!-- /x -->\nb", {"x": "new"}))
        for text in "", "<!-- x -->", "<!-- /x --><!-- x -->", "<!-- x --><!-- /x -->" * 2:
            with self.assertRaisesRegex(blocks.HeadlineError, "page needs the line <!-- x -->"):
                blocks.replace_blocks("page", text, {"x": "new"})

    def test_a_cpu_bound_is_64_times_the_median_rate(self):
        times = {"small": [90, 18, 17], "waf-get": [101], "hit-1k": [5], "miss": [64.1]}
        rounds = {f"http_{load}/weir us/request": values for load, values in times.items()}
        pages = blocks.blocks({"stream": {"setup": {}, "rounds": rounds}})
        self.assertEqual(["| Proxied request | 3.6 million |", "| With the WAF | 630,000 |",
                          "| Cache hit | 13 million |", "| Cache miss | 1 million |",
                          "| Full TLS handshake | not measured |"],
                         pages[SIZING]["cpu-bounds"].splitlines()[2:])

    def test_the_programs_that_share_its_tables_start(self):
        for program in "beside-dpvs", "beside-vpp":
            subprocess.run([ROOT / "bench" / program, "--help"], check=True, capture_output=True)

    def test_the_pages_hold_the_recorded_results(self):
        results = json.loads((ROOT / "bench/headlines/results.json").read_text("utf-8"))
        pages = blocks.blocks(results)
        self.assertNotIn("not measured", pages[SIZING]["cpu-bounds"])
        for path, texts in pages.items():
            text = (ROOT / path).read_text("utf-8")
            self.assertEqual(blocks.replace_blocks(path, text, texts), text,
                             "run bench/headline build-bench --sections")


if __name__ == "__main__":
    unittest.main(verbosity=2)
