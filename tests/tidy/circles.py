"""In the modules listed here, no circle of calls spans more than a few files.

A file calls another if it names a function that the other defines. A call through a table of
functions does not count, and is the way for a lower file to reach a higher one.
"""

import re

from floors import room_of
from lengths import c_functions
from tree import Problem, code_only

MODULES = ("dataplane/stream/exchange", "dataplane/stream/body", "dataplane/stream/forward")
FILES_MAX = 10

NAME = re.compile(r"(?<![\w.>])\w+")
STATIC = re.compile(r"^static [^;={]*?(\w+)\(", re.MULTILINE)


def callees(texts):
    """Returns {file: the files whose functions it names}."""
    homes = {name: path for path, text in texts.items() for name, _, _ in c_functions(text)
             if name not in STATIC.findall(text)}
    return {path: {homes[name] for name in NAME.findall(code_only(text)) if name in homes}
            for path, text in texts.items()}


def reachable(graph, start):
    seen, due = {start}, [start]
    while due:
        found = graph[due.pop()] - seen
        seen |= found
        due += found
    return seen


def circles(tree, module):
    graph = callees({path: tree.texts[path] for path in tree.c_files()
                     if path.endswith(".c") and room_of(path) == module})
    reach = {path: reachable(graph, path) for path in graph}
    return {tuple(sorted(other for other in reach[path] if path in reach[other])) for path in graph}


def check(tree):
    return [Problem(circle[0], 1, f"{len(circle)} files call each other in a circle, at most "
                                  f"{FILES_MAX}: move what they share into a lower file "
                                  f"({', '.join(circle)})")
            for module in MODULES for circle in sorted(circles(tree, module))
            if len(circle) > FILES_MAX]
