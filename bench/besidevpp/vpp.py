"""Starts an installed VPP in namespaces of its own, and talks to its command line."""

import re
import socket
import subprocess
from pathlib import Path
from typing import NamedTuple

from children import prepare  # type: ignore[import]
from lab import LabError  # type: ignore[import]
from subjects import MEMBER, Rig  # type: ignore[import]

HUGE_PAGES = "bench/besidevpp/huge_pages.so"
FRONT_MAC = "02:00:00:00:00:01"
TIMEOUT_SECONDS = 60
# VPP removes the files of any other VPP in these directories.
PRIVATE = ["unshare", "--map-root-user", "--net", "--mount", "sh", "-ec",
           'for each in /run /dev/shm; do mount -t tmpfs tmpfs $each; done; exec "$@"', "sh"]
END = "end-of-output"


class Node(NamedTuple):
    calls: int
    packets: int
    cycles: float  # per packet


class Installation:
    """A prefix such as /usr, or a build directory."""

    def __init__(self, prefix: str) -> None:
        self.program = Path(prefix, "bin/vpp").absolute()
        found = [path.absolute() for pattern in ("lib*/vpp_plugins", "lib/*/vpp_plugins")
                 for path in Path(prefix).glob(pattern)]
        if not self.program.is_file() or not found:
            raise LabError(f"{prefix} lacks bin/vpp or lib/vpp_plugins: name VPP's prefix, such as "
                           "/usr, or its build directory")
        self.plugins = found[0]


class Vpp:
    """One thread on the subject's core. Only the named plugins load, so it takes over no NIC."""

    def __init__(self, installation: Installation, rig: Rig, plugins: list[str],
                 settings: str = "", heap_mib: int = 256) -> None:
        enabled = " ".join(f"plugin {name}_plugin.so {{ enable }}" for name in plugins)
        # On small pages, buffers of the default size and layout compete for a few cache sets.
        startup = f"""unix {{ interactive cli-no-banner cli-no-pager }}
            cpu {{ main-core {rig.subject_core} }} memory {{ main-heap-size {heap_mib}M }}
            buffers {{ page-size 4K layout natural default data-size 128 }} {settings}
            plugins {{ path {installation.plugins} plugin default {{ disable }} {enabled} }}"""
        self.heap_mib = heap_mib
        self.console, terminal = socket.socketpair()
        self.console.settimeout(TIMEOUT_SECONDS)
        with terminal:
            self.process = subprocess.Popen(
                [*PRIVATE, "env", f"LD_PRELOAD={Path(rig.build, HUGE_PAGES).absolute()}",
                 str(installation.program), *startup.split()],
                stdin=terminal.fileno(), stdout=terminal.fileno(), stderr=subprocess.STDOUT,
                preexec_fn=prepare(rig.subject_core))

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.console.close()

    def run(self, *commands: str) -> str:
        # Without the braces, some commands take the next line for their arguments.
        lines = "".join(f"uncomment {{ {command} }}\n" for command in commands)
        output = ""
        try:
            self.console.sendall(f"{lines}echo {END}\n".encode())
            while END not in output:
                if not (data := self.console.recv(1 << 16)):
                    raise ConnectionError("it has exited")
                output += data.decode(errors="replace").replace("\0", "")
        except OSError as error:
            raise LabError(f"VPP does not respond ({error}):\n{output}") from error
        return output.partition(END)[0]

    def set_up_routes(self, front: str, back: str) -> None:
        self.run(f"set interface mac address {front} {FRONT_MAC}",
                 f"set interface ip address {front} 10.1.0.1/24",
                 f"set interface ip address {back} 10.2.0.1/24",
                 f"set interface state {front} up", f"set interface state {back} up",
                 f"set ip neighbor {back} {MEMBER} 02:00:00:00:01:02 static")
        memory = Path(f"/proc/{self.process.pid}/smaps_rollup").read_text("ascii")
        if count(r"AnonHugePages: +(\d+)", memory) < 0.95 * 1024 * self.heap_mib:
            raise LabError(f"VPP did not get {self.heap_mib} MiB of huge pages: free some memory, "
                           "and set /sys/kernel/mm/transparent_hugepage/enabled to madvise")

    def nodes(self) -> dict[str, Node]:
        """Returns the graph nodes that have had packets since `clear runtime`."""
        lines = [line.split() for line in self.run("show runtime").splitlines()]
        return {words[0]: Node(int(words[-5]), int(words[-4]), float(words[-2]))
                for words in lines if len(words) >= 7 and "".join(words[-5:-2]).isdigit()
                and int(words[-4])}


def count(pattern: str, text: str) -> int:
    return sum(int(number) for number in re.findall(pattern, text))


def scheduled_ns(task: int) -> tuple[int, int]:
    """Returns how long a thread has run, and how long it has waited for its CPU."""
    ran, waited, _ = Path(f"/proc/{task}/schedstat").read_text("ascii").split()
    return int(ran), int(waited)
