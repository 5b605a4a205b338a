"""The declaration of an exercise. Its module has one in the variable EXERCISE."""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from itertools import pairwise
from statistics import median

from kit.rig import Rig


@dataclass
class Result:
    """What was measured with one value of the setting."""
    row: dict[str, float | str]  # by column heading, which includes the unit
    curve: list[tuple[float, float]] = field(default_factory=list)
    ranges: dict[str, tuple[float, float]] = field(default_factory=dict)  # where runs differ
    runs: int = 1
    generator_limited: bool = False


def combine(runs: list[Result]) -> Result:
    """Returns each column's median and range, and the curve of the first run."""
    result = Result({}, runs[0].curve, runs=len(runs),
                    generator_limited=any(run.generator_limited for run in runs))
    for column in runs[0].row:
        values = [run.row[column] for run in runs]
        numbers = [value for value in values if not isinstance(value, str)]
        if len(numbers) < len(values):
            result.row[column] = " or ".join(dict.fromkeys(map(cell, values)))
            continue
        result.row[column] = median(numbers)
        if cell(min(numbers)) != cell(max(numbers)):
            result.ranges[column] = min(numbers), max(numbers)
    return result


def cell(value: float | str) -> str:
    if isinstance(value, str):
        return value
    return f"{value:,.0f}" if isinstance(value, int) or abs(value) >= 100 else f"{value:.3g}"


@dataclass
class Table:
    """The medians that a claim is about."""
    rows: dict[str, dict[str, float | str]]  # by value of the setting

    def at(self, value: str, column: str) -> float:
        """Returns NaN for a word such as `none`, so that each comparison with it is false."""
        figure = self.rows[value][column]
        return math.nan if isinstance(figure, str) else figure

    def column(self, column: str) -> list[float]:
        return [self.at(value, column) for value in self.rows]

    def words(self, column: str) -> list[str]:
        return [cell(row[column]) for row in self.rows.values()]


def rises(figures: Iterable[float]) -> bool:
    return all(earlier < later for earlier, later in pairwise(figures))


def falls(figures: Iterable[float]) -> bool:
    return rises(-figure for figure in figures)


@dataclass
class Bars:
    """A panel of the plot, with one group of bars for each value of the setting."""
    columns: tuple[str, ...]
    title: str = ""  # default: the first column
    logarithmic: bool = False


@dataclass
class Curves:
    """A panel of the plot, with each result's curve."""
    x: str
    title: str
    logarithmic: bool = False


@dataclass
class Exercise:
    question: str
    setting: str
    values: tuple[str, ...]
    # Gets one value, which the user may have chosen. Raises ValueError if it makes no sense.
    measure: Callable[[Rig, str], Result]
    panels: tuple[Bars | Curves, ...]
    # What the page says of the table, with a check of each sentence.
    claims: dict[str, Callable[[Table], bool]]
    tools: tuple[str, ...] = ()  # other programs that must be installed
    needs_root: bool = False

    def verdicts(self, results: dict[str, Result]) -> dict[str, bool]:
        """Returns whether each claim holds. Claims need all of `values`, and ignore other rows."""
        if not set(self.values) <= set(results):
            return {}
        table = Table({value: results[value].row for value in self.values})
        return {claim: holds(table) for claim, holds in self.claims.items()}


def choice(value: str, *choices: str) -> str:
    if value not in choices:
        raise ValueError(f"use one of: {' '.join(choices)}")
    return value


def number(value: str, low: int, high: int) -> int:
    if not (value.isascii() and value.isdigit() and low <= int(value) <= high):
        raise ValueError(f"use a number from {low} to {high}")
    return int(value)
