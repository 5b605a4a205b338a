"""An exercise's claims hold for the table on its page, and a full run evaluates them."""

import contextlib
import io
import os
import pathlib
import re
import runpy
import sys
import tempfile
import unittest
from unittest import mock

import harness
import pages

runpy.run_path(os.path.join(pages.ROOT, "bench/exercise"))  # makes `kit` importable

from kit import command, report  # noqa: E402
from kit.model import Bars, Curves, Exercise, Result, rises  # noqa: E402

NUMBER = r"(\d[\d,.]*)"


def published(name):
    """Returns the results in the table of an exercise's page."""
    page = pathlib.Path(pages.ROOT, f"docs/exercises/{name}.md").read_text()
    headings, *rows = (line[2:-2].split(" | ") for line
                       in report.RESULT_BLOCK.search(page)[0].splitlines() if line.startswith("| "))
    results = {}
    for value, *cells in rows:
        result = results[value.removesuffix(" (G)")] = Result({})
        for column, text in zip(headings[1:], cells, strict=True):
            result.row[column] = text
            if match := re.fullmatch(rf"{NUMBER}(?: \({NUMBER}-{NUMBER}\))?", text):
                result.row[column], *limits = (float(each.replace(",", ""))
                                               for each in match.groups() if each)
                result.ranges |= {column: tuple(limits)} if limits else {}
    return results


class Pages(unittest.TestCase):
    def test_each_table_supports_its_claims(self):
        for name in command.names():
            with self.subTest(name):
                verdicts = command.load(name).verdicts(published(name))
                self.assertTrue(verdicts and all(verdicts.values()), verdicts)

    def test_a_plot_shows_ranges_and_its_legends_cover_nothing(self):
        results = published("replication-lag")  # long values, whose labels are rotated
        exercise = command.load("replication-lag")
        panels = (*exercise.panels, Curves("time", "curves"))
        with mock.patch.object(exercise, "panels", panels):
            figure = report.draw(exercise, results)
        figure.draw_without_rendering()
        legends = [axes.get_legend().get_window_extent() for axes in figure.axes[3:]]
        boxes = legends + [axes.get_tightbbox() for axes in figure.axes[:3]]
        self.assertEqual([1, 1, 1], [sum(map(legend.overlaps, boxes)) for legend in legends])
        (_, low), (_, high) = figure.axes[0].collections[0].get_segments()[0]
        self.assertEqual(results["replica@0"].ranges[panels[0].columns[0]], (low, high))


class Runs(unittest.TestCase):
    def run_with(self, sizes, *arguments):
        """Runs an exercise that measures `sizes`. Returns its status, its messages and its page."""
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        page = root / "docs/exercises" / "own.md"
        page.parent.mkdir(parents=True)
        page.write_text("<!-- result -->\n<!-- /result -->")
        exercise = Exercise(
            "?", "name", ("a", "b"), lambda _, value: Result({"size": sizes[value]}),
            (Bars(("size",)),), {"it grows": lambda table: rises(table.column("size"))})
        with mock.patch.multiple(command, ROOT=root, load=lambda _: exercise), \
                mock.patch.object(sys, "argv", ["", "own", "--build", harness.BUILD, *arguments]), \
                contextlib.redirect_stdout(io.StringIO()), \
                contextlib.redirect_stderr(io.StringIO()) as messages:
            status = command.main("")
        verdicts = re.findall(r"(\w+) +it grows", messages.getvalue())
        return status, verdicts, "| b |" in page.read_text()

    def test_only_a_table_that_agrees_reaches_the_page(self):
        self.assertEqual((0, ["held"], True), self.run_with({"a": 1, "b": 2}, "--update-page"))
        self.assertEqual((3, ["FAILED"], False), self.run_with({"a": 2, "b": 1}, "--update-page"))
        self.assertEqual((3, ["FAILED"], False), self.run_with({"a": 1, "b": "none"}))

    def test_claims_concern_only_the_full_run_of_the_own_values(self):
        sizes = {"a": 2, "b": 1, "c": 0}
        self.assertEqual((0, [], False), self.run_with(sizes, "--short"))
        self.assertEqual((0, [], False), self.run_with(sizes, "a", "c"))
        self.assertEqual((0, ["held"], False), self.run_with(sizes | {"b": 3}, "c", "b", "a"))


if __name__ == "__main__":
    harness.main()
