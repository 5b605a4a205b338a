"""A new user's commands work as written, in a copy of the source without a build: those of the
README, the getting-started page and the installation page."""

import os
import shutil

import harness
import pages
from lab import PROGRAMS, wait_until

BUILD_SECONDS = 300


class FirstRun(harness.LabTest):
    def setUp(self):
        super().setUp()
        self.source = self.lab.path("weir")
        shutil.copytree(pages.ROOT, self.source, ignore=shutil.ignore_patterns(
            ".git", "build", "build-*", "node_modules", "results"))
        self.terminal = pages.Terminal(self.lab.namespace("user"), self.source)
        self.addCleanup(self.terminal.close)
        # Both tests build all programs. They reuse the objects of the build under test.
        # The optimizer would double the time of the rest.
        self.terminal.expect("export CFLAGS='-O0 -g0'")
        self.terminal.expect(f"export CC={PROGRAMS}/reusing-cc REUSED_BUILD={harness.BUILD}")

    def background(self):
        return self.terminal.expect(f"cat {self.terminal.folder}/background")

    def test_readme_and_getting_started(self):
        first, *rest = pages.blocks("docs/guides/getting-started.md")
        readme = [command.split("#")[0].strip() for block in pages.blocks("README.md")
                  if block.language in ("sh", "console") for command, _ in pages.commands(block)]
        # CI runs `make test` itself, and control/run_test.py runs the site.
        self.assertEqual([first.text.strip(), "make test", "useradd --system weir",
                          "useradd --system weir-control",
                          "build/controlplane/cli/weirctl run site.yaml"], readme)

        self.terminal.run_block(first)
        wait_until(lambda: "Ctrl-C stops" in self.background() or "make: ***" in self.background(),
                   BUILD_SECONDS, "the demonstration")
        self.assertNotIn("make: ***", self.background())
        self.assertFalse(os.path.exists(os.path.join(self.source, "build/tests")))
        for block in rest:
            self.terminal.run_block(block)

    def test_installing(self):
        self.terminal.expect(f"PATH={PROGRAMS}:$PATH")  # for its systemctl
        for block in pages.blocks("docs/guides/installing.md"):
            self.terminal.run_block(block, BUILD_SECONDS)
        self.terminal.expect("tools/demo-server s1 9001 &")
        self.terminal.expect("curl -sS http://127.0.0.1/", ["s1"])
        self.terminal.expect("weirctl show health | grep -E 's2 .*down'")


if __name__ == "__main__":
    harness.main()
