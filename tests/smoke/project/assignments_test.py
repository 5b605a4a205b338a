"""Each case has a starter and a page that agree with its solution, and one case is graded.
cases_test.py grades all of them."""

import ast
import os
import re
import subprocess

import harness
from assignments import MISTAKES, NAMES, ROOT, Grading, call, solution


def functions(source):
    """Returns the functions and methods by name."""
    return {f"{getattr(parent, 'name', '')}.{node.name}".lstrip("."): node
            for parent in ast.walk(ast.parse(source))
            if isinstance(parent, (ast.Module, ast.ClassDef))
            for node in parent.body if isinstance(node, ast.FunctionDef)}


class Starters(Grading):
    def test_a_starter_lacks_only_the_functions_that_its_page_lists(self):
        for name in NAMES:
            with self.subTest(name):
                self.app.unlink(missing_ok=True)
                self.assertEqual(0, call(name, "--starter", self.app)[0])
                given, whole = functions(self.app.read_text()), functions(solution(name))
                tasks = [task for task in whole if ast.dump(given[task]) != ast.dump(whole[task])]
                self.assertIn(len(tasks), (2, 3))
                for task in tasks:
                    self.assertEqual([ast.unparse(whole[task].body[0]),
                                      f"raise NotImplementedError('write {task}')"],
                                     list(map(ast.unparse, given[task].body)))
                page = (ROOT / f"docs/cases/{name}.md").read_text()
                self.assertEqual(tasks, re.findall(r"^\| `([\w.]+)` \|", page, re.MULTILINE))
                self.assertIn(f"make case NAME={name} APP=mine.py", page)
                # The mistake is one that a student can make.
                self.assertEqual(1, solution(name).count(MISTAKES[name].right))
                self.assertNotIn(MISTAKES[name].right, self.app.read_text())

    def test_make_writes_a_starter_once_and_then_grades_it(self):
        def make(*options):
            return subprocess.run(["make", "-C", ROOT, "case", "NAME=news-feed", f"APP={self.app}",
                                   *options], capture_output=True, text=True, check=True).stdout

        self.assertIn("Wrote the starter", make())
        self.assertIn(f"bench/case 'news-feed' --app '{self.app}'", make("--dry-run"))

    def test_make_takes_a_home_directory_and_an_apostrophe(self):
        subprocess.run(["make", "-C", ROOT, "case", "NAME=news-feed", "APP=~/Ada's.py"],
                       env=os.environ | {"HOME": self.app.parent}, capture_output=True, check=True)
        self.assertIn("Task:", self.app.with_name("Ada's.py").read_text())

    def test_what_the_application_prints_is_shown(self):
        self.assertEqual(0, call("image-cdn", "--starter", self.app)[0])
        self.app.write_text(self.app.read_text().replace("raise Not", "print(42); raise Not"))
        self.assertRegex(self.grade("image-cdn", 1), r"--- mine.py.* printed.*:\n42\n")

    def test_a_students_file_is_never_replaced(self):
        self.app.write_text("mine")
        status, output = call("news-feed", "--starter", self.app)
        self.assertEqual((2, "mine"), (status, self.app.read_text()), output)

    def test_a_syntax_error_is_reported_before_the_run(self):
        self.app.write_text("\ndef")
        self.assertRegex(self.grade("news-feed", 2), r"^case: cannot run .*line 2")

    def test_the_solution_passes(self):
        self.solution_passes("image-cdn")

    def test_the_starter_fails(self):
        self.starter_fails("image-cdn")

    def test_a_mistake_is_named(self):
        self.mistake_is_named("image-cdn")


if __name__ == "__main__":
    harness.main()
