"""Shows the results of an exercise as a table, as a plot, and in its page of the manual."""

import re
from pathlib import Path
from typing import Any

from kit.model import Bars, Curves, Exercise, Result, cell

Results = dict[str, Result]  # by value of the setting
RESULT_BLOCK = re.compile(r"(?<=<!-- result -->\n).*?(?=<!-- /result -->)", re.DOTALL)
COLORS = ("#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9", "#d55e00", "#555555")


def cell_with_range(result: Result, column: str) -> str:
    limits = "-".join(map(cell, result.ranges.get(column, ())))
    return cell(result.row[column]) + (f" ({limits})" if limits else "")


def cells(exercise: Exercise, results: Results) -> list[list[str]]:
    headings = [exercise.setting, *next(iter(results.values())).row]
    return [headings, *([value + " (G)" * result.generator_limited,
                         *(cell_with_range(result, column) for column in result.row)]
                        for value, result in results.items())]


def legend(results: Results) -> str:
    counts = " or ".join(map(str, sorted({result.runs for result in results.values()})))
    text = "A single run." if counts == "1" else f"Median (range) of {counts} runs."
    if any(result.generator_limited for result in results.values()):
        text += " G: the generator was the limit."
    return text


def table(exercise: Exercise, results: Results) -> str:
    rows = cells(exercise, results)
    widths = [max(map(len, column)) for column in zip(*rows)]
    return "\n".join("  ".join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:])])
                     for row in rows)


def update_page(page: Path, exercise: Exercise, results: Results) -> None:
    lines = [f"| {' | '.join(row)} |\n" for row in cells(exercise, results)]
    lines.insert(1, "|---" + "|--:" * (lines[0].count(" | ")) + "|\n")
    block = "".join(lines) + f"\n{legend(results)}\n\n![A plot of the result]({page.stem}.png)\n"
    page.write_text(RESULT_BLOCK.sub(lambda _: block, page.read_text(encoding="utf-8")),
                    encoding="utf-8")


def draw_bars(axes: Any, panel: Bars, setting: str, results: Results) -> None:
    width = 0.8 / len(panel.columns)
    for index, column in enumerate(panel.columns):
        heights = [result.row[column] for result in results.values()]
        tops = [0 if isinstance(height, str) else height for height in heights]
        spans = [result.ranges.get(column, (top, top))
                 for top, result in zip(tops, results.values())]
        bars = axes.bar([group - 0.4 + (index + 0.5) * width for group in range(len(results))],
                        tops, width, label=column, color=COLORS[index % len(COLORS)],
                        yerr=[[abs(span[end] - top) for top, span in zip(tops, spans)]
                              for end in (0, 1)], error_kw={"elinewidth": 1})
        if len(panel.columns) * len(results) <= 8:
            axes.bar_label(bars, list(map(cell, heights)), fontsize=8)
    is_crowded = max(map(len, results)) * len(results) > 44
    axes.set_xticks(range(len(results)), list(results), rotation=20 if is_crowded else 0)
    axes.set(xlabel=setting, title=panel.title or panel.columns[0])


def draw_curves(axes: Any, panel: Curves, results: Results) -> None:
    for index, (value, result) in enumerate(results.items()):
        axes.plot([x for x, _ in result.curve], [y for _, y in result.curve], label=value,
                  color=COLORS[index % len(COLORS)], linestyle=("-", "--", "-.", ":")[index % 4])
    axes.set(xlabel=panel.x, title=panel.title)


def draw(exercise: Exercise, results: Results) -> Any:
    # Importing it takes a second, which the list of exercises should not cost.
    from matplotlib.figure import Figure  # type: ignore[import]
    figure = Figure(figsize=(max(7.5, 4.8 * len(exercise.panels)), 4), layout="constrained")
    # Legends have a row of their own, so that they cover nothing.
    plots, legends = figure.subplots(2, len(exercise.panels), squeeze=False, height_ratios=(6, 1))
    for axes, below, panel in zip(plots, legends, exercise.panels):
        if isinstance(panel, Bars):
            draw_bars(axes, panel, exercise.setting, results)
        else:
            draw_curves(axes, panel, results)
        handles, labels = axes.get_legend_handles_labels()
        below.set_axis_off()
        if isinstance(panel, Curves) or len(labels) > 1:
            below.legend(handles, labels, frameon=False, loc="center",
                         title=exercise.setting if isinstance(panel, Curves) else None,
                         ncols=max(2, 40 // (4 + max(map(len, labels)))))
        if panel.logarithmic:
            axes.set_yscale("log")
        axes.margins(y=0.1)
        axes.spines[["top", "right"]].set_visible(False)
        axes.grid(axis="y", color="#e4e4e4")
        axes.set_axisbelow(True)
    return figure


def write_plot(path: Path, exercise: Exercise, results: Results) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    draw(exercise, results).savefig(path, dpi=90, metadata={"Software": None})
