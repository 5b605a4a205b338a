"""Builds and runs the tests that a change can break. `make test-changed` runs this.

A changed file selects:
- A file of a module: the tests that cover it. Also those that cover a file which includes its
  header, except smoke tests. Includes are followed for one step, as the daemons include everything.
- A test: that test.
- A rig, a fixture or a tool: the tests that include, import, name or cover it.
- A page: the tidy checks, and the tests that read the page.
- A top-level build file: all tests of the gate.
- Any other file: the tidy checks. The command lists these files at the end.

A module or a shared rig selects nothing of the suite `long`. The command lists those tests.
"""

import argparse
import collections
import json
import os
import posixpath
import re
import subprocess
import sys
import textwrap

from covers import TEST_FILE, covered_by, is_within
from floors import ROOMS, includes
from tree import C_ENDINGS, Tree, parents

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
PRODUCT = tuple({module.split("/")[0] + "/" for module in ROOMS})
BUILD_FILES = ("meson.build", "meson_options.txt", "tests/meson.build", "tests/suites/meson.build")
TIDY, MANUAL = "rules", "manual"  # names of tests
IMPORT = re.compile(r"^\s*(?:from ([\w.]+) )?import (\([^)]*\)|.*)", re.MULTILINE)

# `file` is the test's own source. `inputs` are the rigs in its program, and the paths in its
# arguments and environment.
Test = collections.namedtuple("Test", "name file suites covers inputs")


def git(*arguments):
    return subprocess.run(["git", *arguments], check=True, stdout=subprocess.PIPE,
                          text=True).stdout


def changed_files(base):
    """Returns the files that differ in a range A..B, or between a commit and the work tree."""
    def diff(revisions):
        return git("diff", "-z", "--name-only", "--no-renames", revisions, "--").split("\0")[:-1]

    if ".." in base:
        return diff(base)
    upstream = git("branch", "--list", "--format=%(if)%(HEAD)%(then)%(upstream)%(end)").strip()
    start = git("merge-base", "HEAD", base or upstream or "main").strip()
    files = diff(start) + git("ls-files", "-z", "--others", "--exclude-standard").split("\0")[:-1]
    return files if files or base else diff("HEAD^..HEAD")


def read_tests(tree, entries, targets):
    """Returns the tests in meson's introspection data."""
    def in_tree(paths):
        return [os.path.relpath(path, tree.root) for path in paths if os.path.isabs(path)]

    sources = {target["filename"][0]: [path for group in target["target_sources"]
                                       for path in group.get("sources", [])] for target in targets}
    tests = []
    for entry in entries:
        program, *arguments = entry["cmd"]
        paths = in_tree([*sources.get(program, []), *arguments, *entry["env"].values()])
        own = [path for path in paths if TEST_FILE.search(path)]
        if len(own) > 1:  # the first argument of a shared program selects one of its files
            own = [path for path in own if TEST_FILE.sub("", posixpath.basename(path)) ==
                   arguments[0]]
        file = (own or paths)[0]
        inputs = [path for path in paths if not TEST_FILE.search(path)
                  and path != os.path.relpath(entry["env"].get("PYTHONPATH", "/"), tree.root)]
        tests.append(Test(entry["name"], file, {suite.split(":")[-1] for suite in entry["suite"]},
                          covered_by(tree, file)[2], inputs))
    return tests


