"""The course's "Commands to try" work as written, beside the demonstration."""

import os
import re

import harness
import pages
from lab import wait_until


class Course(harness.LabTest):
    def test_commands_to_try(self):
        checkout = self.lab.path("checkout")
        os.mkdir(checkout)
        os.symlink(harness.BUILD, os.path.join(checkout, "build"))
        terminal = pages.Terminal(self.lab.namespace("user"), checkout)
        self.addCleanup(terminal.close)
        terminal.expect(f"{pages.ROOT}/tools/demo build >demo.out 2>&1 & demo=$!")
        self.addCleanup(terminal.type, "kill $demo; wait $demo")  # it removes its log's file
        wait_until(lambda: "Ctrl-C stops" in terminal.type("cat demo.out")[1], 90,
                   "the demonstration")
        blocks = pages.blocks("docs/course.md")
        first = next(index for index, block in enumerate(blocks) if "WEIR_SOCKET" in block.text)
        outputs = {command: terminal.expect(command, expected, 60) for block in blocks[first:]
                   for command, expected in pages.commands(block)}

        def found(part, pattern):
            output, = (output for command, output in outputs.items() if part in command)
            return re.findall(pattern, output)

        # A page's expected lines match any number, so the effects are checked here.
        self.assertEqual([2, 1], [len(set(found(f"get {option}'http://10.1.0.1/?", r"s\d")))
                                  for option in ("", "-b '' ")])
        self.assertTrue(found("config history", r"active .* rollback to revision 1"))
        self.assertGreater(len(set(found("get -i", r"ttl=(\d+)"))), 1)
        sizes = list(map(int, found("kv put big", r"journal_bytes (\d+)")))
        self.assertNotEqual(sorted(sizes), sizes)


if __name__ == "__main__":
    harness.main()
