"""Turns recorded rounds into the generated blocks of the manual and README.md. No I/O."""

import re
from collections.abc import Iterable
from statistics import median
from typing import Any, TypedDict

import paired  # type: ignore[import]
from sections import (CONTROL, FEATURE_UNITS, FEATURES, SECTIONS, SIZING_CORES, SIZING_LOADS, WEIR,
                      Row, Section, feature_rows)

Rounds = dict[str, list[float]]  # "NAME FIGURE": one value per round
NOT_MEASURED = "not measured"
# The facts of a setup that the page lists once. The machine and the peers follow each section.
LISTED_FACTS = ("Kernel", "System", "Compiler", "Weir", "Date", "Rounds", "File system")


class Result(TypedDict):
    setup: dict[str, str]
    rounds: Rounds


class HeadlineError(Exception):
    """The text names the cause and the remedy."""


def rows_of(section: Section, keys: Iterable[str] = ()) -> list[Row]:
    """`keys` are those of the rounds, from which the rows of the features come."""
    if section is SECTIONS[FEATURES]:
        return [row for inputs in feature_rows(keys).values() for row in inputs.values()]
    return [row for rows in section.tables.values() for row in rows]


def figures_of(row: Row) -> list[str]:
    return [row.figure, row.instructions] if row.instructions else [row.figure]


def collect(section: Section, entries: list[dict[str, Any]]) -> Rounds:
    """Returns the values that the section's rows need, from entries in Google Benchmark's form."""
    rounds = {}
    rows = rows_of(section, (f"{entry['name']} {figure}" for entry in entries
                             for figure in FEATURE_UNITS if figure in entry))
    for row, figure in ((row, each) for row in rows for each in figures_of(row)):
        series = {f"{name} {figure}": [entry[figure] for entry in entries
                                       if entry["name"] == name and figure in entry]
                  for name in row.names.values()}
        for key, values in series.items():
            if not values or not all(values) or len(values) < max(map(len, series.values())):
                raise HeadlineError(f"the row '{row.label}' lacks a round of {key}: {values}")
            rounds[key] = [float(f"{value:.5g}") for value in values]
    return rounds


