"""Stops one thread of a process, as a disk that hangs would."""

import contextlib
import ctypes
import os
import pathlib

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WALL = 17, 0x4206, 0x4207, 0x40000000


@contextlib.contextmanager
def frozen_thread(pid, name):
    thread, = (int(path.parent.name) for path in pathlib.Path(f"/proc/{pid}/task").glob("*/comm")
               if path.read_text() == name + "\n")
    ptrace = ctypes.CDLL(None).ptrace
    for request in PTRACE_SEIZE, PTRACE_INTERRUPT:
        assert ptrace(request, thread, None, None) == 0
    os.waitpid(thread, WALL)
    try:
        yield thread
    finally:
        ptrace(PTRACE_DETACH, thread, None, None)
