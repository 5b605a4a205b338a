"""Every rule of tests/tidy is shown a bad sample that it must catch, and a good one it must not."""

import os
import subprocess
import tempfile
import unittest
import unittest.mock

import circles
import covers
import features
import floors
import homes
import layout
import lengths
import parts
import programs
import text
from tree import Tree

HEADER = "#pragma once\n"


def said(problems):
    return "\n".join(map(str, problems))


def including(room, *targets):
    """A tree in which a file of `room` includes `targets`, all of which exist."""
    texts = {target: HEADER for target in targets}
    texts[f"{room}/sample.c"] = "".join(f'#include "{target}"\n' for target in targets)
    return Tree(texts)


class Floors(unittest.TestCase):
    def test_going_down_is_allowed(self):
        for room, target in (
                ("dataplane/daemon", "dataplane/packet/worker/worker.h"),
                ("dataplane/packet/worker", "dataplane/packet/stage/stage.h"),
                ("dataplane/packet/stage", "dataplane/balance/balance.h"),
                ("dataplane/packet/wire", "base/bytes/cursor.h"),
                ("controlplane/cli", "base/ipc/ipc.h"),
                ("tests/unit/base", "dataplane/packet/worker/worker.h"),
                ("bench", "dataplane/packet/worker/worker.h")):
            self.assertEqual("", said(floors.check(including(room, target))))

    def test_going_up_sideways_or_across_is_caught(self):
        for room, target, words in (
                ("base", "base/config/config.h", "is above"),
                ("base/keys", "base/ipc/ipc.h", "same layer"),
                ("base", "dataplane/packet/worker/worker.h", "different subsystems"),
                ("dataplane/packet/wire", "dataplane/packet/flow/flow.h", "same layer"),
                ("dataplane/balance", "dataplane/packet/wire/parse.h", "is above"),
                ("dataplane/packet/parts/ending", "dataplane/packet/stage/stage.h", "is above"),
                ("dataplane/packet/context", "dataplane/packet/parts/ban/ban.h", "is above"),
                ("dataplane/packet/stage", "dataplane/packet/worker/worker.h", "is above"),
                ("dataplane/packet/stage", "dataplane/stream/http/head.h", "packet and stream"),
                ("dataplane/stream/http", "dataplane/packet/wire/parse.h", "packet and stream"),
                ("dataplane/daemon", "controlplane/cli/cli.h", "different subsystems"),
                ("controlplane/cli", "dataplane/balance/balance.h", "different subsystems"),
                ("base", "tests/test.h", "do not use tests")):
            self.assertIn(words, said(floors.check(including(room, target))), (room, target))

    def test_a_folder_that_is_no_room_is_caught(self):
        self.assertIn("not a module", said(floors.check(Tree({"dataplane/new/a.c": ""}))))
        self.assertIn("not a module", said(floors.check(Tree({"base/ring/deep/a.c": ""}))))
        self.assertEqual([], floors.check(Tree({"base/config/deep/a.c": ""})))

    def test_a_private_header_stays_in_its_room(self):
        private = "dataplane/packet/flow/table_priv.h"
        self.assertIn("is private", said(floors.check(including("dataplane/daemon", private))))
        for room in ("dataplane/packet/flow", "tests/unit/dataplane/packet/flow"):
            self.assertEqual("", said(floors.check(including(room, private))))


class Circles(unittest.TestCase):
    def test_only_a_long_circle_is_caught(self):
        def ring(count, call="f{}()"):
            return said(circles.check(Tree({
                f"{circles.MODULES[0]}/f{i}.c":
                    f"void f{i}(void)\n{{\n    {call.format((i + 1) % count)};\n}}\n"
                for i in range(count)})))
        self.assertIn("11 files call each other", ring(11))
        self.assertEqual("", ring(10) + ring(11, "hooks->f{}()"))


class Parts(unittest.TestCase):
    def test_only_a_part_uses_its_state(self):
        def using(part, field):
            return said(parts.check(Tree({
                parts.CONTEXT: "    struct nat *nat;\n    struct flow_table *flows;\n",
                parts.PARTS + "nat/nat.h": "struct nat {\n};\n",
                f"{parts.PARTS}{part}/a.c": f"f(burst->stage->{field});\n"})))
        self.assertIn("belongs to dataplane/packet/parts/nat", using("forward", "nat"))
        self.assertEqual("", using("nat", "nat") + using("forward", "flows"))


