"""Reads the code blocks of a page of the manual and runs its commands as written.

    ```sh        commands; each must exit with 0
    ```console   commands after "$ ", each followed by its output. Numbers and spacing may differ,
                 lines may be cut off with "..." or left out.
    ```yaml      a configuration; if the first line is "# NAME.yaml", it is saved under that name

A comment on the line before a block changes how it runs:

    <!-- not run: REASON -->       the block needs hardware or another machine
    <!-- runs until stopped -->    the block runs in the background, like a second terminal
"""

import collections
import os
import re
import shlex

from lab import PROGRAMS, LabError, wait_until

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(PROGRAMS)))
BLOCK = re.compile(r"^(?:<!-- ([^\n]*?) -->\n)? *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
Block = collections.namedtuple("Block", "place note language text")

# The shell gets its own processes and its own view of the directories that an operator changes.
# All of that disappears when it exits.
SANDBOX = """
for directory in /etc /usr /var/lib /var/log; do
    layer={folder}/layers$directory
    mkdir -p $layer/upper $layer/work
    mount -t overlay -o lowerdir=$directory,upperdir=$layer/upper,workdir=$layer/work \\
        overlay $directory || exit
done
mount -t tmpfs tmpfs /run || exit
export HOME={folder}/home
mkdir $HOME
cd {directory}
exec 9<>{folder}/commands
while read -r -u 9 step; do
    . $step >$step.out 2>&1 9<&-
    echo $? >$step.new
    mv $step.new $step.exit
done
"""


def blocks(page):
    """Returns the code blocks of a page, given by its path from the root."""
    with open(os.path.join(ROOT, page), encoding="utf-8") as file:
        text = file.read()
    return [Block(f"{page}:{text.count(chr(10), 0, match.start()) + 1}", match[1] or "", match[2],
                  match[3]) for match in BLOCK.finditer(text)]


def commands(block):
    """Returns (command, expected output lines) for each command of a block."""
    found = []
    continued = False
    for line in block.text.splitlines():
        if continued:
            found[-1][0] += "\n" + line
        elif block.language == "console" and not line.startswith("$ "):
            found[-1][1].append(line)
            continue
        elif line.strip() and not line.startswith("#"):
            found.append([line.removeprefix("$ "), []])
        else:
            continue
        in_here_document = "<<'EOF'" in found[-1][0] and line != "EOF"
        continued = in_here_document or line.endswith("\\")
    return found


def shape(line):
    return " ".join(re.sub(r"\d+", "0", line).split())


def missing_lines(expected, output):
    actual = [shape(line) for line in output.splitlines()]

    def present(line):
        if line.endswith("..."):
            return any(each.startswith(line[:-3].rstrip()) for each in actual)
        return not line or line in actual
    return [line for line in expected if not present(shape(line))]


class Terminal:
    """One bash in a network namespace. Variables and the directory carry over between commands."""

    def __init__(self, namespace, directory):
        self.folder = namespace.lab.path(f"terminal-{namespace.lab.started}")
        self.steps = 0
        os.mkdir(self.folder)
        os.mkfifo(os.path.join(self.folder, "commands"))
        script = SANDBOX.format(folder=self.folder, directory=shlex.quote(directory))
        self.process = namespace.start(
            "terminal", "setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--pid", "--fork",
            "--mount-proc", "--kill-child", "bash", "-c", script)

    def close(self):
        self.process.kill()  # unshare ignores SIGTERM while it waits

    def type(self, command, seconds=30):
        """Runs one command. Returns its exit code and its output."""
        self.steps += 1
        step = os.path.join(self.folder, f"step-{self.steps}")
        with open(step, "w", encoding="utf-8") as file:
            file.write(command + "\n")
        pipe = os.open(os.path.join(self.folder, "commands"), os.O_RDWR)
        try:
            os.write(pipe, f"{step}\n".encode())
            wait_until(lambda: os.path.exists(step + ".exit") or not self.process.running(),
                       seconds, f"`{command}` to finish")
        finally:
            os.close(pipe)
        if not self.process.running():
            raise LabError(f"the shell exited at `{command}`:\n{self.process.said()}")
        with open(step + ".exit", encoding="ascii") as code, \
                open(step + ".out", encoding="utf-8", errors="replace") as output:
            return int(code.read()), output.read()

    def expect(self, command, expected=(), seconds=30):
        """Repeats a command until it succeeds: a daemon may still be starting."""
        last = []

        def succeeded():
            last[:] = self.type(command, seconds)
            return last[0] == 0 and not missing_lines(expected, last[1])
        try:
            wait_until(succeeded, 10, "the command to succeed")
        except LabError as error:
            raise AssertionError(f"`{command}`: {error}\nexit code and output: {last}\nmissing: "
                                 f"{missing_lines(expected, last[1]) if last else ''}") from None
        return last[1]

    def run_block(self, block, seconds=30):
        name = re.match(r"# (\S+\.yaml)\n", block.text)
        if block.note.startswith("not run: "):
            return
        if block.language == "yaml" and name:
            self.expect(f"cat >{name[1]} <<'EOF'\n{block.text}EOF")
        elif block.note == "runs until stopped":
            self.expect(f"({block.text}) >>{self.folder}/background 2>&1 &")
        elif block.language in ("sh", "console"):
            for command, expected in commands(block):
                self.expect(command, expected, seconds)