class Selector:
    """Maps changed files to tests."""

    def __init__(self, tree, tests):
        self.tree, self.tests = tree, tests
        self.scripts = collections.defaultdict(list)  # Python files, by their base name
        for path in tree.texts:
            if path.endswith(".py"):
                self.scripts[posixpath.basename(path)].append(path)
        self.users = collections.defaultdict(set)  # the files that include or import a file
        for path in tree.texts:
            for used in self.imported(path) if path.endswith(".py") else self.included(path):
                self.users[used].add(path)

    def included(self, path):
        text = self.tree.texts.get(path, "") if path.endswith(C_ENDINGS) else ""
        return [name for _, kind, name in includes(text) if kind == '"']

    def imported(self, path):
        """Yields the files that a script imports. Of several with one name, the nearest count."""
        for package, names in IMPORT.findall(self.tree.texts[path]):
            for name in ["", *re.findall(r"[\w.]+", names.split("#")[0])]:
                file = f"{package}.{name}".strip(".").replace(".", "/") + ".py"
                found = [each for each in self.scripts[posixpath.basename(file)]
                         if each.endswith("/" + file)]
                near = [f"{directory}/{file}" for directory in parents(path)]
                yield from [each for each in near if each in found][:1] or found

    def interface(self, path):
        """Returns the headers through which other files see a changed C file."""
        header = path[:-1] + "h"
        if header == path or header in self.tree.texts:
            return {header}
        return closure(path, lambda file: [name for name in self.included(file) if
                                           posixpath.dirname(name) == posixpath.dirname(path)])

    def covering(self, paths):
        return [test for test in self.tests
                if any(is_within(path, place) for place in test.covers for path in paths)]

    def mentioning(self, path):
        """Returns the files outside the product that have the file's name in a string."""
        name = posixpath.basename(path)
        if path.endswith(C_ENDINGS) or TEST_FILE.search(path) or name == "meson.build":
            return []
        if path.endswith(".md") or "." not in name:
            name = path
        start = "[\"']" if path == "README.md" else "[\"'/]"
        pattern = re.compile(f"{start}{re.escape(name)}[\"']")
        return [file for file, text in self.tree.texts.items()
                if file.startswith(("tests/", "bench/")) and file.endswith((".py", ".c", ".h"))
                and not file.startswith("tests/tidy/") and name in text and pattern.search(text)]

    def for_product(self, path):
        """Returns the module's tests, and the quick tests of the files that include the change."""
        headers = self.interface(path) if path.endswith(C_ENDINGS) else []
        users = {user for header in headers for user in self.users[header]
                 if user.startswith(PRODUCT)}
        return self.covering([path]) + [test for test in self.covering(users)
                                        if not test.suites & {"smoke", "long"}]

    def for_support(self, path):
        """Returns the tests that use a rig, a fixture, a tool or a page."""
        files = set()
        for start in (path, *self.mentioning(path)):
            files |= closure(start, self.users_of_rig)
        tests = [test for test in self.tests if test.file in files or
                 any(is_within(file, place) for place in test.inputs for file in files)]
        tests += self.covering([path])
        if posixpath.dirname(path) == "configs" and path.endswith(".yaml"):
            tests += self.covering(["base/config"])  # its tests read every sample
        if not tests and path.startswith("tests/") and not path.endswith("meson.build"):
            # A fixture whose name is computed belongs to the tests next to it.
            for directory in list(parents(path))[:-1]:
                tests = tests or [test for test in self.tests if is_within(test.file, directory)]
        return tests

    def users_of_rig(self, path):
        """Returns the files that import a script, or that include a C file's header."""
        header = path[:-1] + "h" if path.endswith(".c") else path
        return self.users[path] | self.users[header]

    def for_file(self, path):
        """Returns the tests to run, and the long ones that are left to the release check."""
        if path in BUILD_FILES:
            return [test for test in self.tests if "long" not in test.suites], []
        if path.startswith(PRODUCT):
            tests, wanted = self.for_product(path), []
        elif path.endswith(".md"):
            has_yaml = "```yaml" in self.tree.texts.get(path, "")
            tests = wanted = self.for_support(path) + [
                test for test in self.tests
                if test.name == TIDY or (test.name == MANUAL and has_yaml)]
        elif TEST_FILE.search(path):
            users = closure(path, self.users_of_rig)
            tests = wanted = [test for test in self.tests if test.file in users]
        else:
            tests = self.for_support(path)
            has_gate = any("long" not in test.suites for test in tests)
            wanted = self.covering([path]) if has_gate else tests
        left = [test for test in tests if "long" in test.suites and test not in wanted]
        return [test for test in tests if test not in left], left

    def select(self, paths):
        """Returns the names of the tests to run, those of the long tests that are left out, and
        the files that select no test. Such a file gets the tidy checks."""
        names, left, unknown = set(), set(), []
        for path in paths:
            tests, long = self.for_file(path)
            names |= {test.name for test in tests} or {TIDY}
            left |= {test.name for test in long}
            if not tests:
                unknown.append(path)
        return sorted(names), sorted(left - names), unknown


def closure(start, neighbours):
    found, pending = {start}, [start]
    while pending:
        new = set(neighbours(pending.pop())) - found
        found |= new
        pending += new
    return found


def introspect(build, name):
    with open(f"{build}/meson-info/intro-{name}.json", encoding="utf-8") as file:
        return json.load(file)


def report(title, words):
    if words:
        print(f"{title} ({len(words)}):\n" + textwrap.fill(
            " ".join(words), 100, initial_indent="  ", subsequent_indent="  ",
            break_on_hyphens=False), flush=True)


def run(build, entries, targets, options):
    """Builds the tests and runs them. meson would build everything for a test of scripts."""
    if any("weir:long" in entry["suite"] for entry in entries):
        subprocess.run(["tools/install-packages", "test-long"], check=True)
    needed = {target for entry in entries for target in entry["depends"]}
    files = [os.path.relpath(target["filename"][0], build) for target in targets
             if target["id"] in needed]
    if files:
        subprocess.run(["ninja", "-C", build, *files], check=True)
    return subprocess.run(["tools/run-tests", build, "--no-rebuild", *options,
                           *(entry["name"] for entry in entries)], check=False).returncode


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0], allow_abbrev=False,
                                     epilog="Other options go to `meson test`.")
    parser.add_argument("build", help="a configured build directory")
    parser.add_argument("--base", default="", help="a commit, or a range A..B")
    parser.add_argument("--list", action="store_true", help="only print the selection")
    arguments, options = parser.parse_known_args()
    build = os.path.realpath(arguments.build)
    os.chdir(ROOT)

    paths = changed_files(arguments.base)
    if not paths:
        print(f"test-changed: no file has changed in {arguments.base or 'the last commit'}")
        return 0
    subprocess.run(["ninja", "-C", build, "--quiet", "build.ninja"], check=True,
                   stdout=sys.stderr)
    tree = Tree.from_disk(ROOT)
    entries, targets = introspect(build, "tests"), introspect(build, "targets")
    names, left, unknown = Selector(tree, read_tests(tree, entries, targets)).select(paths)
    report("Changed files", paths)
    report("Tests", names)
    status = 0
    if not arguments.list:
        status = run(build, [each for each in entries if each["name"] in names], targets, options)
    report("Left to `make test-long`", left)
    report("Files that select no test, and get only the tidy checks", unknown)
    return status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"test-changed: `{' '.join(error.cmd[:4])}` failed")