class Features(unittest.TestCase):
    def test_only_a_feature_includes_its_headers(self):
        header = "dataplane/stream/filter/waf/verdict.h"
        for directory in ("dataplane/stream/exchange", "dataplane/stream/filter/waiting_room"):
            self.assertIn("belongs to a feature",
                          said(features.check(including(directory, header))))
        for directory in ("dataplane/stream/filter/waf", "tests/stream"):
            self.assertEqual(features.check(including(directory, header)), [])


class Homes(unittest.TestCase):
    def test_a_library_away_from_home_is_caught(self):
        for path, content, words in (
                ("dataplane/balance/a.c", "#include <rte_mbuf.h>\n", "DPDK"),
                ("dataplane/daemon/a.c", "void f(void) { rte_eal_cleanup(); }\n", "DPDK"),
                ("tests/unit/base/a.c", "#include <rte_ethdev.h>\n", "DPDK"),
                ("dataplane/packet/worker/a.c", "#include <liburing.h>\n", "liburing"),
                ("dataplane/packet/worker/a.c", "#include <jansson.h>\n", "jansson"),
                ("base/ipc/a.c", "#include <libfyaml.h>\n", "libfyaml"),
                ("dataplane/limit/a.c", "#include <hs/hs.h>\n", "Hyperscan"),
                ("storage/log/a.c", "#include <openssl/ssl.h>\n", "OpenSSL"),
                ("controlplane/api/a.c", "#include <raft.h>\n", "libraft"),
                ("base/a.c", "#include <cmocka.h>\n", "cmocka"),
                ("dataplane/packet/port/a.c", "#include <bpf/libbpf.h>\n", "libbpf"),
                ("bench/a.c", "#include <benchmark/benchmark.h>\n", "Google Benchmark"),
                ("bench/a.cc", "", "C++"),
                ("base/a.cpp", "", "C++")):
            self.assertIn(words, said(homes.check(Tree({path: content}))), path)

    def test_a_library_at_home_and_its_name_in_a_comment_are_not(self):
        for path, content in (
                ("dataplane/packet/port/a.c", "#include <rte_mbuf.h>\n"),
                ("tests/unit/dataplane/packet/port/a.c", "#include <rte_mbuf.h>\n"),
                ("dataplane/daemon/a.c", "// after rte_eal_init()\n#include <jansson.h>\n"),
                ("dataplane/daemon/a.c", 'const char *why = "rte_eal_init";\n'),
                ("base/config/a.c", "#include <libfyaml.h>\n"),
                ("bench/shim/a.cc", "#include <benchmark/benchmark.h>\n"),
                ("tests/test.h", "#include <cmocka.h>\n")):
            self.assertEqual("", said(homes.check(Tree({path: content}))), path)


class Layout(unittest.TestCase):
    def test_includes_that_are_no_path_from_the_root_are_caught(self):
        tree = Tree({"base/a.c": '#include "a.h"\n#include <base/a.h>\n#include "base/a.h"\n',
                     "base/a.h": HEADER, "base/meson.build": "'a.c'\n"})
        problems = layout.check(tree)
        self.assertEqual([1, 2], [problem.line for problem in problems])

    def test_c_that_no_meson_build_builds_is_caught(self):
        self.assertIn("there is no base/meson.build", said(layout.check(Tree({"base/a.c": ""}))))
        tree = Tree({"base/a.c": "", "base/meson.build": "'b.c'\n"})
        self.assertIn("does not build it", said(layout.check(tree)))
        tree = Tree({"tests/x/a_test.c": "", "tests/x/meson.build": "foreach name : ['a']\n"})
        self.assertEqual("", said(layout.check(tree)))

    def test_a_unit_test_must_be_in_a_row_of_its_own_directory(self):
        table = "{'dir': 'x', 'shared': ['a']},\n{'dir': 'y', 'separate': ['b']},\n"
        tree = Tree({"tests/unit/meson.build": table, "tests/unit/x/a_test.c": "",
                     "tests/unit/x/b_test.c": "", "tests/unit/y/b_test.c": ""})
        self.assertEqual(["tests/unit/x/b_test.c"], [found.path for found in layout.check(tree)])

    def test_links_that_lead_nowhere_are_caught(self):
        tree = Tree({"docs/README.md": "[a](a.md)\n",
                     "docs/a.md": "# One two\n[x](b.md)\n[y](#one-two)\n[z](#three)\n"
                                  "[w](../base)\n[v](https://www.rfc-editor.org/rfc/rfc791)\n"
                                  "```\n[fenced](gone.md)\n```\n", "base/a.h": HEADER})
        self.assertEqual([2, 4], [problem.line for problem in layout.check(tree)])

    def test_a_page_that_the_index_forgets_is_caught(self):
        tree = Tree({"docs/README.md": "[a](a.md)\n", "docs/a.md": "", "docs/b.md": ""})
        self.assertEqual(["docs/b.md"], [problem.path for problem in layout.check(tree)])

    def test_an_exercise_that_shows_its_result_is_caught(self):
        def caught(page):
            tree = Tree({"docs/README.md": "[course](course.md)\n",
                         "docs/course.md": "[a](exercises/a.md)\n", "docs/exercises/a.md": page})
            return [problem.path for problem in layout.check(tree)]

        question, result = "# Why?\n\n## Predict\n\n", "<!-- result -->\n<!-- /result -->\n"
        good = f"{question}<details markdown>\n\n{result}\n</details>\n"
        self.assertEqual([], caught(good))
        for page in (question + result, f"{question}{result}<details markdown>\n\n</details>\n",
                     good + "The answer.\n", good.replace("?", ""), good.replace("Predict", "Run")):
            self.assertEqual(["docs/exercises/a.md"], caught(page), page)