def typical(row: Row, values: list[float]) -> float:
    return sorted(values)[len(values) // 4] if row.by_lower_quartile else median(values)


def ratio(row: Row, column: str, rounds: Rounds) -> float:
    """Returns the median ratio within a round, or that of the lower quartiles. Above 1, the first
    column is better."""
    first, other = (rounds[f"{row.names[each]} {row.figure}"] for each in ([*row.names][0], column))
    if row.by_lower_quartile:
        first, other = [typical(row, first)], [typical(row, other)]
    return round(median(a / b if row.higher_is_better else b / a for a, b in zip(first, other)), 2)


def interval(row: Row, column: str, rounds: Rounds) -> Any:
    """Returns the paired.Ratio of a column, in a row that has a control."""
    return paired.ratio(*(rounds[f"{row.names[each]} {row.figure}"] for each in (column, WEIR)))


def is_level(row: Row, column: str, rounds: Rounds) -> bool:
    return CONTROL in row.names and column != CONTROL and paired.is_level(
        interval(row, column, rounds), interval(row, CONTROL, rounds))


def is_measured(row: Row, column: str, rounds: Rounds) -> bool:
    """A column that was added to a row leaves the earlier figures in place."""
    return all(f"{row.names[each]} {figure}" in rounds
               for each in ([*row.names][0], column) for figure in figures_of(row))


def cell(row: Row, column: str, rounds: Rounds) -> str:
    if column not in row.names:
        return "n/a"
    if not is_measured(row, column, rounds):
        return NOT_MEASURED
    value = typical(row, rounds[f"{row.names[column]} {row.figure}"]) / row.divisor
    text = f"{value:,.{(value < 100) + (value < 10)}f}"
    if row.instructions:
        return f"{text} / {median(rounds[f'{row.names[column]} {row.instructions}']):,.0f}"
    if column == [*row.names][0] or not row.has_ratios:
        return text
    if is_level(row, column, rounds):
        return f"{text} (level)"
    if CONTROL in row.names:
        return f"{text} ({interval(row, column, rounds)})"
    return f"{text} ({ratio(row, column, rounds):.2f})"


def with_unit(label: str, row: Row) -> str:
    return f"{label}, {row.unit}" if row.unit else label


def table(headings: list[str], lines: list[list[str]]) -> str:
    heading, *body = (f"| {' | '.join(cells)} |" for cells in (headings, *lines))
    return "\n".join([heading, "|---" * len(headings) + "|", *body])


def section_table(heading: str, rows: list[Row], rounds: Rounds) -> str:
    columns = list(dict.fromkeys(column for row in rows for column in row.names))
    return table([heading, *columns],
                 [[with_unit(row.label, row), *(cell(row, column, rounds) for column in columns)]
                  for row in rows])


def feature_table(rounds: Rounds) -> str:
    """Returns one line per feature. Each input is compared with its best peer or its baseline."""
    def compared(row: Row) -> str:
        column = min([*row.names][1:], key=lambda each: ratio(row, each, rounds))
        text = f"{column} {cell(row, column, rounds)}"
        return f"**{text}**" if peer_is_better(row, column, rounds) else text

    lines = [[with_unit(feature, [*inputs.values()][0]), "; ".join(inputs),
              "; ".join(cell(row, WEIR, rounds) for row in inputs.values()),
              "; ".join(map(compared, inputs.values()))]
             for feature, inputs in feature_rows(rounds).items()]
    return table(["Feature, µs of CPU", "Inputs", WEIR, "Best peer, or baseline"],
                 lines or [[NOT_MEASURED, "", "", ""]])


def peer_is_better(row: Row, column: str, rounds: Rounds) -> bool:
    return (column not in (row.does_less, CONTROL) and is_measured(row, column, rounds)
            and ratio(row, column, rounds) < 1 and not is_level(row, column, rounds))


def peer_wins(rows: list[Row], rounds: Rounds) -> str:
    compared = [row for row in rows if WEIR in row.names and row.has_ratios]
    measured = [row for row in compared if is_measured(row, WEIR, rounds)]
    lines = [f"- {row.label}: {', '.join(peers)}" for row in measured
             if (peers := [column for column in row.names if peer_is_better(row, column, rounds)])]
    if len(measured) < len(compared):
        lines.append(f"- Rows that are {NOT_MEASURED}: {len(compared) - len(measured)}")
    return "\n".join(lines) or "- None"


def setup(results: dict[str, Result]) -> str:
    """Names the sections for each value in which they differ."""
    facts: dict[str, dict[str, list[str]]] = {}
    for name, result in results.items():
        for fact, value in result["setup"].items():
            if fact in LISTED_FACTS:
                facts.setdefault(fact, {}).setdefault(value, []).append(name)
    return "\n".join(
        f"- {fact}: " + "; ".join(value if len(values) == 1 else f"{value} ({', '.join(names)})"
                                  for value, names in values.items())
        for fact, values in facts.items()) or f"- Weir: {NOT_MEASURED}"


def section_block(section: Section, facts: dict[str, str], rounds: Rounds) -> str:
    """Returns the tables, and the machine and peers with which they were measured."""
    parts = [section_table(*each, rounds) for each in section.tables.items()]
    if section is SECTIONS[FEATURES]:
        parts.append(feature_table(rounds))
    if "Machine" in facts:
        versions = ", ".join(f"{peer} {version}" for peer, version in facts.items()
                             if peer not in ("Machine", *LISTED_FACTS))
        parts.append(f"Machine: {facts['Machine']}." + f" Versions: {versions}." * bool(versions))
    return "\n\n".join(parts)


def headline(row: Row, rounds: Rounds) -> list[str]:
    return [with_unit(row.headline, row), cell(row, WEIR, rounds),
            ", ".join(f"{column}: {cell(row, column, rounds)}"
                      for column in row.names if column != WEIR)]


def cpu_bound(load: str, rounds: Rounds) -> str:
    """Returns the requests per second of SIZING_CORES workers, with two significant digits."""
    if not (times_us := rounds.get(f"http_{load}/weir us/request")):
        return NOT_MEASURED
    rate = float(f"{SIZING_CORES * 1e6 / median(times_us):.2g}")
    return f"{rate / 1e6:g} million" if rate >= 1e6 else f"{rate:,.0f}"


def blocks(results: dict[str, Result]) -> dict[str, dict[str, str]]:
    """Returns {path: {marker: text}}."""
    rounds = {key: values for each in results.values() for key, values in each["rounds"].items()}
    rows = [row for section in SECTIONS.values() for row in rows_of(section, rounds)]
    page = {name: section_block(section, results[name]["setup"] if name in results else {}, rounds)
            for name, section in SECTIONS.items()}
    page |= {"setup": setup(results), "peer-wins": peer_wins(rows, rounds)}
    readme = table(["Measure", WEIR, "Compared with"],
                   [headline(row, rounds) for row in rows if row.headline])
    bounds = table(["Path", "CPU bound, per second"],
                   [[path, cpu_bound(load, rounds)] for path, load in SIZING_LOADS.items()])
    return {"docs/reference/performance.md": page, "README.md": {"headline": readme},
            "docs/topics/sizing.md": {"cpu-bounds": bounds}}


def replace_blocks(path: str, text: str, texts: dict[str, str]) -> str:
    for marker, block in texts.items():
        start, end = f"<!-- {marker} -->", f"<!-- /{marker} -->"
        found = re.search(f"{start}(.*){end}", text, re.DOTALL)
        if not found or text.count(start) + text.count(end) != 2:
            raise HeadlineError(f"{path} needs the line {start} once, and {end} once after it")
        text = f"{text[:found.start(1)]}\n\n{block}\n\n{text[found.end(1):]}"
    return text
