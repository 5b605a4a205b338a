"""Where files lie: own includes are paths from the root, C is built by its module's meson.build,
links in documents lead somewhere, an index leads to every page of docs/, and an exercise hides its
result."""

import posixpath
import re

from tree import CXX_ENDINGS, Problem, numbered
from floors import includes, room_of

LINK = re.compile(r"(?<!!)\[[^\]]*\]\(([^)\s]+)\)")
FENCE = re.compile(r"^\s*(?:```|~~~)")
INDEX = "docs/README.md"
EXERCISES = "docs/exercises"
COURSE = "docs/course.md"  # the index of the exercises
# `bench/exercise NAME --update-page` writes between the two comments.
EXERCISE_FORM = re.compile(r"# [^\n]*\?\n.*\n## Predict\n.*\n<details markdown>\n.*"
                           r"\n<!-- result -->\n.*<!-- /result -->\n.*\n</details>\n", re.DOTALL)
# The endings that a meson.build may add to a name itself: `name + '_test.c'`.
COMPOSED = re.compile(r"_(?:test|fuzz|replay|bench)$")
UNIT_TESTS = "tests/unit"  # its meson.build has a table for the directories below it


def check(tree):
    problems = []
    for path in tree.texts:
        if path.endswith((".c", ".h") + CXX_ENDINGS):
            problems += check_includes(tree, path)
        if path.endswith((".c",) + CXX_ENDINGS) and not path.endswith((".hh", ".hpp")):
            problems += check_built(tree, path)
        if path.endswith(".md"):
            problems += check_links(tree, path)
        if path.startswith("docs/") and path.endswith(".md") and path != INDEX:
            problems += check_indexed(tree, path)
        if path.startswith(EXERCISES + "/") and path.endswith(".md"):
            problems += check_exercise(tree, path)
    return problems


def check_includes(tree, path):
    problems = []
    for line, kind, included in includes(tree.texts[path]):
        if kind == '"' and included not in tree.texts:
            problems.append(Problem(path, line, f'"{included}" is not a root-relative path'))
        if kind == "<" and included in tree.texts:
            problems.append(Problem(path, line, f"<{included}> is our own: use quotes"))
    return problems


def check_built(tree, path):
    folder, name = posixpath.split(path)
    build = posixpath.join(room_of(path) or folder, "meson.build")
    stem = COMPOSED.sub("", posixpath.splitext(name)[0])
    if build in tree.texts:
        is_built = re.search(rf"\b{re.escape(stem)}", tree.texts[build])
    elif path.startswith(UNIT_TESTS + "/"):
        build = UNIT_TESTS + "/meson.build"
        is_built = in_unit_table(tree.texts[build], posixpath.relpath(path, UNIT_TESTS), stem)
    else:
        return [Problem(path, 1, f"there is no {build}")]
    return [] if is_built else [Problem(path, 1, f"{build} does not build it")]


def in_unit_table(table, path, stem):
    """Whether the table has the file's path, or lists its stem in a row of its directory."""
    row = (rf"'dir': '{re.escape(posixpath.dirname(path))}',(?:(?!'dir').)*?"
           rf"'(?:shared|separate)': \[[^\]]*'{re.escape(stem)}'")
    return f"'{path}'" in table or re.search(row, table, re.DOTALL)


def check_links(tree, path):
    problems = []
    fenced = False
    for line, content in numbered(tree.texts[path]):
        if FENCE.match(content):
            fenced = not fenced
        if fenced:
            continue
        for target in LINK.findall(content):
            if not re.match(r"[a-z]+:", target) and not resolves(tree, path, target):
                problems.append(Problem(path, line, f"the link {target} leads nowhere"))
    return problems


def check_indexed(tree, path):
    index = COURSE if posixpath.dirname(path) == EXERCISES else INDEX
    linked = LINK.findall(tree.texts.get(index, ""))
    if posixpath.relpath(path, posixpath.dirname(index)) in linked:
        return []
    return [Problem(path, 1, f"{index} does not lead to it")]


def check_exercise(tree, path):
    if EXERCISE_FORM.fullmatch(tree.texts[path]):
        return []
    return [Problem(path, 1, "an exercise has a question as its title, then a section Predict, "
                             "and ends with its result inside <details markdown>")]


def resolves(tree, path, target):
    target, _, anchor = target.partition("#")
    if target:
        folder = posixpath.dirname(path)
        path = posixpath.normpath(posixpath.join(folder, target))
    if not tree.has(path):
        return False
    return not anchor or not path.endswith(".md") or anchor in anchors(tree.texts[path])


def anchors(text):
    """The anchors that a forge makes of the headings."""
    found = set()
    for _, content in numbered(text):
        match = re.match(r"#+\s+(.*)", content)
        if match:
            words = re.sub(r"[^\w\s-]", "", match.group(1).lower())
            found.add(re.sub(r"\s", "-", words.strip()))
    return found