class Lines(unittest.TestCase):
    def lines(self, path, content, hosts=()):
        return [problem.line for problem in text.check(Tree({path: content}), hosts)]

    def test_bad_lines_are_caught(self):
        for content in ("int a;\t\n", "\tint a;\n", "int a; \n", "x" * 101 + "\n",
                        "// TO" "DO later\n", "// FIX" "ME\n", "// X" "XX\n", "int a;",
                        'open("/wo' 'rk/main/a");\n', "see /ro" "ot/x\n",
                        "typedef struct a a;\n", "typedef enum { A } a;\n",
                        "typedef struct a *a_handle;\n", "typedef struct {\n} a;\n"):
            self.assertEqual([1], sorted(set(self.lines("base/a.c", content))), content)

    def test_good_lines_are_not(self):
        for content in ("x" * 100 + "\n", 'mkstemp("a-XXXXXX");\n', "// typedef struct a a;\n",
                        "typedef int (*call)(void);\n",
                        "typedef enum error call(int a);\n", "typedef struct a (*call)(void);\n",
                        '"build/wo' 'rk/a"\n', ""):
            self.assertEqual([], self.lines("base/a.c", content), content)
        self.assertEqual([], self.lines("Makefile", "all:\n\techo\n"))
        self.assertEqual([], self.lines("docs/a.md", "x" * 300 + "\n"))

    def test_a_header_without_pragma_once_is_caught(self):
        self.assertEqual([1], self.lines("base/a.h", "int a;\n"))
        self.assertEqual([], self.lines("base/a.h", "// Why.\n#pragma once\n"))

    def test_a_page_that_does_not_exist_is_caught(self):
        tree = Tree({"docs/a.md": "# A\n",
                     "base/a.c": "// docs/gone.md\n// (docs/a.md#a).\n"
                                 "// See docs/a.md.\n// docs/a.md#gone\n"
                                 "// https://host/docs/gone.md\n"})
        self.assertEqual([1, 4], [problem.line for problem in text.check(tree, ())])

    def test_a_package_host_is_caught(self):
        with tempfile.NamedTemporaryFile("w", suffix=".list") as sources:
            sources.write("deb http://user@mirror.example/debian stable main\n"
                          "deb https://deb.debian.org/debian stable main\n")
            sources.flush()
            hosts = text.registry_hosts([sources.name])
        self.assertEqual(["mirror.example"], hosts)
        self.assertEqual([1], self.lines("README.md", "from mirror.example\n", hosts))


def function(lines):
    return "static void f(int a,\n              int b)\n{\n" + "    g();\n" * (lines - 2) + "}\n"


