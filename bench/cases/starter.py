"""Derives an assignment's starter from its solution, the case's app.py.

A function whose docstring begins with `Task:` keeps that docstring, which is its contract, and
loses the rest of its body.
"""

import ast

MARK = "Task:"


def tasks(source: str) -> dict[str, ast.FunctionDef]:
    """Returns the functions to write, in the file's order. A method's name includes its class."""
    functions: dict[str, ast.FunctionDef] = {}
    for node in ast.parse(source).body:
        prefix, members = ((f"{node.name}.", node.body) if isinstance(node, ast.ClassDef)
                           else ("", [node]))
        functions |= {prefix + member.name: member for member in members
                      if isinstance(member, ast.FunctionDef)
                      and (ast.get_docstring(member) or "").startswith(MARK)}
    return functions


def starter(solution: str) -> str:
    lines = solution.splitlines(keepends=True)
    for name, function in reversed(tasks(solution).items()):
        docstring = function.body[0]
        lines[docstring.end_lineno:function.end_lineno] = [
            f'{" " * docstring.col_offset}raise NotImplementedError("write {name}")\n']
    return "".join(lines)