class Lengths(unittest.TestCase):
    def check(self, texts):
        return said(lengths.check(Tree(texts)))

    def test_long_functions_and_files_are_caught(self):
        self.assertEqual("", self.check({"base/a.c": function(70)}))
        self.assertIn("base/a.c:f has 71 lines", self.check({"base/a.c": function(71)}))
        self.assertIn("a.py:f has 72", self.check({"a.py": "def f():\n" + "    g()\n" * 71}))
        self.assertEqual("", self.check({"base/a.c": "int a;\n" * 800}))
        self.assertIn("801 lines", self.check({"base/a.c": "int a;\n" * 801}))

    def test_an_allowance_is_exact_and_goes_when_it_is_not_needed(self):
        name = lengths.ALLOWANCES
        self.assertEqual("", self.check({"base/a.c": function(80), name: "base/a.c:f 80\n"}))
        self.assertIn("has 80", self.check({"base/a.c": function(80), name: "base/a.c:f 90\n"}))
        self.assertIn("remove", self.check({"base/a.c": function(60), name: "base/a.c:f 80\n"}))

    def test_a_list_that_grows_is_caught(self):
        self.assertEqual(["b"], lengths.grown({"a": 80}, {"a": 80, "b": 71}))
        self.assertEqual(["a"], lengths.grown({"a": 80}, {"a": 81}))
        self.assertEqual([], lengths.grown({"a": 80, "b": 71}, {"a": 79}))

    def test_a_commit_that_lengthens_the_list_is_caught(self):
        with tempfile.TemporaryDirectory() as root:
            def git(*arguments):
                subprocess.run(["git", "-C", root, "-c", "user.name=t", "-c", "user.email=t@t",
                                *arguments], check=True, capture_output=True)

            def commit(content):
                with open(os.path.join(root, lengths.ALLOWANCES), "w", encoding="utf-8") as file:
                    file.write(content)
                git("add", ".")
                git("commit", "-q", "-m", "x")

            git("init", "-q")
            os.makedirs(os.path.join(root, "tests/tidy"))
            commit("base/a.c:f 90\n")
            commit("base/a.c:f 80\n")
            self.assertEqual([], lengths.check_history(root, {"base/a.c:f": 80}))
            grown = lengths.check_history(root, {"base/a.c:f": 80, "base/b.c:g": 71})
            self.assertIn("the work tree lengthens the list by base/b.c:g", said(grown))
            commit("base/a.c:f 85\n")
            self.assertIn("by base/a.c:f",
                          said(lengths.check_history(root, {"base/a.c:f": 85})))


class Covers(unittest.TestCase):
    def problems(self, test, row=""):
        table = f"gate = {{\n{row}\n}}\n"
        return said(covers.check(Tree({
            test: "", "tests/smoke/meson.build": table, "tests/stream/meson.build": table,
            "base/log.c": "", "tests/unit/base/log_test.c": "", "base/ipc/ipc.c": ""})))

    def test_a_path_or_a_row_names_the_modules(self):
        for test, row in (("tests/unit/base/ipc/frame_test.c", ""),
                          ("tests/stream/a_test.c", "  'a': 'base/ipc base',"),
                          ("tests/smoke/log/a_test.py", "  'log/a': [10, 'base/ipc'], # slow"),
                          ("tests/hardware/a_test.py", "")):
            self.assertEqual("", self.problems(test, row))

    def test_a_test_without_an_existing_module_is_caught(self):
        for test, row, words in (
                ("tests/stream/a_test.c", "  'a',", "covers no module"),
                ("tests/stream/a_test.c", "  'a': '',", "meson.build:2: tests/stream/a_test.c"),
                ("tests/stream/a_test.c", "  'ab': 'base',", "covers no module"),
                ("tests/smoke/log/a_test.py", "  'log/a': 10,", "covers no module"),
                ("tests/stream/a_test.c", "  'a': 'base base/gone',", "`base/gone`, which does"),
                ("tests/unit/base/gone/a_test.c", "", "`base/gone`, which does not exist")):
            self.assertIn(words, self.problems(test, row))

    def test_a_module_without_a_test_is_caught(self):
        self.assertIn("no test covers member", self.problems("member/main.c"))


class Programs(unittest.TestCase):
    def on_disk(self, files):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        for name, content in files.items():
            with open(os.path.join(folder.name, name), "w", encoding="utf-8") as file:
                file.write(content)
        return Tree.from_disk(folder.name)

    def test_badly_formatted_c_is_caught(self):
        tree = self.on_disk({".clang-format": "BasedOnStyle: LLVM\n", "good.c": "int a;\n",
                             "bad.c": "int   a ;\n"})
        self.assertEqual(["bad.c"], [p.path for p in programs.check_format(tree)])

    def test_a_shell_script_that_shellcheck_refuses_is_caught(self):
        tree = self.on_disk({"bad": "#!/bin/bash\nrm $1\n", "good": "#!/bin/sh\nexit 0\n"})
        problems = programs.check_shell(tree)
        self.assertEqual(["bad"], [problem.path for problem in problems])

    def test_a_missing_program_is_a_problem(self):
        tree = self.on_disk({"good.c": "int a;\n"})
        with unittest.mock.patch.dict(os.environ, PATH=tree.root):
            self.assertEqual(["clang-format-19", "shellcheck"],
                             [problem.message.split()[0] for problem in programs.check(tree)])


if __name__ == "__main__":
    unittest.main()
